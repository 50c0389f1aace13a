"""Writes the question for `ovs-appctl ofproto/trace`, and reads its answer. pyovn's switch and upstream's have the same
format:

    bridge("br-int")
     0. in_port=3, priority 100, cookie 0x5a1b2c3d      a `Lookup` in table 0
        resubmit(,8)                                    one of its actions
     8. icmp, priority 200
        output:77
         >> Nonexistent output port                     a remark
    Datapath actions: drop

Each recirculation, as after conntrack, adds a further *pass* of that form, below a line of equals signs.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.tools.probe.headers import ARP, GENEVE_PORT, Headers
from pyovn.packet import icmp6
from pyovn.packet.address import format_mac
from pyovn.packet.flow import ICMP, ICMPV6, SCTP, TCP, UDP

_BRIDGE = re.compile(r'( *)bridge\("(.*)"\)')
_LOOKUP = re.compile(r"( *)(\d+)\. (.*)")
_COOKIE = re.compile(r", cookie 0x([0-9a-f]+)$")
_DATAPATH_ACTIONS = "Datapath actions: "
_WITH_PORTS = {TCP: "tcp", UDP: "udp", SCTP: "sctp"}
_CONFLICT = "Recirculation conflict"
"""Upstream's switch cannot follow the recirculations of a trace that begins at a table."""
_NEEDS_RESUMING = re.compile(rf"move:NXM_NX_CT_(NW|IPV6|TP)_|{_CONFLICT}")
_START = re.compile(r'^Flow: (\S+)$.*?bridge\("(.*?)"\)', re.MULTILINE | re.DOTALL)
_NOT_RESUMED = ("recirc_id", "eth", "tun_", "gtpu_", "vlan_tci1", "packet_type")
"""The beginnings of the fields that a trace prints, but does not accept or no longer needs."""
MAX_RESUMPTIONS = 16


class Lookup(NamedTuple):
    """One OpenFlow table that the packet has passed."""

    bridge: str
    table: int
    flow: str
    """The match and the priority; empty if no flow has matched."""
    cookie: int
    actions: list[str]
    remarks: list[str]
    """The switch's comments on the actions, such as `Nonexistent output port`."""

    def value(self, field: str) -> int:
        """The value that the flow requires of a whole register; 0 if it has none."""
        found = re.search(rf"(?:^|,){field}=(0x[0-9a-f]+)(?:,|$)", self.flow)
        return int(found[1], 16) if found else 0


class SwitchTrace(NamedTuple):
    """A packet's path through all bridges and recirculations."""

    lookups: list[Lookup]
    outputs: list[int]
    """The datapath ports to which it is sent."""
    goes_to_controller: bool
    is_complete: bool
    """False if the switch has not followed a recirculation, as upstream's does not for a hash."""
    translates: bool
    """Whether conntrack may undo a NAT, which a trace does not show."""


def flow_of(packet: Headers, outer: Headers | None = None) -> str:
    """The fields of a packet as an OpenFlow match.

    Given the frame instead, the switch would also learn from it, and send it to its controller.
    """
    # Without a hash, upstream's trace ends at a group that selects a backend.
    fields = ["dp_hash=1", f"dl_src={format_mac(packet.source_mac)}", f"dl_dst={format_mac(packet.destination_mac)}"]
    if packet.vlan:
        fields.append(f"dl_vlan={packet.vlan}")
    if outer:
        fields += _tunnel_fields(outer)
    fields += _arp_fields(packet) if packet.protocol == ARP else _ip_fields(packet)
    return ",".join(fields)


def _tunnel_fields(outer: Headers) -> Iterator[str]:
    prefix = "tun_ipv6" if outer.ipv6 else "tun"
    yield f"{prefix}_src={text_of(outer.source, ipv6=outer.ipv6)}"
    yield f"{prefix}_dst={text_of(outer.destination, ipv6=outer.ipv6)}"
    yield f"tun_id={outer.number(12, 3):#x}"
    has_options = outer.destination_port == GENEVE_PORT and outer.number(8, 1) & 0x3F
    if has_options:
        yield f"tun_metadata0={outer.number(20, 4):#x}"


