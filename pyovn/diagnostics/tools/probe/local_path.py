"""One host's part of a probe's predicted path: the devices to watch, and the tunnels and neighbors that it needs.

For example, vm1 on n1 sends to the internet through a gateway on n2. On n2, the path has the tunnel from n1, and the
uplink eth1. A *sighting* is a captured packet with its device, and each one is an entry or a departure:

    The request comes out of the tunnel    an *entry* into the switch, and also an *arrival* from another machine
    The request leaves by eth1             a *departure* from the switch

So a request with an entry but without a departure was lost in this host's switch.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from pyovn.catalogue.fault import Stop
from pyovn.diagnostics.engine.explain.causes.hosts import around_tunnels, tunnels, uplink_hosts
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.stops import OFF_PATH, at_end, at_step
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import external_macs
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, address_towards, parse_address, text_of
from pyovn.diagnostics.model.network.view import MACHINES, NO_HOST
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.tools.probe.host import Entrance, ProbeHost, Tunnel, Uplink, VmPort, Watched, with_vlan
from pyovn.diagnostics.tools.probe.link import Link
from pyovn.diagnostics.tools.probe.plan import Plan
from pyovn.diagnostics.tools.probe.session import Sighting
from pyovn.logical.uses import action_uses
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.packet.address import parse_mac
from pyovn.schemas import sb


class UnlearnedHop(NamedTuple):
    router_port: LogicalPort
    address: PortAddress
    host: str
    """The host on which the router's requests for it leave; empty if that is not known."""


