"""The command `problems`: errors that ovn-northd finds in the northbound database, rows without effect, and the
problems that hosts report. Upstream has no such command.

The code of ovn-northd runs in this process on a copy of the database, so the command works with any running ovn-northd.
"""

from __future__ import annotations

from pyovn.cli.client import Target, Unreachable
from pyovn.cli.ctl.program import Family

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from pyovn.catalogue.fault import Fault
    from pyovn.cli.client import Client
    from pyovn.cli.ctl.rows import Rows
    from pyovn.cli.style import Style
    from pyovn.ovsdb.change import Change

family = Family("Diagnosis commands")

ERROR = "error"
WARNING = "warning"
COMMENT = "    # "
MAX_ALIKE = 3
"""A finding that more rows have is printed once."""


@family.command
def problems(nb: Rows, *, json: bool = False, fail_on_error: bool = False) -> str:
    """Print errors and unused rows in the northbound database, and problems of hosts, with commands that fix them.

    Errors come first, and a finding that many rows have is printed once. `--json` prints an entry for each row. With
    `--fail-on-error`, the exit status is 1 if there is an error. Warnings, such as those for unused rows, do not count.
    """
    from pyovn.core.role import reach_packages

    reach_packages()
    southbound = _southbound_of(nb)
    try:
        found, has_hosts = examine(nb.client, southbound, nb.notes, is_for_people=not json)
    finally:
        if southbound:
            southbound.close()
    found = [*of_this_host(nb.ask_controller), *found]
    if fail_on_error:
        nb.failure = failure_of(found)
    if not found and not json:
        nb.hints.append(lambda: all_clear(has_hosts=has_hosts))
    return report(found, has_hosts=has_hosts, is_json=json)


def _southbound_of(nb: Rows) -> Client | None:
    """None if `OVN_SB_DB` names no database, and this machine has none."""
    try:
        return connect_southbound(nb)
    except Unreachable:
        if nb.env.get("OVN_SB_DB"):
            raise
        return None


def examine(
    northbound: Client, southbound: Client | None, notes: list[str], *, is_for_people: bool
) -> tuple[list[ProblemEntry], bool]:
    """The findings for two databases, and whether the hosts were examined."""
    from pyovn.cli.copies import selected, whole_tables
    from pyovn.diagnostics.tools.problems.faults import HOSTS
    from pyovn.schemas import nb

    rows = selected(northbound, nb, whole_tables(northbound, nb))
    prefix = next((row.new.options.get("mac_prefix") for row in rows if isinstance(row.new, nb.NBGlobal)), None)
    hosts = southbound_rows(southbound, prefix, HOSTS) if southbound else []
    if southbound and hosts:
        hosts += _silent_hosts(southbound)
    return examined(rows, hosts, notes, is_for_people=is_for_people), bool(hosts)


def failure_of(found: list[ProblemEntry]) -> str:
    """The message of `--fail-on-error`; empty if there is no error."""
    from pyovn.core.listing import counted

    errors = sum(each.severity == ERROR for each in found)
    return f"{counted(errors, 'error')} found" if errors else ""


def all_clear(*, has_hosts: bool) -> str:
    """The line for a network without problems. Only a terminal gets it, because scripts take any output for
    a problem.
    """
    return (
        "No problems found.\n"
        if has_hosts
        else "No problems found in the northbound database; the hosts were not examined.\n"
    )


def report(
    found: list[ProblemEntry],
    *,
    has_hosts: bool,
    is_json: bool,
    incomplete: Collection[str] = (),
    style: Style | None = None,
) -> str:
    """The output of the command."""
    from json import dumps

    from pyovn.cli.style import PLAIN

    found = sorted(found, key=lambda each: each.severity != ERROR)
    if not is_json:
        return _summary(found, style or PLAIN)
    return dumps(Summary(found, has_hosts=has_hosts, incomplete=incomplete), default=vars, indent=2) + "\n"


class Summary:
    """The JSON output. Its attributes are the keys."""

    errors: int
    """The number of errors."""
    warnings: int
    """The number of warnings."""
    hosts_examined: bool
    """Whether the southbound database was read, without which the problems of hosts are missing."""
    problems: list[ProblemEntry]
    """An entry for each row that has a problem, errors first."""
    incomplete: tuple[str, ...] = ()
    """For a directory, an archive or several zones, a sentence for each remote port whose zone was not given. Only
    present if there are any.
    """

    def __init__(self, found: list[ProblemEntry], *, has_hosts: bool, incomplete: Collection[str] = ()) -> None:
        self.errors = sum(each.severity == ERROR for each in found)
        self.warnings = len(found) - self.errors
        self.hosts_examined = has_hosts
        self.problems = found
        if incomplete:
            self.incomplete = tuple(incomplete)


class ProblemEntry:
    """A `Fault` as the output has it. Its attributes are the keys of the JSON."""

    severity: str
    """`error` or `warning`."""
    text: str
    """The description of the problem."""
    table: str | None
    """The table of the row that has the problem. Like the next three keys, it is null if it is not known."""
    row: str | None
    """The name of that row."""
    uuid: str | None
    """Its UUID."""
    fix: str | None
    """The command that fixes the problem."""
    guesses: tuple[str, ...]
    """A sentence for each guess on which the fix rests."""
    blanks: tuple[str, ...]
    """The placeholders in the fix, for which the user must choose values."""
    run_on: str
    """The machine on which the fix must run, as in an answer. Empty for the machine on which this command has run."""
    zone: str = ""
    """The availability zone. Only present if several zones are examined."""

    def __init__(self, fault: Fault) -> None:
        from pyovn.catalogue.fix import blanks_of, guesses_of, line_of, offered
        from pyovn.core.printable import printable

        fixes = offered([fault.fix]) if fault.fix else ()
        self.severity = WARNING if fault.is_warning else ERROR
        self.text = printable(fault.text)
        self.table = fault.table or None
        self.row = fault.row.name if fault.row else None
        self.uuid = fault.uuid or None
        self.fix = line_of(fixes[0]) if fixes else None
        self.guesses = guesses_of(fixes)
        self.blanks = blanks_of(fixes)
        self.run_on = fixes[0].details.host if fixes else ""

    def in_zone(self, zone: str) -> ProblemEntry:
        self.zone = zone
        return self


