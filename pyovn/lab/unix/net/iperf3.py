"""iperf3(1): measures throughput."""

from __future__ import annotations

import json

from pyovn.lab.guest.tcp import State, TcpSocket
from pyovn.lab.unix.net.command import Call, Target
from pyovn.lab.unix.net.iperf3_server import SENT_AT, Received, line, serve
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse

PORT = 5201
MAX_BYTES = 1_000_000
"""A test ends after this many bytes unless `-n` asks for more, because simulating each packet costs real CPU time."""
UDP_RATE = 1e6
DATAGRAM = 1448
TIMEOUT_S = 10.0
LONG = {
    "server": "s", "client": "c", "port": "p", "time": "t", "bytes": "n", "interval": "i", "udp": "u", "bitrate": "b",
    "bandwidth": "b", "reverse": "R", "daemon": "D", "version4": "4", "version6": "6", "length": "l",
}  # fmt: skip
RULE = "- - - - - - - - - - - - - - - - - - - - - - - - -"
TCP_TITLE = "[ ID] Interval           Transfer     Bitrate         Retr"
UDP_TITLE = "[ ID] Interval           Transfer     Bitrate         "
UDP_TOTALS = "Jitter    Lost/Total Datagrams"


def iperf3(call: Call) -> Outcome:
    """Run iperf3 as a server or client."""
    options = parse(call.words, "suRD46", "cptnibl", LONG)
    options.at_most(0)
    if "s" in options:
        options.refuse("uRtnibl46", "for a server")
        return serve(call, options.whole("p", PORT, 65535))

    if "u" in options:
        options.refuse("Ri", "with -u")
    else:
        options.refuse("bl", "without -u")
    if "c" not in options:
        raise ToolError("parameter error - must either be a client (-c) or server (-s)")
    try:
        target = call.target(options.given["c"], options)
    except ToolError as error:
        reason = str(error).removeprefix("connect: ")
        raise ToolError(f"error - unable to connect to server: {reason}") from None

    run_test = _run_udp_test if "u" in options else _run_tcp_test
    lines = run_test(call, options, target)
    return Outcome("\n".join([*lines, "", "iperf Done."]) + "\n")


def _connect(call: Call, options: ToolArguments, target: Target) -> TcpSocket:
    guest, address = target
    connection = guest.open_tcp(address, options.whole("p", PORT, 65535))
    call.world.run_until(lambda: connection.connected or connection.over, call.world.now + TIMEOUT_S)
    if connection.connected:
        return connection

    if connection.state is State.REFUSED:
        reason = "Connection refused"
    else:
        reason = connection.failure or "Connection timed out"
    raise ToolError(f"error - unable to connect to server: {reason}")


def _max_bytes(options: ToolArguments) -> int:
    """The maximum number of bytes that a test transfers."""
    return int(min(_scaled_option(options, "n", MAX_BYTES), 100 * MAX_BYTES))


def _scaled_option(options: ToolArguments, name: str, default: float) -> float:
    """The value of an option such as `-b 10M`."""
    text = options.given.get(name, "")
    if not text:
        return default
    factor = {"K": 1e3, "M": 1e6, "G": 1e9}.get(text[-1].upper())
    try:
        return float(text[:-1]) * factor if factor else float(text)
    except ValueError:
        raise ToolError(f"parameter error - '{text}' is not a number") from None


def _connection_lines(connection: TcpSocket, port: int) -> list[str]:
    ends = connection.ends
    local = f"[  5] local {ends.local} port {port} connected to {ends.remote} port {ends.remote_port}"
    return [f"Connecting to host {ends.remote}, port {ends.remote_port}", local]


