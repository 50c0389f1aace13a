"""Saves the flows, groups, meters and TLV tables of bridges in a directory, and restores them. It works with Open vSwitch, too.

The files are in the syntax of `ovs-ofctl`. A shell script next to them restores them where this package is no longer installed.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from shlex import quote

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ofctl.client import ERROR_TYPE, OpenFlowClient, Refusal
from pyovn.cli.ofctl.extensions import parse_mappings
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import Message, encode
from pyovn.openflow.messages.session import FlowModTableId, SetFlowFormat
from pyovn.openflow.text.flow_dump import FlowPrinter
from pyovn.openflow.text.flow_parse import parse_flow
from pyovn.openflow.text.group_parse import parse_group
from pyovn.openflow.text.message_text import format_bytes
from pyovn.openflow.text.meter_parse import parse_meter
from pyovn.openflow.versions import OF10, OF13, VERSION_NAMES, VERSIONS
from pyovn.programs.client.blocking import ConnectError, dial
from pyovn.programs.services.commands import ServiceError

PATIENCE_S = 60.0
"""How long a switch may be silent."""
BATCH = 100
_ADD_OR_MODIFY = "add_or_mod "
_FAILURES = Unreachable, Refusal, OpenFlowError, OSError

SCRIPT = """\
#!/bin/sh
# Written by ovs-ctl save-flows. Run "sh restore wait" before the new ovs-vswitchd starts, and "sh restore" afterwards.
vsctl() { ovs-vsctl --no-wait --timeout=60 "$@"; }
ofctl() { ovs-ofctl --timeout=600 --no-names -O "$version" "$@" </dev/null || status=1; }
restore() {
    version=$2
    while read -r line; do ofctl add-tlv-map "$1" "$line"; done <"./$1.tlv"
    while read -r line; do ofctl add-meter "$1" "$line"; done <"./$1.meters"
    ofctl add-groups "$1" "./$1.groups"
    ofctl del-flows "$1"
    ofctl add-flows "$1" "./$1.flows"
}

if [ "${1-}" = wait ]; then
    vsctl set Open_vSwitch . other_config:flow-restore-wait=true
    exit
fi
cd "$(dirname "$0")" || exit
status=0
%s
vsctl remove Open_vSwitch . other_config flow-restore-wait && exit $status
"""


def save(rundir: str, directory: Path) -> None:
    """Save the tables of all bridges that have a socket in `rundir`, replacing `directory`. `ServiceError` if that fails."""
    if directory.exists() and any(directory.iterdir()) and not (directory / "restore").exists():
        raise ServiceError(f"{directory} has other files")
    with tempfile.TemporaryDirectory(prefix=".saving", dir=directory.parent) as scratch:
        (new := Path(scratch, "new")).mkdir()
        calls = [_save_bridge(rundir, path.stem, new) for path in sorted(Path(rundir).glob("*.mgmt"))]
        (new / "restore").write_text(SCRIPT % "".join(calls))
        shutil.rmtree(directory, ignore_errors=True)
        new.rename(directory)


def _save_bridge(rundir: str, bridge: str, directory: Path) -> str:
    """Returns the bridge's line of the script."""
    try:
        if (client := _connect(rundir, bridge)) is None:
            return ""
        with closing(client):
            for suffix, (dump, _) in _PARTS.items():
                (directory / f"{bridge}.{suffix}").write_text("".join(f"{line}\n" for line in dump(client)))
    except _FAILURES as error:
        raise ServiceError(f"could not save the flows of {bridge} ({error})") from None
    return f"restore {quote(bridge)} {VERSION_NAMES[client.version]}\n"


def restore(rundir: str, directory: Path) -> list[str]:
    """Replace the tables of the bridges that still exist. Returns a line for each entry that was left out."""
    bridges = sorted(path.stem for path in directory.glob("*.flows"))
    return [f"{bridge}: {problem}" for bridge in bridges for problem in _restore_bridge(rundir, bridge, directory)]


def _restore_bridge(rundir: str, bridge: str, directory: Path) -> Iterator[str]:
    try:
        if (client := _connect(rundir, bridge)) is None:
            return
        with closing(client):
            _clear(client)
            for suffix, (_, parse) in _PARTS.items():
                yield from _send(client, (directory / f"{bridge}.{suffix}").read_text(errors="replace").splitlines(), parse)
    except _FAILURES as error:
        yield str(error)


