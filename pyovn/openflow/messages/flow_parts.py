"""Wire encodings that the messages about flows share: matches in their four formats, instructions, and OpenFlow 1.5's
counters.
"""

from __future__ import annotations

from pyovn.openflow.actions.instruction import decode_instructions, encode_instructions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.versions import OF10, OF11, OF12
from pyovn.openflow.wire.layout import ONES32, ONES64, CodedPart, Derived, FixedPart, WirePart, raw
from pyovn.openflow.wire.oxm import decode_fields, decode_match, encode_fields, encode_match

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.wire.layout import Members

NO_BUFFER = 0xFFFFFFFF
ALL_TABLES = 0xFF
ANY_GROUP = 0xFFFFFFFF
"""In a filter, this group id means "do not filter by group". In contrast, `ALL_GROUPS` in a command means
every group.
"""
ALL_GROUPS = 0xFFFFFFFC
FLOW_FLAGS = ("send_flow_rem", "check_overlap", "reset_counts", "no_packet_counts", "no_byte_counts")
"""The names of a flow's flags, lowest bit first."""


def format_flags(flags: int) -> str:
    """A flow's flags, each followed by a space."""
    return "".join(f"{word} " for bit, word in enumerate(FLOW_FLAGS) if flags >> bit & 1)


class MatchPart(WirePart):
    """A standard match: a fixed structure in OpenFlow 1.0 and 1.1, and OXM in later versions.

    See `decode_fields` for `loose`.
    """

    def __init__(self, name: str = "match", *, loose: bool = False) -> None:
        self.name = name
        self._loose = loose

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        if version == OF10 or data[at : at + 2] == b"\0\0":
            from pyovn.openflow.wire import fixed_match

            members[self.name], end = fixed_match.decode_fixed(data, at, min(version, OF11))
        else:
            members[self.name], end = decode_match(data, at, loose=self._loose)
        return end

    def write(self, members: Members, version: int) -> bytes:
        if version >= OF12:
            return encode_match(members[self.name], version)
        from pyovn.openflow.wire import fixed_match

        return fixed_match.encode_fixed(members[self.name], version)


def nxm(name: str = "match", *, loose: bool = False) -> CodedPart:
    """The `WirePart` for an NXM match. The message's `match_len` field holds the size of the match in bytes."""
    return CodedPart(
        name,
        lambda data, _: decode_fields(data, loose=loose),
        lambda match, _: encode_fields(match, oxm=False),
        "match_len",
        padded=True,
    )


_COOKIE = bytes.fromhex("00013c08")
_MASKED_COOKIE = bytes.fromhex("00013d10")


def split_cookie(data: bytes) -> tuple[bytes, int, int]:
    """Extract the cookie filter, which NXM encodes as a match entry.

    Returns the remaining entries, the cookie and its mask.
    """
    at = 0
    while at + 4 <= len(data):
        end = at + 4 + data[at + 3]
        if data[at : at + 4] in (_COOKIE, _MASKED_COOKIE) and end <= len(data):
            cookie = int.from_bytes(data[at + 4 : at + 12])
            mask = int.from_bytes(data[at + 12 : end] or b"\xff" * 8)
            if cookie & ~mask:
                raise OpenFlowError(Fault.OFPBMC_BAD_WILDCARDS, "the cookie has bits outside its mask")
            return data[:at] + data[end:], cookie, mask
        at = end
    return data, 0, 0


def cookie_entry(cookie: int, mask: int) -> bytes:
    """Encode a cookie and its mask as an NXM entry; the inverse of `split_cookie`."""
    if not mask:
        return b""
    value = (cookie & mask).to_bytes(8)
    if mask == ONES64:
        return _COOKIE + value
    return _MASKED_COOKIE + value + mask.to_bytes(8)


def _read_selection(members: Members, version: int) -> None:
    rest, members["cookie"], members["cookie_mask"] = split_cookie(members["entries"])
    members["match"] = decode_fields(rest)


def _write_selection(members: Members, version: int) -> None:
    members["entries"] = encode_fields(members["match"], oxm=False) + cookie_entry(
        members["cookie"], members["cookie_mask"]
    )


class OxsCounters(WirePart):
    """Encodes statistics as OXS entries (OpenFlow 1.5.1, 7.2.4.2).

    Only the counters that the message class has are written.
    """

    _ENTRIES = ((0, "duration_s:I duration_ns:I"), (1, "idle_s:I 4x"), (3, "flows:I"), (4, "packets:Q"), (5, "bytes:Q"))

    def __init__(self) -> None:
        parts = ((number, FixedPart(text, {})) for number, text in self._ENTRIES)
        self._parts = {bytes((0x80, 0x02, number << 1, part.size)): part for number, part in parts}

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        size = int.from_bytes(data[at + 2 : at + 4])
        if size < 4 or at + size + -size % 8 > len(data):
            raise OpenFlowError(
                Fault.OFPBRC_BAD_LEN, f"bad OXS statistics length {size}, with {len(data) - at} bytes left"
            )
        members.update(packets=ONES64, bytes=ONES64, flows=ONES32)
        counters = data[at : at + size]
        offset = 4
        while offset < size:
            if part := self._parts.get(counters[offset : offset + 4]):
                part.read(counters, offset + 4, version, members)
            offset += 4 + counters[offset + 3]
        return at + size + -size % 8

    def write(self, members: Members, version: int) -> bytes:
        data = b"".join(
            [
                head + part.write(members, version)
                for head, part in self._parts.items()
                if members.get(part.name) is not None
            ]
        )
        return (4 + len(data)).to_bytes(4) + data + bytes((4 - len(data)) % 8)


MATCH = MatchPart()
NXM_WITH_COOKIE = (raw("entries", "match_len", padded=True), Derived(_read_selection, _write_selection))
INSTRUCTIONS = CodedPart("actions", decode_instructions, encode_instructions)
COUNTERS = OxsCounters()
USUAL_COUNTERS = (52, 0x80020008, 0x80020208, 0x80020808, 0x80020A08)
"""For the usual OXS counters of a flow: their total size in bytes, then the headers of duration, idle time, packets and
bytes.
"""