def _run_tcp_test(call: Call, options: ToolArguments, target: Target) -> list[str]:
    """Run a TCP test and return the report lines.

    Data flows from the client to the server, or with `-R` from the server to the client.
    """
    connection = _connect(call, options, target)
    reverse = "R" in options
    amount = _max_bytes(options)
    data = f"send {amount}\n".encode() if reverse else bytes(amount)
    connection.send(data, call.world.now)
    target.guest.wake()

    lines = _connection_lines(connection, connection.ends.local_port)
    lines.append(TCP_TITLE if reverse else f"{TCP_TITLE}  Cwnd")
    seconds, size = _report_intervals(call, options, connection, lines)
    lines += [RULE, TCP_TITLE]
    if reverse:
        connection.abort()
        target.guest.wake()
        return [*lines, f"{line(0.0, seconds, size)}                  receiver"]

    connection.withdraw()
    target.guest.close_tcp(connection)
    # The bytes that are still on their way reach the receiver, so the sender's total has them too, and the time that
    # they take.
    stopped = call.world.now
    size += connection.unsent
    call.world.run_until(lambda: connection.over or not connection.unsent, stopped + TIMEOUT_S)
    seconds += call.world.now - stopped

    # The server reports its own totals before it closes the connection.
    call.world.run_until(lambda: connection.over or connection.peer_done, call.world.now + TIMEOUT_S)
    lines.append(f"{line(0.0, seconds, size)} {connection.repeated:4}             sender")
    if connection.received:
        arrived = Received(*json.loads(connection.received))
        lines.append(f"{line(0.0, arrived.seconds, arrived.size)}                  receiver")
    return lines


def _report_intervals(call: Call, options: ToolArguments, connection: TcpSocket, lines: list[str]) -> tuple[float, int]:
    """Run the test, and add a report line for each interval. Returns the duration and the amount transferred."""
    reverse = "R" in options
    amount = _max_bytes(options)
    begin = call.world.now
    duration = 3600.0 if "n" in options else options.number("t", 10.0)
    end = begin + duration

    def transferred() -> int:
        return len(connection.received) if reverse else amount - connection.unsent

    reported_size = 0
    reported_at = begin
    while call.world.now < end and transferred() < amount and not connection.over:
        interval = options.number("i", 1.0) or TIMEOUT_S
        interval_end = min(reported_at + interval, end)
        call.world.run_until(lambda: transferred() >= amount or connection.over, interval_end)
        now = call.world.now
        size = transferred()
        extra = "" if reverse else f" {connection.repeated:4}   {connection.room / 1024:4.0f} KBytes"
        lines.append(f"{line(reported_at - begin, now - begin, size - reported_size)}{extra}")
        reported_size = size
        reported_at = now
    return call.world.now - begin, transferred()


def _run_udp_test(call: Call, options: ToolArguments, target: Target) -> list[str]:
    """A test over UDP, at the rate of `-b`."""
    guest, address = target
    port = options.whole("p", PORT, 65535)
    size = options.whole("l", DATAGRAM, 65507)
    control = _connect(call, options, target)
    socket = guest.stack.udp.open()

    bitrate = _scaled_option(options, "b", UDP_RATE) or 1e9
    gap = max(size, 1) * 8 / bitrate
    begin = call.world.now
    end = begin + options.number("t", 10.0)
    sent = 0
    while call.world.now < end and sent * size < _max_bytes(options):
        datagram = SENT_AT.pack(call.world.now).ljust(size, b"\0")
        guest.send_udp(socket, (address, port), datagram)
        sent += 1
        call.world.run(gap)
    seconds = call.world.now - begin

    # Let the last datagrams arrive, and ask the server for its totals.
    call.world.run(1.0)
    control.send(f"count {socket.port}\n".encode(), call.world.now)
    guest.wake()
    call.world.run_until(lambda: control.over or control.peer_done, call.world.now + TIMEOUT_S)
    guest.close_tcp(control)
    guest.stack.udp.close(socket)

    arrived = Received(*json.loads(bytes(control.received) or b"[]"))
    lost = sent - arrived.packets
    loss = f"{lost}/{sent} ({100 * lost / max(sent, 1):.2g}%)"
    return [
        *_connection_lines(control, socket.port),
        f"{UDP_TITLE}Total Datagrams",
        f"{line(0.0, seconds, sent * size)}  {sent}",
        RULE,
        UDP_TITLE + UDP_TOTALS,
        f"{line(0.0, seconds, sent * size)}  0.000 ms  0/{sent} (0%)  sender",
        f"{line(0.0, seconds, arrived.size)}  {arrived.jitter * 1000:.3f} ms  {loss}  receiver",
    ]
