"""The core of ovs-vswitchd as a state machine without I/O (`Machine`), configured by a database and controlled by
OpenFlow sessions.

`Switch.receive` takes an interface's name with a frame (bytes, or `OffloadedFrame`), an upcall (`DpPacket`) or a device
event. The name is None for a tunnel datagram, a tunnel's upcall, or a packet that the kernel refused to send.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from pyovn.core.budget import finish
from pyovn.core.failure import log_skipped
from pyovn.core.machine import NEVER
from pyovn.openflow.channel import Channel, LocalChannel, channel_pair
from pyovn.openflow.versions import VERSION_NAMES, VERSIONS
from pyovn.ovsdb.client.missing_columns import MissingColumns
from pyovn.ovsdb.store import Pending, Store
from pyovn.schemas.vswitch import OpenvSwitch
from pyovn.vswitch.config import addresses, bridges, collectors, ct_zones, fail_open, interfaces, link_protocols
from pyovn.vswitch.config.applied import AppliedConfig
from pyovn.vswitch.config.report import recount, report
from pyovn.vswitch.config.wanted import wanted_datapath
from pyovn.vswitch.datapath import revalidator, rounds
from pyovn.vswitch.datapath.counters import settle
from pyovn.vswitch.datapath.interface import Datapath
from pyovn.vswitch.datapath.packet import DpPacket
from pyovn.vswitch.datapath.python.forward import receive_alike, receive_datagram, receive_frame, receive_outgoing
from pyovn.vswitch.datapath.python.provider import UserspaceDatapath
from pyovn.vswitch.datapath.python.unsent import take_back
from pyovn.vswitch.datapath.upcalls import handle_upcall, send_own
from pyovn.vswitch.effects import (
    Datagram,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DevicesChanged,
    DeviceSet,
    DeviceShaped,
    Effect,
    Examined,
    HostExamined,
    HostSettled,
    OffloadedFrame,
    Outgoing,
    SetDevice,
    Unsent,
    UseDatapath,
)
from pyovn.vswitch.model import bonds, mac_learning
from pyovn.vswitch.model.bonds import Bond
from pyovn.vswitch.model.bridge import Bridge, mac_of, ports_of
from pyovn.vswitch.model.changes import BOND_CHANGED, MAC_LEARNED, invalidate
from pyovn.vswitch.model.ofproto import Ofproto, groups_changed, has_few_megaflows
from pyovn.vswitch.sessions import dispatch as agents
from pyovn.vswitch.sessions.notices import follow_listeners, send_packet_ins
from pyovn.vswitch.sessions.session import Agent, Session
from pyovn.vswitch.tables.lifetimes import expire_rules

COUNTERS_INTERVAL_S = 5.0
"""The interval at which changed interface counters are written to the database."""
REPORT_PAUSE_S = 0.5
"""The time between status updates to the database while many ports are being configured, and after a failed
transaction.
"""
EXPIRY_PAUSE_S = 0.5
"""The minimum time between two revalidator rounds that are requested to check flow timeouts."""

_PACKETS = bytes, bytearray, DpPacket, OffloadedFrame, Outgoing, Datagram, Unsent


class Switch:
    """All bridges of one ovs-vswitchd, as a state machine."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.ofproto = Ofproto()
        self.userspace = self.ofproto.datapath = UserspaceDatapath(self.ofproto)
        """The Python datapath, which is used until `use_datapath` selects another."""
        self.agent = Agent(self.ofproto)
        self.applied = AppliedConfig(self.ofproto, self.agent)
        self._silence = fail_open.Silence()
        self.has_output = False
        """Whether there is output for a controller or the database; reset by the caller that delivers it."""
        self.leads = False
        """Whether this ovs-vswitchd holds the database's lock and the host's devices, and so applies the
        configuration.
        """
        self.may_lead = True
        """False while the ovs-vswitchd that had the database's lock before still uses the host's devices."""
        self.is_host_busy: Callable[[], bool] = bool
        """Whether the host has yet to carry out a request about devices. A host that does so in the background sets
        this.
        """
        self.packet_ins = 0
        """The number of packet-ins that received packets have caused."""
        self._missing_columns = MissingColumns()
        self._pending: Pending | None = None
        self._news = True
        self._wanted_datapath = UseDatapath("")
        self._counters_at = 0.0
        self._has_counted = False
        self._pause_ends = 0.0
        self._is_refused = False
        self._macs_at = NEVER
        self._expiry_round = 0
        """The number of the revalidator round whose counters are needed before flows can expire."""

    def receive(self, port: str | None, data: Any, now: float) -> None:
        """Receive a frame, a datagram, or a device event (see `effects.py`)."""
        if self.ofproto.awaits_flows and isinstance(data, _PACKETS):
            return
        try:
            if type(data) is OffloadedFrame:
                assert port is not None
                receive_frame(self.userspace, port, data.frame, now, data.offload)
            elif isinstance(data, DpPacket):
                handle_upcall(self.ofproto, data, now)
            elif isinstance(data, (bytes, bytearray)):
                assert port is not None
                receive_frame(self.userspace, port, bytes(data), now)
            elif isinstance(data, Outgoing):
                assert port is not None
                receive_outgoing(self.userspace, port, data.frame, now)
            elif isinstance(data, Datagram):
                receive_datagram(self.userspace, data, now)
            elif isinstance(data, Unsent):
                take_back(self.userspace, data, now)
            else:
                self._device_event(port or "", data, now)
        except Exception as error:
            if not isinstance(data, _PACKETS):
                raise
            self._lose_packet(port, error)
        if self.ofproto.packet_ins:
            self.packet_ins += len(self.ofproto.packet_ins)
            send_packet_ins(self.agent, port)

    def receive_alike(self, port: str, frames: Sequence[bytes | OffloadedFrame], now: float) -> int:
        """Forward in one batch the leading frames that can be processed together, and return their number."""
        try:
            return len(frames) if self.ofproto.awaits_flows else receive_alike(self.userspace, port, frames, now)
        except Exception as error:
            self._lose_packet(port, error)
            return 1

    def _lose_packet(self, port: str | None, error: Exception) -> None:
        """Log an exception raised while processing a packet, and count that packet as a receive error, so that one
        packet cannot stop ovs-vswitchd.
        """
        self.userspace.trail = None
        log_skipped(f"a packet from {port or 'a tunnel'}", error)
        if port in self.ofproto.by_device:
            self.ofproto.by_device[port][1].rx_errors += 1

    def _device_event(self, interface: str, data: object, now: float) -> None:
        if isinstance(data, Examined):
            interfaces.was_examined(self.applied, interface, data)
            return
        self._news = True
        if isinstance(data, DeviceOpened):
            interfaces.opened(self.applied, interface, data, now)
        elif isinstance(data, DeviceFailed):
            interfaces.failed(self.applied, interface, data.reason)
        elif isinstance(data, DeviceSet):
            interfaces.was_set(self.applied, interface, data.error)
        elif isinstance(data, DeviceShaped):
            interfaces.was_shaped(self.applied, interface, data.error)
        elif isinstance(data, HostExamined) and self.applied.host_statistics is not None:
            self.applied.host_statistics = data.statistics
        elif isinstance(data, DevicesChanged):
            interfaces.try_again(self.applied, data.still_absent)
        elif isinstance(data, DeviceChanged):
            interfaces.changed(self.applied, interface, data, now)
        elif not isinstance(data, HostExamined | HostSettled):
            raise AssertionError(f"{data!r} is neither a packet nor a device event")

    def tick(self, now: float) -> None:
        """Apply database changes, serve sessions, and run timers."""
        if self.agent.request is None:
            self._follow_database(now)
            fail_open.tick(self._silence, self.applied, now)
        addresses.follow(self.applied)
        self._expire(now)
        if not self.ofproto.awaits_flows:
            self._run_protocols(now)
        if agents.serve(self.agent, now):
            self.has_output = True
        if self.agent.has_news:
            self.agent.has_news = False
            self._news = True
        revalidator.advance(self.ofproto)
        self.userspace.tick(now)
        if self.ofproto.packet_ins:
            send_packet_ins(self.agent)
            self.has_output = True
        self._report(now)

    def _run_protocols(self, now: float) -> None:
        """Run the timers of BFD, LACP, spanning trees and bonds."""
        if self.ofproto.liveness.looks_for_data(now):
            self._count(now)
        link_protocols.tick(self.applied, now)
        bonds.tick(self.ofproto.bonds, self._bond_changed, partial(send_own, self.ofproto, now), now)

    def _follow_database(self, now: float) -> None:
        """Apply configuration changes.

        While another ovs-vswitchd has the database's lock, run no bridges. A lost database connection changes nothing.
        """
        if not self.store.synced:
            return
        applied = self.applied
        applied.now = now
        bridges.take_changes(applied, self.store)
        if applied.steps is None and self.store.connected and self.leads != (self.store.has_lock and self.may_lead):
            self.leads = not self.leads
            applied.is_outdated = True
        if applied.steps is None and applied.is_outdated:
            self._begin_to_configure()
            self._pause_ends = self._pause_ends if self._is_refused else now + REPORT_PAUSE_S
        if applied.steps is not None:
            bridges.go_on(applied)
            self._news = True

    def _begin_to_configure(self) -> None:
        wanted = wanted_datapath(self.store) if self.leads else UseDatapath("")
        if self._wanted_datapath != wanted:
            self._wanted_datapath = wanted
            self.ofproto.effects.append(wanted)
        for top in self.store.rows(OpenvSwitch).values():
            bridges.apply_settings(self.applied, top.other_config)
        bridges.begin(self.applied, self.store, leads=self.leads)
        if self.leads:
            ct_zones.configure(self.applied, self.store)
            collectors.configure(self.ofproto, self.store, self.applied.now)

    def use_datapath(self, datapath: Datapath) -> None:
        """Change to another datapath, whose provider has already opened the ports' devices.

        OpenFlow flows are kept, but megaflows and connections are not.
        """
        ofproto = self.ofproto
        finish(revalidator.forget_points(ofproto))
        revalidator.revalidate(ofproto)
        ofproto.rounds.steps = ofproto.rounds.new_megaflows = None
        interfaces.move_ports(self.applied, datapath)
        self.applied.ct_limits = {}
        self.applied.ct_timeouts = None
        if self.leads:
            ct_zones.configure(self.applied, self.store)
        self._news = True

    def versions(self, bridge: str) -> tuple[int, ...]:
        """The OpenFlow versions that a bridge offers to new sessions (`Bridge.protocols`); all by default."""
        state = self.applied.bridges.get(bridge)
        asked = state.wanted.row.protocols if state is not None else ()
        return tuple(version for version in VERSIONS if VERSION_NAMES[version] in asked) or VERSIONS

    @property
    def is_settled(self) -> bool:
        """Whether the configuration is applied as far as possible, and reported to the database."""
        is_reported = not self._has_report and (self._pending is None or self._pending.done)
        return self.leads and self.applied.settled and is_reported and not self.is_host_busy()

    def due(self) -> float:
        """The next deadline of flows, connections, addresses, link protocols, controllers or counters."""
        ofproto = self.ofproto
        is_sweeping = ofproto.changes.revalidated != ofproto.changes.version
        if (
            self.agent.is_behind
            or is_sweeping
            or self.applied.steps
            or (self.applied.is_outdated and self.store.synced)
        ):
            return 0.0
        protocols = () if ofproto.awaits_flows else (ofproto.bonds.at, link_protocols.due(self.applied))
        parts = (self.userspace.due(), ofproto.rounds.at, *protocols)
        rules_at = ofproto.rules_at if ofproto.rounds.counted >= self._expiry_round else NEVER
        exports = [each.due() for each in ofproto.exporters.values()] + [each.due() for each in ofproto.agents.values()]
        return min(rules_at, self._macs_at, self._silence.at, self._counters_at, self._report_due(), *parts, *exports)

    def _bond_changed(self, bond: Bond) -> None:
        """Revalidate the bridge's megaflows and update the database, after a bond has moved traffic between its
        members.
        """
        invalidate(self.ofproto.changes, ports_of(self.ofproto.bridges[bond.bridge]), BOND_CHANGED)
        self._news = True

    def take(self) -> list[Effect]:
        """Return and clear the pending effects: packets to send, and devices and sockets to open or close."""
        effects, self.ofproto.effects = self.ofproto.effects, []
        return effects  # type: ignore[return-value]

    def attach(self, bridge: str, channel: Channel, *, service: bool = True, target: str = "") -> Session:
        """Connect a controller to a bridge; a `service` connection gets no asynchronous messages."""
        session = Session(channel, bridge, service, target=target)
        self.agent.sessions.append(session)
        self._news = True
        return session

    def detach(self, session: Session) -> None:
        """Remove a closed session. Its flows stay, and the requests that have already arrived are still executed."""
        if session in self.agent.sessions:
            self.agent.sessions.remove(session)
            session.is_blocked = None
            session.withheld.clear()
            if session.waiting:
                self.agent.ended.append(session)
            follow_listeners(self.agent)
        self._news = True

    def open_channel(self, bridge: str) -> LocalChannel:
        """Open an in-process OpenFlow session with a bridge, and return the controller's end."""
        ours, theirs = channel_pair()
        self.attach(bridge, ours)
        return theirs

    def _expire(self, now: float) -> None:
        rounds.tick(self.ofproto, now)
        if now >= self.ofproto.rules_at and self.agent.request is None:
            self._expire_rules(now)
        self._expire_samples(now)
        self._macs_at = NEVER
        for bridge in self.ofproto.bridges.values():
            for gone_key in mac_learning.expire(bridge.macs, now):
                invalidate(self.ofproto.changes, mac_of(bridge, *gone_key), MAC_LEARNED)
            self._macs_at = min(self._macs_at, mac_learning.next_expiry(bridge.macs))
            if bridge.snooping is not None:
                groups_changed(self.ofproto, bridge, bridge.snooping.expire(now))
                self._macs_at = min(self._macs_at, bridge.snooping.due())

    def _expire_rules(self, now: float) -> None:
        """Expire flows.

        Timeouts depend on the datapath's counters, so with many megaflows, flows expire after the next round.
        """
        ofproto = self.ofproto
        if has_few_megaflows(ofproto):
            rounds.refresh(ofproto, now)
            self.agent.start(expire_rules(ofproto, now))
        elif ofproto.rounds.counted_at >= ofproto.rules_at:
            self.agent.start(expire_rules(ofproto, ofproto.rounds.counted_at))
        elif ofproto.rounds.counted >= self._expiry_round:
            self._expiry_round = rounds.request(ofproto, now, pause_s=EXPIRY_PAUSE_S)

    def _expire_samples(self, now: float) -> None:
        ofproto = self.ofproto
        observers = self.ofproto.observers
        for exporter in ofproto.exporters.values():
            ofproto.effects += exporter.expire(now)
        for name, agent in ofproto.agents.items():
            if agent.needs_counters(now):
                self._count(now)
            bridge = ofproto.bridges.get(name) or Bridge(name, "")
            ofproto.effects += agent.tick(bridge.ports.values(), bridge.datapath_id, now)
        for name in [name for name, observer in observers.by_name.items() if now >= observer.expires]:
            observers.forget(name, ofproto.changes)

    def _count(self, now: float) -> None:
        """Update the counters of ports and mirrors from the megaflow counters of the last revalidator round."""
        settle(self.ofproto)
        self.ofproto.datapath.count_ports()

    @property
    def _has_report(self) -> bool:
        return bool(self._news or self.applied.unreported or self.ofproto.liveness.news)

    def _report_due(self) -> float:
        """The time of the next status update to the database.

        No update is due while a transaction is pending, because the local replica is outdated then.
        """
        if not (self._has_report and self.leads and self.store.connected) or (
            self._pending is not None and not self._pending.done
        ):
            return NEVER
        return self._pause_ends if self._is_refused or self.applied.steps or self.is_host_busy() else 0.0

    def _report(self, now: float) -> None:
        """Write changed status columns and counters to the database, if a report is due."""
        applied = self.applied
        if now >= self._counters_at:
            self._counters_at = now + COUNTERS_INTERVAL_S
            self._has_counted = True
            self._news = True
            self._count(now)
            recount(applied, now)
        if self._pending is not None and self._pending.done:
            self._is_refused = self._pending.error is not None
            self._pending = None
            if self._is_refused:
                self._news = True
                applied.unreported |= {name: None for state in applied.bridges.values() for name in state.ports}
        interfaces.fit_mtu(applied)
        # Wait for pending device changes, so that `cur_cfg` does not advance before the devices have the configuration.
        if now < self._report_due() or any(type(effect) is SetDevice for effect in self.ofproto.effects):
            return
        applied.unreported |= self.ofproto.liveness.news
        self.ofproto.liveness.news.clear()
        operations = report(applied, self.store, counters=self._has_counted, is_in_force=not self.is_host_busy())
        operations = self._missing_columns.leave_out(operations, self.store.schema)
        self._news = self._has_counted = self._is_refused = False
        self._pause_ends = now + REPORT_PAUSE_S
        if operations:
            self._pending = self.store.transact(operations)
            self.has_output = True
