"""Finds the physical networks and tunnels that a host needs for the packets that it routes.

A distributed router runs on the sender's host. So a host can need a network on which it has no port at all:

    vm1 on host1 ── switch web ── router r1 ── switch public ── physical network
                                        its port r1-public has the gateway host2

| If | host1 needs | Function |
| --- | --- | --- |
| nothing else is set | a tunnel to host2 | `redirected_vms` |
| r1-public has redirect-type=bridged | the physical network of public | `bridged_redirects` |
| vm1 has a distributed floating IP | the physical network of public | `floating_ips` |
| r1 also has a VLAN switch db, with a VM on host3 | the physical network of db | `routed_switches` |
| web has a VM on host3 | a tunnel to host3 | `needed_peers` |

The logical flows of ovn-northd tell which packets are for one host only, and the rules of ovn-controller in
`logical/hosts.py` tell how they get there. The functions return early where they can, because each read of a table
is a request to the southbound database.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from pyovn.catalogue.hosts import Host, runs_controller
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.logical.actions.fields import Load
from pyovn.logical.hosts import gateway_between, is_bridged, needs_tunnel, share_zone
from pyovn.logical.uses import action_uses, match_uses
from pyovn.northd.pipeline import Stage
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds, PortOptions


class Resident(NamedTuple):
    """The port in a flow's `is_chassis_resident("PORT")`. The flow applies only on the host of that port."""

    port: str
    ipv6: bool
    """Whether the flow is for IPv6."""


class RouterLink(NamedTuple):
    """The link between a distributed router and a switch."""

    port: sb.PortBinding
    """The router's port."""
    peer: sb.PortBinding
    """The switch's port."""
    redirect: sb.PortBinding | None
    """The chassisredirect port, if the router's port is a gateway port."""
    receiver: sb.PortBinding | None = None
    """The chassisredirect port whose host alone takes the switch's frames for the router. None if every host does."""
    floating: Collection[Resident] = ()
    """The VMs with a distributed floating IP, whose packets leave by this gateway port on their own hosts."""

    @property
    def router(self) -> str:
        return self.port.datapath

    @property
    def switch(self) -> str:
        return self.peer.datapath

    def redirects(self, vm: sb.PortBinding) -> bool:
        """Whether some of a VM's traffic through this gateway port passes the gateway's host."""
        if Resident(vm.logical_port, ipv6=False) not in self.floating:
            return True
        uses_ipv6 = have_ipv6(vm, self.port)
        return uses_ipv6 and Resident(vm.logical_port, ipv6=True) not in self.floating


class Sender(NamedTuple):
    """A local VM whose packets enter a router on this host."""

    vm: sb.PortBinding
    entry: RouterLink


class RedirectedVm(NamedTuple):
    """A local VM whose packets the router passes on to a gateway on another host."""

    vm: sb.PortBinding
    entry: RouterLink
    """The link by which its packets enter the router."""
    gateway: RouterLink
    """The link by which they leave."""


class NeededSwitch(NamedTuple):
    """A switch whose physical network this host needs."""

    switch: str
    """The UUID of its datapath."""
    reason: str


class RoutedLink(NamedTuple):
    """A link whose packets cross the switch's physical network at this host."""

    link: RouterLink
    reason: str


class NeededPeer(NamedTuple):
    """A host to which this one needs a tunnel."""

    host: Host
    local_port: str
    """One of the ports that would use the tunnel."""


def have_ipv6(*ports: sb.PortBinding) -> bool:
    """Whether each of these ports has an IPv6 address."""
    for port in ports:
        has_ipv6 = any(address.ipv6 for address in addresses_in(port.mac))
        if not has_ipv6:
            return False
    return True


# Physical networks


def floating_ips(node: Node, switches: Collection[str]) -> Iterator[NeededSwitch]:
    """Those of the `switches` on which a local VM has a distributed floating IP."""
    vms = {row.logical_port for row in node.bound_ports if not row.type}
    if not switches or not vms:
        return
    links = [link for link in _patch_links(node) if link.switch in switches]
    floating = _floating_vms_by_gateway_port(node, links)
    for link in links:
        for vm in sorted(floating.get(link.port.logical_port, ())):
            if vm.port in vms:
                yield NeededSwitch(link.switch, f"{vm.port} has a distributed floating IP there")


def redirected_vms(node: Node, switches: Collection[str], *, bridged: bool) -> Iterator[RedirectedVm]:
    """The local VMs for which a router of the `switches` sends packets to a gateway on another host.

    `bridged` selects the gateways that get them over their physical network, or else those that get them by a tunnel.
    """
    if not switches:
        return
    redirects = node.bindings("type", ["chassisredirect"])
    if not any(is_bridged(row) == bridged for row in redirects):
        return
    for links in _local_routers(node, switches):
        for gateway in links:
            redirect = gateway.redirect
            if not redirect or not node.is_elsewhere(redirect) or is_bridged(redirect) != bridged:
                continue
            for sender in _senders(node, links):
                if gateway.redirects(sender.vm):
                    yield RedirectedVm(sender.vm, sender.entry, gateway)


