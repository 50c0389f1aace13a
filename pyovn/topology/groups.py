"""Turns security groups into port groups and ACLs.

`allow_in = ["tcp/5432 from web"]` in the group `db` becomes these ACLs:

    to-lport   1002  outport == @db && ip4.src == $web_ip4 && tcp.dst == 5432   allow-related
    to-lport   1002  outport == @db && ip6.src == $web_ip6 && tcp.dst == 5432   allow-related
    to-lport   1000  outport == @db && ip                                       drop

A direction without a key gets no ACL, because that could override somebody's drop. Replies pass all the same: a switch
with any `allow-related` ACL tracks all of its connections.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.core.mistake import Mistake
from pyovn.topology.addressing import parse_address, parse_subnet
from pyovn.topology.file import GroupPart
from pyovn.topology.formats import at
from pyovn.topology.layout import Layout, parse_port
from pyovn.topology.names import is_name, unknown
from pyovn.topology.steps import Step

ALLOW = 1002
LOGGED_DROP = 1001
"""It is above `DROP`, so that a VM's drops are logged if any of its groups asks for that."""
DROP = 1000
ALWAYS_ALLOWED = "nd"
"""OVN allows this before any ACL. So an ACL for it opens nothing, and only makes the switch track connections."""
LOGS_PER_S = 10
PROTOCOLS = ("tcp", "udp", "sctp")
GROUP_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.]*")
MAX_ACL_NAME = 63
_RULE = re.compile(r"(\w+)(?: ?/ ?([0-9][0-9, -]*?))?(?: (from|to) ([^, ].*))?", re.IGNORECASE)


class Direction(NamedTuple):
    key: str
    pipeline: str
    port_field: str
    preposition: str
    address_field: str


IN = Direction("allow_in", "to-lport", "outport", "from", "src")
OUT = Direction("allow_out", "from-lport", "inport", "to", "dst")


def group_steps(layout: Layout) -> Iterator[Step]:
    lines = layout.topology.lines
    for name, group in layout.topology.groups.items():
        key = ("group", name)
        with at(lines, *key):
            if not GROUP_NAME.fullmatch(name):
                raise Mistake(
                    f'"{name}" cannot be the name of a group, because matches allow only letters, digits, "_" and "."'
                )
        with at(lines, *key, "vms"):
            members = [layout.find_vm(vm).name for vm in group.vms]
        yield Step(key, ("pg-add", name, *members))
        if group.log:
            yield Step((*key, "log"), ("meter-add", f"{name}-log", "drop", str(LOGS_PER_S), "pktps"))
        for direction in (IN, OUT):
            yield from _acls(layout, name, group, direction)


def trusts_sources(group: GroupPart) -> bool:
    """Whether one of a group's valid rules depends on the sender's address."""
    rules = group.allow_in if isinstance(group.allow_in, list) else []
    return any("any" not in _peers(_parsed(rule, IN)) for rule in rules)


def _acls(layout: Layout, name: str, group: GroupPart, direction: Direction) -> Iterator[Step]:
    rules = getattr(group, direction.key)
    members = f"{direction.port_field} == @{name}"

    def acl(key: str, priority: int, condition: str, action: str, *options: str) -> Step:
        words = ("acl-add", name, direction.pipeline, str(priority), f"{members} && {condition}", action)
        return Step(("group", name, key), ("--type=port-group", *options, *words))

    if not isinstance(rules, list):
        return
    with at(layout.topology.lines, "group", name, direction.key):
        conditions = [condition for rule in rules for condition in _conditions(layout, rule, direction)]
    if direction is OUT:
        conditions += _dhcp_requests(layout, group)
    for condition in dict.fromkeys(conditions or [ALWAYS_ALLOWED]):
        yield acl(direction.key, ALLOW, condition, "allow-related")
    logging = (f"--name={name[:MAX_ACL_NAME]}", f"--meter={name}-log") if group.log else ()
    yield acl(direction.key, LOGGED_DROP if group.log else DROP, "ip", "drop", *logging)


