"""The statistics and features of flow tables. Before OpenFlow 1.3, the statistics include the features."""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.openflow.actions.bitmap import action_types, all_action_bits, format_action_bits
from pyovn.openflow.fields import ALL_FIELDS, BY_HEADER, FIELDS
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.tables import EVICTION, VACANCY_EVENTS
from pyovn.openflow.text.message_text import name_or_number
from pyovn.openflow.text.table_text import FlowAbilities, TableAbilities, format_tables
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.openflow.versions import OF10, OF11, OF13, OF14, OF15
from pyovn.openflow.wire.layout import ONES64, CodedPart, Derived, WireLayout, entries
from pyovn.openflow.wire.oxm import read_header
from pyovn.openflow.wire.properties import encode_property, read_properties

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from pyovn.openflow.fields import Field
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

LAST_TABLE = 253
_INSTRUCTIONS, _NEXT_TABLES, _WRITE_ACTIONS, _APPLY_ACTIONS, _MATCH, _WILDCARDS, _WRITE_FIELDS, _APPLY_FIELDS = range(
    0, 16, 2
)
"""The types of table feature properties. The next higher type is the same property for the table-miss flow; it is sent
only if its value differs.
"""
_INSTRUCTION_NAMES = {
    6: "meter",
    4: "apply_actions",
    5: "clear_actions",
    3: "write_actions",
    2: "write_metadata",
    1: "goto_table",
}
_FIELDS10 = {
    0: "in_port", 1: "vlan_vid", 2: "eth_src", 3: "eth_dst", 4: "eth_type", 5: "nw_proto", 6: "tcp_src", 7: "tcp_dst",
    13: "ip_src", 19: "ip_dst", 20: "vlan_pcp", 21: "nw_tos",
}  # fmt: skip
_FIELDS11 = {
    0: "in_port", 1: "vlan_vid", 2: "vlan_pcp", 3: "eth_type", 4: "nw_tos", 5: "nw_proto", 6: "tcp_src", 7: "tcp_dst",
    8: "mpls_label", 9: "mpls_tc", 11: "eth_src", 12: "eth_dst", 13: "ip_src", 14: "ip_dst", 15: "metadata",
}  # fmt: skip
_FIELDS12 = {
    number: field.name for (oxm_class, number, _), field in BY_HEADER.items() if oxm_class == 0x8000 and number < 36
}


class TableStatsRequest(Message, frozen=True):
    """A request for each table's number of flows, lookups and matches."""


class TableStats(Value, frozen=True):
    table: int
    active: int = 0
    lookups: int = 0
    matched: int = 0
    name: str = ""
    max_entries: int = 1000000
    miss: int = 0
    """A `TableMiss`, in OpenFlow 1.1 and 1.2."""
    abilities: tuple[int, ...] = ()
    """The bitmaps of supported fields, actions and instructions, in the version's wire order. Empty if the table
    supports everything.
    """


class TableStatsReply(Message, frozen=True):
    tables: tuple[TableStats, ...] = ()
    more: bool = False


class TableFeatures(Value, frozen=True):
    """The features of a table (OpenFlow 1.3, 7.3.5.5). `properties` holds (type, payload) pairs."""

    table: int
    name: str = ""
    metadata_match: int = 0xFFFFFFFFFFFFFFFF
    metadata_write: int = 0xFFFFFFFFFFFFFFFF
    config: int = 0
    max_entries: int = 1000000
    properties: tuple[tuple[int, bytes], ...] = ()
    command: int = 0
    """The command in an OpenFlow 1.5 request: replace, modify, enable or disable."""


class TableFeaturesRequest(Message, frozen=True):
    """A request for the tables' features. If `tables` is not empty, the switch first applies those features."""

    tables: tuple[TableFeatures, ...] = ()
    more: bool = False


class TableFeaturesReply(Message, frozen=True):
    """The features of all tables. A table without properties is encoded as supporting everything."""

    tables: tuple[TableFeatures, ...] = ()
    more: bool = False


def _everything(table: int, version: int) -> tuple[int, ...]:
    """The `TableStats.abilities` of a table that supports all fields, actions and instructions."""
    if version == OF10:
        return (0x3FFFFF,)
    actions = all_action_bits(version)
    instructions = 0x3E if table < LAST_TABLE else 0x3C
    if version == OF11:
        return (0xFBFF, 0xFBFF, instructions, actions, actions)
    fields = sum(1 << bit for bit in _FIELDS12)
    writable = sum(1 << bit for bit, name in _FIELDS12.items() if FIELDS[name].writable)
    return (fields, fields, actions, actions, writable, writable, ONES64, ONES64, instructions)