def _arp_fields(packet: Headers) -> Iterator[str]:
    yield f"arp,arp_op={packet.number(6)}"
    yield f"arp_spa={text_of(packet.source, ipv6=False)},arp_tpa={text_of(packet.destination, ipv6=False)}"
    yield f"arp_sha={format_mac(packet.number(8, 6))},arp_tha={format_mac(packet.number(18, 6))}"


def _ip_fields(packet: Headers) -> Iterator[str]:
    suffix = "6" if packet.ipv6 else ""
    if packet.protocol in _WITH_PORTS:
        name = _WITH_PORTS[packet.protocol]
        yield f"{name}{suffix},{name}_src={packet.source_port},{name}_dst={packet.destination_port}"
    elif packet.protocol == ICMP:
        prefix = "icmpv6" if packet.ipv6 else "icmp"
        yield f"icmp{suffix},{prefix}_type={packet.icmp_type},{prefix}_code={packet.icmp_code}"
    else:
        yield f"{'ipv6' if packet.ipv6 else 'ip'},nw_proto={packet.protocol}"
    if packet.protocol == TCP:
        yield f"tcp_flags={packet.tcp_flags:#x}"

    prefix = "ipv6" if packet.ipv6 else "nw"
    yield f"{prefix}_src={text_of(packet.source, ipv6=packet.ipv6)}"
    yield f"{prefix}_dst={text_of(packet.destination, ipv6=packet.ipv6)}"
    yield f"nw_ttl={packet.hops}"
    is_solicitation = packet.ipv6 and packet.protocol == ICMP and packet.icmp_type == icmp6.NEIGHBOR_SOLICIT
    if is_solicitation:
        yield f"nd_target={text_of(packet.neighbor_target, ipv6=True)},nd_sll={format_mac(packet.source_mac)}"


def with_connections(text: str, protocol: int, resume: Callable[[str, str, int], str]) -> str:
    """The trace of a connection's first packet, corrected for flows that read the connection's addresses and ports.

    A trace leaves those fields 0, so OVN's load balancers would not match. Each such pass is therefore traced again
    with them, by `resume`, which takes the bridge, the flow and the first table.
    """
    passes = _passes(text)
    done = 1
    for _ in range(MAX_RESUMPTIONS):
        number = next((at for at in range(done, len(passes)) if _NEEDS_RESUMING.search(passes[at])), None)
        if number is None:
            break
        title = passes[number].partition("\n")[0]
        start = _START.search(passes[number])
        table = re.search(r"Resuming from table (\d+)", passes[number])
        table = table or re.search(r"resumed at table (\d+)", passes[number - 1])
        if start is None or table is None:
            break
        first, *later = _passes(resume(start[2], _with_connection(start[1], protocol), int(table[1])))
        passes[number:] = f"{title}\n{first}", *later
        done = number + 1
    return f"{'=' * 79}\n".join(passes)


def _with_connection(flow: str, protocol: int) -> str:
    words = [word for word in flow.split(",") if not word.startswith(_NOT_RESUMED)]
    fields = dict(word.partition("=")[::2] for word in words)
    if "icmp6" in fields:
        words = [word.replace("icmp_", "icmpv6_") for word in words]
        protocol = ICMPV6
    if "ct_nw_proto" in fields:
        return ",".join(words)
    words.append(f"ct_nw_proto={protocol}")
    for name in ("nw_src", "nw_dst", "ipv6_src", "ipv6_dst", "tp_src", "tp_dst"):
        if name in fields:
            words.append(f"ct_{name}={fields[name]}")
    return ",".join(words)


