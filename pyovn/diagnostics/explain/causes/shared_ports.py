"""Explains a loss on a switch that shares a port with another switch. ovn-northd gives such a port to only one of them."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.catalogue.fix import Blank
from pyovn.core.listing import some_of
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.explain.causes.new_links import is_meant_as_uplink
from pyovn.diagnostics.explain.causes.router_rows import is_called_after
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import addresses_in
from pyovn.diagnostics.network.words import called, nbctl
from pyovn.diagnostics.reach.values import OUTPORT
from pyovn.schemas import nb


def with_shared_ports(question: Question, causes: list[Evidence]) -> list[Evidence]:
    """The causes, after the shared ports that may work in the wrong switch, and before those that work in the right one."""
    wrong, right = list[Evidence](), list[Evidence]()
    for evidence, is_at_home in _shared_ports(question, causes[0]):
        (right if is_at_home else wrong).append(evidence)
    return [*wrong, *causes, *right]


def _shared_ports(question: Question, cause: Evidence) -> Iterator[tuple[Evidence, bool]]:
    """The ports in two switches that may be behind `cause`: those of the switches of both ends, of the path, and of its row."""
    if any(leg.is_refused for leg in question.legs):
        return
    network = question.network
    near = [network.datapath(end.port.datapath) for end in (question.start, question.goal) if end.port]
    near += (step.datapath for leg in question.legs for step in leg.tables)
    if cause.row and cause.row.table == "Logical_Switch":
        near += (each for each in network.switches() if each.northbound == cause.row.uuid)
    names = [name for switch in dict.fromkeys(near) if not switch.is_router for name in _suspects(question, switch)]
    exits = (network.port_at(step.packet[OUTPORT]) for leg in question.legs for step in leg.tables if step.datapath.is_router)
    names += (side.name for side in map(network.peer, filter(None, exits)) if side)
    for row in question.northbound.among(nb.LogicalSwitchPort, "name", list(dict.fromkeys(names)), columns="name"):
        holders = {each.uuid for each in question.northbound.where(nb.LogicalSwitch, "ports", row.uuid, columns="")}
        if len(holders) > 1 and (port := network.port(row.name)):
            evidence = _in_several(question, port, row.uuid, [each for each in network.switches() if each.northbound in holders], cause)
            stray = evidence.row.uuid if evidence.row and evidence.row.table == "Logical_Switch" else ""
            yield evidence, stray not in ("", network.datapath(port.datapath).northbound)


def _suspects(question: Question, switch: Datapath) -> list[str]:
    """The names of a switch's members that work in another switch, and of those that could disturb the traffic if they belonged there."""
    ports = [port for port in question.network.ports(switch.uuid) if port.kind != "chassisredirect"]
    names = [port.name for port in ports if port.kind == "localnet" or port in (question.start.port, question.goal.port)]
    for row in question.northbound.where(nb.LogicalSwitch, "_uuid", switch.northbound, columns="ports"):
        if len(row.ports) > len(ports):
            members = question.northbound.among(nb.LogicalSwitchPort, "_uuid", row.ports, columns="name")
            names += sorted({member.name for member in members} - {port.name for port in ports})
    return names


def _in_several(question: Question, port: LogicalPort, uuid: str, switches: list[Datapath], cause: Evidence) -> Evidence:
    """The fix removes the port from the switch to which it does not belong, if there is exactly one."""
    fact = f"{called(port)} is in the switches {some_of(list(map(called, switches)))}"
    fact += f", and works only in {called(question.network.datapath(port.datapath))}"
    foreign = [each for each in switches if each is not _home(question, port, switches)]
    record: str
    if len(foreign) != 1:
        row, record = Row("Logical_Switch_Port", port.name, "name", uuid), Blank("SWITCH")
    else:
        row, record = Row("Logical_Switch", called(foreign[0]), "ports", foreign[0].northbound), question.record(foreign[0])
    return Evidence(fact, row, (nbctl("remove", "Logical_Switch", record, "ports", uuid),), cause.fate)


def _home(question: Question, port: LogicalPort, switches: list[Datapath]) -> Datapath | None:
    """The switch to which a port belongs, by the first sign that only one has. If a sign fits all, it may stay where it works."""
    network = question.network
    signs = (
        [each for each in switches if any(_share_subnet(question, port, other) for other in network.ports(each.uuid))],
        [each for each in switches if is_called_after(port.name, each.name)],
        [each for each in switches if any(_form_uplink(question, port, other) for other in network.ports(each.uuid))],
    )
    return next((found[0] for found in signs if len(found) == 1), network.datapath(port.datapath) if switches in signs else None)


def _share_subnet(question: Question, one: LogicalPort, other: LogicalPort) -> bool:
    """Whether one of two switch ports leads to a router that has the subnet of the other."""
    network = question.network
    for side, machine in ((one, other), (other, one)):
        router_port = network.peer(side) if one is not other else None
        addresses = addresses_in((network.peer(machine) or machine).addresses)
        if router_port and any(own.covers(address) for own in addresses_in(router_port.addresses) for address in addresses):
            return True
    return False


def _form_uplink(question: Question, one: LogicalPort, other: LogicalPort) -> bool:
    """Whether one of two switch ports leads to a physical network, and the other to a router port that needs one."""
    for side, localnet in ((one, other), (other, one)):
        peer = question.network.peer(side) if localnet.kind == "localnet" else None
        row = question.northbound.named(nb.LogicalRouterPort, peer.name) if peer else None
        if row and is_meant_as_uplink(question, row):
            return True
    return False
