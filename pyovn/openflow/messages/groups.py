"""Messages about groups.

In OpenFlow 1.1 to 1.4, a bucket is a fixed structure. In 1.5, and in Nicira's extension of 1.0, a bucket has an id and
properties.
"""

from __future__ import annotations

from pyovn.core.value import IntEnum, Value, replace
from pyovn.openflow import ports
from pyovn.openflow.actions.bitmap import all_action_bits, format_action_bits
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import ALL_FIELDS
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.flow_parts import ALL_GROUPS, ANY_GROUP
from pyovn.openflow.ports import format_port
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.message_text import format_duration
from pyovn.openflow.text.value_text import format_value, hexadecimal
from pyovn.openflow.versions import OF11, OF12
from pyovn.openflow.wire.layout import (
    ONES32,
    ONES64,
    CodedPart,
    Derived,
    FixedPart,
    PropertyList,
    WireLayout,
    WirePart,
    entries,
    implied,
    one_of,
    raw,
    rows,
)
from pyovn.openflow.wire.oxm import read_entries
from pyovn.openflow.wire.subfield import oxm_header

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from pyovn.openflow.action import Actions
    from pyovn.openflow.fields import Selection
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.ports import Names
    from pyovn.openflow.wire.layout import Members

GROUP_TYPES = ("all", "select", "indirect", "ff")
BUCKET_FIRST = 0xFFFFFFFD
BUCKET_LAST = 0xFFFFFFFE
BUCKET_ALL = 0xFFFFFFFF
BUCKET_NAMES = {BUCKET_FIRST: "first", BUCKET_LAST: "last", BUCKET_ALL: "all"}
_NETRONOME_SELECTION, _FORMER_SELECTION = bytes.fromhex("0000154d 00000001"), bytes.fromhex("00001540 00000001")
"""The experimenter id and type of the selection method property. Open vSwitch 2.4 sent `_FORMER_SELECTION`, which is
still accepted.
"""


class GroupCommand(IntEnum):
    ADD = 0
    MODIFY = 1
    DELETE = 2
    INSERT_BUCKET = 3
    REMOVE_BUCKET = 5
    ADD_OR_MODIFY = 0x8000


class GroupType(IntEnum):
    """The type of a group, which determines the buckets that a packet runs through."""

    ALL = 0
    SELECT = 1
    INDIRECT = 2
    FAST_FAILOVER = 3


class Bucket(Value, frozen=True):
    """A bucket of a group. If `bucket_id` is None, the lowest free id is assigned when the bucket is encoded."""

    actions: Actions = ()
    weight: int = 0
    bucket_id: int | None = None
    watch_port: int = ports.NONE
    watch_group: int = ANY_GROUP


class GroupMod(Message, frozen=True):
    """Add, modify or delete a group.

    `selection_method` is "" (the default), "dp_hash" or "hash". "hash" uses those `selection_fields` that are present
    in the packet.
    """

    command: GroupCommand
    group_id: int
    type: GroupType = GroupType.ALL
    buckets: tuple[Bucket, ...] = ()
    command_bucket_id: int = 0xFFFFFFFF
    selection_method: str = ""
    selection_param: int = 0
    selection_fields: Selection = ()


class GroupDescRequest(Message, frozen=True):
    """A request for the type and buckets of one group or of all groups."""

    group_id: int = ALL_GROUPS


class GroupDesc(Value, frozen=True):
    group_id: int
    type: GroupType
    buckets: tuple[Bucket, ...] = ()
    selection_method: str = ""
    selection_param: int = 0
    selection_fields: Selection = ()


class GroupDescReply(Message, frozen=True):
    groups: tuple[GroupDesc, ...] = ()
    more: bool = False


class GroupStatsRequest(Message, frozen=True):
    """A request for groups' statistics."""

    group_id: int = ALL_GROUPS


class GroupStats(Value, frozen=True):
    """The statistics of a group. `buckets` has (packets, bytes) for each bucket."""

    group_id: int
    references: int = 0
    packets: int = 0
    bytes: int = 0
    duration_s: int = 0
    duration_ns: int = 0
    buckets: tuple[tuple[int, int], ...] = ()


class GroupStatsReply(Message, frozen=True):
    groups: tuple[GroupStats, ...] = ()
    more: bool = False


class GroupFeaturesRequest(Message, frozen=True):
    """A request for the group types, capabilities and limits that the switch supports."""


class GroupFeaturesReply(Message, frozen=True):
    """The switch's group features.

    For each group type, `max_groups` has the maximum number of groups and `actions` has the bitmap of supported
    actions. A bitmap of all ones means all actions of the version.
    """

    types: int = 0xF
    capabilities: int = 0xF
    max_groups: tuple[int, int, int, int] = (0xFFFFFF00,) * 4
    actions: tuple[int, int, int, int] = (ONES32,) * 4


BUCKET_COMMANDS = (GroupCommand.INSERT_BUCKET, GroupCommand.REMOVE_BUCKET)


