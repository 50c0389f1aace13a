"""The tunnels of the eBPF datapath. Each UDP port uses a kernel tunnel device if possible, or else the eBPF program and
sockets.

Sockets of ovs-vswitchd handle GRE, the first packet on a path with unknown MTU, and oversized packets, whose senders
get an error. With no tunnel device, the sockets also receive the first packet from each host.
"""

from __future__ import annotations

import errno
import logging
import os
from contextlib import suppress

from pyovn.core.coverage import counter
from pyovn.packet.infer_offload import left_open
from pyovn.packet.packet import Packet
from pyovn.runtime.io.worker import in_worker
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.linux.udp import UdpError, open_udp
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.datapath.ebpf import firewall_probes, keys
from pyovn.vswitch.datapath.ebpf.actions import path_key
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.encap import Peer
from pyovn.vswitch.datapath.ebpf.program.settings import TUNNEL_DEVICE, Role
from pyovn.vswitch.datapath.ebpf.underlay import Underlay
from pyovn.vswitch.datapath.interface import DatapathError
from pyovn.vswitch.datapath.module.vports import delete_device, make_tunnel_device
from pyovn.vswitch.datapath.packet import TunnelKey
from pyovn.vswitch.datapath.python.unsent import error_for
from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.tunnel_ports import TunnelPorts
from pyovn.vswitch.host.tunnel_sockets import TunnelSockets
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.tunnel import encap

log = logging.getLogger("bridge")

INVALID = counter("ebpf_drop_invalid_datagram", "datapath_drop_tunnel_pop_error")


