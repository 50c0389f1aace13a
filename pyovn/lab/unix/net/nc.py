"""OpenBSD's nc(1): a TCP or UDP client or server for the standard input and output."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.lab.guest.connections import BoundServer
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address
from pyovn.lab.guest.tcp import State, TcpSocket
from pyovn.lab.guest.udp import Datagram, Socket
from pyovn.lab.unix.net.command import Call, Target
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse, unsupported
from pyovn.lab.unix.shell.jobs import Job

PATIENCE_S = 10.0
"""The seconds that nc waits for a peer that neither answers nor closes, unless `-w` or `-q` is given."""
WHY = {State.REFUSED: "Connection refused", State.LOST: "Connection timed out", State.SYN_SENT: "Connection timed out"}
HINT = "nc: listens in the background; `fg` stops it and shows its output\n"


def nc(call: Call) -> Outcome:
    options = parse(call.words, "46dklNnuvz", "pqsw")
    call = call._replace(stdin="") if "d" in options else call
    if "l" in options:
        return _listen(call, options)
    if len(options.operands) != 2:
        raise ToolError(
            "missing port number"
            if options.operands
            else "usage: nc [-46lnuvz] [-p port] [-w seconds] [destination] [port]"
        )
    target = call.target(options.operands[0], options)
    outcomes = [
        (_datagram if "u" in options else _connect)(call, options, target, port) for port in _ports(options.operands[1])
    ]
    return sum(outcomes, Outcome()) + Outcome(status=min(outcome.status for outcome in outcomes))


def _source(call: Call, options: ToolArguments, target: Target) -> tuple[Address | None, int]:
    """The address and port of `-s` and `-p`."""
    address = call.own(options.given["s"], target.address.version) if "s" in options else None
    return None if address is None or address.is_unspecified else address, options.whole("p", 0, 65535)


def _ports(text: str) -> Iterable[int]:
    first, dash, last = text.partition("-")
    if not first.isdecimal() or (dash and not last.isdecimal()) or not 0 < int(first) <= int(last or first) < 65536:
        raise ToolError(f"port number invalid: {text}")
    return range(int(first), int(last or first) + 1)


def _limit(options: ToolArguments) -> float:
    return options.number("w", 0) or options.number("q", 0) or PATIENCE_S


def _connect(call: Call, options: ToolArguments, target: Target, port: int) -> Outcome:
    guest, address = target
    source, source_port = _source(call, options, target)
    connection = guest.open_tcp(address, port, source=source, source_port=source_port)
    call.world.run_until(lambda: connection.connected or connection.over, call.world.now + _limit(options))
    if not connection.connected:
        why = connection.failure or WHY.get(connection.state, "Connection timed out")
        guest.close_tcp(connection)
        text = f"nc: connect to {address} port {port} (tcp) failed: {why}\n"
        return Outcome(err=text if "v" in options else "", status=1)
    notice = Outcome(err=f"Connection to {address} {port} port [tcp/*] succeeded!\n" if "v" in options else "")
    if "z" not in options:
        connection.send(call.stdin.encode(), call.world.now)
        guest.wake()
        guest.close_tcp(connection)
        call.world.run_until(lambda: connection.over or connection.peer_done, call.world.now + _limit(options))
    guest.close_tcp(connection)
    return notice + Outcome(connection.received.decode(errors="replace"))


def _datagram(call: Call, options: ToolArguments, target: Target, port: int) -> Outcome:
    """Send a UDP datagram. The port is reported as open unless an ICMP error comes back."""
    guest, address = target
    socket = _bind_udp(guest, *_source(call, options, target))
    guest.send_udp(socket, (address, port), call.stdin.encode() or b"X")
    call.world.run_until(
        lambda: bool(socket.failures or (socket.received and "w" not in options)),
        call.world.now + min(_limit(options), 1.0),
    )
    guest.stack.udp.close(socket)
    if socket.failures:
        return Outcome(status=1)
    verbose = f"Connection to {address} {port} port [udp/*] succeeded!\n" if "v" in options else ""
    return Outcome(b"".join(datagram.payload for datagram in socket.received).decode(errors="replace"), verbose)


def _listen(call: Call, options: ToolArguments) -> Outcome:
    """Listen on a port as a background job. nc's standard input is sent to the client, and the received data is printed
    when the job ends.
    """
    *names, number = [*options.operands, options.given["p"]] if "p" in options else options.operands or [""]
    if names[1:] or "-" in number:
        raise unsupported("listening on several addresses or ports")
    port = next(iter(_ports(number)))
    received = bytearray()
    name = ""
    if options.given.get("s"):
        name = options.given["s"]
    elif names:
        name = names[0]
    elif "6" in options:
        name = "::"
    elif "4" in options:
        name = "0.0.0.0"
    serve = _serve_udp if "u" in options else _serve_tcp
    for guest in call.devices:
        serve(guest, (call.own(name) if name else None, port), received, call.stdin.encode(), keep="k" in options)

    def is_done() -> bool:
        return "u" not in options and any(port not in guest.stack.tcp.servers for guest in call.devices)

    def end() -> Outcome:
        for guest in call.devices:
            guest.stack.tcp.servers.pop(port, None) if "u" not in options else guest.stack.udp.bound.pop(port, None)
        return Outcome(received.decode(errors="replace"))

    call.names.jobs.add(Job(f"nc {' '.join(call.words)}", end, is_done=is_done))
    return call.names.jobs.hint(HINT)


def _serve_tcp(guest: Guest, at: tuple[Address | None, int], received: bytearray, data: bytes, *, keep: bool) -> None:
    address, port = at
    if port in guest.stack.tcp.servers:
        raise ToolError("Address already in use")
    greeted: set[int] = set()

    def serve(connection: TcpSocket, now: float) -> None:
        received.extend(connection.received)
        connection.received.clear()
        if id(connection) not in greeted:
            greeted.add(id(connection))
            connection.send(data, now)
        if connection.peer_done and not connection.done:
            connection.close(now)
            if not keep:
                guest.stack.tcp.servers.pop(port, None)

    guest.stack.tcp.servers[port] = BoundServer(address, serve)


def _serve_udp(guest: Guest, at: tuple[Address | None, int], received: bytearray, data: bytes, *, keep: bool) -> None:
    first: list[Address] = []

    def answer(datagram: Datagram) -> bytes | None:
        received.extend(datagram.payload)
        first.append(datagram.source)
        return data if len(first) == 1 and data else None

    _bind_udp(guest, *at).answer = answer


def _bind_udp(guest: Guest, address: Address | None, port: int) -> Socket:
    try:
        socket = guest.stack.udp.open(port)
    except OSError as error:
        raise ToolError(str(error)) from None
    socket.address = address
    return socket