def _read_abilities(members: Members, version: int) -> None:
    if members["abilities"] == _everything(members["table"], version):
        members["abilities"] = ()


def _write_abilities(members: Members, version: int) -> None:
    members["abilities"] = members["abilities"] or _everything(members["table"], version)


def _ids(numbers: Iterable[int]) -> bytes:
    return b"".join((number << 16 | 4).to_bytes(4) for number in sorted(numbers))


_shared: dict[int, dict[int, bytes]] = {}
"""A cache of the properties that are the same for all tables, keyed by version and then by property type."""


def full_properties(table: int, version: int) -> tuple[tuple[int, bytes], ...]:
    """The properties of a table that supports all instructions, actions and fields of this codec."""
    if version not in _shared:
        headers = [(field, header) for field in ALL_FIELDS if (header := field.oxm or field.nxm)]
        actions = _ids(action_types(version).values())
        writable = b"".join(header.exact for field, header in headers if field.writable)
        _shared[version] = {
            _WRITE_ACTIONS: actions,
            _APPLY_ACTIONS: actions,
            _MATCH: b"".join(header.masked if field.maskable else header.exact for field, header in headers),
            _WILDCARDS: b"".join(header.exact for _, header in headers),
            _WRITE_FIELDS: writable,
            _APPLY_FIELDS: writable,
        }
    instructions = _ids(range(1 if table < LAST_TABLE else 2, 6 if version >= OF15 else 7))
    return (
        (_INSTRUCTIONS, instructions),
        (_NEXT_TABLES, bytes(range(table + 1, LAST_TABLE + 1))),
        *_shared[version].items(),
    )


def _write_properties(members: Members, version: int) -> None:
    members["properties"] = members["properties"] or full_properties(members["table"], version)


def _instructions(bits: int) -> str:
    return " ".join(name for bit, name in _INSTRUCTION_NAMES.items() if bits >> bit & 1)


def _lines(metadata: Sequence[int], settings: Iterable[str], max_entries: int) -> tuple[str, ...]:
    first = "metadata: match={} write={}".format(*map(hexadecimal, metadata)) if any(metadata) else ""
    return (first, *settings, f"max_entries={max_entries}" if max_entries else "")


def _of_stats(stats: TableStats, version: int) -> TableAbilities:
    def fields(bits: int) -> frozenset[Field]:
        return frozenset(
            FIELDS[name] for bit, name in (_FIELDS10, _FIELDS11, _FIELDS12)[version - 1].items() if bits >> bit & 1
        )

    if version >= OF13:
        return TableAbilities()
    sets = stats.abilities or _everything(stats.table, version)
    if version == OF10:
        return TableAbilities(_lines((), (), stats.max_entries), matched=fields(sets[0]), wildcarded=fields(sets[0]))
    if version == OF11:
        sets = (sets[1], sets[0], sets[3], sets[4], 0, 0, 0, 0, sets[2])
    matched, wildcarded, write, apply, write_fields, apply_fields, *metadata, instructions = sets
    lists = (
        (format_action_bits(actions, version), fields(bits))
        for actions, bits in ((write, write_fields), (apply, apply_fields))
    )
    flows = FlowAbilities(frozenset(), _instructions(instructions), *lists)
    lines = _lines(
        metadata, [f"config={name_or_number(stats.miss & 3, ('controller', 'continue', 'drop'))}"], stats.max_entries
    )
    return TableAbilities(lines, flows, flows, fields(matched | wildcarded), fields(wildcarded))


def _bits(ids: bytes) -> int:
    """Convert an encoded list of instruction or action ids to a bitmap."""
    bits = at = 0
    while at + 4 <= len(ids):
        bits |= 1 << min(int.from_bytes(ids[at : at + 2]), 63)
        at += max(4, int.from_bytes(ids[at + 2 : at + 4]))
    return bits


def _listed_fields(headers: bytes) -> tuple[frozenset[Field], frozenset[Field]]:
    """Decode a list of OXM headers. Returns the known fields, and the subset whose headers have a mask."""
    fields = {}
    at = 0
    while at < len(headers):
        field, has_mask, _, at = read_header(headers, at)
        if field:
            fields[field] = has_mask
    return frozenset(fields), frozenset(field for field in fields if fields[field])


