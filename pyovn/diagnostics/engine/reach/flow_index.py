"""An index of one table's flows by the address or port that they require.

Flows that the index excludes are never parsed.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache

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
    r'(?:^|&& |\()((?:in|out)port(?= == ")|eth\.(?:src|dst)(?= == \w\w:)|(?:ip4\.(?:src|dst)|arp\.tpa|reg0)(?= == '
    r"\{?\d+\.)"
    r"|ip6\.(?:src|dst)|nd\.target|xxreg0)"
    rf' == (?:"([^"]+)"|({_IPV4}|{_MAC})|\{{?([0-9a-f:./]+(?:, [0-9a-f:./]+)*)\}}?)'
    r"(?= &&|\)|$)"
)
"""Matches a comparison that can be indexed. Its groups are the field, and then a port name, an address in canonical
form, or a list of addresses and prefixes that must be parsed.
"""
_FOR_EACH_VM = re.compile(
    rf'outport == "[\w.-]+" && reg0 == ({_IPV4})|arp\.tpa == ({_IPV4}) && [\w.:" =&-]*|eth\.dst == ({_MAC})'
)
"""A shortcut for the most numerous flows. `_FOR_EACH_VM_FIELDS` has the field of each group."""
_FOR_EACH_VM_FIELDS = {1: "reg0", 2: "arp.tpa", 3: "eth.dst"}
_ODD_NAME = re.compile(r'"(?![ ,)}]|$)[^"]*[&()]')
_NEGATION = re.compile(r"![\s(]")
_INNERMOST = re.compile(r"\([^()]*\)")
_NAMES = ("inport", "outport", "eth.src", "eth.dst", "ip4.src", "ip4.dst", "arp.tpa", "reg0", "xxreg0")
_FIELDS = {name: SYMBOLS[name].subfield() for name in _NAMES}
_IPV6_FIELDS = {name: SYMBOLS[name].subfield() for name in ("ip6.src", "ip6.dst", "nd.target")}
_FORMATS: dict[int, Callable[[int], str]] = {
    bits: lru_cache(maxsize=1 << 14)(show) for bits, show in ((32, format_ipv4), (48, format_mac), (128, format_ipv6))
}

_UNKNOWN = ("", -1, "")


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
def keys_of(match: str) -> tuple[tuple[str, int, str], ...]:
    """The index keys of a match, as field, mask and value. A matching packet has at least one of them."""
    if (common := _FOR_EACH_VM.fullmatch(match)) and (group := common.lastindex):
        return ((_FOR_EACH_VM_FIELDS[group], -1, common[group]),)
    comparisons = _COMPARISON.findall(required_part(match))
    if not comparisons:
        return (_UNKNOWN,)
    # Index ARP flows by `arp.tpa`, which is more selective than their `eth.dst` or `inport`.
    for field, port, address, _ in (
        comparisons[:1] if comparisons[0][0] == "arp.tpa" and comparisons[0][2] else reversed(comparisons)
    ):
        if port or (address and field in _FIELDS and field != "xxreg0"):
            return ((field, -1, port or address),)
    field = comparisons[-1][0]
    ipv6 = comparisons[-1][0] == "xxreg0" or comparisons[-1][0] in _IPV6_FIELDS
    return _networks(field, comparisons[-1][3], ipv6)


@lru_cache(maxsize=1 << 10)
def _networks(field: str, text: str, ipv6: bool) -> tuple[tuple[str, int, str], ...]:
    parsed = [parse_address(word) for word in text.split(", ")]
    keys = [
        (field, each.mask, _FORMATS[128 if ipv6 else 32](each.ip & each.mask))
        for each in parsed
        if each and each.ipv6 == ipv6
    ]
    return tuple(keys) if len(keys) == len(parsed) else (_UNKNOWN,)


class FlowIndex:
    """The flows of one table by UUID, with an index by the address or port that each flow requires."""

    __slots__ = ("_filed", "_sorted", "flows", "top")

    def __init__(self, flows: dict[str, sb.LogicalFlow]) -> None:
        self.flows = flows
        self.top = -1
        """The highest priority among the indexed flows."""
        self._filed: dict[tuple[str, int], dict[str, list[sb.LogicalFlow]]] = {}
        """The flows by field and mask, then by value. It is built on first use."""
        self._sorted: dict[tuple[str, int], list[tuple[int, str]]] = {}
        """The index's values as sorted numbers, for look-ups by range."""

    def put(self, uuid: str, flow: sb.LogicalFlow | None) -> None:
        """Add, replace or remove a flow."""
        old = self.flows.pop(uuid, None)
        self._sorted.clear()
        if old and self._filed:
            for field, mask, value in keys_of(old.match):
                self._filed[field, mask][value] = [
                    other for other in self._filed[field, mask][value] if other is not old
                ]
        if flow is not None:
            self.flows[uuid] = flow
            self._file([flow] if self._filed else [])

    def _file(self, flows: Iterable[sb.LogicalFlow]) -> None:
        for flow in flows:
            for field, mask, value in keys_of(flow.match):
                self._filed.setdefault((field, mask), {}).setdefault(value, []).append(flow)
                if field and flow.priority > self.top:
                    self.top = flow.priority

    def unkeyed(self) -> list[sb.LogicalFlow]:
        """The flows that have no index key."""
        if not self._filed:
            self._file(self.flows.values())
        return self._filed.get(_UNKNOWN[:2], {}).get(_UNKNOWN[2], [])

    def candidates(self, fields: list[Bits], boxes: list[Box], name_of: Callable[[int], str]) -> list[sb.LogicalFlow]:
        """The indexed flows that some of these packets may match. `name_of` returns the name of a port number."""
        matching: list[sb.LogicalFlow] = []
        for (field, mask), buckets in self._filed.items():
            if not field or (field in _IPV6_FIELDS and fields[slot.ETH_TYPE] != ETH_IPV6):
                continue
            source = _FIELDS.get(field) or _IPV6_FIELDS[field]
            value = read(fields, source)
            if isinstance(origin := value and whole_origin(value), WideSource):
                matching += {
                    id(flow): flow for key in self._within(field, mask, origin, boxes) for flow in buckets[key]
                }.values()
                continue
            values = few_numbers(value, boxes, 2 * len(buckets))
            show = name_of if field.endswith("port") else _FORMATS[source.bits]
            for key in buckets if values is None else map(show, {value & mask for value in values}):
                matching += buckets.get(key, ())
        return matching

    def _within(self, field: str, mask: int, origin: WideSource, boxes: list[Box]) -> Iterator[str]:
        """The indexed values that a field has in at least one of the packets."""
        if (field, mask) not in self._sorted:
            self._sorted[field, mask] = sorted((_number(key), key) for key in self._filed[field, mask])
        keys = self._sorted[field, mask]
        for first, last in {each for box in boxes for each in box[origin.dimension].ranges()}:
            yield from (key for _, key in keys[bisect_left(keys, (first & mask,)) : bisect_left(keys, (last + 1,))])


def _number(key: str) -> int:
    address = parse_address(key)
    return address.ip if address else parse_mac(key) or 0
