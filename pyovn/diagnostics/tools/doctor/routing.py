"""Finds the physical networks and tunnels that a host needs for the packets that it routes.

A distributed router runs on the sender's host. The logical flows of ovn-northd tell which packets are for one host
only, and the rules of ovn-controller in `logical/hosts.py` tell how they get there.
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


class Link(NamedTuple):
    """A port of a distributed router, its peer on a switch, and its chassisredirect port if it is a gateway port."""

    port: sb.PortBinding
    side: sb.PortBinding
    redirect: sb.PortBinding | None
    receiver: sb.PortBinding | None = None
    """The chassisredirect port whose host alone takes the switch's frames for the router. None if every host does."""
    floating: Collection[tuple[str, bool]] = ()
    """The VMs whose packets leave by a gateway port on their own hosts, each with whether that applies to IPv6 or to
    IPv4.
    """

    def redirects(self, vm: sb.PortBinding) -> bool:
        """Whether some of a VM's traffic through this gateway port passes the gateway's host."""
        return any((vm.logical_port, ipv6) not in self.floating for ipv6 in {False, have_ipv6(vm, self.port)})


def have_ipv6(*ports: sb.PortBinding) -> bool:
    """Whether each of these ports has an IPv6 address."""
    return all(any(address.ipv6 for address in addresses_in(row.mac)) for row in ports)


def _links(node: Node) -> list[Link]:
    """The links between datapaths that are not bound to one host, in both directions, and without the facts from the
    flows.
    """
    rows = dict(sorted((row.logical_port, row) for row in node.bindings("type", ["patch", "chassisredirect"])))
    sides = ((port, rows.get(PortOptions.peer(port.options))) for port in rows.values())
    return [Link(port, side, rows.get(PortOptions.chassis_redirect_port(port.options))) for port, side in sides if side]


def _residents(node: Node, stage: Stage, datapaths: Collection[str]) -> dict[str, set[tuple[str, bool]]]:
    """For each output port in a stage, the ports to whose hosts its flows are restricted, and whether such a flow is
    for IPv6.
    """
    found: dict[str, set[tuple[str, bool]]] = {}
    for flow in node.flows(stage.stage_name, "match actions external_ids", datapaths):
        if "is_chassis_resident" not in flow.match or FlowIds.stage_name(flow.external_ids) != stage.stage_name:
            continue
        match = match_uses(flow.match)
        ipv6 = any(field.startswith("ip6") for field in match.fields)
        if outport := _outport_of(flow):
            found.setdefault(outport, set()).update((name, ipv6) for name in match.residents)
    return found


def _outport_of(flow: sb.LogicalFlow) -> str:
    """The output port that a flow matches, or else the first one that it chooses."""
    loads = action_uses(flow.actions).anywhere(Load)
    chosen = [str(load.value) for load in loads if load.target.symbol.name == "outport"]
    return next(iter((*match_uses(flow.match).ports("outport"), *chosen)), "")


def _floating(node: Node, links: list[Link]) -> dict[str, set[tuple[str, bool]]]:
    """`Link.floating` by the names of the gateway ports."""
    routers = {
        link.port.datapath for link in links if link.redirect and not PortOptions.always_redirect(link.redirect.options)
    }
    return _residents(node, Stage.LR_IN_GW_REDIRECT, routers)


def is_received_here(node: Node, port: sb.PortBinding) -> bool:
    """Whether only this host takes a physical network's frames for a port of a distributed router."""
    names = {PortOptions.chassis_redirect_port(port.options)} - {""}
    for side in node.bindings("logical_port", [] if names else [PortOptions.peer(port.options)]):
        names = {name for name, _ in _residents(node, Stage.LS_IN_L2_LKUP, [side.datapath]).get(side.logical_port, ())}
    return any(row.logical_port in names for row in node.bound_ports)


def _routers(node: Node, switches: Collection[str]) -> Collection[list[Link]]:
    """The links of each distributed router that is attached to one of the `switches`, and has a VM or a gateway on this
    host.
    """
    local = {row.datapath for row in node.bound_ports} if switches else set()
    links = _links(node) if local else []
    used = {
        link.port.datapath
        for link in links
        if link.port.datapath in local or (link.side.datapath in local and not link.redirect)
    }
    used &= {link.port.datapath for link in links if link.side.datapath in switches}
    links = [link for link in links if link.port.datapath in used]
    redirects = {link.redirect.logical_port: link.redirect for link in links if link.redirect}
    physical = {link.side.datapath for link in links if not link.redirect} & node.localnets.keys()
    receivers = _residents(node, Stage.LS_IN_L2_LKUP, physical)
    floating = _floating(node, links)
    routers: dict[str, list[Link]] = {}
    for port, side, redirect, _, _ in links:
        receiver = redirect or next(
            (redirects[name] for name, _ in receivers.get(side.logical_port, ()) if name in redirects), None
        )
        routers.setdefault(port.datapath, []).append(
            Link(port, side, redirect, receiver, floating.get(port.logical_port, ()))
        )
    return routers.values()


def _senders(node: Node, links: list[Link]) -> list[tuple[sb.PortBinding, Link]]:
    """The local VMs whose packets enter a router on this host, each with its link."""
    vms = sorted((row for row in node.bound_ports if not row.type), key=lambda row: row.logical_port)
    return [(vm, link) for vm in vms for link in links if link.side.datapath == vm.datapath and not link.receiver]


