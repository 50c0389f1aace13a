"""Follows a set of packets through the tables of logical flows, until each of its packets is delivered or lost.

Packets that are in the same table with the same fields are one set, however they got there. So the work depends on how
many kinds of packets the network tells apart, not on how many packets there are.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from heapq import heappop, heappush
from typing import Any, NamedTuple

from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.reach import connections as ct
from pyovn.diagnostics.engine.reach.conjuncts import KEPT
from pyovn.diagnostics.engine.reach.flows import TableId, lets_pass, tables_in
from pyovn.diagnostics.engine.reach.matches import (
    actions_of,
    groups_of,
    match_error,
    match_predicate,
    readable_predicate,
)
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import Party
from pyovn.diagnostics.engine.reach.segments import on_other_segment
from pyovn.diagnostics.engine.reach.space import Box, Divided, is_to_itself, tidy
from pyovn.diagnostics.engine.reach.ties import Rivals, Tie
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, Bits, cases, cut, number_at, within
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import MULTICAST_BIT, PROTOCOLS
from pyovn.diagnostics.model.network.hosts import is_linked, may_run_upstream
from pyovn.diagnostics.model.network.ranges import exactly
from pyovn.diagnostics.model.network.view import ANY_HOST, ReadNetwork
from pyovn.logical.actions.environment import Action
from pyovn.logical.lexer import STRING_LITERAL, unquote
from pyovn.logical.sets import Range, merge
from pyovn.logical.tables import LONGEST, Pipeline
from pyovn.logical.templates import expand_templates
from pyovn.logical.user_rules import DROPS_WITHIN, valid_match
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.row import replace as row_with
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV6
from pyovn.schemas import sb

MAX_HOPS = 40
"""Packets that pass more datapaths than this are in a forwarding loop."""
RESIDENT = re.compile(rf"(?<!!)is_chassis_resident\(({STRING_LITERAL})\)")
ROUTING = "ip.ttl--"
"""An action that the flows of routes have."""
SYMMETRIC_REPLY = "ecmp_reply_eth = eth.src"
"""The action that stores the next hop for a connection's replies."""
DNAT_RANGE = re.compile(r"ct_dnat\w*\([^)]*,")
"""Matches DNAT to a range of ports."""
_ZONE_POLICY = re.compile(r"_acl|_qos")
"""Matches the names of the stages for ACLs and QoS. A remote port's pipelines run in its own availability zone, with
that zone's rules.
"""
_OWN_PORT = {Pipeline.INGRESS: INPORT, Pipeline.EGRESS: OUTPORT}
_NEITHER: Divided = [], []
_WORDS = {pipeline: pipeline.word for pipeline in Pipeline}

type Visits = dict[tuple[str, TableId], list[PacketSet]]
"""The packets that have reached each table of each datapath."""


class Step(NamedTuple):
    """Packets with their fields before a flow's actions.

    `uuid` and `actions` are those of the flow, and empty if there is none.
    """

    datapath: Datapath
    fields: list[Bits]
    boxes: list[Box]
    uuid: str = ""
    actions: str = ""

    @property
    def source(self) -> Bits:
        return self.fields[slot.IPV6_SRC if self.fields[slot.ETH_TYPE] == ETH_IPV6 else slot.NW_SRC]

    @property
    def destination(self) -> Bits:
        return self.fields[slot.IPV6_DST if self.fields[slot.ETH_TYPE] == ETH_IPV6 else slot.NW_DST]


class Unparsed(NamedTuple):
    """A flow whose match or actions do not parse, and the packets that it may apply to."""

    datapath: Datapath
    flow: sb.LogicalFlow
    boxes: list[Box]


def new_visits(network: ReadNetwork) -> Visits | None:
    """The record of a new `WalkContext`.

    It is needed to follow changes, and to compare the databases along a path, and to find the features of a newer
    release or a fork.
    """
    return (
        {}
        if network.memory.watching or network.is_compared or network.newer_release or unpatched_origin(network)
        else None
    )


@remembered
def unpatched_origin(network: ReadNetwork) -> Origin | None:
    """The origin of the logical flows, if pyovn has compiled them for a fork of OVN."""
    (origins,) = network.southbound.fetch(Origin, [[]], Origin.__columns__)
    return next((origin for origin in origins if origin.fork), None)


