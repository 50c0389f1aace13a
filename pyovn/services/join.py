"""`ovn-ctl join TOKEN`: exchanges a token for a certificate.

The private key is generated on the host and never leaves it.
"""

from __future__ import annotations

import errno
import os
import socket
import ssl
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import NamedTuple

from pyovn.cli.services.settings import Settings
from pyovn.runtime import pki
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.io.whole_files import write_all_whole
from pyovn.services import commands, keys
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import (
    TIMEOUT_S,
    Application,
    MemberWelcome,
    Refusal,
    Token,
    Welcome,
    decode,
    fingerprint_of,
    receive,
    send,
)

CENTRAL_ADDRESS = "central-address"
"""The file with the address from which the host got its certificate. Renewals need it if the host's southbound servers
are relays.
"""
ASK_S = 5
SPARE_FILES, SPARE_BYTES = 8, 1 << 15
"""The number and the size of the files for which `join` needs space."""


class Membership(NamedTuple):
    """The result of redeeming an invitation token: the southbound remote, and the host's TLS files."""

    remote: str
    tls_files: tuple[str, ...]
    """The arguments of `ovs-vsctl set-ssl`."""


def vsctl(settings: Settings, *words: str) -> str:
    """Run ovs-vsctl on this host's database."""
    return commands.run("ovs-vsctl", f"--db=unix:{settings['db-sock']}", "--no-wait", *words)


def external_id(settings: Settings, key: str) -> str:
    """One of this host's `external_ids`; empty if it is not set."""
    return vsctl(settings, "--if-exists", "get", "Open_vSwitch", ".", f"external_ids:{key}").strip().strip('"')


def is_free_name(name: str, remote: str) -> bool:
    """Whether a southbound database without TLS answers, and has no chassis of this name."""
    if "ssl:" in remote:
        return False
    find = "--bare", "--columns=name", "find", "Chassis", f'name="{name}"'
    try:
        return not commands.run("ovn-sbctl", f"--db={remote}", "--no-leader-only", f"--timeout={ASK_S}", *find).strip()
    except ServiceError:
        return False


def tls_files(folder: Path) -> list[Path]:
    """The paths of an invited host's private key, its certificate, the central node's CA certificate and the hosts' CA
    certificate.
    """
    return [folder / f"{name}.pem" for name in ("host-privkey", "host-cert", "central-cacert", "host-cacert")]


def _nearest_existing(folder: Path) -> Path:
    return next(place for place in (folder, *folder.parents) if place.exists())


def _allocate_spare_files(folder: Path) -> None:
    with ExitStack() as files:
        for _ in range(SPARE_FILES):
            os.posix_fallocate(files.enter_context(TemporaryFile(dir=folder)).fileno(), 0, SPARE_BYTES)


def need_space(*folders: Path) -> None:
    """Raise `ServiceError` if the file system of any of these directories, which need not exist yet, is full."""
    for folder in folders:
        try:
            _allocate_spare_files(_nearest_existing(folder))
        except OSError as error:
            if error.errno in (errno.ENOSPC, errno.EDQUOT):
                raise ServiceError(f"{folder}: {error.strerror}; the token has not been used") from None


def redeem(token: Token, folder: Path, name: str = "", owner: tuple[int, int] = keys.SAME_OWNER) -> Membership:
    """Get a certificate for `name` (default: the token's host), and write it to a directory with its key and both CA
    certificates. If the request is refused, nothing is written. `owner` has the user and group ids for the key.
    """
    key, welcome = _new_identity(token, folder, name or token.host)
    files = tls_files(folder)
    texts = dict(zip(files, (key, welcome.certificate, welcome.central_authority, welcome.host_authority), strict=True))
    write_all_whole(texts | {folder / CENTRAL_ADDRESS: f"{token.address}\n"}, private=files[0], owner=owner)
    return Membership(welcome.remote, tuple(map(str, files[:3])))


def redeem_as_client(token: Token, folder: Path) -> Membership:
    """Like `redeem`, for a northbound client. Its files have their own names, because it may be a host too."""
    need_space(folder)
    key, welcome = _new_identity(token, folder, token.host)
    files = [folder / f"{name}.pem" for name in ("northbound-privkey", "northbound-cert", "northbound-cacert")]
    texts = dict(zip(files, (key, welcome.certificate, welcome.central_authority), strict=True))
    write_all_whole(texts, private=files[0])
    return Membership(welcome.remote, tuple(map(str, files)))


def _new_identity(token: Token, folder: Path, name: str) -> tuple[str, Welcome]:
    """Get a certificate for a new key, and create the directory for both. Returns the key's text and the answer."""
    if not os.access(_nearest_existing(folder), os.W_OK):
        raise ServiceError(f"{folder}: Permission denied")
    with TemporaryDirectory() as scratch:
        pki.request(f"{scratch}/{name}", pki.BITS, force=False, is_unique=True)
        key, request = (Path(scratch, f"{name}-{part}.pem").read_text() for part in ("privkey", "req"))
    welcome = apply(token, request)
    with keys.readable_by_all():
        make_folders(str(folder))
    return key, welcome


def apply(token: Token, request: str) -> Welcome:
    """`apply_as` for a host or a northbound client."""
    return apply_as(Welcome, token, request)


def apply_as[Answer: (Welcome, MemberWelcome)](kind: type[Answer], token: Token, request: str) -> Answer:
    """Send a certificate request to the central node, after checking the node's certificate against the token's
    fingerprint.
    """
    try:
        application = Application(token.secret, request)
        return exchange(kind, (token.address, token.port), client_context(), application, token.fingerprint)
    except ConnectionRefusedError:
        reasons = (
            "the token has been used, has been cancelled or has expired, "
            "or the southbound database is down or is restarting"
        )
        raise ServiceError(
            f"there is no unused invitation at port {token.port} of {token.address}: {reasons}"
        ) from None


def client_context() -> ssl.SSLContext:
    """A TLS context that does not verify the server.

    A new host knows no CA yet, and checks the token's fingerprint instead.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    return context


def exchange[Answer: (Welcome, MemberWelcome)](
    kind: type[Answer], end: tuple[str, int], context: ssl.SSLContext, application: Application, fingerprint: str = ""
) -> Answer:
    """Send a certificate request to the invitation server at `end`, and return its reply.

    The server is verified by `context` or, if that does not verify, by `fingerprint`. Raises `ConnectionRefusedError`
    if no server listens, and `ServiceError` for other failures.
    """
    where = f"port {end[1]} of {end[0]}"
    try:
        with socket.create_connection(end, TIMEOUT_S) as connection, context.wrap_socket(connection) as stream:
            if (
                context.verify_mode is ssl.CERT_NONE
                and fingerprint_of(stream.getpeercert(binary_form=True) or b"") != fingerprint
            ):
                raise ServiceError(f"{where} is not the central node that issued this token")
            send(stream, application)
            answer = receive(stream)
    except ConnectionRefusedError:
        raise
    except OSError as error:
        raise ServiceError(f"{where}: {error.strerror or error}") from None
    if (welcome := decode(answer, kind)) is None:
        refusal = decode(answer, Refusal)
        raise ServiceError(refusal.reason if refusal and refusal.reason.isprintable() else f"{where} does not answer")
    return welcome
