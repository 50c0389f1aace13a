"""Prints and parses matches and packets in the syntax of `ovs-ofctl dump-flows`:
`udp,reg14=0x1,metadata=0x1,tp_src=68`.
"""

from __future__ import annotations

from pyovn.openflow.fields import FIELDS, Format, parse_subfield
from pyovn.openflow.match import ETH_ARP, ETH_IPV4, ETH_IPV6, ETH_RARP, Match, ask_field, from_slots, is_tracked
from pyovn.openflow.ports import format_port
from pyovn.openflow.text.tokens import integer, require, split_list, split_pair
from pyovn.openflow.text.value_text import (
    VALUE_PRINTERS,
    masked_decimal,
    masked_hex,
    parse_bits,
    parse_value,
)
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from pyovn.openflow.fields import Field
    from pyovn.openflow.ports import Names
    from pyovn.packet.flow import PacketFields

    ValuePrinter = Callable[[int, int, int], str]

DEFAULT_PRIORITY = 0x8000

PROTOCOLS: dict[str, tuple[int, int | None]] = {
    "ip": (ETH_IPV4, None), "ipv4": (ETH_IPV4, None), "ip4": (ETH_IPV4, None), "icmp": (ETH_IPV4, 1),
    "tcp": (ETH_IPV4, 6), "udp": (ETH_IPV4, 17), "sctp": (ETH_IPV4, 132), "ipv6": (ETH_IPV6, None),
    "ip6": (ETH_IPV6, None), "icmp6": (ETH_IPV6, 58), "tcp6": (ETH_IPV6, 6), "udp6": (ETH_IPV6, 17),
    "sctp6": (ETH_IPV6, 132), "arp": (ETH_ARP, None), "rarp": (ETH_RARP, None), "mpls": (0x8847, None),
    "mplsm": (0x8848, None),
}  # fmt: skip
"""Abbreviations for packet types: Ethernet type and IP protocol."""
_WORDS = {kind: word for word, kind in reversed(PROTOCOLS.items())}

_ORDER = (
    " pkt_mark recirc_id dp_hash conj_id skb_priority actset_output ct_state ct_zone ct_mark ct_label ct_nw_src "
    "ct_ipv6_src ct_nw_dst ct_ipv6_dst ct_nw_proto ct_tp_src ct_tp_dst packet_type PROTOCOL reg tun_id tun_src tun_dst "
    "tun_ipv6_src tun_ipv6_dst tun_gbp_id tun_gbp_flags tun_tos tun_ttl tun_flags tun_metadata metadata in_port "
    "vlan_tci dl_src dl_dst dl_type ipv6_src ipv6_dst ipv6_label arp_spa arp_tpa nw_src nw_dst arp_op nw_proto arp_sha "
    "arp_tha nw_tos nw_ecn nw_ttl mpls_label mpls_tc mpls_ttl mpls_bos mpls_lse nw_frag icmp_type icmp_code tp_src "
    "tp_dst nd_target nd_sll nd_tll nd_reserved nd_options_type tcp_flags "
)
"""The names of the match fields, in the order in which they are printed."""
_LABELS = {
    "eth_src": "dl_src", "eth_dst": "dl_dst", "eth_type": "dl_type", "ip_src": "nw_src", "ip_dst": "nw_dst",
    "ip_dscp": "nw_tos", "ip_frag": "nw_frag", "icmpv6_type": "icmp_type", "icmpv6_code": "icmp_code",
    "in_port_oxm": "in_port",
    **{f"{protocol}_{end}": f"tp_{end}" for protocol in ("tcp", "udp", "sctp") for end in ("src", "dst")},
}  # fmt: skip
_PRINTERS: dict[str, ValuePrinter] = {
    "recirc_id": masked_hex,
    "ct_zone": masked_decimal,
    "tun_tos": lambda value, mask, full: f"{value:x}",
    "eth_type": lambda value, mask, full: f"{value:#06x}",
    "ipv6_label": lambda value, mask, full: f"{value:#07x}" if mask == 0xFFFFF else f"{value:#07x}/{mask:#07x}",
    "ip_dscp": lambda value, mask, full: str(value << 2),
    **dict.fromkeys(
        ("nw_proto", "arp_op", "nw_ttl", "nw_ecn", "tun_ttl", "mpls_label", "mpls_tc", "mpls_ttl"),
        lambda value, mask, full: str(value),
    ),
}
"""The printers for fields whose format in a match differs from their format in an action."""
_INNER = {slot.MPLS_LSE1: "mpls_lse1", slot.MPLS_LSE2: "mpls_lse2"}
"""The printed names of the second and third MPLS labels. These have slots in `PacketFields`, but no `Field`."""
_styles: dict[Field, tuple[int, str, ValuePrinter | None]] = {}


