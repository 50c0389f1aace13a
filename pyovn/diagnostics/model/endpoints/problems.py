"""Puts the entries of `pyovn problems` into the names and commands of a cloud."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import only_advice
from pyovn.core.value import replace
from pyovn.diagnostics.model.clouds.known import describe, owner_of
from pyovn.diagnostics.model.clouds.needs import Rebind
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in
from pyovn.diagnostics.model.endpoints.directory import TABLES, Directory, directory_in
from pyovn.diagnostics.model.endpoints.prose import renamed, words_in
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.row import Ref, tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb


def with_owners_fixes(problems: Iterable[Fault], northbound: Store, southbound: Store | None) -> Iterator[Fault]:
    """Replace the northbound changes that a cloud would revert.

    An unmarked rule or route belongs to the cloud that has the ports.
    """
    ports = northbound.rows(nb.LogicalSwitchPort).values()
    cloud_of_ports = next(filter(None, (owner_of(row.name, row.external_ids) for row in ports)), None)
    for problem in problems:
        table = tables_of(nb).get(problem.table)
        row = northbound.rows(table).get(Ref(problem.uuid)) if table else None
        name = getattr(row, "name", "") or ""
        ids = getattr(row, "external_ids", {})
        cloud = owner_of(name, ids)
        is_rule_or_route = not name or table is nb.ACL
        if cloud is None and is_rule_or_route:
            cloud = cloud_of_ports
        direct = problem.fix
        if cloud is None or direct is None or not direct.details.is_northbound:
            yield problem
        elif southbound and isinstance(direct.details.need, Rebind) and _is_owned(northbound, direct.details.need.port):
            network = ReadNetwork(fetch_in(northbound), fetch_in(southbound))
            yield problem.with_fix(cloud.fix_in_one_line(network, direct, ""))
        else:
            is_changed = problem.row and (problem.row.name in direct.words or problem.uuid in direct.words)
            subject = describe(table, name, ids) if table and is_changed else ""
            yield problem.with_fix(only_advice(cloud.advice([direct], subject)))


def _is_owned(northbound: Store, port: str) -> bool:
    return any(owner_of(port, row.external_ids) for row in northbound.find(nb.LogicalSwitchPort, "name", port))


def with_readable_names(problems: Sequence[Fault], northbound: Fetch) -> list[Fault]:
    """Show the names of a cloud's rows instead of their ids. Commands keep the ids."""
    directory = directory_in(northbound)
    texts = (text for each in problems for text in (each.sentence, _advice_in(each)))
    names = directory.replacements(words_in(texts)) if problems else {}
    readable = []
    for problem in problems:
        shown = replace(problem, sentence=renamed(problem.sentence, names))
        if advice := _advice_in(problem):
            shown = shown.with_fix(only_advice(renamed(advice, names)))
        readable.append(shown.with_row(name=_row_name(directory, problem.row)) if problem.row else shown)
    return readable


def _advice_in(problem: Fault) -> str:
    """The comment that stands in for a command, if there is one."""
    fix = problem.fix
    return fix.details.advice if fix and not fix.words else ""


def _row_name(directory: Directory, column: Row) -> str:
    table = TABLES.get(column.table)
    if table is None:
        return column.name
    row = directory.rows(table).get(column.uuid)
    if row is not None and column.name in (row.name, row.uuid):
        return directory.shown(table, row.uuid)
    return directory.shown_for(table, column.name)
