"""The output port NORMAL: forwards like an ordinary learning switch (IEEE 802.1D, 802.1Q).

A bond counts as one port.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from pyovn.openflow.message import PortConfig
from pyovn.packet import slot
from pyovn.packet.arp import REPLY, REQUEST
from pyovn.packet.ethernet import BROADCAST
from pyovn.packet.flow import ETH_ARP
from pyovn.vswitch.datapath.megaflow import LearnAddress
from pyovn.vswitch.model import bonds, mac_learning
from pyovn.vswitch.model.bonds import Mode
from pyovn.vswitch.model.bridge import Bridge, mac_of, macs_of, ports_of
from pyovn.vswitch.model.port import BridgePort, VlanConfig
from pyovn.vswitch.xlate.context import Xlate, consult, depend, peek, remark
from pyovn.vswitch.xlate.snooping import choose_ports, is_ip_multicast

_RESERVED: Final = 0x0180C2000000
_MULTICAST: Final = 1 << 40


def forward(xlate: Xlate) -> tuple[list[BridgePort], int]:
    """The output ports of a packet and its VLAN; its source address is learned."""
    bridge = xlate.bridge
    in_port = xlate.bridge.ports.get(xlate.flow[slot.IN_PORT])
    target = peek(xlate, slot.ETH_DST)
    tci = outer_tag(xlate)
    if target & ~0xF == _RESERVED and not bridge.forwards_bpdus:
        remark(xlate, "frame with a reserved multicast address, dropping")
        return [], 0
    if in_port is not None and is_reserved(bridge, in_port):
        remark(xlate, f"dropping packet received on port {in_port.name}, which is reserved exclusively for mirroring")
        return [], 0
    vlan = (in_port.vlan if in_port else VlanConfig()).vlan_of(tci)
    if vlan is None:
        remark(xlate, "disallowed VLAN VID for this input port, dropping")
        return [], 0
    depend(xlate, macs_of(bridge))
    if in_port is not None and not _learn_source(xlate, in_port, vlan):
        return [], 0
    chosen = (choose_member(xlate, port, vlan) for port in _targets(xlate, in_port, vlan))
    return [port for port in chosen if port is not None], vlan


def learn_source(xlate: Xlate, in_port: BridgePort) -> None:
    """Learn a packet's source address without forwarding the packet."""
    depend(xlate, ports_of(xlate.bridge))
    if (vlan := in_port.vlan.vlan_of(outer_tag(xlate))) is not None:
        _learn_source(xlate, in_port, vlan)


def outer_tag(xlate: Xlate) -> int:
    """The packet's outer VLAN tag without its priority; 0 if it has none."""
    consult(xlate, slot.VLAN_TCI, 0x1FFF)
    return xlate.flow[slot.VLAN_TCI] & 0x1FFF


def _learn_source(xlate: Xlate, in_port: BridgePort, vlan: int) -> bool:
    """Learn the source address. Returns False if the packet must be dropped as a duplicate that a bond received."""
    source = peek(xlate, slot.ETH_SRC)
    if in_port in xlate.bridge.bonds and not _admits(xlate, in_port, vlan, source):
        remark(xlate, "bonding refused admissibility, dropping")
        return False
    if not source & _MULTICAST and vlan not in xlate.bridge.flood_vlans:
        moved = bool(xlate.bridge.bonds) and in_port not in xlate.bridge.bonds and _is_gratuitous_arp(xlate)
        depend(xlate, mac_of(xlate.bridge, vlan, source))
        xlate.learning.append(LearnAddress(xlate.bridge, vlan, source, _whole(xlate.bridge, in_port).number, moved))
    return True