def _rank(label: str, at: int = 0) -> int:
    return _ORDER.index(f" {label.rstrip('0123456789')} ") << 8 | at


def condition_style(field: Field) -> tuple[int, str, ValuePrinter | None]:
    """How to print a condition on `field`: (sort key for the printing order, `name=`, value printer).

    The printer is None for port numbers.
    """
    if field not in _styles:
        label = _LABELS.get(field.name, field.name)
        _styles[field] = (
            _rank(label, field.slot),
            f"{label}=",
            _PRINTERS.get(field.name) or VALUE_PRINTERS.get(field.format),
        )
    return _styles[field]


def _condition(field: Field, value: int, mask: int, names: Names) -> tuple[int, str]:
    rank, label, show = condition_style(field)
    return rank, label + (show(value, mask, field.full) if show else format_port(value, names))


def format_conditions(match: Match, names: Names) -> list[tuple[int, str]]:
    """Format all conditions of a match as (sort key, text), unsorted."""
    asked = {at: (value, mask) for at, value, mask in match.terms}
    eth_type = asked.get(slot.ETH_TYPE, (0, 0))[0]
    protocol = asked.get(slot.NW_PROTO, (None, 0))[0]
    conditions = []
    printed = [slot.VLAN_TCI]
    if word := _WORDS.get((eth_type, protocol)) or _WORDS.get((eth_type, None)):
        conditions.append((_rank("PROTOCOL"), word))
        printed += [slot.ETH_TYPE, slot.NW_PROTO] if PROTOCOLS[word][1] else [slot.ETH_TYPE]
    if asked.get(slot.PACKET_TYPE, (1, 0))[0] == 0:
        conditions.append((_rank("packet_type"), "eth"))
        printed.append(slot.PACKET_TYPE)
    if slot.VLAN_TCI in asked:
        tags = (_vlan(*asked[at], suffix) for at, suffix in ((slot.VLAN_TCI, ""), (slot.VLAN_TCI1, "1")) if at in asked)
        conditions.append((_rank("vlan_tci"), ",".join(tags)))
    conditions += [
        (_rank(name, at), f"{name}={masked_decimal(*asked[at], 0xFFFFFFFF)}")
        for at, name in _INNER.items()
        if at in asked
    ]
    return conditions + [
        _condition(field, value, mask, names) for field, (value, mask) in match.items() if field.slot not in printed
    ]


def _vlan(value: int, mask: int, suffix: str) -> str:
    """Format a VLAN match as `dl_vlan` and `dl_vlan_pcp` if it requires a tag and has no partial masks, otherwise as
    `vlan_tci`.
    """
    vid = mask & 0xFFF
    pcp = mask & 0xE000
    if value & mask & slot.VLAN_PRESENT and vid in (0, 0xFFF) and pcp in (0, 0xE000) and vid | pcp:
        parts = (f"dl_vlan{suffix}={value & 0xFFF}" if vid else "", f"dl_vlan_pcp{suffix}={value >> 13}" if pcp else "")
        return ",".join(filter(None, parts))
    return f"vlan_tci{suffix}={value:#06x}" + ("" if mask == 0xFFFF else f"/{mask:#06x}")


def format_match(match: Match, priority: int = DEFAULT_PRIORITY, names: Names = None) -> str:
    """The match as `ovs-ofctl` prints it, with the priority unless it is the default; empty if it matches
    everything.
    """
    parts = [f"priority={priority}"] if priority != DEFAULT_PRIORITY else []
    return ",".join(parts + [text for _, text in sorted(format_conditions(match, names))])


_CT_PORTS = (slot.CT_NW_PROTO, slot.CT_TP_SRC, slot.CT_TP_DST)
_ORIGINAL = {
    ETH_IPV4: (slot.CT_NW_SRC, slot.CT_NW_DST, *_CT_PORTS),
    ETH_IPV6: (slot.CT_IPV6_SRC, slot.CT_IPV6_DST, *_CT_PORTS),
}
"""The slots that hold a connection's original 5-tuple, keyed by Ethernet type."""
_TUNNEL = range(slot.TUN_SRC, slot.TUN_GBP_FLAGS + 1)
_WIDTHS = {slot.VLAN_TCI: 0xFFFF, slot.VLAN_TCI1: 0xFFFF, slot.MPLS_LSE1: 0xFFFFFFFF, slot.MPLS_LSE2: 0xFFFFFFFF}


