"""Queries and configures the central node's running database servers, for the `ovn-ctl` commands about certificates and
hosts.
"""

from __future__ import annotations

import json
import os
import socket
import time
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from pyovn.cli.services import ovn
from pyovn.cli.services.settings import Settings
from pyovn.core.management import REVOCATION_FILE
from pyovn.core.number import whole_number
from pyovn.core.remote import RemoteError, bracketed, parse_remote
from pyovn.ovsdb.client.cluster_status import parse_cluster_status
from pyovn.runtime import pki
from pyovn.services import commands, invitation_server, keys, service
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import TIMEOUT_S

ROLE = "ovn-controller"
SECOND_PORT = 6652
"""The TLS port for hosts if the usual southbound port is already in use."""


def number_of(settings: Settings, option: str, maximum: int) -> int:
    """Parse an option that must be a number from 1 to `maximum`."""
    if not 0 < (number := whole_number(settings[option])) <= maximum:
        raise ServiceError(f"--{option} must be a number from 1 to {maximum}")
    return number


def bound_address(target: str) -> str:
    """The IP address of a listener such as `pssl:6642:[::1]`; without one, the server listens at 0.0.0.0."""
    try:
        return str(ip_address(target.split(":", 2)[2].strip("[]")))
    except (IndexError, ValueError):
        return "0.0.0.0"


def _ports_at(address: str, listeners: list[str]) -> list[int]:
    """The ports on which `listeners` accept connections to `address`."""
    accepting = (address, "::") if ":" in address else (address, "::", "0.0.0.0")
    ports = (whole_number(target.split(":")[1]) for target in listeners if bound_address(target) in accepting)
    return [port for port in ports if port > 0]


class Database:
    """A local database server; `name` is its prefix in ovn-ctl's options, such as "sb"."""

    def __init__(self, settings: Settings, name: str) -> None:
        self.settings = settings
        self.name = name
        self.server = ovn.server(name, settings)
        self.schema, self.global_table, self.client = ovn.SCHEMAS[name]

    def ctl(self, *words: str) -> str:
        """Run the database's command-line tool."""
        database = f"--db=unix:{self.settings[f'db-{self.name}-sock']}"
        return commands.run(self.client, database, "--no-leader-only", f"--timeout={TIMEOUT_S:.0f}", *words)

    def rows(self, table: str, columns: str) -> list[list[Any]]:
        """These columns (comma-separated) of all rows of a table."""
        rows: list[list[Any]] = json.loads(self.ctl("--format=json", f"--columns={columns}", "list", table))["data"]
        return rows

    @cached_property
    def members(self) -> list[str]:
        """The Raft addresses of the cluster's members, such as `tcp:192.0.2.1:6644`, with this server's first; empty
        without a cluster.
        """
        try:
            status = parse_cluster_status(service.ask(self.server, "cluster/status", self.schema))
        except service.NoAnswer:
            raise
        except ServiceError:
            return []
        return list(dict.fromkeys([status.address, *(member.address for member in status.members)]))