def _passes(text: str) -> list[str]:
    """The text of each pass through the tables. All but the first begin with their recirculation id."""
    return re.split(r"^={20,}\n(?=recirc)", text, flags=re.MULTILINE)


def parse_trace(text: str) -> SwitchTrace:
    """Lines that are not understood are skipped."""
    lookups: list[Lookup] = []
    actions: list[str] = []
    passes = _passes(text)
    for each in passes:
        # pyovn's switch follows both results of a size check, and a probe is small.
        if ": larger than" in each.partition("\n")[0]:
            continue
        lines = each.splitlines()
        lookups += _lookups(lines)
        for line in lines:
            if line.startswith(_DATAPATH_ACTIONS):
                actions += _flattened(line.removeprefix(_DATAPATH_ACTIONS))

    resumed = {each.split()[0] for each in passes[1:]}
    recirculations = {action for action in actions if action.startswith("recirc(")}
    return SwitchTrace(
        lookups,
        outputs=[int(action) for action in actions if action.isdecimal()],
        goes_to_controller=any(action.startswith("userspace(") and "controller(" in action for action in actions),
        is_complete=bool(actions) and recirculations <= resumed and _CONFLICT not in text,
        translates=any(action.startswith("ct(") and "nat" in action for action in actions),
    )


def _lookups(lines: list[str]) -> list[Lookup]:
    """The lookups of one pass. A bridge behind a patch port is indented if the first bridge goes on afterwards."""
    found: list[Lookup] = []
    bridges: list[tuple[int, str]] = []
    open_lookups: list[tuple[int, Lookup]] = []
    for line in lines:
        content = line.strip()
        depth = (len(line) - len(line.lstrip())) // 4
        if header := _BRIDGE.fullmatch(line):
            bridges.append((depth, header[2]))
        elif line.startswith("Final flow:"):
            break
        elif bridges and (step := _LOOKUP.fullmatch(line)):
            while len(bridges) > 1 and bridges[-1][0] > depth:
                bridges.pop()
            found.append(_lookup(bridges[-1][1], int(step[2]), step[3]))
            open_lookups.append((depth, found[-1]))
        elif content and not content.startswith("---"):
            # An action belongs to the latest lookup that is indented less.
            owner = next((lookup for own, lookup in reversed(open_lookups) if own < depth), None)
            if owner and content.startswith(("->", ">>")):
                owner.remarks.append(content.lstrip("-> "))
            elif owner:
                owner.actions.append(content)
    return found


def _lookup(bridge: str, table: int, text: str) -> Lookup:
    if text.startswith("No match"):
        return Lookup(bridge, table, "", 0, [], [])
    cookie = _COOKIE.search(text)
    return Lookup(bridge, table, _COOKIE.sub("", text), int(cookie[1], 16) if cookie else 0, [], [])


def _flattened(text: str) -> Iterator[str]:
    """The datapath actions of a list, with those inside clones and those for packets that pass a size check."""
    for action in _split(text):
        name, _, rest = action.partition("(")
        if name in ("clone", "check_pkt_len", "le"):
            yield from _flattened(rest.removesuffix(")"))
        elif name == "lb_output":
            # The datapath chooses the member of a bond.
            yield "0"
        else:
            yield action


def _split(text: str) -> Iterator[str]:
    """Split a list at the commas outside parentheses."""
    depth = 0
    start = 0
    for position, character in enumerate(text):
        if character == "(":
            depth += 1
        elif character == ")":
            depth -= 1
        elif character == "," and depth == 0:
            yield text[start:position]
            start = position + 1
    yield text[start:]


def parse_ports(text: str) -> dict[int, str]:
    """The name of each datapath port in the output of `dpif/show`. Tunnels, which share one, are called `a tunnel`."""
    names = {}
    for name, number, rest in re.findall(r"^ +(\S+) \d+/(\d+):(.*)$", text, re.MULTILINE):
        names[int(number)] = "a tunnel" if "remote_ip=" in rest else name
    return names
