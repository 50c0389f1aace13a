"""The datapath interface on top of the eBPF program: installs megaflows as kernel flows, and converts upcalls to
packets.

Each port has a limited list of masks for each recirculation id, and senders can provoke many masks: one for each
combination of prefix lengths. So the last `RESERVED_MASKS` entries of the list are reserved for *narrowed* flows. If a
megaflow's mask does not fit, the kernel gets a narrowed flow, which matches whole fields instead of prefixes or, in the
last entry, all bits.

A narrowed flow matches only packets of its megaflow, so it is always correct. But one megaflow can need many narrowed
flows, and `flow-limit` does not count them, so the oldest are deleted once there are more than `MAX_NARROWED`.
"""

from __future__ import annotations

import logging
import secrets
import time
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Final, final

from pyovn.core.coverage import counter
from pyovn.openflow.message import MeterFlag
from pyovn.packet import slot
from pyovn.packet.flow import ETH_QINQ, ETH_VLAN, SCTP, TAGS, PacketFields
from pyovn.packet.fragmentation import fragment
from pyovn.packet.offload import may_stay_pending
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.actions import Clone, Controller, DpAction, Meter, Output, TunnelOutput
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.action_table import Actions, ActionTable
from pyovn.vswitch.datapath.ebpf.actions import Step, UnsupportedError, encode
from pyovn.vswitch.datapath.ebpf.connections import KernelConnections
from pyovn.vswitch.datapath.ebpf.kernel import Kernel, TableSizes
from pyovn.vswitch.datapath.ebpf.kernel_flows import FlowTable, KernelFlow, MasksFullError
from pyovn.vswitch.datapath.ebpf.keys import KeyMask
from pyovn.vswitch.datapath.ebpf.ports import Ports
from pyovn.vswitch.datapath.ebpf.program.counters import Reason
from pyovn.vswitch.datapath.ebpf.slots import REST_S, FullError
from pyovn.vswitch.datapath.ebpf.tunnels import Tunnels
from pyovn.vswitch.datapath.ebpf.upcalls import Upcall
from pyovn.vswitch.datapath.inheritance import InheritedFlow
from pyovn.vswitch.datapath.interface import KernelTable, Usage
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.packet import DpPacket
from pyovn.vswitch.model.classifier import drain
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("bridge")

TABLE_FULL = counter("ebpf_flow_table_full", "dpif_flow_put_error")
STALE = counter("ebpf_drop_stale_upcall")
REFUSED = counter("ebpf_drop_execute_refused", "dpif_execute_error")
MISPLACED = counter("ebpf_drop_misplaced_segmentation", "datapath_drop_rx_invalid_packet")
NARROWED = counter("ebpf_flow_narrowed")
GROWING = counter("ebpf_flow_table_growing", "dpif_flow_put_error")
RESERVED_MASKS = 32
MAX_NARROWED = 4096
GROWTH = 4
LOG_INTERVAL_S = 60.0
"""The minimum time between two equal log lines about a table without room."""
_BLOCKS_AT_ONCE = 32
_INNER_TAG: Final = keys.field("headers.inner_tag.tci")
_FROM_THE_KERNEL = keys.IN_PORT.bits | keys.RECIRC_ID.bits | keys.field("tunnel").bits
_FOR_THE_SLOW_PATH: Final = frozenset(map(int, (Reason.UPCALL_MISS, Reason.UPCALL_USERSPACE, Reason.UPCALL_PROTOCOL)))

type MaskedKey = tuple[bytes, bytes]
"""A mask as it is stored, and the values of a key under it."""


@final
class _Handle:
    """`DpPacket.handle`: the flow key of an upcall."""

    def __init__(self, key: bytes, mru: int) -> None:
        self.key = key
        self.mru = mru
        self.lacks_headers = False
        """Whether the frame has headers that the key lacks, so that no kernel flow could tell it from other frames."""
        self.actions: object = None
        """The actions of the flow that was installed for the packet, to be compared by identity."""
        self.first_action = 0
        """The slot at which those actions start in the kernel."""


@final
class _Installed:
    """The kernel's flows for one megaflow, by their masked key."""

    def __init__(self, megaflow: Megaflow, eth_type: int) -> None:
        self.megaflow = megaflow
        self.eth_type = eth_type
        self.flows: dict[MaskedKey, tuple[KernelFlow, Actions]] = {}
        self.packets = self.octets = 0
        self.used = 0.0
        """The time of the last hit. With `packets` and `octets`, it is the usage that has not been reported to the
        revalidator yet.
        """