class LocalPath:
    def __init__(self, host: ProbeHost, plan: Plan) -> None:
        self.host = host
        self.plan = plan
        self._network = plan.question.network
        self._here = self._network.host_number(host.chassis)
        self._tunnels: dict[int, Tunnel | None] = {}
        """The tunnels that the request or the reply takes from or to this host, by the number of the other host."""
        self._uplinks: dict[str, Uplink] = {}
        """By the UUID of their switch's datapath."""
        self.receivers: dict[LogicalPort, VmPort] = {}
        for attempt in plan.attempts:
            self._add(attempt)
        self._uses_uplink = any(self._here in uplink_hosts(each, leg) for each in plan.attempts for leg in each.legs)
        vm = host.vm_port(plan.sender.name) if plan.sender.kind in MACHINES else None
        self.sender = vm if vm and vm.is_bound_here else None
        """The sender's port, if this host has it."""

    def _add(self, attempt: Question) -> None:
        for leg in attempt.legs:
            for near, far in tunnels(attempt, leg):
                other = far if near == self._here else near
                if self._here in (near, far) and other not in self._tunnels:
                    self._tunnels[other] = self.host.tunnel_to(self._network.host_number.names[other])
        switches = {step.datapath.uuid for leg in attempt.legs for step in leg.tables} | {self.plan.sender.datapath}
        for switch in sorted(switches - self._uplinks.keys()):
            for localnet in self._network.localnets(switch):
                if uplink := self.host.uplink(localnet.name):
                    self._uplinks[switch] = uplink
        receiver = attempt.there and attempt.there.departed
        if receiver and receiver.kind in MACHINES and (vm := self.host.vm_port(receiver.name)):
            self.receivers[receiver] = vm

    @property
    def devices(self) -> set[Watched]:
        names = [name for tunnel in self._tunnels.values() if tunnel for name in tunnel.devices]
        names += (name for uplink in self._uplinks.values() for name in uplink.devices)
        return {*map(Watched, names), *(vm.device for vm in self._vms if vm.device)}

    @property
    def _vms(self) -> list[VmPort]:
        return [*self.receivers.values(), *filter(None, [self.sender])]

    @property
    def all_devices(self) -> set[Watched]:
        """The `devices` of the path, and those of the switch's other ports, by which a packet may go astray."""
        on_path = self.devices
        names = {device.name for device in on_path}
        return on_path | {Watched(name) for name in self.host.switch_ports if name not in names}

    @property
    def is_watched(self) -> bool:
        """Whether the captures show every place at which the probe can leave this host's switch."""
        has_tunnels = all(tunnel is None or tunnel.devices for tunnel in self._tunnels.values())
        has_uplinks = all(uplink.is_watched for uplink in self._uplinks.values())
        return has_tunnels and has_uplinks and all(vm.device for vm in self.receivers.values())

    def hosts(self) -> list[int]:
        """The numbers of the hosts that the request or the reply passes."""
        return list(dict.fromkeys(step.host for step in self.plan.steps if step.host > NO_HOST))

    @property
    def is_on_path(self) -> bool:
        return self.sender is not None or self._here in self.hosts()

    @property
    def carries_requests(self) -> bool:
        """False on a host that only the reply passes."""
        legs = (attempt.there for attempt in self.plan.attempts if attempt.there)
        return self.sender is not None or any(step.host == self._here for leg in legs for step in leg.tables)

    def later_hosts(self) -> list[str]:
        """The names of the hosts that follow this one on the path."""
        hosts = self.hosts()
        later = hosts[hosts.index(self._here) + 1 :] if self._here in hosts else []
        return [host_name(self.plan.question, number) for number in later]

    # The places of sightings

    def receiver_at(self, sighting: Sighting) -> LogicalPort | None:
        if sighting.outer:
            return None
        return next(
            (port for port, vm in self.receivers.items() if vm.device and vm.device.name == sighting.device), None
        )

    def uplink_at(self, sighting: Sighting) -> Uplink | None:
        if sighting.outer:
            return None
        return next((uplink for uplink in self._uplinks.values() if sighting.device in uplink.devices), None)

    def tunnel_at(self, sighting: Sighting) -> Tunnel | None:
        """The tunnel of a sighting.

        A packet from an unknown address is taken for one of the tunnel by which it should arrive.
        """
        if sighting.outer is None:
            return None
        peer = outer_peer(sighting)
        known = [tunnel for tunnel in self._tunnels.values() if tunnel]
        return next((tunnel for tunnel in known if tunnel.peer == peer), known[0] if known else None)

    def is_departure(self, sighting: Sighting) -> bool:
        """Whether the switch has passed a packet on. The device of an internal port receives such packets."""
        port = self.host.switch_ports.get(sighting.device)
        has_moved = any(vm.device and vm.device.name == sighting.device and vm.device.mac for vm in self._vms)
        is_internal = has_moved or (port is not None and port.is_internal)
        return sighting.is_outgoing != (is_internal and sighting.outer is None)

    def is_entry(self, sighting: Sighting) -> bool:
        """Whether a packet enters the switch.

        A physical network also floods frames to hosts that they are not meant for, and those do not count.
        """
        return not self.is_departure(sighting) and (self._uses_uplink or not self._is_on_card(sighting))

    def _is_on_card(self, sighting: Sighting) -> bool:
        port = self.host.switch_ports.get(sighting.device)
        if port is None or port.is_internal or sighting.outer:
            return False
        return port.entrance.bridge != self.host.integration_bridge

    def is_expected(self, sighting: Sighting) -> bool:
        """Whether a packet is on one of the path's `devices`."""
        return sighting.outer is not None or bool(self.uplink_at(sighting) or self.vm_at(sighting))

    def vm_at(self, sighting: Sighting) -> VmPort | None:
        """The port of the sender or of a receiver."""
        own = (vm for vm in self._vms if vm.device and vm.device.name == sighting.device)
        return None if sighting.outer else next(own, None)

    def departure(self, requests: Sequence[Sighting]) -> Sighting | None:
        """The sighting that shows how far a request has got on its path."""
        departures = [each for each in requests if self.is_departure(each)]
        delivered = (each for each in departures if self.receiver_at(each))
        sent_out = (each for each in departures if self.uplink_at(each))
        tunneled = (each for each in departures if each.outer)
        return next(delivered, None) or next(sent_out, None) or next(tunneled, None)

    def arrival(self, sightings: Sequence[Sighting]) -> Sighting | None:
        """The sighting of a packet that comes from a tunnel or a physical network."""
        from_outside = (each for each in sightings if each.outer or self.uplink_at(each))
        return next(filter(self.is_entry, from_outside), None)

    def entry(self, sightings: Sequence[Sighting]) -> Sighting | None:
        """The sighting of a packet that enters the switch, by any port. One from a physical network comes last, because
        that may be a flooded copy.
        """
        entries = [each for each in sightings if self.is_entry(each)]
        return min(entries, key=self._is_on_card, default=None)

    def entrance_of(self, entry: Sighting) -> Entrance | None:
        if entry.outer:
            tunnel = self.tunnel_at(entry)
            return Entrance(self.host.integration_bridge, str(tunnel.number)) if tunnel else None
        port = self.vm_at(entry) or self.host.switch_ports.get(entry.device)
        return port.entrance if port else None

    def own_device_at(self, sighting: Sighting) -> str:
        """The device, if a packet is on one of this host's own stack."""
        port = self.host.switch_ports.get(sighting.device)
        return sighting.device if port and port.is_internal and not sighting.outer else ""

    def device_title(self, sighting: Sighting) -> str:
        """A phrase such as `eth1 with VLAN 100`, or `tap2, the device of vm2`."""
        port = self.host.switch_ports.get(sighting.device)
        logical = self._network.port(port.logical) if port else None
        title = with_vlan(sighting.device, sighting.packet.vlan)
        return f"{title}, the device of {called(logical)}" if logical else title

    def where_to(self, departure: Sighting) -> str:
        """A phrase such as `sent out of eth1 with VLAN 100`."""
        if receiver := self.receiver_at(departure):
            return f"delivered to the device of {called(receiver)}"
        if departure.outer:
            tunnel = self.tunnel_at(departure)
            return f"sent into the tunnel to {tunnel.host if tunnel else outer_peer(departure)}"
        if not departure.is_outgoing:
            return f"handed to {self.host.name} itself by {departure.device}"
        return f"sent out of {with_vlan(departure.device, departure.packet.vlan)}"

    def where_from(self, arrival: Sighting) -> str:
        if arrival.outer:
            return f"through the tunnel from {outer_peer(arrival)}"
        return f"on {self.device_title(arrival)}"

    # The predicted next steps

    def next_tunnel(self, *, for_reply: bool = False) -> Tunnel | None:
        """The tunnel by which the request, or the reply, should leave this host."""
        for attempt in self.plan.attempts:
            leg = attempt.back if for_reply else attempt.there
            if not leg:
                continue
            for near, far in tunnels(attempt, leg):
                if near == self._here:
                    return self._tunnels.get(far)
        return None

    def stop_at(self, departure: Sighting) -> Stop:
        """The place on the answer's path of a request that was last seen as it left this host."""
        if self.tunnel_at(departure):
            return self.before_tunnel()
        attempt, *others = self.plan.attempts
        there = attempt.there
        if others or there is None or not there.arrived or self.later_hosts():
            return OFF_PATH
        return at_end(attempt, there)

    def before_tunnel(self) -> Stop:
        """The place on the answer's path at which the request leaves this host by a tunnel."""
        attempt, *others = self.plan.attempts
        if attempt.there and not others:
            for near, _ in around_tunnels(attempt, attempt.there):
                if near.host == self._here:
                    return at_step(attempt, attempt.there, near)
        return OFF_PATH

    def unlearned_next_hop(self) -> UnlearnedHop | None:
        """The next hop whose MAC address a router on this host lacks.

        The router holds the request back while it asks for that.
        """
        for attempt in self.plan.attempts:
            steps = attempt.there.tables if attempt.there else ()
            for step in steps:
                if step.stage is not Stage.LR_IN_ARP_RESOLVE:
                    continue
                is_lookup = action_uses(step.actions).calls("get_arp", "get_nd")
                port = self._network.port_at(step.packet[OUTPORT]) if is_lookup and step.host == self._here else None
                address = PortAddress(step.next_hop(ipv6=attempt.ipv6), attempt.ipv6, -1)
                if port and not self._has_mac_binding(port, address):
                    return UnlearnedHop(port, address, host_name(attempt, steps[-1].host))
        return None

    def _has_mac_binding(self, router_port: LogicalPort, neighbor: PortAddress) -> bool:
        if self._static_mac(router_port, neighbor) is not None:
            return True
        return self.host.learned_mac(router_port.name, str(neighbor)) is not None

    def _static_mac(self, router_port: LogicalPort, neighbor: PortAddress) -> int | None:
        for row in self._network.southbound.where(sb.StaticMACBinding, "logical_port", router_port.name):
            if str(parse_address(row.ip)) == str(neighbor):
                return parse_mac(row.mac) or 0
        return None

    @property
    def uplinks(self) -> list[Uplink]:
        return list(self._uplinks.values())

    def own_link(self) -> Link | None:
        """The sender's next hop, if its switch is on a physical network."""
        uplink = self._uplinks.get(self.plan.sender.datapath)
        neighbor = self.plan.next_hop
        if uplink is None or neighbor is None:
            return None
        title = f"{neighbor}, a neighbor of {called(self.plan.sender)} on the physical network {uplink.network},"
        return Link(uplink, neighbor, title, self.plan.sender.name, self.plan.probe.source)

    def links(self) -> Iterator[Link]:
        """The neighbors on physical networks to which this host sends the request."""
        for attempt in self.plan.attempts:
            there = attempt.there
            if there and there.resolved and self._here in uplink_hosts(attempt, there):
                if link := self._link_after(attempt, there, self._until_wire(there)):
                    yield link

    def _until_wire(self, leg: Leg) -> Sequence[TraceStep]:
        """The steps of a trace until it leaves this host for a physical network; empty if it does not."""
        for count, (before, after) in enumerate(pairwise(leg.tables), 1):
            starts_pass = after.is_ingress and not (before.is_ingress and before.datapath == after.datapath)
            if before.host == self._here and starts_pass and self._network.localnet_at(after.packet[INPORT]):
                return leg.tables[:count]
        leaves = leg.departed is not None and leg.departed.kind == "localnet"
        return leg.tables if leaves and leg.tables[-1].host == self._here else ()

    def _link_after(self, attempt: Question, leg: Leg, steps: Sequence[TraceStep]) -> Link | None:
        uplink = self._uplinks.get(steps[-1].datapath.uuid) if steps else None
        if uplink is None:
            return None
        in_routers = [step for step in steps if step.datapath.is_router]
        if not in_routers:
            return self.own_link()
        router_port = self._network.port_at(in_routers[-1].packet[OUTPORT])
        side = router_port and self._network.peer(router_port)
        resolving = [step for step in in_routers if step.stage is Stage.LR_IN_ARP_RESOLVE]
        if router_port is None or side is None or side.datapath != steps[-1].datapath.uuid or not resolving:
            return None
        neighbor = PortAddress(resolving[-1].next_hop(ipv6=attempt.ipv6), attempt.ipv6, -1)
        title = f"the next hop {neighbor} of {called(router_port)}"
        static_mac = self._static_mac(router_port, neighbor)
        if static_mac is not None:
            return Link(uplink, neighbor, title, router_port.name, None, static_mac=static_mac)
        learned = self.host.learned_mac(router_port.name, str(neighbor))
        mac = steps[-1].packet[slot.ETH_SRC]
        if mac in external_macs(self._network):
            floating = PortAddress(address_of(leg.seen_source).ip, attempt.ipv6, -1, mac)
            return Link(uplink, neighbor, title, self.plan.sender.name, floating, learned)
        return Link(
            uplink, neighbor, title, router_port.name, address_towards(router_port.addresses, neighbor), learned
        )


def outer_peer(sighting: Sighting) -> str:
    """The address of the other host in the tunnel's headers."""
    outer = sighting.outer
    assert outer is not None
    return text_of(outer.destination if sighting.is_outgoing else outer.source, ipv6=outer.ipv6)
