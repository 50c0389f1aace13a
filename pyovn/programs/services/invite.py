"""`ovn-ctl invite HOST`: lets the southbound database take hosts by TLS in their RBAC role, and opens an invitation for one."""

from __future__ import annotations

import json
import os
import socket
import ssl
import sys
import time
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from pyovn.cli.services.settings import Folders, Settings
from pyovn.core.number import whole_number
from pyovn.programs.services import commands, invitation_server, service
from pyovn.programs.services.commands import ServiceError
from pyovn.programs.services.invitation import HOST_NAME, PORT, TIMEOUT_S, Token, fingerprint_of, format_token
from pyovn.programs.services.invitation_server import Invitation, Invitations
from pyovn.programs.services.tunnel_endpoint import ANY_OTHER_HOSTS, source_address
from pyovn.runtime import pki
from pyovn.runtime.io.folders import make_folders

OPTIONS = {"valid-for": "3600", "invite-port": str(PORT), "invite-remote": ""}
"""With their defaults."""
ROLE = "ovn-controller"


def invite(settings: Settings, folders: Folders) -> str:
    """Carry out the command; returns the token."""
    if len(settings.words) != 2 or not HOST_NAME.match(host := settings.words[1]):
        raise ServiceError("invite needs the host's name: up to 64 letters, digits, dots and dashes")
    seconds, port = _number(settings, "valid-for", 366 * 86400), _number(settings, "invite-port", 65535)
    address, invitations = _address(settings), Invitations(Path(folders.settings, "pki").absolute())
    make_folders(folders.settings, folders.logs)
    with invitations.locked():
        southbound = Southbound(settings)
        sb_port, is_new = southbound.port_for_hosts(address)
        key, certificate = southbound.identity(invitations.authorities)
        if is_new:
            southbound.listen(address, sb_port)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.load_cert_chain(certificate, key)
        invitation_server.start(invitations, (address, port), context, f"{folders.logs}/ovn-invitations.log")
        remote = settings["invite-remote"] or f"ssl:{_bracketed(address)}:{sb_port}"
        secret = invitations.add(Invitation(host, remote, time.time() + seconds))
    sys.stderr.write(f"Within {seconds} s, run `ovn-ctl join TOKEN` on {host}; it connects to port {port} of {address}. The token is:\n")
    fingerprint = fingerprint_of(ssl.PEM_cert_to_DER_cert(pki.openssl("x509", "-in", certificate)))
    return format_token(Token(host, address, port, fingerprint, secret))


def _bracketed(address: str) -> str:
    return f"[{address}]" if ":" in address else address


def _number(settings: Settings, option: str, maximum: int) -> int:
    if not 0 < (number := whole_number(settings[option])) <= maximum:
        raise ServiceError(f"--{option} must be a number from 1 to {maximum}")
    return number


def _address(settings: Settings) -> str:
    """The address at which hosts reach this node."""
    with suppress(ValueError, ServiceError):
        given = ip_address(settings["db-sb-addr"].strip("[]"))
        return source_address(ANY_OTHER_HOSTS[0]) if given.is_unspecified else str(given)
    raise ServiceError("give the address at which hosts reach this node with --db-sb-addr=IP")


class Southbound:
    """The settings of the running southbound database."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings

    def _sbctl(self, *words: str) -> str:
        database = f"--db=unix:{self._settings['db-sb-sock']}"
        return commands.run("ovn-sbctl", database, "--no-leader-only", f"--timeout={TIMEOUT_S:.0f}", *words)

    def _rows(self, table: str, columns: str) -> list[list[str]]:
        rows: list[list[str]] = json.loads(self._sbctl("--format=json", f"--columns={columns}", "list", table))["data"]
        return rows

    def port_for_hosts(self, address: str) -> tuple[int, bool]:
        """The port with TLS and the hosts' role, and whether it has yet to be opened."""
        with_tls = {target: role for target, role in self._rows("Connection", "target,role") if target.startswith("pssl:")}
        ports = [whole_number(target.split(":")[1]) for target, role in sorted(with_tls.items()) if role == ROLE]
        port = ports[0] if ports else _number(self._settings, "db-sb-port", 65535)
        if not ports:
            try:
                invitation_server.listen(address, port).close()
            except ServiceError as error:
                raise ServiceError(f"{error}; hosts need a port with TLS and RBAC, so choose another by --db-sb-port") from None
        for target in sorted(target for target, role in with_tls.items() if not role):
            sys.stderr.write(f"Warning: {target} has no RBAC role, so a host that connects there can write every row.\n")
        return port, not ports

    def identity(self, authorities: Path) -> tuple[str, str]:
        """The files of the database's key and certificate; they and the authorities are made if it has none."""
        for key, certificate, trusted in self._rows("SSL", "private_key,certificate,ca_cert"):
            try:
                pki.openssl("verify", "-CAfile", str(pki.authority_of(authorities, "controller") / "cacert.pem"), certificate)
                if (pki.authority_of(authorities, "switch") / "cacert.pem").read_text() in Path(trusted).read_text():
                    return key, certificate
            except (pki.PkiError, OSError):
                pass
            raise ServiceError(f"the southbound database uses TLS with CAs other than those in {authorities}")
        if not authorities.exists():
            pki.make_authorities(authorities, pki.BITS, force=False)
        name = str(authorities.with_name("central"))
        key, certificate = f"{name}-privkey.pem", f"{name}-cert.pem"
        if not os.path.exists(certificate):
            pki.request(name, pki.BITS, force=False, is_unique=True)
            pki.sign(name, authorities, "controller", force=False)
        pki.verify(name, authorities, "controller")
        server = os.stat(self._settings["db-sb-sock"])
        os.chown(key, server.st_uid, server.st_gid, follow_symlinks=False)
        self._sbctl("set-ssl", key, certificate, str(pki.authority_of(authorities, "switch") / "cacert.pem"))
        return key, certificate

    def listen(self, address: str, port: int) -> None:
        """Add a connection for hosts, and wait until the server listens there."""
        target = f"pssl:{port}:{_bracketed(address)}" if "db-sb-addr" in self._settings.given else f"pssl:{port}"
        create = "--id=@c", "create", "Connection", f'target="{target}"', f"role={ROLE}"
        self._sbctl("--", *create, "--", "add", "SB_Global", ".", "connections", "@c")
        give_up_at = time.monotonic() + TIMEOUT_S
        while time.monotonic() < give_up_at:
            try:
                return socket.create_connection((address, port), TIMEOUT_S).close()
            except ConnectionError:
                time.sleep(service.STEP_S)
        raise ServiceError(f"the southbound database does not listen at {target}; `ovn-ctl status_sb_ovsdb` may say why")
