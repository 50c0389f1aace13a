"""Builds IGMP and MLD messages."""

from ipaddress import ip_address

from pyovn.packet import icmp6, igmp, mld
from tests.vswitch import board as frames

GROUP = "239.1.1.1"


def number(address):
    return int(ip_address(address))


def multicast(frame, group):
    """The frame with the Ethernet address of a group."""
    packed = ip_address(group).packed
    return (b"\x33\x33" + packed[-4:] if ":" in group else bytes((1, 0, 0x5E, packed[1] & 0x7F)) + packed[2:]) + frame[
        6:
    ]


def of_igmp(to, message, source="10.0.0.1"):
    return multicast(frames.ipv4(source, to, igmp.PROTOCOL, igmp.build(message)), to)


def of_mld(to, kind, word, payload):
    message = icmp6.build(icmp6.Icmp6(kind, 0, word, payload), number("fe80::1"), number(to))
    router_alert = bytes((icmp6.PROTOCOL, 0, 5, 2, 0, 0, 1, 0))
    return multicast(frames.ipv6("fe80::1", to, 0, router_alert + message, hops=1), to)


def query(group="", source="10.0.0.1"):
    return of_igmp(group or "224.0.0.1", igmp.Igmp(igmp.QUERY, 100, number(group or "0.0.0.0")), source)


def join(group):
    if ":" in group:
        return of_mld(group, mld.REPORT_V1, 0, ip_address(group).packed)
    return of_igmp(group, igmp.Igmp(igmp.REPORT_V2, 0, number(group)))
