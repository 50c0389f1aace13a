"""`pyovn apply`: makes the northbound database agree with a topology file, in one transaction."""

from __future__ import annotations

import json
from pathlib import PurePath
from typing import TYPE_CHECKING, Any

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError, ServerError, Target, TimedOut, Unreachable
from pyovn.cli.ctl import grammar
from pyovn.cli.ctl.progress import Progress, progress_of
from pyovn.cli.ctl.rows import Rows
from pyovn.cli.nbctl import PROGRAM
from pyovn.cli.nbctl.foresight import try_out, unchanged
from pyovn.cli.options import Option
from pyovn.cli.selections import select
from pyovn.commands import databases, questions
from pyovn.commands.call import Call
from pyovn.commands.databases import MAX_SILENCE_S, NORTHBOUND, SOUTHBOUND
from pyovn.commands.syntax import Syntax
from pyovn.core.listing import some_of
from pyovn.core.mistake import Mistake
from pyovn.core.printable import printable
from pyovn.ovsdb.data.plain import plain
from pyovn.topology.file import Topology, lab_only_keys, read_topology
from pyovn.topology.formats import TopologyFileError
from pyovn.topology.names import is_name, why_no_name
from pyovn.topology.plan import Plan
from pyovn.topology.report import entries_of, summary
from pyovn.topology.rows import GLOBAL, Snapshot
from pyovn.topology.titles import title
from pyovn.topology.transaction import operations_of

if TYPE_CHECKING:
    from pyovn.cli.client import Client

WAIT_S = 60
FIRST_COMMIT = "Committed. This is the database's first transaction, which cannot be undone."
USAGE = """\
usage: pyovn apply [OPTIONS] FILE.toml|FILE.yaml

Make the northbound database agree with a topology file: show the plan, ask, and commit it as one transaction.
Only the rows that this file has made are changed. `pyovn undo` reverts the transaction.
"""
OPTIONS = (
    Option("diff", help="only show the plan; the exit status is 1 if anything differs"),
    Option("yes", short="y", help="commit without asking"),
    Option("adopt", help="take over the rows that the file describes and that were made by hand"),
    Option("preview", "optional", metavar="all", help="also show the traffic that would start or stop"),
    Option("check", "required", metavar="FILE", help="refuse a plan that breaks a line of this `pyovn check` file"),
    questions.OUTSIDE,
    Option("well-behaved", help="for --check, assume that senders use their own addresses and ordinary headers"),
    Option(
        "wait",
        "optional",
        metavar="sb|hv",
        help="wait until all hosts have the change, or with sb until ovn-northd has it",
    ),
    Option("json", help="print the plan and the outcome as JSON"),
)
NOTES = """\
The exit status is 0 if the database agrees with the file in the end. It is 1 if --diff finds a difference, if --check
refuses the plan, or if you decline it. It is 2 for any error.
"""
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    NOTES,
    databases.declare_options(
        sb="the southbound database, for the hosts' names and for --preview and --check (default: $OVN_SB_DB, or this "
        "machine's)",
        timeout=f"the limit for --wait (default: {WAIT_S}), and for a server's silence (default: {MAX_SILENCE_S})",
    ),
    finds_installation=True,
    keeps_running=True,
)


def run(call: Call) -> int:
    file = _file_of(call)
    call.host.postpone_garbage_collection()
    call.databases.choose_only_zone("this command")
    try:
        topology = read_topology(call.host.read(file))
        name = _name_of(topology, file)
        client = call.databases.client(NORTHBOUND)
        plan = Plan(topology, name, Snapshot.read(client), adopt="adopt" in call.options)
    except Mistake as error:
        raise CommandError(f"{file}: {_with_key(error)}") from None
    operations = operations_of(plan)
    report = _Report(call, plan)
    try:
        status = _carry_out(call, client, report, operations)
    finally:
        report.finish()
    return status


def _file_of(call: Call) -> str:
    """Check the command line, and return its operand."""
    options = call.options
    if len(call.words) != 1:
        raise CommandError("name one topology file; use --help for usage")
    if options.get("preview", "") not in ("", "all"):
        raise CommandError("write --preview or --preview=all")
    if options.get("wait", "") not in ("", *PROGRAM.waits_for):
        raise CommandError("write --wait, --wait=hv or --wait=sb")
    if "check" in options and not options["check"]:
        raise CommandError("--check needs the name of a file")
    if "well-behaved" in options and "check" not in options:
        raise CommandError("--well-behaved goes with --check")
    if "outside" in options and "check" not in options and "preview" not in options:
        raise CommandError("--outside goes with --check or --preview")
    return call.words[0]


