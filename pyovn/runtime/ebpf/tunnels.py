"""The tunnels of the eBPF datapath. The first packet between two ends passes the daemon's sockets, and so the host's firewall and IPsec;
then the program gets the ends, and keeps them until the host's routes or policies change."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from pyovn.coverage import counter
from pyovn.kernel_datapath.encap import PATHS, PEERS, Path, Peer
from pyovn.kernel_datapath.key import Tuple
from pyovn.kernel_datapath.settings import UNDERLAY, Role
from pyovn.packet.packet import Packet
from pyovn.runtime.ebpf import keys
from pyovn.runtime.ebpf.actions import address, path_key
from pyovn.runtime.ebpf.kernel import Kernel
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.ipsec import IN, OUT, Flow, Policies
from pyovn.runtime.linux.routes import Routes
from pyovn.runtime.switch.tunnel_sockets import Receiver, TunnelSockets
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.datapath.interface import TunnelKey
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.userspace.unsent import error_for

INVALID = counter("ebpf_drop_invalid_datagram")


class Tunnels:
    """The sockets of tunnels, and the ends that the program knows."""

    def __init__(self, kernel: Kernel, watch: Callable[[int, Callable[[], None] | None], None]) -> None:
        """`watch` is told what to call when a descriptor is readable, or None."""
        self._kernel, self._watch = kernel, watch
        self._paths, self._peers = kernel.maps.hash(PATHS), kernel.maps.hash(PEERS)
        self._sockets, self._routes, self._policies = TunnelSockets(), Routes(), Policies()
        self._sockets.join_datagrams(False)
        self._ports: dict[int, list[BridgePort]] = {}
        """By UDP port."""
        self._entered: set[tuple[int, bytes]] = set()
        for descriptor in (*self._routes.filenos(), *self._policies.filenos()):
            watch(descriptor, self._follow_host)
        self._check_inherited()

    def _check_inherited(self) -> None:
        """The host may have changed since a previous process entered its ends."""
        for ends, path in list(self._paths.items()):
            if (found := self._path_for(ends)) is None or found != path:
                self._paths.remove(ends)
        for ends, _ in list(self._peers.items()):
            if not self._hear(ends):
                self._peers.remove(ends)

    def add(self, port: BridgePort, udp_port: int) -> None:
        """Receive a tunnel's datagrams."""
        self._kernel.add_port(datapath_name(port))
        if udp_port not in self._ports:
            for receiver in self._sockets.open(udp_port):
                self._watch(receiver.fileno(), partial(self._read, receiver))
        self._ports.setdefault(udp_port, []).append(port)
        if port.tunnel is not None and port.tunnel.ipsec:
            self.forget_ends()

    def names(self) -> set[str]:
        """Of the datapath's ports."""
        return {datapath_name(port) for ports in self._ports.values() for port in ports}

    def remove(self, port: BridgePort) -> None:
        """Stop receiving a tunnel's datagrams."""
        udp_port = next(number for number, ports in self._ports.items() if port in ports)
        self._ports[udp_port].remove(port)
        if not self._ports[udp_port]:
            del self._ports[udp_port]
            self._sockets.close_port(udp_port, self._unwatch)
            self.forget_ends()

    def _unwatch(self, receiver: Receiver) -> None:
        self._watch(receiver.fileno(), None)

    def _read(self, receiver: Receiver) -> None:
        for datagram in receiver.read():
            if (port := self._receive(datagram)) is not None and datagram.port:
                self._enter_peer(datagram, port)

    def _receive(self, datagram: Datagram) -> BridgePort | None:
        """Pass a datagram's frame to the kernel; returns a port of its kind."""
        for port in {each.kind: each for each in self._ports.get(datagram.port, ())}.values():
            with suppress(encap.TunnelError):
                got = encap.decode(port.kind, datagram.payload)
                ends = datagram.family, datagram.remote, datagram.local, got.key
                key, packet = keys.tunnel_part(TunnelKey(*ends, datagram.tos, datagram.ttl, got.oam, got.options)), Packet(got.frame)
                if key is not None and encap.take_congestion(packet.flow, datagram.tos):
                    self._kernel.execute(packet.frame, key | self._kernel.numbers[datapath_name(port)] << keys.IN_PORT.shift, 0)
                    return port
        INVALID.count += 1
        return None

    def _enter_peer(self, datagram: Datagram, port: BridgePort) -> None:
        ends = Tuple(address(datagram.remote), address(datagram.local), 0, datagram.port, 0, datagram.family)
        has_ipsec = any(each.tunnel and each.tunnel.ipsec for each in self._ports[datagram.port])
        if self._is_new(IN, ends) and not has_ipsec and self._hear(ends):
            with suppress(OSError):
                self._peers.put(ends, Peer(self._kernel.numbers[datapath_name(port)], port.kind is Kind.GENEVE))

    def _hear(self, ends: Tuple) -> bool:
        """Attach the program where datagrams with these ends are expected; False if it may not or cannot take them."""
        remote, local = _addresses(ends)
        route = self._routes.find(remote, local)
        if route is None or self._policies.cover(Flow(IN, remote + local, ends.dport)):
            return False
        # Datagrams that arrive at a port go through the pipeline.
        if any(device.ifindex == route.device and role.kind != UNDERLAY for device, role in self._kernel.devices.items()):
            return False
        with suppress(OSError):
            if netdev.is_ethernet(socket.if_indextoname(route.device)):
                self._kernel.attach(route.device, Role(UNDERLAY))
                return True
        return False

    def send(self, action: TunnelOutput, frame: bytes, now: float) -> None:
        """Send a frame that the program could not. The switch has counted it already."""
        port, counted = action.port, (action.port.tx_packets, action.port.tx_bytes)
        datagrams = encap.datagrams(action, [frame], now)
        port.tx_packets, port.tx_bytes = counted
        for unsent in self._sockets.send(datagrams):
            port.tx_packets, port.tx_bytes, port.tx_dropped = port.tx_packets - 1, port.tx_bytes - len(frame), port.tx_dropped + 1
            header = datagrams[0].payload[: -len(frame)]
            if (error := error_for(datagrams[0], frame, len(header), unsent.mtu)) is not None:
                self._receive(Datagram(action.remote, unsent.local, action.family, datagrams[0].port, header + error, ttl=datagrams[0].ttl))
        if (ends := path_key(action)) is not None and self._is_new(OUT, ends) and (path := self._path_for(ends)) is not None:
            with suppress(OSError):
                self._paths.put(ends, path)

    def _path_for(self, ends: Tuple) -> Path | None:
        local, remote = _addresses(ends)
        route = self._routes.find(remote, local if any(local) else b"")
        if route is None or not route.source or self._policies.cover(Flow(OUT, route.source + remote, ends.dport)):
            return None
        return Path(address(int.from_bytes(route.source)), route.device, route.mtu)

    def _is_new(self, direction: int, ends: Tuple) -> bool:
        is_new = (direction, bytes(ends)) not in self._entered and len(self._entered) < 2 * PATHS.length
        if is_new:
            self._entered.add((direction, bytes(ends)))
        return is_new

    def _follow_host(self) -> None:
        if self._policies.changed() | self._routes.changed():
            self.forget_ends()

    def look_at_paths(self) -> None:
        """A path MTU expires without notice."""
        if self._routes.widened():
            self.forget_ends()

    def forget_ends(self) -> None:
        """The next packet between any two ends passes the daemon."""
        self._entered.clear()
        for table in (self._paths, self._peers):
            for ends, _ in list(table.items()):
                table.remove(ends)

    def close(self) -> None:
        """Close the sockets."""
        for descriptor in (*self._routes.filenos(), *self._policies.filenos()):
            self._watch(descriptor, None)
        for udp_port in self._ports:
            self._sockets.close_port(udp_port, self._unwatch)
        self._routes.close()
        self._policies.close()


def _addresses(ends: Tuple) -> tuple[bytes, bytes]:
    size = 4 if ends.family == 4 else 16
    return bytes(ends.src)[-size:], bytes(ends.dst)[-size:]
