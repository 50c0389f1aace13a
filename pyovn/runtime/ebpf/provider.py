"""The devices of the eBPF datapath, and its work at intervals."""

from __future__ import annotations

import logging
from collections.abc import Callable

from pyovn.coverage import counter
from pyovn.kernel_datapath.counters import COUNTERS, Reason
from pyovn.kernel_datapath.settings import PORT, Role
from pyovn.runtime.ebpf.datapath import EbpfDatapath
from pyovn.runtime.ebpf.kernel import UPLINK_NAME, Kernel, default_slots, index_of
from pyovn.runtime.ebpf.tunnels import Tunnels
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.devices import PacketPort, open_packet
from pyovn.runtime.linux.ingress_drop import Barrier
from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import LinkState
from pyovn.runtime.switch.provider import Surroundings
from pyovn.vswitch.datapath.interface import DpPacket
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.model.bridge import has_rules
from pyovn.vswitch.model.ofproto import count_lost

log = logging.getLogger("bridge")

TURN_S, PATH_MTU_S = 1.0, 10.0
MAX_INHERITED_S = 15.0
"""How long a previous process's flows go on while the bridges have no OpenFlow flows."""


class EbpfProvider:
    """See `Provider`. It is also the `Source` of upcalls. `OSError` or `NetdevError` if the kernel does not take the programs."""

    def __init__(self, around: Surroundings) -> None:
        self._loop, self._switch, self._intake, *_ = around
        self._kernel = Kernel(default_slots())
        self._tunnels = Tunnels(self._kernel, self._watch)
        self.datapath = EbpfDatapath(self._kernel, self._tunnels)
        self._devices: dict[str, tuple[PacketPort, int]] = {}
        """With their indexes. A socket keeps its device in promiscuous mode."""
        self._internal, self._barrier = InternalPorts(), Barrier()
        self._counters = self._kernel.maps.array(COUNTERS)
        self._counted = {reason: self._counters[reason].value for reason in Reason}
        self._lost = {number: self._kernel.ports[number].lost.value for number in self._kernel.names}
        self._turn_at = self._paths_at = self._loop.now()
        self._inherited_until = self._loop.now() + MAX_INHERITED_S
        self._empty: set[str] = set()
        self._has_ports = False
        self._intake.add(self, lose=self._lose_uplink)

    def _watch(self, descriptor: int, read: Callable[[], None] | None) -> None:
        if read is None:
            self._loop.forget(descriptor)
        else:
            self._loop.watch_read(descriptor, read)

    def fileno(self) -> int:
        """See `Source`."""
        return self._kernel.uplink.fileno()

    def read(self) -> list[DpPacket]:
        """See `Source`."""
        now = self._loop.now()
        return [packet for upcall in self._kernel.read() if (packet := self.datapath.take(upcall, now)) is not None]

    def dropped(self) -> int:
        """See `Source`. What is lost is counted by port."""
        return 0

    def _lose_uplink(self, reason: str) -> None:
        log.warning("%s is gone (%s), and is made again", UPLINK_NAME, reason)
        self._intake.remove(self)
        self._kernel.renew_uplink()
        self._intake.add(self, lose=self._lose_uplink)

    def open_device(self, name: str, kind: str) -> str:
        """See `Provider`. The devices that the switch creates are veth pairs."""
        if kind != "system":
            self._internal.make(name)
        device = name if kind == "system" else near_end(name)
        index, port = index_of(device), open_packet(device, is_deaf=True)
        try:
            self._kernel.attach(index, Role(PORT, self._kernel.add_port(name, index)))
        except OSError as error:
            port.close()
            raise netdev.refusal(error) from None
        self._devices[name] = port, index
        self._barrier.open_at(device)
        return device

    def close_device(self, name: str, *, delete: bool) -> None:
        """See `Provider`."""
        if name in self._devices:
            port, index = self._devices.pop(name)
            port.close()
            if delete:
                self._kernel.detach(index)
        if delete:
            self._internal.remove(name)
            if name in self._kernel.numbers:
                self._kernel.remove_port(name)

    def link(self, name: str) -> LinkState | None:
        """See `Provider`."""
        if name not in self._devices:
            return None
        return netdev.read_link(name) if self._devices[name][0].name == name else self._internal.state(name)

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        """See `Provider`. Nothing ties inherited flows to OpenFlow flows, so they go as soon as a bridge gets any."""
        self._kernel.settings.vlan_limit = self._switch.ofproto.vlan_limit
        if self.datapath.inherited and self._has_ports:
            were_empty, self._empty = self._empty, {name for name, each in self._switch.ofproto.bridges.items() if not has_rules(each)}
            if not self._empty or not self._empty >= were_empty or self._loop.now() >= self._inherited_until:
                self.datapath.delete_inherited()
        return effects

    def forget_strangers(self) -> None:
        """See `Provider`."""
        self._has_ports = True
        indexes = {index for _, index in self._devices.values()}
        for device, role in list(self._kernel.devices.items()):
            if role.kind == PORT and device.ifindex not in indexes:
                self._kernel.detach(device.ifindex)
        for name in {*self._internal.names(), *self._kernel.numbers} - {*self._devices, *self._tunnels.names()}:
            self.close_device(name, delete=True)

    def turn(self, now: float) -> None:
        """See `Provider`."""
        if now < self._turn_at:
            return
        self._turn_at = now + TURN_S
        self.datapath.tidy(now)
        self._count()
        if (state := netdev.read_link(UPLINK_NAME)) is not None and not state.up:
            log.warning("%s was set down, and is set up again", UPLINK_NAME)
            netdev.set_up(UPLINK_NAME)
        if now >= self._paths_at:
            self._paths_at = now + PATH_MTU_S
            self._tunnels.look_at_paths()

    def _count(self) -> None:
        for reason, before in self._counted.items():
            self._counted[reason] = self._counters[reason].value
            ours = counter(f"ebpf_{reason.name.lower()}")
            if reason is Reason.DROP_CONNTRACK_FULL and self._counted[reason] > before and not ours.count:
                log.warning("the table of connections is full; new ones are dropped")
            ours.count += self._counted[reason] - before
        for number in self._kernel.reclaim_tickets():
            count_lost(self._switch.ofproto, self._kernel.names.get(number), 1)
        for number, name in self._kernel.names.items():
            before, self._lost[number] = self._lost.get(number, 0), self._kernel.ports[number].lost.value
            count_lost(self._switch.ofproto, name, self._lost[number] - before)

    def due(self) -> float:
        """See `Provider`."""
        return self._turn_at

    def close(self, *, is_final: bool) -> None:
        """See `Provider`."""
        self._intake.remove(self)
        for name in list(self._devices):
            self.close_device(name, delete=is_final)
        self._tunnels.close()
        self._internal.close()
        self._barrier.end(is_final=is_final)
        self._kernel.close(is_final=is_final)
