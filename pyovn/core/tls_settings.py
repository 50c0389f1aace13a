"""The TLS settings of a process: `--private-key`, `--certificate`, `--ca-cert` and others."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Protocol

EXPIRY_WARNING_S = 30 * 86400


def format_time(seconds: float) -> str:
    """A Unix time, for messages about certificates."""
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M} UTC"


class GivenOptions(Protocol):
    """The interface of a parsed command line that `settings_from` needs."""

    def last(self, name: str, default: str) -> str:
        """The last argument of `--name`."""


@dataclass(frozen=True, slots=True)
class TlsSettings:
    """TLS settings; "" if not given. With `ca_cert` "none", all peers are accepted."""

    private_key: str = ""
    certificate: str = ""
    ca_cert: str = ""
    bootstrap_ca_cert: str = ""
    peer_ca_cert: str = ""
    ssl_protocols: str = ""
    ssl_ciphers: str = ""
    ssl_ciphersuites: str = ""
    ssl_server_name: str = ""
    outgoing_private_key: str = ""
    outgoing_certificate: str = ""
    outgoing_ca_cert: str = ""

    @property
    def outgoing(self) -> TlsSettings:
        """The settings for the connections that this process opens.

        A relay needs a second identity if the servers and the hosts have different CAs.
        """
        return replace(
            self,
            private_key=self.outgoing_private_key or self.private_key,
            certificate=self.outgoing_certificate or self.certificate,
            ca_cert=self.outgoing_ca_cert or self.ca_cert,
        )

    @property
    def authority(self) -> str:
        """The path of the CA certificate against which peers are verified."""
        return self.ca_cert or self.bootstrap_ca_cert

    @property
    def files(self) -> tuple[str, ...]:
        """The paths of the key and certificate files."""
        named: tuple[str, ...] = (self.private_key, self.certificate, self.authority, self.peer_ca_cert)
        named += (self.outgoing_private_key, self.outgoing_certificate, self.outgoing_ca_cert)
        return tuple(name for name in named if name and name != "none")


def settings_from(options: GivenOptions) -> TlsSettings:
    """The settings from a command line."""
    return TlsSettings(**{name: options.last(name.replace("_", "-"), "") for name in TlsSettings.__dataclass_fields__})


class Identity:
    """The TLS identity of a process; `settings` can be replaced at run time."""

    def __init__(self, settings: TlsSettings | None = None) -> None:
        self.settings = settings or TlsSettings()

    @property
    def version(self) -> int:
        """A number that increases when the certificate or CA changes, which makes existing connections outdated."""
        return 0

    @property
    def revocation_file(self) -> str:
        """The file with the revoked certificates of clients, which need not exist; "" if clients are not verified."""
        return ""

    def expiry_times(self) -> dict[str, int]:
        """The Unix times at which the certificate and the CA certificate expire, keyed by file name."""
        return {}

    def expiring(self, wall_s: float) -> tuple[str, ...]:
        """A message for each certificate that has expired, or expires within 30 days."""
        soon = sorted((file, end) for file, end in self.expiry_times().items() if end < wall_s + EXPIRY_WARNING_S)
        return tuple(
            f"the certificate {file} {'expired' if end < wall_s else 'expires'} at {format_time(end)}"
            for file, end in soon
        )

    def withdraw_deleted(self, now: float) -> None:
        """Stop using a key or certificate whose file has been missing for some seconds.

        Must be called periodically to detect this.
        """


def revocation_file(ca_cert: str) -> str:
    """The path of the revocation list that belongs to a CA's certificate."""
    return f"{ca_cert}.revoked"


def revocation_marker(file: str) -> str:
    """The path of the file which records that the revocation list `file` must exist."""
    return f"{file.removesuffix('.revoked')}.has-revocations"
