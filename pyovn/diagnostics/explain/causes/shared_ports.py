"""Explains a loss on a switch that shares a port with another switch. ovn-northd gives such a port to only one of them."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.core.listing import some_of
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.lookup import ips_of
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import addresses_in, is_within
from pyovn.diagnostics.network.words import called, nbctl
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
    holders: dict[str, list[nb.LogicalSwitch]] = {}
    for switch in question.northbound.where(nb.LogicalSwitch, columns="name ports"):
        for member in switch.ports:
            holders.setdefault(member, []).append(switch)
    wanted = {switch.northbound for switch in near} | {cause.row.uuid if cause.row else ""}
    for uuid, switches in holders.items():
        if len(switches) > 1 and any(switch.uuid in wanted for switch in switches):
            row = question.northbound.row(nb.LogicalSwitchPort, uuid)
            port = network.port(row.name) if row else None
            if port is not None:
                evidence = _in_several(question, port, uuid, switches, cause)
                stray = evidence.row.uuid if evidence.row and evidence.row.table == "Logical_Switch" else ""
                yield evidence, stray not in ("", network.datapath(port.datapath).northbound)


def _in_several(question: Question, port: LogicalPort, uuid: str, switches: list[nb.LogicalSwitch], cause: Evidence) -> Evidence:
    """The fix removes the port from the switch whose other ports are in other subnets, if there is exactly one."""
    network = question.network
    datapaths = [each for each in network.switches() if each.northbound in {switch.uuid for switch in switches}]
    fact = f"{called(port)} is in the switches {some_of(list(map(called, datapaths)))}"
    fact += f", and works only in {called(network.datapath(port.datapath))}"
    foreign = [each for each in datapaths if not any(_share_subnet(question, port, other) for other in network.ports(each.uuid))]
    if len(foreign) != 1:
        row, record = Row("Logical_Switch_Port", port.name, "name", uuid), "SWITCH"
    else:
        row, record = Row("Logical_Switch", called(foreign[0]), "ports", foreign[0].northbound), question.record(foreign[0])
    return Evidence(fact, row, (nbctl("remove", "Logical_Switch", record, "ports", uuid),), cause.fate)


def _share_subnet(question: Question, one: LogicalPort, other: LogicalPort) -> bool:
    """Whether one of two switch ports leads to a router that has the subnet of the other."""
    for side, machine in ((one, other), (other, one)):
        router_port = question.network.peer(side) if one is not other else None
        for own in addresses_in(router_port.addresses) if router_port else ():
            if any(is_within(address, own.with_length) for address in ips_of(question.network.peer(machine) or machine)):
                return True
    return False