class Southbound(Database):
    def __init__(self, settings: Settings) -> None:
        super().__init__(settings, "sb")

    def hostnames(self) -> dict[str, str]:
        """The hostname of each chassis."""
        return dict(self.rows("Chassis", "name,hostname"))

    def tls_listeners(self, role: str) -> list[str]:
        """The targets with TLS and this RBAC role."""
        return sorted(
            target
            for target, its in self.rows("Connection", "target,role")
            if target.startswith("pssl:") and its == role
        )

    def listening_port(self, listeners: list[str], address: str) -> int:
        """The port of the first of `listeners` that accepts connections to `address`, and to `--db-sb-port` if that is
        given; 0 if none does.
        """
        wanted = number_of(self.settings, "db-sb-port", 65535) if "db-sb-port" in self.settings.given else 0
        return next((port for port in _ports_at(address, listeners) if wanted in (0, port)), 0)

    def unserved(self, remotes: str, address: str) -> list[str]:
        """The TLS remotes among `remotes` that should lead to this database, but that none of its listeners accepts.

        A cluster's members share the listeners, so there any remote should. Otherwise only one with this node's
        `address` should; others may be relays.
        """
        listeners = [*self.tls_listeners(ROLE), *self.tls_listeners("")]
        unserved = []
        for text in remotes.replace(",", " ").split():
            with suppress(RemoteError):
                remote = parse_remote(text)
                is_served = remote.scheme != "ssl" or remote.port in _ports_at(remote.host, listeners)
                if not is_served and (remote.host == address or self.members):
                    unserved.append(text)
        return unserved

    def _address_to_bind(self, address: str, listeners: list[str]) -> str:
        """The address of a new listener for connections to `address`.

        It is `address` itself if that was given, or if one of the existing `listeners` is restricted to it. Otherwise
        it is the wildcard address of its IP version.
        """
        if "db-sb-addr" in self.settings.given or address in map(bound_address, listeners):
            return address
        return "::" if ":" in address else "0.0.0.0"

    def free_port(self, address: str, listeners: list[str]) -> int:
        """A port on which the server can listen for hosts at `address`, besides the existing `listeners`."""
        first = number_of(self.settings, "db-sb-port", 65535)
        for port in (first,) if "db-sb-port" in self.settings.given else (first, SECOND_PORT):
            try:
                for each in (address, self._address_to_bind(address, listeners)):
                    invitation_server.listen(each, port).close()
            except ServiceError as error:
                failure = error
            else:
                return port
        raise ServiceError(f"{failure}; hosts need a port with TLS and RBAC, so choose another by --db-sb-port")

    def tls_files(self, authorities: Authorities) -> list[str]:
        """The paths of the server's key, certificate and CA certificate; empty without TLS.

        Raises if they belong to other CAs than `authorities`.
        """
        for files in self.rows("SSL", "private_key,certificate,ca_cert"):
            own = authorities.ca_cert(HOSTS)
            with suppress(pki.PkiError, OSError):
                trusts_hosts = Path(files[2]) == own or own.read_text() in Path(files[2]).read_text()
                if trusts_hosts and pki.is_issued_by(files[1], authorities.ca_cert(CENTRAL)):
                    return files
            raise ServiceError(f"the southbound database uses TLS with CAs other than those in {authorities.folder}")
        return []

    @keys.readable_by_all()
    def enable_tls(self, authorities: Authorities) -> tuple[str, str]:
        """Enable TLS on the server, creating the CAs, key and certificate if they are missing.

        Returns the paths of the key and certificate.
        """
        files = self.tls_files(authorities)
        for kind in (CENTRAL, HOSTS):
            if not authorities.ca_cert(kind).exists():
                pki.make_authority(authorities.folder, kind, pki.BITS)
        if files:
            return files[0], files[1]
        name = str(authorities.folder.with_name("central"))
        key = f"{name}-privkey.pem"
        certificate = f"{name}-cert.pem"
        if not os.path.exists(certificate):
            pki.request(name, pki.BITS, force=True, is_unique=True)
            pki.sign(name, authorities.folder, CENTRAL, force=False)
        pki.verify(name, authorities.folder, CENTRAL)
        server = os.stat(self.settings["db-sb-sock"])
        os.chown(key, server.st_uid, server.st_gid, follow_symlinks=False)
        self.ctl("set-ssl", key, certificate, str(authorities.ca_cert(HOSTS)))
        return key, certificate

    def listen(self, address: str, port: int, listeners: list[str]) -> None:
        """Add a connection for hosts, and wait until the server listens at `address`."""
        target = f"pssl:{port}:{bracketed(self._address_to_bind(address, listeners))}".removesuffix(":0.0.0.0")
        create = "--id=@c", "create", "Connection", f'target="{target}"', f"role={ROLE}"
        self.ctl("--", *create, "--", "add", "SB_Global", ".", "connections", "@c")
        give_up_at = time.monotonic() + TIMEOUT_S
        while time.monotonic() < give_up_at:
            try:
                return socket.create_connection((address, port), TIMEOUT_S).close()
            except ConnectionError:
                time.sleep(service.STEP_S)
        raise ServiceError(
            f"the southbound database does not listen at {target}; `ovn-ctl status_sb_ovsdb` may say why"
        )

    def revocation_gap(self, authorities: Authorities) -> str:
        """The reason why the server would still accept a revoked certificate; empty if it rejects them."""
        if REVOCATION_FILE not in service.ask(self.server, "list-commands").split():
            return (
                "this southbound server ignores revocations, because it is Open vSwitch's or that of an "
                "earlier release."
                " Unless hosts can reach only relays that have the list,"
                ' replace the hosts\' CA: see "Excluding a host from the upstream server" in the guide to clusters'
            )
        file = service.ask(self.server, REVOCATION_FILE).strip()
        if file and os.path.realpath(file) != os.path.realpath(authorities.revocation_file):
            return (
                f"the southbound server reads revocations from {file}; "
                f"make that a link to {authorities.revocation_file}"
            )
        return ""