@final
class EbpfDatapath:
    """The `Datapath` interface for the eBPF program."""

    follows_tracker = True
    chooses_buckets = True
    keeps_idle_megaflows = True
    kernel_table: KernelTable | None = None
    first_id = 0
    """The flows of a previous process are distinguished by their generation, not by their recirculation ids."""

    def __init__(self, kernel: Kernel, ports: Ports, tunnels: Tunnels) -> None:
        settings = kernel.settings
        self._kernel = kernel
        self._ports = ports
        self._tunnels = tunnels
        self._upcalls = kernel.upcalls
        self.connections = KernelConnections(kernel)
        self.description = "eBPF"
        self._flows = FlowTable(kernel.maps, settings.secret)
        self._actions = ActionTable(kernel.maps)
        self._installed: dict[Megaflow, _Installed] = {}
        self._owners: dict[KernelFlow, _Installed] = {}
        self._unreported: dict[_Installed, None] = {}
        """The megaflows with hits that the revalidator does not know yet."""
        self.max_sizes = self._sizes()
        """The sizes up to which the tables may grow."""
        self._quiet_until: dict[str, float] = {}
        """For each log line about a table without room, the earliest time to repeat it."""
        self._narrowed: OrderedDict[KernelFlow, tuple[_Installed, MaskedKey]] = OrderedDict()
        """The flows that were installed with a more specific mask than their megaflow's, oldest first, each with its
        key in `_Installed.flows`.
        """

        self.inherited = list(self._flows.inherit())
        """The kernel flows that a previous ovs-vswitchd has left."""
        for flow in self.inherited:
            self._actions.inherit(self._flows.first_action(flow))
        self._actions.reserve_spare_slots()
        kernel.inherited_ports = self._flows.inherited_ports | self._actions.inherited_ports

        # Keep matching the previous process's generation of flows. If that process never got its OpenFlow flows, keep
        # the generation that it had inherited instead.
        if not self.inherited:
            settings.inherited_generation = 0
        elif not settings.inherited_generation:
            settings.inherited_generation = settings.generation
        settings.generation = settings.generation % 0xFFFF + 1
        self._generation: int = settings.generation

    def inherited_flows(self) -> Iterator[InheritedFlow]:
        """The kernel flows of a previous ovs-vswitchd that packets can still match."""
        for flow in self.inherited:
            key, first_action = self._flows.read(flow)
            if keys.GENERATION.of(key) == self._kernel.settings.inherited_generation:
                ids = tuple(self._actions.recirc_ids(first_action))
                _, _, used = self._flows.take_usage(flow)
                yield InheritedFlow(keys.RECIRC_ID.of(key), ids, used, partial(self._packet_of, key))

    def _packet_of(self, inherited: int) -> DpPacket:
        """A packet without a frame that has the fields of an inherited flow's key."""
        key = keys.GENERATION.replaced(keys.stored(inherited), self._generation)
        port = self._kernel.names.get(keys.IN_PORT.read(key), "")
        packet = DpPacket(b"", keys.flow_of(key), port, keys.tunnel_of(key))
        packet.handle = _Handle(key, 0)
        return packet

    def delete_inherited(self) -> Iterator[None]:
        """Deactivate the flows of a previous ovs-vswitchd at once.

        The returned iterator frees their table entries in steps.
        """
        self._kernel.settings.inherited_generation = 0
        return self._free_inherited()

    def _free_inherited(self) -> Iterator[None]:
        while self.inherited:
            self._flows.delete(self.inherited.pop())
            yield
        self._actions.forget_inherited()
        self._kernel.inherited_ports = set()

    def add_port(self, port: BridgePort) -> None:
        """Register a tunnel port. Other ports got their datapath number when their device was opened."""
        if port.tunnel is not None:
            self._tunnels.add(port)

    def remove_port(self, port: BridgePort) -> None:
        if port.tunnel is not None:
            self._tunnels.remove(port)

    def count_ports(self) -> None:
        """Update the port counters from the megaflows.

        If many are in use, some keep their values from the last `dump`.
        """
        for flows in islice(self._flows.perhaps_used(), _BLOCKS_AT_ONCE):
            self._collect_flows(flows)

    def count_too_long(self, ports: Iterable[BridgePort]) -> None:
        """Subtract the frames that exceeded the ports' MTUs from their transmit counters."""
        self.count_ports()
        for port in ports:
            number = self._kernel.numbers.get(port.name, 0)
            counters = self._kernel.ports[number]
            packets = counters.too_long.take()
            octets = counters.too_long_octets.take()
            port.tx_packets = max(port.tx_packets - packets, 0)
            port.tx_bytes = max(port.tx_bytes - octets, 0)
            port.tx_dropped += packets

    def put(self, megaflow: Megaflow, packet: DpPacket) -> None:
        """Install a megaflow for a missed packet. If that is impossible, its packets keep taking the slow path."""
        if packet.frame:
            _count_received(megaflow, 1, len(packet.frame))

        handle: _Handle = packet.handle
        if handle.lacks_headers:
            megaflow.slow_reason = "match"
            return

        key = handle.key
        recirc_id = megaflow.point.recirc_id
        if packet.recirc_id != recirc_id or not packet.frame:
            key = keys.RECIRC_ID.replaced(key, recirc_id)

        eth_type = keys.ETH_TYPE.read(key)
        installed = self._installed.get(megaflow)
        if installed is None:
            installed = self._installed[megaflow] = _Installed(megaflow, eth_type)

        mask = keys.mask_of(megaflow.mask, eth_type, not recirc_id, packet.tunnel is not None)
        try:
            handle.first_action = self._install(installed, key, mask).first
            handle.actions = megaflow.metered_actions()
            megaflow.slow_reason = ""
        except FullError:
            self._note_full_table()
            megaflow.slow_reason = "limit"
        except UnsupportedError:
            megaflow.slow_reason = "action"

    def _install(self, installed: _Installed, key: bytes, widest: KeyMask) -> Actions:
        """Add a kernel flow with the widest mask that fits, and return its actions.

        Raises `FullError` if a table has no room. No mask fits only if a previous process's masks fill the list.
        """
        actions = self._add_flow(installed, key, widest, reserve=RESERVED_MASKS, widest=widest)
        if actions is None:
            whole_fields = keys.whole_fields(widest, installed.eth_type)
            actions = self._add_flow(installed, key, whole_fields, reserve=1, widest=widest)
        if actions is None:
            actions = self._add_flow(installed, key, keys.EXACT, reserve=0, widest=widest)
        if actions is None:
            raise FullError
        return actions

    def _add_flow(
        self, installed: _Installed, key: bytes, mask: KeyMask, *, reserve: int, widest: KeyMask
    ) -> Actions | None:
        """Add a kernel flow, unless it exists, and return its actions.

        Returns None if the mask would leave fewer than `reserve` entries free in its mask list.
        """
        values = mask.apply(key)
        flow_key = (mask.stored, values)
        if installed.flows and flow_key in installed.flows:
            _, actions = installed.flows[flow_key]
            return actions

        actions = self._place_actions(installed.megaflow.metered_actions(), installed.eth_type)
        try:
            flow = self._flows.put(mask, values, actions.first, reserve)
        except MasksFullError:
            return None

        installed.flows[flow_key] = (flow, actions)
        self._owners[flow] = installed
        actions.users += 1
        if mask.stored != widest.stored:
            self._add_narrowed(flow, installed, flow_key)
        return actions

    def _note_full_table(self) -> None:
        """Count a flow or an action list without room, and log it from time to time."""
        if self.wanted_sizes() is None:
            TABLE_FULL.count += 1
            level = logging.WARNING
            text = (
                "a table of the eBPF datapath is full, so more packets take the slow path; "
                "a higher other_config:flow-limit enlarges it"
            )
        else:
            GROWING.count += 1
            level = logging.INFO
            text = "a table of the eBPF datapath is full, so more packets take the slow path until it has grown"
        now = time.monotonic()
        if now >= self._quiet_until.get(text, now):
            self._quiet_until[text] = now + LOG_INTERVAL_S
            log.log(level, text)

    def _add_narrowed(self, flow: KernelFlow, installed: _Installed, flow_key: MaskedKey) -> None:
        """Record a narrowed flow, and delete the oldest one if there are too many."""
        if not NARROWED.count:
            log.info(
                "the eBPF datapath has too many masks, so some megaflows are cached for single addresses or connections"
            )
        NARROWED.count += 1
        self._narrowed[flow] = installed, flow_key
        if len(self._narrowed) > MAX_NARROWED:
            owner, oldest = next(iter(self._narrowed.values()))
            self._delete_flow(owner, oldest)

    def _delete_flow(self, installed: _Installed, flow_key: MaskedKey) -> None:
        flow, actions = installed.flows.pop(flow_key)
        self._flows.delete(flow)
        self._narrowed.pop(flow, None)
        del self._owners[flow]
        actions.users -= 1
        self._collect_flow(installed, flow)

    def _place_actions(self, actions: Sequence[DpAction], eth_type: int) -> Actions:
        return self._actions.place(encode(actions, eth_type, self._kernel.numbers))

    def modify(self, changes: Sequence[tuple[Megaflow, Megaflow]]) -> Iterable[Usage]:
        """Give the kernel flows of each old megaflow to its replacement, or delete them if that is impossible."""
        usages = []
        for old, new in changes:
            installed = self._installed.get(old)
            if installed is None or new.is_slow:
                continue
            usage = self._collect_usage(installed)
            if usage.packets:
                usages.append(usage)
            try:
                self._replace_actions(installed, new.metered_actions())
            except FullError, UnsupportedError:
                continue
            self._installed[new] = self._installed.pop(old)
            installed.megaflow = new

        # An old megaflow is still installed only if it could not be modified.
        usages.extend(self.delete([old for old, _ in changes]))
        return usages

    def _replace_actions(self, installed: _Installed, actions: Sequence[DpAction]) -> None:
        for flow_key, (flow, old) in installed.flows.items():
            new = self._place_actions(actions, installed.eth_type)
            if new is old:
                continue
            self._flows.set_actions(flow, new.first)
            installed.flows[flow_key] = flow, new
            old.users -= 1
            new.users += 1

    def delete(self, megaflows: Sequence[Megaflow]) -> Iterable[Usage]:
        usages = []
        for megaflow in megaflows:
            installed = self._installed.pop(megaflow, None)
            if installed is not None:
                for flow_key in list(installed.flows):
                    self._delete_flow(installed, flow_key)
                usages.append(self._collect_usage(installed))
        return [usage for usage in usages if usage.packets]

    def dump(self, now: float) -> Iterator[Usage | None]:
        """Yield the usage of the megaflows with new hits, and None wherever the caller may pause."""
        self._actions.count_meters()
        for flows in self._flows.perhaps_used():
            self._collect_flows(flows)
            yield None
        for installed in drain(list(self._unreported)):
            yield self._take_unreported(installed) if installed in self._unreported else None

    def _collect_flows(self, flows: list[KernelFlow]) -> None:
        for flow in flows:
            installed = self._owners.get(flow)
            if installed is not None:
                self._collect_flow(installed, flow)

    def _collect_flow(self, installed: _Installed, flow: KernelFlow) -> None:
        """Add a kernel flow's new hits to the unreported usage of its megaflow, and to the port counters."""
        packets, octets, used = self._flows.take_usage(flow)
        if packets:
            installed.packets += packets
            installed.octets += octets
            installed.used = max(installed.used, used)
            self._unreported[installed] = None
            _count_received(installed.megaflow, packets, octets)
            _count_sent(installed.megaflow.actions, packets, octets)

    def _collect_usage(self, installed: _Installed) -> Usage:
        for flow, _ in installed.flows.values():
            self._collect_flow(installed, flow)
        return self._take_unreported(installed)

    def _take_unreported(self, installed: _Installed) -> Usage:
        """Return a megaflow's unreported usage, and reset it."""
        self._unreported.pop(installed, None)
        usage = Usage(installed.megaflow, installed.packets, installed.octets, installed.used)
        installed.packets = installed.octets = 0
        return usage

    def execute(self, packet: DpPacket, actions: Sequence[DpAction], now: float) -> bool:
        """Inject a packet with its actions. Returns False if the caller must execute the actions one by one."""
        frame = packet.frame
        handle: _Handle = packet.handle or _Handle(b"", 0)
        if len(actions) == 1:
            action = actions[0]
            if isinstance(action, (Output, TunnelOutput)) and action.max_len:
                # Truncate here, so that the kernel needs only a plain output.
                frame = frame[: action.max_len]
                actions = (action._replace(max_len=0),)

        try:
            if handle.actions is actions:
                first_action = handle.first_action
                key = handle.key
            else:
                steps = encode(actions, packet.flow[slot.ETH_TYPE], self._kernel.numbers)
                first_action = self._place_for_packet(steps).first
                key = self._key_for(handle, packet.flow)
        except UnsupportedError:
            return False
        except FullError:
            # ovs-vswitchd now executes the actions one by one. If there is only one, waiting upcalls hold all reserved
            # slots.
            if len(actions) == 1 and not isinstance(actions[0], (Clone, Controller, Meter)):
                REFUSED.count += 1
                return True
            return False

        _count_sent(actions, 1, len(frame))
        if first_action and not self._upcalls.execute(frame, key, first_action, handle.mru):
            REFUSED.count += 1
        return True

    def _place_for_packet(self, steps: Step | None) -> Actions:
        """Write the actions of one packet to the kernel; if the table is full, to its reserved slots."""
        try:
            return self._actions.place(steps)
        except FullError:
            self._note_full_table()
        return self._actions.place_once(steps, self._upcalls.awaited_actions)

    def _key_for(self, handle: _Handle, flow: PacketFields) -> bytes:
        """The key of a packet that ovs-vswitchd has made or may have changed."""
        key = int.from_bytes(handle.key) & _FROM_THE_KERNEL
        key |= self._generation << keys.GENERATION.shift
        key |= keys.metadata_of(flow)
        return keys.stored(key)

    def take(self, upcall: Upcall, now: float) -> list[DpPacket]:
        """Convert an upcall to packets for the slow path.

        There are none if the upcall only asks ovs-vswitchd to execute an action. While `upcall.has_more`, the next call
        continues with further segments.
        """
        upcall.has_more = False
        key = upcall.key
        step = self._actions.steps.get(upcall.action) if upcall.action else None
        port = self._kernel.names.get(upcall.port)
        # After `REST_S`, the slot of the upcall's action may belong to another action.
        is_stale = upcall.action and (step is None or time.monotonic_ns() - upcall.sent_ns > REST_S * 1e9)
        if is_stale or not upcall.frame or port is None or keys.GENERATION.read(key) != self._generation:
            STALE.count += 1
            return []
        if upcall.reason == Reason.UPCALL_OFFLOAD:
            # The eBPF program parses the finished frames, and begins their first pass.
            for frame in upcall.next_frames():
                self._upcalls.execute(frame, key, 0)
            return []
        if _has_misplaced_segmentation(upcall):
            MISPLACED.count += 1
            return []
        if upcall.reason not in _FOR_THE_SLOW_PATH:
            self._execute_for_kernel(upcall, step, now)
            return []

        return [self._packet(upcall, frame, port, step) for frame in _frames_of(upcall, step)]

    def _packet(self, upcall: Upcall, frame: bytes, port: str, step: Step | None) -> DpPacket:
        """A frame of an upcall, with the fields of its key."""
        key = upcall.key
        flow = keys.flow_of(key)
        handle = _Handle(key, upcall.mru)
        if _differs_from_frame(flow):
            parsed = self._parse(frame, key)
            frame = parsed.frame
            handle.lacks_headers = any(flow[at] != parsed.flow[at] for at in (slot.ETH_TYPE, *TAGS))
            flow[slot.ETH_SRC : slot.REG0] = parsed.flow[slot.ETH_SRC : slot.REG0]
        packet = DpPacket(frame, flow, port, keys.tunnel_of(key))
        packet.recirc_id = keys.RECIRC_ID.read(key)
        packet.userdata = 0 if step is None else step.number
        packet.handle = handle
        return packet

    def _execute_for_kernel(self, upcall: Upcall, step: Step | None, now: float) -> None:
        """Execute an action that the eBPF program cannot execute for this packet."""
        subject = None if step is None else step.subject
        if upcall.reason == Reason.UPCALL_TAP and isinstance(subject, Output):
            self._ports.write(subject.port.name, upcall.frame, upcall.offload)
        elif upcall.reason == Reason.UPCALL_FRAGMENT:
            self._upcalls.execute(upcall.frame, upcall.key, upcall.action, upcall.mru)
        elif upcall.reason == Reason.UPCALL_TUNNEL and isinstance(subject, TunnelOutput):
            self._tunnels.send(subject, _frames_of(upcall, step), now)
        else:
            for frame in _frames_of(upcall, step):
                self._send_back(self._parse(frame, upcall.key), upcall)

    def _parse(self, frame: bytes, key: bytes) -> Packet:
        """Parse the frame of an upcall, and rewrite its SCTP ports from the key, because the eBPF program cannot."""
        vlan_limit = 2 if _INNER_TAG.read(key) else self._kernel.settings.vlan_limit
        packet = Packet(frame, vlan_limit=vlan_limit)
        flow = packet.flow
        if flow[slot.NW_PROTO] == SCTP and packet.layers.l4 >= 0:
            fields = keys.fields_for(flow[slot.ETH_TYPE])
            flow[slot.TP_SRC] = fields[slot.TP_SRC].read(key)
            flow[slot.TP_DST] = fields[slot.TP_DST].read(key)
        return packet

    def _send_back(self, packet: Packet, upcall: Upcall) -> None:
        """Send a packet to its output port; a reassembled packet is fragmented again."""
        frames: Iterable[bytes]
        if upcall.mru and packet.layers.l4 >= 0:
            frames = fragment(packet, upcall.mru, secrets.randbits(32))
        else:
            frames = [packet.frame]
        for frame in frames:
            self._upcalls.execute(frame, upcall.key, upcall.action, is_single=True)

    def _sizes(self) -> TableSizes:
        return TableSizes(self._flows.slots, self._actions.slots)

    def is_crowded(self) -> bool:
        return self._flows.is_crowded() or self._actions.is_crowded()

    def wanted_sizes(self) -> TableSizes | None:
        """The sizes to which the tables should grow now; None if each has room, or has reached its maximum."""
        flows = self._flows.slots
        if self._flows.is_crowded():
            flows = _next_size(flows, self.max_sizes.flows)
        actions = self._actions.slots
        if self._actions.is_crowded():
            actions = _next_size(actions, self.max_sizes.actions)
        if flows == self._flows.slots and actions == self._actions.slots:
            return None
        return TableSizes(flows, actions)

    def fill_new_maps(self) -> Iterator[None]:
        """Copy the actions and flows to the maps of `Kernel.load_with_new_flow_maps`, in steps."""
        self._actions.add_map(self._kernel.maps)
        yield from self._flows.add_maps(self._kernel.maps)

    def drop_old_maps(self) -> Iterator[None]:
        """End the growth of the tables, in steps, after `Kernel.use_program`."""
        self._actions.drop_old_map()
        yield from self._flows.drop_old_maps()

    def tidy(self) -> None:
        """Free unused actions, and sort the masks by their hits."""
        self._actions.tidy()
        self._actions.reclaim_spare_slots(self._upcalls.awaited_actions)
        self._actions.reserve_spare_slots()
        self._flows.sort_masks()


