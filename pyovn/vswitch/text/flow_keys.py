"""Prints and parses flow keys in Open vSwitch's datapath syntax:
`in_port(1),eth(src=…,dst=…),eth_type(0x0800),ipv4(…)`.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from pyovn.openflow.text.value_text import (
    CT_STATES,
    TCP_FLAGS,
    hexadecimal,
    masked_flags,
    masked_hex,
    parse_ipv4,
    parse_ipv6,
    parse_mac,
)
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac
from pyovn.packet.flow import (
    ETH_ARP,
    ETH_IPV4,
    ETH_IPV6,
    ETH_NONE,
    ETH_RARP,
    ETH_VLAN,
    ICMP,
    ICMPV6,
    LABELS,
    SCTP,
    TCP,
    UDP,
    PacketFields,
)


class Form(NamedTuple):
    """How a value is printed and parsed; a mask that is not full follows after a slash."""

    write: Callable[[int], str]
    read: Callable[[str], int]
    write_mask: Callable[[int], str] = hexadecimal


class Part(NamedTuple):
    """One value of a flow key attribute, such as `src` of `ipv4(…)`: its name, and its bits in the packet
    field `at`.
    """

    name: str
    at: int
    bits: int
    form: Form
    shift: int = 0


def _number(text: str) -> int:
    return int(text, 0) if text[:1].isdecimal() and not re.fullmatch(r"0\d+", text) else int(text)


_FRAGMENTS = {"no": 0, "first": slot.FRAG_ANY, "later": slot.FRAG_ANY | slot.FRAG_LATER}
_FRAGMENT_NAMES = {value: name for name, value in _FRAGMENTS.items()}


def _fragment(text: str) -> int:
    if text not in _FRAGMENTS:
        raise ValueError(f"{text}: unknown fragment type")
    return _FRAGMENTS[text]


DECIMAL = Form(str, _number)
HEXADECIMAL = Form(hexadecimal, _number, hexadecimal)
TYPE = Form(lambda value: f"0x{value:04x}", _number, lambda mask: f"0x{mask:04x}")
MAC = Form(format_mac, parse_mac, format_mac)
IPV4 = Form(format_ipv4, parse_ipv4, format_ipv4)
IPV6 = Form(format_ipv6, parse_ipv6, format_ipv6)
PRESENT = Form(lambda value: "" if value else "0", _number)
"""The form of a flag that is printed only if it is 0."""
FRAGMENT = Form(lambda value: _FRAGMENT_NAMES.get(value, str(value)), _fragment)

_PORTS = (Part("src", slot.TP_SRC, 16, DECIMAL), Part("dst", slot.TP_DST, 16, DECIMAL))
_KIND = (Part("type", slot.TP_SRC, 8, DECIMAL), Part("code", slot.TP_DST, 8, DECIMAL))

KEYS: dict[str, tuple[Part, ...]] = {
    "recirc_id": (Part("", slot.RECIRC_ID, 32, HEXADECIMAL),),
    "dp_hash": (Part("", slot.DP_HASH, 32, HEXADECIMAL),),
    "skb_priority": (Part("", slot.SKB_PRIORITY, 32, HEXADECIMAL),),
    "skb_mark": (Part("", slot.PKT_MARK, 32, HEXADECIMAL),),
    "ct_state": (Part("", slot.CT_STATE, 32, HEXADECIMAL),),
    "ct_zone": (Part("", slot.CT_ZONE, 16, HEXADECIMAL),),
    "ct_mark": (Part("", slot.CT_MARK, 32, HEXADECIMAL),),
    "ct_label": (Part("", slot.CT_LABEL, 128, HEXADECIMAL),),
    "ct_tuple4": (
        Part("src", slot.CT_NW_SRC, 32, IPV4),
        Part("dst", slot.CT_NW_DST, 32, IPV4),
        Part("proto", slot.CT_NW_PROTO, 8, DECIMAL),
        Part("tp_src", slot.CT_TP_SRC, 16, DECIMAL),
        Part("tp_dst", slot.CT_TP_DST, 16, DECIMAL),
    ),
    "ct_tuple6": (
        Part("src", slot.CT_IPV6_SRC, 128, IPV6),
        Part("dst", slot.CT_IPV6_DST, 128, IPV6),
        Part("proto", slot.CT_NW_PROTO, 8, DECIMAL),
        Part("src_port", slot.CT_TP_SRC, 16, DECIMAL),
        Part("dst_port", slot.CT_TP_DST, 16, DECIMAL),
    ),
    "tunnel": (
        Part("tun_id", slot.TUN_ID, 64, Form(hex, _number)),
        Part("src", slot.TUN_SRC, 32, IPV4),
        Part("dst", slot.TUN_DST, 32, IPV4),
        Part("ipv6_src", slot.TUN_IPV6_SRC, 128, IPV6),
        Part("ipv6_dst", slot.TUN_IPV6_DST, 128, IPV6),
        Part("tos", slot.TUN_TOS, 8, HEXADECIMAL),
        Part("ttl", slot.TUN_TTL, 8, DECIMAL),
    ),
    "flags": (Part("", slot.TUN_FLAGS, 16, HEXADECIMAL),),
    "in_port": (Part("", slot.IN_PORT, 32, DECIMAL),),
    "eth": (Part("src", slot.ETH_SRC, 48, MAC), Part("dst", slot.ETH_DST, 48, MAC)),
    "vlan": (
        Part("vid", slot.VLAN_TCI, 12, DECIMAL),
        Part("pcp", slot.VLAN_TCI, 3, DECIMAL, 13),
        Part("cfi", slot.VLAN_TCI, 1, PRESENT, 12),
    ),
    "eth_type": (Part("", slot.ETH_TYPE, 16, TYPE),),
    "mpls": (
        Part("label", slot.MPLS_LSE, 20, DECIMAL, 12),
        Part("tc", slot.MPLS_LSE, 3, DECIMAL, 9),
        Part("ttl", slot.MPLS_LSE, 8, DECIMAL),
        Part("bos", slot.MPLS_LSE, 1, DECIMAL, 8),
    ),
    "ipv4": (
        Part("src", slot.NW_SRC, 32, IPV4),
        Part("dst", slot.NW_DST, 32, IPV4),
        Part("proto", slot.NW_PROTO, 8, DECIMAL),
        Part("tos", slot.NW_TOS, 8, HEXADECIMAL),
        Part("ttl", slot.NW_TTL, 8, DECIMAL),
        Part("frag", slot.NW_FRAG, 2, FRAGMENT),
    ),
    "ipv6": (
        Part("src", slot.IPV6_SRC, 128, IPV6),
        Part("dst", slot.IPV6_DST, 128, IPV6),
        Part("label", slot.IPV6_LABEL, 20, HEXADECIMAL),
        Part("proto", slot.NW_PROTO, 8, DECIMAL),
        Part("tclass", slot.NW_TOS, 8, HEXADECIMAL),
        Part("hlimit", slot.NW_TTL, 8, DECIMAL),
        Part("frag", slot.NW_FRAG, 2, FRAGMENT),
    ),
    "tcp": _PORTS,
    "udp": _PORTS,
    "sctp": _PORTS,
    "tcp_flags": (Part("", slot.TCP_FLAGS, 12, HEXADECIMAL),),
    "icmp": _KIND,
    "icmpv6": _KIND,
    "arp": (
        Part("sip", slot.NW_SRC, 32, IPV4),
        Part("tip", slot.NW_DST, 32, IPV4),
        Part("op", slot.NW_PROTO, 8, DECIMAL),
        Part("sha", slot.ARP_SHA, 48, MAC),
        Part("tha", slot.ARP_THA, 48, MAC),
    ),
    "nd": (
        Part("target", slot.ND_TARGET, 128, IPV6),
        Part("sll", slot.ARP_SHA, 48, MAC),
        Part("tll", slot.ARP_THA, 48, MAC),
    ),
}
"""The keys in printing order, each with its values."""

TUNNEL_KEY = 8
"""The tunnel flag that marks the presence of a key."""

_FLAGS = {"ct_state": CT_STATES, "tcp_flags": TCP_FLAGS, "flags": {1: "oam", 2: "df", 4: "csum", TUNNEL_KEY: "key"}}
_IGNORED = frozenset(("packet_type", "ufid", "pmd", "key32", "nd_ext"))
_IMPLIED_TYPES = {"ipv4": ETH_IPV4, "ipv6": ETH_IPV6, "arp": ETH_ARP}


class FlowKey(NamedTuple):
    """A parsed flow key: values and masks, keyed by index in `PacketFields`.

    Values keep the bits outside their masks.
    """

    values: dict[int, int]
    masks: dict[int, int]
    options: list[tuple[int, int, bytes]]
    """Geneve options as (class, type, data)."""

    def flow(self, vlan_limit: int = 2) -> PacketFields:
        """The fields of a packet with these values, if `vlan_limit` VLAN tags are parsed."""
        values = {slot.ETH_TYPE: ETH_NONE, **self.values}
        if vlan_limit == 1 and values.get(slot.VLAN_TCI1):
            values = {at: value for at, value in values.items() if at <= slot.VLAN_TCI} | {slot.ETH_TYPE: ETH_VLAN}
        return [values.get(at, 0) for at in range(slot.SLOTS)]


def parse_flow_key(text: str, ports: Mapping[str, int] | None = None) -> FlowKey:
    """Parse a flow key, or a whole line of `dpctl/dump-flows`.

    `ports` maps port names to numbers. Raises `ValueError`, naming the invalid part.
    """
    parsed = FlowKey({}, {}, [])
    _read(re.split(r",\s*(?:packets|actions):", text)[0], parsed, ports or {})
    return parsed


def _read(text: str, parsed: FlowKey, ports: Mapping[str, int], depth: int = 0) -> None:
    """Parse keys into `parsed`. `depth` is the number of enclosing VLAN tags."""
    for name, inside in _keys(text):
        if name in ("encap", "vlan") and depth > 1:
            raise ValueError("more than 2 VLAN tags")
        if name in _IMPLIED_TYPES:
            parsed.values.setdefault(slot.ETH_TYPE, _IMPLIED_TYPES[name])
        if name == "encap":
            _read(inside, parsed, ports, depth + 1)
        elif name == "vlan":
            _read_parts(name, f"cfi=1,{inside}", parsed, depth)
        elif name == "mpls":
            for place, entry in zip(range(len(LABELS)), re.split(r",(?=label=)", inside)):
                _read_parts(name, entry, parsed, place)
        elif name in _FLAGS:
            _put(parsed, KEYS[name][0], *_parse_flags(inside, _FLAGS[name]))
        elif name == "in_port" and inside.strip('"') in ports:
            _put(parsed, KEYS[name][0], ports[inside.strip('"')], 0xFFFFFFFF)
        elif name in KEYS:
            _read_parts(name, inside, parsed)
        elif name not in _IGNORED:
            raise ValueError(f"{name}({inside}): unknown flow key")


def _read_parts(name: str, text: str, parsed: FlowKey, place: int = 0) -> None:
    """Parse the values of one key. `place` is the index of the VLAN tag or MPLS label."""
    parts = {part.name: part._replace(at=part.at + place) for part in KEYS[name]}
    for word in split_outside(text):
        label, equals, value = word.partition("=")
        part = parts.get(label if equals else "")
        if part is not None:
            written, slash, mask = (value if equals else word).partition("/")
            _put(parsed, part, part.form.read(written), part.form.read(mask) if slash else (1 << part.bits) - 1)
        elif name == "tunnel" and word.startswith("flags("):
            _read(word, parsed, {})
        elif name == "tunnel" and word.startswith("geneve("):
            parsed.options.extend(map(_option, re.findall(r"\{(.*?)\}", word)))
        elif name != "tunnel" or not word.startswith(("tp_src=", "tp_dst=", "erspan(", "vxlan(")):
            raise ValueError(f"{name}({text}): unknown value {word}")


def _option(text: str) -> tuple[int, int, bytes]:
    found = re.fullmatch(r"class=(\w+),type=(\w+),len=(\d{1,3})(?:,(\w+))?", re.sub(r"/\w+", "", text))
    if found is None or _number(found[4] or "0") >> 8 * int(found[3]):
        raise ValueError(f"{{{text}}}: invalid Geneve option")
    return _number(found[1]), _number(found[2]), _number(found[4] or "0").to_bytes(int(found[3]), "big")


def option_text(option_class: int, option_type: int, data: bytes, mask: int = -1) -> str:
    """Format a Geneve option as `{class=…,type=…,len=…,VALUE}`."""
    full = (1 << 8 * len(data)) - 1
    value = f",{masked_hex(int.from_bytes(data, 'big'), mask & full, full)}" if mask & full else ""
    return f"{{class={hexadecimal(option_class)},type={hexadecimal(option_type)},len={len(data)}{value}}}"


def _put(found: FlowKey, part: Part, value: int, mask: int) -> None:
    if (value | mask) >> part.bits:
        raise ValueError(f"{max(value, mask):#x}: too large for {part.bits} bits")
    own = ((1 << part.bits) - 1) << part.shift
    found.values[part.at] = found.values.get(part.at, 0) & ~own | value << part.shift
    found.masks[part.at] = found.masks.get(part.at, 0) | mask << part.shift


def _parse_flags(text: str, names: Mapping[int, str]) -> tuple[int, int]:
    """`+new-est` (value and mask), `syn|ack` (full mask), or a number with or without a mask."""
    bits = {name: bit for bit, name in names.items()}
    if text[:1].isdecimal():
        value, _, mask = text.partition("/")
        return _number(value), _number(mask) if mask else sum(names)
    signed = re.findall(r"([+-])([a-z]+)", text)
    words = [word for _, word in signed] or re.findall(r"[^|,]+", text)
    unknown = next((word for word in words if word not in bits), None)
    if unknown is not None:
        raise ValueError(f"{unknown}: unknown flag")
    if not signed:
        return sum(bits[word] for word in set(words)), sum(names)
    return sum(bits[word] for sign, word in signed if sign == "+"), sum(bits[word] for word in set(words))


def _keys(text: str) -> Iterator[tuple[str, str]]:
    """Split a flow key into (name, text in parentheses) pairs."""
    for word in split_outside(text):
        name, bracket, inside = word.partition("(")
        if not bracket or not inside.endswith(")"):
            if word.startswith(("ufid:", "mega_ufid:")):
                continue
            raise ValueError(f"syntax error at {text[max(0, text.find(word)) :]}")
        yield name.strip(), inside[:-1]


def split_outside(text: str) -> Iterator[str]:
    """Split at commas and spaces outside parentheses."""
    depth = 0
    word = ""
    for letter in text:
        depth += (letter == "(") - (letter == ")")
        if depth == 0 and letter in ", \n":
            if word:
                yield word
            word = ""
        elif letter not in " \n":
            word += letter
    if depth:
        raise ValueError(f"{text}: brackets do not match")
    if word:
        yield word


class _PartPrinter:
    """Formats one value of a key, for one mask."""

    def __init__(self, part: Part, mask: int, flags: Mapping[int, str] | None) -> None:
        self.at = part.at
        self._shift = part.shift
        self._full = (1 << part.bits) - 1
        self._mask = mask
        self._flags = flags
        self._write = part.form.write
        self._label = f"{part.name}=" if part.name else ""
        has_mask = mask != self._full and part.form is not FRAGMENT
        self._mask_text = f"/{part.form.write_mask(mask)}" if has_mask else ""

    def text(self, field: int) -> str:
        value = field >> self._shift & self._full
        if self._flags is not None:
            return masked_flags(value, self._mask, self._flags, self._full)
        text = self._write(value) + self._mask_text
        return self._label + text if text else ""


class KeyPrinter:
    """Formats one key for all flows with the same masks: its matched values, or with `whole` all values."""

    def __init__(self, name: str, masks: Mapping[int, int], *, whole: bool = False) -> None:
        self._name = name
        flags = None if whole and name == "ct_state" else _FLAGS.get(name)
        self.parts: list[_PartPrinter] = []
        for part in KEYS[name]:
            mask = masks.get(part.at, 0) >> part.shift & (1 << part.bits) - 1
            if mask or whole:
                self.parts.append(_PartPrinter(part, mask, flags))

    def text(self, values: PacketFields | Mapping[int, int]) -> str:
        """Empty if nothing is matched."""
        inside = ""
        for part in self.parts:
            text = part.text(values[part.at])
            if text:
                inside = f"{inside},{text}" if inside else text
        return f"{self._name}({inside})" if inside else ""


_SLOTS = {name: [part.at for part in parts] for name, parts in KEYS.items()}


def format_key(name: str, values: Mapping[int, int], masks: Mapping[int, int]) -> str:
    """Format one key with its matched values. Empty if nothing is matched."""
    if masks.keys().isdisjoint(_SLOTS[name]):
        return ""
    return KeyPrinter(name, masks).text(defaultdict(int, values))


_TRANSPORT = {TCP: ("tcp", "tcp_flags"), UDP: ("udp",), SCTP: ("sctp",), ICMP: ("icmp",), ICMPV6: ("icmpv6",)}


def payload_keys(flow: PacketFields) -> tuple[str, ...]:
    """The keys for the headers of a packet from the network layer on."""
    kind = flow[slot.ETH_TYPE]
    protocol = flow[slot.NW_PROTO]
    if kind not in (ETH_IPV4, ETH_IPV6):
        return ("arp",) if kind in (ETH_ARP, ETH_RARP) else ()
    transport = () if flow[slot.NW_FRAG] & slot.FRAG_LATER else _TRANSPORT.get(protocol, ())
    is_discovery = protocol == ICMPV6 and flow[slot.TP_SRC] in (135, 136)
    return ("ipv4" if kind == ETH_IPV4 else "ipv6", *transport, *(["nd"] if is_discovery else []))


def label_text(entry: int, mask: int | None = None) -> str:
    """Format an MPLS label stack entry, with an optional mask."""
    out = []
    for part in KEYS["mpls"]:
        full = (1 << part.bits) - 1
        text = f"{part.name}={entry >> part.shift & full}"
        if mask is not None:
            part_mask = mask >> part.shift & full
            text += f"/{part_mask:#x}" if part.bits > 3 else f"/{part_mask:x}"
        out.append(text)
    return ",".join(out)
