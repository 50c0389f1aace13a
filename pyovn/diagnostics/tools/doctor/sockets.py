"""Finds out which listeners of a local southbound server or relay are open.

Upstream's server reports no error in a listener's `status`, and does not update that column in a cluster. Its list of
remotes includes those that have failed. So the kernel's list of sockets decides, if it shows the server.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import combinations
from typing import NamedTuple

from pyovn.catalogue.fix import Blank, Fix, atom, command, joined
from pyovn.core.listing import some_of
from pyovn.core.number import whole_number
from pyovn.core.remote import OVSDB_PORT
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.diagnostics.tools.doctor.node import RELAY, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.services import with_its_options
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.packet.address_list import is_loopback
from pyovn.packet.address_objects import as_address
from pyovn.schemas import sb

FROM_TABLE = f"db:{SOUTHBOUND},SB_Global,connections"
_TAKEN = "another program has that port"
_ANY_ADDRESS = ("", "*", "0.0.0.0", "::")


class Listener(NamedTuple):
    """A remote by which other machines are meant to reach a server.

    Its target may be one that `parse_remote` refuses: a mistyped one, or one with a hostname, which upstream's server
    resolves.
    """

    target: str
    row: str = ""
    """The UUID of its Connection row; empty if it is from the command line."""
    is_requested: bool = True
    """False for a row that the server does not read."""
    failure: str = ""
    """The reason why it is closed; empty if it is open, or if that cannot be told."""
    fix: Fix | None = None

    @property
    def port(self) -> str:
        return self.target.split(":")[1] or str(OVSDB_PORT)

    @property
    def address(self) -> str:
        return "".join(self.target.split(":", 2)[2:]).strip("[]")


class _Socket(NamedTuple):
    address: str
    port: str
    is_own: bool


def own_addresses(node: Node) -> list[str]:
    """The machine's addresses, apart from loopback and link-local ones."""
    addresses = (as_address(each.ip) for each in node.addresses)
    return sorted({str(address) for address in addresses if not address.is_loopback and not address.is_link_local})


def ip_versions(node: Node) -> set[int]:
    return {as_address(address).version for address in own_addresses(node)}


def is_foreign(node: Node, address: str) -> bool:
    """Whether a listener's address is an IP address that this machine does not have."""
    if address in _ANY_ADDRESS:
        return False
    parsed = parse_address(address.removeprefix("::ffff:"))
    if parsed is None:
        return False
    local = (parse_address(each.ip) for each in node.addresses)
    return parsed not in local


def listeners_of(node: Node, server: str) -> list[Listener]:
    """A server's listeners on the network, and the connections that it has established itself."""
    listeners = []
    for listener, status in _configured_remotes(node, server):
        if listener.target.startswith(("tcp:", "ssl:")) and status.get("state") in ("ACTIVE", "IDLE"):
            listeners.append(listener)
        elif listener.target.startswith(("ptcp:", "pssl:")):
            # A listener without an address accepts only IPv4. One at `::` accepts both versions.
            has_usable_version = ":" in listener.address or ip_versions(node) != {6}
            if has_usable_version and not is_loopback(listener.address):
                listeners.append(_examine(node, server, listener, status))
    return listeners


def _configured_remotes(node: Node, server: str) -> Iterator[tuple[Listener, dict[str, str]]]:
    """A server's remotes from the table Connection and from its command line, each with its status if that is known."""
    remotes = node.system.ask(server, "ovsdb-server/list-remotes").split()
    reads_table = any(remote.startswith(f"db:{SOUTHBOUND},") for remote in remotes)
    columns = "target status read_only"
    if server != RELAY:
        for row in node.rows(sb.Connection, columns):
            yield _listener_of(row, is_requested=reads_table), row.status
    elif reads_table:
        # A relay's rows have the status of its source.
        for row in node.relay_rows(sb.Connection, columns):
            yield _listener_of(row, is_requested=True), {}
    for remote in remotes:
        yield Listener(remote), {}


def _listener_of(row: sb.Connection, *, is_requested: bool) -> Listener:
    """The listener of a Connection row, with its failure if the row itself makes it useless to hosts."""
    listener = Listener(row.target, row.uuid, is_requested)
    change = ("ovn-sbctl", "set", "Connection", row.uuid)
    if row.read_only:
        fix = command(*change, "read_only=false")
        return listener._replace(failure="it is read-only, and hosts must write", fix=fix)
    if swapped := re.fullmatch(r"(ptcp|pssl):(.*[.:].*):(\d+)", row.target):
        method, address, port = swapped.groups()
        fix = command(*change, "target=" + atom(f"{method}:{port}:{address}"))
        return listener._replace(failure="its port must come before its address", fix=fix)
    return listener


def failed_listeners(node: Node, server: str, rows: Iterable[str]) -> Iterator[tuple[str, str, Fix]]:
    """The listeners of a server that have certainly failed, each with the reason and the fix.

    `rows` has the targets of the table Connection. Another server may use a row too, so one that is merely closed does
    not count.
    """
    remotes = node.system.ask(server, "ovsdb-server/list-remotes").split()
    targets = [*remotes, *(rows if any(remote.startswith("db:") for remote in remotes) else ())]
    listeners = [Listener(target) for target in targets if target.startswith(("ptcp:", "pssl:"))]
    listeners = [each for each in listeners if each.port != "0" and not is_foreign(node, each.address)]
    sockets = _sockets(node, server) or []
    of_relay = (_sockets(node, RELAY) or []) if node.has_relay else []
    served = {each.port for each in (*sockets, *of_relay) if each.is_own}
    for port in sorted({each.port for each in listeners}):
        on_port = [each for each in listeners if each.port == port]
        if clash := next(filter(_clash, combinations(on_port, 2)), None):
            advice = "without the listener that you do not need, or remove its Connection row"
            fix = with_its_options("restart_northd", advice=advice)
            yield " or ".join(each.target for each in clash), f"only one of them can have port {port}", fix
        elif port not in served and any(each.port == port for each in sockets):
            yield on_port[0].target, _TAKEN, _owner_fix(port)


