"""Queries and configures the central node's running database servers, for the `ovn-ctl` commands about certificates and
hosts.
"""

from __future__ import annotations

import json
import os
import socket
import time
from contextlib import closing, suppress
from functools import cached_property
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from pyovn.cli import operations as ops
from pyovn.cli.services import ovn
from pyovn.cli.services.settings import Settings
from pyovn.command_io.blocking import CallError, ConnectError, connect
from pyovn.core.management import REVOCATION_FILE
from pyovn.core.number import whole_number
from pyovn.core.remote import RemoteError, bracketed, parse_remote
from pyovn.ovsdb.client.cluster_status import parse_cluster_status
from pyovn.runtime import pki
from pyovn.services import commands, invitation_server, keys, service
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import TIMEOUT_S
from pyovn.services.northbound_clients import ALL_HOSTS, NorthboundClients

ROLE = "ovn-controller"
SECOND_PORT_OFFSET = 10
"""If a database's usual port is already in use, its port for TLS is this much higher."""


def number_of(settings: Settings, option: str, maximum: int) -> int:
    """Parse an option that must be a number from 1 to `maximum`."""
    if not 0 < (number := whole_number(settings[option])) <= maximum:
        raise ServiceError(f"--{option} must be a number from 1 to {maximum}")
    return number


def bound_address(target: str) -> str:
    """The IP address of a listener such as `pssl:6642:[::1]`; without one, the server listens at 0.0.0.0."""
    try:
        return str(ip_address(target.split(":", 2)[2].strip("[]")))
    except IndexError, ValueError:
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
        self.remote = f"unix:{settings[f'db-{name}-sock']}"
        self.is_member = bool(settings[f"db-{name}-members-remote"])
        """Whether the server belongs to a cluster that invitations have built."""
        self.member_address = settings[f"db-{name}-cluster-local-addr"] if self.is_member else ""

    def ctl(self, *words: str) -> str:
        """Run the database's command-line tool."""
        return commands.run(
            self.client, f"--db={self.remote}", "--no-leader-only", f"--timeout={TIMEOUT_S:.0f}", *words
        )

    def transact(self, *operations: object) -> list[Any]:
        """Run a transaction without starting a process; returns its results."""
        try:
            with closing(connect(self.remote)) as client:
                results: Any = client.call("transact", [self.schema, *operations], TIMEOUT_S)
        except TimeoutError:
            raise ServiceError(f"{self.server.name} does not answer, or its cluster has no majority") from None
        except (ConnectError, CallError) as error:
            raise ServiceError(f"{self.server.name}: {error}") from None
        for result in results:
            if result and "error" in result:
                raise ServiceError(f"{self.server.name}: {result.get('details') or result['error']}")
        return list(results)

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


class Invited(Database):
    """A database that invited machines connect to."""

    role: str
    """The RBAC role of their listener."""
    need: str

    @property
    def _port_option(self) -> str:
        return f"db-{self.name}-port"

    def tls_listeners(self, role: str) -> list[str]:
        """The targets with TLS and this RBAC role."""
        return sorted(
            target
            for target, its in self.rows("Connection", "target,role")
            if target.startswith("pssl:") and its == role
        )

    def listening_port(self, listeners: list[str], address: str) -> int:
        """The port of the first of `listeners` that accepts connections to `address`, and to the port option if that is
        given; 0 if none does.
        """
        wanted = number_of(self.settings, self._port_option, 65535) if self._port_option in self.settings.given else 0
        return next((port for port in _ports_at(address, listeners) if wanted in (0, port)), 0)

    def _address_to_bind(self, address: str, listeners: list[str]) -> str:
        """The address of a new listener for connections to `address`.

        It is `address` itself if that was given, or if one of the existing `listeners` is restricted to it. Otherwise
        it is the wildcard address of its IP version. A cluster's members share their listeners.
        """
        is_given = "db-sb-addr" in self.settings.given and not self.is_member
        if is_given or address in map(bound_address, listeners):
            return address
        return "::" if ":" in address else "0.0.0.0"

    def free_port(self, address: str, listeners: list[str]) -> int:
        """A port on which the server can listen with TLS at `address`, besides the existing `listeners`."""
        first = number_of(self.settings, self._port_option, 65535)
        for port in (first,) if self._port_option in self.settings.given else (first, first + SECOND_PORT_OFFSET):
            try:
                for each in (address, self._address_to_bind(address, listeners)):
                    invitation_server.listen(each, port).close()
            except ServiceError as error:
                failure = error
            else:
                return port
        raise ServiceError(f"{failure}; {self.need}, so choose another by --{self._port_option}")

    def listen(self, address: str, port: int, listeners: list[str]) -> None:
        """Add a connection with TLS, and wait until the server listens at `address`."""
        target = f"pssl:{port}:{bracketed(self._address_to_bind(address, listeners))}".removesuffix(":0.0.0.0")
        create = "--id=@c", "create", "Connection", f'target="{target}"', *([f"role={self.role}"] if self.role else [])
        self.ctl("--", *create, "--", "add", self.global_table, ".", "connections", "@c")
        give_up_at = time.monotonic() + TIMEOUT_S
        while time.monotonic() < give_up_at:
            try:
                return socket.create_connection((address, port), TIMEOUT_S).close()
            except ConnectionError:
                time.sleep(service.STEP_S)
        raise ServiceError(
            f"{self.server.name} does not listen at {target}; `ovn-ctl status_{self.name}_ovsdb` may say why"
        )