def _name_of(topology: Topology, file: str) -> str:
    if topology.name:
        return topology.name
    path = PurePath(file)
    if path.suffix and is_name(path.stem):
        return path.stem
    reason = why_no_name(path.stem) if path.suffix else "has no suffix, so it may be a pipe's"
    raise Mistake(f'the name "{path.stem}" cannot label the rows, because it {reason}; add name = "NAME" at the top')


def _with_key(error: Mistake) -> str:
    if not isinstance(error, TopologyFileError) or not error.key or error.key == ("the file",):
        return str(error)
    line, _, text = str(error).partition(": ")
    key = error.key[:1] if error.key[0] == "commands" else error.key
    return f"{line}: {'.'.join(key)}: {text.removeprefix(f'{key[-1]}: ')}"


class _Report:
    """The output: lines as they become known, or one JSON object at the end."""

    def __init__(self, call: Call, plan: Plan) -> None:
        self._call = call
        self.plan = plan
        self.is_json = "json" in call.options
        entries = entries_of(plan)
        skipped = [*lab_only_keys(plan.wanted.topology), *(f"`{line}`" for line in plan.wanted.skipped_lines)]
        changed = {change.old for change in plan.changes}
        by_hand = sorted((title(plan.live, row), row in changed) for row in plan.added_by_hand())
        self.fields: dict[str, Any] = {
            "name": plan.name,
            "changes": [entry._asdict() for entry in entries],
            "added_by_hand": [each for each, _ in by_hand],
            "skipped": [each.strip("`") for each in skipped],
            "preview": None,
            "refusal": "",
            "committed": False,
        }
        if skipped:
            self.say(f"Skipped, because only the lab can use them: {', '.join(skipped)}")
        self.say(*map(str, entries))
        self.say(
            *(f"? {each}; added by hand{'' if is_changed else ', and left alone'}" for each, is_changed in by_hand)
        )
        self.say(summary(entries) if plan.changes else "No changes.")
        for warning in dict.fromkeys(plan.warnings):
            call.note(warning)

    def say(self, *lines: str) -> None:
        if not self.is_json:
            self._call.out.write("".join(f"{printable(line)}\n" for line in lines))

    def finish(self) -> None:
        if self.is_json:
            self._call.out.write(json.dumps(self.fields, indent=2, ensure_ascii=False) + "\n")


def _carry_out(call: Call, client: Client, report: _Report, operations: list[Any]) -> int:
    plan = report.plan
    try:
        _note_unknown_gateways(call, client, plan)
    except (Unreachable, TimedOut, ServerError, CommandError) as error:
        remote = call.databases.remote(SOUTHBOUND)
        call.note(f"could not check the gateways' names in the southbound database {remote}: {error}")
    if "preview" in call.options or "check" in call.options:
        if refusal := _foresee(call, client, report, operations):
            call.err.write(f"{call.name}: {refusal}\n")
            return 1
    if "diff" in call.options:
        return int(bool(operations))
    progress = progress_of(NORTHBOUND, call.options["wait"] or "hv") if "wait" in call.options else None
    goal = plan.live.root.wire.get("nb_cfg", 0)
    if operations:
        if call.databases.is_file(NORTHBOUND):
            raise CommandError("a database's file is only read; name its server, or use --diff")
        if "yes" not in call.options:
            if not _is_confirmed(call, report):
                report.say("Nothing was changed.")
                return 1
            # The server may have closed a connection that was idle for so long.
            client = call.databases.client(NORTHBOUND)
        guards = unchanged(plan.live.tables) if "check" in call.options else []
        goal = _commit(call, client, [*guards, *operations], progress)
        report.fields["committed"] = True
        # In a database's file, the first transaction looks like the result of a compaction.
        report.say("Committed. `pyovn undo last` reverts it." if plan.live.rows else FIRST_COMMIT)
    if progress is not None:
        _wait(call, client, progress, goal)
    return 0


def _is_confirmed(call: Call, report: _Report) -> bool:
    if report.is_json or not call.host.can_ask():
        raise CommandError("nothing was changed; add --yes to commit without being asked, or --diff to only look")
    return call.host.confirm("Commit these changes?")