def _clash(pair: tuple[Listener, Listener]) -> bool:
    """Whether two listeners of one port need the same address, and only one has TLS."""
    first, second = pair
    is_shared = first.address == second.address or first.address in _ANY_ADDRESS or second.address in _ANY_ADDRESS
    return is_shared and first.target.startswith("pssl:") != second.target.startswith("pssl:")


def _owner_fix(port: str) -> Fix:
    return command("ss", "-ltnp", "sport", "=", f":{port}", advice="and stop that program")


def loopback_sessions(node: Node) -> int:
    """The number of clients at the southbound server's loopback listeners, as far as the table Connection shows."""
    count = 0
    for row in node.rows(sb.Connection, "target status is_connected"):
        if row.is_connected and row.target.startswith(("ptcp:", "pssl:")) and is_loopback(Listener(row.target).address):
            count += whole_number(row.status.get("n_connections", "")) or 1
    return count


def _sockets(node: Node, server: str) -> list[_Socket] | None:
    """The machine's listening TCP sockets. None if the server's are not among them, as when it runs in a container."""
    try:
        lines = node.output("ss", "-Hlnptx").splitlines()
        control_socket = node.control_socket(server)
    except CannotCheck:
        return None

    # The server is the process that has its control socket.
    server_pids = set[str]()
    tcp_listeners = []
    for line in lines:
        words = line.split()
        local_address = words[4] if len(words) > 4 else ""
        pids = set(re.findall(r"\bpid=(\d+)", line))
        # Ignore a leading /var, because /var/run is a link to /run.
        if local_address.removeprefix("/var") == control_socket.removeprefix("/var"):
            server_pids |= pids
        if words[:1] == ["tcp"]:
            tcp_listeners.append((local_address, pids))
    if not server_pids:
        return None

    sockets = []
    for local_address, pids in tcp_listeners:
        host, _, port = local_address.rpartition(":")
        address = host.partition("%")[0].strip("[]")
        sockets.append(_Socket(address, port, is_own=bool(server_pids & pids)))
    return sockets


def _examine(node: Node, server: str, listener: Listener, status: dict[str, str]) -> Listener:
    """The listener, with its failure and fix if it is closed.

    It counts as open if another one of the server has its port, unless that accepts only IPv4 and this one is for IPv6.
    """
    if listener.failure:
        return listener
    sockets = _sockets(node, server) if listener.port != "0" else None
    on_port = [socket for socket in sockets or () if socket.port == listener.port]
    bound = [socket.address for socket in on_port if socket.is_own]
    reachable = [address for address in bound if not is_loopback(address) and not is_foreign(node, address)]
    needs_ipv6 = ":" in listener.address
    accepts_ipv6 = any("." not in address for address in reachable)
    if reachable and (accepts_ipv6 or not needs_ipv6):
        return listener

    if reachable and listener.address == "::":
        fix = command(
            "ovn-sbctl",
            "remove",
            "SB_Global",
            ".",
            "connections",
            Blank("UUID"),
            advice="of the IPv4 listener; one at [::] accepts IPv4 too",
        )
        return listener._replace(failure="the server's IPv4 listener has that port", fix=fix)
    if not listener.is_requested:
        fix = command("ovs-appctl", "-t", node.control_socket(server), "ovsdb-server/add-remote", FROM_TABLE)
        failure = "the server has no remote that makes it read the table Connection"
        return listener._replace(failure=failure, fix=fix.but(advice=f"and add --remote={FROM_TABLE} to its options"))

    error = "" if "bound_port" in status else status.get("last_error", "")
    if sockets is None and not error:
        return listener

    if is_foreign(node, listener.address):
        failure = f"this machine does not have that address; it has {some_of(own_addresses(node)) or 'none'}"
        fix = _address_fix(node, server, listener)
    elif any(not socket.is_own for socket in on_port):
        failure = _TAKEN
        fix = _owner_fix(listener.port)
    else:
        failure = error or "the server has no such socket, and its log has the reason"
        restart = "restart_sb_relay_ovsdb" if server == RELAY else "restart_sb_ovsdb"
        fix = with_its_options(restart, advice="first fix the cause")
    return listener._replace(failure=failure, fix=fix)


def _address_fix(node: Node, server: str, listener: Listener) -> Fix:
    """The command that moves a listener to an address of this machine."""
    is_ipv6 = ":" in listener.address
    own = [address for address in own_addresses(node) if (":" in address) == is_ipv6]
    address = own[0] if len(own) == 1 else Blank("IP")
    address = "[" + address + "]" if is_ipv6 else address
    note = f"give this machine {listener.address}"
    if not listener.row:
        advice = f"use its own address, or {note}"
        if server == RELAY:
            return with_its_options("restart_sb_relay_ovsdb", advice=advice)
        return with_its_options("restart_sb_ovsdb", "--db-sb-addr=" + address, advice=advice)
    if server == RELAY or SOUTHBOUND in node.settled_clusters:
        address = "[::]" if is_ipv6 else ""
        note = "other servers use the same row, so it should have no address, and be the only row with this port"
    else:
        note = f"and correct the hosts' ovn-remote; or {note}"
    target = joined(":", filter(None, (listener.target.partition(":")[0], str(listener.port), address)))
    return command("ovn-sbctl", "set", "Connection", listener.row, "target=" + atom(target), advice=note)
