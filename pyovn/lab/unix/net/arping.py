"""arping(8): sends ARP requests to a neighbor."""

from __future__ import annotations

from ipaddress import IPv4Address

from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse
from pyovn.packet import arp, ethernet
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import Ethernet

USUAL_COUNT = 4
MAX_COUNT = 65535
INTERVAL_S = 1.0
NOBODY = IPv4Address(0)


def arping(call: Call) -> Outcome:
    """Run arping. `-D` is duplicate address detection; `-U` and `-A` send gratuitous ARP."""
    options = parse(call.words, "fqbDUA", "cwIsi")
    if len(options.operands) != 1:
        raise ToolError("usage error: Destination address required", 2)
    asked = call.names.address(options.operands[0], call.namespace, 4)
    guest = _device(call, options.given.get("I", options.given.get("i", "")), asked)
    if "s" in options:
        source = call.own(options.given["s"], 4)
    elif "D" in options:
        source = NOBODY
    elif "U" in options or "A" in options:
        source = asked
    else:
        source = guest.stack.source(asked) or NOBODY
    lines = [f"ARPING {asked} from {source} {guest.name}"]
    count = min(options.whole("c", options.whole("w", USUAL_COUNT)), options.whole("w", 0) or MAX_COUNT)
    answers = 0
    sent = 0
    mac = 0
    for _ in range(count):
        began = call.world.now
        reply = _ask(guest, source, asked, mac, arp.REPLY if "A" in options else arp.REQUEST)
        sent += 1
        if reply:
            answers = answers + 1
            mac = 0 if "b" in options else reply
            milliseconds = (call.world.now - began) * 1000
            lines.append(f"Unicast reply from {asked} [{format_mac(reply).upper()}]  {milliseconds:.3f}ms")
            if "f" in options or "D" in options:
                break
        if sent < count:
            call.world.run(max(began + INTERVAL_S - call.world.now, 0))
    broadcasts = 1 if answers and "b" not in options else sent
    lines += [f"Sent {sent} probes ({broadcasts} broadcast(s))", f"Received {answers} response(s)"]
    status = int(bool(answers)) if "D" in options else int(not (answers or "U" in options or "A" in options))
    return Outcome("" if "q" in options else "\n".join(lines) + "\n", status=status)


def _device(call: Call, name: str, asked: object) -> Guest:
    found = [guest for guest in call.devices if name in ("", guest.name)]
    if not found:
        raise ToolError(f'Interface "{name}" not found' if name else "no device", 2)
    return next((guest for guest in found if any(asked in own.network for own in guest.addresses)), found[0])


def _ask(guest: Guest, source: Address, asked: Address, mac: int, operation: int) -> int:
    """Send an ARP request or a gratuitous ARP reply, and wait for a reply.

    Returns the reply's MAC address, or 0 if none arrives.
    """

    def answers(frame: bytes) -> bool:
        seen = ethernet.parse(frame)
        if seen.type != ethernet.TYPE_ARP or seen.src == guest.stack.mac:
            return False
        message = arp.parse(seen.payload)
        return message.op == arp.REPLY and message.spa == int(asked)

    received = guest.capture(answers, most=1)
    payload = arp.build(
        arp.Arp(operation, guest.stack.mac, int(source), guest.stack.mac if operation == arp.REPLY else 0, int(asked))
    )
    guest.send(ethernet.build(Ethernet(mac or ethernet.BROADCAST, guest.stack.mac, ethernet.TYPE_ARP, payload)))
    guest.world.run_until(lambda: bool(len(received)), guest.world.now + INTERVAL_S)
    received.stop()
    return arp.parse(ethernet.parse(received.seen[0].frame).payload).sha if received.seen else 0
