"""The central node's two certificate authorities (CAs), the host certificates that they have issued, and the revocation
list.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterable, Iterator, Sequence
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

    def ca_key(self, kind: str) -> Path:
        return self.ca_cert(kind).with_name("private") / "cakey.pem"

    @property
    def central_files(self) -> tuple[str, str]:
        """The paths at which `invite` and `join` create the central node's key and certificate."""
        name = self.folder.with_name("central")
        return f"{name}-privkey.pem", f"{name}-cert.pem"

    @property
    def issued_folder(self) -> Path:
        """The directory of the certificates that this machine has issued to hosts."""
        return self.ca_cert(HOSTS).with_name("newcerts")

    @property
    def _issued_elsewhere(self) -> Path:
        """The list of the certificates that other members have issued, with lines `NAME SERIAL BEGINS ENDS`."""
        return self.ca_cert(HOSTS).with_name("issued-elsewhere.txt")

    @property
    def can_sign(self) -> bool:
        """Whether the key of the hosts' CA is here. A cluster that is configured by options has it on one member."""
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
        with suppress(FileNotFoundError):
            lines = map(str.split, self._issued_elsewhere.read_text().splitlines())
            found += [Certificate(name, serial, int(begins), int(ends)) for name, serial, begins, ends in lines]
        for file in self.issued_folder.glob("*.pem"):
            with suppress(OSError):
                found.append(read_certificate(file))
        return sorted(found, key=lambda certificate: certificate.ends)

    def record_issued(self, certificates: Iterable[Certificate]) -> None:
        """Record the certificates that other members of a cluster have issued."""
        known = {each.serial for each in self.issued()}
        lines = [" ".join(map(str, each)) + "\n" for each in certificates if each.serial not in known]
        if lines:
            file = self._issued_elsewhere
            write_whole(file, "".join((file.read_text() if file.exists() else "", *lines)), is_private=False)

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
        earlier = revocations.get(name, Revocation(0))
        # Members merge entries of the same time, so an entry that keeps fewer certificates must be later.
        return Revocation(max(int(time.time()), earlier.until + bool(earlier.kept), *begins))

    def revoke(self, name: str) -> None:
        """Revoke all certificates issued for a host name."""
        revocations = self.revocations()
        self.store(revocations | {name: self._entry_for_all(name, revocations)})

    def certify(self, request: str, name: str, *, replaces: bool) -> str:
        """Sign a host's request. If the certificate `replaces` the earlier ones for its name, those are revoked."""
        # Read the list first, so that nothing is signed if it is damaged.
        self.revocations()
        text, certificate = pki.certify(request, name, self.folder)
        self.admit([certificate], replaces=replaces)
        return text

    def admit(self, certificates: Sequence[Certificate], *, replaces: bool) -> None:
        """Make sure that new certificates for one name are not revoked. With `replaces`, revoke all its others."""
        name = certificates[0].name
        revocations = self.revocations()
        if replaces:
            revocations[name] = self._entry_for_all(name, revocations)
        if serials := [each.serial for each in certificates if is_revoked(each, revocations) or replaces]:
            until, kept = revocations[name]
            self.store(revocations | {name: Revocation(until, (*kept, *serials))})

    def store(self, revocations: dict[str, Revocation]) -> None:
        """Replace the revocation list."""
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
