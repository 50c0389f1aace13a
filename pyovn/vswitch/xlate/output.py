"""Output actions: to ports, tunnels, the bridge behind a patch port, all ports, or by MAC learning."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from pyovn.openflow import ports
from pyovn.openflow.action import Bundle
from pyovn.openflow.message import PortConfig
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6
from pyovn.vswitch.datapath.actions import Output, Recirc, TunnelOutput
from pyovn.vswitch.model.bonds import Mode, enabled_ports
from pyovn.vswitch.model.bridge import Bridge, Mirror, port_of, ports_of
from pyovn.vswitch.model.frozen_state import FROM_THE_START, Todo
from pyovn.vswitch.model.ofproto import PATCHES, TUNNELS, sent_by
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig, VlanConfig
from pyovn.vswitch.tunnel.encap import ECN
from pyovn.vswitch.xlate import normal, tags, tracking
from pyovn.vswitch.xlate.context import (
    ActionFrame,
    Branch,
    OnCopy,
    Xlate,
    caution,
    commit,
    consult,
    cross_to,
    depend,
    frozen,
    peek,
    point_for,
    remark,
    store,
)
from pyovn.vswitch.xlate.ingress import is_discarded, to_protocol
from pyovn.vswitch.xlate.native_tunnels import describe_path, popped
from pyovn.vswitch.xlate.pipeline import run_apart
from pyovn.vswitch.xlate.sampling import sample_for_ipfix
from pyovn.vswitch.xlate.selection import DP_HASH

_NOT_FORWARDING: Final = int(PortConfig.NO_FWD)
_DSCP: Final = 0xFC


def to_port(xlate: Xlate, number: int, max_len: int = 0) -> None:
    """The `output` action for all ports except CONTROLLER and TABLE; `max_len` truncates the frame."""
    in_port = xlate.flow[slot.IN_PORT]
    if number in (ports.NORMAL, ports.FLOOD, ports.ALL):
        depend(xlate, ports_of(xlate.bridge))
    if number == ports.NORMAL:
        _normal(xlate)
    elif number in (ports.FLOOD, ports.ALL):
        for port in list(xlate.bridge.ports.values()):
            if port.number != in_port and not (number == ports.FLOOD and port.config & PortConfig.NO_FLOOD):
                _leave(xlate, port)
    elif number == ports.IN_PORT:
        _leave_by_number(xlate, in_port, max_len)
    elif number == in_port:
        caution(xlate, "skipping output to input port")
    elif number != ports.NONE:
        _leave_by_number(xlate, number, max_len)


def _leave_by_number(xlate: Xlate, number: int, max_len: int) -> None:
    depend(xlate, port_of(xlate.bridge, number))
    port = xlate.bridge.ports.get(number)
    if port is None:
        caution(xlate, "Nonexistent output port")
    elif max_len and port.kind is Kind.PATCH:
        caution(xlate, f"output_trunc does not support patch port {port.name}")
    else:
        _leave(xlate, port, max_len)


def _leave(xlate: Xlate, port: BridgePort, max_len: int = 0) -> None:
    if port.config & _NOT_FORWARDING:
        caution(xlate, "OFPPC_NO_FWD set, skipping output")
        return
    if port.is_blocked:
        caution(xlate, f"{xlate.bridge.spanning_tree} not in forwarding state, skipping output")
        return
    if port.vlan.protected and _is_from_protected_port(xlate):
        caution(xlate, "Flow is between protected ports, skipping output.")
        return
    depend(xlate, sent_by(port))
    mark = port.marks.get(peek(xlate, slot.SKB_PRIORITY)) if port.marks else None
    tos = _mark(xlate, mark) if mark is not None else None
    if xlate.ofproto.exporters and port.kind is not Kind.PATCH:
        sample_for_ipfix(xlate, port)
    if port.kind is Kind.PATCH:
        _through_patch(xlate, port)
    elif port.tunnel is not None:
        _through_tunnel(xlate, port, port.tunnel, max_len)
    else:
        if xlate.ofproto.underlay is not None:
            # Read the fields that identify tunnel packets, so that these get a different megaflow than other packets
            # for the host.
            depend(xlate, TUNNELS)
            popped(xlate.ofproto, port, partial(peek, xlate))
        commit(xlate)
        xlate.actions.append(Output(port, max_len, peek(xlate, slot.SKB_PRIORITY)))
    if tos is not None:
        store(xlate, slot.NW_TOS, tos, _DSCP)
    _mirror_output(xlate, port)


def _is_from_protected_port(xlate: Xlate) -> bool:
    number = xlate.flow[slot.IN_PORT]
    depend(xlate, port_of(xlate.bridge, number))
    return number in xlate.bridge.ports and xlate.bridge.ports[number].vlan.protected


def _leave_whole(xlate: Xlate, port: BridgePort, max_len: int) -> None:
    """Like `_leave`, but a `balance-tcp` bond chooses its member by `dp_hash` in a second pass, so that few megaflows
    are needed.
    """
    bond = xlate.bridge.bonds.get(port)
    if bond is None or bond.spreads is not Mode.BALANCE_TCP or max_len or len(members := enabled_ports(bond)) < 2:
        _leave(xlate, port, max_len)
        return
    _mirror_output(xlate, port)
    choice = Bundle(DP_HASH, bond.config.basis, "hrw", tuple(member.number for member in members))
    todo = Todo((choice,), depth=xlate.frames[-1].depth if xlate.frames else 0)
    then = point_for(xlate, frozen(xlate, (todo,))._replace(action_set=()))
    xlate.actions.append(Recirc(then, bond.config.basis & 0xFFFFFFFF))
    remark(xlate, f"recirculating to select a member of bond {bond.config.name} by dp_hash")


def _mirror_output(xlate: Xlate, port: BridgePort) -> None:
    for mirror in xlate.bridge.mirrors:
        if mirror.targets is None or port.name in mirror.targets:
            _mirror(xlate, mirror, port)


def _mark(xlate: Xlate, dscp: int) -> int | None:
    """Set the DSCP of an IP packet, and return its previous type of service. Returns None if the packet is not IP."""
    if peek(xlate, slot.ETH_TYPE) not in (ETH_IPV4, ETH_IPV6):
        return None
    consult(xlate, slot.NW_TOS, _DSCP)
    before = xlate.flow[slot.NW_TOS]
    store(xlate, slot.NW_TOS, dscp << 2, _DSCP)
    return before


def arrive(xlate: Xlate) -> None:
    """Send a packet that enters a bridge to the mirrors that select its input port."""
    port = xlate.bridge.ports.get(xlate.flow[slot.IN_PORT])
    for mirror in xlate.bridge.mirrors:
        if port is not None and (mirror.sources is None or port.name in mirror.sources):
            _mirror(xlate, mirror, port)


def _mirror(xlate: Xlate, mirror: Mirror, where: BridgePort) -> None:
    """Send a copy of the packet to a mirror, unless that mirror has already received it."""
    depend(xlate, ports_of(xlate.bridge))
    vlan = where.vlan.vlan_of(normal.outer_tag(xlate))
    if mirror.uuid in xlate.mirrored or vlan is None or (mirror.vlans and vlan not in mirror.vlans):
        return
    for at, value, mask in mirror.asks.terms:
        consult(xlate, at, mask)
        if xlate.flow[at] & mask != value:
            return
    xlate.mirrored.add(mirror.uuid)
    xlate.tallies.append(mirror)
    for port, on_vlan in list(_mirror_outputs(xlate.bridge, mirror, vlan)):
        member = normal.choose_member(xlate, port, on_vlan)
        if member is not None:
            _leave_tagged(xlate, member, on_vlan, where.vlan, mirror.longest)


def _mirror_outputs(bridge: Bridge, mirror: Mirror, vlan: int) -> Iterator[tuple[BridgePort, int]]:
    """The output ports for mirrored packets of a VLAN, and their VLAN."""
    for port in normal.whole_ports(bridge):
        if mirror.output:
            if port.name == mirror.output:
                yield port, vlan
        elif (
            mirror.vlan
            and vlan != mirror.vlan
            and port.vlan.carries(mirror.vlan)
            and not normal.is_reserved(bridge, port)
        ):
            yield port, mirror.vlan


def _through_patch(xlate: Xlate, port: BridgePort) -> None:
    """Translate the packet through the bridge of a patch port's peer."""
    depend(xlate, PATCHES)
    found = xlate.ofproto.patches.get(port.peer)
    if found is None or found[1].peer != port.name:
        caution(xlate, "Nonexistent patch port peer")
        return
    bridge, peer = found
    depth = xlate.frames[-1].depth + 1 if xlate.frames else 0
    if peer.send_only:
        caution(xlate, f"{peer.name} does not receive, dropping")
        return
    xlate.patches.append((port, peer))
    depend(xlate, port_of(bridge, peer.number))
    if to_protocol(xlate, peer):
        return
    if xlate.events is not None:
        xlate.events.append(Branch(xlate.explain_depth, bridge.name, is_bridge=True))
    mirrored = xlate.mirrored
    with OnCopy(xlate):
        tracking.clear(xlate)
        cross_to(xlate, bridge, peer.number)
        if not is_discarded(xlate, peer):
            arrive(xlate)
            run_apart(xlate, ActionFrame(FROM_THE_START[0].actions, depth=depth, explain_depth=xlate.explain_depth + 1))
    # Clear the failure: as in Open vSwitch, a limit that is exceeded in the peer's bridge ends only that bridge's
    # actions.
    xlate.mirrored = mirrored
    xlate.failed = None


