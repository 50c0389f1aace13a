"""Random networks with ACLs over all fields, and senders that can send any frame.

This module is independent of the logical flows.
"""

from __future__ import annotations

from ipaddress import ip_address
from random import Random

from pyovn.lab import load
from pyovn.lab.frames import CapturedFrames
from pyovn.packet import ethernet, icmp4, icmp6, ipv4, ipv6, slot, tcp, udp
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, TCP, UDP, parse_flow

NETWORK = """
hosts: 2
switch:
  a: {subnet: [10.0.1.0/24, "fd00:1::/64"], vms: [a1, a2, a3]}
  b: {subnet: [10.0.2.0/24, "fd00:2::/64"], vms: [b1, b2]}
router:
  r1: {switches: [a, b], outside: 172.16.0.10/24}
"""
OUTSIDE = "physical"
MARK = b"a forged packet." * 3
FLOATING = "172.16.0.20"
VIP = "172.16.0.30"
SECOND = "10.0.2.50"
PORTS = (22, 53, 80, 2222, 50000, 0)
TESTS = (
    "ip4", "ip6", "tcp", "udp.src == 53", "tcp.src < 1024", "tcp.dst == 22", "tcp.dst == {{80, 2222}}", "udp.dst >= 53",
    "icmp4", "icmp4.type == 8", "icmp6.type == 128", "ip.proto == 47", "ip.dscp == 46", "ip.ecn == 1", "ip.ttl == 255",
    "ip.is_frag", "ip.later_frag", "tcp.flags == 0x10/0x10",
    "ip6.label == 5", "eth.src == {mac}", "eth.dst == {mac}", "eth.mcast", "ip4.src == {v4}", "ip4.dst == {v4}",
    "ip4.src != {v4}", "ip6.src == {v6}", "ip6.dst == {v6}", "ip6.dst == fe80::/10", "ip4.src == $g_ip4",
    "ip4.src == 10.0.1.0/24", "ip4.src == 64.0.0.0/2", "ip4.dst == 10.0.2.0/24", 'inport == "{name}"',
)  # fmt: skip


def number(text: str) -> int:
    return ethernet.mac_from_text(text) if len(text) == 17 and text.count(":") == 5 else int(ip_address(text))