def _note_unknown_gateways(call: Call, client: Client, plan: Plan) -> None:
    """A gateway with a wrong name would silently leave its router without a way out."""
    rows = (change for change in plan.changes if change.table == "Gateway_Chassis" and change.old is None)
    names = {change.new.get("chassis_name", "") for change in rows if change.new}
    southbound = call.databases.southbound_beside(client) if names else None
    if southbound is None:
        return
    tables = select(southbound, SOUTHBOUND, [("SB_Global", []), ("Chassis", [])])
    prefixes = [plain(row["options"]).get("mac_prefix") for row in tables["SB_Global"]]
    if prefixes != [plan.live.root.map("options").get("mac_prefix")]:
        return  # It is another network's database.
    known = sorted(row["name"] for row in tables["Chassis"])
    by_hostname = {row["hostname"]: row["name"] for row in tables["Chassis"]}
    for name in sorted(names.difference(known)):
        remedy = f"the chassis are {some_of(known)}"
        if name in by_hostname:
            remedy = f'for the host with this name, add host.{name}.chassis = "{by_hostname[name]}"'
        call.note(f"no chassis has the name {name}, so that gateway cannot work yet; {remedy}")


def _foresee(call: Call, client: Client, report: _Report, operations: list[Any]) -> str:
    """Carry out --preview and --check. Returns the reason to refuse the plan, if there is one."""
    sources = call.databases
    live = report.plan.live
    southbound = sources.southbound_beside(client)

    def connect(target: Target) -> Client:
        if southbound is None:
            raise Unreachable(target.remotes, "there is no southbound database")
        return southbound

    rows = Rows(client, live.schema, {})
    rows.connect = connect
    # The local ovn-northd answers only for its own southbound database.
    rows.env = {**call.env, "OVN_SB_DB": sources.remote(SOUTHBOUND) if sources.is_named(SOUTHBOUND) else ""}
    if not sources.is_file(NORTHBOUND):
        rows.ask_compiler = lambda request: call.host.ask_northd("pyovn/preview", request, is_long=True)
    options = grammar.Options()
    if "preview" in call.options or report.is_json:
        options.preview = call.options.get("preview") or "some"
    options.json = report.is_json
    options.check = call.options.get("check", "")
    options.well_behaved = "well-behaved" in call.options
    options.outside = call.options.get("outside", "")
    options.outside_text = call.host.read(options.outside) if options.outside else ""
    expected = call.host.read(options.check) if options.check else ""
    tables = live.tables if operations else {}
    text, refusal = try_out(rows, tables, operations, options, expected, effects_only=True)
    report.fields["refusal"] = refusal
    if operations and report.is_json:
        report.fields["preview"] = json.loads(text)
    elif operations and text:
        report.say("", *text.splitlines())
    return refusal


def _commit(call: Call, client: Client, operations: list[Any], progress: Progress | None) -> int:
    """Returns the sequence number for which `progress` has to wait."""
    comment = {"op": "comment", "comment": f"{call.name} {call.words[0]}"}
    counting = progress.increment() if progress else []
    try:
        results = client.call("transact", [NORTHBOUND, *operations, comment, *counting])
    except Unreachable, TimedOut:
        raise CommandError("the server did not confirm the commit; --diff shows whether it has taken place") from None
    for result in results:
        if result and result.get("error") == "timed out":
            raise CommandError("somebody has changed the database since the plan; nothing was changed, so try again")
        if result and "error" in result:
            raise CommandError(
                f"nothing was changed, because the server refuses: {result.get('details') or result['error']}"
            )
    rows = results[-1]["rows"] if progress else []
    return int(rows[0]["nb_cfg"]) if rows else 0


def _wait(call: Call, client: Client, progress: Progress, goal: int) -> None:
    deadline = call.host.monotonic() + (call.seconds("timeout") or WAIT_S)
    behind = list(progress.done)
    try:
        client.call("monitor", [NORTHBOUND, "progress", {GLOBAL: {"columns": behind}}])
        while call.host.monotonic() < deadline:
            (result,) = client.call("transact", [NORTHBOUND, ops.select(GLOBAL, [], progress.done)])
            behind = [column for column in progress.done if any(row[column] < goal for row in result["rows"])]
            if not behind:
                return
            client.wait(1)
    except TimedOut, Unreachable:
        pass
    who = "ovn-northd has" if "sb_cfg" in behind else "some hosts have"
    raise CommandError(f"the database agrees with the file, but {who} not confirmed that; see `pyovn problems`")
