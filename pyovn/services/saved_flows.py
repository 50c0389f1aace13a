"""Saves the flows, groups, meters and TLV tables of bridges in a directory, and restores them. It also works with
upstream's ovs-vswitchd.

The files use the syntax of `ovs-ofctl`. A shell script next to them can restore them after pyovn has been uninstalled.
For speed, the flows are also saved as OpenFlow messages. These are used if the text is unchanged and the OpenFlow
version is the same.
"""

from __future__ import annotations

import os
import shutil
import tempfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from shlex import quote

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ofctl.client import ERROR_TYPE, NoCommonVersion, OpenFlowClient, Refusal
from pyovn.cli.ofctl.extensions import parse_mappings
from pyovn.command_io.blocking import ConnectError, dial
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.large_groups import MANUFACTURER, safe_description_requests
from pyovn.openflow.message import OF15
from pyovn.openflow.message_registry import Message, encode
from pyovn.openflow.messages.flow_entries import FlowEntry, flow_entries
from pyovn.openflow.messages.session import FlowModTableId, SetFlowFormat
from pyovn.openflow.text.flow_dump import FlowPrinter
from pyovn.openflow.text.flow_parse import parse_flow
from pyovn.openflow.text.group_parse import parse_group
from pyovn.openflow.text.message_text import format_bytes
from pyovn.openflow.text.meter_parse import parse_meter
from pyovn.openflow.versions import OF10, OF13, VERSION_NAMES, VERSIONS
from pyovn.services.commands import ServiceError

PATIENCE_S = 60.0
"""The time-out for each reply from ovs-vswitchd."""
BATCH = 100
_ADD_OR_MODIFY = "add_or_mod "
_INSERT_BUCKETS = "insert_bucket "
_FLOWS, _FLOWS_10 = "flows", "flows10"
"""The file suffixes for the flows that are restored in the bridge's highest OpenFlow version, and for those restored in
OpenFlow 1.0.
"""
_MESSAGES = "messages"
"""The suffix of the file that has a checksum, and then a flow_mod for each line of `_FLOWS`."""
_FIRST_XID = 1 << 31
"""The transaction id of the first of these messages. The client's own requests have lower ids."""
_ADDED_MEANWHILE = "NXTTMFC_ALREADY_MAPPED", "OFPMMFC_METER_EXISTS"
"""The OpenFlow errors that are ignored, because they only mean that a controller has already added the entry during the
restore.
"""
_FAILURES = Unreachable, Refusal, OpenFlowError, OSError
_BAD_LINE = ValueError, OpenFlowError, CommandError

SCRIPT = """\
#!/bin/sh
# Written by ovs-ctl save-flows. Run "sh restore wait" before the new ovs-vswitchd starts, and "sh restore" afterwards.
vsctl() { ovs-vsctl --no-wait --timeout=60 "$@"; }
ofctl() { ovs-ofctl --timeout=600 --no-names -O "$version" "$@" </dev/null || status=1; }
restore() {
    version=$2
    # ovs-ofctl would take a name for an option if it begins with "-", and for an address if it has a colon.
    case $1 in -* | *:*) bridge=unix:${OVS_RUNDIR:-$rundir}/$1.mgmt ;; *) bridge=$1 ;; esac
    while read -r line; do ofctl add-tlv-map "$bridge" "$line"; done <"./$1.tlv"
    while read -r line; do ofctl add-meter "$bridge" "$line"; done <"./$1.meters"
    ofctl add-groups "$bridge" "./$1.groups"
    ofctl del-flows "$bridge"
    ofctl add-flows "$bridge" "./$1.flows"
    version=OpenFlow10
    [ ! -s "./$1.flows10" ] || ofctl add-flows "$bridge" "./$1.flows10"
}

if [ "${1-}" = wait ]; then
    vsctl set Open_vSwitch . other_config:flow-restore-wait=true
    exit
fi
cd "$(dirname "$0")" || exit
status=0
rundir=%s
%s# A controller that has connected meanwhile must install its flows again.
ovs-appctl --timeout=60 bridge/reconnect || status=1
vsctl remove Open_vSwitch . other_config flow-restore-wait && exit $status
"""


