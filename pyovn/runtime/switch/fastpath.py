"""The kernel fast path: shortcuts as entries of eBPF programs at the ports' devices, and one uplink for all other packets.

Each port's device runs the program of `vswitch/fastpath/program.py`. Packets without an entry arrive at the uplink, a TAP device, with
an outer tag that contains the port's number. The switch sends frames by packet sockets that receive nothing.
"""

from __future__ import annotations

import errno
import os
from contextlib import ExitStack, closing, suppress
from struct import Struct

from pyovn.packet.offload import HEADER_SIZE, shortened
from pyovn.runtime.linux import bpf, netdev
from pyovn.runtime.linux.devices import PacketPort, open_packet, open_tap, parse_arrival
from pyovn.runtime.linux.ipsec import IN, OUT, Flow, Policies
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.linux.routes import Routes
from pyovn.runtime.linux.shaping import priority_of
from pyovn.runtime.switch.ebpf_maps import FLOWS, INDEX, PORTS, attach, descriptors, items_of, keys_of, maps_at, open_maps, release
from pyovn.runtime.switch.kernel_entries import KernelEntries
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.effects import Unfinished
from pyovn.vswitch.fastpath.entries import EntryTemplate, Exit, Tunnel, make_template
from pyovn.vswitch.fastpath.program import PORT, build, build_arrival
from pyovn.vswitch.fastpath.shortcut import Lane, drop_chains
from pyovn.vswitch.fastpath.tunnel import arriving, leaving, packed
from pyovn.vswitch.model.bridge import has_rules
from pyovn.vswitch.model.ofproto import count_lost
from pyovn.vswitch.userspace.state import DatapathState

UPLINK = "ovs-uplink"
BUDGET = 300
"""The number of frames that a port may send to the uplink, whose queue all ports share, until the daemon has served them or the time
window has passed."""
STORE_S, COUNT_S, PATH_MTU_S = 0.1, 1.0, 10.0
"""Seconds between updates of the connections' records, of the counters of dropped frames, and of path MTUs that may have expired."""

_OUTER_TAG = b"\x88\xa8"
_READ_START, _TAG_END = Struct(f"{HEADER_SIZE}s12s4s").unpack_from, HEADER_SIZE + 16
_ETHERNET = 14
_HOST = 0
"""The port number for the host's own devices, where tunnels arrive."""