def floating_ips(node: Node, switches: Collection[str]) -> Iterator[tuple[str, str]]:
    """Those of the `switches` on which a local VM has a distributed floating IP, each with that VM."""
    vms = {row.logical_port for row in node.bound_ports if not row.type}
    links = [link for link in _links(node) if link.side.datapath in switches] if switches and vms else []
    floating = _floating(node, links)
    for link in links:
        yield from (
            (link.side.datapath, name) for name, _ in sorted(floating.get(link.port.logical_port, ())) if name in vms
        )


def redirected_vms(
    node: Node, switches: Collection[str], *, bridged: bool
) -> Iterator[tuple[sb.PortBinding, Link, Link]]:
    """The local VMs for which a router of the `switches` sends packets to a gateway on another host, either over the
    gateway's physical network or through a tunnel. Each comes with its own link and the gateway's.
    """
    if not switches or all(is_bridged(row) != bridged for row in node.bindings("type", ["chassisredirect"])):
        return
    for links in _routers(node, switches):
        for gateway in links:
            if gateway.redirect and node.is_elsewhere(gateway.redirect) and is_bridged(gateway.redirect) == bridged:
                yield from ((vm, entry, gateway) for vm, entry in _senders(node, links) if gateway.redirects(vm))


def bridged_redirects(node: Node, switches: Collection[str]) -> Iterator[tuple[str, str]]:
    """Those of the `switches` over which local VMs send to a gateway on another host, with the reason."""
    for vm, _, (port, side, *_) in redirected_vms(node, switches, bridged=True):
        if side.datapath in switches:
            yield (
                side.datapath,
                f"it routes from {vm.logical_port} through {port.logical_port}, which has redirect-type=bridged",
            )


def routed_switches(node: Node, switches: Collection[str]) -> Iterator[tuple[Link, str]]:
    """The links to those of the `switches` on whose physical networks this host routes for machines elsewhere, with the
    reason.
    """
    for links in _routers(node, switches):
        for link in links:
            if link.side.datapath in switches and not link.redirect and (reason := _crossing(node, link, links)):
                yield link, reason


def _crossing(node: Node, link: Link, links: list[Link]) -> str:
    """The reason why packets of a router port cross the physical network at this host; empty if none do."""
    name = link.port.logical_port
    senders = [vm for vm, _ in _senders(node, links)]
    received = [each for each in links if each.receiver and each.receiver.chassis == node.chassis.uuid]
    machines = [
        row for row in node.ports_on([link.side.datapath]) if row.type in ("", "external") and node.is_elsewhere(row)
    ]
    if machines and link in received:
        return f"it is the gateway of {name}, which has reside-on-redirect-chassis"
    for machine in sorted(machines, key=lambda row: row.logical_port):
        sources = senders or [each.port for each in received if each.redirects(machine)]
        if sources and not needs_tunnel(machine, always_tunnel=node.always_tunnels):
            return f"it routes from {sources[0].logical_port} through {name} to {machine.logical_port}"
    return ""


def needed_peers(node: Node, candidates: list[Host]) -> list[tuple[Host, str]]:
    """The `candidates` that have a VM on a tunneled switch of a local VM, or a remote port that a local port reaches,
    each with that local port. ovn-controller makes more tunnels than these. Remote chassis in other transport zones are
    apart on purpose.
    """
    in_zone = {host.uuid for host in candidates if share_zone(node.chassis.transport_zones, host.transport_zones)}
    senders: dict[str | None, str] = {}
    if in_zone and (remote := [row for row in node.bindings("type", ["remote"]) if row.chassis in in_zone]):
        local: dict[str, str] = {row.datapath: row.logical_port for row in node.bound_ports}
        gateways = {row.logical_port for row in node.bound_ports}
        direct = _beyond(node, local, gateways)
        routed = _beyond(node, _beyond(node, local, {"", *gateways}), {"", *gateways})
        for row in remote:
            # With ovn-ic, a distributed router on a transit switch needs a gateway chassis instead, which another check
            # reports.
            reached = routed if PortOptions.requested_chassis(row.options) else direct
            if row.datapath in reached and row.datapath not in node.localnets:
                senders[row.chassis] = reached[row.datapath]
    if any(map(runs_controller, candidates)):
        vms = {
            row.datapath: row.logical_port
            for row in node.bound_ports
            if not row.type and row.datapath not in node.localnets
        }
        senders |= {row.chassis: vms[row.datapath] for row in node.ports_on(vms) if not row.type}
    return [
        (host, senders[host.uuid]) for host in sorted(candidates, key=lambda host: host.name) if host.uuid in senders
    ]


def _beyond(node: Node, reached: dict[str, str], gateways: set[str]) -> dict[str, str]:
    """Extend a map of datapaths by one link that has one of the `gateways`.

    The empty name stands for a link without a gateway.
    """
    links = (
        link
        for link in _links(node)
        if link.port.datapath in reached and gateway_between(link.port, link.side) in gateways
    )
    return {link.side.datapath: reached[link.port.datapath] for link in links} | reached