def _of_features(
    table: TableFeatures, version: int, known: dict[bytes, tuple[frozenset[Field], frozenset[Field]]]
) -> TableAbilities:
    properties = dict(table.properties)

    def get(kind: int) -> bytes:
        return properties.get(kind, properties.get(kind & ~1, b""))

    def fields(kind: int) -> tuple[frozenset[Field], frozenset[Field]]:
        return known.get(get(kind)) or known.setdefault(get(kind), _listed_fields(get(kind)))

    def flows(miss: int) -> FlowAbilities:
        kinds = ((_WRITE_ACTIONS + miss, _WRITE_FIELDS + miss), (_APPLY_ACTIONS + miss, _APPLY_FIELDS + miss))
        lists = ((format_action_bits(_bits(get(actions)), version), fields(settable)[0]) for actions, settable in kinds)
        return FlowAbilities(
            frozenset(get(_NEXT_TABLES + miss)), _instructions(_bits(get(_INSTRUCTIONS + miss))), *lists
        )

    capabilities = {"eviction": EVICTION, "vacancy events": VACANCY_EVENTS} if version >= OF14 else {}
    settings = (f"{name}: {'' if table.config & bit else 'not '}supported" for name, bit in capabilities.items())
    matched, masked = fields(_MATCH)
    wildcarded, _ = fields(_WILDCARDS)
    lines = _lines((table.metadata_match, table.metadata_write), settings, table.max_entries)
    return TableAbilities(lines, flows(0), flows(1), matched | wildcarded, wildcarded | masked, masked)


def format_table_features(m: TableFeaturesRequest | TableFeaturesReply, how: Printing) -> str:
    """Format the body of a table features message."""
    known: dict[bytes, tuple[frozenset[Field], frozenset[Field]]] = {}
    command = m.tables[0].command if m.tables and how.version >= OF15 else 0
    text = f"\n  command: {name_or_number(command, ('replace', 'modify', 'enable', 'disable'))}" if command else ""
    return text + format_tables(
        (table.table, table.name, "", _of_features(table, how.version, known)) for table in m.tables
    )


def _stats(m: TableStatsReply, how: Printing) -> str:
    return format_tables(
        (s.table, s.name, f"active={s.active}, lookup={s.lookups}, matched={s.matched}", _of_stats(s, how.version))
        for s in m.tables
    )


_COUNTS = "active:I lookups:Q matched:Q"
_ABILITIES = Derived(_read_abilities, _write_abilities)
_STATS = {
    "1.0": WireLayout(TableStats, "table:B 3x name:32s abilities:1I max_entries:I", _COUNTS, _ABILITIES),
    "1.1": WireLayout(TableStats, "table:B 7x name:32s abilities:5I miss:I max_entries:I", _COUNTS, _ABILITIES),
    "1.2": WireLayout(TableStats, "table:B 7x name:32s abilities:2Q2I4QI miss:I max_entries:I", _COUNTS, _ABILITIES),
    "1.3+": WireLayout(TableStats, "table:B 3x", _COUNTS),
}
declare(TableStatsRequest, None, WireForm("OFPST_TABLE request", "1.0+", 3))
declare(
    TableStatsReply,
    _stats,
    *(WireForm("OFPST_TABLE reply", versions, 3, entries("tables", each)) for versions, each in _STATS.items()),
)
_FEATURES = (
    "length:H table:B command:B 4x name:32s metadata_match:Q metadata_write:Q config:I max_entries:I",
    CodedPart(
        "properties",
        lambda data, _: tuple(read_properties(data)),
        lambda found, _: b"".join(encode_property(*each) for each in found),
    ),
)
declare(
    TableFeaturesRequest,
    format_table_features,
    WireForm("OFPST_TABLE_FEATURES request", "1.3+", 12, entries("tables", WireLayout(TableFeatures, *_FEATURES))),
)
_COMPLETED = WireLayout(TableFeatures, *_FEATURES, Derived(write=_write_properties))
declare(
    TableFeaturesReply,
    format_table_features,
    WireForm("OFPST_TABLE_FEATURES reply", "1.3+", 12, entries("tables", _COMPLETED)),
)
