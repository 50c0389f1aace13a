"""The meaning of an IGMP or MLD message for a snooping switch (RFC 4541)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.packet import icmp6, igmp, mld, slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMPV6, dissect, empty_flow
from pyovn.packet.malformed import Malformed

MLD_TYPES = frozenset((mld.QUERY, mld.REPORT_V1, mld.DONE, mld.REPORT_V2))
_IGMP_VERSIONS = {igmp.REPORT_V1: "IGMPv1", igmp.REPORT_V2: "IGMPv2"}
_IS_INCLUDE, _IS_EXCLUDE, _TO_INCLUDE, _TO_EXCLUDE, _ALLOW = range(1, 6)
"""The types of group records (RFC 3376, 4.2.12)."""


class Membership(NamedTuple):
    """A query, or a report with the groups that its sender joins and leaves. Groups are IPv4 or IPv6 addresses."""

    is_report: bool = False
    is_from_router: bool = False
    """Whether it is a query with a source address. Switches send theirs without one."""
    version: str = ""
    joins: tuple[int, ...] = ()
    leaves: tuple[int, ...] = ()


def parse_membership(frame: bytes) -> Membership | None:
    """The IGMP or MLD message in a frame; None if there is none, or if it is damaged.

    Unknown IGMP messages count as queries.
    """
    flow = empty_flow()
    layers = dissect(frame, flow, vlan_limit=2)
    data = frame[layers.l4 : layers.end]
    protocol = (flow[slot.ETH_TYPE], flow[slot.NW_PROTO])
    if layers.l4 < 0:
        return None
    try:
        if protocol == (ETH_IPV4, igmp.PROTOCOL):
            return _of_igmp(igmp.parse(data), flow[slot.NW_SRC])
        if protocol == (ETH_IPV6, ICMPV6) and flow[slot.TP_SRC] in MLD_TYPES:
            is_intact = icmp6.verify(data, flow[slot.IPV6_SRC], flow[slot.IPV6_DST])
            return _of_mld(data, flow[slot.IPV6_SRC]) if is_intact else None
    except Malformed:
        pass
    return None


def _of_igmp(message: igmp.Igmp, source: int) -> Membership:
    if message.type == igmp.REPORT_V3:
        return _of_records("IGMPv3", message.records)
    if message.type in _IGMP_VERSIONS:
        return Membership(is_report=True, version=_IGMP_VERSIONS[message.type], joins=(message.group,))
    if message.type == igmp.LEAVE:
        return Membership(is_report=True, leaves=(message.group,))
    return Membership(is_from_router=message.type == igmp.QUERY and bool(source))


def _of_mld(data: bytes, source: int) -> Membership:
    kind, _, word, payload = icmp6.parse(data)
    if kind == mld.REPORT_V2:
        return _of_records("MLDv2", mld.parse_report(payload, word & 0xFFFF))
    if kind == mld.REPORT_V1:
        return Membership(is_report=True, version="MLDv1", joins=(mld.parse_group(payload),))
    if kind == mld.DONE:
        return Membership(is_report=True, leaves=(mld.parse_group(payload),))
    return Membership(is_from_router=bool(source))


def _of_records(version: str, records: Sequence[igmp.Record | mld.Record]) -> Membership:
    """A listener that wants any source of a group has joined it."""
    joins = []
    leaves = []
    for kind, group, sources in records:
        if kind in (_IS_EXCLUDE, _TO_EXCLUDE) or (sources and kind in (_IS_INCLUDE, _TO_INCLUDE, _ALLOW)):
            joins.append(group)
        elif kind in (_IS_INCLUDE, _TO_INCLUDE):
            leaves.append(group)
    return Membership(is_report=True, version=version, joins=tuple(joins), leaves=tuple(leaves))
