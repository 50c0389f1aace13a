"""The clients that `ovn-ctl invite --northbound` has admitted to the northbound database.

Upstream's server, which clusters use, ignores revocations. But it reads its file of CA certificates again when that
changes. So each client's certificate comes from a CA of its own, whose key is discarded, and the file lists only the
CAs of clients that are not revoked:

    pki/northbound/cms.77A1….pem     the CA of the client `cms`, with its serial number
    pki/northbound-cacert.pem        the central nodes' CA, and the CAs of the valid clients

Callers that change these files hold the lock of the CAs.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pyovn.core.tls_settings import revocation_file
from pyovn.runtime import pki
from pyovn.runtime.certificates import Certificate, format_revocations, is_revoked, read_certificate
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities

ALL_HOSTS = "all-hosts"
"""The client that stands for the hosts' CA, if the database trusted that before the first client was invited."""
_LABEL = re.compile(r"[A-Za-z0-9][\w.-]*\.[0-9A-F]+", re.ASCII)


@dataclass(frozen=True, slots=True)
class NorthboundClients:
    """The clients of one central node. Each has a label `NAME.SERIAL`."""

    authorities: Authorities

    @property
    def folder(self) -> Path:
        return self.authorities.folder / "northbound"

    @property
    def ca_cert(self) -> Path:
        """The file of the CAs that the northbound server trusts."""
        return self.authorities.folder / "northbound-cacert.pem"

    def texts(self) -> dict[str, str]:
        """The certificates of all clients' CAs, by label."""
        return {file.stem: file.read_text() for file in sorted(self.folder.glob("*.pem"))}

    def valid(self) -> dict[str, Certificate]:
        """The CAs of the clients that are not revoked, by label. Each has the name of its client."""
        revocations = self.authorities.revocations()
        found = {}
        for file in sorted(self.folder.glob("*.pem")):
            with suppress(OSError):
                found[file.stem] = read_certificate(file)._replace(name=file.stem.rpartition(".")[0])
        return {label: each for label, each in found.items() if not is_revoked(each, revocations)}

    def names(self) -> set[str]:
        """The names of the clients that are not revoked."""
        return {each.name for each in self.valid().values()}

    def certify(self, request: str, name: str, *, replaces: bool) -> str:
        """Sign a client's request, and trust the result. With `replaces`, revoke the name's other certificates."""
        certificate, authority = pki.certify_alone(request, name)
        own = read_certificate(self._add(name, authority))._replace(name=name)
        self.authorities.admit([own, own._replace(serial=pki.serial_in(certificate))], replaces=replaces)
        self.write_ca_cert()
        return certificate

    def trust_all_hosts(self) -> None:
        self._add(ALL_HOSTS, self.authorities.ca_cert(HOSTS).read_text())

    def _add(self, name: str, authority: str) -> Path:
        return self._write(f"{name}.{pki.serial_in(authority)}", authority)

    def _write(self, label: str, text: str) -> Path:
        self.folder.mkdir(exist_ok=True)
        file = self.folder / f"{label}.pem"
        write_whole(file, text, is_private=False)
        return file

    def record(self, texts: Mapping[str, str]) -> None:
        """Add the clients that other members have admitted."""
        known = self.texts()
        for label, text in texts.items():
            if label not in known and _LABEL.fullmatch(label):
                self._write(label, text)
        self.write_ca_cert()

    def write_ca_cert(self) -> None:
        """Bring the server's file of CAs up to date, and the revocation list that pyovn's server reads beside it."""
        texts = self.texts()
        trusted = [self.authorities.ca_cert(CENTRAL).read_text()]
        for label, client in self.valid().items():
            # The hosts' CA may have been renewed.
            trusted.append(self.authorities.ca_cert(HOSTS).read_text() if client.name == ALL_HOSTS else texts[label])
        wanted = {
            Path(revocation_file(str(self.ca_cert))): format_revocations(self.authorities.revocations()),
            self.ca_cert: "".join(trusted),
        }
        for file, text in wanted.items():
            if not file.exists() or file.read_text() != text:
                write_whole(file, text, is_private=False)
