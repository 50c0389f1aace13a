"""Finds the northbound rows on a path that have a column, option or value which only a newer release of OVN knows.

A row is on the path if it matches the packet, even if another row wins, because the unknown part may change that.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Fault, Row, doubt
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.matches import readable_predicate
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, cases
from pyovn.diagnostics.engine.reach.walk import Visits
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import parse_address, text_of
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.uses import match_uses
from pyovn.ovsdb.row import Table, column_type, tables_of
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions

_EVERYTHING = "1"


class NewerRow(NamedTuple):
    row: Any
    phrases: list[str]
    match: str
    """The packets that the row is about, as a logical match."""


def newer_rows(network: ReadNetwork, visits: Visits) -> Iterator[Fault]:
    by_datapath: dict[str, dict[int, PacketSet]] = {}
    for (datapath, _), sets in visits.items():
        by_datapath.setdefault(datapath, {}).update((id(packets), packets) for packets in sets if packets.boxes)
    for datapath, sets_by_id in by_datapath.items():
        sets = list(sets_by_id.values())
        yield from _matching(network, _of_datapath(network, network.datapath(datapath)), sets)
        for number, at_port in _by_port(sets).items():
            yield from _matching(network, _of_port(network, number), at_port)


def _by_port(sets: list[PacketSet]) -> dict[int, list[PacketSet]]:
    """The packets that enter or leave by each port."""
    found: dict[int, list[PacketSet]] = {}
    for packets in sets:
        for at in (INPORT, OUTPORT):
            for number, boxes in cases(packets.fields[at], packets.boxes):
                found.setdefault(number, []).append(packets.copy(boxes))
    return found


def _matching(network: ReadNetwork, rows: list[NewerRow], sets: list[PacketSet]) -> Iterator[Fault]:
    for row, phrases, match in rows:
        boxes: dict[Box, None] = {}
        for packets in sets:
            boxes |= dict.fromkeys(readable_predicate(match)(network, packets, packets.boxes)[0])
        if boxes:
            title = (
                getattr(row, "name", "")
                or getattr(row, "ip_prefix", "")
                or getattr(row, "external_ip", "")
                or row.uuid[:8]
            )
            sentence = (
                f"{row.__table__} {title} has {', '.join(phrases)}, whose meaning in {network.newer_release} "
                "pyovn does not know"
            )
            column = next((word for word in re.findall(r"\w+", phrases[0]) if word in row.__columns__), phrases[0])
            yield doubt(sentence, boxes, row=Row(row.__table__, title, column, row.uuid))


@remembered
def _of_datapath(network: ReadNetwork, datapath: Datapath) -> list[NewerRow]:
    roots = network.northbound.where(nb.NBGlobal, columns="name")
    found = [NewerRow(row, phrases, _EVERYTHING) for row in roots if (phrases := network.not_understood(row))]
    found += _with_children(
        network, nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch, datapath.northbound, _EVERYTHING
    )
    groups = [] if datapath.is_router else network.northbound.where(nb.PortGroup, columns="name")
    for group in groups:
        if network.southbound.named(sb.PortGroup, f"{datapath.key}_{group.name}"):
            found += _with_children(network, nb.PortGroup, group.uuid, _EVERYTHING)
    return found


@remembered
def _of_port(network: ReadNetwork, number: int) -> list[NewerRow]:
    port = network.port_at(number)
    if port is None:
        return []
    table: type[Table] = nb.LogicalRouterPort if network.datapath(port.datapath).is_router else nb.LogicalSwitchPort
    rows = network.northbound.where(table, "name", PortOptions.distributed_port(port.options) or port.name, columns="")
    return [each for row in rows for each in _with_children(network, table, row.uuid, _EVERYTHING)]


@remembered
def _with_children(network: ReadNetwork, table: type[Table], uuid: str, outer: str) -> list[NewerRow]:
    """The `NewerRow`s among a row and those that it refers to, other than ports.

    `outer` is the match of the row that refers to it.
    """
    found: list[NewerRow] = []
    for row in network.northbound.where(table, "_uuid", uuid, columns=" ".join(table.__columns__)):
        match = _match_of(row) or outer
        if phrases := network.not_understood(row):
            found.append(NewerRow(row, phrases, match))
        for name in match_uses(getattr(row, "match", "")).address_sets:
            others = (
                " && ".join(f"({part})" for part in conjuncts(match) if not match_uses(part).address_sets)
                or _EVERYTHING
            )
            for each in network.northbound.where(nb.AddressSet, "name", name, columns=""):
                found += _with_children(network, nb.AddressSet, each.uuid, others)
        for child, uuids in _references(row):
            network.northbound.prefetch(child, "_uuid", uuids, columns=" ".join(child.__columns__))
            found += (each for reference in uuids for each in _with_children(network, child, reference, match))
    return found


def _references(row: Table) -> Iterator[tuple[type[Table], tuple[str, ...]]]:
    for column in row.__columns__:
        child = tables_of(nb).get(column_type(type(row), column).key.ref_table or "")
        if child and child not in (nb.LogicalSwitchPort, nb.LogicalRouterPort, nb.LogicalSwitch, nb.LogicalRouter):
            yield child, elements(row, column)


def _match_of(row: Table) -> str:
    """The packets that a rule is about. Empty if the row has no such condition."""
    if isinstance(row, nb.LogicalRouterStaticRoute):
        return _any_of([row.ip_prefix], ["src" if row.policy == "src-ip" else "dst"])
    if isinstance(row, nb.NAT):
        return _any_of([row.logical_ip, row.external_ip], ["src", "dst"])
    if isinstance(row, nb.LoadBalancer):
        return _any_of(list(map(without_port, row.vips)), ["dst"])
    if isinstance(row, nb.DNS | nb.DHCPOptions):
        return "udp.dst == 53" if isinstance(row, nb.DNS) else "udp.dst == {67, 547}"
    return str(getattr(row, "match", ""))


def _any_of(prefixes: list[str], sides: list[str]) -> str:
    """The match for the packets that have one of these addresses. Empty if one of them is not understood."""
    parsed = [prefix for prefix in map(parse_address, prefixes) if prefix]
    if len(parsed) < len(prefixes):
        return ""
    texts = [
        (6 if each.ipv6 else 4, f"{text_of(each.ip & each.mask, ipv6=each.ipv6)}/{each.mask.bit_count()}")
        for each in parsed
    ]
    return " || ".join(f"ip{version}.{side} == {text}" for version, text in texts for side in sides) or "0"
