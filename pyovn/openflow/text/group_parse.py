"""Parses groups in the syntax of `ovs-ofctl`: `group_id=1,type=select,bucket=weight:2,actions=output:1`."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow import ports
from pyovn.openflow.fields import ALL_FIELDS, FIELDS
from pyovn.openflow.messages.flow_parts import ALL_GROUPS
from pyovn.openflow.messages.groups import (
    BUCKET_COMMANDS,
    BUCKET_NAMES,
    GROUP_TYPES,
    Bucket,
    GroupCommand,
    GroupMod,
    GroupType,
)
from pyovn.openflow.ports import parse_port
from pyovn.openflow.text.flow_formats import ANY_FORMAT, formats_of
from pyovn.openflow.text.flow_parse import action_formats, parse_checked_actions
from pyovn.openflow.text.tokens import (
    PlacedError,
    each_pair,
    integer,
    pairs,
    parse_number,
    require,
    split_list,
    split_pair,
)
from pyovn.openflow.text.value_text import parse_value
from pyovn.openflow.versions import OF10, OF15

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from pyovn.openflow.fields import Selection
    from pyovn.openflow.ports import Names

GROUP_COMMANDS = {command.name.lower().replace("or_modify", "or_mod"): command for command in GroupCommand}
"""The command keywords that can start a line in a file of groups."""
_LAST_ID = 0xFFFFFF00
_WITH_BUCKET_IDS = formats_of((OF10, OF15))
_WHOLE = (GroupCommand.ADD, GroupCommand.MODIFY, GroupCommand.ADD_OR_MODIFY)
_OF_WHOLE_GROUPS = {
    "type": "type is",
    "selection_method": "selection method is",
    "selection_method_param": "selection method param is",
    "selection_param": "selection method param is",
    "fields": "fields are",
}


def _id(text: str, what: str, words: Mapping[int, str] | None = None) -> int:
    named = [number for number, word in (words or {}).items() if word == text or number == integer(text)]
    number = named[0] if named else parse_number(text)
    require(named or number <= _LAST_ID, f"invalid {what} id {number}")
    return number


def _selection(text: str, names: Names) -> Selection:
    masks = {}
    for name, mask in pairs(text):
        require(name in FIELDS, f"{name}: unknown field")
        require(FIELDS[name] not in masks, f"{name}: duplicate field")
        masks[FIELDS[name]] = parse_value(FIELDS[name], mask, names)[0] if mask else FIELDS[name].full
        require(masks[FIELDS[name]], f"{name}: values are wildcards here and must not be all-zeros")
    return tuple((field, masks[field]) for field in ALL_FIELDS if field in masks)


def _setting(key: str, value: str, command: GroupCommand, names: Names) -> dict[str, Any]:
    if key == "group_id":
        return {key: _id(value, "group", {ALL_GROUPS: "all"})}
    if key == "command_bucket_id":
        require(command in BUCKET_COMMANDS, "command bucket id is not needed")
        require(value != "all" or command is GroupCommand.REMOVE_BUCKET, "command_bucket_id=all is not permitted")
        return {key: _id(value, "command bucket", BUCKET_NAMES)}
    require(key in _OF_WHOLE_GROUPS, f"unknown keyword {key}")
    require(command in _WHOLE, f"{_OF_WHOLE_GROUPS[key]} not needed")
    if key == "type":
        require(value in (*GROUP_TYPES, "fast_failover"), f"invalid group type {value}")
        return {key: GroupType(GROUP_TYPES.index(value)) if value in GROUP_TYPES else GroupType.FAST_FAILOVER}
    if key == "selection_method":
        require(len(value.encode()) < 16, "selection method is longer than 15 bytes long")
        return {key: value}
    return (
        {"selection_fields": _selection(value, names)}
        if key == "fields"
        else {"selection_param": parse_number(value, 64)}
    )


def _bucket(text: str, group: GroupMod, names: Names) -> Bucket:
    settings: dict[str, Any] = {"weight": 1 if group.type is GroupType.SELECT else 0}
    actions = []
    for _, part in split_list(text):
        key, value = split_pair(part)
        if key == "weight":
            settings[key] = parse_number(value, 16, key)
        elif key == "watch_port":
            settings[key] = port = parse_port(value, names, "{}: invalid watch_port")
            require(port < ports.MAX or port in (ports.NONE, ports.CONTROLLER), f"{value}: invalid watch_port")
        elif key in ("watch_group", "bucket_id"):
            settings[key] = _id(value, key)
        else:
            actions.append(value if key in ("action", "actions") else part)
    require(actions, "bucket must specify actions")
    is_watching = "watch_port" in settings or "watch_group" in settings
    require(
        is_watching or group.type is not GroupType.FAST_FAILOVER,
        "fast failover bucket requires watch_port or watch_group",
    )
    may_weigh = group.type is GroupType.SELECT or group.command is GroupCommand.INSERT_BUCKET
    require(may_weigh or not settings["weight"], "Only select groups can have bucket weights.")
    return Bucket(parse_checked_actions(",".join(actions), names), **settings)


def parse_group(text: str, command: GroupCommand = GroupCommand.ADD, names: Names = None) -> tuple[GroupMod, int]:
    """Parse a group.

    Returns the `GroupMod` and the flow formats that can express it. Raises ValueError, which names the invalid part.
    """
    head, *texts = text.split("bucket=")
    require(not texts or command in (*_WHOLE, GroupCommand.INSERT_BUCKET), "bucket is not needed")
    settings: dict[str, Any] = {"group_id": ALL_GROUPS} if command is GroupCommand.DELETE and not text.strip() else {}
    each_pair(head, lambda key, value: settings.update(_setting(key, value, command, names)))
    require("group_id" in settings, "must specify a group_id")
    require("type" in settings or command not in _WHOLE, "must specify a type")
    require(
        "command_bucket_id" in settings or command is not GroupCommand.INSERT_BUCKET, "must specify a command bucket id"
    )
    group = GroupMod(command, **settings)
    require(
        group.selection_method == "hash" or not group.selection_fields,
        'fields may only be specified with "selection_method=hash"',
    )
    require(
        group.selection_method or not group.selection_param,
        'selection_method_param is only allowed with "selection_method"',
    )
    require(group.type is not GroupType.INDIRECT or len(texts) <= 1, "Indirect groups can have at most one bucket.")
    formats = _WITH_BUCKET_IDS if command in BUCKET_COMMANDS or group.selection_method else ANY_FORMAT
    buckets = []
    offset = len(head)
    for bucket_text in texts:
        try:
            buckets.append(_bucket(bucket_text, group, names))
        except ValueError as problem:
            raise PlacedError(problem, offset) from None
        formats &= action_formats(buckets[-1].actions, instructions=False)
        offset += len("bucket=") + len(bucket_text)
    return replace(group, buckets=tuple(buckets)), formats
