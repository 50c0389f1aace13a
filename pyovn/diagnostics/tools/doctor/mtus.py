"""Checks that the largest packets of a host's VMs fit through its tunnels and uplinks."""

from __future__ import annotations

import math
from collections.abc import Iterator
from functools import cache, partial
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Fix, chained, command
from pyovn.catalogue.tunnels import small_mtu
from pyovn.diagnostics.model.network.words import vsctl
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    host_note,
)
from pyovn.diagnostics.tools.doctor.guests import Guest, guests, tunneled_guests
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.physical import bridge_vlan, mapped_bridges, network_of, uplinks_of, wire_vlan
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.doctor.tunnels import MAX_PEERS, overhead, tunnels, underlay_device
from pyovn.schemas import sb, vswitch


class Hop(NamedTuple):
    """A device with a known MTU."""

    mtu: int
    name: str
    needs_request: bool = False
    """Whether only `mtu_request` can change its MTU."""


class Way(NamedTuple):
    """The devices by which packets may leave the host."""

    hops: tuple[Hop, ...]
    sure_mtu: float
    """The size above which packets are certainly lost. They may avoid some of the `hops`."""
    overhead: int = 0

    @property
    def fits(self) -> int:
        """The size up to which a VM's packets certainly pass."""
        return min(self.hops).mtu - self.overhead


def mtus(node: Node) -> Iterator[Fault]:
    """Check that the VMs' largest packets fit through the tunnels, or through the uplinks of their physical network,
    and through the devices of the other local ports of their switch.
    """
    yield from _of_switches(node)
    for (bridge, way), ports in _ports_by_uplinks(node).items():
        yield from _too_large(guests(node, ports, way.fits), way, f"the uplink of {bridge}")
    if tunnels(node) and any(row.mtu for row in node.plugged.values()):
        devices = [(underlay_device(node, tunnel), overhead(tunnel)) for tunnel in tunnels(node)[:MAX_PEERS]]
        distinct = sorted({(device["ifname"], device["mtu"], extra) for device, extra in devices})
        way = min(
            (_underlay(node, name, mtu)._replace(overhead=extra) for name, mtu, extra in distinct),
            key=lambda way: way.fits,
        )
        yield from _too_large(tunneled_guests(node, way.fits), way, "the tunnels")


def _of_switches(node: Node) -> Iterator[Fault]:
    """The findings for a port whose device is narrower than the packets of another local port of its switch."""
    if len({row.mtu for row in node.plugged.values() if row.mtu}) < 2:
        return
    by_switch: dict[str, list[sb.PortBinding]] = {}
    for row in node.bindings("logical_port", sorted(name for name, row in node.plugged.items() if row.mtu)):
        by_switch.setdefault(row.datapath, []).append(row)
    for ports in by_switch.values():
        narrowest = min(ports, key=lambda row: (node.plugged[row.logical_port].mtu or 0, row.type != "localport"))
        interface = node.plugged[narrowest.logical_port]
        larger = [
            guest
            for guest in guests(node, ports, interface.mtu or 0)
            if guest.port != narrowest.logical_port and not guest.doubt
        ]
        if not larger:
            continue
        vm = max(larger, key=lambda guest: guest.mtu)
        problem = f"packets above {interface.mtu} bytes do not fit through the device of {narrowest.logical_port}"
        evidence = f"{interface.name} has the MTU {interface.mtu}, and {vm.port} on the same switch has {vm.mtu}"
        fix = _widening(_hops([interface])[0], vm.mtu).but(advice="and on its other end, if it is a veth pair")
        if narrowest.type == "localport":
            yield host_fault(problem, evidence, fix, narrowest.logical_port)
        else:
            yield host_note(
                f"{problem}, which matters only if the VMs exchange larger ones", evidence, fix, narrowest.logical_port
            )


def narrow_underlay(node: Node, tunnel: vswitch.Interface, size: int) -> Fault | None:
    """The fault if a device of this host is too narrow for a VM's packets of this size in a tunnel."""
    device = underlay_device(node, tunnel)
    way = _underlay(node, device["ifname"], device["mtu"])
    needed = size + overhead(tunnel)
    narrowest = min(way.hops)
    if max(way.sure_mtu, narrowest.mtu) >= needed:
        return None
    problem, evidence, advice = small_mtu("the tunnels", narrowest.name, narrowest.mtu, overhead(tunnel))
    fix = chained(*(_widening(hop, needed) for hop in way.hops if hop.mtu < needed), advice=f"or {advice}")
    return host_fault(problem, evidence, fix)


