"""The ports to which NORMAL sends IP multicast on a bridge with snooping (RFC 4541).

A datapath cannot read IGMP and MLD messages. So their megaflows only pass them to ovs-vswitchd, which translates NORMAL
once more, with the message in `FrozenState.membership`.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.openflow import ports as of
from pyovn.openflow.action import Output
from pyovn.packet import igmp, slot
from pyovn.packet.ethernet import BROADCAST
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMPV6
from pyovn.packet.membership import MLD_TYPES, Membership
from pyovn.vswitch.datapath.actions import Snoop
from pyovn.vswitch.datapath.megaflow import LearnGroups
from pyovn.vswitch.model.bridge import multicast_of
from pyovn.vswitch.model.frozen_state import Todo, fresh_state
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.snooping import ROUTERS, GroupTable, Snooping, is_multicast
from pyovn.vswitch.xlate.context import Xlate, depend, peek, remark, userspace

_ONLY_NORMAL = (Todo((Output(of.NORMAL),)),)
_LINK_LOCAL_PREFIX, _ALL_NODES = 0xE00000, 0xFF02 << 112 | 1
"""224.0.0.0/24 and ff02::1, for which hosts send no reports."""


def is_ip_multicast(xlate: Xlate) -> bool:
    """Whether the packet is IP, and has a multicast Ethernet destination."""
    target = peek(xlate, slot.ETH_DST)
    return bool(target >> 40 & 1) and target != BROADCAST and xlate.flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6)


def choose_ports(xlate: Xlate, snooping: Snooping, came_by: BridgePort | None, vlan: int) -> list[BridgePort] | None:
    """The ports for a packet that `is_ip_multicast`; None if it is to be flooded."""
    eth_type = xlate.flow[slot.ETH_TYPE]
    if _is_membership(xlate, eth_type):
        if xlate.membership is not None:
            return _for_message(xlate, snooping, came_by, vlan, xlate.membership)
        remark(xlate, "IGMP or MLD, which ovs-vswitchd learns from and forwards")
        state = fresh_state(xlate.bridge, xlate.flow[slot.IN_PORT], _ONLY_NORMAL)
        userspace(xlate, Snoop(state._replace(mirrored=frozenset(xlate.mirrored))))
        return []
    address = peek(xlate, slot.NW_DST if eth_type == ETH_IPV4 else slot.IPV6_DST)
    if not is_multicast(address) or address >> 8 == _LINK_LOCAL_PREFIX or address == _ALL_NODES:
        remark(xlate, "RFC4541: section 2.1.2, item 2, flooding")
        return None
    listeners = _ports_in(xlate, snooping.listeners, vlan, address)
    if not listeners and snooping.config.floods_unregistered:
        remark(xlate, "unregistered multicast, flooding")
        return None
    routers = _ports_in(xlate, snooping.routers, vlan, ROUTERS)
    flooded = [port for port in xlate.bridge.ports.values() if port.vlan.floods_multicast]
    return _explained(xlate, came_by, (("group", listeners), ("router", routers), ("flood", flooded)))


def _is_membership(xlate: Xlate, eth_type: int) -> bool:
    protocol = peek(xlate, slot.NW_PROTO)
    if eth_type == ETH_IPV4:
        return protocol == igmp.PROTOCOL
    return protocol == ICMPV6 and peek(xlate, slot.TP_SRC) in MLD_TYPES


def _for_message(
    xlate: Xlate, snooping: Snooping, came_by: BridgePort | None, vlan: int, message: Membership
) -> list[BridgePort] | None:
    """Reports go only towards routers, because other listeners that hear them would suppress their own."""
    if came_by is not None:
        xlate.learning.append(LearnGroups(xlate.bridge, vlan, came_by, message))
    if not message.is_report:
        remark(xlate, "multicast query, flooding")
        return None
    routers = _ports_in(xlate, snooping.routers, vlan, ROUTERS)
    flagged = [port for port in xlate.bridge.ports.values() if port.vlan.floods_reports]
    return _explained(xlate, came_by, (("router", routers), ("report", flagged)))


def _ports_in(xlate: Xlate, table: GroupTable, vlan: int, address: int) -> list[BridgePort]:
    depend(xlate, multicast_of(xlate.bridge, vlan, address))
    return list(table.ports.get((vlan, address), ()))


def _explained(
    xlate: Xlate, came_by: BridgePort | None, kinds: Iterable[tuple[str, list[BridgePort]]]
) -> list[BridgePort]:
    """Join lists of ports, and say in a trace why each was chosen."""
    chosen: list[BridgePort] = []
    for kind, ports in kinds:
        for port in ports:
            remark(
                xlate,
                f"mcast {kind} port is input port, dropping" if port is came_by else f"forwarding to mcast {kind} port",
            )
        chosen += ports
    return chosen
