"""Explains packet loss due to missing or broken links: from a logical switch to its router or physical network, and
between routers.

A link consists of several rows, and the cause is the first that is wrong:

    switch ─ port of type router ─ router port ─ its subnet ─ router                `without_router`
    switch ─ port of type localnet ─ its network_name ─ the address `unknown`       `without_localnet`
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.entries import with_entry
from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, Fix, Guess, nbctl
from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.uplinks import missing_localnet, without_transit_gateway
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.machines import port_faults
from pyovn.diagnostics.engine.explain.causes.new_links import (
    known_segment,
    localnet_to,
    lost_address,
    mac_for,
    unused_name,
)
from pyovn.diagnostics.engine.explain.causes.router_ports import dangling, disabled_router, unlinked, without_subnet
from pyovn.diagnostics.engine.explain.causes.router_rows import (
    Subnet,
    covers,
    free_ports,
    is_uplink,
    peer_of,
    sides_of,
    subnet_of,
)
from pyovn.diagnostics.engine.explain.known import known_fault
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT
from pyovn.diagnostics.model.clouds.needs import Connect
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.network.addresses import is_within, parse_address
from pyovn.diagnostics.model.network.hosts import all_hosts
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.routers import external_gateways
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions


def _fault_of_ports(question: Question, switch: Datapath, option: str) -> Fault | None:
    """The first fault of a switch's ports that have this option, such as a missing type."""
    for port in question.network.ports(switch.uuid):
        if option in port.options and (fault := next(port_faults(question, port), None)):
            return fault
    return None


def cut_off(question: Question, leg: Leg) -> Fault | None:
    """The cause if the receiver's subnet has no router, so that no route can lead to it."""
    port = question.receiver(leg)
    address = leg.seen_destination
    if port is None or (wanted := parse_address(address)) is None:
        return None
    is_linked = all((row := peer_of(question, side)) and row.networks for side in sides_of(question, port.datapath))
    if is_linked and any(gateway.covers(wanted) for gateway in external_gateways(question.network, port.datapath)):
        return None
    for side, own in question.network.routers(port.datapath):
        if own.covers(wanted):
            return None
        # A host address serves the VMs through routes. Without any, one of their subnet has probably lost its prefix
        # length.
        if own.ipv6 == wanted.ipv6 and not own.has_subnet:
            routes = question.northbound.where(nb.LogicalRouterStaticRoute, "output_port", side.name)
            if routes or not is_within(str(own), str(subnet_of(address))):
                return None
    return without_router(question, port, address)


def unattached(question: Question, leg: Leg, port: LogicalPort) -> Fault | None:
    """The cause if a router port has no peer."""
    network = question.network
    peer = question.network.peer(port)
    row = question.northbound.named(nb.LogicalRouterPort, port.name)
    if row is None or (peer is not None and network.peer(peer) is port):
        return None
    if row.peer:
        other = question.northbound.named(nb.LogicalRouterPort, row.peer)
        disabled = disabled_router(question, other) if other else None
        return disabled or known_fault(question, row, "peer", "name")
    return cut_off(question, leg) or unlinked(question, row)


def without_router(question: Question, port: LogicalPort, address: str) -> Fault:
    """Explain which part of the link between a port's switch and a router is missing."""
    switch = question.network.datapath(port.datapath)
    name = called(switch)
    subnet = subnet_of(address)
    if cause := _fault_of_ports(question, switch, SwitchPortOptions.router_port):
        return cause
    for side in sides_of(question, port.datapath):
        row = peer_of(question, side)
        if row is None:
            return dangling(question, side)
        cause = disabled_router(question, row)
        if cause is not None:
            return cause
        cause = without_subnet(question, row, switch, subnet)
        fact = (
            f"{address} of {port.name} is not on the network of its router: {row.name} has "
            f"{', '.join(row.networks) or 'no address'}"
        )
        return replace(cause, sentence=fact)
    if free := [row for row in free_ports(question) if covers(row, address)]:
        return unlinked(question, free[0], switch)
    need = Connect(port, address, question.goal.port if port is question.start.port else question.start.port)
    remedy = _new_link(question, switch, subnet).but(need=need)
    return Fault(f"switch {name} has no router", Row("Logical_Switch", name, "ports", switch.northbound), (remedy,))


def _new_link(question: Question, switch: Datapath, subnet: Subnet) -> Fix:
    """The command that links a switch to a router.

    Only the user knows which networks may be joined, so the router is a blank.
    """
    name = called(switch)
    routers = question.northbound.where(nb.LogicalRouter, columns="name")
    own = lost_address(question, switch, subnet, None)
    mac = Blank("MAC") if isinstance(own, Blank) else mac_for(own)
    router_port = unused_name(question, nb.LogicalRouterPort, f"router-{name}")
    side = unused_name(question, nb.LogicalSwitchPort, f"{name}-router")
    add_side = "lsp-add-router-port", question.record(switch), side, router_port
    link = router_port, mac, own + f"/{subnet.prefixlen}", "--", *add_side
    if not routers:
        # A new router with one port joins nothing.
        return nbctl("lr-add", "r1", "--", "lrp-add", "r1", *link)
    return nbctl("lrp-add", _router_beyond(question), *link, joins=True)


