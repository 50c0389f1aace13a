"""The commands of ovs-ofctl that change and print OpenFlow groups."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.call import dump_one
from pyovn.cli.ofctl.changes import first_word, print_parsed, read_lines, send_changes
from pyovn.openflow.messages.flow_parts import ALL_GROUPS
from pyovn.openflow.messages.groups import GroupCommand, GroupDescRequest, GroupFeaturesRequest, GroupStatsRequest
from pyovn.openflow.text import group_parse
from pyovn.openflow.text.flow_formats import formats_of
from pyovn.openflow.text.flow_parse import parse_group_id
from pyovn.openflow.versions import OF10, OF15

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.openflow.messages.groups import GroupMod


def group_of(call: OfctlCall, text: str, command: GroupCommand | None) -> tuple[GroupMod, int]:
    """Parse a group; also returns the formats that can express it. If `command` is None, an optional first keyword
    gives it (default: add).
    """
    if command is None:
        text, command = first_word(text, group_parse.GROUP_COMMANDS, GroupCommand.ADD)
    return group_parse.parse_group(text, command, call.names)


def _change(call: OfctlCall, command: GroupCommand, *, is_file: bool = False) -> None:
    if command is GroupCommand.INSERT_BUCKET and not call.options.formats & formats_of((OF10, OF15)):
        raise CommandError("insert-bucket needs OpenFlow 1.5 or later ('-O OpenFlow15')")
    if is_file or call.word(1) == "-":
        fixed = None if command is GroupCommand.ADD else command
        send_changes(call, *read_lines(call, call.words[1], lambda line: group_of(call, line, fixed)))
    else:
        group, formats = group_of(call, call.word(1), command)
        send_changes(call, [group], formats)


def add_group(call: OfctlCall) -> None:
    """`add-group SWITCH GROUP`: add a group."""
    _change(call, GroupCommand.ADD)


def add_groups(call: OfctlCall) -> None:
    """`add-groups SWITCH FILE`: add the groups in a file; none if a line is wrong."""
    _change(call, GroupCommand.ADD, is_file=True)


def mod_group(call: OfctlCall) -> None:
    """`mod-group SWITCH GROUP`: change a group; with --may-create, add it if it is missing."""
    _change(call, GroupCommand.ADD_OR_MODIFY if "may-create" in call.options else GroupCommand.MODIFY)


def del_groups(call: OfctlCall) -> None:
    """`del-groups SWITCH [GROUP]`: delete a group, or all."""
    _change(call, GroupCommand.DELETE)


def insert_buckets(call: OfctlCall) -> None:
    """`insert-buckets SWITCH GROUP`: add buckets to a group."""
    _change(call, GroupCommand.INSERT_BUCKET)


def remove_buckets(call: OfctlCall) -> None:
    """`remove-buckets SWITCH GROUP`: remove buckets from a group."""
    _change(call, GroupCommand.REMOVE_BUCKET)


def _group_id(call: OfctlCall) -> int:
    return parse_group_id(call.word(1, "all").removeprefix("group_id="))


def dump_groups(call: OfctlCall) -> None:
    """`dump-groups SWITCH [GROUP]`: print groups."""
    wanted = _group_id(call)
    dump_one(call, GroupDescRequest(wanted), None if wanted == ALL_GROUPS else lambda group: group.group_id == wanted)


def dump_group_stats(call: OfctlCall) -> None:
    """`dump-group-stats SWITCH [GROUP]`: print the statistics of groups."""
    call.dump(GroupStatsRequest(_group_id(call)))


def dump_group_features(call: OfctlCall) -> None:
    """`dump-group-features SWITCH`: print which groups the switch supports."""
    call.dump(GroupFeaturesRequest())


def parse_group(call: OfctlCall) -> None:
    """`parse-group GROUP`: print a group as it would be sent, without a switch."""
    group, formats = group_parse.parse_group(call.words[0])
    print_parsed(call, [group], formats, by_version=True)
