"""The OpenFlow session with ovs-vswitchd, which keeps the installed flows equal to the desired ones.

Packets flow while the tables change, so no packet may see half of a change. And the controller must know when a change
is in effect, because only then may it report a port as up, or acknowledge `nb_cfg`.

So changes are sent as *updates*. An update is one atomic bundle of differences, then the flushes of connections that
the old flows admitted, and then a barrier. Updates are numbered, and the barrier's reply confirms one. For example,
after update 6, a load balancer gets a new backend, so that its flow needs group 8 instead of group 5:

    session.want([new_flow], [old_flow])
    session.flush(now)        # a bundle: add group 8, replace the flow, delete group 5; then a barrier
    number = session.mark()   # 7
    session.listen(now)       # after the barrier's reply, session.confirmed is 7

A group or meter is installed with the first flow that uses it, and deleted with the last. Meters are sent outside the
bundle. A large bundle is sent over several iterations of the event loop, so that packets are answered in between.
While the switch is behind, changes collect for one update. So a flood of small ones cannot queue up before a new rule.

A new session first reads the installed flows (`survey.py`). Its first bundle adds the missing ones and deletes the
obsolete ones, so a restart of ovn-controller loses no packets. If they cannot be read, it replaces them all. A bundle
fails as a whole, so if the switch refuses a flow, all flows are sent again without that one.

Invariant: when `confirmed` has reached a number from `mark`, the switch has had all flows that were desired at the last
`flush` before that call, apart from refused ones. The desired flows must not change while `is_busy`.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from enum import Enum, IntEnum
from itertools import chain, islice
from typing import NamedTuple

from pyovn.controller.facts import SwitchFeatures
from pyovn.controller.ofctrl.desired import Content, Desired, content_of, contents_of, take_changed, update
from pyovn.controller.ofctrl.extensions import ExtensionTrial, obeys
from pyovn.controller.ofctrl.survey import Survey
from pyovn.controller.rule import Rule, RuleKey
from pyovn.controller.tables import GENEVE_CLASS, GENEVE_TYPE
from pyovn.core.budget import run_step
from pyovn.core.coverage import counter
from pyovn.core.failure import log_skipped
from pyovn.core.machine import NEVER
from pyovn.core.value import replace
from pyovn.openflow.action import DELETE_LEARNED, Actions, Clone, Controller, Ct, Group, Learn, Meter, WriteActions
from pyovn.openflow.connection import Channel, StreamChannel
from pyovn.openflow.large_groups import MAX_COUNTED_BUCKETS, in_parts
from pyovn.openflow.message import (
    ALL_GROUPS,
    ALL_TABLES,
    AggregateReply,
    AggregateRequest,
    BarrierReply,
    BarrierRequest,
    BundleAdd,
    BundleControl,
    BundleKind,
    CtFlush,
    CtFlushZone,
    Error,
    FlowCommand,
    FlowMod,
    FlowStats,
    FlowStatsReply,
    GroupCommand,
    GroupMod,
    Message,
    MeterCommand,
    MeterMod,
    PacketIn,
    PacketInFormat,
    SetConfig,
    SetPacketInFormat,
    TlvCommand,
    TlvMapping,
    TlvTableMod,
    TlvTableReply,
    TlvTableRequest,
)
from pyovn.packet.address import format_ipv4, format_ipv6

log = logging.getLogger("ofctrl")
packet_log = logging.getLogger("pinctrl")

REPLACED = counter("lflow_run")
"""Counts the updates that sent or compared all flows rather than only the changes."""

ALL_METERS = 0xFFFFFFFF
RETRY_S = 1.0
"""The delay before a bundle that was refused is sent again; it doubles each time."""
RETRY_MAX_S = 32.0
FLOWS_A_TURN = 1000
MAX_UNCONFIRMED = 2
"""The number of updates that may wait for their confirmation."""
OPTION = TlvMapping(GENEVE_CLASS, GENEVE_TYPE, 4, 0)


Difference = tuple[RuleKey, Content | None, Content | None]
"""A flow key, its installed content, and its desired content. There is one for each flow, so it is a plain tuple."""

Bundled = dict[int, Difference | None]
"""The messages of a bundle by transaction id. The value is None for a message that adds no flow."""


class Phase(Enum):
    """The state of the session."""

    DOWN = "down"
    OPTIONS = "waiting for the table of tunnel options"
    READY = "ready for the initial flows"
    SURVEY = "reading the installed flows"
    SYNCED = "synchronized"


class Resource(IntEnum):
    """The kinds of numbered objects that flows refer to."""

    GROUP = 0
    METER = 1


class _Probe(NamedTuple):
    xid: int
    sent_at: float


class OpenFlowSession:
    """The client side of the integration bridge's OpenFlow session.

    `group` and `meter` return the message that defines the group or meter with a given id.
    """

    def __init__(self, channel: Channel, group: Callable[[int], GroupMod], meter: Callable[[int], MeterMod]) -> None:
        self.channel = channel
        self.desired = Desired()
        self.packets: list[PacketIn] = []
        self.counts: list[FlowStats] = []
        self.largest_group: Callable[[], int] = int
        """Returns the number of buckets in the largest wanted group."""
        self.phase = Phase.DOWN
        self.confirmed = 0
        """The number of the last flow update that ovs-vswitchd has confirmed."""

        self.stale: dict[int, int | None] = {}
        """Maps each conntrack zone to flush to the number of the update that flushes it, or to None if that update has
        not been sent.
        """
        self.ended: dict[CtFlush, None] = {}
        """Connections to flush with the next update."""
        self._unconfirmed_flushes: dict[CtFlush, int] = {}
        """The flush requests that ovs-vswitchd has not confirmed yet, each with the number of its update."""
        self._outdated: list[FlowStats] = []
        self._unused: list[tuple[Resource, int]] = []
        """The groups and meters that no installed flow uses any more."""

        self.sent = 0
        """The number of messages sent."""
        self.events = 0
        """The number of messages received other than packet-ins, and of requests to send the flows again."""
        self.responded_at = -NEVER
        """ovs-vswitchd has answered a `probe` that was sent at this time."""
        self._probe: _Probe | None = None
        """The probe that awaits its answer."""
        self._extensions: ExtensionTrial | None = None
        self._replies: dict[int, list[Message]] = {}
        """The replies that wait for `take_replies`, by the transaction id of their request."""

        self._group_mod = group
        self._meter_mod = meter
        self._epoch = 0
        self._update_number = 0
        """The number of the last update that was sent completely."""
        self._promised = 0
        """The highest number from `mark`. That update must be confirmed, even if it turns out to change no flow."""
        self._barriers: dict[int, int] = {}
        """The update that each unanswered barrier confirms, by transaction id."""
        self._unconfirmed: dict[int, Bundled] = {}
        """The bundles that ovs-vswitchd has not confirmed yet, by the number of their update."""
        self._refused: dict[RuleKey, Content | None] = {}
        """The actions and cookie of each flow that ovs-vswitchd has refused, by flow key. The same key with other
        actions is tried again.
        """

        self._group_uses: dict[int, int] = {}
        """The number of flows that use each installed group."""
        self._meter_uses: dict[int, int] = {}
        self._maybe_unused: dict[Resource, set[int]] = {kind: set() for kind in Resource}
        """The groups and the meters that have lost their last flow during this update. A later flow of the same update
        may use them again.
        """
        self._installed_meters: set[int] = set()
        """The ids of the meters that are installed in the bridge."""

        self._bundle_id = 0
        self._sending: Iterator[None] | None = None
        """The remaining steps of the update that is being sent."""
        self._is_replacing = False
        """Whether the update that is being sent contains all flows."""
        self._must_repeat = False
        self._has_flows = False
        """Whether the bridge had flows at the start of the session, and they have not been compared with the desired
        flows yet.
        """
        self._survey: Survey | None = None
        self._skipped = 0
        """The number of messages that the channel had skipped when the survey began."""
        self._retry_at = NEVER
        self._retry_s = RETRY_S

    @property
    def connected(self) -> bool:
        """Whether the session exists and all flows have been sent."""
        return self.phase is Phase.SYNCED and not self._is_replacing

    @property
    def features(self) -> SwitchFeatures | None:
        """The features of the latest session's switch, once it has answered."""
        return self._extensions.result if self._extensions else None

    @property
    def is_pyovn(self) -> bool:
        """Whether the latest session's switch has described itself as pyovn's."""
        return self._extensions is not None and self._extensions.is_pyovn

    @property
    def is_busy(self) -> bool:
        """Whether the wanted flows are being compared or sent, and must not change."""
        return self.is_sending or self.phase is Phase.SURVEY

    @property
    def is_sending(self) -> bool:
        """Whether an update is partly sent, so that `flush` should be called again without waiting."""
        return self._sending is not None

    def want(self, gained: Iterable[Rule], lost: Iterable[Rule]) -> None:
        """Apply changes of the wanted flows."""
        if self.phase is not Phase.SYNCED:
            self.desired.changed = None
        update(self.desired, gained, lost)

    def flush_zones(self, zones: Iterable[int]) -> None:
        """Flush all connections of these zones with the next update."""
        self.stale |= dict.fromkeys(zones)

    def flush_connections(self, connections: Iterable[CtFlush]) -> None:
        """Flush these connections, after the flows that admitted them are removed."""
        new = dict.fromkeys(connections)
        self.ended |= new
        if log.isEnabledFor(logging.DEBUG):
            for flush in new:
                _log_flush(flush)

    def update_meters(self, meters: Iterable[int]) -> None:
        """Update the settings of installed meters."""
        for number in meters:
            if self.phase is Phase.SYNCED and number in self._meter_uses:
                self._put_meter(number)

    def _put_meter(self, number: int) -> None:
        """Add or modify a meter in the bridge, or delete it if the southbound database no longer defines it."""
        message = self._meter_mod(number)
        if not message.bands:
            self._drop_meter(number)
            return
        if number in self._installed_meters:
            message = replace(message, command=MeterCommand.MODIFY)
        self._send_message(message)
        self._installed_meters.add(number)

    def _drop_meter(self, number: int) -> None:
        if number in self._installed_meters:
            self._installed_meters.remove(number)
            self._send_message(MeterMod(MeterCommand.DELETE, number))

    def take_unused_resources(self) -> list[tuple[Resource, int]]:
        """The groups and meters that no flow uses any more, not even one that is refused or hidden by another."""
        if not self._unused:
            return []
        hidden = [rule.actions for rules in self.desired.shared.values() for rule in rules]
        hidden += [content.actions for content in self._refused.values() if content]
        still_used = {resource for actions in hidden for resource in _resources(actions)}
        unused = [resource for resource in self._unused if resource not in still_used]
        self._unused = []
        return unused

    def mark(self) -> int:
        """The number of the flow update that will include all flows wanted now. Call it after `flush`.

        They are installed once `confirmed` reaches this number.
        """
        if self.phase is Phase.SYNCED and not self.is_sending and not self._has_changes():
            return self._update_number
        self._promised = self._update_number + 1
        return self._promised

    def resend_all(self) -> None:
        """Replace all installed flows."""
        if self.phase in (Phase.SYNCED, Phase.SURVEY):
            self.phase = Phase.READY

    def repeat(self) -> None:
        """Send all flows and groups again with the next update.

        The bridge is not cleared, so learned flows and counters stay.
        """
        self._must_repeat = True
        self.events += 1

    def _accepted_flows(self) -> Iterator[tuple[RuleKey, Content]]:
        """The desired flows, without those that ovs-vswitchd has refused."""
        flows = contents_of(self.desired)
        if not self._refused:
            return flows
        return ((key, content) for key, content in flows if self._refused.get(key) != content)

    def abandon(self) -> None:
        """Stop using this session, because it belongs to another bridge than the integration bridge."""
        self.phase = Phase.DOWN
        self._epoch = self.channel.epoch
        self._sending = None

    def _send_message(self, message: Message) -> int:
        """Send a message, and return its transaction id.

        Returns 0 if it cannot be encoded, such as a flow with too many actions.
        """
        self.sent += 1
        try:
            return self.channel.send(message)
        except Exception as error:
            log_skipped(_name_of(message), error)
            return 0

    def _send_messages(self, messages: Sequence[Message]) -> Sequence[int]:
        """Like `_send_message` for each, but as one buffer.

        If that fails, they go one by one, which logs and skips the bad one.
        """
        if isinstance(self.channel, StreamChannel):
            with suppress(Exception):
                xids = self.channel.send_all(messages)
                self.sent += len(xids)
                return xids
        return [self._send_message(message) for message in messages]

    def send(self, message: Message) -> None:
        """Send a message other than a flow change, such as a packet-out."""
        if self.channel.connected and self.phase is not Phase.DOWN:
            self._send_message(message)

    def ask(self, message: Message) -> int:
        """Send a request whose replies and error `take_replies` returns, until `forget_request`. Returns its id."""
        xid = self._send_message(message)
        self._replies[xid] = []
        return xid

    def take_replies(self, xid: int) -> list[Message]:
        replies = self._replies.get(xid)
        if not replies:
            return []
        self._replies[xid] = []
        return replies

    def forget_request(self, xid: int) -> None:
        self._replies.pop(xid, None)

    def probe(self, now: float) -> None:
        """Ask ovs-vswitchd for a sign of life, unless that is already asked.

        A stopped process keeps its connection open.
        """
        if self._probe is None and self.channel.connected and self.phase is not Phase.DOWN:
            xid = self._send_message(BarrierRequest())
            self._probe = _Probe(xid, now)

    def take_packets(self) -> list[PacketIn]:
        """The packet-ins received since the last call."""
        packets, self.packets = self.packets, []
        return packets

    def take_outdated(self) -> list[FlowStats]:
        """The unwanted flows that were found in the bridge at the start of a session, since the last call."""
        outdated, self._outdated = self._outdated, []
        return outdated

    def take_counts(self) -> list[FlowStats]:
        """The flow statistics received since the last call."""
        counts, self.counts = self.counts, []
        return counts

    def due(self) -> float:
        """The time at which a refused bundle is sent again, or NEVER."""
        return self._retry_at

    def listen(self, now: float) -> None:
        """Process OpenFlow messages from ovs-vswitchd."""
        if not self.channel.connected:
            self.phase = Phase.DOWN
            self._epoch = 0
            self._sending = None
        elif self.channel.epoch != self._epoch:
            self._begin_session()
        elif self.phase is Phase.DOWN:
            self.channel.take()  # Discard the messages of an abandoned session.
        for xid, message in self.channel.take():
            if isinstance(message, PacketIn):
                self.packets.append(message)
            else:
                self.events += 1
                self._receive(xid, message, now)

    def flush(self, now: float) -> None:
        """Send the changes, or all flows in a new session or after a refusal.

        A large update is sent one part at a time.
        """
        if self._sending is None:
            self._sending = self._next_update(now)
        if self._sending is not None and not run_step(self._sending):
            self._sending = None
            self._is_replacing = False

    def _next_update(self, now: float) -> Iterator[None] | None:
        """The steps of the next update, or None if there is nothing to send yet."""
        if self.phase is Phase.READY:
            if self._has_flows and self._can_survey():
                self._begin_survey()
            elif self._retry_at == NEVER or now >= self._retry_at:
                return self._replace(None)
        elif self.phase is Phase.SURVEY and self._survey is not None:
            return self._update_after_survey(self._survey)
        elif self.phase is Phase.SYNCED and self._has_changes() and len(self._barriers) < MAX_UNCONFIRMED:
            return self._update()
        return None

    def _has_changes(self) -> bool:
        return bool(self.desired.changed) or self._must_repeat or self._must_confirm()

    def _must_confirm(self) -> bool:
        """Whether the next update needs a barrier even if it changes no flow."""
        return self._promised > self._update_number or self._has_flushes()

    def _has_flushes(self) -> bool:
        """Whether any request to flush connections or a zone has yet to be sent."""
        return bool(self.ended) or None in self.stale.values()

    def _can_survey(self) -> bool:
        """Whether the switch is likely to survive a request for its groups (see `large_groups.py`)."""
        return self.is_pyovn or self.largest_group() <= MAX_COUNTED_BUCKETS

    def _begin_survey(self) -> None:
        self.phase = Phase.SURVEY
        self._has_flows = False
        self._skipped = self.channel.skipped
        self._survey = Survey(self.desired, self._send_message)

    def _update_after_survey(self, survey: Survey) -> Iterator[None] | None:
        """The first update of a session, or None while the installed flows are still being read."""
        if survey.has_failed or self.channel.skipped != self._skipped:
            log.info("cannot read all flows from the switch; replacing them")
            # A survey with unanswered requests stays, to take their replies.
            if not survey.asked:
                self._survey = None
            return self._replace(None)
        if survey.asked:
            return None
        return self._replace(survey)

    def _begin_session(self) -> None:
        self.phase = Phase.OPTIONS
        self._epoch = self.channel.epoch
        self._sending = None
        self._survey = None
        self._has_flows = False
        self._probe = None
        self._replies = {}
        self._barriers = {}
        self._unconfirmed = {}
        self._refused = {}
        self._retry_at = NEVER
        self._retry_s = RETRY_S

        packet_log.info("connected to the switch")
        # Set `miss_send_len` and the packet-in format. Otherwise no packet-ins arrive, or they lack userdata.
        self._send_message(SetConfig(miss_send_len=0xFFFF))
        self._send_message(SetPacketInFormat(PacketInFormat.NXT_PACKET_IN2))
        self._extensions = ExtensionTrial(self._send_message)
        self._send_message(AggregateRequest())
        self._send_message(TlvTableRequest())

    def _receive(self, xid: int, message: Message, now: float) -> None:
        if xid in self._replies:
            self._replies[xid].append(message)
        elif self._probe is not None and xid == self._probe.xid:
            self.responded_at = self._probe.sent_at
            self._probe = None
        elif self._extensions is not None and self._extensions.awaits(xid):
            self._extensions.receive(xid, message)
        elif self._survey is not None and xid in self._survey.asked:
            self._survey.receive(xid, message)
            if self.phase is not Phase.SURVEY and not self._survey.asked:
                self._survey = None
        elif isinstance(message, AggregateReply):
            self._has_flows = self.phase is Phase.OPTIONS and message.flows > 0
        elif isinstance(message, FlowStatsReply):
            self.counts.extend(message.flows)
        elif isinstance(message, TlvTableReply) and self.phase is Phase.OPTIONS:
            if OPTION not in message.mappings:
                self._send_message(TlvTableMod(TlvCommand.ADD, (OPTION,)))
            self.phase = Phase.READY
        elif isinstance(message, BarrierReply):
            self._confirm(xid)
        elif isinstance(message, Error):
            self._handle_error(xid, message, now)

    def _confirm(self, xid: int) -> None:
        """Handle a barrier's reply: its update is in effect, and so are the flushes that were sent with it."""
        self.confirmed = max(self.confirmed, self._barriers.pop(xid, 0))
        self._unconfirmed.pop(self.confirmed, None)
        self._unconfirmed_flushes = {
            flush: number for flush, number in self._unconfirmed_flushes.items() if number > self.confirmed
        }
        self.stale = {zone: number for zone, number in self.stale.items() if number is None or number > self.confirmed}

    def _handle_error(self, xid: int, error: Error, now: float) -> None:
        """Handle an OpenFlow error: leave out the flow that ovs-vswitchd has refused, and send the others again."""
        log.warning("the switch refused a message: type %d code %d", error.type, error.code)
        failed = {number: bundled for number, bundled in self._unconfirmed.items() if xid in bundled}
        if not failed:
            return

        # Later bundles may fail only because this one did, so forget them: their errors must not mark their flows as
        # refused.
        is_first_error = self.phase is Phase.SYNCED
        self.phase = Phase.READY
        self._unconfirmed = failed
        self._barriers = {}

        bundle = next(iter(failed.values()))
        if difference := bundle[xid]:
            key, _, content = difference
            log.warning(
                "skipping a flow that the switch refused: table=%d,priority=%d,%s", key.table, key.priority, key.match
            )
            self._refused[key] = content
        elif is_first_error:
            # No flow is to blame, so the same bundle would fail again at once.
            self._retry_at = now + self._retry_s
            self._retry_s = min(2 * self._retry_s, RETRY_MAX_S)

    def _differences(self, changed: dict[RuleKey, Content | None]) -> Iterator[Difference]:
        """The old and new content of each changed key.

        `changed` is emptied step by step, because freeing all of it at the end would take long.
        """
        keys = list(reversed(changed))
        while keys:
            key = keys.pop()
            old = changed.pop(key)
            new = content_of(self.desired, key)
            yield key, self._unless_refused(key, old), self._unless_refused(key, new)

    def _update(self) -> Iterator[None]:
        """Send the changed flows, and after `repeat` also all others."""
        changes = self._differences(take_changed(self.desired))
        if not self._must_repeat:
            return self._commit([], changes, _is_changed)

        REPLACED.count += 1
        self._must_repeat = False
        groups: list[FlowMod | GroupMod] = [
            replace(self._group_mod(number), command=GroupCommand.ADD_OR_MODIFY) for number in self._group_uses
        ]
        all_flows = ((key, content, content) for key, content in self._accepted_flows())
        return self._commit(groups, chain(changes, all_flows), _has_flow)

    def _replace(self, survey: Survey | None) -> Iterator[None]:
        """Make the bridge's flows, groups and meters equal the desired ones in one bundle.

        With a `survey` of the installed flows, send only the differences. Otherwise clear the bridge and send
        everything.
        """
        REPLACED.count += 1
        take_changed(self.desired)
        self._group_uses = {}
        self._meter_uses = {}
        self._installed_meters = set()
        self._unconfirmed = {}
        self.stale = dict.fromkeys(self.stale)
        self.desired.touched = None
        self.ended |= dict.fromkeys(self._unconfirmed_flushes)
        self.phase = Phase.SYNCED
        self._retry_at = NEVER
        self._is_replacing = True
        self._must_repeat = False

        wanted = ((key, None, content) for key, content in self._accepted_flows())
        if survey is None:
            log.debug("clearing all flows")
            self._send_message(MeterMod(MeterCommand.DELETE, ALL_METERS))
            clear = FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES), GroupMod(GroupCommand.DELETE, ALL_GROUPS)
            return self._commit(clear, wanted, lambda change: True)

        survey.judge_learned_flows()
        log.debug("sending the differences instead of clearing all flows")
        log.info(
            "%d of %d flows are missing in the switch, and %d are obsolete",
            len(survey.missing),
            len(self.desired.rules),
            len(survey.surplus),
        )
        self._survey = None
        self._installed_meters = set(survey.meters)
        self._outdated += survey.outdated

        def is_obsolete_or_missing(difference: Difference) -> bool:
            key, _, content = difference
            return content is None or key in survey.missing

        # Delete before adding: ovs-vswitchd may report a wanted match in another form, and deleting that form would
        # remove the new flow.
        deletions: Iterable[Difference] = ((key, None, None) for key in survey.surplus)
        return self._commit([], chain(deletions, wanted), is_obsolete_or_missing, survey)

    def _commit(
        self,
        first: Sequence[FlowMod | GroupMod],
        changes: Iterable[Difference],
        is_needed: Callable[[Difference], bool],
        survey: Survey | None = None,
    ) -> Iterator[None]:
        """Send one bundle, then a barrier. Yields after each batch.

        The bundle begins with the messages `first`. All `changes` count as uses of their groups and meters, but only
        the needed ones are sent.
        """
        sent_before = self.sent
        remaining = iter(changes)
        bundled: Bundled = {}
        self._bundle_all(first, bundled)
        while batch := list(islice(remaining, FLOWS_A_TURN)):
            needed = list(filter(is_needed, batch))
            self._send_batch(batch, needed, bundled, survey)
            if len(batch) == FLOWS_A_TURN:
                yield

        groups = self._take_unused(self._group_uses, Resource.GROUP)
        meters = self._take_unused(self._meter_uses, Resource.METER)
        if survey is not None:
            groups = sorted(survey.groups.keys() - self._group_uses.keys())
            meters = sorted(survey.meters - self._meter_uses.keys())
        self._bundle_all([GroupMod(GroupCommand.DELETE, number) for number in groups], bundled)
        if bundled:
            self._send_in_bundle(BundleControl(self._bundle_id, BundleKind.CLOSE_REQUEST), bundled)
            self._send_in_bundle(BundleControl(self._bundle_id, BundleKind.COMMIT_REQUEST), bundled)
        for number in meters:
            self._drop_meter(number)

        needs_barrier = self._is_replacing or self.sent != sent_before or self._must_confirm()
        if self.phase is Phase.SYNCED and needs_barrier:
            self._finish_update()

    def _send_batch(
        self, changes: list[Difference], needed: list[Difference], bundled: Bundled, survey: Survey | None
    ) -> None:
        """Send a batch of flows, preceded by the meters and groups that they are the first to use."""
        groups, meters = self._count_uses(changes)
        for number in meters:
            self._put_meter(number)
        new = [self._group_mod(number) for number in groups]
        if survey is not None:
            new = [replace(group, command=GroupCommand.ADD_OR_MODIFY) for group in new if not survey.has_group(group)]
        self._bundle_all([*_learned_flow_deletions(needed), *new], bundled)
        if not needed:
            return

        self._open_bundle(bundled)
        messages = []
        add = FlowCommand.ADD
        delete = FlowCommand.DELETE_STRICT
        additions: list[Difference | None] = []
        for difference in needed:
            key, _, content = difference
            if content is None:
                flow = FlowMod(key.match, (), delete, key.table, key.priority)
                additions.append(None)
            else:
                flow = FlowMod(key.match, content.actions, add, key.table, key.priority, content.cookie)
                additions.append(difference)
            messages.append(BundleAdd(self._bundle_id, flow))
        xids = self._send_messages(messages)
        bundled.update(zip(xids, additions))

    def _send_in_bundle(self, message: BundleControl | BundleAdd, bundled: Bundled) -> None:
        """Send a message that adds no flow, and note that an error for it concerns this bundle."""
        xid = self._send_message(message)
        bundled[xid] = None

    def _open_bundle(self, bundled: Bundled) -> None:
        """Open the bundle, unless it has a message already."""
        if not bundled:
            self._bundle_id = self._bundle_id % 0x7FFFFFFF + 1
            self._send_in_bundle(BundleControl(self._bundle_id, BundleKind.OPEN_REQUEST), bundled)
            self._unconfirmed[self._update_number + 1] = bundled

    def _bundle_all(self, messages: Iterable[FlowMod | GroupMod], bundled: Bundled) -> None:
        for message in messages:
            self._open_bundle(bundled)
            parts = in_parts(message) if isinstance(message, GroupMod) else (message,)
            for part in parts:
                self._send_in_bundle(BundleAdd(self._bundle_id, part), bundled)

    def _finish_update(self) -> None:
        """Flush the zones and connections whose flows are now removed, and request the update's confirmation."""
        self._update_number += 1
        for connections in self.ended:
            if obeys(self.features, connections):
                self._send_message(connections)
                self._unconfirmed_flushes[connections] = self._update_number
            else:
                log.warning("ended connections are not flushed, because the switch cannot select them by mark or label")
        self.ended.clear()
        for zone in [zone for zone, update_number in self.stale.items() if update_number is None]:
            self._send_message(CtFlushZone(zone))
            self.stale[zone] = self._update_number
        xid = self._send_message(BarrierRequest())
        self._barriers[xid] = self._update_number

    def _unless_refused(self, key: RuleKey, content: Content | None) -> Content | None:
        """The content of a flow, or None if ovs-vswitchd has refused it."""
        if self._refused and self._refused.get(key) == content:
            return None
        return content

    def _count_uses(self, changes: list[Difference]) -> tuple[list[int], list[int]]:
        """Update the reference counts of groups and meters.

        Returns the ids of the groups and of the meters that are used for the first time.
        """
        gained: dict[Resource, list[int]] = {kind: [] for kind in Resource}
        uses = _uses([content.actions for _, _, content in changes if content])
        uses.subtract(_uses([content.actions for _, content, _ in changes if content]))
        for (kind, number), increase in sorted(uses.items()):
            counts = self._meter_uses if kind is Resource.METER else self._group_uses
            if number not in counts:
                gained[kind].append(number)
            counts[number] = counts.get(number, 0) + increase
            if not counts[number]:
                self._maybe_unused[kind].add(number)
        return gained[Resource.GROUP], gained[Resource.METER]

    def _take_unused(self, counts: dict[int, int], kind: Resource) -> list[int]:
        """Remove and return the ids whose reference count is still zero at the end of an update."""
        unused = sorted(number for number in self._maybe_unused[kind] if counts.get(number) == 0)
        self._maybe_unused[kind].clear()
        for number in unused:
            del counts[number]
            self._unused.append((kind, number))
        return unused


