"""TLS settings of a process (`--private-key`, `--certificate`, `--ca-cert` and others) as SSL contexts.

Files are read again when they change, so a renewed certificate needs no restart. While a file is missing or cannot be
read, as in the middle of a renewal, the previous contexts stay in use.
"""

from __future__ import annotations

import contextlib
import logging
import os
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyovn.core.tls_settings import Identity, TlsSettings, revocation_file, revocation_marker
from pyovn.runtime.certificates import (
    Certificate,
    Revocation,
    is_revoked,
    mark_revocations,
    read_certificate,
    read_revocations,
)
from pyovn.runtime.process.descriptors import memfd_create

log = logging.getLogger("stream_ssl")

VERSIONS = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
DER = 2
"""The binary encoding of certificates (ssl's private ENCODING_DER)."""
RENEWAL_S = 5.0
"""The time for which a deleted key or certificate stays in use, because a renewal may delete the file before it writes
the new one.
"""

Range = tuple[ssl.TLSVersion, ssl.TLSVersion]
EVERY_VERSION: Range = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.MAXIMUM_SUPPORTED)


class Tls(Identity):
    """The SSL contexts of a process; `settings` can be replaced at run time."""

    def __init__(self, settings: TlsSettings | None = None) -> None:
        super().__init__(settings)
        self._contexts: tuple[ssl.SSLContext | None, ssl.SSLContext | None] = (None, None)
        self._made_of: object = None
        self._version = 0
        self._missing_since: float | None = None
        self._expiry_times: dict[str, int] = {}
        self._revocations: dict[str, Revocation] | None = None
        self._checked_in: int | None = None
        self._revocations_of: object = None
        self._last_read_file = ""
        self._marker_at_last_read: object = None

    @property
    def revocation_file(self) -> str:
        return "" if self.settings.authority in ("", "none") else revocation_file(self.settings.authority)

    def refusal(self, client: Certificate, iteration: int | None = None) -> str:
        """The reason to refuse a verified client; "" if it may be served. While the revocation list is unreadable or
        missing, its last contents stay in use. If it has never been read, or has been written since, all clients are
        refused.

        Calls with the same `iteration` of the event loop look at the list's files only once, because a commit may go to
        all clients.
        """
        file = self.revocation_file
        is_checked = iteration is not None and iteration == self._checked_in
        self._checked_in = iteration
        if file and not is_checked and (file, _stamp(file), _stamp(revocation_marker(file))) != self._revocations_of:
            self._read_revocations(file)
        if self._revocations is None:
            return f"{file} cannot be read"
        return f"the certificate of {client.name} has been revoked" if is_revoked(client, self._revocations) else ""

    def _read_revocations(self, file: str) -> None:
        mark_revocations(file)
        marker = _stamp(revocation_marker(file))
        self._revocations_of = (file, _stamp(file), marker)
        is_known = bool(self._revocations) and file == self._last_read_file
        try:
            self._revocations = read_revocations(file, is_required=is_known)
        except (OSError, ValueError) as error:
            if file != self._last_read_file or marker not in (None, self._marker_at_last_read):
                self._revocations = None
            log.error(
                "%s (%s)",
                error,
                "refusing all TLS clients" if self._revocations is None else "its last contents stay in use",
            )
        else:
            self._last_read_file = file
            self._marker_at_last_read = marker

    def expiry_times(self) -> dict[str, int]:
        self._current()
        return self._expiry_times

    def withdraw_deleted(self, now: float) -> None:
        self._current()
        if all(map(os.path.exists, filter(None, (self.settings.private_key, self.settings.certificate)))):
            self._missing_since = None
        elif self._missing_since is None:
            self._missing_since = now
        elif now - self._missing_since >= RENEWAL_S and any(self._contexts):
            self._contexts = None, None
            self._version += 1

    @property
    def version(self) -> int:
        """A counter that increases whenever the certificate or CA changes, so that callers know when to reconnect."""
        self._current()
        return self._version

    @property
    def bootstrapping(self) -> bool:
        """Whether the CA certificate of the first server is to be accepted and stored (--bootstrap-ca-cert)."""
        settings = self.settings
        return (
            bool(settings.bootstrap_ca_cert)
            and not settings.outgoing.ca_cert
            and not os.path.exists(settings.bootstrap_ca_cert)
        )

    def client(self) -> ssl.SSLContext | None:
        """The context for outgoing connections; None without a certificate."""
        return self._current()[0]

    def server(self) -> ssl.SSLContext | None:
        """The context for incoming connections; None without a certificate."""
        return self._current()[1]

    def server_name(self, host: str) -> str | None:
        """The server name to request (SNI): `--ssl-server-name`, or the host."""
        return self.settings.ssl_server_name or host or None

    def learn(self, sock: ssl.SSLSocket) -> str:
        """Save the CA certificate that the server has sent, for --bootstrap-ca-cert; returns an error
        message, or "".
        """
        shown: Any = sock
        # The public method gives only the encoded certificates, without their names.
        chain = shown._sslobj.get_unverified_chain()
        if not chain:
            return "the server sent no certificate"
        fields = chain[-1].get_info()
        if fields["subject"] != fields["issuer"]:
            return "could not bootstrap CA cert: no self-signed certificate sent by peer"
        Path(self.settings.bootstrap_ca_cert).write_text(ssl.DER_cert_to_PEM_cert(chain[-1].public_bytes(DER)))
        log.info("successfully bootstrapped CA cert to %s", self.settings.bootstrap_ca_cert)
        return ""

    def _current(self) -> tuple[ssl.SSLContext | None, ssl.SSLContext | None]:
        made_of = (self.settings, tuple(_stamp(name) for name in self.settings.files))
        if made_of != self._made_of:
            self._made_of = made_of
            before = self._contexts
            try:
                self._contexts = _contexts(self.settings, self.bootstrapping)
                self._expiry_times = dict(_expiry_times(self.settings)) if any(self._contexts) else {}
            except (OSError, ValueError) as error:
                log.error("SSL_use_certificate_file: %s: %s", ", ".join(self.settings.files), error)
            self._version += self._contexts is not before
        return self._contexts


