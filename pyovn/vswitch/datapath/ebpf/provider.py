"""The provider of the eBPF datapath: startup, upcalls and periodic work."""

from __future__ import annotations

import logging
import os
import time
from collections import deque
from collections.abc import Iterator

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.runtime.io.worker import Chore, in_worker
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.datapath.ebpf.connections import SLOT_SIZE, pack
from pyovn.vswitch.datapath.ebpf.datapath import EbpfDatapath
from pyovn.vswitch.datapath.ebpf.kernel import ACTIONS_PER_FLOW, UPCALL_TAP_NAME, Kernel, TableSizes
from pyovn.vswitch.datapath.ebpf.leftovers import Leftovers
from pyovn.vswitch.datapath.ebpf.link_inlet import link_inlet
from pyovn.vswitch.datapath.ebpf.ports import Ports
from pyovn.vswitch.datapath.ebpf.program.counters import COUNTERS, Reason
from pyovn.vswitch.datapath.ebpf.program.upcall import SENDERS
from pyovn.vswitch.datapath.ebpf.serving import UpcallServer
from pyovn.vswitch.datapath.ebpf.tunnels import Tunnels
from pyovn.vswitch.datapath.interface import Connections
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.host.provider import ProviderContext, tunnel_name
from pyovn.vswitch.host.takeover import Takeover
from pyovn.vswitch.model.ofproto import count_lost

_PART_OF = {
    Reason.DROP_RUNT: ("datapath_drop_rx_invalid_packet",),
    Reason.DROP_OFFLOAD: ("datapath_drop_rx_invalid_packet",),
    Reason.DROP_NO_PORT: ("datapath_drop_invalid_port",),
    Reason.DROP_METER: ("datapath_drop_meter",),
    Reason.DROP_CONNTRACK_FULL: ("conntrack_full",),
    Reason.CONNTRACK_BAD_CHECKSUM: ("conntrack_l4csum_err",),
}
"""The counters of Open vSwitch to which each reason also contributes."""
_COUNTERS = {reason: counter(f"ebpf_{reason.name.lower()}", *_PART_OF.get(reason, ())) for reason in Reason}

log = logging.getLogger("bridge")

TURN_S = 1.0
GROWTH_RETRY_S = 60.0
LOST_AFTER_TURNS = 10
"""An upcall is lost if its frame has not been read after this many turns. Seconds would also count a stall, in which
nothing is read.
"""
_MEMORY = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
DEFAULT_SLOTS = 1 << max(16, (_MEMORY >> 16).bit_length() - 1)
"""The default size of the connection table: one entry per 64 KB of the host's memory. An entry takes 264 bytes."""
MAX_SLOTS = min(_MEMORY >> 10, 1 << 24)
"""The maximum size of the connection table: one entry per KB of the host's memory."""
FIRST_FLOW_SLOTS = 1 << 13
"""The first size of the flow table. An entry takes about 440 bytes, with its counters."""
MIN_FLOW_SLOTS = 1 << 16
MAX_FLOW_SLOTS = min(_MEMORY >> 13, 1 << 22)
"""The bounds of the size to which the flow table may grow."""
MAX_ACTION_SLOTS = 2 * MAX_FLOW_SLOTS
"""The bound of the size to which the table of actions may grow. An entry takes 112 bytes."""
GROWTH_PAUSE_S = 0.016
"""The pause after each share of time for copying flows. The table grows during bursts of misses, which need most of the
core.
"""
_FIRST_WARNINGS = {
    Reason.DROP_CONNTRACK_FULL: (
        "the conntrack table is full, so new connections are dropped; dpctl/ct-set-maxconns enlarges it"
    ),
    Reason.CONNTRACK_EVICTED: entry.FIRST_EVICTION,
}