def _bucket15(absent: Mapping[str, int]) -> WireLayout:
    unwatched = {"watch_port": ports.NONE, "watch_group": ANY_GROUP}
    properties = PropertyList(
        {0: "weight:H 2x", 1: "watch_port:port", 2: "watch_group:I"}, {**unwatched, **absent}, "group bucket"
    )
    actions = CodedPart("actions", decode_actions, encode_actions, "actions_len")
    return WireLayout(Bucket, "length:H actions_len:H bucket_id:I", implied(weight=1), actions, properties)


_WEIGHED = _bucket15({})
_UNWEIGHED = _bucket15({"weight": 0})


def _read_buckets(members: Members, version: int) -> None:
    members["buckets"] = (_WEIGHED if members["type"] is GroupType.SELECT else _UNWEIGHED).read_all(
        members["buckets"], version
    )


def _write_buckets(members: Members, version: int) -> None:
    taken = {bucket.bucket_id for bucket in members["buckets"]}
    free = (number for number in range(ONES32) if number not in taken)
    buckets = (
        replace(bucket, bucket_id=next(free)) if bucket.bucket_id is None else bucket for bucket in members["buckets"]
    )
    members["buckets"] = (_WEIGHED if members["type"] is GroupType.SELECT else _UNWEIGHED).write_all(buckets, version)


class _SelectionMethod(WirePart):
    """Netronome's group property for the selection method.

    Each hashed field is encoded as a match entry whose value is the field's mask.
    """

    def __init__(self) -> None:
        self.name = "selection_method"
        self._head = FixedPart("4x selection_method:16s selection_param:Q", {})

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        if not data.startswith((_NETRONOME_SELECTION, _FORMER_SELECTION)):
            raise OpenFlowError(Fault.OFPBPC_BAD_EXPERIMENTER, "a group message has an unknown property")
        at = self._head.read(data, len(_NETRONOME_SELECTION), version, members)
        members["selection_fields"] = tuple((field, value & field.full) for field, value, _ in read_entries(data[at:]))
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        chosen = members["selection_fields"]
        fields = b"".join(oxm_header(field).exact + bits.to_bytes(field.size) for field, bits in chosen)
        return _NETRONOME_SELECTION + self._head.write(members, version) + fields


def _check_mod11(members: Members, version: int) -> None:
    if members["command"] in BUCKET_COMMANDS or members.get("selection_method"):
        raise OpenFlowError(Fault.OFPGMFC_BAD_COMMAND, "bucket commands and selection methods need OpenFlow 1.5")


def _write_features(members: Members, version: int) -> None:
    members["actions"] = tuple(all_action_bits(version) if bits == ONES32 else bits for bits in members["actions"])


def format_group(group: GroupDesc | GroupMod, names: Names = None) -> str:
    """Format a group in the syntax of `ovs-ofctl add-group`."""
    parts = [f"group_id={group.group_id}"]
    if isinstance(group, GroupDesc) or group.command not in BUCKET_COMMANDS:
        parts.append(f"type={GROUP_TYPES[group.type]}")
    if group.selection_method:
        parts.append(f"selection_method={group.selection_method}")
    if group.selection_param:
        parts.append(f"selection_method_param={group.selection_param}")
    ordered = sorted(group.selection_fields, key=lambda each: ALL_FIELDS.index(each[0]))
    if fields := [
        field.name + ("" if mask == field.full else f"={format_value(field, mask)}") for field, mask in ordered
    ]:
        parts.append(f"fields={fields[0]}" if len(fields) == 1 else f"fields({','.join(fields)})")
    return ",".join(parts + [f"bucket={','.join(_bucket(bucket, group.type, names))}" for bucket in group.buckets])


def _bucket(bucket: Bucket, kind: GroupType, names: Names) -> Iterator[str]:
    if bucket.bucket_id is not None:
        yield f"bucket_id:{bucket.bucket_id}"
    if bucket.weight != (1 if kind is GroupType.SELECT else 0):
        yield f"weight:{bucket.weight}"
    if bucket.watch_port != ports.NONE:
        yield f"watch_port:{format_port(bucket.watch_port, names)}"
    if bucket.watch_group != ANY_GROUP:
        yield f"watch_group:{bucket.watch_group}"
    yield f"actions={format_actions(bucket.actions, names)}"


def format_group_mod(m: GroupMod, how: Printing) -> str:
    """Format the body of a group modification."""
    command = m.command.name.replace("MODIFY", "MOD").replace("DELETE", "DEL")
    place = (
        f"command_bucket_id:{BUCKET_NAMES.get(m.command_bucket_id, m.command_bucket_id)},"
        if m.command in BUCKET_COMMANDS
        else ""
    )
    return f"\n {command} {place}{format_group(m, how.names)}"


def _request(m: GroupDescRequest | GroupStatsRequest, how: Printing) -> str:
    return " group_id=" + {ALL_GROUPS: "ALL", ANY_GROUP: "ANY"}.get(m.group_id, str(m.group_id))