def format_flow(flow: PacketFields, names: Names = None) -> str:
    """Format a packet: all header fields of its protocols, and any other fields that are nonzero."""
    shown = {at for at, value in enumerate(flow) if value and not slot.NW_SRC <= at < slot.REG0}
    original = set(_ORIGINAL.get(flow[slot.ETH_TYPE], ()))
    shown = shown | original if is_tracked(flow[slot.CT_STATE]) and flow[slot.CT_NW_PROTO] else shown - original
    shown.update(_headers(flow), _TUNNEL if flow[slot.TUN_DST] or flow[slot.TUN_IPV6_DST] else ())
    if flow[slot.RECIRC_ID]:
        shown.add(slot.PACKET_TYPE)
    return format_match(Match(tuple((at, flow[at], _WIDTHS.get(at, -1)) for at in shown)), names=names)


def _headers(flow: PacketFields) -> Iterator[int]:
    """Yield the slots of the header fields that this packet's protocols have."""
    eth_type = flow[slot.ETH_TYPE]
    protocol = flow[slot.NW_PROTO]
    yield from (
        slot.VLAN_TCI,
        slot.ETH_SRC,
        slot.ETH_DST,
        slot.ETH_TYPE,
        *([slot.VLAN_TCI1] if flow[slot.VLAN_TCI] else []),
    )
    if eth_type in (ETH_ARP, ETH_RARP):
        yield from (slot.NW_SRC, slot.NW_DST, slot.NW_PROTO, slot.ARP_SHA, slot.ARP_THA)
    elif eth_type in (0x8847, 0x8848):
        bottom = next((at for at in (slot.MPLS_LSE, slot.MPLS_LSE1) if flow[at] & 0x100), slot.MPLS_LSE2)
        yield from range(slot.MPLS_LSE, bottom + 1)
    elif eth_type in (ETH_IPV4, ETH_IPV6):
        yield from (
            (slot.NW_SRC, slot.NW_DST) if eth_type == ETH_IPV4 else (slot.IPV6_SRC, slot.IPV6_DST, slot.IPV6_LABEL)
        )
        yield from (slot.NW_PROTO, slot.NW_TOS, slot.NW_TTL, slot.NW_FRAG)
        if protocol in (1, 2, 6, 17, 58, 132) and not flow[slot.NW_FRAG] & slot.FRAG_LATER:
            yield from (slot.TP_SRC, slot.TP_DST, *([slot.TCP_FLAGS] if protocol == 6 else []))
        if (eth_type, protocol, flow[slot.TP_DST]) == (ETH_IPV6, 58, 0) and flow[slot.TP_SRC] in (135, 136):
            yield from (slot.ND_TARGET, slot.ARP_SHA, slot.ARP_THA)


def add_condition(slots: dict[int, tuple[int, int]], key: str, text: str, names: Names) -> bool:
    """Parse the condition `key=text` into `slots`, which maps each slot to (value, mask).

    Returns False if `key` is neither a protocol nor a field.
    """
    if key in PROTOCOLS:
        eth_type, protocol = PROTOCOLS[key]
        slots[slot.ETH_TYPE] = (eth_type, 0xFFFF)
        if protocol:
            slots[slot.NW_PROTO] = (protocol, 0xFF)
    elif "[" in key:
        bits = parse_subfield(key)
        ask_field(slots, bits.field, parse_bits(bits, text, key) << bits.offset, bits.mask)
    elif key not in FIELDS:
        return key == "eth"
    elif key == "dl_vlan" and integer(text) == 0xFFFF:
        # As in OpenFlow 1.0, dl_vlan=0xffff matches packets without a VLAN tag.
        slots[slot.VLAN_TCI] = (0, 0xFFFF)
    elif text != "*":
        if not text:
            raise ValueError(f"field {key} missing value")
        field = FIELDS[key]
        value, mask = parse_value(field, text, names)
        if field.slot in slots or field.parts > 1:
            _forget_field(slots, field)
        if field.name == "vlan_vid" and "/" in text:
            field = FIELDS["vlan_tci"]
            mask = mask & 0x1FFF
        ask_field(slots, field, value, 0xFFFF if field.format is Format.PORT else mask)
    return True


def _forget_field(slots: dict[int, tuple[int, int]], field: Field) -> None:
    """Remove earlier conditions on a field, because a later condition overrides them."""
    whole: dict[int, tuple[int, int]] = {}
    ask_field(whole, field, 0, field.full)
    for at in whole.keys() & slots.keys():
        value, mask = slots[at]
        kept = ~whole[at][1]
        slots[at] = (value & kept, mask & kept)


def parse_match(text: str, names: Names = None) -> Match:
    """Parse a match: protocol names and `field=value[/mask]`, separated by commas or spaces.

    Raises ValueError, which names the invalid part.
    """
    slots: dict[int, tuple[int, int]] = {}
    for _, part in split_list(text):
        key, value = split_pair(part)
        require(add_condition(slots, key, value, names), f"{part}: unknown field {key}")
    return from_slots(slots)