@lru_cache(maxsize=KEPT)
def is_forwarding(actions: str) -> bool:
    """Whether a flow outputs or routes packets, or chooses among logical or L4 destination ports."""
    forwarding = "output;", ROUTING, SYMMETRIC_REPLY, "fwd_group(", "ct_lb_mark_local("
    return any(action in actions for action in forwarding) or bool(DNAT_RANGE.search(actions))


_WITH_PORTS = exactly(PROTOCOLS.values()).ranges()


class WalkContext(Value, frozen=True):
    """The network, senders, receivers and options for following packets through the logical flows (a `SetWalk`)."""

    network: ReadNetwork
    sender: Party
    receiver: Party
    on_hosts: bool = False
    """Whether to model the hosts: packets are then lost at unbound ports, and where tunnels or bridge mappings are
    missing.
    """
    tracing: bool = False
    """Whether each set records the tables that it visits."""
    visits: Visits | None = None
    answering: bool = False
    """Whether the packets are replies."""
    watched: Mapping[str, Sequence[Range]] | None = None
    """For spoofing senders: the ports that their packets must not reach, each with the addresses for which its VM
    answers ARP.
    """
    absent: frozenset[int] = frozenset()
    """Hosts that are assumed to be down."""
    varies_ports: bool = False
    """Whether even a single L4 port is sent as a set, so that a port that has become a number is known to be
    translated.
    """
    unparsed: list[Unparsed] = []  # noqa: RUF012
    """The flows that all walks with this context have had to leave out."""

    def turned(self) -> WalkContext:
        """The context for the replies."""
        return replace(self, sender=self.receiver, receiver=self.sender, answering=not self.answering)


type Effect = Callable[["SetWalk", PacketSet, Any], Sequence[PacketSet] | None]
"""A function that implements a logical action. It either changes the packets in place and returns None, or returns the
packet sets on which the next action runs.
"""
EFFECTS: dict[type, Effect] = {}
"""The implementation of each action class. Actions without an entry do not affect forwarding."""


def effect(*kinds: type) -> Callable[[Effect], Effect]:
    """Register the function for these classes of actions."""

    def register(function: Effect) -> Effect:
        EFFECTS.update(dict.fromkeys(kinds, function))
        return function

    return register


