"""The facts about a VM that the databases leave open: on which of two hosts it runs, and which of two MAC addresses it
has.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import line_of
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import is_registered
from pyovn.catalogue.ports import REQUESTED, TABLE, migration_fix
from pyovn.catalogue.reports import unbound_ports
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import translated_to
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.diagnostics.model.network.hosts import all_hosts
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions


def hosts_with_interface(network: ReadNetwork, port: LogicalPort) -> list[Host]:
    """The hosts which report that they have an interface for a port, but cannot bind or keep it."""
    rows = network.southbound.where(sb.ChassisPrivate)
    names = {row.name for row in rows if port.name in unbound_ports(row.external_ids)}
    return [host for host in all_hosts(network) if host.name in names] if names else []


def second_interfaces(question: Question) -> Iterator[Fault]:
    """The evidence if two hosts have an interface for the port of an end."""
    if not question.on_hosts:
        return
    for port in dict.fromkeys(leg.port for leg in question.legs if leg.port.chassis and not leg.port.kind):
        reporters = hosts_with_interface(question.network, port)
        row = question.northbound.named(nb.LogicalSwitchPort, port.name) if reporters else None
        if row is not None:
            column = Row(TABLE, port.name, "options", row.uuid)
            yield from (Fault(fact, column, fate=Fate.AT_RISK) for fact in _rivalries(question, port, row, reporters))


def _rivalries(
    question: Question, port: LogicalPort, row: nb.LogicalSwitchPort, reporters: list[Host]
) -> Iterator[str]:
    """The sentences about a bound port of which these hosts report that they cannot bind or keep it.

    Either `requested-chassis` excludes such a host, or it and the holder take the port from each other.
    """
    wanted = REQUESTED(row.options)
    holder = host_name(question, question.network.host_of(port))
    others = [host for host in reporters if host.uuid != port.chassis]
    excluded = [host for host in others if wanted and not is_registered(wanted.split(","), [host])]
    for host in excluded:
        # A migration that waits for its target looks the same as one whose port has been switched over too early.
        fact = f"{called(port)} has an interface on {holder}, which has bound it, and on {host.name}"
        fix = migration_fix(port.name, wanted, host.name)
        yield f"{fact}; it is cut off if its VM runs on the latter: {line_of(fix)}"
    rivals = [host.title for host in others if host not in excluded]
    is_contested = len(others) < len(reporters)
    # Unless the holder reports the conflict too, the other interface may only have an outdated version, and then takes
    # nothing.
    if is_contested or (rivals and not SwitchPortOptions.iface_id_ver(row.options)):
        places = f"{holder} and on {some_of(rivals) or 'another host'}"
        yield (
            f"{called(port)} has an interface on {places}, which take it from each other; "
            "delete the one that its VM does not use"
        )


def doubted_if_hairpin(question: Question, loss: Fault) -> Fault:
    """Make a loss uncertain if it rests on the MAC address in the sender's `addresses`, and the sender is a backend of
    the destination. A switch returns such packets to the sender's real MAC address, without looking it up.
    """
    port = question.start.port
    there = question.there
    if port is None or there is None or loss.row is None or loss.row.name != port.name:
        return loss
    has_other_mac = set(macs_in(port.security)).isdisjoint(macs_in(port.addresses))
    is_about_mac = loss.kind is Kind.MAC_ADDRESS or (loss.row.column == "port_security" and has_other_mac)
    if is_about_mac and there.source in translated_to(question.network, there.destination):
        return replace(loss, fate=Fate.PERHAPS_LOST)
    return loss