def bridged_redirects(node: Node, switches: Collection[str]) -> Iterator[NeededSwitch]:
    """Those of the `switches` over which local VMs send to a gateway on another host."""
    for redirected in redirected_vms(node, switches, bridged=True):
        gateway = redirected.gateway
        if gateway.switch in switches:
            vm = redirected.vm.logical_port
            reason = f"it routes from {vm} through {gateway.port.logical_port}, which has redirect-type=bridged"
            yield NeededSwitch(gateway.switch, reason)


def routed_switches(node: Node, switches: Collection[str]) -> Iterator[RoutedLink]:
    """The links to those of the `switches` on whose physical networks this host routes for machines elsewhere."""
    for links in _local_routers(node, switches):
        for link in links:
            if link.switch not in switches or link.redirect:
                continue
            if reason := _reason_to_cross_physical_network(node, link, links):
                yield RoutedLink(link, reason)


def _reason_to_cross_physical_network(node: Node, link: RouterLink, router: list[RouterLink]) -> str | None:
    """Why packets of one link of a router cross the physical network at this host. None if none do."""
    name = link.port.logical_port
    local_vms = [sender.vm for sender in _senders(node, router)]
    received_here = [each for each in router if each.receiver and each.receiver.chassis == node.chassis.uuid]
    machines = [row for row in node.ports_on([link.switch]) if row.type in ("", "external")]
    machines_elsewhere = [row for row in machines if node.is_elsewhere(row)]
    if machines_elsewhere and link in received_here:
        return f"it is the gateway of {name}, which has reside-on-redirect-chassis"
    for machine in sorted(machines_elsewhere, key=lambda row: row.logical_port):
        # Without a local VM, the host still routes the packets that arrive at its gateway ports.
        sources = local_vms or [each.port for each in received_here if each.redirects(machine)]
        if sources and not needs_tunnel(machine, always_tunnel=node.always_tunnels):
            return f"it routes from {sources[0].logical_port} through {name} to {machine.logical_port}"
    return None


def is_received_here(node: Node, port: sb.PortBinding) -> bool:
    """Whether only this host takes a physical network's frames for a port of a distributed router."""
    receivers = set()
    if redirect := PortOptions.chassis_redirect_port(port.options):
        receivers = {redirect}
    else:
        for peer in node.bindings("logical_port", [PortOptions.peer(port.options)]):
            residents = _residents_by_outport(node, Stage.LS_IN_L2_LKUP, [peer.datapath])
            receivers = {resident.port for resident in residents.get(peer.logical_port, ())}
    return any(row.logical_port in receivers for row in node.bound_ports)


# Tunnels


def needed_peers(node: Node, candidates: list[Host]) -> list[NeededPeer]:
    """Those of the `candidates` to which a local port certainly needs a tunnel. ovn-controller makes more tunnels."""
    local_ports = _users_of_remote_chassis(node, candidates)
    if any(map(runs_controller, candidates)):
        local_ports |= _neighbors_of_vms_elsewhere(node)
    hosts = sorted(candidates, key=lambda host: host.name)
    return [NeededPeer(host, local_ports[host.uuid]) for host in hosts if host.uuid in local_ports]


def _neighbors_of_vms_elsewhere(node: Node) -> dict[str | None, str]:
    """For each chassis UUID, a local VM that shares a switch without a localnet port with a VM of that chassis."""
    vm_of_switch = {}
    for row in node.bound_ports:
        if not row.type and row.datapath not in node.localnets:
            vm_of_switch[row.datapath] = row.logical_port
    return {row.chassis: vm_of_switch[row.datapath] for row in node.ports_on(vm_of_switch) if not row.type}


def _users_of_remote_chassis(node: Node, candidates: list[Host]) -> dict[str | None, str]:
    """For the UUID of each candidate in another availability zone, a local port that reaches one of its ports.

    Chassis in other transport zones are left out, because they are apart on purpose.
    """
    chassis = {host.uuid for host in candidates if share_zone(node.chassis.transport_zones, host.transport_zones)}
    if not chassis:
        return {}
    remote_ports = [row for row in node.bindings("type", ["remote"]) if row.chassis in chassis]
    if not remote_ports:
        return {}

    # Each of these maps gives, for a datapath, a local port whose packets get there without leaving this host.
    own: dict[str, str] = {row.datapath: row.logical_port for row in node.bound_ports}
    behind_gateways = _one_link_further(node, own, only_gateways=True)
    routers = _one_link_further(node, own, only_gateways=False)
    behind_routers = _one_link_further(node, routers, only_gateways=False)

    users: dict[str | None, str] = {}
    for row in remote_ports:
        # ovn-kubernetes requests a chassis for its remote ports, and routes to them on every host. With ovn-ic, a
        # distributed router on a transit switch needs a gateway chassis instead, which another check reports.
        reached = behind_routers if PortOptions.requested_chassis(row.options) else behind_gateways
        if row.datapath in reached and row.datapath not in node.localnets:
            users[row.chassis] = reached[row.datapath]
    return users