def _is_changed(difference: Difference) -> bool:
    _, old, new = difference
    return old != new


def _has_flow(difference: Difference) -> bool:
    _, old, new = difference
    return old is not None or new is not None


def _log_flush(flush: CtFlush) -> None:
    """Log a flush of the connections to a load balancer's backend. Other flushes are not logged."""
    if flush.original.dst is None or flush.reply.src is None:
        return
    format_ip = format_ipv4 if flush.family == 4 else format_ipv6
    vip = f"{format_ip(flush.original.dst)}:{flush.original.dst_port or 0}"
    backend = f"{format_ip(flush.reply.src)}:{flush.reply.src_port or 0}"
    log.debug("Flushing CT for 5-tuple: vip=%s, backend=%s, protocol=%d", vip, backend, flush.protocol)


def _learned_flow_deletions(changes: list[Difference]) -> list[FlowMod]:
    """The flow mods that delete the flows learned by modified `learn` actions.

    ovs-vswitchd does this itself only when the flow with the `learn` action is deleted.
    """
    outdated = set()
    for _, old, new in changes:
        if not old or not new or Learn not in map(type, old.actions):
            continue
        for action in old.actions:
            if not isinstance(action, Learn) or action in new.actions:
                continue
            if action.flags & DELETE_LEARNED and action.cookie:
                outdated.add((action.table, action.cookie))
    return [
        FlowMod(command=FlowCommand.DELETE, table=table, cookie=cookie, cookie_mask=2**64 - 1)
        for table, cookie in sorted(outdated)
    ]


