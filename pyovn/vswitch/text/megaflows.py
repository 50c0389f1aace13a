"""Megaflows as operators see them: which of them are in effect, and their text in `dpctl/dump-flows`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from hashlib import blake2b
from typing import NamedTuple
from uuid import UUID

from pyovn.openflow.value_text import hexadecimal
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_NONE, LABELS, TAGS, Flow, labels_of
from pyovn.vswitch.datapath import megaflow_cache
from pyovn.vswitch.datapath.actions import Megaflow, RecircPoint, inherit, is_slow
from pyovn.vswitch.datapath.megaflow_cache import unpack_key
from pyovn.vswitch.datapath.revalidator import settle
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.changes import holds
from pyovn.vswitch.model.ofproto import Ofproto, every_cached_megaflow
from pyovn.vswitch.text.datapath_actions import Words, datapath_actions, recirc_id
from pyovn.vswitch.text.flow_keys import format_key, label_text, option_text, payload_keys
from pyovn.vswitch.xlate.translate import translate


class DumpedFlow(NamedTuple):
    """A megaflow at its recirculation point, with the fields of its first packet."""

    point: RecircPoint
    megaflow: Megaflow
    flow: Flow

    @property
    def ufid(self) -> UUID:
        """Its unique flow identifier."""
        match = [(at, self.flow[at] & mask, mask) for at, mask in self.megaflow.read]
        return UUID(bytes=blake2b(repr((self.point.number, match)).encode(), digest_size=16).digest(), version=4)


def in_effect(ofproto: Ofproto, now: float) -> list[DumpedFlow]:
    """The megaflows that were used lately, with the actions that their next packet gets."""
    settle(ofproto)
    found = []
    for point, terms, key, megaflow in list(every_cached_megaflow(ofproto)):
        if now - megaflow.used > ofproto.max_idle_s or point.state.bridge not in ofproto.bridges:
            continue
        flow = [*megaflow.first, *[0] * (slot.SLOTS - len(megaflow.first))]
        for (at, _), value in zip(terms, unpack_key(terms, key)):
            flow[at] |= value
        dumped = DumpedFlow(point, megaflow, flow)
        found += [dumped] if holds(ofproto.changes, megaflow.dependencies, megaflow.generation) else _revalidate(ofproto, dumped)
    return found


def _revalidate(ofproto: Ofproto, dumped: DumpedFlow) -> list[DumpedFlow]:
    """Replace an outdated megaflow by one with the same match and counters, if the tables still read the same bits."""
    point, old, flow = dumped
    megaflow_cache.drop(point.cache, flow, old)
    if point.origin is not None and point.origin.name not in ofproto.ingress_ports:
        return []
    new, _ = translate(ofproto, point.state, flow, point.origin)
    if new.read != old.read:
        return []
    inherit(new, old)
    megaflow_cache.keep(point.cache, flow, new.read, new)
    return [DumpedFlow(point, new, flow)]


def megaflow_text(dumped: DumpedFlow, words: Words, now: float, *, whole: bool = False) -> str:
    """A line of a dump. The counters lack the first packet, as in Open vSwitch."""
    megaflow = dumped.megaflow
    packets = max(megaflow.told_packets - 1, 0)
    size, used = (megaflow.told_bytes - megaflow.first_bytes, f"{now - megaflow.used:.3f}s") if packets else (0, "never")
    match = match_text(dumped, words, whole=whole)
    return f"{match}, packets:{packets}, bytes:{size}, used:{used}, actions:{actions_text(dumped, words)}"


def actions_text(dumped: DumpedFlow, words: Words) -> str:
    """What is done with its packets."""
    if is_slow(dumped.megaflow):
        return "userspace(pid=0,slow_path(action))"
    return datapath_actions(dumped.megaflow.ops, dumped.flow, words)


def match_text(dumped: DumpedFlow, words: Words, *, whole: bool = False) -> str:
    """The first packet's values with the megaflow's masks; `whole`: also those that it does not match on."""
    point, megaflow, flow = dumped
    bridge = words.ofproto.bridges[point.state.bridge]
    key = partial(format_key, values=dict(enumerate(flow)), masks=dict(megaflow.read), whole=whole)
    parts = [f"recirc_id({hexadecimal(recirc_id(point))})", key("dp_hash"), key("skb_priority")]
    parts += [_tunnel(dumped, bridge, whole=whole)] if point.origin is not None and point.origin.tunnel is not None else []
    parts.append(f"in_port({words.port(point.origin) if point.origin else NO_PORT})")
    parts += map(key, ("skb_mark", "ct_state", "ct_zone", "ct_mark", "ct_label"))
    parts += [key("ct_tuple4" if flow[slot.ETH_TYPE] == ETH_IPV4 else "ct_tuple6")] if flow[slot.CT_NW_PROTO] else []
    # Open vSwitch reads a key without `eth` as a packet without an Ethernet header, though its dummy datapath prints such keys.
    parts += [key("eth") or "eth()"] if words.ofproto.underlay is None else ["packet_type(ns=0,id=0)", key("eth")]
    typed = key("eth_type") if flow[slot.ETH_TYPE] != ETH_NONE else "eth_type(0/0xffff)"
    payload = _join([typed, _labels(flow, dict(megaflow.read)), *map(key, payload_keys(flow))])
    for at in reversed(TAGS):
        if flow[at]:
            payload = _join(["eth_type(0x8100)", _tag(flow[at], dict(megaflow.read).get(at, 0)), f"encap({payload})"])
    return _join([*parts, payload])


NO_PORT = 0xFFFFFFFF


def _join(parts: Iterable[str]) -> str:
    return ",".join(filter(None, parts))


def _tunnel(dumped: DumpedFlow, bridge: Bridge, *, whole: bool) -> str:
    """The key and the addresses are always there, because they choose the tunnel's port."""
    flow, masks = dumped.flow, dict(dumped.megaflow.read)
    shown = [slot.TUN_ID, slot.TUN_SRC, slot.TUN_DST, slot.TUN_IPV6_SRC, slot.TUN_IPV6_DST, slot.TUN_TOS, *[slot.TUN_TTL] * whole]
    ends = format_key("tunnel", dict(enumerate(flow)), {at: -1 for at in shown if flow[at] or at == slot.TUN_ID})
    options = "".join(
        option_text(mapping.option_class, mapping.option_type, flow[at].to_bytes(mapping.length, "big"), masks[at])
        for index, mapping in sorted(bridge.tlv.items())
        if (at := slot.TUN_METADATA0 + index) in masks and not flow[at] >> 8 * mapping.length
    )
    return _join([ends[:-1], options and f"geneve({options})", "flags(+key))"])


def _tag(tci: int, mask: int) -> str:
    parts = ((name, tci >> shift & full, mask >> shift & full, full) for name, shift, full in (("vid", 0, 0xFFF), ("pcp", 13, 7)))
    inside = _join(f"{name}={value}" + (f"/{bits:#x}" if bits != full else "") for name, value, bits, full in parts if value or bits)
    return f"vlan({inside})"


def _labels(flow: Flow, masks: Mapping[int, int]) -> str:
    entries = [(entry, masks.get(at, 0)) for at, entry in zip(LABELS, labels_of(flow))]
    is_exact = all(mask == 0xFFFFFFFF for _, mask in entries)
    return f"mpls({_join(label_text(entry, None if is_exact else mask) for entry, mask in entries)})" if entries else ""