class Site:
    """A lab with a random configuration."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.lab = load(NETWORK)
        self.commands = []
        self.guests = {name: vm.guest for name, vm in self.lab.vms.items()} | {
            OUTSIDE: self.lab.machines["outside"].guests["eth0"]
        }
        self.macs = {name: guest.mac for name, guest in self.guests.items()}
        self.addresses = {name: [str(each) for each in vm.addresses] for name, vm in self.lab.vms.items()} | {
            OUTSIDE: ["172.16.0.1"]
        }
        self.routers = {
            each: self.lab.nbctl("get", "Logical_Router_Port", f"r1-{each}", "mac").strip('"\n')
            for each in ("a", "b", "outside")
        }
        self.lab.must("b1", f"ip addr add {SECOND}/24 dev b1")
        self.change(" -- ".join(self._configuration()))

    def change(self, command: str) -> None:
        self.commands.append(command)
        self.lab.must("node1", f"ovn-nbctl --wait=hv {command}")

    def _configuration(self):
        random = self.random
        yield f"pg-add g {' '.join(random.sample(sorted(self.lab.vms), 2))}"
        for name in self.lab.vms:
            own = [self.macs[name], *self.addresses[name], *[SECOND] * (name == "b1")]
            yield f"lsp-set-port-security {name} " + random.choice(
                ("", f"'{' '.join(own)}'", f"'{' '.join(own[:2])}'", own[0])
            )
            if random.random() < 0.7:
                yield (
                    f"""acl-add {name[0]} to-lport 1 'outport == "{name}" """
                    f"""&& {random.choice(("ip", "ip", "ip", "ip4"))}' drop"""
                )
        yield from (self.random_rule(priority) for priority in range(10, 10 + random.choice((1, 3, 6))))
        extras = (
            f"lr-nat-add r1 dnat_and_snat {FLOATING} {random.choice(('10.0.2.2', SECOND))}",
            f"lb-add lb {VIP}:2222 10.0.2.2:22 -- {random.choice(('lr-lb-add r1', 'ls-lb-add a'))} lb",
            "lr-route-add r1 64.0.0.0/8 10.0.2.3",
            "lsp-set-addresses a3 unknown '{} 10.0.1.4'".format(self.macs["a3"]),
            "lsp-add-localnet-port b b-wire physnet1 -- set Logical_Switch_Port b-wire tag_request=7",
        )
        yield from (each for each in extras if random.random() < 0.35)

    def random_rule(self, priority: int) -> str:
        """The command that adds an ACL or a routing policy."""
        random = self.random
        name = self.random.choice(sorted(self.lab.vms))
        v4, v6 = self.addresses[name]
        match = " && ".join(random.sample(TESTS, random.choice((1, 1, 2)))).format(
            name=name, mac=self.macs[name], v4=v4, v6=v6
        )
        if random.random() < 0.15:
            return f"lr-policy-add r1 {priority} '{match}' drop"
        direction = random.choice(("to-lport", "to-lport", "from-lport"))
        verdict = random.choice(("allow", "allow", "allow-related", "allow-stateless", "drop"))
        return f"acl-add {random.choice('abg')} {direction} {priority} '{match}' {verdict}"

    def random_packet(self, sender: str) -> dict[str, int]:
        """An ordinary packet to a random target, with up to three fields forged."""
        random = self.random
        target = self.random.choice(sorted(self.addresses.keys() - {sender}))
        six = OUTSIDE not in (sender, target) and random.random() < 0.3
        ip = "ip6" if six else "ip4"
        transport = random.choice(("tcp", "tcp", "udp", "icmp6" if six else "icmp4", ""))
        hop = (
            self.macs[target] if target[0] == sender[0] else self.routers["outside" if sender == OUTSIDE else sender[0]]
        )
        packet = {
            "eth.src": self.macs[sender],
            "eth.dst": hop,
            f"{ip}.src": self.addresses[sender][six],
            f"{ip}.dst": self.addresses[target][six],
        }
        packet = {field: number(text) for field, text in packet.items()} | {"ip.ttl": 64}
        special = (
            ("fe80::aff:fe00:202", "ff02::1")
            if six
            else (FLOATING, VIP, SECOND, "10.0.2.255", "255.255.255.255", "64.0.0.9", "8.8.8.8")
        )
        addresses = [*map(number, special), *(number(own[six]) for own in self.addresses.values() if len(own) > six)]
        macs = [*map(number, (*self.macs.values(), *self.routers.values())), ethernet.BROADCAST, 0x0A0000000001]
        choices = {
            "eth.src": macs,
            "eth.dst": macs,
            f"{ip}.src": addresses,
            f"{ip}.dst": addresses * 2,
            "ip.dscp": [46],
            "ip.ecn": [1],
        }
        choices |= {"ip.ttl": [1, 2, 255], "ip.frag": [1], "vlan.tci": [0x1005]} | ({"ip6.label": [5]} if six else {})
        if transport in ("tcp", "udp"):
            packet |= {f"{transport}.src": 50000, f"{transport}.dst": random.choice(PORTS)} | (
                {"tcp.flags": 2} if transport == "tcp" else {}
            )
            choices |= {f"{transport}.src": PORTS} | ({"tcp.flags": [0x10, 0x12, 4, 0]} if transport == "tcp" else {})
        elif transport:
            packet |= {f"{transport}.type": 128 if six else 8, f"{transport}.code": 0}
            choices[f"{transport}.type"] = [129, 1] if six else [0, 3, 13]
        else:
            packet["ip.proto"] = 47
        fields = random.sample([*choices, *[f"{ip}.dst"] * 3], random.choice((0, 1, 1, 2, 3)))
        return packet | {field: random.choice(choices[field]) for field in fields}

    def is_genuine(self, sender: str, packet: dict[str, int]) -> bool:
        """Whether a packet has its sender's own addresses."""
        source = packet.get("ip4.src", packet.get("ip6.src"))
        return packet["eth.src"] == number(self.macs[sender]) and source in map(number, self.addresses[sender])

    def receivers(self, sender: str, packet: dict[str, int]) -> set[str]:
        """Send a packet as the first of its connection, and return the names of the VMs that receive it.

        Replies to it do not count.
        """
        for node in self.lab.hosts():
            self.lab.must(node, "ovs-appctl dpctl/flush-conntrack && ovs-appctl fdb/flush")
        captures = {name: CapturedFrames(guest, "ip") for name, guest in self.guests.items() if name != sender}
        for frame in frames_of(packet):
            self.guests[sender].send(frame)
        self.lab.world.run(0.1)
        for capture in captures.values():
            capture.stop()
        return {
            name
            for name, capture in captures.items()
            if any(not each.outwards and _is_like(each.data, packet) for each in capture)
        }