class EbpfProvider:
    """The `Provider` for the eBPF datapath. Raises `OSError` or `NetdevError` if the kernel rejects the programs."""

    def __init__(self, context: ProviderContext, leftovers: Leftovers) -> None:
        self._loop = context.loop
        self._switch = context.switch
        self._intake = context.intake
        self._renew = context.renew
        self._leftovers = leftovers
        self._tracker = context.switch.userspace.conntrack
        self._chosen_max = self._tracker.chosen_max

        connection_slots = min(max(DEFAULT_SLOTS, self._chosen_max or 0), MAX_SLOTS)
        kernel = self._kernel = Kernel(connection_slots, FIRST_FLOW_SLOTS, context.rundir)
        self._ports = Ports(kernel, context)
        self._tunnels = Tunnels(kernel, context)
        self.datapath = EbpfDatapath(kernel, self._ports, self._tunnels)
        self._adopt_connections()

        self._counters = kernel.maps.array(COUNTERS)
        self._senders = kernel.maps.array(SENDERS)
        self._last_totals = {reason: self._counters[reason].value for reason in Reason}

        self._turn_at = self._loop.now()
        self._turns_ns: deque[int] = deque([0], maxlen=LOST_AFTER_TURNS)
        """The times of the latest turns."""
        self._long_work: deque[Iterator[object]] = deque()
        """Each call of `turn` advances the first of these by one share of time."""
        inherited_flows = self.datapath.inherited_flows if self.datapath.inherited else None
        self._takeover = Takeover(context, inherited_flows, self._delete_inherited)

        self._server = UpcallServer(context, self.datapath, kernel.upcalls, self._grow_if_crowded)
        self._intake.watch(kernel.upcall_tap.fileno(), self._read_upcalls)
        self._links = context.links
        self._inlet = link_inlet(kernel, context.links)
        self._links.add_inlet(self._inlet)

        self._repairing = Chore(context.worker, self._repair, interval_s=TURN_S)
        self._recreating = Chore(context.worker, self._recreate_upcall_tap)
        self._growing = Chore(context.worker, self._grow)
        self._may_grow_at = 0.0
        self.datapath.max_sizes = self._max_sizes()

    def _adopt_connections(self) -> None:
        """Take over the connections and zone limits of the Python datapath and of a leftover eBPF program."""
        kernel = self._kernel
        tracker = self._tracker
        connections = self.datapath.connections

        leftover_slots = self._leftovers.take_connections(is_wanted=kernel.has_new_table)
        if kernel.has_new_table:
            slots = pack(entry.connections(tracker)) + leftover_slots
            connections.adopt(slots[: kernel.slots * SLOT_SIZE])
        entry.flush(tracker, lambda connection: True)

        _copy_limits(self._switch.userspace.connections, connections)
        if kernel.has_new_table:
            for zone, limit in self._leftovers.limits.items():
                connections.set_limit(zone, limit)
        tracker.default_max = kernel.slots

    def _max_sizes(self) -> TableSizes:
        """The sizes to which the tables may grow.

        Flows get 25% more than `flow-limit`, because a deleted flow's entry rests for some seconds.
        """
        wanted = self._switch.ofproto.rounds.flow_limit * 5 // 4
        flows = max(MIN_FLOW_SLOTS, min(wanted, MAX_FLOW_SLOTS))
        actions = max(flows, min(ACTIONS_PER_FLOW * flows, MAX_ACTION_SLOTS))
        return TableSizes(flows, actions)

    async def _grow(self) -> None:
        """Enlarge the maps of flows and actions. Packets use the old ones until the new ones have all flows."""
        sizes = self.datapath.wanted_sizes()
        if sizes is None or self._loop.now() < self._may_grow_at:
            return
        try:
            program = await in_worker(self._kernel.load_with_new_flow_maps, sizes)
        except OSError as error:
            log.warning(
                "the tables of the eBPF datapath cannot grow (%s), so more packets may take the slow path",
                error.strerror,
            )
            self._may_grow_at = self._loop.now() + GROWTH_RETRY_S
            return
        await self._run_in_steps(self.datapath.fill_new_maps())
        await in_worker(self._kernel.use_program, program)
        await self._run_in_steps(self.datapath.drop_old_maps())
        log.info("the tables of the eBPF datapath have grown to %d flows and %d actions", sizes.flows, sizes.actions)

    async def _run_in_steps(self, steps: Iterator[None]) -> None:
        while not self._switch.ofproto.budget.run(steps):
            await in_worker(time.sleep, GROWTH_PAUSE_S)

    def _grow_if_crowded(self) -> None:
        if self.datapath.wanted_sizes() is not None:
            self._growing.request(self._may_grow_at)

    def _read_upcalls(self) -> None:
        """Move the waiting upcalls from the TAP device to the scheduler's queues."""
        try:
            self._server.read()
        except NetdevError:
            log.warning("%s was deleted; recreating it", UPCALL_TAP_NAME)
            self._intake.forget(self._kernel.upcall_tap.fileno())
            self._recreating.request()

    async def _recreate_upcall_tap(self) -> None:
        await in_worker(self._kernel.renew_upcall_tap)
        await in_worker(self._ports.follow_upcall_tap)
        self._links.remove_inlet(self._inlet)
        self._links.add_inlet(self._inlet)
        self._intake.watch(self._kernel.upcall_tap.fileno(), self._read_upcalls)

    async def open_device(self, name: str, kind: str) -> str:
        return await self._ports.open_device(name, kind)

    async def close_device(self, name: str, *, delete: bool) -> None:
        await self._ports.close_device(name, delete=delete)

    async def link(self, name: str) -> LinkState | None:
        return await self._ports.link(name)

    async def end_short_cuts(self) -> None:
        """Send the tunnels that a new IPsec policy covers through the host's IP stack."""
        await self._tunnels.underlay.follow_host()

    async def open_tunnels(self) -> None:
        await self._tunnels.ports.open_existing()

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        return effects

    async def release_stale_ports(self) -> None:
        self._takeover.configured()
        await self._ports.release_stale_ports(set(self._tunnels.ports.users))
        await in_worker(self._kernel.attach_underlay)
        await self._tunnels.underlay.probe_inherited()
        await in_worker(self._leftovers.remove, but=self._kernel.program)

    def turn(self, now: float) -> None:
        """Apply changed settings, run the periodic work if it is due, and advance the long work."""
        tracker = self._tracker
        has_new_maximum = tracker.chosen_max != self._chosen_max
        if has_new_maximum and min(tracker.max_connections, MAX_SLOTS) > self._kernel.slots:
            # Only a new provider can enlarge the connection table.
            self._renew()
            return

        self.datapath.max_sizes = self._max_sizes()
        self._write_settings()
        self._tunnels.ports.turn()
        self._takeover.turn(now)

        if now >= self._turn_at:
            self._turn_at = now + TURN_S
            self.datapath.tidy()
            if not self._long_work:
                self._long_work.append(self.datapath.connections.sweep(TURN_S / tracker.sweep_s))
            self._collect_counters()
            self._grow_if_crowded()

        if self._long_work:
            is_finished = self._switch.ofproto.budget.run(self._long_work[0])
            if is_finished:
                self._long_work.popleft()

    def _delete_inherited(self) -> Steps:
        """The program stops using the flows at once, so no barrier needs to wait for their deletion."""
        self._long_work.append(self.datapath.delete_inherited())
        yield

    def _write_settings(self) -> None:
        """Copy the settings of the switch and its connection tracker to the kernel."""
        tracker = self._tracker
        settings = self._kernel.settings
        settings.vlan_limit = self._switch.ofproto.vlan_limit
        settings.usable_slots = min(tracker.max_connections, self._kernel.slots)
        settings.checks_sequence = tracker.checks_sequence

        fragments = tracker.fragments
        settings.shortest_fragments[:] = (fragments.min_size[4], fragments.min_size[6])
        settings.max_fragments = fragments.max_waiting
        families = 0
        for version, is_enabled in fragments.enabled.items():
            if is_enabled:
                families |= 1 << version
        settings.gathered_families = families

    async def _repair(self) -> None:
        await in_worker(self._check_devices)
        await self._tunnels.repair()

    def _check_devices(self) -> None:
        state = netdev.read_link(UPCALL_TAP_NAME)
        if state is not None and not state.up:
            log.warning("%s was set down; bringing it up again", UPCALL_TAP_NAME)
            netdev.set_up(UPCALL_TAP_NAME)
        self._ports.check_some()

    def _collect_counters(self) -> None:
        """Add the kernel's counters to those of `coverage/show`, the fragments and the ports."""
        previous = self._last_totals
        self._last_totals = {reason: self._counters[reason].value for reason in Reason}
        increases = {reason: self._last_totals[reason] - previous[reason] for reason in Reason}
        for reason, coverage in _COUNTERS.items():
            if reason in _FIRST_WARNINGS and increases[reason] and not coverage.count:
                log.warning(_FIRST_WARNINGS[reason])
            coverage.count += increases[reason]

        ofproto = self._switch.ofproto
        kernel = self._kernel
        kernel.fragments.count(self._tracker.fragments)
        for number in kernel.upcalls.reclaim_tickets(self._turns_ns[0]):
            count_lost(ofproto, kernel.names.get(number), 1)
        self._turns_ns.append(time.monotonic_ns())

        # Visit all ports only if a total says that one of them has changed.
        if increases[Reason.LOST_OVER_BUDGET] or increases[Reason.LOST_QUEUE_FULL]:
            self._count_lost_upcalls()
        if increases[Reason.DROP_TOO_LONG]:
            self.datapath.count_too_long(port for _, port in ofproto.by_device.values())

    def _count_lost_upcalls(self) -> None:
        """Attribute the upcalls that the kernel has dropped to their ports and tunnels."""
        ofproto = self._switch.ofproto
        for number, name in self._kernel.names.items():
            count_lost(ofproto, name, self._kernel.ports[number].lost.take())

        for index in range(self._senders.length):
            sender = self._senders[index]
            if packets := sender.lost.take():
                address = int.from_bytes(bytes(sender.address))
                count_lost(ofproto, tunnel_name(ofproto, address), packets)

    def due(self) -> float:
        return 0.0 if self._long_work or self._takeover.is_renewing() else self._turn_at

    def close(self, *, is_final: bool) -> None:
        self._tracker.default_max = entry.MAX_CONNECTIONS
        self._tracker.fragments.in_kernel = 0
        self._takeover.close()
        self._repairing.cancel()
        self._recreating.cancel()
        self._growing.cancel()
        self._links.remove_inlet(self._inlet)

        self._tracker.limits.clear()
        _copy_limits(self.datapath.connections, self._switch.userspace.connections)

        self._intake.forget(self._kernel.upcall_tap.fileno())
        self._intake.drop_waiting()
        self._ports.close(is_final=is_final)
        self._tunnels.close(is_final=is_final)
        self._kernel.close(is_final=is_final)


def _copy_limits(old: Connections, new: Connections) -> None:
    default, limits = old.limits(())
    new.set_limit(None, default)
    for zone, limit, _ in limits:
        new.set_limit(zone, limit)