class SetWalk:
    """Follows packet sets until all are delivered or lost. Packets that `exits` accepts are delivered even if a router
    is behind their output port.

    Sets wait in a priority queue, ordered by hop count and table. A set's position only increases, so all sets that can
    be merged in a table have arrived before the table is visited. The hop limit ends forwarding loops.
    """

    follows_physical_networks = True
    """Whether packets that leave by a localnet port are followed when they enter again."""

    def __init__(
        self, context: WalkContext, sets: Iterable[PacketSet], exits: Callable[[PacketSet], bool] = lambda _: False
    ) -> None:
        self.context = context
        self.network = context.network
        self.exits = exits
        self.delivered: list[PacketSet] = []
        """The packets that have left the network, through the port in their `outport`."""
        self.lost: list[PacketSet] = []
        """The packets that were dropped, rejected, or sent to ovn-controller."""
        self.forwarded: list[Step] = []
        """The packets at each flow that `is_forwarding`, in the order of their paths."""
        self.ties: list[Tie] = []
        """The packets for which it is undefined which of two flows applies."""
        self._tables = tables_in(self.network)
        self._waiting: dict[tuple[int, int, str], list[PacketSet]] = {}
        self._remote_ports: dict[str, tuple[Range, ...]] = {}
        self._order: list[tuple[int, int, str]] = []
        self.network.pause()
        for packets in sets:
            self.send(packets.copy())
        while self._order:
            for each in merged(self._waiting.pop(heappop(self._order))):
                self._visit(each)
        self.delivered = merged(self.delivered)

    def send(self, packets: PacketSet) -> None:
        """Queue packets for their current table."""
        if packets.hops > MAX_HOPS:
            self.lost.append(packets)
            return
        packets = self._skip_register_tables(packets)
        place = packets.hops, packets.pipeline * LONGEST + packets.table, packets.datapath.uuid
        if place in self._waiting:
            self._waiting[place].append(packets)
        else:
            heappush(self._order, place)
            self._waiting[place] = [packets]

    def go_on(self, packets: PacketSet) -> None:
        """Queue packets for the next table."""
        packets.table += 1
        self.send(packets)

    def _skip_register_tables(self, packets: PacketSet) -> PacketSet:
        """Advance packets past the tables that only test and set registers, and past this zone's ACLs and QoS rules for
        remote ports.
        """
        table_at = self._tables.table
        visits = self.context.visits
        uuid = packets.datapath.uuid
        word = _WORDS[packets.pipeline]
        remote = self._remote_ports.get(uuid)
        if remote is None:
            remote = self._remote_ports[uuid] = _remote_port_numbers(self.network, uuid)
        while True:
            place = (uuid, (word, packets.table))
            fields = packets.fields
            if visits is not None:
                visits.setdefault(place, []).append(packets)
            table = table_at(place)
            if table.is_idle:
                packets.table += 1
                continue
            foreign, local = within(fields[_OWN_PORT[packets.pipeline]], remote, packets.boxes) if remote else _NEITHER
            if foreign and _ZONE_POLICY.search(self._tables.stage_name(table)):
                if not local:
                    packets.table += 1
                    continue
                self.go_on(packets.copy(foreign))
                packets = packets.copy(local)
            flows, loads, _ = table.possible_flows(fields)
            if loads is None or (loads and not all(isinstance(fields[at], int) for at, _, _ in loads)):
                return packets
            if loads or self.context.tracing:
                packets = self._matched(flows[0], packets, packets.boxes)
            for at, value, mask in loads:
                packets.fields[at] = number_at(fields[at], 0) & ~mask | value
            packets.table += 1

    def _visit(self, packets: PacketSet) -> None:
        """Divide packets among the flows of their table."""
        table = self._tables.table((packets.datapath.uuid, (_WORDS[packets.pipeline], packets.table)))
        name_of = self.network.port_number.names.__getitem__
        groups = partial(groups_of, self.network, packets)
        flows = table.candidates(packets.fields, packets.boxes, name_of, groups)
        if left := self._try_all(flows, packets):
            self.lost.append(self._matched(sb.LogicalFlow(table.any_uuid()), packets, left))

    def _try_all(self, flows: list[sb.LogicalFlow], packets: PacketSet) -> list[Box]:
        """Apply to each packet the first flow that it matches. Returns the packets that match no flow."""
        left = packets.boxes
        rivals: dict[int, Rivals] = {}
        for after, flow in enumerate(flows, 1):
            before, left = left, self._try(flow, packets, left)
            if left is not before and after < len(flows) and (priority := flow.priority) == flows[after].priority:
                if priority not in rivals:
                    rivals[priority] = Rivals([each for each in flows[after - 1 :] if each.priority == priority])
                self._note_ties(flow, list(rivals[priority].of(flow)), packets, before)
            if not left:
                break
        return left

    def _note_ties(
        self, flow: sb.LogicalFlow, rivals: list[sb.LogicalFlow], packets: PacketSet, boxes: list[Box]
    ) -> None:
        taken = self._split(flow, packets, boxes)[0] if rivals else []
        if taken:
            for rival in rivals:
                if both := self._split(rival, packets, taken)[0]:
                    self.ties.append(Tie(packets.datapath, flow, rival, both))

    def _split(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> Divided:
        """Divide packets by whether they match a flow."""
        count = self.network.unreadable_tests
        divided = self._test(flow, packets, boxes)
        if self.network.unreadable_tests != count and (
            possible := readable_predicate(flow.match)(self.network, packets, boxes)[0]
        ):
            self.context.unparsed.append(Unparsed(packets.datapath, flow, possible))
        return divided

    def _test(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> Divided:
        matches = match_predicate(flow.match)
        if not self.network.is_translated(flow):
            return matches(self.network, packets, boxes)
        if packets.fields[slot.CT_STATE] and not number_at(packets.fields[slot.CT_STATE], 0) & ct.INVALID:
            return matches(self.network, packets.as_tracked() if packets.fields[slot.CT_MARK] else packets, boxes)
        # Such a flow takes TCP, UDP and SCTP from the packet's connection, and these packets have none.
        with_ports, others = within(packets.fields[slot.NW_PROTO], _WITH_PORTS, boxes)
        unknown = packets.copy()
        unknown.fields[slot.NW_PROTO] = 0
        inside, outside = matches(self.network, unknown, with_ports)
        more, less = matches(self.network, packets, others)
        return inside + more, outside + less

    def _try(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box], *, is_filled: bool = False) -> list[Box]:
        """Apply a flow to the packets that match it. Returns the remaining packets."""
        if not is_filled and ("^" in flow.match or "^" in flow.actions):
            return self._try_template(flow, packets, boxes)
        self.network.steps += 1 + len(boxes) // 8
        inside, outside = self._split(flow, packets, boxes)
        # Ignore a flow that matches only the packets from a VM to itself. Splitting those off would leave one box for
        # each VM.
        if not inside or (outside and all(map(is_to_itself, inside))):
            return boxes
        if flow.actions == "next;" and packets.fields[HOST] != ANY_HOST:
            self.go_on(self._matched(flow, packets, inside if outside else boxes))
            return outside
        actions, needs = actions_of(flow.actions, packets.pipeline, packets.table)
        count = self.network.unreadable_tests
        inside, unfit = needs(self.network, packets, inside)
        if not inside:
            if self.network.unreadable_tests != count:
                self.context.unparsed.append(Unparsed(packets.datapath, flow, unfit))
            return boxes
        matched = self._matched(flow, packets, inside if outside or unfit else boxes)
        if matched.fields[HOST] == ANY_HOST and (resident := RESIDENT.search(flow.match)):
            port = self.network.port(unquote(resident[1]))
            host = self.network.host_number(port.chassis) if port else ANY_HOST
            if self.follows_physical_networks and on_other_segment(self.network, matched, 0, host):
                return outside + unfit
            actions = actions if self._is_taken_by(host, matched) else ()
            # Keep a broadcast for the remaining flows too, because this flow does not match on the other hosts.
            unfit = unfit + inside if cut(packets.fields[slot.ETH_DST], MULTICAST_BIT, 1) == 1 else unfit
        if is_forwarding(flow.actions):
            self.forwarded.append(Step(packets.datapath, packets.fields, matched.boxes, flow.uuid, flow.actions))
        self.lost += [each for each in self.act(matched, actions) if not each.gone]
        return outside + unfit

    def _is_taken_by(self, host: int, packets: PacketSet) -> bool:
        """Assign packets from a physical network to a host. Returns whether they can reach that host."""
        packets.fields[HOST] = host
        return not self.context.on_hosts or (
            host not in self.context.absent and is_linked(self.network, packets.datapath.uuid, ANY_HOST, host)
        )

    def _try_template(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> list[Box]:
        """Like `_try`, for a flow with template variables, which each chassis expands."""
        within = None if lets_pass(flow.actions) else self.network.tags_of(flow).get(DROPS_WITHIN)
        left: list[Box] = []
        for host, some in cases(packets.fields[HOST], boxes):
            for variables in self.network.template_variables(host, packets.datapath.uuid):
                match = expand_templates(flow.match, variables)
                if within and not may_run_upstream(self.network, host):
                    match = valid_match(match, within, partial(match_error, self.network))
                filled = row_with(flow, match=match, actions=expand_templates(flow.actions, variables))
                some = self._try(filled, packets, some, is_filled=True) if some else some
            left += some
        return tidy(left)

    def _matched(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> PacketSet:
        matched = packets.copy(boxes if boxes is packets.boxes else tidy(boxes))
        if self.context.tracing:
            matched.trail = packets.trail, packets.datapath, flow, packets.fields
        return matched

    def act(self, packets: PacketSet, actions: Sequence[Action]) -> Sequence[PacketSet]:
        """Run actions on packets. Returns the sets that reach the end of the actions."""
        for at, action in enumerate(actions, 1):
            function = EFFECTS.get(type(action))
            parts = function(self, packets, action) if function else None
            if parts is not None:
                return [left for part in parts for left in self.act(part, actions[at:])]
        return (packets,)


@remembered
def _remote_port_numbers(network: ReadNetwork, datapath: str) -> tuple[Range, ...]:
    ports = () if network.datapath(datapath).is_router else network.remote_ports(datapath)
    return merge((number, number) for number in (network.port_number(port.name) for port in ports))


def merged(sets: list[PacketSet]) -> list[PacketSet]:
    """Merge the packet sets that have equal fields and state, and differ only in which original packets
    they contain.
    """
    if len(sets) < 2:
        return sets
    alike: dict[tuple[Any, ...], list[PacketSet]] = {}
    for packets in sets:
        alike.setdefault((packets.datapath, packets.state()), []).append(packets)
    return [
        some[0].copy(tidy([box for each in some for box in each.boxes])) if len(some) > 1 else some[0]
        for some in alike.values()
    ]
