"""ACLs as OpenFlow flows for the switch, and as an oracle for the frames that arrive.

The oracle has its own parser, so that it shares no mistake with the switch.
"""

from ipaddress import ip_address
from struct import unpack_from
from typing import NamedTuple

ICMP, TCP, UDP, GRE, ICMPV6, SCTP = 1, 6, 17, 47, 58, 132
IPV4, ARP, IPV6 = 0x800, 0x806, 0x86DD
TAG_TYPES = (0x8100, 0x88A8)
FIN, SYN, RST, PSH, ACK = 1, 2, 4, 8, 16
GUEST_MAC = "02:00:00:00:00:01"
EXIT_TABLE = 9
"""The table that gets the allowed frames."""

_DESTINATION_OPTIONS = 60
_FRAGMENT = 44


class Acl(NamedTuple):
    """Frames that match any of `matches` are allowed if `is_allow_list`, and otherwise dropped.

    A match maps names of OpenFlow fields to their values.
    """

    matches: list[dict]
    is_allow_list: bool
    is_stateful: bool = False

    def flows(self):
        allow = f"resubmit(,{EXIT_TABLE})"
        default = "drop" if self.is_allow_list else allow
        flows = ["priority=0,actions=resubmit(,1)", f"table=1,priority=0,actions={default}"]
        for match in self.matches:
            action = allow if self.is_allow_list else "drop"
            if self.is_stateful and match["dl_type"] != ARP:
                action = f"ct(commit,zone=1),{action}"
            text = ",".join(f"{name}={value}" for name, value in match.items())
            flows.append(f"table=1,priority=1,{text},actions={action}")
        if self.is_stateful:
            flows += [f"priority=1,{family},actions=ct(zone=1,table=1)" for family in ("ip", "ipv6")]
            flows.append(f"table=1,priority=2,ct_state=+trk+est,actions={allow}")
        return flows

    def allows(self, frame):
        fields = fields_of(frame)
        if self.is_stateful and fields.get("nw_frag") == "later":
            # Connection tracking judges the reassembled datagram, whose ports are in its first fragment.
            return True
        if self.is_stateful and "nw_frag" in fields:
            fields["nw_frag"] = "no"
        is_listed = any(match.items() <= fields.items() for match in self.matches)
        return is_listed == self.is_allow_list


def fields_of(frame):
    """The OpenFlow fields of a frame with at most one VLAN tag. A header that is not complete has none."""
    fields = {"dl_src": frame[6:12].hex(":")}
    at = 16 if int.from_bytes(frame[12:14]) in TAG_TYPES else 12
    fields["dl_type"] = int.from_bytes(frame[at : at + 2])
    packet = frame[at + 2 :]
    if fields["dl_type"] == ARP and len(packet) >= 28 and packet[:6] == bytes.fromhex("000108000604"):
        fields |= {"arp_sha": packet[8:14].hex(":"), "arp_spa": str(ip_address(packet[14:18]))}
    elif fields["dl_type"] == IPV4:
        fields |= _ipv4_fields(packet)
    elif fields["dl_type"] == IPV6:
        fields |= _ipv6_fields(packet)
    return fields


def _ipv4_fields(packet):
    if len(packet) < 20:
        return {}
    header_size = (packet[0] & 0xF) * 4
    length, _, fragment, ttl, protocol = unpack_from(">HHHBB", packet, 2)
    if not 20 <= header_size <= length <= len(packet):
        return {}
    fields = {"nw_src": str(ip_address(packet[12:16])), "nw_dst": str(ip_address(packet[16:20])), "nw_ttl": ttl}
    return fields | _transport_fields(protocol, packet[header_size:length], fragment & 0x1FFF, fragment & 0x2000)


