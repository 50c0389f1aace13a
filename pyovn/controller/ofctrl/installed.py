"""The OpenFlow session with ovs-vswitchd. It sends the differences between installed and desired flows in atomic
bundles.

A new session begins with one bundle that adds the missing flows and deletes the obsolete ones (`survey.py`). So a
restart of ovn-controller or ovs-vswitchd loses no packets. A large bundle is sent over several event loop iterations.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from enum import Enum
from itertools import chain, islice

from pyovn.controller.lflow.groups import in_parts
from pyovn.controller.ofctrl.desired import Content, Desired, content_of, contents_of, take_changed, update
from pyovn.controller.ofctrl.survey import Survey
from pyovn.controller.rule import Rule, RuleKey
from pyovn.controller.tables import GENEVE_CLASS, GENEVE_TYPE
from pyovn.core.coverage import counter
from pyovn.core.failure import log_skipped
from pyovn.core.machine import NEVER
from pyovn.core.value import replace
from pyovn.openflow.action import DELETE_LEARNED, Actions, Clone, Controller, Ct, Group, Learn, Meter, WriteActions
from pyovn.openflow.connection import Channel, StreamChannel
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
OPTION = TlvMapping(GENEVE_CLASS, GENEVE_TYPE, 4, 0)


Difference = tuple[RuleKey, Content | None, Content | None]
"""A flow key, its installed content, and its desired content."""

Bundled = dict[int, Difference | None]
"""The messages of a bundle by transaction id. The value is None for a message that adds no flow."""


class Phase(Enum):
    """The state of the session."""

    DOWN = "down"
    OPTIONS = "waiting for the table of tunnel options"
    READY = "ready for the initial flows"
    SURVEY = "reading the installed flows"
    SYNCED = "synchronized"


class Switch:
    """The client side of the integration bridge's OpenFlow session.

    `group` and `meter` return the message that defines the group or meter with a given id.
    """

    def __init__(self, channel: Channel, group: Callable[[int], GroupMod], meter: Callable[[int], MeterMod]) -> None:
        self.channel = channel
        self.desired = Desired()
        self.packets: list[PacketIn] = []
        self.counts: list[FlowStats] = []
        self.phase = Phase.DOWN
        self.confirmed = 0
        """The number of the last flow update that ovs-vswitchd has confirmed."""
        self.stale: dict[int, int | None] = {}
        """Maps each conntrack zone to flush to the number of the update that flushes it, or to None if that update has
        not been sent.
        """
        self.ended: dict[CtFlush, None] = {}
        """Connections to flush with the next update."""
        self._ending: dict[CtFlush, int] = {}
        """The flush requests that ovs-vswitchd has not confirmed yet, each with the number of its update."""
        self._obsolete: list[RuleKey] = []
        self.unnamed: list[tuple[int, int]] = []
        """Groups (0, number) and meters (1, number) that no wanted flow uses any more."""
        self.sent = 0
        """The number of messages sent."""
        self.events = 0
        """The number of messages received, and of requests to send the flows again."""
        self.responded_at = -NEVER
        """ovs-vswitchd has answered a `probe` that was sent at this time."""
        self._probe: tuple[int, float] | None = None
        """The transaction id and the time of the probe that awaits its answer."""
        self._group = group
        self._meter = meter
        self._epoch = 0
        self._sent = 0
        self._barriers: dict[int, int] = {}
        self._unconfirmed: dict[int, Bundled] = {}
        """The bundles that ovs-vswitchd has not confirmed yet, by the number of their update."""
        self._refused: dict[RuleKey, Content | None] = {}
        """The actions and cookie of each flow that ovs-vswitchd has refused, by flow key. The same key with other
        actions is tried again.
        """
        self._groups: dict[int, int] = {}
        """The number of flows that use each installed group."""
        self._meters: dict[int, int] = {}
        self._idle: tuple[set[int], set[int]] = (set(), set())
        """The groups and the meters that have lost their last flow during this update. A later flow of the same update
        may use them again.
        """
        self._limiting: set[int] = set()
        """The ids of the meters that are installed in the bridge."""
        self._bundle = 0
        self._sending: Iterator[None] | None = None
        """The remaining steps of the update that is being sent."""
        self._is_first = False
        """Whether the update that is being sent contains all flows."""
        self._repeats = False
        self._has_flows = False
        """Whether the bridge had flows at the start of the session, and they have not been compared with the desired
        flows yet.
        """
        self._survey: Survey | None = None
        self._skipped = 0
        self._retry_at = NEVER
        self._retry_s = RETRY_S

    @property
    def connected(self) -> bool:
        """Whether the session exists and all flows have been sent."""
        return self.phase is Phase.SYNCED and not self._is_first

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

    def empty(self, zones: Iterable[int]) -> None:
        """Flush all connections of these zones with the next update."""
        self.stale |= dict.fromkeys(zones)

    def end(self, connections: Iterable[CtFlush]) -> None:
        """Flush these connections, after the flows that admitted them are removed."""
        new = dict.fromkeys(connections)
        self.ended |= new
        for ended in new if log.isEnabledFor(logging.DEBUG) else ():
            if ended.original.dst is not None and ended.reply.src is not None:
                ends = (
                    (format_ipv4 if ended.family == 4 else format_ipv6)(end) + f":{port or 0}"
                    for end, port in (
                        (ended.original.dst, ended.original.dst_port),
                        (ended.reply.src, ended.reply.src_port),
                    )
                )
                log.debug("Flushing CT for 5-tuple: vip=%s, backend=%s, protocol=%d", *ends, ended.protocol)

    def adjust(self, meters: Iterable[int]) -> None:
        """Update the settings of installed meters."""
        for number in meters:
            if self.phase is Phase.SYNCED and number in self._meters:
                self._put_meter(number)

    def _put_meter(self, number: int) -> None:
        """Add or modify a meter in the bridge, or delete it if the southbound database no longer defines it."""
        wanted = self._meter(number)
        is_there = number in self._limiting
        if wanted.bands:
            self._send_message(replace(wanted, command=MeterCommand.MODIFY) if is_there else wanted)
            self._limiting.add(number)
        else:
            self._drop_meter(number)

    def _drop_meter(self, number: int) -> None:
        if number in self._limiting:
            self._limiting.remove(number)
            self._send_message(MeterMod(MeterCommand.DELETE, number))

    def take_unnamed(self) -> list[tuple[int, int]]:
        """The groups and meters that no flow uses any more, whether installed, refused, or hidden by another flow with
        the same key.
        """
        if not self.unnamed:
            return []
        hidden = [rule.actions for held in self.desired.shared.values() for rule in held]
        hidden += [content.actions for content in self._refused.values() if content]
        named = {group_or_meter for actions in hidden for group_or_meter in _numbers(actions)}
        unused = [group_or_meter for group_or_meter in self.unnamed if group_or_meter not in named]
        self.unnamed = []
        return unused

    def mark(self) -> int:
        """The number of the flow update that will include all flows wanted now.

        They are installed once `confirmed` reaches this number.
        """
        return self._sent + (self.phase is not Phase.SYNCED or self.is_sending)

    def resend_all(self) -> None:
        """Replace all installed flows."""
        if self.phase in (Phase.SYNCED, Phase.SURVEY):
            self.phase = Phase.READY

    def repeat(self) -> None:
        """Send all flows and groups again with the next update, without clearing the bridge, so that learned flows and
        counters stay.
        """
        self._repeats = True
        self.events += 1

    def _accepted(self) -> Iterator[tuple[RuleKey, Content]]:
        flows = contents_of(self.desired)
        return (flow for flow in flows if self._refused.get(flow[0]) != flow[1]) if self._refused else flows

    def abandon(self) -> None:
        """Stop using this session, because it belongs to another bridge than the integration bridge."""
        self.phase, self._epoch, self._sending = Phase.DOWN, self.channel.epoch, None

    def _send_message(self, message: Message) -> int:
        """Send a message; returns its transaction id, or 0 if it cannot be encoded, such as a flow with too many
        actions.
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

    def probe(self, now: float) -> None:
        """Ask ovs-vswitchd for a sign of life, unless that is already asked.

        A stopped process keeps its connection open.
        """
        if self._probe is None and self.channel.connected and self.phase is not Phase.DOWN:
            self._probe = (self._send_message(BarrierRequest()), now)

    def take_packets(self) -> list[PacketIn]:
        """The packet-ins received since the last call."""
        packets, self.packets = self.packets, []
        return packets

    def take_obsolete(self) -> list[RuleKey]:
        """The unwanted flows that were found in the bridge at the start of a session, since the last call."""
        obsolete, self._obsolete = self._obsolete, []
        return obsolete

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
            self._begin()
        elif self.phase is Phase.DOWN:
            self.channel.take()
        for xid, message in self.channel.take():
            self.events += 1
            self._receive(xid, message, now)

    def flush(self, now: float) -> None:
        """Send the changes, or all flows in a new session or after a refusal.

        A large update is sent one part at a time.
        """
        self._sending = self._sending or self._next_update(now)
        if self._sending is not None and next(self._sending, "done"):
            self._sending = None
            self._is_first = False

    def _next_update(self, now: float) -> Iterator[None] | None:
        if self.phase is Phase.READY and self._has_flows:
            self.phase, self._has_flows, self._skipped = Phase.SURVEY, False, self.channel.skipped
            self._survey = Survey(self.desired, self._send_message)
        elif self.phase is Phase.READY and not now < self._wait_until():
            return self._replace(None)
        elif self.phase is Phase.SURVEY and self._survey is not None:
            if self._survey.has_failed or self.channel.skipped != self._skipped:
                log.info("cannot read all flows from the switch; replacing them")
                self._survey = self._survey if self._survey.asked else None
                return self._replace(None)
            return None if self._survey.asked else self._replace(self._survey)
        elif self.phase is Phase.SYNCED and (
            self.desired.changed or self._repeats or self.ended or None in self.stale.values()
        ):
            return self._update()
        return None

    def _wait_until(self) -> float:
        return 0.0 if self._retry_at == NEVER else self._retry_at

    def _begin(self) -> None:
        self.phase, self._epoch = Phase.OPTIONS, self.channel.epoch
        self._sending = None
        self._survey = None
        self._has_flows = False
        self._probe = None
        self._barriers = {}
        self._unconfirmed = {}
        self._refused = {}
        self._retry_at = NEVER
        self._retry_s = RETRY_S
        packet_log.info("connected to the switch")
        # Set `miss_send_len` and the packet-in format. Otherwise no packet-ins arrive, or they lack userdata.
        self._send_message(SetConfig(miss_send_len=0xFFFF))
        self._send_message(SetPacketInFormat(PacketInFormat.NXT_PACKET_IN2))
        self._send_message(AggregateRequest())
        self._send_message(TlvTableRequest())

    def _receive(self, xid: int, message: Message, now: float) -> None:
        if isinstance(message, PacketIn):
            self.packets.append(message)
        elif self._probe is not None and xid == self._probe[0]:
            self.responded_at = self._probe[1]
            self._probe = None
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
            self.confirmed = max(self.confirmed, self._barriers.pop(xid, 0))
            self._unconfirmed.pop(self.confirmed, None)
            self._ending = {
                flush: update_number for flush, update_number in self._ending.items() if update_number > self.confirmed
            }
            self.stale = {
                zone: update_number
                for zone, update_number in self.stale.items()
                if update_number is None or update_number > self.confirmed
            }
        elif isinstance(message, Error):
            self._refuse(xid, message, now)

    def _refuse(self, xid: int, error: Error, now: float) -> None:
        """Handle an OpenFlow error: leave out the flow that ovs-vswitchd has refused, and send the others again."""
        log.warning("the switch refused a message: type %d code %d", error.type, error.code)
        failed = {number: bundled for number, bundled in self._unconfirmed.items() if xid in bundled}
        if not failed:
            return
        # Later bundles may fail only because this one did, so forget them: their errors must not mark their flows as
        # refused.
        is_first = self.phase is Phase.SYNCED
        self.phase = Phase.READY
        self._unconfirmed = failed
        self._barriers = {}
        if difference := next(iter(failed.values()))[xid]:
            key, _, content = difference
            log.warning(
                "skipping a flow that the switch refused: table=%d,priority=%d,%s", key.table, key.priority, key.match
            )
            self._refused[key] = content
        elif is_first:
            self._retry_at, self._retry_s = now + self._retry_s, min(2 * self._retry_s, RETRY_MAX_S)

    def _update(self) -> Iterator[None]:
        changed = _consumed(take_changed(self.desired))
        changes = (
            (key, self._taken(key, before), self._taken(key, content_of(self.desired, key))) for key, before in changed
        )
        if not self._repeats:
            return self._commit([], changes, lambda change: change[1] != change[2])
        REPLACED.count += 1
        self._repeats = False
        groups: list[FlowMod | GroupMod] = [
            replace(self._group(number), command=GroupCommand.ADD_OR_MODIFY) for number in self._groups
        ]
        again = ((key, content, content) for key, content in self._accepted())
        return self._commit(
            groups, chain(changes, again), lambda change: change[1] != change[2] or change[2] is not None
        )

    def _replace(self, survey: Survey | None) -> Iterator[None]:
        """Make the bridge's flows, groups and meters equal the desired ones in one bundle.

        With a `survey` of the installed flows, send only the differences. Otherwise clear the bridge and send
        everything.
        """
        REPLACED.count += 1
        take_changed(self.desired)
        self._groups = {}
        self._meters = {}
        self._limiting = set()
        self._unconfirmed = {}
        self.stale = dict.fromkeys(self.stale)
        self.desired.touched = None
        self.ended |= dict.fromkeys(self._ending)
        self.phase = Phase.SYNCED
        self._retry_at = NEVER
        self._is_first = True
        self._repeats = False
        wanted = ((key, None, content) for key, content in self._accepted())
        if survey is None:
            log.debug("clearing all flows")
            self._send_message(MeterMod(MeterCommand.DELETE, ALL_METERS))
            clear = FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES), GroupMod(GroupCommand.DELETE, ALL_GROUPS)
            return self._commit(clear, wanted, lambda change: True)
        log.debug("sending the differences instead of clearing all flows")
        log.info(
            "%d of %d flows are missing in the switch, and %d are obsolete",
            len(survey.missing),
            len(self.desired.rules),
            len(survey.surplus),
        )
        self._survey = None
        self._limiting = set(survey.meters)
        self._obsolete += survey.surplus
        # Delete before adding: ovs-vswitchd may report a wanted match in another form, and deleting that form would
        # remove the new flow.
        changes: Iterable[Difference] = chain(((key, None, None) for key in survey.surplus), wanted)
        return self._commit([], changes, lambda change: change[2] is None or change[0] in survey.missing, survey)

    def _commit(
        self,
        first: Sequence[FlowMod | GroupMod],
        changes: Iterable[Difference],
        is_needed: Callable[[Difference], bool],
        survey: Survey | None = None,
    ) -> Iterator[None]:
        """Send one bundle with the needed changes, then a barrier. Yields after each batch."""
        sent_before = self.sent
        left = iter(changes)
        bundled: Bundled = {}
        is_owed = self._is_first
        self._bundle_all(first, bundled)
        while portion := list(islice(left, FLOWS_A_TURN)):
            self._send_portion(portion, list(filter(is_needed, portion)), bundled, survey)
            if len(portion) == FLOWS_A_TURN:
                # `mark` has returned a number for this update, so it must be confirmed even if no flow differs.
                is_owed = True
                yield
        groups = self._take_unused(self._groups, 0)
        meters = self._take_unused(self._meters, 1)
        if survey is not None:
            groups = sorted(survey.groups.keys() - self._groups.keys())
            meters = sorted(survey.meters - self._meters.keys())
        self._bundle_all([GroupMod(GroupCommand.DELETE, number) for number in groups], bundled)
        for kind in (BundleKind.CLOSE_REQUEST, BundleKind.COMMIT_REQUEST) if bundled else ():
            bundled[self._send_message(BundleControl(self._bundle, kind))] = None
        for number in meters:
            self._drop_meter(number)
        if self.phase is Phase.SYNCED and (
            is_owed or self.sent != sent_before or self.ended or None in self.stale.values()
        ):
            self._finish()

    def _send_portion(
        self, changes: list[Difference], needed: list[Difference], bundled: Bundled, survey: Survey | None
    ) -> None:
        """Send a batch of flows, preceded by the meters and groups that they are the first to use."""
        groups, meters = self._count(changes)
        for number in meters:
            self._put_meter(number)
        new = [self._group(number) for number in groups]
        if survey is not None:
            new = [replace(group, command=GroupCommand.ADD_OR_MODIFY) for group in new if not survey.has_group(group)]
        self._bundle_all([*_unlearned(needed), *new], bundled)
        if not needed:
            return
        self._open(bundled)
        messages = []
        add = FlowCommand.ADD
        delete = FlowCommand.DELETE_STRICT
        for key, _, content in needed:
            if content is None:
                flow = FlowMod(key.match, (), delete, key.table, key.priority)
            else:
                flow = FlowMod(key.match, content.actions, add, key.table, key.priority, content.cookie)
            messages.append(BundleAdd(self._bundle, flow))
        bundled.update(zip(self._send_messages(messages), [None if change[2] is None else change for change in needed]))

    def _open(self, bundled: Bundled) -> None:
        """Open the bundle, unless it has a message already."""
        if not bundled:
            self._bundle = self._bundle % 0x7FFFFFFF + 1
            bundled[self._send_message(BundleControl(self._bundle, BundleKind.OPEN_REQUEST))] = None
            self._unconfirmed[self._sent + 1] = bundled

    def _bundle_all(self, messages: Iterable[FlowMod | GroupMod], bundled: Bundled) -> None:
        for message in messages:
            self._open(bundled)
            for part in in_parts(message) if isinstance(message, GroupMod) else (message,):
                bundled[self._send_message(BundleAdd(self._bundle, part))] = None

    def _finish(self) -> None:
        """Flush conntrack zones and connections, after the flows that used them are removed, and request a
        confirmation.
        """
        self._sent += 1
        for connections in self.ended:
            self._send_message(connections)
            self._ending[connections] = self._sent
        self.ended.clear()
        for zone in [zone for zone, update_number in self.stale.items() if update_number is None]:
            self._send_message(CtFlushZone(zone))
            self.stale[zone] = self._sent
        self._barriers[self._send_message(BarrierRequest())] = self._sent

    def _taken(self, place: RuleKey, content: Content | None) -> Content | None:
        """The actions and cookie that are installed for a flow key after `content` was sent: `content`, or None if
        ovs-vswitchd refused it.
        """
        return None if self._refused and place in self._refused and self._refused[place] == content else content

    def _count(self, changes: list[Difference]) -> tuple[list[int], list[int]]:
        """Update the reference counts of groups and meters.

        Returns the ids of the groups and of the meters that are used for the first time.
        """
        gained: tuple[list[int], list[int]] = ([], [])
        uses = _uses([content.actions for _, _, content in changes if content])
        uses.subtract(_uses([content.actions for _, content, _ in changes if content]))
        for (kind, number), more in sorted(uses.items()):
            counts = self._meters if kind else self._groups
            if number not in counts:
                gained[kind].append(number)
            counts[number] = counts.get(number, 0) + more
            if not counts[number]:
                self._idle[kind].add(number)
        return gained

    def _take_unused(self, counts: dict[int, int], kind: int) -> list[int]:
        unused = sorted(number for number in self._idle[kind] if counts.get(number) == 0)
        self._idle[kind].clear()
        for number in unused:
            del counts[number]
            self.unnamed.append((kind, number))
        return unused