def protocol_of(packet: dict[str, int]) -> int:
    named = {"tcp.dst": TCP, "udp.dst": UDP, "sctp.dst": 132, "icmp4.type": ICMP, "icmp6.type": ICMPV6}
    return next((each for field, each in named.items() if field in packet), packet.get("ip.proto"))


def _is_like(frame: bytes, packet: dict[str, int]) -> bool:
    """Whether a frame is the packet itself, rather than a reply or an error that quotes it."""
    flow = parse_flow(frame)
    kind = packet.get("icmp4.type", packet.get("icmp6.type"))
    source, destination = (packet.get(f"ip4.{side}", packet.get(f"ip6.{side}")) for side in ("src", "dst"))
    if MARK[:16] not in frame or flow[slot.NW_DST] | flow[slot.IPV6_DST] == source != destination:
        return False
    return bool(flow[slot.NW_FRAG] & slot.FRAG_LATER) or (
        flow[slot.NW_PROTO] == protocol_of(packet) and kind in (None, flow[slot.TP_SRC])
    )


def frames_of(packet: dict[str, int]) -> list[bytes]:
    """A packet's frame, or its two fragments."""
    six = "ip6.src" in packet
    protocol = protocol_of(packet)
    source, destination = (packet[f"ip{6 if six else 4}.{side}"] for side in ("src", "dst"))
    body = _transport(packet, source, destination)
    parts = [(0, 1, body[:40]), (40, 0, body[40:])] if packet.get("ip.frag") else [(0, 0, body)]
    tos = packet.get("ip.dscp", 0) << 2 | packet.get("ip.ecn", 0)
    ttl = packet["ip.ttl"]
    found = []
    for offset, more, part in parts:
        if six:
            header = bytes([protocol, 0]) + (offset | more).to_bytes(2, "big") + b"once" if len(parts) > 1 else b""
            data = ipv6.build(
                ipv6.Ipv6(
                    source, destination, 44 if header else protocol, header + part, ttl, tos, packet.get("ip6.label", 0)
                )
            )
        else:
            data = ipv4.build(ipv4.Ipv4(source, destination, protocol, part, ttl, tos, 7, more << 13 | offset >> 3))
        tag = packet["vlan.tci"] & ~slot.VLAN_PRESENT if "vlan.tci" in packet else None
        found.append(
            ethernet.build(
                ethernet.Ethernet(packet["eth.dst"], packet["eth.src"], ETH_IPV6 if six else ETH_IPV4, data, tag)
            )
        )
    return found


def _transport(packet: dict[str, int], source: int, destination: int) -> bytes:
    if "tcp.dst" in packet:
        segment = tcp.Tcp(packet["tcp.src"], packet["tcp.dst"], 1, 0, packet.get("tcp.flags", 0), 1024)
        return tcp.build(segment._replace(payload=MARK), source, destination)
    if "udp.dst" in packet:
        return udp.build(udp.Udp(packet["udp.src"], packet["udp.dst"], MARK), source, destination)
    if "icmp4.type" in packet:
        return icmp4.build(icmp4.Icmp4(packet["icmp4.type"], packet["icmp4.code"], 1, MARK))
    if "icmp6.type" in packet:
        return icmp6.build(icmp6.Icmp6(packet["icmp6.type"], packet["icmp6.code"], 1, MARK), source, destination)
    return MARK * 2


def packet_in(microflow: str) -> dict[str, int]:
    """Parse the microflow of an answer into field values."""
    words = dict(each.split(" == ") for each in microflow.split(" && ")[1:])
    return {field: int(text) if text.isdigit() else number(text) for field, text in words.items()}
