"""Parses the connection filter of `ovs-ofctl ct-flush` and `dpctl/flush-conntrack`."""

from __future__ import annotations

from pyovn.openflow.messages.conntrack import CtFlush, CtTuple
from pyovn.openflow.text.tokens import integer, require

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

_ADDRESSES = {"ct_nw_src": ("src", 4), "ct_nw_dst": ("dst", 4), "ct_ipv6_src": ("src", 6), "ct_ipv6_dst": ("dst", 6)}
_NUMBERS = {
    "ct_tp_src": "src_port",
    "ct_tp_dst": "dst_port",
    "icmp_id": "icmp_id",
    "icmp_type": "icmp_type",
    "icmp_code": "icmp_code",
}
_BITS = {"mark": 32, "labels": 128, "ct_nw_proto": 8, "icmp_type": 8, "icmp_code": 8}
"""The width in bits of each numeric argument; the default is 16."""


def parse_flush(words: Sequence[str]) -> CtFlush:
    """Parse `[zone=N] [mark=X[/M]] [labels=X[/M]] [TUPLE [TUPLE]]`. ValueError names the part that is wrong."""
    zone: int | None = None
    marks: dict[str, tuple[int, int]] = {}
    tuples: list[dict[str, int]] = []
    for word in words:
        name, _, value = word.partition("=")
        if name == "zone" and "," not in word:
            zone = _parse_number(name, value)
        elif name in ("mark", "labels") and "," not in word:
            full = (1 << _BITS[name]) - 1
            bits, _, mask = value.partition("/")
            marks[name] = (_parse_number(name, bits), _parse_number(name, mask) if mask else full)
        else:
            tuples.append(_parse_tuple(word))
    if len(tuples) > 2:
        raise ValueError("invalid arguments")
    tuples += [{}] * (2 - len(tuples))
    families = {direction.pop("family") for direction in tuples if "family" in direction}
    protocols = {direction.pop("protocol") for direction in tuples if "protocol" in direction}
    original, reply = (CtTuple(**direction) for direction in tuples)
    family = max(families, default=0)
    protocol = max(protocols, default=0)
    require(len(families) <= 1 and len(protocols) <= 1, "the two directions have different protocols")
    require(
        protocol in (1, 58) or not any(key.startswith("icmp") for direction in tuples for key in direction),
        "invalid L4 fields",
    )
    return CtFlush(family, protocol, zone, original, reply, marks.get("mark"), marks.get("labels"))


def _parse_number(name: str, text: str) -> int:
    number = integer(text)
    if number is None or number >> _BITS.get(name, 16):
        raise ValueError(f"failed to parse {name}")
    return number


def _parse_tuple(text: str) -> dict[str, int]:
    """Parse one direction: any of `ct_nw_src=IP,ct_nw_dst=IP,ct_nw_proto=N,ct_tp_src=N,ct_tp_dst=N`."""
    values: dict[str, int] = {}
    for part in filter(None, text.replace(" ", ",").split(",")):
        name, equals, value = part.partition("=")
        if not equals:
            raise ValueError(f"field {name} missing value")
        if name in _ADDRESSES:
            end, family = _ADDRESSES[name]
            if values.setdefault("family", family) != family:
                raise ValueError(f"the L3 protocol does not match {value}")
            values[end] = _parse_address(name, value, family)
        elif name == "ct_nw_proto":
            values["protocol"] = _parse_number(name, value)
        elif name in _NUMBERS:
            values[_NUMBERS[name]] = _parse_number(name, value)
        else:
            raise ValueError(f"invalid conntrack tuple field: {name}")
    return values


def _parse_address(name: str, text: str, family: int) -> int:
    from ipaddress import ip_address

    try:
        address = ip_address(text)
    except ValueError:
        raise ValueError(f"failed to parse field {name}") from None
    if address.version != family:
        raise ValueError(f"failed to parse field {name}")
    return int(address)
