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
from pyovn.vswitch.datapath.actions import Entrance, Verdict, inherit, is_slow
from pyovn.vswitch.datapath.megaflow_cache import unpack_key
from pyovn.vswitch.datapath.revalidator import settle
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.changes import holds
from pyovn.vswitch.model.ofproto import Datapath, every_cached_verdict
from pyovn.vswitch.text.datapath_actions import Words, datapath_actions, recirc_id
from pyovn.vswitch.text.flow_keys import format_key, label_text, option_text, payload_keys
from pyovn.vswitch.xlate.translate import translate


class Megaflow(NamedTuple):
    """A megaflow at its entrance, with the fields of its first packet."""

    entrance: Entrance
    verdict: Verdict
    flow: Flow

    @property
    def ufid(self) -> UUID:
        """Its unique flow identifier."""
        match = [(at, self.flow[at] & mask, mask) for at, mask in self.verdict.read]
        return UUID(bytes=blake2b(repr((self.entrance.number, match)).encode(), digest_size=16).digest(), version=4)


def in_effect(datapath: Datapath, now: float) -> list[Megaflow]:
    """The megaflows that were used lately, with the actions that their next packet gets."""
    settle(datapath)
    found = []
    for entrance, terms, key, verdict in list(every_cached_verdict(datapath)):
        if now - verdict.used > datapath.max_idle_s or entrance.state.bridge not in datapath.bridges:
            continue
        flow = [*verdict.first, *[0] * (slot.SLOTS - len(verdict.first))]
        for (at, _), value in zip(terms, unpack_key(terms, key)):
            flow[at] |= value
        megaflow = Megaflow(entrance, verdict, flow)
        found += [megaflow] if holds(datapath.changes, verdict.dependencies, verdict.generation) else _revalidate(datapath, megaflow)
    return found


def _revalidate(datapath: Datapath, megaflow: Megaflow) -> list[Megaflow]:
    """Replace an outdated megaflow by one with the same match and counters, if the tables still read the same bits."""
    entrance, old, flow = megaflow
    megaflow_cache.drop(entrance.cache, flow, old)
    if entrance.origin is not None and entrance.origin.name not in datapath.inlets:
        return []
    new, _ = translate(datapath, entrance.state, flow, entrance.origin)
    if new.read != old.read:
        return []
    inherit(new, old)
    megaflow_cache.keep(entrance.cache, flow, new.read, new)
    return [Megaflow(entrance, new, flow)]


def megaflow_text(megaflow: Megaflow, words: Words, now: float, *, whole: bool = False) -> str:
    """A line of a dump. The counters lack the first packet, as in Open vSwitch."""
    verdict = megaflow.verdict
    packets = max(verdict.told_packets - 1, 0)
    size, used = (verdict.told_bytes - verdict.first_bytes, f"{now - verdict.used:.3f}s") if packets else (0, "never")
    match = match_text(megaflow, words, whole=whole)
    return f"{match}, packets:{packets}, bytes:{size}, used:{used}, actions:{actions_text(megaflow, words)}"


def actions_text(megaflow: Megaflow, words: Words) -> str:
    """What is done with its packets."""
    if is_slow(megaflow.verdict):
        return "userspace(pid=0,slow_path(action))"
    return datapath_actions(megaflow.verdict.ops, megaflow.flow, words)


def match_text(megaflow: Megaflow, words: Words, *, whole: bool = False) -> str:
    """The first packet's values with the megaflow's masks; `whole`: also those that it does not match on."""
    entrance, verdict, flow = megaflow
    bridge = words.datapath.bridges[entrance.state.bridge]
    key = partial(format_key, values=dict(enumerate(flow)), masks=dict(verdict.read), whole=whole)
    parts = [f"recirc_id({hexadecimal(recirc_id(entrance))})", key("dp_hash"), key("skb_priority")]
    parts += [_tunnel(megaflow, bridge, whole=whole)] if entrance.origin is not None and entrance.origin.tunnel is not None else []
    parts.append(f"in_port({words.port(entrance.origin) if entrance.origin else NO_PORT})")
    parts += map(key, ("skb_mark", "ct_state", "ct_zone", "ct_mark", "ct_label"))
    parts += [key("ct_tuple4" if flow[slot.ETH_TYPE] == ETH_IPV4 else "ct_tuple6")] if flow[slot.CT_NW_PROTO] else []
    # Open vSwitch reads a key without `eth` as a packet without an Ethernet header, though its dummy datapath prints such keys.
    parts += [key("eth") or "eth()"] if words.datapath.underlay is None else ["packet_type(ns=0,id=0)", key("eth")]
    typed = key("eth_type") if flow[slot.ETH_TYPE] != ETH_NONE else "eth_type(0/0xffff)"
    payload = _join([typed, _labels(flow, dict(verdict.read)), *map(key, payload_keys(flow))])
    for at in reversed(TAGS):
        if flow[at]:
            payload = _join(["eth_type(0x8100)", _tag(flow[at], dict(verdict.read).get(at, 0)), f"encap({payload})"])
    return _join([*parts, payload])


NO_PORT = 0xFFFFFFFF


def _join(parts: Iterable[str]) -> str:
    return ",".join(filter(None, parts))


def _tunnel(megaflow: Megaflow, bridge: Bridge, *, whole: bool) -> str:
    """The key and the addresses are always there, because they choose the tunnel's port."""
    flow, masks = megaflow.flow, dict(megaflow.verdict.read)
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
