"""Asks the local servers and the other members about the cluster."""

from __future__ import annotations

import ssl
from contextlib import closing
from socket import create_connection
from typing import Any

from pyovn.cli import operations as ops
from pyovn.cli.services.ovn import SCHEMAS
from pyovn.command_io.blocking import BlockingClient, CallError, ConnectError
from pyovn.ovsdb.client.cluster_status import ClusterStatus, parse_cluster_status
from pyovn.services import service
from pyovn.services.cluster.member import CLIENT_PORTS
from pyovn.services.commands import ServiceError
from pyovn.services.join import client_context
from pyovn.services.southbound import Database
from pyovn.services.tunnel_endpoint import hosts_in

CONTACT_S = 3.0


def status_of(database: Database) -> ClusterStatus:
    """What a local server knows about its cluster."""
    return parse_cluster_status(service.ask(database.server, "cluster/status", database.schema))


def addresses_in(status: ClusterStatus) -> list[str]:
    """The IP addresses of the members that count toward the majority."""
    return sorted(hosts_in(",".join(member.address for member in status.members), "ssl"))


def is_connected(database: Database) -> bool:
    """Whether a local server runs, and belongs to a cluster that has a leader."""
    try:
        status = status_of(database)
    except ServiceError:
        return False
    return not status.fault and bool(status.leader)


def is_joining(database: Database) -> bool:
    """Whether a local server has not yet been admitted to its cluster."""
    return status_of(database).fault.startswith("joining")


def has_left(database: Database) -> bool:
    """Whether a local server has left its cluster. Upstream's server then drops the database."""
    return database.schema not in service.ask(database.server, "ovsdb-server/list-dbs").split()


def member_context(key: object, certificate: object, ca_cert: str) -> ssl.SSLContext:
    """A context for connections to members, from the files of a central node and the text of its CA's certificate."""
    context = client_context()
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(cadata=ca_cert)
    context.load_cert_chain(str(certificate), str(key))
    return context


def absence(address: str, name: str, context: ssl.SSLContext) -> str:
    """Why the member at an address does not serve the database `name` as part of a majority; empty if it does."""
    port = CLIENT_PORTS[name]
    select = ops.select("Database", [["name", "==", SCHEMAS[name][0]]], ["connected"])
    try:
        stream = context.wrap_socket(create_connection((address, port), CONTACT_S))
        with closing(BlockingClient(stream)) as client:
            reply: Any = client.call("transact", ["_Server", select], CONTACT_S)
    except (OSError, ConnectError, CallError) as error:
        return f"port {port}: {getattr(error, 'strerror', None) or error}"
    return "" if any(row["connected"] for row in reply[0]["rows"]) else "it is cut off from its cluster"
