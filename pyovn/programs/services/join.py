"""`ovn-ctl join TOKEN`: exchanges a token for a certificate. The key is made here and stays here."""

from __future__ import annotations

import os
import socket
import ssl
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from pyovn.programs.services.commands import ServiceError
from pyovn.programs.services.invitation import TIMEOUT_S, Application, Refusal, Token, Welcome, decode, fingerprint_of, receive, send
from pyovn.runtime import pki
from pyovn.runtime.io.folders import make_folders


class Membership(NamedTuple):
    """What a host has got for its token."""

    remote: str
    tls_files: tuple[str, ...]
    """The arguments of `ovs-vsctl set-ssl`."""


def redeem(token: Token, folder: Path) -> Membership:
    """Get a certificate, and put it into a folder with its key and both authorities. A refusal changes nothing."""
    if not os.access(next(place for place in (folder, *folder.parents) if place.exists()), os.W_OK):
        raise ServiceError(f"{folder}: Permission denied")
    with TemporaryDirectory() as scratch:
        pki.request(f"{scratch}/{token.host}", pki.BITS, force=False, is_unique=True)
        key, request = (Path(scratch, f"{token.host}-{part}.pem").read_text() for part in ("privkey", "req"))
    welcome = apply(token, request)
    make_folders(str(folder))
    files = {"host-privkey": key, "host-cert": welcome.certificate, "central-cacert": welcome.central_authority}
    for name, text in (files | {"host-cacert": welcome.host_authority}).items():
        pki.write(folder / f"{name}.pem", text, is_private=text is key)
    return Membership(welcome.remote, tuple(f"{folder}/{name}.pem" for name in files))


def apply(token: Token, request: str) -> Welcome:
    """Send a request for a certificate to the central node that the token names, and to no other."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # The host knows no authority yet: the fingerprint takes its place.
    context.check_hostname, context.verify_mode, context.minimum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_3
    where = f"port {token.port} of {token.address}"
    try:
        with socket.create_connection((token.address, token.port), TIMEOUT_S) as connection, context.wrap_socket(connection) as stream:
            if fingerprint_of(stream.getpeercert(binary_form=True) or b"") != token.fingerprint:
                raise ServiceError(f"{where} is not the central node that issued this token")
            send(stream, Application(token.secret, request))
            answer = receive(stream)
    except ConnectionRefusedError:
        raise ServiceError(f"there is no unused invitation at {where}: the token has been used, or has expired") from None
    except OSError as error:
        raise ServiceError(f"{where}: {error.strerror or error}") from None
    if (welcome := decode(answer, Welcome)) is None:
        raise ServiceError((decode(answer, Refusal) or Refusal(f"{where} does not answer")).reason)
    return welcome
