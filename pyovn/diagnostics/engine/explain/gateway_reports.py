"""The reports of gateways that have yielded their ports or lost an uplink, as far as they concern a path."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue import reports
from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.hosts import title_of
from pyovn.catalogue.kinds import Kind
from pyovn.diagnostics.engine.explain.causes.hosts import uplink_hosts
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.hosts import gateways_of
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import sb


@remembered
def _reports(network: ReadNetwork) -> dict[str, list[Fault]]:
    """The reports, by the name of the chassis."""
    found: dict[str, list[Fault]] = {}
    for row in network.southbound.where(sb.ChassisPrivate, columns="name external_ids"):
        for fault in reports.decode(row.external_ids):
            if fault.kind is Kind.YIELDING_GATEWAY:
                found.setdefault(row.name, []).append(fault)
    return found


def _sentence(chassis: sb.Chassis, report: Fault) -> str:
    return f"on {title_of(chassis)}, {report.sentence}"


def failed_uplinks(question: Question) -> Iterator[Fault]:
    """The evidence if the path uses a physical network on a host that reports it as failed."""
    network = question.network
    if not question.on_hosts or not _reports(network):
        return
    for leg in question.legs:
        used: set[str] = set()
        for datapath in {table.datapath.uuid for table in leg.tables}:
            used.update(network.segment(localnet)[0] for localnet in network.localnets(datapath))
        for chassis in filter(None, map(network.chassis, uplink_hosts(question, leg))):
            for report in _reports(network).get(chassis.name, ()):
                if report.network in used:
                    row = Row("Chassis", title_of(chassis), "name")
                    yield Fault(_sentence(chassis, report), row, fate=Fate.AT_RISK)


def yielding_gateways(question: Question) -> Iterator[str]:
    """The notes on the gateways of the routers on the path."""
    network = question.network
    if not _reports(network):
        return
    routers = {table.datapath.uuid for leg in question.legs for table in leg.tables if table.datapath.is_router}
    for router in sorted(routers):
        for port in network.ports(router, "chassisredirect"):
            for chassis in gateways_of(network, port.name):
                for report in _reports(network).get(chassis.name, ()):
                    yield _sentence(chassis, report)
