"""Formats megaflows for `dpctl/dump-flows`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b
from uuid import UUID

from pyovn.core.caches import clearable_cache
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_NONE, LABELS, TAGS, PacketFields, labels_of
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.model.bits import Terms
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.text.datapath_actions import Words, datapath_actions
from pyovn.vswitch.text.flow_keys import KEYS, KeyPrinter, format_key, label_text, option_text, payload_keys

NO_PORT = 0xFFFFFFFF
RECENT_MASKS = 128


def ufid(megaflow: Megaflow) -> UUID:
    """A megaflow's unique flow identifier (UFID)."""
    point = megaflow.point
    match = [(at, megaflow.key[at] & mask, mask) for at, mask in megaflow.mask]
    where = point.recirc_id or (point.state.bridge, point.state.head)
    return UUID(bytes=blake2b(repr((where, match)).encode(), digest_size=16).digest(), version=4)


def megaflow_text(megaflow: Megaflow, words: Words, now: float, *, whole: bool = False) -> str:
    """Format a megaflow as one line of a dump.

    As in Open vSwitch, the counters exclude the packet that caused the miss.
    """
    packets = max(megaflow.settled_packets - 1, 0)
    size, used = (
        (megaflow.settled_bytes - megaflow.first_bytes, f"{now - megaflow.used:.3f}s") if packets else (0, "never")
    )
    match = match_text(megaflow, words, whole=whole)
    # `ovs-flowviz` knows the key `dp`, and fails on others.
    slow = f"dp:slow_path:{megaflow.slow_reason}, " if megaflow.slow_reason else ""
    return f"{match}, packets:{packets}, bytes:{size}, used:{used}, {slow}actions:{actions_text(megaflow, words)}"


def actions_text(megaflow: Megaflow, words: Words) -> str:
    if megaflow.is_slow:
        return "userspace(pid=0,slow_path(action))"
    return datapath_actions(megaflow.actions, megaflow.key, words)


class _MaskPrinter:
    """Formats the keys of the megaflows with one mask. A switch has many megaflows, but few masks."""

    def __init__(self, mask: Terms, whole: bool) -> None:
        self.masks = dict(mask)
        printers = {name: KeyPrinter(name, self.masks, whole=whole) for name in KEYS}
        self._matched = {name: printer for name, printer in printers.items() if printer.parts}

    def keys(self, names: tuple[str, ...], flow: PacketFields) -> list[str]:
        """The texts of those of the keys that the mask matches."""
        return [self._matched[name].text(flow) for name in names if name in self._matched]


@clearable_cache(RECENT_MASKS)
def _printer_of(mask: Terms, whole: bool) -> _MaskPrinter:
    return _MaskPrinter(mask, whole)


def match_text(megaflow: Megaflow, words: Words, *, whole: bool = False) -> str:
    """Format a megaflow's match from its first packet's values and its masks.

    With `whole`, include wildcarded fields too.
    """
    point = megaflow.point
    origin = point.origin
    flow = megaflow.key
    printer = _printer_of(megaflow.mask, whole)

    parts = [f"recirc_id({hexadecimal(point.recirc_id)})"]
    parts += printer.keys(("dp_hash", "skb_priority"), flow)
    if origin is not None and origin.tunnel is not None:
        parts.append(_tunnel(flow, printer.masks, words.ofproto.bridges[point.state.bridge], whole=whole))
    parts.append(f"in_port({NO_PORT if origin is None else words.port(origin)})")
    parts += printer.keys(("skb_mark", "ct_state", "ct_zone", "ct_mark", "ct_label"), flow)
    if flow[slot.CT_NW_PROTO]:
        parts += printer.keys(("ct_tuple4" if flow[slot.ETH_TYPE] == ETH_IPV4 else "ct_tuple6",), flow)

    # Always print `eth`, because Open vSwitch reads a key without it as a packet without an Ethernet header. Only its
    # dummy datapath omits `eth`, so do the same for dummy devices.
    ethernet = printer.keys(("eth",), flow)
    if words.ofproto.underlay is None:
        parts += ethernet or ["eth()"]
    else:
        parts.append("packet_type(ns=0,id=0)")
        parts += ethernet
    parts += _tags_and_payload(flow, printer)
    return ",".join(parts)


def _tags_and_payload(flow: PacketFields, printer: _MaskPrinter) -> list[str]:
    """The keys that follow the Ethernet addresses."""
    keys = ["eth_type(0/0xffff)"] if flow[slot.ETH_TYPE] == ETH_NONE else printer.keys(("eth_type",), flow)
    if labels := labels_of(flow):
        keys.append(_labels(labels, printer.masks))
    keys += printer.keys(payload_keys(flow), flow)
    for at in reversed(TAGS):
        if flow[at]:
            keys = ["eth_type(0x8100)", _tag(flow[at], printer.masks.get(at, 0)), f"encap({','.join(keys)})"]
    return keys


def _join(parts: Iterable[str]) -> str:
    return ",".join(filter(None, parts))


def _tunnel(flow: PacketFields, masks: Mapping[int, int], bridge: Bridge, *, whole: bool) -> str:
    """Format the tunnel match. It always includes the key and the addresses, because they select the tunnel port."""
    shown = [slot.TUN_ID, slot.TUN_SRC, slot.TUN_DST, slot.TUN_IPV6_SRC, slot.TUN_IPV6_DST, slot.TUN_TOS]
    if whole:
        shown.append(slot.TUN_TTL)
    values = {at: flow[at] for at in shown if flow[at] or at == slot.TUN_ID}
    ends = format_key("tunnel", values, dict.fromkeys(values, -1))
    options = "".join(
        option_text(mapping.option_class, mapping.option_type, flow[at].to_bytes(mapping.length, "big"), masks[at])
        for index, mapping in sorted(bridge.tlv.items())
        if (at := slot.TUN_METADATA0 + index) in masks and not flow[at] >> 8 * mapping.length
    )
    return _join([ends[:-1], options and f"geneve({options})", "flags(+key))"])


def _tag(tci: int, mask: int) -> str:
    parts = (
        (name, tci >> shift & full, mask >> shift & full, full)
        for name, shift, full in (("vid", 0, 0xFFF), ("pcp", 13, 7))
    )
    inside = _join(
        f"{name}={value}" + (f"/{bits:#x}" if bits != full else "")
        for name, value, bits, full in parts
        if value or bits
    )
    return f"vlan({inside})"


def _labels(stack: list[int], masks: Mapping[int, int]) -> str:
    entries = [(entry, masks.get(at, 0)) for at, entry in zip(LABELS, stack)]
    is_exact = all(mask == 0xFFFFFFFF for _, mask in entries)
    labels = [label_text(entry, None if is_exact else mask) for entry, mask in entries]
    return f"mpls({_join(labels)})"