def protocol_range(text: str) -> Range:
    """The versions that `--ssl-protocols` allows: a list, `A-B`, or `A+` for A and later; ValueError for
    other values.
    """
    if text.endswith("+"):
        return _version(text[:-1], text), EVERY_VERSION[1]
    words = text.split("-") if text.count("-") == 1 else text.replace(",", " ").split()
    versions = [_version(word, text) for word in words]
    return (min(versions), max(versions)) if versions else EVERY_VERSION


def _version(word: str, text: str) -> ssl.TLSVersion:
    if word not in VERSIONS:
        raise ValueError(f"{text}: SSL/TLS protocol not recognized")
    return VERSIONS[word]


def _expiry_times(settings: TlsSettings) -> Iterator[tuple[str, int]]:
    named = {settings.certificate, settings.authority, settings.outgoing_certificate, settings.outgoing_ca_cert}
    for file in named & {*settings.files}:
        # Skip a missing file: a CA certificate does not exist until it has been bootstrapped.
        with contextlib.suppress(OSError):
            yield file, read_certificate(file).ends


def _stamp(name: str) -> object:
    """A file's inode, modification time, size and permissions, for detecting changes; None if it is missing."""
    try:
        status = os.stat(name)
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns, status.st_size, status.st_uid, status.st_gid, status.st_mode


def load_error(settings: TlsSettings) -> str:
    """The reason why the files of `settings` cannot be used, or "". Nothing is logged."""
    try:
        _contexts(settings, False)
    except (OSError, ValueError) as error:
        return str(error)
    return ""


def _contexts(settings: TlsSettings, bootstrapping: bool) -> tuple[ssl.SSLContext | None, ssl.SSLContext | None]:
    client = server = None
    if _is_complete(settings.outgoing):
        client = _context(settings.outgoing, ssl.PROTOCOL_TLS_CLIENT, not bootstrapping)
    # While bootstrapping, create no server context: without the CA certificate, clients cannot be verified.
    if _is_complete(settings) and not bootstrapping:
        server = _context(settings, ssl.PROTOCOL_TLS_SERVER, True)
    return client, server


def _is_complete(settings: TlsSettings) -> bool:
    return bool(settings.private_key and settings.certificate and settings.authority)


def _asked_for(_sock: ssl.SSLObject, name: str | None, _context: ssl.SSLContext) -> None:
    """Log which server name a client requests."""
    if name is not None:
        log.debug("connection indicated server name %s", name)


def _context(settings: TlsSettings, role: int, checked: bool) -> ssl.SSLContext:
    context = ssl.SSLContext(role)
    context.check_hostname = False
    if role == ssl.PROTOCOL_TLS_SERVER:
        context.sni_callback = _asked_for
    context.verify_mode = ssl.CERT_REQUIRED if checked and settings.authority != "none" else ssl.CERT_NONE
    _allow(context, settings)
    with _chain(settings) as certificate:
        context.load_cert_chain(certificate, settings.private_key)
    if context.verify_mode is ssl.CERT_REQUIRED:
        context.load_verify_locations(settings.authority)
    return context


def _allow(context: ssl.SSLContext, settings: TlsSettings) -> None:
    """Set versions and ciphers; for invalid values, log a warning and keep the defaults."""
    context.minimum_version, context.maximum_version = EVERY_VERSION
    try:
        if settings.ssl_protocols:
            oldest, newest = context.minimum_version, context.maximum_version = protocol_range(settings.ssl_protocols)
            names = {version: name for name, version in VERSIONS.items()}
            log.debug(
                "Enabled protocol range: %s%s", names[oldest], f" - {names[newest]}" if newest in names else " or later"
            )
    except ValueError as error:
        log.error("%s", error)
    try:
        if settings.ssl_ciphers:
            context.set_ciphers(settings.ssl_ciphers)
        if settings.ssl_ciphersuites:
            context.set_ciphersuites(settings.ssl_ciphersuites)
    except ssl.SSLError as error:
        log.error("%s %s: %s", settings.ssl_ciphers, settings.ssl_ciphersuites, error.reason or error)


@contextlib.contextmanager
def _chain(settings: TlsSettings) -> Iterator[str]:
    """A file with the certificate and the CA certificates to send (--peer-ca-cert)."""
    if not settings.peer_ca_cert:
        yield settings.certificate
        return
    text = Path(settings.certificate).read_bytes() + b"\n" + Path(settings.peer_ca_cert).read_bytes()
    descriptor = memfd_create("certificates")
    try:
        os.write(descriptor, text)
        yield f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)
