"""ss(8) and netstat(8): listening sockets and connections."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.lab.guest.packets import Address
from pyovn.lab.net_tools.command import Call
from pyovn.lab.shell import Outcome
from pyovn.lab.shell.arguments import ToolArguments, parse

LONG = {"tcp": "t", "udp": "u", "listening": "l", "all": "a", "numeric": "n", "processes": "p", "no-header": "H"}
ANYBODY = "0.0.0.0:*"
SERVER_PID = 900
BACKLOG = 10


class ListedSocket(NamedTuple):
    """One socket in the output of ss or netstat."""

    protocol: str
    local: str
    peer: str = ANYBODY
    program: str = ""


def ss(call: Call) -> Outcome:
    options = parse(call.words, "tulanpH46", "", LONG)
    lines = (
        []
        if "H" in options
        else [("Netid", "State", "Recv-Q", "Send-Q", "Local Address:Port", "Peer Address:Port", "Process")]
    )
    for protocol, local, peer, program in _chosen(call, options):
        state = "UNCONN" if protocol == "udp" else "LISTEN" if peer == ANYBODY else "ESTAB"
        user = f'users:(("{program}",pid={SERVER_PID},fd=3))' if program and "p" in options else ""
        lines.append((protocol, state, "0", str(BACKLOG if state == "LISTEN" else 0), local, peer, user))
    form = "{0:5} " * (("t" in options) == ("u" in options)) + "{1:6} {2:6} {3:6} {4:>21} {5:>21} {6}"
    return Outcome("".join(f"{form.format(*line).rstrip()}\n" for line in lines))


def netstat(call: Call) -> Outcome:
    options = parse(call.words, "tulanpr46", "", LONG)
    if "r" in options:
        options.refuse("6", "with -r")
        return call.run(["route"])
    which = "servers and established" if "a" in options else "only servers" if "l" in options else "w/o servers"
    lines = [("Proto", "Recv-Q", "Send-Q", "Local Address", "Foreign Address", "State", "PID/Program name")]
    for protocol, local, peer, program in _chosen(call, options):
        state = "" if protocol == "udp" else "LISTEN" if peer == ANYBODY else "ESTABLISHED"
        lines.append((protocol, "0", "0", local, peer, state, f"{SERVER_PID}/{program}" if program else "-"))
    form = "{0:5} {1:>6} {2:>6} {3:23} {4:23} {5:11}" + " {6}" * ("p" in options)
    return Outcome(
        f"Active Internet connections ({which})\n" + "".join(f"{form.format(*line).rstrip()}\n" for line in lines)
    )


def _chosen(call: Call, options: ToolArguments) -> list[ListedSocket]:
    protocols = [name for name in ("tcp", "udp") if name[0] in options] or ["tcp", "udp"]
    options.at_most(0)
    families = [letter for letter in "46" if letter in options] or ["4", "6"]
    found = [
        each
        for each in dict.fromkeys(_sockets(call))
        if each.protocol in protocols and "46"["[" in each.local] in families
    ]
    return [each for each in found if "a" in options or ("l" in options) == (each.peer == ANYBODY)]


def _sockets(call: Call) -> Iterator[ListedSocket]:
    if not call.namespace:
        yield from (ListedSocket("tcp", f"0.0.0.0:{port}", program="ovsdb-server") for port in call.names.listening())
    for stack in (guest.stack for guest in call.devices):
        yield from (ListedSocket("tcp", _end(stack.tcp.address_of(port), port)) for port in stack.tcp.servers)
        yield from (ListedSocket("udp", _end(socket.address, port)) for port, socket in stack.udp.bound.items())
        for ends, socket in stack.tcp.by_ends.items():
            if socket.connected and not socket.over:
                yield ListedSocket("tcp", _end(ends.local, ends.local_port), _end(ends.remote, ends.remote_port))


def _end(address: Address | None, port: int) -> str:
    return f"[{address}]:{port}" if address and address.version == 6 else f"{address or '0.0.0.0'}:{port}"