def _admits(xlate: Xlate, port: BridgePort, vlan: int, source: int) -> bool:
    """Whether to accept a packet from a bond member.

    Without LACP, the physical switch may flood a packet to several members, or reflect the bond's own packets. Such
    copies are dropped.
    """
    bond = xlate.bridge.bonds[port]
    if bond.is_negotiated:
        return port.is_live
    if bond.spreads is not Mode.BALANCE_SLB:
        return bond.active is port
    if bond.active is not port and peek(xlate, slot.ETH_DST) & _MULTICAST and not bond.config.all_active:
        return False
    known = _learned(xlate, vlan, source)
    return known in (None, bond.first) or (
        not mac_learning.is_held(xlate.bridge.macs, vlan, source) and _is_gratuitous_arp(xlate)
    )


def _is_gratuitous_arp(xlate: Xlate) -> bool:
    if xlate.flow[slot.ETH_TYPE] != ETH_ARP or peek(xlate, slot.ETH_DST) != BROADCAST:
        return False
    op = peek(xlate, slot.NW_PROTO)
    return op == REPLY or (op == REQUEST and peek(xlate, slot.NW_SRC) == peek(xlate, slot.NW_DST))


def _targets(xlate: Xlate, in_port: BridgePort | None, vlan: int) -> Iterator[BridgePort]:
    """The ports for the packet: each bond once, and never the input port."""
    bridge = xlate.bridge
    target = peek(xlate, slot.ETH_DST)
    came_by = None if in_port is None else _whole(bridge, in_port)
    known = None if target & _MULTICAST or vlan in bridge.flood_vlans else _learned(xlate, vlan, target)
    snooping = bridge.snooping if bridge.snooping is not None and is_ip_multicast(xlate) else None
    snooped = None if snooping is None else choose_ports(xlate, snooping, came_by, vlan)
    if snooped is not None:
        ports = [
            port for port in dict.fromkeys([_whole(bridge, port) for port in snooped]) if not is_reserved(bridge, port)
        ]
    elif known is not None:
        remark(xlate, "learned port is input port, dropping" if known is came_by else "forwarding to learned port")
        ports = [known]
    else:
        if snooping is None:
            remark(xlate, "no learned MAC for destination, flooding")
        ports = [
            port
            for port in whole_ports(bridge)
            if not port.config & PortConfig.NO_FLOOD and not is_reserved(bridge, port)
        ]
    return (port for port in ports if port is not came_by and port.vlan.carries(vlan))


def _learned(xlate: Xlate, vlan: int, address: int) -> BridgePort | None:
    """The port on which an address was learned, or None. The megaflow then depends on that entry."""
    bridge = xlate.bridge
    depend(xlate, mac_of(bridge, vlan, address))
    port = bridge.ports.get(mac_learning.find(bridge.macs, vlan, address) or 0)
    return None if port is None else _whole(bridge, port)


def whole_ports(bridge: Bridge) -> list[BridgePort]:
    """The ports of a bridge, with each bond once."""
    return [port for port in bridge.ports.values() if _whole(bridge, port) is port]


def _whole(bridge: Bridge, port: BridgePort) -> BridgePort:
    """For a bond member, the port that represents its bond. Any other port is returned unchanged."""
    return bridge.bonds[port].first if port in bridge.bonds else port


def is_reserved(bridge: Bridge, port: BridgePort) -> bool:
    """Whether the port is the output of a mirror, which carries no other traffic."""
    return any(mirror.output == _whole(bridge, port).name for mirror in bridge.mirrors)


def choose_member(xlate: Xlate, port: BridgePort, vlan: int) -> BridgePort | None:
    """The bond member through which a packet leaves, or None if all are down. A port outside a bond is returned
    unchanged.

    For `balance-tcp` this returns the active member as a placeholder, and `output.py` chooses the member by hash.
    """
    bond = xlate.bridge.bonds.get(port)
    if bond is None:
        return port
    depend(xlate, ports_of(xlate.bridge))
    if bond.spreads is Mode.BALANCE_SLB:
        chosen = bonds.member_for(bond, bonds.address_hash(peek(xlate, slot.ETH_SRC), vlan, bond.config.basis))
    else:
        chosen = bond.active
    if chosen is None:
        remark(xlate, f"no member of bond {bond.config.name} is enabled, dropping")
    return chosen