def _consumed(changed: dict[RuleKey, Content | None]) -> Iterator[tuple[RuleKey, Content | None]]:
    """Iterate over the items while removing them, because freeing all at the end would take long."""
    keys = list(reversed(changed))
    while keys:
        key = keys.pop()
        yield key, changed.pop(key)


def _unlearned(changes: list[Difference]) -> list[FlowMod]:
    """The flow mods that delete the flows learned by modified `learn` actions. ovs-vswitchd does this itself only when
    the flow with the `learn` action is deleted.
    """
    outdated = {
        (action.table, action.cookie)
        for _, before, after in changes
        if before and after
        for action in before.actions
        if isinstance(action, Learn) and action.flags & DELETE_LEARNED and action.cookie and action not in after.actions
    }
    return [
        FlowMod(command=FlowCommand.DELETE, table=table, cookie=cookie, cookie_mask=2**64 - 1)
        for table, cookie in sorted(outdated)
    ]


def _name_of(message: Message) -> str:
    """A description of a message for the log."""
    inner = message.message if isinstance(message, BundleAdd) else message
    return (
        f"the OpenFlow flows of the logical flow {inner.cookie:08x}"
        if isinstance(inner, FlowMod)
        else type(inner).__name__
    )


def _uses(flows: list[Actions]) -> Counter[tuple[int, int]]:
    """How often the actions of flows name each group and meter.

    Many flows share one tuple of actions, which is searched once.
    """
    by_identity = dict(zip(map(id, flows), flows))
    uses: Counter[tuple[int, int]] = Counter()
    for identity, count in Counter(map(id, flows)).items():
        if not _NAMING.isdisjoint(map(type, by_identity[identity])):
            for group_or_meter in _numbers(by_identity[identity]):
                uses[group_or_meter] += count
    return uses


_NAMING = frozenset({Group, Meter, Controller, Clone, Ct, WriteActions})


def _numbers(actions: Actions) -> Iterator[tuple[int, int]]:
    """(0, number) for each group and (1, number) for each meter in the actions."""
    for action in actions:
        if isinstance(action, Group):
            yield 0, action.group_id
        elif isinstance(action, (Meter, Controller)) and action.meter_id is not None:
            yield 1, action.meter_id
        elif isinstance(action, (Clone, Ct, WriteActions)):
            yield from _numbers(action.actions)