def _name_of(message: Message) -> str:
    """A description of a message for the log."""
    inner = message.message if isinstance(message, BundleAdd) else message
    if isinstance(inner, FlowMod):
        return f"the OpenFlow flows of the logical flow {inner.cookie:08x}"
    return type(inner).__name__


def _uses(flows: list[Actions]) -> Counter[tuple[Resource, int]]:
    """How often the actions of flows name each group and meter.

    Many flows share one tuple of actions, which is searched once.
    """
    by_identity = dict(zip(map(id, flows), flows))
    uses: Counter[tuple[Resource, int]] = Counter()
    for identity, count in Counter(map(id, flows)).items():
        if not _ACTIONS_WITH_RESOURCES.isdisjoint(map(type, by_identity[identity])):
            for resource in _resources(by_identity[identity]):
                uses[resource] += count
    return uses


_ACTIONS_WITH_RESOURCES = frozenset({Group, Meter, Controller, Clone, Ct, WriteActions})


def _resources(actions: Actions) -> Iterator[tuple[Resource, int]]:
    """The groups and meters that the actions use."""
    for action in actions:
        if isinstance(action, Group):
            yield Resource.GROUP, action.group_id
        elif isinstance(action, (Meter, Controller)) and action.meter_id is not None:
            yield Resource.METER, action.meter_id
        elif isinstance(action, (Clone, Ct, WriteActions)):
            yield from _resources(action.actions)