def _dhcp_requests(layout: Layout, group: GroupPart) -> list[str]:
    """A VM that cannot renew its lease would lose its address an hour later."""
    gateways = (each for vm in group.vms for each in layout.vms[vm].switch.gateways)
    servers = sorted({str(each) for each in gateways if each.version == 4} | {"255.255.255.255"})
    return [
        f"ip4.dst == {set_of(servers)} && udp.src == 68 && udp.dst == 67",
        "ip6.dst == ff02::1:2 && udp.src == 546 && udp.dst == 547",
    ]


def _parsed(rule: str, direction: Direction) -> re.Match[str]:
    found = _RULE.fullmatch(" ".join(rule.split()))
    protocol = found[1].lower() if found else ""
    is_known = protocol in PROTOCOLS or (protocol in ("any", "icmp") and found and not found[2])
    if not found or not is_known or (found[3] or direction.preposition).lower() != direction.preposition:
        example = f"tcp/22 {direction.preposition} 10.0.0.0/8"
        raise Mistake(f'"{rule}" is not a rule such as "icmp", "tcp/80,443", "udp/5000-5100" or "{example}"')
    return found


def _peers(rule: re.Match[str]) -> list[str]:
    return (rule[4] or "any").replace(",", " ").split()


def _conditions(layout: Layout, rule: str, direction: Direction) -> list[str]:
    """The conditions of the ACLs for a rule such as `tcp/80,443 from web, 10.0.0.0/8`."""
    found = _parsed(rule, direction)
    protocol = found[1].lower()
    if found[2]:
        traffic = _ports(protocol, found[2])
    else:
        traffic = ["ip" if protocol == "any" else protocol]
    peers = _peers(found)
    if "any" in peers:
        return traffic
    addresses = [pair for peer in peers for pair in _addresses(layout, peer)]
    conditions = []
    for version in (4, 6):
        if values := list(dict.fromkeys(text for each, text in addresses if each == version)):
            ends = f"ip{version}.{direction.address_field} == {set_of(values)}"
            conditions += [ends if each == "ip" else f"{ends} && {each}" for each in traffic]
    return conditions


def _ports(protocol: str, text: str) -> list[str]:
    single = []
    ranges = []
    for item in text.split(","):
        low, dash, high = (part.strip() for part in item.partition("-"))
        if not dash:
            single.append(str(parse_port(low)))
        elif parse_port(low) <= parse_port(high):
            ranges.append(f"{parse_port(low)} <= {protocol}.dst <= {parse_port(high)}")
        else:
            raise Mistake(f"the range {low}-{high} is empty; write {high}-{low}")
    return [f"{protocol}.dst == {set_of(single)}", *ranges] if single else ranges


def _addresses(layout: Layout, peer: str) -> list[tuple[int, str]]:
    """The IP version and the text of each address of a group, VM, switch, subnet or address."""
    if not is_name(peer) and peer not in layout.topology.groups:
        parsed = parse_subnet(peer) if "/" in peer else parse_address(peer)
        return [(parsed.version, str(parsed))]
    meanings = []
    if peer in layout.topology.groups:
        meanings.append([(4, f"${peer}_ip4"), (6, f"${peer}_ip6")])
    if peer in layout.vms:
        meanings.append([(each.version, str(each)) for each in layout.vms[peer].addresses])
    if peer in layout.switches:
        meanings.append([(each.version, str(each)) for each in layout.switches[peer].subnets])
    if not meanings:
        raise unknown("group, VM or switch", peer, [*layout.topology.groups, *layout.switches, *layout.vms], "names")
    if len(meanings) > 1:
        raise Mistake(f"{peer} is the name of more than one group, VM or switch; rename one of them")
    if not meanings[0]:
        raise Mistake(f"{peer} has no address, so the rule would match nothing; give it one")
    return meanings[0]


def set_of(values: Sequence[str]) -> str:
    return values[0] if len(values) == 1 else "{" + ", ".join(values) + "}"