def examined(
    rows: list[Change], southbound_changes: list[Change], notes: list[str], *, is_for_people: bool
) -> list[ProblemEntry]:
    """The findings for the rows of a northbound database, and for those of the southbound tables `HOSTS`, if there are
    any.
    """
    from pyovn.diagnostics.tools.problems.faults import faults_in

    return list(map(ProblemEntry, faults_in(rows, southbound_changes, notes, is_for_people=is_for_people)))


def of_this_host(ask_controller: Callable[[str], str | None] | None) -> list[ProblemEntry]:
    """The reason why this machine's `ovn-controller` cannot register its chassis, if there is one. The daemon is asked
    directly, because with a duplicate tunnel endpoint it has no southbound row in which to report the fault.
    """
    from pyovn.catalogue.fault import Fault
    from pyovn.core.management import CHASSIS_FAILED, CHASSIS_STATUS, CHASSIS_UNREGISTERED

    status = (ask_controller and ask_controller(CHASSIS_STATUS)) or ""
    return (
        [ProblemEntry(Fault(f"This host is {status.removeprefix(CHASSIS_FAILED).strip()}"))]
        if status.startswith(CHASSIS_UNREGISTERED)
        else []
    )


def _summary(found: list[ProblemEntry], style: Style) -> str:
    """The text for people. Findings are alike if they differ only in their row, and in numbers and UUIDs."""
    import re

    from pyovn.core.listing import some_of
    from pyovn.core.printable import printable

    groups: dict[tuple[object, ...], list[ProblemEntry]] = {}
    for each in found:
        words = tuple(word for word in each.text.removeprefix(f"{each.table} {each.row}: ").split() if word != each.row)
        pattern = re.sub(r"[0-9a-f]{8}-[0-9a-f-]{27}|\d+", "0", " ".join(words)) if each.row else each.text
        groups.setdefault((each.severity, each.table, pattern), []).append(each)
    lines = []
    for first, *others in groups.values():
        lines += _lines(first, style)
        if len(others) < MAX_ALIKE:
            lines += (line for each in others for line in _lines(each, style))
        else:
            names = (
                f"{each.row or ''} in zone {each.zone}".lstrip() if each.zone else each.row or "" for each in others
            )
            rows = some_of(list(dict.fromkeys(names)), MAX_ALIKE)
            lines += style.fold(
                COMMENT, f"{len(others):,} more like this: {printable(rows)}; --json lists each", COMMENT
            )
    return "".join(f"{line}\n" for line in lines)


def _lines(finding: ProblemEntry, style: Style) -> list[str]:
    """A problem, and below it the command that fixes it. The color of its subject shows the severity."""
    from pyovn.cli.style import RED, YELLOW
    from pyovn.core.printable import printable

    text = printable(f"zone {finding.zone}: {finding.text}" if finding.zone else finding.text)
    first, *rest = style.fold("", text, "  ")
    subject, _, _ = first.partition(": ")
    lines = [style.paint(first, subject, RED if finding.severity == ERROR else YELLOW), *rest]
    if finding.fix:
        lines.append(printable(f"    {finding.fix}"))
    for guess in finding.guesses:
        lines += style.fold(COMMENT, printable(guess), COMMENT)
    return lines


def connect_southbound(nb: Rows) -> Client:
    """Connect to the southbound database of `OVN_SB_DB` or of this machine, with the TLS options of `ovn-nbctl`."""
    from pyovn.core.paths import default_sb_db

    assert nb.connect is not None
    remote = default_sb_db(nb.env)
    return nb.connect(Target(remote, "OVN_Southbound", leader_only=False, must_be_current=True, tls=dict(nb.tls)))


def southbound_rows(southbound: Client, mac_prefix: str | None, tables: Collection[str]) -> list[Change]:
    """The rows of these tables. Empty if the database belongs to another northbound database."""
    from pyovn.cli.copies import selected, whole_tables
    from pyovn.ovsdb.foreign import Origin
    from pyovn.schemas import sb

    selections = [each for each in whole_tables(southbound, sb) if each[0] in ("SB_Global", *tables)]
    by_table = selected(southbound, sb, selections)
    # Check that the two databases belong together: ovn-northd writes the same generated `mac_prefix` to both.
    if any(isinstance(row.new, sb.SBGlobal) and row.new.options.get("mac_prefix") != mac_prefix for row in by_table):
        return []
    rows = [row for row in by_table if row.table.__table__ in tables]
    return rows and rows + [row for row in by_table if row.table is Origin]


def _silent_hosts(southbound: Client) -> list[Change]:
    """The insertion of a `SilentHost` for each chassis that is known to have no session."""
    from pyovn.cli.served_database import fetch_through
    from pyovn.diagnostics.model.network.liveness import silent
    from pyovn.diagnostics.model.network.view import ReadNetwork
    from pyovn.northd.problems.hosts import SilentHost
    from pyovn.ovsdb.change import Change
    from pyovn.ovsdb.row import Ref
    from pyovn.schemas import sb

    fetch = fetch_through(southbound, sb.SCHEMA)
    return [
        Change(SilentHost, Ref(name), None, SilentHost(Ref(name), name=name))
        for name in sorted(silent(ReadNetwork(fetch, fetch)))
    ]
