"""Puts the entries of `pyovn problems` into the names and commands of a cloud."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyovn.catalogue.fix import Fix
from pyovn.diagnostics.clouds.known import describe, display_name, label, owner_of
from pyovn.diagnostics.clouds.needs import Rebind
from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.endpoints.names import distinct_names, name_in_dns, names_by_address, renamed, words_in
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.northd.flow import Problem
from pyovn.ovsdb.row import Ref, tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb


def with_owners_fixes(problems: Iterable[Problem], northbound: Store, southbound: Store | None) -> Iterator[Problem]:
    """Replace the northbound changes that a cloud would revert. An unmarked rule or route belongs to the cloud that has the ports."""
    ports = northbound.rows(nb.LogicalSwitchPort).values()
    general = next(filter(None, (owner_of(row.name, row.external_ids) for row in ports)), None)
    for problem in problems:
        table = tables_of(nb).get(problem.table)
        row = northbound.rows(table).get(Ref(problem.uuid)) if table else None
        name, ids = getattr(row, "name", "") or "", getattr(row, "external_ids", {})
        cloud = owner_of(name, ids) or (None if name and table is not nb.ACL else general)
        if cloud is None or not isinstance(direct := problem.remedy, Fix) or not direct.details.is_northbound:
            yield problem
        elif southbound and isinstance(direct.details.need, Rebind) and _is_owned(northbound, direct.details.need.port):
            network = ReadNetwork(fetch_in(northbound), fetch_in(southbound))
            yield problem._replace(remedy=cloud.fix_line(network, direct, ""))
        else:
            is_changed = problem.row in direct.words or problem.uuid in direct.words
            yield problem._replace(remedy=f"# {cloud.advice([direct], describe(table, name, ids) if table and is_changed else '')}")


def _is_owned(northbound: Store, port: str) -> bool:
    return any(owner_of(port, row.external_ids) for row in northbound.find(nb.LogicalSwitchPort, "name", port))


def _names_in(texts: Iterable[str], northbound: Store) -> dict[str, str]:
    """The readable names of the clouds' ports, switches and routers that some texts mention."""
    words, names = words_in(texts), dict[str, str]()
    ports = {ref: row for ref, row in northbound.rows(nb.LogicalSwitchPort).items() if row.name in words}
    for switch in northbound.rows(nb.LogicalSwitch).values():
        if refs := ports.keys() & switch.ports:
            in_dns = names_by_address(filter(None, map(northbound.rows(nb.DNS).get, switch.dns_records)))
            for port in (ports[ref] for ref in refs):
                addresses = (*port.addresses, port.dynamic_addresses or "")
                names[port.name] = display_name(port.name, port.external_ids, name_in_dns(in_dns, addresses))
        if switch.name in words:
            names[switch.name] = label(nb.LogicalSwitch, switch.external_ids)
    for router in northbound.rows(nb.LogicalRouter).values():
        if router.name in words:
            names[router.name] = label(nb.LogicalRouter, router.external_ids)
    return distinct_names(names)


def with_readable_names(problems: Sequence[Problem], northbound: Store) -> list[Problem]:
    names = _names_in((each.text for each in problems), northbound)
    return [each._replace(row=names.get(each.row, each.row), fact=renamed([each.fact], names)[0]) for each in problems]
