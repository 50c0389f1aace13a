"""The host that probes use (`ProbeHost`), made from the rows and devices that a `Node` reads."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.model.network.addresses import PROTOCOLS, PortAddress, addresses_in, mac_in, text_of
from pyovn.diagnostics.tools.doctor import host_stack, tunnel_faults
from pyovn.diagnostics.tools.doctor.firewall import Datagram
from pyovn.diagnostics.tools.doctor.guests import guests
from pyovn.diagnostics.tools.doctor.mtus import narrow_underlay
from pyovn.diagnostics.tools.doctor.node import CONTROLLER_PROTOCOL, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.physical import (
    bridge_vlan,
    has_address,
    mapped_bridges,
    network_of,
    shared_addresses,
    uplinks_of,
    wire_vlan,
)
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Device
from pyovn.diagnostics.tools.doctor.tunnel_faults import is_encrypted, peer_name, remote_of, route_of
from pyovn.diagnostics.tools.doctor.tunnels import overhead, tunnels
from pyovn.diagnostics.tools.doctor.underlay_pings import SMALL_PING, lost_pings
from pyovn.diagnostics.tools.probe.headers import Headers
from pyovn.diagnostics.tools.probe.host import (
    Capture,
    Card,
    Entrance,
    LearnedMac,
    Pattern,
    RouterPing,
    SwitchPort,
    Tunnel,
    Uplink,
    VmPort,
    Watched,
)
from pyovn.openflow.messages.port_stats import POLICED
from pyovn.packet.address import parse_mac
from pyovn.packet.flow import ICMP
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds

ETHERNET_MTU = 1500
IDLE_S = 2
"""The time after which the database connections are used again, so that their servers do not close them."""
_ZONE_KEY = "ct-zone-"


class NodeProbeHost:
    """`name` is the host's name in messages. `keep_connections` uses the caller's own database connections."""

    def __init__(self, node: Node, name: str, keep_connections: Callable[[], None] = lambda: None) -> None:
        self._node = node
        self.name = name
        self._keep_connections = keep_connections
        self._used_at = node.system.now()

    @property
    def chassis(self) -> str:
        return self._node.chassis.uuid

    @property
    def integration_bridge(self) -> str:
        return self._node.integration_bridge

    def now(self) -> float:
        return self._node.system.now()

    def keep_connections(self) -> None:
        if self.now() - self._used_at >= IDLE_S:
            self._used_at = self.now()
            self._node.counter(SOUTHBOUND, "nb_cfg")
            self._keep_connections()

    # Sending and capturing

    def capture(self, devices: Collection[Watched], patterns: Collection[Pattern]) -> Capture:
        return self._node.system.capture(devices, patterns)

    def send(self, frames: Sequence[tuple[Entrance, bytes]]) -> None:
        for end in self._node.system.run_together([self._packet_out(entrance, frame) for entrance, frame in frames]):
            if end.status:
                raise CannotCheck(end.error or "ovs-ofctl packet-out has failed")

    def _packet_out(self, entrance: Entrance, frame: bytes) -> Sequence[str]:
        if entrance.vlan:
            # An 802.1Q tag goes behind the two MAC addresses.
            tag = b"\x81\x00" + entrance.vlan.to_bytes(2)
            frame = frame[:12] + tag + frame[12:]
        program = self._node.ofctl(entrance.bridge)
        if self._node.speaks(entrance.bridge, CONTROLLER_PROTOCOL):
            program = "ovs-ofctl", "-O", CONTROLLER_PROTOCOL
        packet = f"in_port={entrance.in_port} packet={frame.hex()} actions={entrance.actions}"
        return *program, "--no-names", "packet-out", entrance.bridge, packet

    def trace(self, bridge: str, flow: str, states: Sequence[str]) -> str:
        options = [word for state in states for word in ("--ct-next", state)]
        return self._node.system.ask("ovs-vswitchd", "ofproto/trace", bridge, flow, *options)

    def resume_trace(self, bridge: str, flow: str, table: int) -> str:
        return self._node.system.ask("ovs-vswitchd", "ofproto/trace-packet-out", bridge, flow, f"resubmit(,{table})")

    def datapath_ports(self) -> str:
        return self._node.system.ask("ovs-vswitchd", "dpif/show")

    def meter_drops(self, cookie: int) -> int | None:
        run = partial(self._node.system.run, "ovs-ofctl", "-O", CONTROLLER_PROTOCOL)
        meter = re.search(r"\bmeter:(\d+)", run("dump-flows", self.integration_bridge, f"cookie={cookie:#x}/-1"))
        if meter is None:
            return None
        statistics = run("meter-stats", self.integration_bridge, f"meter={meter[1]}")
        return sum(map(int, re.findall(r"\bpacket_count:(\d+)", statistics)))

    def policer_drops(self, interface: str) -> int | None:
        words = ("-O", CONTROLLER_PROTOCOL, "dump-ports", self.integration_bridge, interface)
        counter = re.search(rf"\b{POLICED}=(\d+)", self._node.system.run("ovs-ofctl", *words))
        return int(counter[1]) if counter else None

    def tracked_ports(self, port: str, datapaths: Collection[str]) -> set[int]:
        node = self._node
        owners = {port, *(f"{name}_{kind}" for name in datapaths for kind in ("dnat", "snat"))}
        bridge = next(
            row
            for row in node.rows(vswitch.Bridge, "name external_ids datapath_type")
            if row.name == node.integration_bridge
        )
        zones = {zone for key, zone in bridge.external_ids.items() if key.removeprefix(_ZONE_KEY) in owners}
        datapath = f"{bridge.datapath_type}@ovs-{bridge.datapath_type}" if bridge.datapath_type else "system@ovs-system"
        numbers = set[int]()
        for zone in sorted(zones):
            dump = node.system.ask("ovs-vswitchd", "dpctl/dump-conntrack", datapath, f"zone={zone}")
            numbers.update(map(int, re.findall(r"\b(?:sport|dport|id)=(\d+)", dump)))
        return numbers

    # Ports

    @cached_property
    def switch_ports(self) -> dict[str, SwitchPort]:
        ports = {}
        for bridge, interfaces in self._node.bridges.items():
            for row in interfaces:
                if row.name in self._node.devices and row.ofport is not None and row.ofport > 0:
                    entrance = Entrance(bridge, "LOCAL" if row.name == bridge else str(row.ofport))
                    ports[row.name] = SwitchPort(
                        entrance, InterfaceIds.iface_id(row.external_ids), row.type == "internal"
                    )
        return ports

    def _binding(self, name: str) -> sb.PortBinding | None:
        return next(iter(self._node.bindings("logical_port", [name])), None)

    def vm_port(self, name: str) -> VmPort | None:
        node = self._node
        binding = self._binding(name)
        if binding is None:
            return None
        # A nested port uses the interface of its parent, with a VLAN tag.
        owner = self._binding(binding.parent_port) if binding.parent_port else binding
        interface = node.plugged.get(owner.logical_port) if owner else None
        if owner is None or interface is None or interface.ofport is None or interface.ofport < 0:
            return None
        vlan = binding.tag if binding.parent_port else 0
        entrance = Entrance(node.integration_bridge, str(interface.ofport), vlan=vlan or 0)
        device = None
        if interface.type == "internal":
            device = Watched(interface.name, mac_in(owner.mac))
        elif interface.name in node.devices:
            device = Watched(interface.name)
        is_bound_here = binding.type == "localport" or self.holds(name)
        return VmPort(name, entrance, device, *self._mtus(owner, interface, device), is_bound_here)

    def _mtus(self, binding: sb.PortBinding, interface: vswitch.Interface, device: Watched | None) -> tuple[int, int]:
        """The MTU of a guest, and that of its device on the host."""
        node = self._node
        if device and device.mac and device.name not in node.devices:
            with suppress(CannotCheck):
                mtu = node.system.moved_mtu(device)
                return mtu, mtu
        device_mtu = node.devices.get(interface.name, {}).get("mtu") or interface.mtu or 0
        end = node.other_end(interface.name)
        if isinstance(end, Device) and "link_netnsid" in node.devices[interface.name]:
            return end.mtu, device_mtu
        return next((guest.mtu for guest in guests(node, [binding], 0)), ETHERNET_MTU), device_mtu

    def holds(self, port: str) -> bool:
        """See `ProbeHost`. The row is read again, because a failover or a migration may just have moved the port."""
        binding = self._binding(port)
        if binding is None:
            return False
        name = PortOptions.chassis_redirect_port(binding.options) or port
        rows = self._node.current_rows(sb.PortBinding, "chassis", "logical_port", [name])
        return any(row.chassis == self.chassis for row in rows)

    def learned_mac(self, router_port: str, address: str) -> LearnedMac | None:
        for row in self._node.current_rows(sb.MACBinding, "logical_port ip mac", "ip", [address]):
            if row.logical_port == router_port:
                return LearnedMac(row.uuid, router_port, parse_mac(row.mac) or 0)
        return None

    # Physical networks

    def uplink(self, localnet: str) -> Uplink | None:
        node = self._node
        binding = self._binding(localnet)
        bridge = mapped_bridges(node).get(network_of(binding), "") if binding else ""
        patch_name = f"patch-{localnet}-to-{node.integration_bridge}"
        patch = next((row for row in node.bridges.get(bridge, ()) if row.name == patch_name), None)
        if binding is None or patch is None or patch.ofport is None or patch.ofport < 0:
            return None
        alive = [row for row in uplinks_of(node, bridge) if row.link_state != "down" and not row.error]
        cards = (
            self._card(bridge, row, bridge_vlan(node, bridge, binding)) for row in alive if row.name in node.devices
        )
        entrance = Entrance(bridge, str(patch.ofport), vlan=binding.tag or 0)
        is_watched = all(row.name in node.devices for row in alive)
        return Uplink(network_of(binding), entrance, tuple(filter(None, cards)), has_address(node, bridge), is_watched)

    def _card(self, bridge: str, interface: vswitch.Interface, vlan: int) -> Card | None:
        """None if the card does not carry the bridge's VLAN."""
        port = self._node.port_of[interface.name]
        device = self._node.devices[interface.name]
        tag = wire_vlan(port, vlan)
        if tag is None:
            return None
        entrance = Entrance(bridge, "controller", f"output:{interface.ofport}", tag)
        return Card(
            interface.name, entrance, parse_mac(device["address"]) or 0, device["mtu"], len(port.interfaces) > 1
        )

    def shared_address(self, uplink: Uplink) -> Fault | None:
        return next((fault for fault in shared_addresses(self._node) if fault.network == uplink.network), None)

    # This host's own stack

    def own_device(self, address: PortAddress) -> str:
        own = (each for each in self._node.addresses if (each.ip, each.mac) == (str(address), address.mac))
        return next((each.device for each in own), "")

    def stack_sending_fault(self, packet: Headers, device: str, *, is_reply: bool = False) -> Fault | None:
        with suppress(CannotCheck):
            datagram = _datagram(packet, device, is_outgoing=True, is_reply=is_reply)
            return host_stack.sending_fault(self._node, self.name, datagram)
        return None

    def stack_arrival_fault(self, packet: Headers, device: str, *, is_reply: bool = False) -> Fault | None:
        with suppress(CannotCheck):
            datagram = _datagram(packet, device, is_outgoing=False, is_reply=is_reply)
            return host_stack.arrival_fault(self._node, self.name, datagram)
        return None

    # Tunnels

    def tunnel_to(self, chassis: str) -> Tunnel | None:
        addresses = {ip for row in self._node.all_chassis if row.uuid == chassis for ip in row.ips}
        return next((self.tunnel_of(row) for row in tunnels(self._node) if remote_of(row) in addresses), None)

    def tunnel_of(self, row: vswitch.Interface) -> Tunnel:
        return Tunnel(
            row.name, row.ofport or 0, row.type, remote_of(row), peer_name(self._node, row), self._underlay_devices(row)
        )

    def _underlay_devices(self, tunnel: vswitch.Interface) -> tuple[str, ...]:
        """The device of the tunnel's route.

        For a bridge's own device, its uplinks, which the userspace datapath uses directly.
        """
        node = self._node
        if is_encrypted(tunnel):
            return ()
        try:
            name = route_of(node, tunnel)["dev"]
        except CannotCheck:
            return ()
        bridge = next((bridge for bridge, rows in node.bridges.items() for row in rows if row.name == name), None)
        names = [row.name for row in uplinks_of(node, bridge)] if bridge else [name]
        # The frames of a device without Ethernet headers, such as one of WireGuard, are not understood.
        are_readable = all(node.devices.get(each, {}).get("link_type") == "ether" for each in names)
        return tuple(names) if are_readable else ()

    def _interface(self, tunnel: Tunnel) -> vswitch.Interface:
        return next(row for row in tunnels(self._node) if row.name == tunnel.name)

    def router_pings(self, port: str, tunnels: Collection[Tunnel]) -> list[RouterPing]:
        """See `ProbeHost`. On a physical network, the other host would answer there, from the router's MAC address."""
        node = self._node
        binding = self._binding(port)
        vm = self.vm_port(port)
        if binding is None or vm is None or vm.device is None or binding.type or not vm.is_bound_here:
            return []
        if binding.datapath in node.localnets or vm.entrance.vlan:
            return []
        switches = node.with_uuids(sb.DatapathBinding, "tunnel_key", [binding.datapath])
        switch_key = switches[0].tunnel_key if switches else 0
        pings = []
        for side, router_port in self._distributed_links(binding.datapath):
            peers = self._peers_with_router(router_port.datapath, [tunnel for tunnel in tunnels if tunnel.number > 0])
            keys = switch_key, binding.tunnel_key, side.tunnel_key
            if not peers:
                continue
            for source in addresses_in(binding.mac):
                if router := next((each for each in addresses_in(router_port.mac) if each.covers(source)), None):
                    pings.append(RouterPing(vm, source, router, keys, peers))
        return pings

    def _distributed_links(self, datapath: str) -> Iterator[tuple[sb.PortBinding, sb.PortBinding]]:
        """The links of a switch or router that exist on every host which has it, each as its own port and the other
        one.
        """
        sides = {PortOptions.peer(row.options): row for row in self._node.ports_on([datapath]) if row.type == "patch"}
        for other in self._node.bindings("logical_port", sorted(sides)):
            side = sides[other.logical_port]
            if not any(PortOptions.chassis_redirect_port(row.options) for row in (side, other)):
                yield side, other

    def _peers_with_router(self, router: str, wanted: Collection[Tunnel]) -> frozenset[str]:
        """The endpoints of those hosts that have a port on a router or on one of its switches.

        A host of another availability zone is left out, because the tunnel keys mean other datapaths there.
        """
        node = self._node
        addresses = {tunnel.peer for tunnel in wanted}
        hosts = [
            row for row in node.all_chassis if row.ips & addresses and not ChassisConfig.is_remote(row.other_config)
        ]
        near = {router, *(other.datapath for _, other in self._distributed_links(router))}
        bound = node.bindings("chassis", [host.uuid for host in hosts])
        with_router = {row.chassis for row in bound if row.datapath in near}
        return frozenset(ip for host in hosts if host.uuid in with_router for ip in host.ips)

    def sending_fault(self, tunnel: Tunnel, *, has_left: bool, may_send: bool = True) -> Fault | None:
        node = self._node
        interface = self._interface(tunnel)
        # On eBPF, packets pass a new rule for a few seconds, so a chain is not blamed for those that have left.
        directions = (False,) if has_left else (True, False)
        for is_outgoing in directions:
            if fault := tunnel_faults.firewall_fault(node, interface, self.name, is_outgoing=is_outgoing):
                return fault
        with suppress(CannotCheck):
            if may_send and lost_pings(node, {tunnel.peer: SMALL_PING}, {}):
                return tunnel_faults.absent_peer(node, interface)
        return None

    def receiving_fault(self, tunnel: Tunnel, source: str) -> Fault | None:
        node = self._node
        interface = self._interface(tunnel)
        if all(remote_of(row) != source for row in tunnels(node)):
            return tunnel_faults.unknown_source(interface, source, self.name)
        return tunnel_faults.firewall_fault(node, interface, self.name, is_outgoing=False)

    def silent_tunnel(self, tunnel: Tunnel, evidence: str) -> Fault:
        return tunnel_faults.silent(self._node, self._interface(tunnel), evidence)

    def narrow_tunnel(self, tunnel: Tunnel, size: int, evidence: str) -> Fault:
        interface = self._interface(tunnel)
        return narrow_underlay(self._node, interface, size) or tunnel_faults.narrow_path(
            tunnel.peer, size + overhead(interface), evidence
        )


def _datagram(packet: Headers, device: str, *, is_outgoing: bool, is_reply: bool) -> Datagram:
    source, destination = (text_of(each, ipv6=packet.ipv6) for each in (packet.source, packet.destination))
    if packet.protocol == ICMP:
        return Datagram(source, destination, 0, device, is_outgoing, "ipv6-icmp" if packet.ipv6 else "icmp", is_reply)
    protocol = next((name for name, number in PROTOCOLS.items() if number == packet.protocol), None)
    if protocol is None:
        raise CannotCheck("the packet is not routed")
    return Datagram(source, destination, packet.number(2), device, is_outgoing, protocol, is_reply)