def _through_tunnel(xlate: Xlate, port: BridgePort, config: TunnelConfig, max_len: int = 0) -> None:
    family, remote, local = _ends(xlate, config)
    if not remote:
        caution(xlate, "tunnel without destination, dropping")
        return
    if _has_arrived_at(xlate, family, remote):
        caution(xlate, "Not tunneling to our own address")
        return
    key = config.out_key if config.out_key is not None else peek(xlate, slot.TUN_ID)
    options = _options(xlate) if port.kind is Kind.GENEVE else ()
    key &= 0xFFFFFFFF if port.kind.is_gre else 0xFFFFFF
    if xlate.flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        consult(xlate, slot.NW_TOS, 0xFF if config.tos is None else ECN)
        consult(xlate, slot.NW_TTL, 0 if config.ttl else 0xFF)
    consult(xlate, slot.TUN_FLAGS, 1)
    oam = bool(xlate.flow[slot.TUN_FLAGS] & 1)
    commit(xlate)
    op = TunnelOutput(port, remote, local, family, key, options, oam, max_len, peek(xlate, slot.SKB_PRIORITY))
    xlate.actions.append(op)
    if xlate.events is not None:
        for text in describe_path(xlate.ofproto, op):
            remark(xlate, text)


def _has_arrived_at(xlate: Xlate, family: int, address: int) -> bool:
    """Whether the packet came through a tunnel that ends at this address. It would loop if it were sent there."""
    at = slot.TUN_DST if family == 4 else slot.TUN_IPV6_DST
    is_unchanged = xlate.tunnelled and at not in xlate.flow.tunnel
    return is_unchanged and peek(xlate, at) == address