class FastPath:
    """The fast path for ports that are devices in this network namespace. Programs and maps stay when the process ends: established
    connections continue, and the next process takes them over."""

    def __init__(self, dp: DatapathState, now: float) -> None:
        """Take over the programs and maps of a previous process, or create them; `BpfError` or `NetdevError` if that fails."""
        self._datapath = dp
        with ExitStack() as opened:
            self._policies = opened.enter_context(closing(Policies()))
            self._uplink = opened.enter_context(closing(open_tap(UPLINK)))
            netdev.silence(UPLINK)
            netdev.set_up(UPLINK)
            self._uplink_index = _index(UPLINK)
            maps = open_maps(maps_at(self._uplink_index))
            for each in maps.values():
                opened.callback(os.close, each.descriptor)
            self._program = bpf.load_program(build(descriptors(maps), self._uplink_index), PORTS)
            opened.callback(os.close, self._program)
            self._arrival_program = bpf.load_program(build_arrival(descriptors(maps)), FLOWS)
            opened.callback(os.close, self._arrival_program)
            # A program on the uplink keeps the maps alive for the next process.
            attach(self._program, self._uplink_index)
            self._uplink.persist(True)
            self._routes = opened.enter_context(closing(Routes()))
            self._opened = opened.pop_all()
        self._ports = maps[PORTS]
        self._underlay: set[int] = set()
        """The host's own devices where tunnels arrive, by index."""
        self._numbers = {INDEX.unpack(key)[0]: PORT.unpack(port)[0] for key, port in items_of(self._ports)}
        """The devices' port numbers, by index. Those of a previous process stay, because frames that wait in the uplink carry them."""
        for index in [index for index, number in self._numbers.items() if number == _HOST]:
            self._hear_tunnels(index)
        self._indexes: dict[str, int] = {}
        self._names: dict[bytes, str] = {}
        self._spent: dict[str, int] = {}
        """The frames that were read of each port since its budget was renewed or its drops were counted."""
        self._muted: set[str] = set()
        self._uplink_dropped = self._uplink.dropped()
        self._store_at = self._count_at = self._paths_at = now
        self.entries = KernelEntries(maps, dp, self._locate, now)
        self.follow_host()

    def fileno(self) -> int:
        """The descriptor to watch for frames."""
        return self._uplink.fileno()

    def host_filenos(self) -> list[int]:
        """The descriptors to watch for `follow_host`."""
        return [*self._routes.filenos(), *self._policies.filenos()]

    def open(self, name: str, device: str) -> PacketPort:
        """Attach the program to the device of port `name`."""
        port = open_packet(device, is_deaf=True)
        index = _index(device)
        taken = set(self._numbers.values())
        number = self._numbers.get(index) or next(number for number in range(1, 0x10000) if number not in taken)
        try:
            self._ports.put(INDEX.pack(index), PORT.pack(number, BUDGET, 0, 0, 0))
            attach(self._program, index)
        except OSError as error:
            port.close()
            raise NetdevError(os.strerror(error.errno or errno.EINVAL)) from None
        self._underlay.discard(index)
        self._indexes[name], self._numbers[index] = index, number
        self._names[_OUTER_TAG + number.to_bytes(2, "big")] = name
        return port

    def forget(self, name: str) -> None:
        """Detach the program from a device that is no longer a port."""
        if name in self._indexes:
            self._count_dropped(name)
            self._muted.discard(name)
            self._release(self._indexes.pop(name))
            self._names = {tag: other for tag, other in self._names.items() if other != name}

    def _release(self, index: int) -> None:
        release(index)
        self._underlay.discard(index)
        self._numbers.pop(index, None)
        self._ports.remove(INDEX.pack(index))

    def forget_strangers(self) -> None:
        """Detach the program from devices that were ports of the previous process only."""
        for key in keys_of(self._ports):
            (index,) = INDEX.unpack(key)
            if index not in self._indexes.values() and index not in self._underlay:
                self._release(index)

    def read(self) -> dict[str, list[bytes | Unfinished]]:
        """Frames without an entry, up to a limit, by input port."""
        frames: dict[str, list[bytes | Unfinished]] = {}
        for data in self._uplink.read_raw():
            header, macs, tag = _READ_START(data.ljust(_TAG_END))
            # The kernel sends packets of its own on a TAP device.
            if (name := self._names.get(tag)) is not None:
                frames.setdefault(name, []).append(parse_arrival(shortened(header, len(tag)), macs + data[_TAG_END:]))
        for name, some in frames.items():
            self._spent[name] = self._spent.get(name, 0) + len(some)
        return frames

    def mute(self, name: str) -> None:
        """Let the kernel drop a port's frames that have no entry, until `renew`."""
        if name not in self._muted:
            self._muted.add(name)
            self._count_dropped(name)

    def renew(self, name: str) -> None:
        """The daemon has served all frames of a port: give it a new budget if it needs one."""
        if name in self._muted or self._spent.get(name, 0) >= BUDGET // 2:
            self._muted.discard(name)
            self._count_dropped(name)

    def _count_dropped(self, name: str) -> None:
        """Count the frames that were beyond a port's budget, and give it a new one."""
        self._spent.pop(name, None)
        key = INDEX.pack(self._indexes.get(name, 0))
        if (stored := self._ports.get(key)) is not None:
            number, _, window, _, dropped = PORT.unpack(stored)
            self._ports.put(key, PORT.pack(number, 0 if name in self._muted else BUDGET, window, 0, 0))
            count_lost(self._datapath.ofproto, name, dropped)

    def _locate(self, lane: Lane) -> EntryTemplate | None:
        """The template of a lane's kernel entries; None if the eBPF program cannot forward its packets."""
        lane.chain.is_routed |= lane.arrival is not None or isinstance(lane.exit, TunnelOutput)
        way, (source, tunnel) = self._exit(lane), self._source(lane)
        if source is None or way is None or lane.source.policers or (tunnel and way.tunnel and tunnel.size != way.tunnel.size):
            return None
        return make_template(source, lane.before, lane.after, way, tunnel)

    def _source(self, lane: Lane) -> tuple[int | None, Tunnel | None]:
        """The input device of a lane, None if it is not the kernel's; and its tunnel."""
        arrival = lane.arrival
        if arrival is None:
            return self._indexes.get(lane.source.name), None
        tunnel = arriving(arrival)
        if tunnel is None or self._policies.cover(Flow(IN, tunnel.ends, tunnel.port)):
            return None, None
        route = self._routes.find(packed(arrival.remote, arrival.family), packed(arrival.local, arrival.family))
        # Tunnel packets that arrive at a port go through the pipeline.
        if route is None or route.device in self._indexes.values():
            return None, None
        if route.device not in self._underlay:
            self._hear_tunnels(route.device)
        return route.device, tunnel

    def _hear_tunnels(self, device: int) -> None:
        # The device may be gone by now.
        with suppress(bpf.BpfError):
            self._ports.put(INDEX.pack(device), PORT.pack(_HOST, 0, 0, 0, 0))
            attach(self._arrival_program, device)
            self._underlay.add(device)

    def _exit(self, lane: Lane) -> Exit | None:
        """The output device of a lane; None if it is not the kernel's."""
        op, longest = lane.exit, lane.chain.longest
        if not isinstance(op, TunnelOutput):
            target = self._indexes.get(op.port.name)
            return None if target is None else Exit(target, longest, priority=priority_of(op.queue))
        route = self._routes.find(packed(op.remote, op.family), packed(op.local, op.family) if op.local else b"")
        tunnel = None if route is None or not route.source else leaving(op, lane.after, route.source)
        if route is None or tunnel is None or self._policies.cover(Flow(OUT, tunnel.ends, tunnel.port)):
            return None
        most = route.mtu + _ETHERNET - tunnel.size
        return Exit(route.device, min(longest or 0xFFFF, most), tunnel=tunnel, priority=priority_of(op.queue))

    def follow_host(self) -> None:
        """Delete the entries of tunnels if the host's routes, path MTUs or IPsec policies have changed."""
        if self._policies.changed() | self._routes.changed():
            self._drop_tunnels()
        self.entries.remove_inherited(self.entries.inherited.take_tunnels(self._policies.cover))

    def _drop_tunnels(self) -> None:
        drop_chains(self._datapath.shortcuts, lambda chain: chain.is_routed)

    def due(self) -> float:
        """When `turn` is needed next."""
        return self._store_at if self._datapath.conntrack.news or self.entries.inherited.keys else self._count_at

    def turn(self, now: float) -> None:
        """Store the switch's connections, count dropped frames, and delete old entries."""
        self._store_at = now + STORE_S
        if now >= self._paths_at:
            self._paths_at = now + PATH_MTU_S
            if self._routes.widened():
                self._drop_tunnels()
        self.entries.store(now)
        if self.entries.inherited.keys:
            self.entries.remove_inherited(self.entries.inherited.take_due(self._empty_bridges(), now))
        if now >= self._count_at:
            self._count_at = now + COUNT_S
            self._count_lost()

    def _count_lost(self) -> None:
        """Count what the program and the uplink's queue have dropped."""
        before, self._uplink_dropped = self._uplink_dropped, self._uplink.dropped()
        overflow = max(0, self._uplink_dropped - before)
        count_lost(self._datapath.ofproto, None, overflow)
        # After an overflow, a port may have spent its budget without a frame being read.
        for name in list(self._indexes if overflow else self._spent):
            self._count_dropped(name)

    def _empty_bridges(self) -> set[str]:
        """The bridges without flows that the previous process's entries may pass."""
        return {
            ingress.bridge.name
            for name, ingress in self._datapath.ofproto.ingress_ports.items()
            if (not ingress.port.kind.is_device or self._indexes.get(name) in self.entries.inherited.devices)
            and not has_rules(ingress.bridge)
        }

    def close(self, now: float, *, is_final: bool) -> None:
        """End. Unless `final`, the kernel continues to forward established connections for the next process."""
        if is_final:
            for key in (*keys_of(self._ports), INDEX.pack(self._uplink_index)):
                self._release(*INDEX.unpack(key))
            self._uplink.persist(False)
        self.entries.leave(now)
        self._opened.close()


def _index(name: str) -> int:
    state = netdev.read_link(name)
    if state is None:
        raise NetdevError(os.strerror(errno.ENODEV))
    return state.ifindex
