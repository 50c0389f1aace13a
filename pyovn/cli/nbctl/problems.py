"""The command `problems`: errors that ovn-northd finds in the northbound database, rows without effect, and the problems that hosts report.
Upstream has no such command.

The code of ovn-northd runs in this process on a copy of the database, so the command works with any running ovn-northd.
"""

from __future__ import annotations

from pyovn.cli.client import ServerError, Target, Unreachable
from pyovn.cli.ctl.program import Family

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from pyovn.cli.ctl.rows import Rows
    from pyovn.northd.flow import Problem
    from pyovn.ovsdb.change import Change

family = Family("Diagnosis commands")

HOSTS = ("Chassis", "Chassis_Private", "Datapath_Binding", "Encap", "Port_Binding")
"""The southbound tables that describe the chassis."""


@family.command
def problems(nb: Rows) -> str:
    """Print errors and unused rows in the northbound database, and problems of hosts, with commands that fix them."""
    from pyovn.cli.packages import reach_packages

    reach_packages()
    from pyovn.cli.copies import scratch, selected, whole_tables
    from pyovn.core.printable import printable
    from pyovn.northd.northd import Northd
    from pyovn.northd.problems.finder import shown
    from pyovn.schemas import nb as northbound
    from pyovn.schemas import sb as southbound

    rows = selected(nb.client, northbound, whole_tables(nb.client, northbound))
    copy = scratch(northbound, rows)
    root = next(iter(copy.rows(northbound.NBGlobal).values()), None)
    # Read the problems that hosts have reported before ovn-northd runs on the copy. It has no Chassis rows, and would remove them.
    reported, left_out = (root.external_ids.get(key, "") if root else "" for key in ("ovn-problems", "ovn-left-out"))
    southbound_changes = southbound_rows(nb, root.options.get("mac_prefix") if root else None, HOSTS)
    other_problems = shown([*rows, *southbound_changes])
    northd = Northd(copy, scratch(southbound))
    northd.tick(0.0)
    lines = [f"Chassis {fact}\n" for fact in reported.splitlines()] if not southbound_changes else []
    refused = (f"{printable(line)}\n" for line in left_out.splitlines())
    return "".join((*refused, *map(problem_text, northd.problems), *lines, *map(problem_text, other_problems), _of_this_host(nb)))


def _of_this_host(nb: Rows) -> str:
    """A line with the reason why this machine's `ovn-controller` cannot register its chassis; empty if there is none. The daemon is
    asked directly, because with a duplicate tunnel endpoint it has no southbound row in which to report the fault.
    """
    from pyovn.core.management import CHASSIS_FAILED, CHASSIS_STATUS, CHASSIS_UNREGISTERED
    from pyovn.core.printable import printable

    status = (nb.ask_controller and nb.ask_controller(CHASSIS_STATUS)) or ""
    return f"This host is {printable(status.removeprefix(CHASSIS_FAILED).strip())}\n" if status.startswith(CHASSIS_UNREGISTERED) else ""


def problem_text(problem: Problem) -> str:
    """A problem, and below it the command that fixes it."""
    from pyovn.core.printable import printable

    return f"{printable(problem.text)}\n" + (f"    {printable(problem.remedy)}\n" if problem.remedy else "")


def southbound_rows(nb: Rows, mac_prefix: str | None, tables: Collection[str]) -> list[Change]:
    """The rows of these southbound tables. Empty if the southbound database is unreachable, or belongs to another northbound database."""
    from pyovn.cli.copies import selected, whole_tables
    from pyovn.schemas import sb

    remote = nb.env.get("OVN_SB_DB") or f"unix:{nb.env.get('OVN_RUNDIR') or '/var/run/ovn'}/ovnsb_db.sock"
    assert nb.connect is not None
    try:
        client = nb.connect(Target(remote, sb.SCHEMA, leader_only=False, must_be_current=True, tls=dict(nb.tls)))
    except Unreachable:
        return []
    try:
        by_table = selected(client, sb, [each for each in whole_tables(client, sb) if each[0] in ("SB_Global", *tables)])
    except (Unreachable, ServerError):
        return []
    finally:
        client.close()
    # Check that the two databases belong together: ovn-northd writes the same generated `mac_prefix` to both.
    if any(isinstance(row.new, sb.SBGlobal) and row.new.options.get("mac_prefix") != mac_prefix for row in by_table):
        return []
    return [row for row in by_table if row.table.__table__ in tables]