def _ends(xlate: Xlate, config: TunnelConfig) -> tuple[int, int, int]:
    """The address family and the remote and local addresses of a tunnel output, from the port's options or the packet's
    fields.
    """
    family = config.family
    remote = config.remote
    local = config.local
    if remote is None:
        remote = peek(xlate, slot.TUN_DST)
        family = 4
        if not remote:
            remote = peek(xlate, slot.TUN_IPV6_DST)
            family = 6
    if local is None:
        local = peek(xlate, slot.TUN_SRC if family == 4 else slot.TUN_IPV6_SRC)
    return family, remote, local


def _options(xlate: Xlate) -> tuple[tuple[int, int, bytes], ...]:
    """The Geneve options to send, as (class, type, data), from the nonzero `tun_metadata` fields."""
    options = []
    for index, mapping in sorted(xlate.bridge.tlv.items()):
        value = peek(xlate, slot.TUN_METADATA0 + index) % (1 << 8 * mapping.length)
        if value:
            options.append((mapping.option_class, mapping.option_type, value.to_bytes(mapping.length, "big")))
    return tuple(options)


def _normal(xlate: Xlate) -> None:
    """Forward like an ordinary learning switch."""
    in_port = xlate.bridge.ports.get(xlate.flow[slot.IN_PORT])
    if not xlate.flow[slot.VLAN_TCI]:
        # This narrows nothing, but traces then print an untagged packet's megaflow as Open vSwitch does.
        peek(xlate, slot.VLAN_TCI)
    targets, vlan = normal.forward(xlate)
    for port in targets:
        _leave_tagged(xlate, port, vlan, in_port.vlan if in_port else VlanConfig())


def _leave_tagged(xlate: Xlate, port: BridgePort, vlan: int, source: VlanConfig, max_len: int = 0) -> None:
    """Output with or without a VLAN tag, depending on the VLAN modes of the output port and the input port.

    Later actions see the packet unchanged.
    """
    config = port.vlan
    outer = normal.outer_tag(xlate)
    has_tag = bool(outer) and not source.is_qinq
    if config.mode == "access" or (config.is_qinq and config.cvlans):
        customer = (peek(xlate, slot.VLAN_TCI1) if has_tag else outer) & 0xFFF
        if customer not in (config.cvlans if config.is_qinq else (0,)):
            return
    vid = 0 if config.strips(vlan) else vlan
    if has_tag and vid and outer & 0xFFF == vid:
        _leave_whole(xlate, port, max_len)
        return
    priority = 0 if source.is_qinq and config.priority_tags == "never" else peek(xlate, slot.VLAN_TCI) & 0xE000
    needs_tag = vid or config.priority_tags == "always" or (priority and has_tag and config.priority_tags != "never")
    if not has_tag and not needs_tag:
        _leave_whole(xlate, port, max_len)
        return
    with OnCopy(xlate):
        if not has_tag:
            tags.push_vlan(xlate, source.outer_type)
        if needs_tag:
            store(xlate, slot.VLAN_TCI, priority | slot.VLAN_PRESENT | vid, 0xFFFF)
        else:
            tags.pop_vlan(xlate)
        _leave_whole(xlate, port, max_len)