class Northbound(Invited):
    role = ""
    need = "northbound clients need a port with TLS"

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings, "nb")

    def _has_hosts_ca(self, authorities: Authorities) -> bool:
        """Whether the server is set to the hosts' CA. Raises if its TLS files are none that `invite` knows."""
        for *own, ca_cert in self.rows("SSL", "private_key,certificate,ca_cert"):
            known = authorities.ca_cert(HOSTS), NorthboundClients(authorities).ca_cert
            if tuple(own) != authorities.central_files or Path(ca_cert) not in known:
                raise ServiceError(
                    f"the northbound database uses TLS with files other than those of {authorities.folder}; "
                    "`ovn-nbctl del-ssl` removes them, and locks its present clients out"
                )
            return Path(ca_cert) == known[0] and bool(self.tls_listeners(self.role))
        return False

    def accepts_hosts(self, authorities: Authorities) -> bool:
        """Whether every host's certificate gives access to the database."""
        return self._has_hosts_ca(authorities) or ALL_HOSTS in NorthboundClients(authorities).names()

    @keys.readable_by_all()
    def enable_tls(self, authorities: Authorities) -> None:
        """Make the server trust the invited clients, besides those that it trusts already."""
        clients = NorthboundClients(authorities)
        if self._has_hosts_ca(authorities):
            clients.trust_all_hosts()
        clients.write_ca_cert()
        if self.rows("SSL", "ca_cert") != [[str(clients.ca_cert)]]:
            self.ctl("set-ssl", *authorities.central_files, str(clients.ca_cert))

    def tls_listeners(self, role: str) -> list[str]:
        """The targets with TLS. This database has no roles."""
        return sorted(target for (target,) in self.rows("Connection", "target") if target.startswith("pssl:"))


class Southbound(Invited):
    role = ROLE
    need = "hosts need a port with TLS and RBAC"

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings, "sb")

    def hostnames(self) -> dict[str, str]:
        """The hostname of each chassis."""
        return dict(self.rows("Chassis", "name,hostname"))

    def port_for_hosts(self, address: str) -> int:
        """The port with TLS and RBAC at an address of this node; 0 if there is none."""
        (result,) = self.transact(ops.select("Connection", [["role", "==", ROLE]], ["target"]))
        targets = sorted(row["target"] for row in result["rows"] if row["target"].startswith("pssl:"))
        return next(iter(_ports_at(address, targets)), 0)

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
        key, certificate = authorities.central_files
        if not os.path.exists(certificate):
            pki.request(name, pki.BITS, force=True, is_unique=True)
            pki.sign(name, authorities.folder, CENTRAL, force=False)
        pki.verify(name, authorities.folder, CENTRAL)
        server = os.stat(self.settings["db-sb-sock"])
        os.chown(key, server.st_uid, server.st_gid, follow_symlinks=False)
        self.ctl("set-ssl", key, certificate, str(authorities.ca_cert(HOSTS)))
        return key, certificate

    def revocation_gap(self, authorities: Authorities) -> str:
        """The reason why the server would still accept a revoked certificate; empty if it rejects them."""
        if self.is_member:
            return ""
        if REVOCATION_FILE not in service.ask(self.server, "list-commands").split():
            return (
                "this southbound server ignores revocations, because it is Open vSwitch's or that of an "
                "earlier release."
                " Unless hosts can reach only relays that have the list,"
                ' see "Clusters that are configured by options" in the guide to clusters'
            )
        file = service.ask(self.server, REVOCATION_FILE).strip()
        if file and os.path.realpath(file) != os.path.realpath(authorities.revocation_file):
            return (
                f"the southbound server reads revocations from {file}; "
                f"make that a link to {authorities.revocation_file}"
            )
        return ""