def save(rundir: str, directory: Path, describe: Callable[[str], str]) -> None:
    """Save the tables of all bridges that have a socket in `rundir`, replacing `directory`. `ServiceError` if that
    fails.

    `describe` returns the output of `bridge/dump-flows` for a bridge.
    """
    if directory.exists() and any(directory.iterdir()) and not (directory / "restore").exists():
        raise ServiceError(f"{directory} has other files")
    with tempfile.TemporaryDirectory(prefix=".saving", dir=directory.parent) as scratch:
        (new := Path(scratch, "new")).mkdir(0o700)
        calls = [_save_bridge(rundir, path.stem, new, describe) for path in sorted(Path(rundir).glob("*.mgmt"))]
        (new / "restore").write_text(SCRIPT % (quote(os.path.abspath(rundir)), "".join(calls)))
        shutil.rmtree(directory, ignore_errors=True)
        new.rename(directory)


def _save_bridge(rundir: str, bridge: str, directory: Path, describe: Callable[[str], str]) -> str:
    """Write a bridge's files; returns its line of the restore script, or "" if nothing listens on the bridge's
    management socket.
    """
    try:
        if (client := _connect(rundir, bridge)) is None:
            return ""
        with closing(client):
            files = {suffix: list(dump(client)) for suffix, (dump, _) in _PARTS.items()}
            replies = list(_flow_replies(client))
        files[_FLOWS] = list(_flow_lines(replies, client.version))
        entries = (
            dict(zip(files[_FLOWS], (entry for data in replies for entry in flow_entries(data))))
            if client.version >= OF13
            else {}
        )
        originals = _originals(rundir, bridge, files[_FLOWS], client.version)
        if any("push_vlan" in line for line in originals):
            pushing = set(_pushing_vlans(describe(bridge)))
            originals = {line: original for line, original in originals.items() if _identity(original) not in pushing}
        files[_FLOWS], files[_FLOWS_10] = (
            [line for line in files[_FLOWS] if line not in originals],
            list(originals.values()),
        )
        for suffix, lines in files.items():
            (directory / f"{bridge}.{suffix}").write_text("".join(f"{line}\n" for line in lines))
        if entries:
            _save_messages(directory / f"{bridge}.{_MESSAGES}", files[_FLOWS], entries, client.version)
    except _FAILURES as error:
        raise ServiceError(f"could not save the flows of {bridge} ({error})") from None
    return f"restore {quote(bridge)} {VERSION_NAMES[client.version]}\n"


def _save_messages(file: Path, lines: list[str], entries: dict[str, FlowEntry], version: int) -> None:
    flows = enumerate((entries[line] for line in lines), _FIRST_XID)
    messages = b"".join(entry.addition(number, entry.flags & ~of.FlowFlag.CHECK_OVERLAP) for number, entry in flows)
    file.write_bytes(_checksum(lines, messages, version) + messages)


def _checksum(lines: list[str], messages: bytes, version: int) -> bytes:
    return zlib.crc32(messages, zlib.crc32("\n".join(lines).encode(), version)).to_bytes(4)


def _originals(rundir: str, bridge: str, lines: list[str], version: int) -> dict[str, str]:
    """Map each flow line to its OpenFlow 1.0 form, if the flow was added in OpenFlow 1.0 and has different actions
    there.

    Later versions cannot express some 1.0 actions exactly. For example, `mod_vlan_vid` adds a tag only to a frame that
    has none. ovs-vswitchd gives flows that were added in OpenFlow 1.0 the flag `reset_counts`.
    """
    candidates = {line for line in lines if "reset_counts" in line} if version > OF10 else set()
    try:
        if not candidates or (client := _connect(rundir, bridge, (OF10,))) is None:
            return {}
    except NoCommonVersion:
        return {}
    printer = FlowPrinter(version, None, stats=False)
    with closing(client):
        return {
            line: flagged
            for original in _flow_lines(_flow_replies(client), OF10)
            for line, flagged in _converted(original, printer, version)
            if line in candidates and line.partition("actions=")[2] != original.partition("actions=")[2]
        }


def _pushing_vlans(dump: str) -> Iterator[object]:
    """The (table, priority, match) of each flow in the output of `bridge/dump-flows` that really has a `push_vlan`
    action.

    An OpenFlow dump cannot tell: it shows `push_vlan,mod_vlan_vid` of version 1.1 exactly like `mod_vlan_vid` of
    version 1.0.
    """
    for line in dump.splitlines():
        head, _, actions = line.partition("actions=")
        if "push_vlan" in actions:
            with suppress(*_BAD_LINE):
                yield _identity(f"{head.replace('table_id=', 'table=')}actions=drop")


def _identity(line: str) -> object:
    flow = _parse_flow(line)
    return flow.table, flow.priority, flow.match