def _router_beyond(question: Question) -> str:
    """The router of the other endpoint, or else a placeholder."""
    for port in filter(None, (question.goal.port, question.start.port)):
        for side, _ in question.routers(question.network.datapath(port.datapath)):
            return Guess(
                question.record(question.network.datapath(side.datapath)),
                "ROUTER",
                f"it is the router of {called(port)}",
            )
    return Blank("ROUTER", [row.name for row in question.northbound.where(nb.LogicalRouter, columns="name")])


def behind_disabled_router(question: Question, port: LogicalPort) -> Iterator[Fault]:
    """The causes if routers of a port's switch are disabled."""
    for side in sides_of(question, port.datapath):
        row = question.northbound.named(nb.LogicalRouterPort, SwitchPortOptions.router_port(side.options))
        if row and (cause := disabled_router(question, row)):
            yield cause


def unannounced_router(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if a packet enters a transit switch of ovn-ic from a router that has no gateway chassis there.

    The other zone may still have another way back.
    """
    network = question.network
    remote = leg.departed
    if not leg.arrived or remote is None or remote.kind != "remote" or not question.needs_reply:
        return
    # With ovn-ic, remote ports have no `requested-chassis`. ovn-kubernetes gives one to each.
    if any(PortOptions.requested_chassis(port.options) for port in network.remote_ports(remote.datapath)):
        return
    side = network.port_at(leg.tables[-1].packet[INPORT])
    port = network.peer(side) if side and not network.datapath(remote.datapath).is_router else None
    if port and network.datapath(port.datapath).is_router and not has_gateway(port):
        gateways = [
            host.name
            for host in all_hosts(network)
            if runs_controller(host) and ChassisConfig.is_interconn(host.other_config)
        ]
        host = Guess(min(gateways), "HOST", "it is a gateway for other zones") if gateways else Blank("HOST")
        yield replace(without_transit_gateway(port.name, host), fate=Fate.PERHAPS_LOST)


def lacks_localnet(question: Question, switch: Datapath) -> bool:
    """Whether a logical switch is meant to reach a physical network but cannot.

    That is so if none of the ports that name such a network is usable, or if it has only ports of routers that all use
    it as their uplink.
    """
    ports = question.network.localnets(switch.uuid)
    if ports:
        return not any("unknown" in port.addresses and not any(port_faults(question, port)) for port in ports)
    if _fault_of_ports(question, switch, SwitchPortOptions.network_name):
        return True
    others = [port for port in question.network.ports(switch.uuid) if port.kind not in ("localport", "chassisredirect")]
    rows = _router_ports(question, others)
    taken = {str(own.ip) for _, own in question.routers(switch)}
    return (
        not switch.is_router and 0 < len(rows) == len(others) and all(is_uplink(question, row, taken) for row in rows)
    )


def with_missing_uplink(question: Question, switch: Datapath, fact: str) -> str:
    """`fact` about a missing next hop, extended if a gateway's switch leads to no physical network.

    Its VMs leave open whether that is intended.
    """
    network = question.network
    has_gateways = any(PortOptions.chassis_redirect_port(port.options) for port, _ in network.routers(switch.uuid))
    if (
        question.goal.port
        or not has_gateways
        or switch.uuid in physical_ports(network)
        or network.remote_ports(switch.uuid)
    ):
        return fact
    return f"{fact}, and switch {called(switch)} has no port to a physical network"


def _router_ports(question: Question, sides: list[LogicalPort]) -> list[nb.LogicalRouterPort]:
    return question.northbound.among(
        nb.LogicalRouterPort, "name", [peer.name for peer in map(question.network.peer, sides) if peer]
    )


def without_localnet(question: Question, switch: Datapath) -> Fault:
    """Explain why a switch does not reach a physical network."""
    if cause := _fault_of_ports(question, switch, SwitchPortOptions.network_name):
        return cause
    if question.network.localnets(switch.uuid):
        # A port to a router may have got the type localnet by mistake.
        if cause := _fault_of_ports(question, switch, SwitchPortOptions.router_port):
            return cause
    for port in question.network.localnets(switch.uuid):
        fact = f"{port.name} does not have the address unknown, so its switch sends no unicast to the physical network"
        return Fault(
            fact,
            Row("Logical_Switch_Port", port.name, "addresses"),
            (nbctl("lsp-set-addresses", port.name, *with_entry(port.configured_addresses, "unknown")),),
        )
    record = question.record(switch)
    ports = _router_ports(question, question.network.ports(switch.uuid))
    cause = missing_localnet(Row("Logical_Switch", called(switch), "ports", switch.northbound), record)
    segment = known_segment(question, ports)
    return replace(cause, remedy=(localnet_to(question, switch, segment),)) if segment else cause
