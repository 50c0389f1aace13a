"""The facts about a VM that the databases leave open: on which of two hosts it runs, and which of two MAC addresses it has."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Fate, Row
from pyovn.catalogue.fault import Kind
from pyovn.catalogue.ports import REQUESTED, TABLE, migration_fix
from pyovn.catalogue.reports import decode
from pyovn.core.value import replace
from pyovn.diagnostics.endpoints.translations import translated_to
from pyovn.diagnostics.explain.path import host_name
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import macs_in
from pyovn.diagnostics.network.words import called
from pyovn.schemas import nb, sb


def second_interfaces(question: Question) -> Iterator[Evidence]:
    """The evidence if a host that may not bind the port of an end reports an interface for it. A migration that waits for its target
    looks the same as one whose port has been switched over too early.
    """
    network = question.network
    ports = {f"port:{leg.port.name}": leg.port for leg in question.legs if leg.port.chassis}
    for host in question.southbound.where(sb.ChassisPrivate):
        for report in decode(host.external_ids):
            port = ports.get(report.subject)
            row = question.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
            if question.on_hosts and port and row and report.remedy == migration_fix(port.name, REQUESTED(row.options), host.name):
                places = f"{host_name(question, network.host_of(port))}, which has bound it, and on {host.name}"
                fact = f"{called(port)} has an interface on {places}; it is cut off if its VM runs on the latter: {report.remedy}"
                yield Evidence(fact, Row(TABLE, port.name, "options", row.uuid), fate=Fate.AT_RISK)


def sparing_hairpin(question: Question, loss: Evidence) -> Evidence:
    """A loss that is not certain if it comes from the MAC address in the sender's `addresses`, and the sender is a backend of the
    destination. A switch returns such packets without looking up that address.
    """
    port, there = question.start.port, question.there
    if port is None or there is None or loss.row is None or loss.row.name != port.name:
        return loss
    is_refused = loss.row.column == "port_security" and set(macs_in(port.security)).isdisjoint(macs_in(port.addresses))
    if (is_refused or loss.kind is Kind.MAC_ADDRESS) and there.source in translated_to(question.network, there.destination):
        return replace(loss, fate=Fate.PERHAPS_LOST)
    return loss