def _converted(original: str, printer: FlowPrinter, version: int) -> Iterator[tuple[str, str]]:
    """Yield pairs of (how OpenFlow `version` would dump this flow, its OpenFlow 1.0 line).

    A 1.0 dump shows no flags, so there is one pair with `send_flow_rem` and one without.
    """
    with suppress(*_BAD_LINE):
        mod = _parse_flow(original)
        flow = of.FlowStats(
            mod.match, mod.actions, mod.table, mod.priority, mod.cookie, 0, 0, mod.idle_timeout, mod.hard_timeout
        )
        for flag, word in ((0, ""), (of.FlowFlag.SEND_FLOW_REM, "send_flow_rem ")):
            reply = of.FlowStatsReply((replace(flow, flags=of.FlowFlag.RESET_COUNTS | flag),))
            yield printer.lines(encode(reply, version, 0)).strip(), word + original


def restore(rundir: str, directory: Path) -> list[str]:
    """Replace the flows, groups, meters and TLV tables of the saved bridges that still exist.

    Returns a line for each entry that could not be restored.
    """
    bridges = sorted(path.stem for path in directory.glob("*.flows"))
    return [f"{bridge}: {problem}" for bridge in bridges for problem in _restore_bridge(rundir, bridge, directory)]


def _restore_bridge(rundir: str, bridge: str, directory: Path) -> Iterator[str]:
    try:
        if (client := _connect(rundir, bridge)) is None:
            return
        with closing(client):
            _clear(client)
            for suffix, (_, parse) in _PARTS.items():
                yield from _send(client, _lines(directory / f"{bridge}.{suffix}"), parse)
            lines = _lines(directory / f"{bridge}.{_FLOWS}")
            yield from _send(client, _send_messages(client, directory / f"{bridge}.{_MESSAGES}", lines), _parse_flow)
        file = directory / f"{bridge}.{_FLOWS_10}"
        if file.exists() and (lines := _lines(file)) and (client := _connect(rundir, bridge, (OF10,))):
            with closing(client):
                yield from _send(client, lines, _parse_flow)
    except _FAILURES as error:
        yield str(error)


def _lines(file: Path) -> list[str]:
    return file.read_text(errors="replace").splitlines()


def _connect(rundir: str, bridge: str, versions: Sequence[int] = VERSIONS) -> OpenFlowClient | None:
    """An OpenFlow session in the highest of these versions that the bridge supports; None if nothing listens on its
    management socket.
    """
    try:
        stream = dial(f"unix:{os.path.join(rundir, bridge)}.mgmt", default_port=0)
    except ConnectError:
        return None
    stream.settimeout(PATIENCE_S)
    client = OpenFlowClient(stream, bridge, versions)
    if client.version == OF10:
        client.send_checked(SetFlowFormat(2), FlowModTableId(True))
    return client


def _clear(client: OpenFlowClient) -> None:
    meters = [of.MeterMod(of.MeterCommand.DELETE, of.ALL_METERS)] if client.version >= OF13 else []
    flows = of.FlowMod(command=of.FlowCommand.DELETE, table=of.ALL_TABLES)
    groups = of.GroupMod(of.GroupCommand.DELETE, of.ALL_GROUPS)
    client.send_checked(flows, groups, *meters, of.TlvTableMod(of.TlvCommand.CLEAR))


def _send_messages(client: OpenFlowClient, file: Path, lines: list[str]) -> list[str]:
    """Send the flows from their saved messages.

    Returns the lines that must be sent as text: the refused ones, or all if the file is missing or does not fit.
    """
    try:
        content = file.read_bytes()
    except OSError:
        return lines
    if content[:4] != _checksum(lines, content[4:], client.version):
        return lines
    refused = set()
    at = 4
    while at < len(content):
        batch: list[bytes] = []
        while at < len(content) and len(batch) < BATCH:
            batch.append(content[at : (at := at + int.from_bytes(content[at + 2 : at + 4]))])
        client.send(*batch)
        client.ask(of.BarrierRequest(), of.BarrierReply)
        refused |= {int.from_bytes(error[4:8]) for error in client.take_errors()}
    return [line for number, line in enumerate(lines, _FIRST_XID) if number in refused]