def _connect(rundir: str, bridge: str) -> OpenFlowClient | None:
    """A session in the bridge's highest version; None if no switch listens on its socket."""
    try:
        stream = dial(f"unix:{os.path.join(rundir, bridge)}.mgmt", default_port=0)
    except ConnectError:
        return None
    stream.settimeout(PATIENCE_S)
    client = OpenFlowClient(stream, bridge, VERSIONS)
    if client.version == OF10:
        client.tell(SetFlowFormat(2), FlowModTableId(True))
    return client


def _clear(client: OpenFlowClient) -> None:
    meters = [of.MeterMod(of.MeterCommand.DELETE, of.ALL_METERS)] if client.version >= OF13 else []
    flows, groups = of.FlowMod(command=of.FlowCommand.DELETE, table=of.ALL_TABLES), of.GroupMod(of.GroupCommand.DELETE, of.ALL_GROUPS)
    client.tell(flows, groups, *meters, of.TlvTableMod(of.TlvCommand.CLEAR))


def _send(client: OpenFlowClient, lines: list[str], parse: Callable[[str], Message]) -> Iterator[str]:
    """Send each line by itself, so that a refused one costs no others; yields these with the reasons."""
    for start in range(0, len(lines), BATCH):
        sent, messages = {}, []
        for line in lines[start : start + BATCH]:
            try:
                messages.append(client.encode(parse(line)))
                sent[messages[-1][4:8]] = line
            except (ValueError, OpenFlowError, CommandError) as error:
                yield f"{line} ({error})"
        client.send(*messages)
        client.ask(of.BarrierRequest(), of.BarrierReply)
        yield from (f"{sent.get(data[4:8])} ({Refusal(data)})" for data in client.take_errors())


def _dump_tlv(client: OpenFlowClient) -> Iterator[str]:
    for each in client.ask(of.TlvTableRequest(), of.TlvTableReply)[0].mappings:
        yield f"{{class={each.option_class:#x},type={each.option_type:#x},len={each.length}}}->tun_metadata{each.index}"


def _dump_meters(client: OpenFlowClient) -> Iterator[str]:
    for reply in client.ask(of.MeterConfigRequest(), of.MeterConfigReply) if client.version >= OF13 else ():
        yield from (_text(client, replace(reply, meters=(meter,))) for meter in reply.meters)


def _dump_groups(client: OpenFlowClient) -> Iterator[str]:
    """All groups are first added empty, because they may refer to each other."""
    groups = [group for reply in client.ask(of.GroupDescRequest(), of.GroupDescReply) for group in reply.groups]
    yield from (f"{_ADD_OR_MODIFY}group_id={group.group_id},type=all" for group in groups)
    yield from (_ADD_OR_MODIFY + _text(client, of.GroupDescReply((group,))) for group in groups)


def _dump_flows(client: OpenFlowClient) -> Iterator[str]:
    printer = FlowPrinter(client.version, None, stats=False)
    for data in client.replies(of.FlowStatsRequest()):
        if data[1] == ERROR_TYPE:
            raise Refusal(data)
        yield from map(str.strip, printer.lines(data).splitlines())


def _parse_flow(line: str) -> of.FlowMod:
    flow, _ = parse_flow(line)
    return replace(flow, table=0) if flow.table == of.ALL_TABLES else flow


def _text(client: OpenFlowClient, reply: Message) -> str:
    """The entry of a reply in one line."""
    return " ".join(format_bytes(encode(reply, client.version, 0)).partition("\n")[2].split())


_PARTS: dict[str, tuple[Callable[[OpenFlowClient], Iterator[str]], Callable[[str], Message]]] = {
    "tlv": (_dump_tlv, lambda line: of.TlvTableMod(of.TlvCommand.ADD, parse_mappings(line))),
    "meters": (_dump_meters, parse_meter),
    "groups": (_dump_groups, lambda line: parse_group(line.removeprefix(_ADD_OR_MODIFY), of.GroupCommand.ADD_OR_MODIFY)[0]),
    "flows": (_dump_flows, _parse_flow),
}
"""How each file is written and parsed, by its suffix. Entries may refer to those of earlier files."""
