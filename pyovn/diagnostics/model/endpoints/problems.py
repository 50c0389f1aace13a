"""Puts the entries of `pyovn problems` into the names and commands of a cloud."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyovn.catalogue.fix import Fix
from pyovn.diagnostics.model.clouds.known import describe, owner_of
from pyovn.diagnostics.model.clouds.needs import Rebind
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in
from pyovn.diagnostics.model.endpoints.directory import TABLES, Directory, directory_in
from pyovn.diagnostics.model.endpoints.prose import renamed, words_in
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.northd.flow import Problem
from pyovn.ovsdb.row import Ref, tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb


class Advice(str):
    """A remedy that is only a comment, because the change must be made in a cloud."""


def with_owners_fixes(problems: Iterable[Problem], northbound: Store, southbound: Store | None) -> Iterator[Problem]:
    """Replace the northbound changes that a cloud would revert.

    An unmarked rule or route belongs to the cloud that has the ports.
    """
    ports = northbound.rows(nb.LogicalSwitchPort).values()
    general = next(filter(None, (owner_of(row.name, row.external_ids) for row in ports)), None)
    for problem in problems:
        table = tables_of(nb).get(problem.table)
        row = northbound.rows(table).get(Ref(problem.uuid)) if table else None
        name = getattr(row, "name", "") or ""
        ids = getattr(row, "external_ids", {})
        cloud = owner_of(name, ids) or (None if name and table is not nb.ACL else general)
        if cloud is None or not isinstance(direct := problem.remedy, Fix) or not direct.details.is_northbound:
            yield problem
        elif southbound and isinstance(direct.details.need, Rebind) and _is_owned(northbound, direct.details.need.port):
            network = ReadNetwork(fetch_in(northbound), fetch_in(southbound))
            yield problem._replace(remedy=cloud.fix_line(network, direct, ""))
        else:
            is_changed = problem.row in direct.words or problem.uuid in direct.words
            subject = describe(table, name, ids) if table and is_changed else ""
            yield problem._replace(remedy=Advice(f"# {cloud.advice([direct], subject)}"))


def _is_owned(northbound: Store, port: str) -> bool:
    return any(owner_of(port, row.external_ids) for row in northbound.find(nb.LogicalSwitchPort, "name", port))


def with_readable_names(problems: Sequence[Problem], northbound: Fetch) -> list[Problem]:
    """Show the names of a cloud's rows instead of their ids. Commands keep the ids."""
    directory = directory_in(northbound)
    texts = (text for each in problems for text in (each.fact, _advice_in(each)))
    names = directory.replacements(words_in(texts)) if problems else {}
    readable = []
    for problem in problems:
        remedy = renamed(problem.remedy, names) if _advice_in(problem) else problem.remedy
        readable.append(
            problem._replace(row=_row_name(directory, problem), fact=renamed(problem.fact, names), remedy=remedy)
        )
    return readable


def _advice_in(problem: Problem) -> str:
    return problem.remedy if isinstance(problem.remedy, Advice) else ""


def _row_name(directory: Directory, problem: Problem) -> str:
    table = TABLES.get(problem.table)
    if table is None:
        return problem.row
    row = directory.rows(table).get(problem.uuid)
    if row is not None and problem.row in (row.name, row.uuid):
        return directory.shown(table, row.uuid)
    return directory.shown_for(table, problem.row)
