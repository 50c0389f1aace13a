"""Asks the checks of `pyovn problems` about single rows, so that each of them can explain a lost packet too."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from pyovn.catalogue.fault import Fault
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.ovsdb.row import Table, tables_of
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions

if TYPE_CHECKING:
    from pyovn.catalogue.fault import Fault
    from pyovn.diagnostics.engine.explain.on_demand import OnDemand

_OF_HOSTS = (sb.Chassis, sb.Encap, sb.PortBinding)


def known_faults(
    question: Question, rows: Iterable[tuple[type[Table], str]], *, with_warnings: bool = False
) -> list[Fault]:
    """The faults of some northbound rows, each given by its table and UUID, in the order of the rows."""
    # Most answers need no check, and these modules import much of ovn-northd.
    from pyovn.northd.problems.contents import problems_at

    problems = _engine(question).run(problems_at, dict.fromkeys(rows))
    if question.network.newer_release:
        problems = [problem for problem in problems if not problem.unknown]
    return [_as_cause(problem) for problem in dict.fromkeys(problems) if with_warnings or not problem.is_warning]


def known_fault(question: Question, row: Table, *columns: str) -> Fault | None:
    """The first fault or warning that concerns one of these columns of a row.

    If it blames another row, the column is that row's.
    """
    faults = known_faults(question, [(type(row), row.uuid)], with_warnings=True)
    return next((fault for fault in faults if fault.row and fault.row.column in columns), None)


def dead_backends(question: Question, balancer: nb.LoadBalancer) -> list[Fault]:
    """The backends for the question's L4 port that are out of use, because their host is dead."""
    if not any(GlobalOptions.avoid_dead_hosts(root.options) for root in question.northbound.where(nb.NBGlobal)):
        return []
    from pyovn.diagnostics.engine.explain.on_demand import OnDemand
    from pyovn.northd.problems.dead_backends import on_dead_hosts

    fetches = dict.fromkeys(tables_of(nb).values(), question.network.northbound.fetch)
    fetches |= dict.fromkeys((*_OF_HOSTS, sb.ChassisPrivate, sb.ServiceMonitor), question.network.southbound.fetch)
    return OnDemand(fetches).run(on_dead_hosts, [(balancer.uuid, question.traffic.port)])


def _engine(question: Question) -> OnDemand:
    from pyovn.diagnostics.engine.explain.on_demand import OnDemand

    network = question.network
    if engine := network.checked_rows.get(question.on_hosts):
        return engine  # type: ignore[no-any-return]
    fetches = dict.fromkeys(tables_of(nb).values(), network.northbound.fetch)
    if question.on_hosts:
        fetches |= dict.fromkeys(_OF_HOSTS, network.southbound.fetch)
    engine = OnDemand(fetches)
    # The engine does not follow the changes of a network that is watched.
    if not network.memory.watching:
        network.checked_rows[question.on_hosts] = engine
    return engine


def _as_cause(problem: Fault) -> Fault:
    """A problem as an answer shows it: its sentence names its row, and its `row` is the one to change."""
    return replace(problem, sentence=problem.text, row=problem.blamed or problem.row)