def _send(client: OpenFlowClient, lines: list[str], parse: Callable[[str], Message]) -> Iterator[str]:
    """Send each line as its own message, so that a refused line does not affect the others.

    Yields the refused lines with the reasons.
    """
    for start in range(0, len(lines), BATCH):
        sent = {}
        messages = []
        for line in lines[start : start + BATCH]:
            try:
                messages.append(client.encode(parse(line)))
                sent[messages[-1][4:8]] = line
            except _BAD_LINE as error:
                yield f"{line} ({error})"
        client.send(*messages)
        client.ask(of.BarrierRequest(), of.BarrierReply)
        for data in client.take_errors():
            if (reason := str(Refusal(data))) not in _ADDED_MEANWHILE:
                yield f"{sent.get(data[4:8])} ({reason})"


def _dump_tlv(client: OpenFlowClient) -> Iterator[str]:
    for each in client.ask(of.TlvTableRequest(), of.TlvTableReply)[0].mappings:
        yield f"{{class={each.option_class:#x},type={each.option_type:#x},len={each.length}}}->tun_metadata{each.index}"


def _dump_meters(client: OpenFlowClient) -> Iterator[str]:
    if client.version < OF13:
        return
    for reply in client.ask(of.MeterConfigRequest(), of.MeterConfigReply):
        yield from (_text(client, replace(reply, meters=(meter,))) for meter in reply.meters)


def _dump_groups(client: OpenFlowClient) -> Iterator[str]:
    """The lines that restore the groups.

    All groups are first added without buckets, because they may refer to each other. A large one arrives in parts.
    """
    replies = [reply for request in _group_requests(client) for reply in client.ask(request, of.GroupDescReply)]
    groups = [group for reply in replies for group in reply.groups]
    for number in dict.fromkeys(group.group_id for group in groups):
        yield f"{_ADD_OR_MODIFY}group_id={number},type=all"
    previous = None
    for group in groups:
        text = _text(client, of.GroupDescReply((group,)))
        if group.group_id == previous:
            buckets = text[text.index("bucket=") :]
            yield f"{_INSERT_BUCKETS}group_id={group.group_id},command_bucket_id=last,{buckets}"
        else:
            yield _ADD_OR_MODIFY + text
        previous = group.group_id


def _group_requests(client: OpenFlowClient) -> list[of.GroupDescRequest]:
    """The requests for all groups, except those that would abort upstream's switch. A controller adds them again."""
    (description,) = client.ask(of.DescRequest(), of.DescReply)
    # Only OpenFlow 1.5 can ask for one group.
    if description.manufacturer == MANUFACTURER or client.version < OF15:
        return [of.GroupDescRequest()]
    statistics = client.ask(of.GroupStatsRequest(), of.GroupStatsReply)
    return safe_description_requests(group for reply in statistics for group in reply.groups)


def _parse_group(line: str) -> of.GroupMod:
    command = of.GroupCommand.INSERT_BUCKET if line.startswith(_INSERT_BUCKETS) else of.GroupCommand.ADD_OR_MODIFY
    group, _ = parse_group(line.removeprefix(_INSERT_BUCKETS).removeprefix(_ADD_OR_MODIFY), command)
    return group


def _flow_replies(client: OpenFlowClient) -> Iterator[bytes]:
    for data in client.replies(of.FlowStatsRequest()):
        if data[1] == ERROR_TYPE:
            raise Refusal(data)
        yield data


def _flow_lines(replies: Iterable[bytes], version: int) -> Iterator[str]:
    printer = FlowPrinter(version, None, stats=False)
    for data in replies:
        # Drop `check_overlap`. On restore, it would make ovs-vswitchd refuse this flow if an overlapping flow,
        # originally added later, is restored first.
        yield from map(str.strip, printer.lines(data).replace(" check_overlap ", " ").splitlines())


def _parse_flow(line: str) -> of.FlowMod:
    flow, _ = parse_flow(line)
    return replace(flow, table=0) if flow.table == of.ALL_TABLES else flow


def _text(client: OpenFlowClient, reply: Message) -> str:
    """Format a reply that has a single entry as one line, without its heading."""
    return " ".join(format_bytes(encode(reply, client.version, 0)).partition("\n")[2].split())


_PARTS: dict[str, tuple[Callable[[OpenFlowClient], Iterator[str]], Callable[[str], Message]]] = {
    "tlv": (_dump_tlv, lambda line: of.TlvTableMod(of.TlvCommand.ADD, parse_mappings(line))),
    "meters": (_dump_meters, parse_meter),
    "groups": (_dump_groups, _parse_group),
}
"""For each file suffix, the functions that dump and parse its lines, in restore order. The flows come last, because
they refer to these entries.
"""
