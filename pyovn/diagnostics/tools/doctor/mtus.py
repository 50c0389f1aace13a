"""Checks that the largest packets of a host's VMs fit through its tunnels and uplinks.

If Geneve adds 58 bytes and the tunnels leave by eth0 with the MTU 1500, a VM's packets may have 1442 bytes. A VM with
the MTU 1500 is then a fault. If its packets may avoid the narrow device, as with a second uplink, it is only a note.
"""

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
from pyovn.diagnostics.tools.doctor.tunnel_faults import is_in_userspace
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
    yield from _narrow_neighbors(node)
    for (bridge, way), ports in _ports_by_uplinks(node).items():
        yield from _too_large(guests(node, ports, way.fits), way, f"the uplink of {bridge}")
    if tunnels(node) and any(row.mtu for row in node.plugged.values()):
        way = _narrowest_tunnel(node)
        yield from _too_large(tunneled_guests(node, way.fits), way, "the tunnels")


def _narrowest_tunnel(node: Node) -> Way:
    # Most tunnels share their device and their overhead.
    distinct = set()
    for tunnel in tunnels(node)[:MAX_PEERS]:
        device = underlay_device(node, tunnel)
        distinct.add((device["ifname"], device["mtu"], overhead(tunnel)))
    ways = []
    for name, mtu, added_bytes in sorted(distinct):
        ways.append(_underlay(node, name, mtu)._replace(overhead=added_bytes))
    return min(ways, key=lambda way: way.fits)


def _narrow_neighbors(node: Node) -> Iterator[Fault]:
    """The findings for a port whose device is narrower than the packets of another local port of its switch."""
    if len({row.mtu for row in node.plugged.values() if row.mtu}) < 2:
        return
    by_switch: dict[str, list[sb.PortBinding]] = {}
    for row in node.bindings("logical_port", sorted(name for name, row in node.plugged.items() if row.mtu)):
        by_switch.setdefault(row.datapath, []).append(row)
    for ports in by_switch.values():
        narrowest = min(ports, key=lambda row: (node.plugged[row.logical_port].mtu or 0, row.type != "localport"))
        interface = node.plugged[narrowest.logical_port]
        larger = guests(node, ports, above=interface.mtu or 0)
        larger = [guest for guest in larger if guest.port != narrowest.logical_port and not guest.doubt]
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
    if not bridges or not node.plugged:
        return found
    for row in node.bound_ports:
        for localnet in node.localnets.get(row.datapath, ()):
            bridge = bridges.get(network_of(localnet), "")
            if bridge not in node.bridges:
                continue
            way = uplinks(bridge, bridge_vlan(node, bridge, localnet))
            if way.hops:
                found.setdefault((bridge, way), []).append(row)
    return found


def _uplinks(node: Node, bridge: str, vlan: int) -> Way:
    """The working uplinks that carry a VLAN."""
    interfaces = []
    mtus_of_port: dict[str, list[float]] = {}
    for row in uplinks_of(node, bridge):
        port = node.port_of[row.name]
        if row.link_state != "down" and wire_vlan(port, vlan) is not None:
            interfaces.append(row)
            mtus_of_port.setdefault(port.name, []).append(row.mtu or math.inf)
    # A bond may use any of its members, but of several ports, only one need lead to the network.
    narrowest_members = [min(members) for members in mtus_of_port.values()]
    return Way(_hops(interfaces), sure_mtu=max(narrowest_members, default=math.inf))


def _hops(interfaces: list[vswitch.Interface]) -> tuple[Hop, ...]:
    hops = []
    for row in interfaces:
        if row.mtu:
            needs_request = bool(row.mtu_request) or row.type.startswith("dpdk")
            hops.append(Hop(row.mtu, row.name, needs_request))
    return tuple(hops)


def _underlay(node: Node, device: str, mtu: int) -> Way:
    """The way through the device by which a tunnel's packets leave, and through its bridge if it is an
    internal port.
    """
    for bridge, interfaces in node.bridges.items():
        for row in interfaces:
            if row.name == device and row.type == "internal":
                return _through_internal_port(node, bridge, row, mtu)
    return Way((Hop(mtu, device),), sure_mtu=mtu)


def _through_internal_port(node: Node, bridge: str, internal: vswitch.Interface, mtu: int) -> Way:
    uplinks = _uplinks(node, bridge, node.port_of[internal.name].tag or 0)
    hops = (Hop(mtu, internal.name, needs_request=bool(internal.mtu_request)), *uplinks.hops)
    if not internal.mtu_request:
        # ovs-vswitchd then gives the port the smallest MTU of the bridge's other devices, even of unused ones.
        members = _hops(uplinks_of(node, bridge))
        if members and min(members).mtu == mtu:
            hops = members
    if is_in_userspace(node):
        # The userspace datapath sends a tunnel's packets straight to the uplinks.
        return Way(hops, uplinks.sure_mtu)
    return Way(hops, min(mtu, uplinks.sure_mtu))


def _too_large(vms: list[Guest], way: Way, name: str) -> Iterator[Fault]:
    """The finding for the worst of the `vms`, whose MTUs all exceed `way.fits`.

    It is a note unless packets are certainly lost.
    """

    def is_lost(vm: Guest) -> bool:
        return vm.sure_mtu + way.overhead > way.sure_mtu

    if not vms:
        return
    vm = max(vms, key=lambda vm: (is_lost(vm), not vm.doubt, vm.mtu))
    if vm.doubt:
        raise CannotCheck(vm.doubt)

    narrowest = min(way.hops)
    problem, limit, advice = small_mtu(name, narrowest.name, narrowest.mtu, way.overhead)
    evidence = f"{vm.port} has the MTU {vm.mtu}, {'' if way.overhead else 'and '}{limit}"
    if vm.reason:
        evidence += f"; {vm.port} is on a physical network, but {vm.reason}"
    if vm.router_port and is_lost(vm):
        advice += f", or options:gateway_mtu={way.fits} on {vm.router_port}"
    needed = vm.mtu + way.overhead
    widenings = [_widening(hop, needed) for hop in way.hops if hop.mtu < needed]
    fix = chained(*widenings, advice=f"or {advice}")

    if is_lost(vm):
        yield host_fault(problem, evidence, fix)
    else:
        condition = vm.condition if vm.sure_mtu <= way.fits else f"they pass {narrowest.name}"
        yield host_note(f"{problem}, which matters only if {condition}", evidence, fix)


def _widening(hop: Hop, mtu: int) -> Fix:
    if hop.needs_request:
        return vsctl("set", "Interface", hop.name, f"mtu_request={mtu}")
    return command("ip", "link", "set", hop.name, "mtu", mtu)
