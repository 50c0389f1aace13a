"""Finds the faulty rules and port security entries that pyovn's daemons enforce, and that upstream's ignore."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.engine.explain.on_demand import OnDemand
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND
from pyovn.logical.port_security import differs_under_upstream
from pyovn.northd.rule_matches import RULE_TABLES, Rule, rule_match
from pyovn.ovsdb.row import tables_of
from pyovn.query import Engine
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Concern, Obstacle
from pyovn.schemas import nb, sb

_ADVICE = "correct them first; `pyovn problems` says what each would drop"


def rows_for_own_northd(installation: Installation) -> Iterator[Concern]:
    if rows := _faulty_rows(installation):
        yield Obstacle(f"pyovn's ovn-northd would change the effect of {_listed(rows)}", _ADVICE)


def rows_for_original_northd(installation: Installation) -> Iterator[Concern]:
    """This is no obstacle, because nothing should keep an operator from going back."""
    if rows := _faulty_rows(installation):
        problem = f"upstream's ovn-northd may let traffic pass that is now dropped by {_listed(rows)}"
        yield Concern(problem, "`pyovn problems` says how to correct them")


def ports_for_own_controller(installation: Installation) -> Iterator[Concern]:
    node = installation.host
    ports = node.rows(sb.PortBinding, "logical_port port_security", "logical_port", node.plugged)
    rows = [f"port_security of {port.logical_port}" for port in ports if differs_under_upstream(port.port_security)]
    if rows:
        yield Obstacle(f"pyovn's ovn-controller would change the effect of {_listed(rows)}", _ADVICE)


def _listed(rows: list[str]) -> str:
    return f"{counted(len(rows), 'faulty row')}: {some_of(sorted(rows))}"


def _faulty_rows(installation: Installation) -> list[str]:
    node = installation.central
    rules = [(rule,) for table in RULE_TABLES for rule in node.rows(table, " ".join(table.__columns__))]
    engine = OnDemand(dict.fromkeys(tables_of(nb).values(), node.fetch_of(NORTHBOUND)))
    rows = engine.run(_if_rewritten, rules)
    for port in node.rows(nb.LogicalSwitchPort, "name port_security"):
        if differs_under_upstream(port.port_security):
            rows.append(f"port_security of {port.name}")
    return rows


def _if_rewritten(db: Engine, rule: Rule) -> Iterator[str]:
    if rule_match(db, rule).is_rewritten:
        yield f"{rule.__table__} {rule.uuid[:8]}"