def _stats(s: GroupStats, version: int) -> str:
    duration = "" if version in (OF11, OF12) else f"duration={format_duration(s.duration_s, s.duration_ns)},"
    buckets = (
        f",bucket{n}:packet_count={packets},byte_count={size}"
        for n, (packets, size) in enumerate(s.buckets)
        if packets != ONES64
    )
    return (
        f"\n group_id={s.group_id},{duration}ref_count={s.references},packet_count={s.packets},"
        f"byte_count={s.bytes}{''.join(buckets)}"
    )


def _features(m: GroupFeaturesReply, how: Printing) -> str:
    return f"\n Group table:\n    Types:  {m.types:#x}\n    Capabilities:  {m.capabilities:#x}\n" + "".join(
        f"    {kind.name.lower().replace('_', ' ')} group:\n       max_groups={hexadecimal(m.max_groups[kind])}\n"
        f"       actions: {format_action_bits(m.actions[kind], how.version) or '<none>'}\n"
        for kind in GroupType
        if m.types >> kind & 1
    )


_COMMAND = one_of(GroupCommand, Fault.OFPGMFC_BAD_COMMAND)
_TYPE = one_of(GroupType, Fault.OFPGMFC_BAD_TYPE)
_BUCKET11 = WireLayout(
    Bucket, "length:H weight:H watch_port:port watch_group:I 4x", CodedPart("actions", decode_actions, encode_actions)
)
_BUCKETS15 = (
    raw("buckets", "buckets_len"),
    Derived(_read_buckets, _write_buckets),
    PropertyList({0xFFFF: _SelectionMethod()}, {"selection_method": ""}, "group"),
)
_MOD11 = ("command:H type:B x group_id:I", entries("buckets", _BUCKET11), Derived(_check_mod11, _check_mod11))
_MOD15 = ("command:H type:B x group_id:I buckets_len:H 2x command_bucket_id:I", *_BUCKETS15)
declare(
    GroupMod,
    format_group_mod,
    WireForm("NXT_GROUP_MOD", "1.0", 31, *_MOD15, command=_COMMAND, type=_TYPE),
    WireForm("OFPT_GROUP_MOD", "1.1-1.4", 15, *_MOD11, command=_COMMAND, type=_TYPE),
    WireForm("OFPT_GROUP_MOD", "1.5", 15, *_MOD15, command=_COMMAND, type=_TYPE),
)
declare(
    GroupDescRequest,
    _request,
    WireForm("NXST_GROUP_DESC request", "1.0", 8, "group_id:I 4x"),
    WireForm("OFPST_GROUP_DESC request", "1.1-1.4", 7),
    WireForm("OFPST_GROUP_DESC request", "1.5", 7, "group_id:I 4x"),
)
_DESC11 = entries(
    "groups", WireLayout(GroupDesc, "length:H type:B x group_id:I", entries("buckets", _BUCKET11), type=_TYPE)
)
_DESC15 = entries(
    "groups", WireLayout(GroupDesc, "length:H type:B x group_id:I buckets_len:H 6x", *_BUCKETS15, type=_TYPE)
)
declare(
    GroupDescReply,
    lambda m, how: "".join(f"\n {format_group(group, how.names)}" for group in m.groups),
    WireForm("NXST_GROUP_DESC reply", "1.0", 8, _DESC15),
    WireForm("OFPST_GROUP_DESC reply", "1.1-1.4", 7, _DESC11),
    WireForm("OFPST_GROUP_DESC reply", "1.5", 7, _DESC15),
)
declare(
    GroupStatsRequest,
    _request,
    WireForm("NXST_GROUP request", "1.0", 7, "group_id:I 4x"),
    WireForm("OFPST_GROUP request", "1.1+", 6, "group_id:I 4x"),
)
_COUNTS = "length:H 2x group_id:I references:I 4x packets:Q bytes:Q"
_STATS13 = entries("groups", WireLayout(GroupStats, _COUNTS, "duration_s:I duration_ns:I", rows("buckets", "QQ")))
declare(
    GroupStatsReply,
    lambda m, how: "".join(_stats(stats, how.version) for stats in m.groups),
    WireForm("NXST_GROUP reply", "1.0", 7, _STATS13),
    WireForm(
        "OFPST_GROUP reply", "1.1-1.2", 6, entries("groups", WireLayout(GroupStats, _COUNTS, rows("buckets", "QQ")))
    ),
    WireForm("OFPST_GROUP reply", "1.3+", 6, _STATS13),
)
declare(
    GroupFeaturesRequest,
    None,
    WireForm("NXST_GROUP_FEATURES request", "1.0-1.1", 9),
    WireForm("OFPST_GROUP_FEATURES request", "1.2+", 8),
)
_FEATURES = ("types:I capabilities:I max_groups:4I actions:4I", Derived(write=_write_features))
declare(
    GroupFeaturesReply,
    _features,
    WireForm("NXST_GROUP_FEATURES reply", "1.0-1.1", 9, *_FEATURES),
    WireForm("OFPST_GROUP_FEATURES reply", "1.2+", 8, *_FEATURES),
)
