"""Builds ARP requests (RFC 826), neighbor solicitations and advertisements (RFC 4861)."""

from __future__ import annotations

from pyovn.controller.pinctrl.frame import ARP, ETHERNET, ICMPV6, IPV6, ethernet, icmpv6, parse_ip
from pyovn.packet.address import link_local
from pyovn.packet.ipv6 import solicited_node

REQUEST = 1
BROADCAST = 0xFFFFFFFFFFFF
SOLICIT = 135
ADVERT = 136
SOURCE_LINK_LAYER = 1
TARGET_LINK_LAYER = 2
ALL_NODES = 0xFF02 << 112 | 1

FROM_ROUTER = 0x80
SOLICITED = 0x40
OVERRIDE = 0x20


def arp_request(frame: bytes) -> bytes | None:
    """An ARP request in place of an IP packet, also of an IPv6 packet (RFC 8950); the flow's nested actions set its
    addresses.
    """
    ip = parse_ip(frame)
    if ip is None:
        return None
    src, dst = (ip.src, ip.dst) if ip.version == 4 else (0, 0)
    return arp_question(frame[0:6], frame[6:12], src, dst)


def arp_question(to: bytes, mac: bytes, source: int, target: int, target_mac: bytes = bytes(6)) -> bytes:
    """An ARP request for `target` from `mac` with address `source`."""
    fixed = b"\0\x01\x08\0\x06\x04" + REQUEST.to_bytes(2, "big")
    return ethernet(to, mac, ARP, fixed + mac + source.to_bytes(4, "big") + target_mac + target.to_bytes(4, "big"))


def _mac_of_multicast(address: int) -> bytes:
    """The MAC address of an IPv6 multicast address (RFC 2464 7)."""
    return b"\x33\x33" + (address & 0xFFFFFFFF).to_bytes(4, "big")


def solicitation(frame: bytes, target: int) -> bytes | None:
    """Build a neighbor solicitation for `target`, triggered by an IPv6 or IPv4 packet (RFC 8950).

    None for a non-IP frame.
    """
    if parse_ip(frame) is None:
        return None
    return _solicitation(frame[6:12], link_local(int.from_bytes(frame[6:12])), target)


def _solicitation(mac: bytes, source: int, target: int) -> bytes:
    group = solicited_node(target)
    return ethernet(_mac_of_multicast(group), mac, IPV6, icmpv6(source, group, _solicit(mac, target)))


def _solicit(mac: bytes, target: int) -> bytes:
    return bytes((SOLICIT, 0, 0, 0)) + bytes(4) + target.to_bytes(16, "big") + bytes((SOURCE_LINK_LAYER, 1)) + mac


def ask(mac: int, source: tuple[int, int], target: tuple[int, int]) -> bytes:
    """A broadcast ARP request or multicast solicitation for `target`, from `mac` with address `source`.

    Addresses are (version, number).
    """
    own = mac.to_bytes(6, "big")
    if target[0] == 4:
        return arp_question(BROADCAST.to_bytes(6, "big"), own, source[1], target[1])
    return _solicitation(own, source[1], target[1])


def ask_directly(mac: int, source: tuple[int, int], target: tuple[int, int], target_mac: int) -> bytes:
    """Like `ask`, but a unicast to the known MAC address (RFC 1122 2.3.2.1, RFC 4861 7.3.3)."""
    own = mac.to_bytes(6, "big")
    to = target_mac.to_bytes(6, "big")
    if target[0] == 4:
        return arp_question(to, own, source[1], target[1], to)
    return ethernet(to, own, IPV6, icmpv6(source[1], target[1], _solicit(own, target[1])))


def solicited_target(frame: bytes) -> int | None:
    """The target of a neighbor solicitation; None if the frame is not one."""
    ip = parse_ip(frame)
    if ip is None or ip.version != 6 or ip.protocol != ICMPV6 or ip.end - ip.data < 24 or frame[ip.data] != SOLICIT:
        return None
    return int.from_bytes(frame[ip.data + 8 : ip.data + 24], "big")


def advertisement(frame: bytes, *, router: bool) -> bytes | None:
    """The advertisement that answers a solicitation, with the frame's destination MAC address as the target's."""
    ip = parse_ip(frame)
    target = solicited_target(frame)
    # Do not answer duplicate address detection, because ports may share an address, such as a router port and the port
    # of its routing daemon.
    if ip is None or target is None or not ip.src:
        return None
    flags = SOLICITED | OVERRIDE | (FROM_ROUTER if router else 0)
    assert len(frame) >= ETHERNET
    return ethernet(frame[6:12], frame[0:6], IPV6, icmpv6(target, ip.src, _advert(frame[0:6], target, flags)))


def unsolicited_advertisement(mac: bytes, target: int) -> bytes:
    """A router's advertisement that tells all nodes its MAC address for `target` (RFC 4861 7.2.6)."""
    return ethernet(
        _mac_of_multicast(ALL_NODES), mac, IPV6, icmpv6(target, ALL_NODES, _advert(mac, target, FROM_ROUTER | OVERRIDE))
    )


def _advert(mac: bytes, target: int, flags: int) -> bytes:
    return bytes((ADVERT, 0, 0, 0, flags, 0, 0, 0)) + target.to_bytes(16, "big") + bytes((TARGET_LINK_LAYER, 1)) + mac
