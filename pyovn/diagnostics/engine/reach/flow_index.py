"""An index of one table's flows by the address or port that they require.

A table may have a flow for each of thousands of VMs. Parsing them all is slow, so regular expressions take a key from
the text of each match, and a packet is tested only against the flows that are filed under its own values:

| Match | Keys |
| --- | --- |
| `eth.dst == 02:00:00:00:00:01` | `eth.dst`, exactly 02:00:00:00:00:01 |
| `ip4 && ip4.dst == {10.0.0.0/24, 10.0.1.0/24}` | `ip4.dst`, 10.0.0.0 and 10.0.1.0 under the mask of /24 |
| `ip4.dst == 10.0.0.2 || arp` | None, so every packet is tested against the flow |

Many flows may require one port, as the NAT rules of a gateway port do. They get a second index, by their addresses.

The index only saves time. A match that the expressions do not understand gets no key.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.origins import WideSource
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import Bits, few_numbers, read, whole_origin
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.logical.symbols import SYMBOLS
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac, parse_mac
from pyovn.packet.flow import ETH_IPV6
from pyovn.schemas import sb

_OCTET = r"(?:0|[1-9]\d*)"
_IPV4 = rf"{_OCTET}(?:\.{_OCTET}){{3}}"
_MAC = "(?:[0-9a-f]{2}:){5}[0-9a-f]{2}"
_COMPARISON = re.compile(
    # A comparison begins the match, or follows `&&` or a parenthesis.
    r"(?:^|&& |\()"
    # The field. The look-aheads make sure that its value is of the expected kind.
    r'((?:in|out)port(?= == ")'
    r"|eth\.(?:src|dst)(?= == \w\w:)"
    r"|(?:ip4\.(?:src|dst)|arp\.tpa|reg0)(?= == \{?\d+\.)"
    r"|ip6\.(?:src|dst)|nd\.target|xxreg0)"
    # The value, in one of three groups.
    r' == (?:"([^"]+)"'
    rf"|({_IPV4}|{_MAC})"
    r"|\{?([0-9a-f:./]+(?:, [0-9a-f:./]+)*)\}?)"
    r"(?= &&|\)|$)"
)
"""Matches a comparison that can be indexed. Its groups are the fields of `_Comparison`."""
_FOR_EACH_VM = re.compile(
    rf'outport == "[\w.-]+" && reg0 == ({_IPV4})|arp\.tpa == ({_IPV4}) && [\w.:" =&-]*|eth\.dst == ({_MAC})'
)
"""A shortcut for the most numerous flows. `_FOR_EACH_VM_FIELDS` has the field of each group."""
_FOR_EACH_VM_FIELDS = {1: "reg0", 2: "arp.tpa", 3: "eth.dst"}
_ODD_NAME = re.compile(r'"(?![ ,)}]|$)[^"]*[&()]')
"""Matches a quoted name with characters that could be mistaken for operators."""
_NEGATION = re.compile(r"![\s(]")
_INNERMOST = re.compile(r"\([^()]*\)")
_NAMES = ("inport", "outport", "eth.src", "eth.dst", "ip4.src", "ip4.dst", "arp.tpa", "reg0", "xxreg0")
_FIELDS = {name: SYMBOLS[name].subfield() for name in _NAMES}
_IPV6_FIELDS = {name: SYMBOLS[name].subfield() for name in ("ip6.src", "ip6.dst", "nd.target")}
_FORMATS: dict[int, Callable[[int], str]] = {
    bits: lru_cache(maxsize=1 << 14)(show) for bits, show in ((32, format_ipv4), (48, format_mac), (128, format_ipv6))
}

_EXACT = -1
"""The mask that selects all bits."""
MAX_FOR_A_PORT = 8
"""If more flows than this require one port, they are indexed by address too."""


class _Comparison(NamedTuple):
    """A test `FIELD == VALUE` in a match. Only one of the three forms of the value is not empty."""

    field: str
    port: str
    address: str
    """An IPv4 or MAC address in canonical form."""
    prefixes: str
    """Any other addresses and prefixes, which must be parsed."""


class Key(NamedTuple):
    """The place of a flow in the index."""

    field: str
    mask: int
    value: str
    """A port's name, or an address under the mask, in canonical form."""


_NO_KEY = Key("", _EXACT, "")


def required_part(match: str) -> str:
    """The parts of a match that every matching packet must satisfy: negated and alternative parts in parentheses are
    replaced by `_`. Empty if the match is too unusual for `_COMPARISON`.
    """
    if "\\" in match or "^" in match or "//" in match or "/*" in match or _ODD_NAME.search(match):
        return ""
    while "||" in match or _NEGATION.search(match):
        match, removed = _INNERMOST.subn("_", match)
        if not removed:
            return ""
    return match


@lru_cache(maxsize=1 << 16)
def keys_of(match: str) -> tuple[Key, ...]:
    """The index keys of a match. A matching packet has at least one of them."""
    if (common := _FOR_EACH_VM.fullmatch(match)) and (group := common.lastindex):
        return (Key(_FOR_EACH_VM_FIELDS[group], _EXACT, common[group]),)
    return _keys_among(_comparisons(match))


def address_keys_of(match: str) -> tuple[Key, ...]:
    """Like `keys_of`, as if the match had no conditions on ports."""
    return _keys_among([comparison for comparison in _comparisons(match) if not comparison.port])


def _comparisons(match: str) -> list[_Comparison]:
    return list(map(_Comparison._make, _COMPARISON.findall(required_part(match))))


