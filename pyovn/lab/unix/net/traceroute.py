"""traceroute(8) and tracepath(8): the routers on the way to an address."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from pyovn.core.number import whole_number
from pyovn.lab.guest.guest import FIRST_PORT, Guest, Hop
from pyovn.lab.guest.packets import HEADER, Address, address
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse

UDP_HEADER = 8
TRACEPATH_PORT = 44444
HOST_WIDTH = 52
SELF_WIDTH = 32


def traceroute(call: Call) -> Outcome:
    """Run traceroute, with UDP or (`-I`) echo requests."""
    long = {"max-hops": "m", "queries": "q", "wait": "w", "first": "f", "port": "p", "icmp": "I"}
    options = parse(call.words, "46nUFI", "mqwfp", long)
    if not options.operands:
        raise ToolError('Specify "host" missing argument.', 2)
    name = options.operands[0]
    guest, destination = call.target(name, options)
    max_ttl = options.whole("m", 30, 255)
    queries = options.whole("q", 3, 10)
    size = whole_number("".join(options.operands[1:]), 60)
    lines = [f"traceroute to {name} ({destination}), {max_ttl} hops max, {size} byte packets"]
    port = options.whole("p", FIRST_PORT)
    data = max(size - HEADER[destination.version] - UDP_HEADER, 0)
    probe = partial(_echo, guest) if "I" in options else guest.probe
    for ttl in range(options.whole("f", 1), max_ttl + 1):
        hops = []
        for _ in range(queries):
            hops.append(probe(destination, ttl, port, size=data, timeout=options.number("w", 5.0)))
            port += 1
        lines.append(f"{ttl:2} {' '.join(_answers(hops, numeric='n' in options))}")
        if any(hop.reached for hop in hops):
            break
    return Outcome("\n".join(lines) + "\n")


def _echo(guest: Guest, destination: Address, ttl: int, port: int, *, size: int, timeout: float) -> Hop:
    """Send an echo request with this TTL, and return the hop that answers."""
    for answer in guest.ping(str(destination), timeout=timeout, size=size, ttl=ttl).answers:
        expired = "exceeded" in (answer.error or "")
        return Hop(
            address(answer.source), answer.rtt, "!H" if answer.error and not expired else "", reached=not expired
        )
    return Hop(None, timeout)


def _answers(hops: list[Hop], *, numeric: bool) -> Iterator[str]:
    """The answers for one TTL; each router is named once."""
    before: Address | None = None
    for hop in hops:
        if hop.router is None:
            yield "*"
            continue
        if hop.router == before:
            name = ""
        elif numeric:
            name = f" {hop.router} "
        else:
            name = f" {hop.router} ({hop.router}) "
        yield f"{name} {hop.seconds * 1000:.3f} ms{f' {hop.mark}' if hop.mark else ''}"
        before = hop.router


def tracepath(call: Call) -> Outcome:
    """Run tracepath: the path and its MTU."""
    options = parse(call.words, "46n", "mlp")
    if len(options.operands) != 1:
        raise ToolError("usage error: Destination address required", 1)
    guest, destination = call.target(options.operands[0], options)
    size = options.whole("l", guest.stack.path_mtu(destination, call.world.now))
    lines = [f" 1?: {'[LOCALHOST]':<{SELF_WIDTH}} pmtu {size}"]
    ttl = 1
    max_ttl = options.whole("m", 30)
    port = options.whole("p", TRACEPATH_PORT)
    last = None
    while ttl <= max_ttl and not (last and last.reached):
        hop = _probe(guest, destination, ttl, port, size)
        path_mtu = guest.stack.path_mtu(destination, call.world.now)
        if hop.router is None:
            lines.append(f"{ttl:2}:  no reply")
        elif path_mtu < size:
            size = path_mtu
            lines.append(f"{ttl:2}:  {hop.router!s:<{HOST_WIDTH}}{hop.seconds * 1000:7.3f}ms pmtu {size}")
            continue
        else:
            last = hop
            lines.append(
                f"{ttl:2}:  {hop.router!s:<{HOST_WIDTH}}{hop.seconds * 1000:7.3f}ms {'reached' if hop.reached else ''}"
            )
        ttl += 1
    return Outcome("\n".join([*lines, _resume(size, ttl - 1, last)]) + "\n")


def _probe(guest: Guest, destination: Address, ttl: int, port: int, size: int) -> Hop:
    """Send a packet of `size` bytes that must not be fragmented."""
    return guest.probe(destination, ttl, port, size=size - HEADER[destination.version] - UDP_HEADER, timeout=1.0)


def _resume(size: int, there: int, last: Hop | None) -> str:
    if last is None or not last.reached:
        return f"     Too many hops: pmtu {size}\n     Resume: pmtu {size} "
    first = next(start for start in (64, 128, 255) if last.ttl <= start)
    return f"     Resume: pmtu {size} hops {there} back {first - last.ttl + 1} "
