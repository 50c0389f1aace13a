"""The physical segments: each is a physical network and a VLAN, to which a localnet port leads.

A logical switch can have several, as in a routed provider network. A host then uses only the one whose physical network
it maps. If the host is unknown or maps none, packets may use every segment.
"""

from __future__ import annotations

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.hosts import is_mapped
from pyovn.diagnostics.model.network.links import links
from pyovn.diagnostics.model.network.outside_model import Machine
from pyovn.diagnostics.model.network.view import ANY_HOST, PHYSICAL, ReadNetwork
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions

type Segment = tuple[str, int]


@remembered
def physical_ports(network: ReadNetwork) -> dict[str, list[LogicalPort]]:
    """The ports that lead to physical networks, keyed by datapath."""
    rows = network.southbound.among(sb.PortBinding, "type", PHYSICAL)
    network.southbound.note(sb.PortBinding, "logical_port", rows)
    by_datapath: dict[str, list[LogicalPort]] = {}
    for port in filter(None, map(network.port, sorted(row.logical_port for row in rows))):
        by_datapath.setdefault(port.datapath, []).append(port)
    return by_datapath


def toward_outside(network: ReadNetwork, datapath: str) -> tuple[set[str], list[str]]:
    """The datapaths that are nearer to `datapath` than any physical network, and the nearest switches with a physical
    network.
    """
    nearer = set[str]()
    frontier = {datapath}
    physical = physical_ports(network)
    linked = links(network)
    while frontier and frontier.isdisjoint(physical):
        nearer |= frontier
        frontier = {other for each in frontier for other in linked.get(each, ())} - nearer
    return nearer, [each for each in physical if each in frontier]


@remembered
def segments_of(network: ReadNetwork, switch: str, host: int) -> list[LogicalPort]:
    """The localnet ports of a switch that a host may use."""
    localnets = network.localnets(switch)
    return [port for port in localnets if len(localnets) > 1 and is_mapped(network, host, port)] or localnets


@remembered
def contested_learners(network: ReadNetwork, switch: str) -> list[LogicalPort]:
    """The localnet ports that learn MAC addresses for all hosts, although some hosts use another segment."""
    localnets = network.localnets(switch)
    learners = [port for port in localnets if SwitchPortOptions.localnet_learn_fdb(port.options)]
    if not learners or len(localnets) == 1:
        return []
    hosts = [network.host_number(row.uuid) for row in network.southbound.where(sb.Chassis)] or [ANY_HOST]
    used = {port for port in localnets for host in hosts if is_mapped(network, host, port)}
    return [port for port in learners if port in used and len(used) > 1]


def segment_at(network: ReadNetwork, number: object) -> LogicalPort | None:
    """The port with this number, if it is one of several localnet ports of its switch."""
    port = network.port_at(number)
    return port if port and port.kind == "localnet" and len(network.localnets(port.datapath)) > 1 else None


@remembered
def ports_on_segment(network: ReadNetwork, segment: Segment) -> list[LogicalPort]:
    """The localnet and l2gateway ports that lead to a segment, or to one that is bridged to it.

    The former come first.
    """
    ports = (
        port
        for ports in physical_ports(network).values()
        for port in ports
        if l2_segment(network, port) == bridged(network, segment)
    )
    return sorted(ports, key=lambda port: network.segment(port) != segment)


def ports_of_machine(network: ReadNetwork, machine: Machine) -> list[LogicalPort]:
    """The ports that lead to a machine without a physical router."""
    return list(present(network.port(machine.port))) or ports_on_segment(network, (machine.network, machine.vlan))


def segment_name(segment: Segment) -> str:
    name, vlan = segment
    return f"{name} (VLAN {vlan})" if vlan else name


def joined(network: ReadNetwork, name: str) -> str:
    """The first name of the L2 segment to which a physical network belongs."""
    return next((entry.networks[0] for entry in network.outside.segment if name in entry.networks), name)


def bridged(network: ReadNetwork, segment: Segment) -> Segment:
    """The one name for all segments that are bridged to this one."""
    return joined(network, segment[0]), segment[1]


def l2_segment(network: ReadNetwork, port: LogicalPort) -> Segment:
    return bridged(network, network.segment(port))


def is_on_switch(network: ReadNetwork, segment: Segment, switch: str) -> bool:
    """Whether a localnet port of a logical switch leads to a segment, or to one that is bridged to it."""
    wanted = bridged(network, segment)
    return any(l2_segment(network, port) == wanted for port in network.localnets(switch))
