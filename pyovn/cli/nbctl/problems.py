"""The command `problems`: errors that ovn-northd finds in the northbound database, rows without effect, and the
problems that hosts report. Upstream has no such command.

The code of ovn-northd runs in this process on a copy of the database, so the command works with any running ovn-northd.
"""

from __future__ import annotations

from pyovn import forward
from pyovn.cli.client import CommandError, ServerError, Target, Unreachable
from pyovn.cli.ctl.program import Family

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from pyovn.catalogue.fault import Fault
    from pyovn.cli.client import Client
    from pyovn.cli.ctl.rows import Rows
    from pyovn.ovsdb.change import Change

family = Family("Diagnosis commands")

ERROR = "error"
WARNING = "warning"
MAX_ALIKE = 3
"""A finding that more rows have is printed once."""

NAMED_SOUTHBOUND = "--sb"
"""The key that `pyovn problems` and `pyovn preview` add to the environment if their command line names the southbound
database.
"""


@family.command
def problems(nb: Rows, *, json: bool = False, fail_on_error: bool = False) -> str:
    """Print errors and unused rows in the northbound database, and problems of hosts, with commands that fix them.

    Errors come first, and a finding that many rows have is printed once. `--json` prints an entry for each row. With
    `--fail-on-error`, the exit status is 1 if there is an error. Warnings, such as those for unused rows, do not count.
    """
    from pyovn.core.role import reach_packages

    reach_packages()
    from pyovn.cli.copies import selected, whole_tables
    from pyovn.diagnostics.tools.problems.faults import HOSTS
    from pyovn.schemas import nb as northbound

    rows = selected(nb.client, northbound, whole_tables(nb.client, northbound))
    prefix = next((row.new.options.get("mac_prefix") for row in rows if isinstance(row.new, northbound.NBGlobal)), None)
    hosts = southbound_rows(nb, prefix, HOSTS, with_silent_hosts=True)
    found = [*_of_this_host(nb), *examined(rows, hosts, nb.notes, is_for_people=not json)]
    errors = sum(each.severity == ERROR for each in found)
    if fail_on_error and errors:
        nb.failure = f"{errors} error{'s' if errors > 1 else ''} found"
    if not found and not json:
        nb.hints.append(lambda: all_clear(has_hosts=bool(hosts)))
    return report(found, has_hosts=bool(hosts), is_json=json)


def all_clear(*, has_hosts: bool) -> str:
    """The line for a network without problems. Only a terminal gets it, because scripts take any output for
    a problem.
    """
    return (
        "No problems found.\n"
        if has_hosts
        else "No problems found in the northbound database; the hosts were not examined.\n"
    )


def report(found: list[ProblemEntry], *, has_hosts: bool, is_json: bool, incomplete: Collection[str] = ()) -> str:
    """The output of the command."""
    from json import dumps

    found = sorted(found, key=lambda each: each.severity != ERROR)
    if not is_json:
        return _summary(found)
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


def _of_this_host(nb: Rows) -> list[ProblemEntry]:
    """The reason why this machine's `ovn-controller` cannot register its chassis, if there is one. The daemon is asked
    directly, because with a duplicate tunnel endpoint it has no southbound row in which to report the fault.
    """
    from pyovn.catalogue.fault import Fault
    from pyovn.core.management import CHASSIS_FAILED, CHASSIS_STATUS, CHASSIS_UNREGISTERED

    status = (nb.ask_controller and nb.ask_controller(CHASSIS_STATUS)) or ""
    return (
        [ProblemEntry(Fault(f"This host is {status.removeprefix(CHASSIS_FAILED).strip()}"))]
        if status.startswith(CHASSIS_UNREGISTERED)
        else []
    )


def _summary(found: list[ProblemEntry]) -> str:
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
        lines.append(_lines(first))
        if len(others) < MAX_ALIKE:
            lines += map(_lines, others)
        else:
            names = (
                f"{each.row or ''} in zone {each.zone}".lstrip() if each.zone else each.row or "" for each in others
            )
            rows = some_of(list(dict.fromkeys(names)), MAX_ALIKE)
            lines.append(f"    # {len(others):,} more like this: {printable(rows)}; --json lists each\n")
    return "".join(lines)


def _lines(finding: ProblemEntry) -> str:
    """A problem, and below it the command that fixes it."""
    from pyovn.core.printable import printable

    text = f"zone {finding.zone}: {finding.text}" if finding.zone else finding.text
    lines = [text]
    if finding.fix:
        lines.append(f"    {finding.fix}")
    lines += (f"    # {guess}" for guess in finding.guesses)
    return "".join(f"{printable(line)}\n" for line in lines)


def southbound_rows(
    nb: Rows, mac_prefix: str | None, tables: Collection[str], *, with_silent_hosts: bool = False
) -> list[Change]:
    """The rows of these southbound tables. Empty if the southbound database is unreachable, or belongs to another
    northbound database. Raises `CommandError` instead if `--sb` names the database of another network.
    `with_silent_hosts` adds the `SilentHost`s.
    """
    from pyovn.cli.copies import selected, whole_tables
    from pyovn.cli.why.servers import fetch_through
    from pyovn.diagnostics.model.network.errors import Unclear
    from pyovn.diagnostics.model.network.releases import require_one_network
    from pyovn.ovsdb.foreign import Origin
    from pyovn.schemas import sb

    remote = nb.env.get("OVN_SB_DB") or f"unix:{nb.env.get('OVN_RUNDIR') or '/var/run/ovn'}/ovnsb_db.sock"
    assert nb.connect is not None
    try:
        client = nb.connect(Target(remote, sb.SCHEMA, leader_only=False, must_be_current=True, tls=dict(nb.tls)))
    except Unreachable:
        return []
    try:
        if NAMED_SOUTHBOUND in nb.env:
            require_one_network(fetch_through(nb.client, nb.schema.name), fetch_through(client, sb.SCHEMA))
        by_table = selected(
            client, sb, [each for each in whole_tables(client, sb) if each[0] in ("SB_Global", *tables)]
        )
        silent = _silent_hosts(client) if with_silent_hosts else []
    except (Unreachable, ServerError):
        return []
    except Unclear as error:
        raise CommandError(str(error)) from None
    finally:
        client.close()
    # Check that the two databases belong together: ovn-northd writes the same generated `mac_prefix` to both.
    if any(isinstance(row.new, sb.SBGlobal) and row.new.options.get("mac_prefix") != mac_prefix for row in by_table):
        return []
    rows = [row for row in by_table if row.table.__table__ in tables]
    return rows and rows + [row for row in by_table if row.table is Origin] + silent


def _silent_hosts(southbound: Client) -> list[Change]:
    """The insertion of a `SilentHost` for each chassis that is known to have no session."""
    from pyovn.cli.why.servers import fetch_through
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


forward(__name__, HOSTS="pyovn.diagnostics.tools.problems.faults:HOSTS")