def _one_link_further(node: Node, reached: dict[str, str], *, only_gateways: bool) -> dict[str, str]:
    """Add the datapaths that packets reach on this host by one more link. Each inherits the local port that sends them.

    A link with a gateway counts if this host is that gateway. One without counts unless `only_gateways` is set.
    """
    bound_here = {row.logical_port for row in node.bound_ports}
    added = {}
    for link in _patch_links(node):
        if link.port.datapath not in reached:
            continue
        gateway = gateway_between(link.port, link.peer)
        is_usable = gateway in bound_here if gateway else not only_gateways
        if is_usable:
            added[link.peer.datapath] = reached[link.port.datapath]
    return added | reached


# Reading the routers


def _patch_links(node: Node) -> list[RouterLink]:
    """The links between datapaths that are not bound to one host, without `receiver` and `floating`.

    The port bindings do not say which end is the router, so each link is also listed with its ends swapped.
    """
    rows = sorted(node.bindings("type", ["patch", "chassisredirect"]), key=lambda row: row.logical_port)
    by_name = {row.logical_port: row for row in rows}
    links = []
    for port in rows:
        if peer := by_name.get(PortOptions.peer(port.options)):
            redirect = by_name.get(PortOptions.chassis_redirect_port(port.options))
            links.append(RouterLink(port, peer, redirect))
    return links


def _local_routers(node: Node, switches: Collection[str]) -> list[list[RouterLink]]:
    """The links of each distributed router that is attached to one of the `switches`, and runs on this host."""
    if not switches or not node.bound_ports:
        return []
    all_links = _patch_links(node)
    local_datapaths = {row.datapath for row in node.bound_ports}
    attached = {link.router for link in all_links if link.switch in switches}
    wanted = set()
    for link in all_links:
        has_gateway_here = link.router in local_datapaths
        has_vm_here = link.switch in local_datapaths and not link.redirect
        if link.router in attached and (has_gateway_here or has_vm_here):
            wanted.add(link.router)

    links_of_router: dict[str, list[RouterLink]] = {}
    for link in _with_facts_from_flows(node, [link for link in all_links if link.router in wanted]):
        links_of_router.setdefault(link.router, []).append(link)
    return list(links_of_router.values())


def _with_facts_from_flows(node: Node, links: list[RouterLink]) -> Iterator[RouterLink]:
    """Fill in `receiver` and `floating`."""
    redirects = {link.redirect.logical_port: link.redirect for link in links if link.redirect}
    vlan_switches = {link.switch for link in links if not link.redirect} & node.localnets.keys()
    # With reside-on-redirect-chassis, the switch delivers to the router only on the host of a gateway port.
    residents = _residents_by_outport(node, Stage.LS_IN_L2_LKUP, vlan_switches)
    floating = _floating_vms_by_gateway_port(node, links)
    for link in links:
        receiver = link.redirect
        for resident in residents.get(link.peer.logical_port, ()):
            receiver = receiver or redirects.get(resident.port)
        yield link._replace(receiver=receiver, floating=floating.get(link.port.logical_port, ()))


def _senders(node: Node, router: list[RouterLink]) -> Iterator[Sender]:
    vms = [row for row in node.bound_ports if not row.type]
    for vm in sorted(vms, key=lambda row: row.logical_port):
        for link in router:
            if link.switch == vm.datapath and not link.receiver:
                yield Sender(vm, link)


def _floating_vms_by_gateway_port(node: Node, links: list[RouterLink]) -> dict[str, set[Resident]]:
    """The VMs that a flow exempts from the redirection to the gateway's host."""
    routers = set()
    for link in links:
        if link.redirect and not PortOptions.always_redirect(link.redirect.options):
            routers.add(link.router)
    return _residents_by_outport(node, Stage.LR_IN_GW_REDIRECT, routers)


def _residents_by_outport(node: Node, stage: Stage, datapaths: Collection[str]) -> dict[str, set[Resident]]:
    """For each output port in a stage, the ports to whose hosts its flows are restricted.

    The match `ip4.src == 10.0.0.2 && outport == "r1-public" && is_chassis_resident("vm1")` gives
    `{"r1-public": {Resident("vm1", ipv6=False)}}`.
    """
    residents: dict[str, set[Resident]] = {}
    for flow in node.flows(stage.stage_name, "match actions external_ids", datapaths):
        if "is_chassis_resident" not in flow.match or FlowIds.stage_name(flow.external_ids) != stage.stage_name:
            continue
        match = match_uses(flow.match)
        ipv6 = any(field.startswith("ip6") for field in match.fields)
        if outport := _outport_of(flow):
            residents.setdefault(outport, set()).update(Resident(name, ipv6) for name in match.residents)
    return residents


def _outport_of(flow: sb.LogicalFlow) -> str | None:
    """The output port that a flow matches, or else the first one that it chooses."""
    for port in match_uses(flow.match).ports("outport"):
        return port
    for load in action_uses(flow.actions).anywhere(Load):
        if load.target.symbol.name == "outport":
            return str(load.value)
    return None
