"""ss(8) and netstat(8): listening sockets and connections."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.lab.guest.packets import Address
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, parse

LONG = {"tcp": "t", "udp": "u", "listening": "l", "all": "a", "numeric": "n", "processes": "p", "no-header": "H"}
ANY_PEER = "0.0.0.0:*"
SERVER_PID = 900
BACKLOG = 10


class ListedSocket(NamedTuple):
    """One socket in the output of ss or netstat."""

    protocol: str
    local: str
    peer: str = ANY_PEER
    program: str = ""

    @property
    def family(self) -> int:
        """The IP version. Only IPv6 addresses are written in brackets."""
        return 6 if "[" in self.local else 4

    @property
    def is_listening(self) -> bool:
        return self.peer == ANY_PEER


def ss(call: Call) -> Outcome:
    options = parse(call.words, "tulanpH46", "", LONG)
    rows = []
    if "H" not in options:
        rows.append(("Netid", "State", "Recv-Q", "Send-Q", "Local Address:Port", "Peer Address:Port", "Process"))

    for socket in _select_sockets(call, options):
        backlog = 0
        if socket.protocol == "udp":
            state = "UNCONN"
        elif socket.is_listening:
            state = "LISTEN"
            backlog = BACKLOG
        else:
            state = "ESTAB"
        process = ""
        if socket.program and "p" in options:
            process = f'users:(("{socket.program}",pid={SERVER_PID},fd=3))'
        rows.append((socket.protocol, state, "0", str(backlog), socket.local, socket.peer, process))

    row_format = "{1:6} {2:6} {3:6} {4:>21} {5:>21} {6}"
    if len(_protocols(options)) > 1:
        row_format = "{0:5} " + row_format
    return Outcome(_format_rows(row_format, rows))


def netstat(call: Call) -> Outcome:
    options = parse(call.words, "tulanpr46", "", LONG)
    if "r" in options:
        options.refuse("6", "with -r")
        return call.run(["route"])

    rows = [("Proto", "Recv-Q", "Send-Q", "Local Address", "Foreign Address", "State", "PID/Program name")]
    for socket in _select_sockets(call, options):
        state = ""
        if socket.protocol == "tcp":
            state = "LISTEN" if socket.is_listening else "ESTABLISHED"
        process = f"{SERVER_PID}/{socket.program}" if socket.program else "-"
        rows.append((socket.protocol, "0", "0", socket.local, socket.peer, state, process))

    if "a" in options:
        selection = "servers and established"
    elif "l" in options:
        selection = "only servers"
    else:
        selection = "w/o servers"
    row_format = "{0:5} {1:>6} {2:>6} {3:23} {4:23} {5:11}"
    if "p" in options:
        row_format += " {6}"
    return Outcome(f"Active Internet connections ({selection})\n" + _format_rows(row_format, rows))


def _format_rows(row_format: str, rows: Iterable[tuple[str, ...]]) -> str:
    return "".join(row_format.format(*row).rstrip() + "\n" for row in rows)


def _protocols(options: ToolArguments) -> list[str]:
    """The protocols that `-t` and `-u` select; both by default."""
    protocols = ["tcp", "udp"]
    return [name for name in protocols if LONG[name] in options] or protocols


def _select_sockets(call: Call, options: ToolArguments) -> list[ListedSocket]:
    """The sockets that the options select, each once. By default, these are the connected ones."""
    options.at_most(0)
    protocols = _protocols(options)
    families = [family for family in (4, 6) if str(family) in options] or [4, 6]
    unique = dict.fromkeys(_all_sockets(call))
    sockets = [socket for socket in unique if socket.protocol in protocols and socket.family in families]

    if "a" in options:
        return sockets
    wants_listening = "l" in options
    return [socket for socket in sockets if socket.is_listening == wants_listening]


def _all_sockets(call: Call) -> Iterator[ListedSocket]:
    """The sockets of the command's network namespace."""
    if not call.namespace:
        for port in call.names.listening():
            yield ListedSocket("tcp", f"0.0.0.0:{port}", program="ovsdb-server")

    for guest in call.devices:
        stack = guest.stack
        for port in stack.tcp.servers:
            yield ListedSocket("tcp", _format_endpoint(stack.tcp.address_of(port), port))
        for port, socket in stack.udp.bound.items():
            yield ListedSocket("udp", _format_endpoint(socket.address, port))
        for ends, connection in stack.tcp.by_ends.items():
            if connection.connected and not connection.over:
                local = _format_endpoint(ends.local, ends.local_port)
                peer = _format_endpoint(ends.remote, ends.remote_port)
                yield ListedSocket("tcp", local, peer)


def _format_endpoint(address: Address | None, port: int) -> str:
    if address is None:
        return f"0.0.0.0:{port}"
    if address.version == 6:
        return f"[{address}]:{port}"
    return f"{address}:{port}"