def _ports_by_uplinks(node: Node) -> dict[tuple[str, Way], list[sb.PortBinding]]:
    """The host's ports on physical networks, by their provider bridge and the uplinks that carry their VLAN."""
    bridges = mapped_bridges(node)
    uplinks = cache(partial(_uplinks, node))
    found = dict[tuple[str, Way], list[sb.PortBinding]]()
    if bridges and node.plugged:
        for row in node.bound_ports:
            for localnet in node.localnets.get(row.datapath, ()):
                bridge = bridges.get(network_of(localnet), "")
                if bridge in node.bridges and (way := uplinks(bridge, bridge_vlan(node, bridge, localnet))).hops:
                    found.setdefault((bridge, way), []).append(row)
    return found


def _uplinks(node: Node, bridge: str, vlan: int) -> Way:
    """The working uplinks that carry a VLAN.

    A bond may use any of its members, but of several ports, only one need lead to the network.
    """
    rows = [
        row
        for row in uplinks_of(node, bridge)
        if row.link_state != "down" and wire_vlan(node.port_of[row.name], vlan) is not None
    ]
    ports = dict[str, list[float]]()
    for row in rows:
        ports.setdefault(node.port_of[row.name].name, []).append(row.mtu or math.inf)
    return Way(_hops(rows), max(map(min, ports.values()), default=math.inf))


def _hops(interfaces: list[vswitch.Interface]) -> tuple[Hop, ...]:
    return tuple(
        Hop(row.mtu, row.name, bool(row.mtu_request) or row.type.startswith("dpdk")) for row in interfaces if row.mtu
    )


def _underlay(node: Node, device: str, mtu: int) -> Way:
    """The way through the device by which a tunnel's packets leave, and through its bridge if it is an
    internal port.
    """
    found = (
        (bridge, row)
        for bridge, rows in node.bridges.items()
        for row in rows
        if row.name == device and row.type == "internal"
    )
    bridge, own = next(found, ("", None))
    if own is None:
        return Way((Hop(mtu, device),), mtu)
    uplinks = _uplinks(node, bridge, node.port_of[own.name].tag or 0)
    is_pinned = bool(own.mtu_request)
    # Without mtu_request, ovs-vswitchd gives an internal port the smallest MTU of the bridge's other devices, even of
    # unused ones.
    members = () if is_pinned else _hops(uplinks_of(node, bridge))
    hops = members if members and min(members).mtu == mtu else (Hop(mtu, device, is_pinned), *uplinks.hops)
    # The userspace datapath sends a tunnel's packets straight to the uplinks.
    in_userspace = {
        row.name for row in node.rows(vswitch.Bridge, "name datapath_type") if row.datapath_type == "netdev"
    }
    return Way(hops, uplinks.sure_mtu if node.integration_bridge in in_userspace else min(mtu, uplinks.sure_mtu))


def _too_large(vms: list[Guest], way: Way, name: str) -> Iterator[Fault]:
    """The finding for the worst of the `vms`, whose MTUs all exceed `way.fits`.

    It is a note unless packets are certainly lost.
    """

    def is_lost(vm: Guest) -> bool:
        return vm.sure_mtu + way.overhead > way.sure_mtu

    if not vms:
        return
    vm, narrowest = max(vms, key=lambda vm: (is_lost(vm), not vm.doubt, vm.mtu)), min(way.hops)
    if vm.doubt:
        raise CannotCheck(vm.doubt)
    problem, limit, advice = small_mtu(name, narrowest.name, narrowest.mtu, way.overhead)
    evidence = f"{vm.port} has the MTU {vm.mtu}, {'' if way.overhead else 'and '}{limit}"
    needed = vm.mtu + way.overhead
    if vm.reason:
        evidence += f"; {vm.port} is on a physical network, but {vm.reason}"
    if vm.router_port and is_lost(vm):
        advice += f", or options:gateway_mtu={way.fits} on {vm.router_port}"
    fix = chained(*(_widening(hop, needed) for hop in way.hops if hop.mtu < needed), advice=f"or {advice}")
    condition = vm.condition if vm.sure_mtu <= way.fits else f"they pass {narrowest.name}"
    yield (
        host_fault(problem, evidence, fix)
        if is_lost(vm)
        else host_note(f"{problem}, which matters only if {condition}", evidence, fix)
    )


def _widening(hop: Hop, mtu: int) -> Fix:
    if hop.needs_request:
        return vsctl("set", "Interface", hop.name, f"mtu_request={mtu}")
    return command("ip", "link", "set", hop.name, "mtu", mtu)
