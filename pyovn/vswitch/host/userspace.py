"""The Python datapath on a host: packet sockets and TAP devices for ports, UDP sockets for tunnels."""

from __future__ import annotations

import logging
import os
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.runtime.io.worker import Chore, in_worker, run_blocking
from pyovn.runtime.linux import ingress_programs
from pyovn.runtime.linux.netdev import LinkState
from pyovn.runtime.linux.udp import UdpError
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.datapath.ebpf.connections import unpack
from pyovn.vswitch.datapath.ebpf.leftovers import Leftovers
from pyovn.vswitch.effects import CloseUdp, Effect, OpenUdp, Transmit, Udp, Unsent
from pyovn.vswitch.host.devices import PacketPort, transmit
from pyovn.vswitch.host.host_devices import HostDevices
from pyovn.vswitch.host.link_messages import Format, Stray
from pyovn.vswitch.host.link_worker import Inlet
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.rx import Source
from pyovn.vswitch.host.steering import link_protocols
from pyovn.vswitch.host.tunnel_sockets import Receiver, TunnelSockets
from pyovn.vswitch.model.bfd_monitor import is_control_frame
from pyovn.vswitch.tunnel.arrivals import arrival_of

BATCHES = counter("netdev_sent")

log = logging.getLogger("bridge")

RETRY_S = 1.0
"""The retry interval for opening a tunnel's UDP port that is in use."""
CHECK_S = 1.0
"""The interval for checking which ports run BFD, LACP or a spanning tree. The check needs no timer, because those
protocols' timers wake the event loop.
"""


