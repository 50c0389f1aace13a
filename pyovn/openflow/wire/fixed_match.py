"""Encodes and decodes the matches of OpenFlow 1.0 and 1.1.

They are fixed structures with a few fields and a bitmap of the wildcarded fields.
"""

from __future__ import annotations

from pyovn.openflow import ports
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import FIELDS, Need
from pyovn.openflow.match import ETH_IPV6, Match, meets, normalized
from pyovn.openflow.versions import OF10, OF11
from pyovn.openflow.wire.layout import ONES32, FixedPart, narrow
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.wire.layout import Members

_NO_VLAN = 0xFFFF
_ANY_VLAN = 0xFFFE
STRUCTURES = {
    OF10: FixedPart(
        "wildcards:I in_port:H dl_src:mac dl_dst:mac dl_vlan:H dl_vlan_pcp:B x dl_type:H nw_tos:B nw_proto:B 2x "
        "nw_src:I nw_dst:I tp_src:H tp_dst:H",
        {},
    ),
    OF11: FixedPart(
        "2x length:H in_port:I wildcards:I dl_src:mac ~dl_src:mac dl_dst:mac ~dl_dst:mac dl_vlan:H dl_vlan_pcp:B x "
        "dl_type:H nw_tos:B nw_proto:B nw_src:I ~nw_src:I nw_dst:I ~nw_dst:I tp_src:H tp_dst:H mpls_label:I mpls_tc:B "
        "3x metadata:Q ~metadata:Q",
        {},
    ),
}
"""The match structure of each version. A member `~name` is the inverted mask of the field `name`."""
WILDCARD_BITS = {
    OF10: {
        "in_port": 0, "dl_vlan": 1, "dl_src": 2, "dl_dst": 3, "dl_type": 4, "nw_proto": 5, "tp_src": 6, "tp_dst": 7,
        "dl_vlan_pcp": 20, "nw_tos": 21,
    },
    OF11: {
        "in_port": 0, "dl_vlan": 1, "dl_vlan_pcp": 2, "dl_type": 3, "nw_tos": 4, "nw_proto": 5, "tp_src": 6,
        "tp_dst": 7, "mpls_label": 8, "mpls_tc": 9,
    },
}  # fmt: skip
_PREFIXES10 = {"nw_src": 8, "nw_dst": 14}
"""OpenFlow 1.0's `wildcards` holds, for each IPv4 address, the number of wildcarded low bits. These are the bit offsets
of the two counts.
"""
_MASKED11 = ("dl_src", "dl_dst", "nw_src", "nw_dst", "metadata")


def encode_fixed(match: Match, version: int) -> bytes:
    """Encode a match. Conditions that the structure cannot express are left out or widened to whole fields."""
    bits = WILDCARD_BITS[version]
    asked = {name: match.get(FIELDS[name]) for name in (*bits, *_MASKED11)}
    tci, tci_mask = match.get(FIELDS["vlan_tci"])
    if tci_mask & ~tci & slot.VLAN_PRESENT:
        asked.update(dl_vlan=(_NO_VLAN, 1), dl_vlan_pcp=(0, version == OF10))
    elif version == OF11 and tci_mask and not tci_mask & 0xFFF:
        asked["dl_vlan"] = (_ANY_VLAN, 1)
    members = {name: value for name, (value, _) in asked.items()}
    members.update(length=0, wildcards=sum(1 << bit for name, bit in bits.items() if not asked[name][1]))
    members.update({f"~{name}": FIELDS[name].full ^ asked[name][1] for name in _MASKED11})
    if version == OF10:
        members["wildcards"] |= sum(members[f"~{name}"].bit_length() << shift for name, shift in _PREFIXES10.items())
    else:
        members["in_port"] = ports.to_wide(members["in_port"])
    return STRUCTURES[version].write(members, version)


def read_fixed(data: bytes, at: int, version: int) -> dict[str, tuple[int, int]]:
    """Read a fixed match structure. Returns (value, mask) for each field that is not wildcarded, keyed by name."""
    members: Members = {}
    structure = STRUCTURES[version]
    structure.read(data, at, version, members)
    if members.get("length", structure.size) != structure.size:
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, f"match has length {members['length']} instead of {structure.size}")
    masks = {
        name: FIELDS[name].full for name, bit in WILDCARD_BITS[version].items() if not members["wildcards"] >> bit & 1
    }
    if version == OF10:
        masks.update(
            {name: ONES32 << (members["wildcards"] >> shift & 63) & ONES32 for name, shift in _PREFIXES10.items()}
        )
    else:
        masks.update({name: FIELDS[name].full ^ members[f"~{name}"] for name in _MASKED11})
    return {name: (members[name], masks[name]) for name in members if masks.get(name)}


def decode_fixed(data: bytes, at: int, version: int) -> tuple[Match, int]:
    """Decode a match, and return it with its end offset.

    An OpenFlow 1.0 match may lack prerequisites; see `normalized`.
    """
    asked = read_fixed(data, at, version)
    vid = asked.get("dl_vlan", (None, 0))[0]
    if vid == _NO_VLAN or (vid is None and version == OF11):
        asked.pop("dl_vlan_pcp", None)
    if vid == _NO_VLAN or (vid == _ANY_VLAN and version == OF11):
        del asked["dl_vlan"]
        asked["vlan_tci"] = (0, 0xFFFF) if vid == _NO_VLAN else (slot.VLAN_PRESENT, slot.VLAN_PRESENT)
    return Match.of(asked) if version == OF10 else _checked11(asked), at + STRUCTURES[version].size


def _checked11(asked: dict[str, tuple[int, int]]) -> Match:
    if "in_port" in asked:
        asked["in_port"] = (narrow(asked["in_port"][0], Fault.OFPBMC_BAD_VALUE), 0xFFFF)
    if asked.get("dl_type", (0, 0))[0] == ETH_IPV6:
        asked = {name: both for name, both in asked.items() if not name.startswith("nw_")}
    match = normalized(Match.of(asked))
    for name in ("dl_vlan", "dl_vlan_pcp", "nw_tos"):
        if name in asked and match.get(FIELDS[name])[1] and asked[name][0] & ~FIELDS[name].full:
            raise OpenFlowError(Fault.OFPBMC_BAD_VALUE, f"value {asked[name][0]} is out of range for {name}")
    if meets(match, Need.ICMPV4) and max(match.at(slot.TP_SRC), match.at(slot.TP_DST)) > 0xFF:
        raise OpenFlowError(Fault.OFPBMC_BAD_FIELD, "an ICMP type or code exceeds 8 bits")
    return match