class Tunnels:
    """The datapath's tunnel ports: one for each tunnel type and UDP port."""

    def __init__(self, kernel: Kernel, context: ProviderContext) -> None:
        self._kernel = kernel
        self._intake = context.intake
        self.underlay = Underlay(kernel, context.worker)
        self._sockets = TunnelSockets(joins_datagrams=False)
        self.ports = TunnelPorts(context, self._open, self._close)
        self._names: dict[int, dict[Kind, str]] = {}
        """The datapath's tunnel ports by UDP port and kind."""
        self._devices: dict[str, int] = {}
        """The ifindexes of the tunnel ports that have a device."""
        self._encrypted: set[BridgePort] = set()

    def add(self, port: BridgePort) -> None:
        """Start receiving a tunnel port's datagrams.

        Raises `PortPending`, or `DatapathError` if its UDP port is in use.
        """
        self.ports.add(port)
        if port.tunnel is not None and port.tunnel.ipsec:
            self._encrypted.add(port)
            self.underlay.forget_peers()

    async def _open(self, name: str, kind: Kind, udp_port: int) -> None:
        if not self._devices.keys().isdisjoint(self._names.get(udp_port, {}).values()):
            raise DatapathError(os.strerror(errno.EADDRINUSE))
        try:
            has_device = bool(udp_port) and await self._attach_device(name, kind, udp_port)
            if udp_port not in self._names:
                for receiver in self._sockets.open(udp_port, receives=not has_device):
                    self._intake.add(receiver, serve=self._serve, is_urgent=receiver.is_urgent)
            if not has_device:
                self._kernel.add_port(name)
        except (OSError, NetdevError, UdpError) as error:
            raise DatapathError(error.strerror if isinstance(error, OSError) else str(error)) from None
        self._names.setdefault(udp_port, {})[kind] = name

    async def _attach_device(self, name: str, kind: Kind, udp_port: int) -> bool:
        """Create a tunnel device with the eBPF program; returns False if the kernel does not support its kind."""
        if (ifindex := await in_worker(_make_device, name, kind, udp_port)) is None:
            return False
        self._devices[name] = ifindex
        await in_worker(self._kernel.attach, ifindex, Role(TUNNEL_DEVICE, self._kernel.add_port(name, ifindex)))
        return True

    def remove(self, port: BridgePort) -> None:
        self.ports.remove(port)
        self._encrypted.discard(port)

    async def _close(self, name: str) -> None:
        self._kernel.remove_port(name)
        for udp_port, names in list(self._names.items()):
            self._names[udp_port] = {kind: other for kind, other in names.items() if other != name}
            if not self._names[udp_port]:
                del self._names[udp_port]
                self._sockets.close_port(udp_port, self._intake.remove)
        await in_worker(self._delete_device, name)
        self.underlay.forget_peers()

    def _delete_device(self, name: str) -> None:
        if name in self._devices:
            delete_device(name)
            self._kernel.detach(self._devices.pop(name))

    async def repair(self) -> None:
        """Recreate the devices that were deleted or set down."""
        for udp_port, kind, name in ((port, *each) for port, names in self._names.items() for each in names.items()):
            if name not in self._devices:
                continue
            link = await in_worker(netdev.read_link, name)
            if link is None or not link.up or link.ifindex != self._devices[name]:
                with suppress(OSError, NetdevError, UdpError):
                    await in_worker(self._kernel.detach, self._devices[name])
                    await self._attach_device(name, kind, udp_port)
                    log.warning("%s was deleted or set down, and has been recreated", name)

    def _serve(self, datagram: Datagram, now: float) -> None:
        if datagram.payload == firewall_probes.PAYLOAD:
            self.underlay.probe_arrived(datagram)
        elif (peer := self._receive(datagram)) is not None and datagram.port and not self._encrypted:
            self.underlay.enter_peer(datagram, peer)

    def _receive(self, datagram: Datagram) -> Peer | None:
        """Decapsulate a tunnel datagram and inject its frame into the eBPF program.

        Returns the `Peer` entry that lets the program decapsulate similar datagrams itself, or None if the datagram is
        invalid.
        """
        for kind, name in self._names.get(datagram.port, {}).items():
            with suppress(encap.TunnelError):
                decoded, number = encap.decode(kind, datagram.payload), self._kernel.numbers[name]
                ends = datagram.family, datagram.remote, datagram.local, decoded.key
                key = keys.tunnel_part(TunnelKey(*ends, datagram.tos, datagram.ttl, decoded.oam, decoded.options))
                packet = Packet(decoded.frame, offload=left_open(decoded.frame))
                if key is not None and encap.take_congestion(packet.flow, datagram.tos):
                    self._kernel.upcalls.execute(
                        packet.frame, keys.stored(key | number << keys.IN_PORT.shift), 0, offload=packet.offload
                    )
                    return Peer(number, kind is Kind.GENEVE)
        INVALID.count += 1
        return None

    def send(self, action: TunnelOutput, frames: list[bytes], now: float) -> None:
        """Send the frames of a packet that the eBPF program could not send, but has already counted."""
        port = action.port
        counted = (action.port.tx_packets, action.port.tx_bytes)
        datagrams = encap.datagrams(action, frames, now)
        port.tx_packets, port.tx_bytes = counted
        refused = self._sockets.send(datagrams)
        for unsent in refused[:1]:
            port.tx_packets, port.tx_bytes, port.tx_dropped = (
                port.tx_packets - 1,
                port.tx_bytes - len(frames[0]),
                port.tx_dropped + 1,
            )
            first = datagrams[0]
            header = encap.header_of(action)
            if (error := error_for(first, frames[0], len(header), unsent.mtu)) is not None:
                self._receive(
                    Datagram(action.remote, unsent.local, action.family, first.port, header + error, ttl=first.ttl)
                )
        # Only datagrams that were sent show that the firewall admits the path.
        if not refused and (ends := path_key(action)) is not None:
            self.underlay.enter_path(ends)

    def close(self, *, is_final: bool) -> None:
        """Close the sockets. The tunnel devices stay unless the exit is final."""
        self.ports.close()
        self._sockets.close(self._intake.remove)
        self.underlay.close()
        if is_final:
            for name in list(self._devices):
                self._delete_device(name)


def _make_device(name: str, kind: Kind, udp_port: int) -> int | None:
    """Create a tunnel device, and return its ifindex; None if the kernel does not support its kind."""
    if netdev.read_link(name) is None:
        # Check that the UDP port is free first, because creating and then deleting a device would trigger another
        # attempt.
        open_udp(udp_port).close()
    elif owner := netdev.owner_of(name):
        raise NetdevError(f"{os.strerror(errno.EBUSY)}: {name} is part of {owner}")
    try:
        make_tunnel_device(name, kind, udp_port)
    except OSError as error:
        if error.errno == errno.EOPNOTSUPP:
            return None
        delete_device(name)
        raise
    netdev.silence(name)
    return netdev.must_read_link(name).ifindex
