"""The central node's two certificate authorities (CAs), the host certificates that they have issued, and the revocation
list.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from pyovn.cli.services.settings import Folders
from pyovn.core.tls_settings import revocation_file, revocation_marker
from pyovn.runtime import pki
from pyovn.runtime.certificates import (
    Certificate,
    Revocation,
    format_revocations,
    is_revoked,
    read_certificate,
    read_revocations,
)
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services.commands import ServiceError

HOSTS, CENTRAL = "switch", "controller"
"""The kinds of CA as ovs-pki names them: "switch" signs the hosts' certificates, and "controller" the
central node's.
"""


@dataclass(frozen=True, slots=True)
class Authorities:
    """A directory with both CAs, in the layout of `ovs-pki init`. Callers that change it must hold `locked`."""

    folder: Path

    @classmethod
    def of(cls, folders: Folders) -> Authorities:
        """The CAs that `ovn-ctl invite` uses, in OVN's configuration directory."""
        return cls(Path(folders.settings, "pki").absolute())

    def ca_cert(self, kind: str) -> Path:
        """The certificate of a CA."""
        return self.folder / pki.AUTHORITIES[kind] / "cacert.pem"

    @property
    def can_sign(self) -> bool:
        """Whether the key of the hosts' CA is here. Other members of a cluster have only its certificate."""
        return self.ca_cert(HOSTS).with_name("private").exists()

    def need_keys(self) -> None:
        """Raise `ServiceError` unless this machine has the CAs' private keys."""
        if not self.can_sign:
            raise ServiceError(f"{self.folder} has no CAs; run this on the central node that has invited the hosts")

    @property
    def revocation_file(self) -> str:
        """The path of the list of revoked certificates."""
        return revocation_file(str(self.ca_cert(HOSTS)))

    def revocations(self) -> dict[str, Revocation]:
        """The entries of the revocation list, by host name."""
        try:
            return read_revocations(self.revocation_file)
        except ValueError as error:
            raise ServiceError(str(error)) from None

    def issued(self) -> list[Certificate]:
        """The certificates issued to hosts, sorted by expiry.

        Those issued by releases before 26.3.6 were not recorded, and are missing.
        """
        found = []
        for file in self.ca_cert(HOSTS).with_name("newcerts").glob("*.pem"):
            with suppress(OSError):
                found.append(read_certificate(file))
        return sorted(found, key=lambda certificate: certificate.ends)

    def certified_names(self) -> set[str]:
        """The hosts that are known to have a valid certificate."""
        revocations = self.revocations()
        now = time.time()
        return {each.name for each in self.issued() if each.ends > now and not is_revoked(each, revocations)}

    def _entry_for_all(self, name: str, revocations: dict[str, Revocation]) -> Revocation:
        """The entry that revokes all certificates of a host name, even if the clock has been set back since they were
        issued.
        """
        begins = [each.begins for each in self.issued() if each.name == name]
        return Revocation(max(int(time.time()), revocations.get(name, Revocation(0)).until, *begins))

    def revoke(self, name: str) -> None:
        """Revoke all certificates issued for a host name."""
        revocations = self.revocations()
        self._store(revocations | {name: self._entry_for_all(name, revocations)})

    def certify(self, request: str, name: str, *, replaces: bool) -> str:
        """Sign a host's request. If the certificate `replaces` the earlier ones for its name, those are revoked."""
        revocations = self.revocations()
        text, certificate = pki.certify(request, name, self.folder)
        if replaces:
            revocations[name] = self._entry_for_all(name, revocations)
        if is_revoked(certificate, revocations):
            until, kept = revocations[name]
            self._store(revocations | {name: Revocation(until, (*kept, certificate.serial))})
        return text

    def _store(self, revocations: dict[str, Revocation]) -> None:
        # Write the marker after the list, because a server that finds only the marker refuses all hosts.
        write_whole(Path(self.revocation_file), format_revocations(revocations), is_private=False)
        write_whole(Path(revocation_marker(self.revocation_file)), "", is_private=False)
        pki.record_revoked(
            self.ca_cert(HOSTS).parent, {each.serial for each in self.issued() if is_revoked(each, revocations)}
        )

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Hold a file lock that excludes other commands and the invitation server's threads."""
        lock = os.open(self.folder.parent, os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            # Unlock explicitly: a forked server may share the descriptor, so closing it would not release the lock.
            fcntl.flock(lock, fcntl.LOCK_UN)
            os.close(lock)