class UserspaceProvider:
    """The `Provider` for the Python datapath."""

    def __init__(self, context: ProviderContext, leftovers: Leftovers) -> None:
        self._loop, self._switch, self._intake, self._lose, *_ = context
        self.datapath = context.switch.userspace
        self.datapath.keeps_idle_megaflows = True
        self._devices = HostDevices(context, self._shield)
        self._tunnels = TunnelSockets()
        self._taken: set[int] = set()
        """The tunnel UDP ports that could not be opened, and are retried."""
        self._urgent: dict[str, PacketPort] = {}
        """For each port that runs BFD, LACP or a spanning tree, the separate socket that receives these frames."""
        self._links = context.links
        self._inlets: dict[Source, Inlet] = {}
        """The sockets for BFD, LACP and spanning trees, which the link process may borrow."""
        self._retry_at = NEVER
        self._check_at = 0.0
        self._splitting = Chore(context.worker, self._add_urgent_sockets)
        self._old_filters = context.old_filters
        self._leftovers = leftovers
        leftovers.remove_tunnel_devices()
        tracker = self.datapath.conntrack
        now = self._loop.now()
        for connection in unpack(leftovers.take_connections(), now):
            if connection.original not in tracker.by_key and connection.reply not in tracker.by_key:
                entry.add(tracker, connection, now)

    async def open_device(self, name: str, kind: str) -> str:
        io, link = await self._devices.add(name, kind, send_only=False)
        await in_worker(self._shield, name)
        if self._leftovers.are_there:
            await in_worker(ingress_programs.detach, link.ifindex)
        self._intake.add(io, name, partial(self._lose, name))
        return io.name

    def _shield(self, name: str) -> None:
        """Keep the port's frames away from the host's network stack, but not from the upper devices of its device."""
        io, link = self._devices.open[name]
        if isinstance(io, PacketPort):
            uppers = self._devices.users.uppers(link.ifindex)
            io.ignored_tags = self._urgent.get(name, io).ignored_tags = uppers.tags
            self._devices.barrier.close_at(io.name, uppers)

    async def close_device(self, name: str, *, delete: bool) -> None:
        if name in self._devices.open:
            self._intake.remove(self._devices.open[name].io)
        if (urgent := self._urgent.pop(name, None)) is not None:
            self._stop_reading(urgent)
            await in_worker(urgent.close)
        await self._devices.remove(name, delete=delete)

    async def link(self, name: str) -> LinkState | None:
        return await self._devices.link(name)

    async def open_tunnels(self) -> None:
        """Does nothing, because the tunnels need only sockets."""

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        frames: dict[str, list[Transmit]] = defaultdict(list)
        datagrams = []
        others = []
        for effect in effects:
            if type(effect) is Transmit:
                frames[effect.interface].append(effect)
            elif type(effect) is Udp:
                datagrams.append(effect)
            elif type(effect) is OpenUdp:
                self._listen(effect.port)
            elif type(effect) is CloseUdp:
                self._taken.discard(effect.port)
                self._tunnels.close_port(effect.port, self._stop_reading)
            else:
                others.append(effect)
        unsent = self._tunnels.send(datagrams) if datagrams else []
        devices = self._devices.open
        BATCHES.count += len(frames) + bool(datagrams)
        for name, some in frames.items():
            unsent += map(Unsent, transmit(devices[name].io, some) if name in devices else some)
        for each in unsent:
            self._switch.receive(None, each, self._loop.now())
        return others

    def _listen(self, port: int) -> None:
        try:
            for receiver in self._tunnels.open(port):
                if receiver.is_urgent:
                    self._read_urgently(receiver, None, Format.TUNNEL, partial(self._serve_datagram, receiver))
                else:
                    self._intake.add(receiver)
            self._taken.discard(port)
        except UdpError as error:
            if port not in self._taken:
                log.warning("could not listen on %s (%s)", f"UDP port {port}" if port else "GRE", error)
            self._taken.add(port)
            self._retry_at = self._loop.now() + RETRY_S

    async def release_stale_ports(self) -> None:
        await in_worker(self._devices.release_stale_ports, has_upcall_tap=self._leftovers.are_there)
        await in_worker(self._leftovers.remove)

    def turn(self, now: float) -> None:
        self._old_filters.remove_flows()
        if now >= self._retry_at:
            self._retry_at = NEVER
            for number in list(self._taken):
                self._listen(number)
        if now >= self._check_at:
            self._check_at = now + CHECK_S
            if self._without_urgent_socket():
                self._splitting.request()

    def _without_urgent_socket(self) -> dict[str, PacketPort]:
        lacking = {}
        for name, (_, port) in self._switch.ofproto.by_device.items():
            needs_one = port.monitor is not None or port.lacp_enabled is not None or port.stp_state is not None
            device = self._devices.open.get(name) if needs_one and name not in self._urgent else None
            if device is not None and isinstance(device.io, PacketPort):
                lacking[name] = device.io
        return lacking

    async def _add_urgent_sockets(self) -> None:
        for name, io in self._without_urgent_socket().items():
            with suppress(OSError):
                urgent = self._urgent[name] = await in_worker(
                    io.split, link_protocols(are_wanted=False), link_protocols(are_wanted=True)
                )
                urgent.ignored_tags = io.ignored_tags
                self._read_urgently(urgent, name, Format.DEVICE, partial(self._serve_frame, urgent, name))

    def _read_urgently(
        self, source: Source, name: str | None, kind: Format, serve: Callable[[Stray, float], str | None]
    ) -> None:
        def lend() -> int:
            descriptor = os.dup(source.fileno())
            self._intake.remove(source)
            return descriptor

        read_here = partial(self._intake.add, source, name, is_urgent=True)
        read_here()
        self._inlets[source] = Inlet(kind, lend, read_here, serve)
        self._links.add_inlet(self._inlets[source])

    def _stop_reading(self, source: Source) -> None:
        if source in self._inlets:
            self._links.remove_inlet(self._inlets.pop(source))
        self._intake.remove(source)

    def _serve_frame(self, urgent: PacketPort, name: str, stray: Stray, now: float) -> str:
        header, auxdata = stray.received
        if (frame := urgent.arrival(header, stray.frame, auxdata)) is not None:
            self._switch.receive(name, frame, now)
        return name

    def _serve_datagram(self, receiver: Receiver, stray: Stray, now: float) -> str | None:
        datagram = receiver.arrival(stray.received)
        self._switch.receive(None, datagram, now)
        arrival = arrival_of(self.datapath.tunnels_from, self.datapath.arrivals, datagram)
        if arrival is None or arrival.port.monitor is None:
            return None
        return (
            arrival.port.name if is_control_frame(arrival.port.monitor.config, stray.frame, arrival.got.key) else None
        )

    def due(self) -> float:
        return self._retry_at

    def close(self, *, is_final: bool) -> None:
        self._splitting.cancel()
        for name in list(self._devices.open):
            run_blocking(self.close_device(name, delete=is_final))
        self._tunnels.close(self._stop_reading)
        self._devices.close(is_final=is_final)