def _differs_from_frame(flow: PacketFields) -> bool:
    """Whether the frame of an upcall may have other headers than these fields of its key.

    The eBPF program cannot write SCTP ports to a frame. Nor does it parse the next VLAN tag after it has removed one.
    """
    return flow[slot.NW_PROTO] == SCTP or flow[slot.ETH_TYPE] in (ETH_VLAN, ETH_QINQ)


def _frames_of(upcall: Upcall, step: Step | None) -> list[bytes]:
    """The next segments of an upcall's frame. A controller's meter that counts packets admits only the first."""
    is_counted = step is not None and isinstance(step.subject, MeterState) and step.subject.flags & MeterFlag.PKTPS
    return upcall.next_frames(only_first=bool(is_counted))


def _has_misplaced_segmentation(upcall: Upcall) -> bool:
    """Whether the sender has declared a transport header in another place than the key's.

    The eBPF program cannot see that, and only newer kernels drop such a frame.
    """
    offload = upcall.offload
    if offload is None or not offload.kind:
        return False
    packet = Packet(upcall.frame, vlan_limit=2)
    return not may_stay_pending(offload, upcall.frame, packet.flow, packet.layers)


def _next_size(slots: int, limit: int) -> int:
    """The next size of a crowded table. It never shrinks, even if the limit has become lower."""
    return max(slots, min(GROWTH * slots, limit))


def _count_received(megaflow: Megaflow, packets: int, octets: int) -> None:
    """Count packets at their input port, unless they were counted before a recirculation."""
    port = megaflow.point.origin
    if port is not None and not megaflow.point.recirc_id:
        port.rx_packets += packets
        port.rx_bytes += octets


def _count_sent(actions: Sequence[DpAction], packets: int, octets: int) -> None:
    for action in actions:
        if type(action) is Output or type(action) is TunnelOutput:
            action.port.tx_packets += packets
            action.port.tx_bytes += octets
        elif type(action) is Clone:
            _count_sent(action.actions, packets, octets)
