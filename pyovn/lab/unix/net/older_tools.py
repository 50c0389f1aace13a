"""route(8), arp(8) and brctl(8), which older tutorials use instead of ip(8). They mostly call `ip`."""

from __future__ import annotations

import json
from ipaddress import IPv4Network

from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.net.ip_view import settings
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse

ROUTE = "{:15} {:15} {:15} {:5} {:<6} {:3} {:>6} {}\n"
NEIGHBOR = "{:24} {:7} {:19} {:21} {}\n"


def route(call: Call) -> Outcome:
    """`route [add|del] [-net|-host] DESTINATION [netmask MASK] [gw ADDRESS] [[dev] DEVICE]`: show or change the routing
    table.
    """
    operands = parse([word for word in call.words if word not in ("-net", "-host")], "n4", "").operands
    alone, values = settings(operands, ("netmask", "gw", "dev", "metric"), operands=3)
    if len(alone) > 1:
        destination = f"{alone[1]}/{values.pop('netmask')}" if "netmask" in values else alone[1]
        if len(alone) > 2:
            values["dev"] = alone[2]
        words = (word for name, value in values.items() for word in (name.replace("gw", "via"), value))
        return call.run(["ip", "route", alone[0], destination, *words])
    lines = [
        "Kernel IP routing table\n",
        ROUTE.format("Destination", "Gateway", "Genmask", "Flags", "Metric", "Ref", "Use", "Iface"),
    ]
    for each in json.loads(call.run(["ip", "-j", "route"]).out):
        network = IPv4Network(each["dst"].replace("default", "0.0.0.0/0"))
        flags = "U"
        if "gateway" in each:
            flags += "G"
        if network.prefixlen == 32:
            flags += "H"
        addresses = str(network.network_address), each.get("gateway", "0.0.0.0"), str(network.netmask)
        lines.append(ROUTE.format(*addresses, flags, each.get("metric", 0), "0", "0", each["dev"]))
    return Outcome("".join(lines))


def arp(call: Call) -> Outcome:
    """`arp [-a]`, `arp -s ADDRESS MAC` and `arp -d ADDRESS`."""
    options = parse(call.words, "ane", "dsi")
    if address := options.given.get("d") or options.given.get("s"):
        change = ["del", address] if "d" in options else ["replace", address, "lladdr", *options.operands[:1]]
        return call.run(
            ["ip", "neighbor", *change, "dev", options.given.get("i") or call.target(address, options).guest.name]
        )
    records = json.loads(call.run(["ip", "-j", "-4", "neighbor", "show", *options.at_most(1)]).out)
    records = [each for each in records if options.given.get("i", each["dev"]) == each["dev"]]
    known = [(each["dst"], each.get("lladdr", "(incomplete)"), each["dev"]) for each in records]
    if "a" in options:
        return Outcome("".join(f"? ({address}) at {mac} [ether] on {device}\n" for address, mac, device in known))
    lines = [NEIGHBOR.format(address, "ether", mac, "C", device) for address, mac, device in known]
    return Outcome(
        "".join([NEIGHBOR.format("Address", "HWtype", "HWaddress", "Flags Mask", "Iface"), *lines]) if lines else ""
    )


def brctl(call: Call) -> Outcome:
    """Change and list Linux bridges."""
    match call.words:
        case ["addbr" | "delbr" as command, bridge]:
            return call.run(["ip", "link", command[:3], bridge, "type", "bridge"])
        case ["addif" | "delif" as command, bridge, *ports]:
            change = ["master", bridge] if command == "addif" else ["nomaster"]
            return sum((call.run(["ip", "link", "set", port, *change]) for port in ports), Outcome())
        case ["show", *names]:
            lines = ["bridge name\tbridge id\t\tSTP enabled\tinterfaces\n"]
            for own, linux in call.names.devices.bridges.items():
                if own.namespace == call.namespace and own.name in (names or [own.name]):
                    members = "\n\t\t\t\t\t\t\t".join(port.name for port in linux.ports)
                    lines.append(f"{own.name}\t\t8000.{own.stack.mac:012x}\tno\t\t{members}\n")
            return Outcome("".join(lines))
    why = "the lab's brctl has addbr, delbr, addif, delif and show"
    raise ToolError(why, absent=why)