def _ipv6_fields(packet):
    if len(packet) < 40:
        return {}
    length, protocol, ttl = unpack_from(">HBB", packet, 4)
    payload = packet[40 : 40 + length]
    if len(payload) < length:
        return {}
    fields = {"ipv6_src": str(ip_address(packet[8:24])), "ipv6_dst": str(ip_address(packet[24:40])), "nw_ttl": ttl}
    fragment = 0
    while protocol in (_DESTINATION_OPTIONS, _FRAGMENT) and len(payload) >= 8 and not fragment >> 3:
        size = 8 + 8 * payload[1]
        if protocol == _FRAGMENT:
            size = 8
            fragment = int.from_bytes(payload[2:4])
        protocol = payload[0]
        payload = payload[size:]
    return fields | _transport_fields(protocol, payload, fragment >> 3, fragment & 1)


def _transport_fields(protocol, payload, fragment_offset, has_more_fragments):
    if fragment_offset:
        return {"nw_proto": protocol, "nw_frag": "later"}
    fields = {"nw_proto": protocol, "nw_frag": "first" if has_more_fragments else "no"}
    if protocol == TCP and len(payload) >= 20 and 20 <= (payload[12] >> 4) * 4 <= len(payload):
        fields["tp_src"], fields["tp_dst"] = unpack_from(">HH", payload)
        fields["tcp_flags"] = int.from_bytes(payload[12:14]) & 0xFFF
    elif (protocol == UDP and len(payload) >= 8) or (protocol == SCTP and len(payload) >= 12):
        fields["tp_src"], fields["tp_dst"] = unpack_from(">HH", payload)
    elif protocol in (ICMP, ICMPV6) and len(payload) >= 8:
        fields["icmp_type"], fields["icmp_code"] = payload[:2]
        if payload[:2] == bytes((136, 0)) and len(payload) >= 24:
            fields["nd_target"] = str(ip_address(payload[8:24]))
            if payload[24:26] == bytes((2, 1)):
                fields["nd_tll"] = payload[26:32].hex(":")
    return fields


def _allowed():
    """Port security and a security group. They fix so many bytes that most misplaced checksums break them."""
    ipv4 = {"dl_type": IPV4, "nw_src": "10.0.0.1", "nw_dst": "10.0.0.2", "nw_ttl": 64, "nw_frag": "no"}
    ipv6 = {"dl_type": IPV6, "ipv6_src": "fd00::1", "ipv6_dst": "fd00::2", "nw_ttl": 64, "nw_frag": "no"}
    matches = [
        {"dl_type": ARP, "arp_sha": GUEST_MAC, "arp_spa": "10.0.0.1"},
        {**ipv4, "nw_proto": ICMP, "icmp_type": 8, "icmp_code": 0},
        {**ipv4, "nw_proto": GRE},
        {**ipv6, "nw_proto": ICMPV6, "icmp_type": 136, "icmp_code": 0, "nd_target": "fd00::1", "nd_tll": GUEST_MAC},
    ]
    for network in (ipv4, ipv6):
        for protocol in (TCP, UDP, SCTP):
            matches.append({**network, "nw_proto": protocol, "tp_src": 1000, "tp_dst": 80})
    return [{"dl_src": GUEST_MAC, **match} for match in matches]


def _dropped():
    """A closed port, new connections to another port, and fragments."""
    matches = []
    for dl_type in (IPV4, IPV6):
        matches += [
            {"dl_type": dl_type, "nw_proto": TCP, "tp_dst": 22},
            {"dl_type": dl_type, "nw_proto": UDP, "tp_dst": 22},
            {"dl_type": dl_type, "nw_proto": TCP, "tp_dst": 81, "tcp_flags": SYN},
            {"dl_type": dl_type, "nw_frag": "first"},
            {"dl_type": dl_type, "nw_frag": "later"},
        ]
    return matches


ACLS = {
    "allow list": Acl(_allowed(), is_allow_list=True),
    "stateful": Acl(_allowed(), is_allow_list=True, is_stateful=True),
    "drop list": Acl(_dropped(), is_allow_list=False),
}