def _keys_among(comparisons: list[_Comparison]) -> tuple[Key, ...]:
    if not comparisons:
        return (_NO_KEY,)

    # Index ARP flows by `arp.tpa`, which is more selective than their `eth.dst` or `inport`.
    first = comparisons[0]
    if first.field == "arp.tpa" and first.address:
        return (Key(first.field, _EXACT, first.address),)
    # The flows for the DHCP replies to a switch's VMs all have the same source addresses.
    if first.field == "outport" and any(each.field == "eth.src" for each in comparisons):
        return (Key(first.field, _EXACT, first.port),)
    for field, port, address, _ in reversed(comparisons):
        if port or (address and field in _FIELDS and field != "xxreg0"):
            return (Key(field, _EXACT, port or address),)
    last = comparisons[-1]
    return _keys_of_prefixes(last.field, last.prefixes)


@lru_cache(maxsize=1 << 10)
def _keys_of_prefixes(field: str, prefixes: str) -> tuple[Key, ...]:
    ipv6 = field == "xxreg0" or field in _IPV6_FIELDS
    format_address = _FORMATS[128 if ipv6 else 32]
    keys = []
    for word in prefixes.split(", "):
        prefix = parse_address(word)
        if prefix is None or prefix.ipv6 != ipv6:
            return (_NO_KEY,)
        keys.append(Key(field, prefix.mask, format_address(prefix.ip & prefix.mask)))
    return tuple(keys)


class FlowIndex:
    """The flows of one table by UUID, with an index by the address or port that each flow requires."""

    __slots__ = ("_by_address", "_filed", "_keys_of", "_sorted", "flows", "top")

    def __init__(self, flows: dict[str, sb.LogicalFlow], keys: Callable[[str], tuple[Key, ...]] = keys_of) -> None:
        self.flows = flows
        self._keys_of = keys
        self.top = -1
        """The highest priority among the indexed flows."""
        self._filed: dict[tuple[str, int], dict[str, list[sb.LogicalFlow]]] = {}
        """The flows by field and mask, then by value. It is built on first use."""
        self._sorted: dict[tuple[str, int], list[tuple[int, str]]] = {}
        """The index's values as sorted numbers, for look-ups by range."""
        self._by_address: dict[tuple[str, str], FlowIndex] = {}
        """The second indexes, by field and port name."""

    def put(self, uuid: str, flow: sb.LogicalFlow | None) -> None:
        """Add, replace or remove a flow."""
        old = self.flows.pop(uuid, None)
        self._sorted.clear()
        self._by_address.clear()
        if old and self._filed:
            for field, mask, value in self._keys_of(old.match):
                by_value = self._filed[field, mask]
                by_value[value] = [other for other in by_value[value] if other is not old]
        if flow is not None:
            self.flows[uuid] = flow
            if self._filed:
                self._file([flow])

    def _file(self, flows: Iterable[sb.LogicalFlow]) -> None:
        for flow in flows:
            for field, mask, value in self._keys_of(flow.match):
                self._filed.setdefault((field, mask), {}).setdefault(value, []).append(flow)
                if field and flow.priority > self.top:
                    self.top = flow.priority

    def unkeyed(self) -> list[sb.LogicalFlow]:
        """The flows that have no index key."""
        if not self._filed:
            self._file(self.flows.values())
        field, mask, value = _NO_KEY
        return self._filed.get((field, mask), {}).get(value, [])

    def candidates(self, fields: list[Bits], boxes: list[Box], name_of: Callable[[int], str]) -> list[sb.LogicalFlow]:
        """The indexed flows that some of these packets may match. `name_of` returns the name of a port number."""
        matching: list[sb.LogicalFlow] = []
        for (field, mask), buckets in self._filed.items():
            if not field or (field in _IPV6_FIELDS and fields[slot.ETH_TYPE] != ETH_IPV6):
                continue
            source = _FIELDS.get(field) or _IPV6_FIELDS[field]
            value = read(fields, source)
            origin = whole_origin(value) if value else None
            if isinstance(origin, WideSource):
                # A spoofing sender chooses the address, so the packets have ranges of values.
                distinct = {}
                for key in self._within(field, mask, origin, boxes):
                    for flow in buckets[key]:
                        distinct[id(flow)] = flow
                matching += distinct.values()
                continue
            numbers = few_numbers(value, boxes, 2 * len(buckets))
            if numbers is None:
                # Looking up so many values would take longer than trying all flows.
                for flows in buckets.values():
                    matching += flows
                continue
            is_port = field.endswith("port")
            show = name_of if is_port else _FORMATS[source.bits]
            for key in map(show, {number & mask for number in numbers}):
                flows = buckets.get(key, [])
                if is_port and len(flows) > MAX_FOR_A_PORT:
                    by_address = self._second_index(field, key)
                    flows = by_address.unkeyed() + by_address.candidates(fields, boxes, name_of)
                matching += flows
        return matching

    def _second_index(self, field: str, port: str) -> FlowIndex:
        if (field, port) not in self._by_address:
            flows: dict[str, sb.LogicalFlow] = {flow.uuid: flow for flow in self._filed[field, _EXACT][port]}
            self._by_address[field, port] = FlowIndex(flows, address_keys_of)
        return self._by_address[field, port]

    def _within(self, field: str, mask: int, origin: WideSource, boxes: list[Box]) -> Iterator[str]:
        """The indexed values that a field has in at least one of the packets."""
        if (field, mask) not in self._sorted:
            self._sorted[field, mask] = sorted((_number(key), key) for key in self._filed[field, mask])
        keys = self._sorted[field, mask]
        for first, last in {each for box in boxes for each in box[origin.dimension].ranges()}:
            start = bisect_left(keys, (first & mask,))
            end = bisect_left(keys, (last + 1,))
            for _, key in keys[start:end]:
                yield key


def _number(key: str) -> int:
    address = parse_address(key)
    return address.ip if address else parse_mac(key) or 0
