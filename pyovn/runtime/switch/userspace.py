"""The Python datapath on a host: packet sockets and TAP devices for ports, UDP sockets for tunnels, and eBPF programs for its shortcuts."""

from __future__ import annotations

from collections import defaultdict
from functools import partial

from pyovn.machine import NEVER
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.devices import Device, PacketPort, Tap, open_packet, open_tap, transmit
from pyovn.runtime.linux.ingress_drop import Barrier
from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.runtime.switch.fastpath import UPLINK, FastPath
from pyovn.runtime.switch.provider import Surroundings
from pyovn.runtime.switch.tunnel_sockets import TunnelSockets
from pyovn.vswitch.conntrack.entry import flush
from pyovn.vswitch.effects import CloseUdp, Effect, OpenUdp, Transmit, Udp, Unsent


class UserspaceProvider:
    """See `Provider`."""

    def __init__(self, around: Surroundings) -> None:
        self._loop, self._switch, self._intake, self._lose, _ = around
        self.datapath = around.switch.userspace
        self._fast: FastPath | None = None
        self._devices: dict[str, Device] = {}
        self._links: dict[str, LinkState] = {}
        """The first states of TAP devices."""
        self._tunnels = TunnelSockets()
        self._barrier = Barrier()
        self._internal = InternalPorts()

    def use_ebpf(self, wanted: bool) -> str:
        """Begin or end using the kernel for shortcuts; open ports are moved. Returns why it cannot be used."""
        refusal = ""
        # Programs of a previous process are taken over even if they are not wanted, to remove them.
        if self._fast is None and (wanted or netdev.read_link(UPLINK)):
            refusal = self._begin_ebpf()
        if not wanted and self._fast is not None:
            for device in self._devices.values():
                if isinstance(device, PacketPort):
                    self._barrier.close_at(device.name)
            self._end_ebpf(is_final=True)
        # The eBPF program cannot forward datagrams merged by GRO.
        self._tunnels.join_datagrams(self._fast is None)
        for name, device in list(self._devices.items()):
            if isinstance(device, PacketPort):
                self._reopen(name, "system" if device.name == name else "internal")
        return refusal

    def _reopen(self, name: str, kind: str) -> None:
        self.close_device(name, delete=False)
        try:
            self.open_device(name, kind)
        except NetdevError as error:
            self._lose(name, str(error))

    def _begin_ebpf(self) -> str:
        try:
            self._fast = FastPath(self.datapath, self._loop.now())
        except (OSError, NetdevError) as error:
            return f"the kernel takes no programs ({error})"
        self._intake.use_uplink(self._fast)
        for descriptor in self._fast.host_filenos():
            self._loop.watch_read(descriptor, self._fast.follow_host)
        return ""

    def _end_ebpf(self, *, is_final: bool) -> None:
        if self._fast is not None:
            self._intake.use_uplink(None)
            for descriptor in self._fast.host_filenos():
                self._loop.forget(descriptor)
            self._fast.close(self._loop.now(), is_final=is_final)
            self._fast = None

    def open_device(self, name: str, kind: str) -> str:
        """An internal port is a veth pair, unless Open vSwitch's userspace datapath has left a TAP device."""
        try:
            device = self._devices[name] = self._open(name, kind)
        except NetdevError:
            self._barrier.open_at(name)
            raise
        self._intake.add(device, name, partial(self._lose, name))
        if isinstance(device, PacketPort):
            # With the fast path, kernel programs keep packets away from the host.
            (self._barrier.close_at if self._fast is None else self._barrier.open_at)(device.name)
        elif (state := netdev.read_link(name)) is not None:
            self._links[name] = state
        return device.name

    def _open(self, name: str, kind: str) -> Device:
        if kind == "tap" or (kind == "internal" and netdev.is_tap(name)):
            tap = open_tap(name)
            tap.persist(True)
            return tap
        if kind == "internal":
            self._internal.make(name)
        near = near_end(name) if kind == "internal" else name
        return open_packet(near) if self._fast is None else self._fast.open(name, near)

    def close_device(self, name: str, *, delete: bool) -> None:
        """See `Provider`."""
        device = self._devices.pop(name, None)
        self._links.pop(name, None)
        if device is not None:
            if delete and isinstance(device, Tap):
                device.persist(False)
            self._intake.remove(device)
            device.close()
        if self._fast is not None:
            self._fast.forget(name)
        if delete:
            self._internal.remove(name)
            self._barrier.open_at(name if device is None else device.name)

    def link(self, name: str) -> LinkState | None:
        """See `Provider`."""
        device = self._devices.get(name)
        if device is None:
            return None
        if device.name != name:
            return self._internal.state(name)
        # A TAP device that was moved to another namespace is invisible here, though its frames still arrive.
        old = self._links.get(name)
        return netdev.read_link(name) or (old and LinkState(name, old.ifindex, old.mac, old.mtu, False, False))

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        """See `Provider`."""
        if self._fast is not None and self._switch.leads:
            # Install kernel entries before a SYN is sent, because its reply arrives immediately.
            self._fast.entries.follow(self._loop.now())
        frames: dict[str, list[Transmit]] = defaultdict(list)
        datagrams, others = [], []
        for effect in effects:
            if type(effect) is Transmit:
                frames[effect.interface].append(effect)
            elif type(effect) is Udp:
                datagrams.append(effect)
            elif type(effect) is OpenUdp:
                for receiver in self._tunnels.open(effect.port):
                    self._intake.add(receiver)
            elif type(effect) is CloseUdp:
                self._tunnels.close_port(effect.port, self._intake.remove)
            else:
                others.append(effect)
        unsent = self._tunnels.send(datagrams) if datagrams else []
        for name, some in frames.items():
            unsent += map(Unsent, transmit(self._devices[name], some) if name in self._devices else some)
        for each in unsent:
            self._switch.receive(None, each, self._loop.now())
        return others

    def forget_strangers(self) -> None:
        """See `Provider`."""
        if self._fast is not None:
            self._fast.forget_strangers()
        # Only one switch of a network namespace can have either, so the other pairs are not a neighbor's.
        if self._barrier.open_others() or self._fast is not None:
            for name in set(self._internal.names()) - set(self._devices):
                self._internal.remove(name)

    def turn(self, now: float) -> None:
        """See `Provider`."""
        if self._fast is not None and now >= self._fast.due():
            self._fast.turn(now)

    def due(self) -> float:
        """See `Provider`."""
        return NEVER if self._fast is None else self._fast.due()

    def close(self, *, is_final: bool) -> None:
        """See `Provider`."""
        if self._fast is not None:
            self._end_ebpf(is_final=is_final)
            # The connections are the next process's now.
            flush(self.datapath.conntrack, lambda connection: True)
        for name in list(self._devices):
            self.close_device(name, delete=is_final)
        self._internal.close()
        self._tunnels.close(self._intake.remove)
        self._barrier.end(is_final=is_final)
