"""Prints and parses the raw entries of a match, as in `NXM_OF_ETH_TYPE(0800), NXM_OF_IP_SRC_W(0a000000/ff000000)`."""

from __future__ import annotations

from pyovn.openflow.fields import ALL_FIELDS, FIELDS, make_header
from pyovn.openflow.text.match_text import PROTOCOLS
from pyovn.openflow.text.value_text import format_value
from pyovn.openflow.versions import OF10
from pyovn.openflow.wire.fixed_match import read_fixed
from pyovn.openflow.wire.oxm import read_header

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.ports import Names

_HEADERS = {header.name: header for field in ALL_FIELDS for header in field.headers} | {
    "NXM_NX_COOKIE": make_header("NXM_NX_COOKIE", 30, 8)
}
_NAMES = {(header.oxm_class, header.number, header.experimenter): name for name, header in _HEADERS.items()}


def format_entries(data: bytes) -> str:
    """Format the entries of an encoded NXM or OXM match, which must be valid."""
    texts = []
    at = 0
    while at < len(data):
        _, has_mask, size, start = read_header(data, at)
        key = (int.from_bytes(data[at : at + 2]), data[at + 2] >> 1, int.from_bytes(data[at + 4 : start]))
        name = _NAMES.get(key, f"{key[0]}:{key[1]}")
        digits = data[start : start + size].hex()
        texts.append(f"{name}_W({digits[:size]}/{digits[size:]})" if has_mask else f"{name}({digits})")
        at = start + size
    return ", ".join(texts) or "<any>"


def parse_entries(text: str) -> bytes:
    """The inverse of `format_entries`; a header may also be given in hexadecimal.

    ValueError names the part that is wrong.
    """
    if text == "<any>":
        return b""
    data = b""
    parts = [part.strip(", ") for part in text.split(")")]
    for part in filter(None, parts):
        name, _, digits = part.partition("(")
        header = _HEADERS.get(name.removesuffix("_W"))
        try:
            payload = bytes.fromhex(digits.replace("/", ""))
            if header is None:
                head = bytes.fromhex(name)
            else:
                head = header.masked if name.endswith("_W") else header.exact
            data += head[:3] + bytes([len(head) - 4 + len(payload)]) + head[4:] + payload
        except ValueError:
            raise ValueError(f"{part}): expected a field name followed by hexadecimal digits in parentheses") from None
    return data


def format_match10(data: bytes, names: Names) -> str:
    """Format the fields of an encoded OpenFlow 1.0 match that are not wildcarded."""
    asked = read_fixed(data, 0, OF10)
    kind = (asked.get("dl_type", (0, 0))[0], asked.get("nw_proto", (None, 0))[0])
    word = next((word for each in (kind, (kind[0], None)) for word, known in PROTOCOLS.items() if known == each), "")
    if word:
        asked.pop("dl_type")
        asked.pop("nw_proto" if PROTOCOLS[word][1] else "", None)
    renamed = {}
    if word.endswith("arp"):
        renamed = {"nw_proto": "arp_op"}
    elif word == "icmp":
        renamed = {"tp_src": "icmp_type", "tp_dst": "icmp_code"}
    order = "in_port dl_vlan dl_vlan_pcp dl_src dl_dst dl_type nw_src nw_dst nw_proto nw_tos tp_src tp_dst"
    parts = [
        f"{renamed.get(name, name)}={format_value(FIELDS[name], *asked[name], names)}"
        for name in order.split()
        if name in asked
    ]
    return ",".join(filter(None, [word, *parts]))
