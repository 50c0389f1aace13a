"""Compares the logical flows and the reachability before and after a change."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from enum import StrEnum
from typing import NamedTuple, TypeAlias

from pyovn.core.value import Value
from pyovn.diagnostics.engine.explain.listing import TrafficLine, lines
from pyovn.diagnostics.engine.explain.survey import Landing, Reachability, SurveyTerms
from pyovn.diagnostics.engine.reach import forging
from pyovn.diagnostics.engine.reach.flows import LogicalTable, tables_in
from pyovn.diagnostics.engine.reach.space import (
    PROTOCOL,
    SENDER,
    TARGET,
    Box,
    divide,
    intersect,
    spread,
    subtract,
    subtract_similar,
    tidy,
)
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.endpoints.groups import OUTSIDE, EndGroup, EndSet, ends_in, everybody
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, End, plain_address
from pyovn.diagnostics.model.endpoints.translations import balanced, external_addresses
from pyovn.diagnostics.model.network.links import links
from pyovn.diagnostics.model.network.ranges import Undecidable
from pyovn.diagnostics.model.network.view import PHYSICAL, SOUTHBOUND, TRANSLATED, ReadNetwork
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.diagnostics.tools.policy.exposure import Arrival, ExposureTerms, arrivals
from pyovn.diagnostics.tools.policy.scope import ALL_PAIRS, Pairs, Scope
from pyovn.diagnostics.tools.policy.unusual import only_in
from pyovn.diagnostics.tools.policy.witness import Exposed
from pyovn.logical.constants import format_number
from pyovn.logical.uses import action_uses, match_uses
from pyovn.ovsdb.change import Change
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds

AT_ONCE = 10
"""The number of target switches or addresses that are analyzed together in one batch."""
BEYOND = frozenset([INTERNET, NEIGHBOR])

Task: TypeAlias = tuple[list[EndSet], list[EndSet]]
"""One batch of the comparison: the senders on one logical switch, and some targets. Each is a list of two sets, for
before and after the change.
"""
Pair: TypeAlias = tuple[Reachability, Reachability]


class FlowText(NamedTuple):
    """A logical flow without its datapaths."""

    is_egress: bool
    table: int
    priority: int
    stage: str
    match: str
    actions: str
    is_for_row: bool
    """Whether the flow comes from a northbound row, rather than being a default flow."""


class ChangeKind(StrEnum):
    """The ways in which the outcome of traffic can change. The values appear in text and JSON."""

    LOST = "lost"
    GAINED = "gained"
    GAINED_SOMETIMES = "gained sometimes"
    ONLY_SOMETIMES = "only sometimes"
    NOW_ALWAYS = "now always"
    GAINED_ONE_WAY = "gained one way"
    LOST_ONE_WAY = "lost one way"
    LOST_UNUSUAL = "lost unusual"
    GAINED_UNUSUAL = "gained unusual"

    @property
    def is_loss(self) -> bool:
        """Whether the packets arrive only before the change."""
        return self in (ChangeKind.LOST, ChangeKind.LOST_ONE_WAY, ChangeKind.LOST_UNUSUAL)


class TrafficChange(Value, frozen=True):
    """Traffic whose outcome has changed."""

    change: ChangeKind
    """`gained` or `lost`, which `one way` or `unusual` may follow; `gained sometimes`; `only sometimes`; or
    `now always`.
    """
    ipv6: bool
    """Whether the traffic is IPv6."""
    line: TrafficLine
    """The senders, targets and protocols."""
    receiver: str = ""
    """The VM that gains or loses the traffic, if that is addressed to a VIP or NAT address."""


_FLOW_COLUMNS = (
    "_uuid",
    "logical_datapath",
    "logical_dp_group",
    "pipeline",
    "table_id",
    "priority",
    "match",
    "actions",
    "external_ids",
)


def flow_difference(
    networks: tuple[ReadNetwork, ReadNetwork], changes: list[Change], may_repeat_flows: Callable[[str], bool]
) -> list[dict[FlowText, set[str]]]:
    """The lost and the gained flows, each with its datapaths.

    `may_repeat_flows` tells whether a datapath may have a flow in two rows.
    """
    asked = [["_uuid", "==", ["uuid", change.uuid]] for change in changes if change.table is sb.LogicalFlow]
    asked += [
        ["logical_dp_group", "==", ["uuid", change.uuid]] for change in changes if change.table is sb.LogicalDPGroup
    ]
    before, after = sides = [dict[FlowText, set[str]]() for _ in networks]
    for network, by_flow in zip(networks, sides):
        for rows in network.southbound.fetch(sb.LogicalFlow, asked, _FLOW_COLUMNS):
            for row in rows:
                groups = network.southbound.among(sb.LogicalDPGroup, "_uuid", present(row.logical_dp_group))
                by_flow.setdefault(_text_of(row), set()).update(
                    present(row.logical_datapath), *(group.datapaths for group in groups)
                )
    lost = _only_in(before, after, networks[1], may_repeat_flows)
    gained = _only_in(after, before, networks[0], may_repeat_flows)
    return [lost, gained]


def _text_of(row: sb.LogicalFlow) -> FlowText:
    ids = row.external_ids
    is_egress = row.pipeline == "egress"
    return FlowText(
        is_egress,
        row.table_id,
        row.priority,
        FlowIds.stage_name(ids),
        row.match,
        row.actions,
        FlowIds.stage_hint in ids,
    )


def _only_in(
    own: dict[FlowText, set[str]],
    others: dict[FlowText, set[str]],
    network: ReadNetwork,
    may_repeat_flows: Callable[[str], bool],
) -> dict[FlowText, set[str]]:
    """The flows of `own` on the datapaths on which `network` has them neither in its changed rows, which are `others`,
    nor in any other.
    """
    found = {}
    for flow, datapaths in own.items():
        only = datapaths - others.get(flow, set())
        only -= {datapath for datapath in only if may_repeat_flows(datapath) and _has_flow(network, datapath, flow)}
        if only:
            found[flow] = only
    return found


def _has_flow(network: ReadNetwork, datapath: str, flow: FlowText) -> bool:
    table = tables_in(network).table((datapath, ("egress" if flow.is_egress else "ingress", flow.table)))
    return (flow.priority, flow.match, flow.actions) in _flows_in(network, table)


@remembered
def _flows_in(network: ReadNetwork, table: LogicalTable) -> set[tuple[int, str, str]]:
    return {(row.priority, row.match, row.actions) for row in table.all_flows()}


class Comparison:
    """Compares all traffic that a change can affect, beginning with the endpoints nearest to the change."""

    def __init__(
        self,
        networks: tuple[ReadNetwork, ReadNetwork],
        changes: list[Change],
        flows: list[dict[FlowText, set[str]]],
        servers: tuple[str, ...] = (),
    ) -> None:
        self._networks = networks
        self._servers = {End(each, each, None, (each,)) for each in servers}
        """External addresses that are compared as targets, besides those that stand for the internet."""
        self._touched = {datapath for side in flows for datapaths in side.values() for datapath in datapaths}
        addresses = {each for side in flows for flow in side for each in match_uses(flow.match).addresses}
        self._named = {format_number(each.value, each.format) for each in addresses}
        """The addresses that appear in changed flows and address sets."""
        self._is_anywhere = False
        self._with_other_rows: set[str] = set()
        """The datapaths of which something else than flows has changed."""
        for change in changes:
            self._note(change)
        self._touched |= self._with_other_rows
        self._flows = flows
        self._parts: list[tuple[bool, Reachability, Reachability]] = []
        self._arrivals: list[list[Arrival]] = [[], []]
        self.left_out: list[str] = []
        """Descriptions of the traffic that the change may affect but that was not compared."""

    def _note(self, change: Change) -> None:
        for row in (change.old, change.new):
            if isinstance(row, sb.PortBinding | sb.MulticastGroup | sb.MACBinding | sb.StaticMACBinding):
                (self._with_other_rows if _is_visible(change) else self._touched).add(row.datapath)
            elif isinstance(row, sb.PortGroup):
                self._with_other_rows |= {
                    each.uuid for each in self._networks[1].switches() if row.name.startswith(f"{each.key}_")
                }
            elif isinstance(row, sb.LogicalFlow) and TRANSLATED in row.tags:
                # Compare the whole network: this flow matches L4 ports from conntrack, so an unchanged match can select
                # other packets after this change.
                self._is_anywhere = True
        self._is_anywhere |= change.table in (sb.AddressSet, sb.ChassisTemplateVar, sb.FDB)
        old, new = (set(row.addresses if isinstance(row, sb.AddressSet) else ()) for row in (change.old, change.new))
        self._named |= set(map(plain_address, old ^ new))

    def follow(self, max_steps: int | None, *, unusual: bool) -> None:
        """Compare the traffic between pairs of endpoints until `max_steps` is used up: first ordinary traffic, and
        then, with `unusual`, spoofed packets.
        """
        if not self._touched and not self._is_anywhere:
            return
        groups = self._groups()
        scope = self._scope(groups)
        pairs = followed = 0
        # Without pings, each pair takes less than half the steps, so half of them cover as many pairs.
        reserve = max_steps // 2 if max_steps and not scope.traffic.is_all else 0
        tasks = ((task, traffic) for some, traffic in scope.ordinary() for task in self._tasks(groups, scope, some))
        for (senders, targets), traffic in tasks:
            count = max(len(some) * len(others) - len(some & others) for some, others in zip(senders, targets))
            pairs += count
            if count and self._steps_left(max_steps) > reserve:
                followed += count
                for ipv6 in filter(scope.sources.get, (False, True)):
                    terms = SurveyTerms(
                        traffic, on_hosts=False, families=(ipv6,), varies_ports=scope.traffic.limits_ports
                    )
                    before, after = (Reachability(*side, terms) for side in zip(self._networks, senders, targets))
                    self._parts.append((ipv6, before, after))
        self.left_out += self._not_understood()
        if followed != pairs:
            self.left_out.append(
                f"of {pairs:,} pairs, only the {followed:,} nearest to the change were checked, with ordinary packets"
            )
        if followed != pairs or not unusual:
            return
        try:
            self._arrivals = [self._arriving(at, groups[at], scope, self._steps_left(max_steps)) for at in range(2)]
        except Undecidable as error:
            reason = str(error) if self._steps_left(max_steps) > 0 else "there are too many"
            self.left_out.append(f"unusual packets were not checked: {reason}")

    def _not_understood(self) -> list[str]:
        """The reasons why the fate of some compared packets is not known on either side of the change."""
        passages = (passage for _, *sides in self._parts for side in sides for passage in side.passages)
        return list(dict.fromkeys(each.sentence for passage in passages for each in not_understood(passage.context)))

    def _steps_left(self, max_steps: int | None) -> int:
        return forging.MAX_STEPS if max_steps is None else max_steps - sum(network.steps for network in self._networks)

    def _groups(self) -> list[EndGroup]:
        """The VMs from which packets can reach a changed datapath, and the internet, before and after the change."""
        linked = self._linked()
        return [
            {switch: ends for switch, ends in everybody(each).items() if self._is_anywhere or switch in linked}
            for each in self._networks
        ]

    def _scope(self, groups: list[EndGroup]) -> Scope:
        """The pairs whose packets can match a changed row."""
        ends = [
            (*_virtual_ends(network), *self._servers, *ends_in(group)) for network, group in zip(self._networks, groups)
        ]
        scope = Scope(
            self._networks, [{end.key: end for end in sorted(some, key=lambda end: end.key)} for some in ends]
        )
        if self._is_anywhere:
            scope.add(ALL_PAIRS)
            return scope
        for datapath in self._with_other_rows:
            scope.add_datapath(datapath)
        for is_gained, side in enumerate(self._flows):
            for flow, datapaths in side.items():
                for datapath in datapaths:
                    if action_uses(flow.actions).calls("put_dhcp_opts", "put_dhcpv6_opts", "put_nd_ra_opts"):
                        # The replies have the routes of VMs, and so affect packets that do not match the flow.
                        scope.add_datapath(datapath)
                    else:
                        scope.add_flow(bool(is_gained), datapath, flow.stage, flow.match)
        for datapath in self._touched:
            if any(network.datapath(datapath).is_router for network in self._networks):
                scope.add_outside(datapath)
        return scope

    def _arriving(self, side: int, group: EndGroup, scope: Scope, max_steps: int) -> list[Arrival]:
        """All packets, including spoofed ones, that the senders in the scope can deliver to its targets.

        `side` is 0 for before the change and 1 for after.
        """
        # A path through an external router consists of a path to the outside and one from there. Both are compared, so
        # skip the whole.
        terms = ExposureTerms(
            scope.traffic.protocols(), through_external_routers=False, ports=scope.traffic.forged_ports()
        )
        terms = terms._replace(sources=(scope.sources[False], scope.sources[True]))
        network = self._networks[side]
        found = list[Arrival]()
        limit = network.steps + max_steps
        ends = ends_in(group)
        inward, outward = (_batches(some) for some in divide(scope.forged, TARGET, ~scope.internet))
        to_outside = terms._replace(destinations=(scope.outward[False], scope.outward[True]))
        # No packet counts that goes from the outside to the outside.
        batches = [(box, terms) for box in inward] + [
            (box, to_outside) for box in divide(outward, SENDER, ~scope.internet)[0]
        ]
        for box, own in batches:
            senders, targets = (
                some | BEYOND if INTERNET in some else some for some in (scope.among(ends, each) for each in box)
            )
            # A localport belongs to a service of the hosts, which could send anything anywhere.
            senders = frozenset(end for end in senders if end.port is None or end.port.kind != "localport")
            if senders and targets:
                bystanders = scope.bystanders(senders | targets) if box[SENDER] > 0 else frozenset[str]()
                found += arrivals(
                    network, senders, targets, own._replace(max_steps=limit - network.steps, bystanders=bystanders)
                )
        return found

    def _tasks(self, groups: list[EndGroup], scope: Scope, pairs: Pairs) -> Iterator[Task]:
        """These pairs of endpoints, in batches, in the order of their likely importance.

        A switch is *near* if its flows have changed, or if a changed flow or address set names one of its addresses.
        The order is: near to near, far to near, near to far, then all to VIPs and NAT addresses. Far to far comes last,
        and is skipped if the change is confined to switches that carry no transit traffic. A caller that runs out of
        steps thus misses the least likely pairs.
        """
        named = {
            switch
            for group in groups
            for switch, ends in group.items()
            if any(self._named.intersection(end.addresses) for end in ends)
        }
        near = named | self._touched
        ordered = sorted(groups[0] | groups[1], key=lambda switch: (switch != OUTSIDE, switch not in named))
        virtual = list(map(_virtual_ends, self._networks))
        first = [{end for end in some if end.key in self._named} for some in virtual]
        switches = [switch for switch in ordered if switch != OUTSIDE]
        close, far = (
            _portions(groups, [switch for switch in switches if (switch in near) == is_near])
            for is_near in (True, False)
        )
        close.append([group[OUTSIDE] | some | self._servers for group, some in zip(groups, first)])
        others = [{end.key: frozenset([end]) for end in ends - some} for ends, some in zip(virtual, first)]
        addresses = _portions(others, sorted(others[0] | others[1]))
        order = [(True, close), (False, close), (True, far), (True, addresses), (False, addresses)]
        for is_near, portions in order if self._is_confined() else (*order, (False, far)):
            elements = [scope.elements(before | after) for before, after in portions]
            for switch in ordered:
                if (switch in near) == is_near:
                    yield from _within(
                        scope, pairs, [group.get(switch, frozenset()) for group in groups], zip(portions, elements)
                    )

    def _linked(self) -> set[str]:
        """The datapaths from which packets can reach the changed ones."""
        reached = {OUTSIDE}
        frontier = self._touched
        physical = {each for network in self._networks for each in physical_ports(network)}
        while frontier:
            reached |= frontier
            frontier = {
                other for network in self._networks for each in frontier for other in links(network).get(each, ())
            } - reached
            # Add all switches with a physical network once one of them is reached, because they can reach each other
            # without a logical link.
            frontier |= (physical if physical & reached else set()) - reached
        return reached

    def _is_confined(self) -> bool:
        """Whether the change affects only logical switches that carry no transit traffic: no routers, and no switches
        with several links or a physical network.
        """
        changed = [(network, datapath) for network in self._networks for datapath in self._touched]
        return not self._is_anywhere and not any(
            network.datapath(datapath).is_router
            or len(network.peers(datapath)) > 1
            or any(port.kind in PHYSICAL for port in network.ports(datapath))
            for network, datapath in changed
        )

    def differences(self) -> tuple[tuple[TrafficChange, ...], tuple[TrafficChange, ...]]:
        """The changed traffic, and the changes in which VMs receive the traffic for VIPs and NAT addresses."""
        traffic: list[TrafficChange] = []
        behind: list[TrafficChange] = []
        reported: dict[bool, list[Box]] = {False: [], True: []}
        for ipv6 in (False, True):
            parts = [(before, after) for family, before, after in self._parts if family == ipv6]
            for kind, by_part in _ordinary(parts).items():
                is_loss = kind.is_loss
                traffic += (
                    TrafficChange(kind, ipv6, line)
                    for line in lines(self._networks[not is_loss], list(by_part), by_part.__getitem__)
                )
                reported[is_loss] += [box for boxes in by_part.values() for box in boxes]
            for (is_loss, landing), by_part in sorted(
                _moved(parts).items(), key=lambda each: (not each[0][0], each[0][1])
            ):
                network = self._networks[not is_loss]
                kind = ChangeKind.LOST if is_loss else ChangeKind.GAINED
                listed = lines(network, list(by_part), by_part.__getitem__)
                behind += (TrafficChange(kind, ipv6, line, _receiver(network, landing)) for line in listed)
                receiver = 1 << network.end_number(landing.name)
                reported[is_loss] += (
                    (box[SENDER], receiver, *box[PROTOCOL:]) for boxes in by_part.values() for box in boxes
                )
        return (*traffic, *self._unusual(reported)), tuple(behind)

    def _unusual(self, reported: dict[bool, list[Box]]) -> Iterator[TrafficChange]:
        for kind in (ChangeKind.LOST_UNUSUAL, ChangeKind.GAINED_UNUSUAL):
            is_loss = kind.is_loss
            network = self._networks[not is_loss]
            found = list(
                only_in(self._arrivals[not is_loss], self._arrivals[is_loss], reported[is_loss], is_loss=is_loss)
            )
            for ipv6 in (False, True):
                exposed = Exposed(network, [each for each in found if each.packets.ipv6 == ipv6])
                yield from (
                    TrafficChange(kind, ipv6, line) for line in lines(network, [exposed], lambda part: part.boxes)
                )


def _is_visible(change: Change) -> bool:
    """Whether a change of a southbound row concerns a column that the analysis reads."""
    columns = SOUTHBOUND[change.table].split()
    return (
        change.old is None
        or change.new is None
        or any(getattr(change.old, each) != getattr(change.new, each) for each in columns)
    )


def _within(
    scope: Scope, pairs: Pairs, senders: list[EndSet], portions: Iterable[tuple[list[EndSet], int]]
) -> Iterator[Task]:
    """The batches for the senders of one switch, without the endpoints that are in none of the pairs."""
    own = scope.elements(senders[0] | senders[1])
    boxes = [box for box in pairs if box[SENDER] & own]
    for targets, elements in portions:
        if near := [box for box in boxes if box[TARGET] & elements]:
            some = spread(near, SENDER)
            others = spread(near, TARGET)
            # Leave out the only sender as its own target. The internet would try every router to reach itself.
            others &= ~own if own.bit_count() == 1 else -1
            yield [scope.among(each, some) for each in senders], [scope.among(each, others) for each in targets]


def _batches(pairs: list[Box]) -> list[Box]:
    """Boxes that cover the pairs, and of which no two have the same target."""
    batches: list[Box] = []
    for senders, targets in pairs:
        shared = [(some | senders, others & targets) for some, others in batches]
        rest = [(some, others & ~targets) for some, others in batches]
        batches = tidy([box for box in (*shared, *rest, (senders, targets & ~spread(batches, TARGET))) if box[TARGET]])
    return batches


@remembered
def _virtual_ends(network: ReadNetwork) -> EndSet:
    """The VIPs and NAT addresses."""
    return frozenset(End(each, each, None, (each,)) for each in (*balanced(network), *external_addresses(network)))


def _ordinary(parts: list[Pair]) -> dict[ChangeKind, dict[Reachability, list[Box]]]:
    lost = {before: subtract_similar(before.answered, after.answered) for before, after in parts}
    gained = {after: subtract_similar(after.answered, before.answered) for before, after in parts}
    # A VM that moves to another logical switch is analyzed in two batches, so cancel losses against the gains of all
    # batches.
    all_lost, all_gained = ([box for boxes in side.values() for box in boxes] for side in (lost, gained))
    unreliable = {
        after: subtract_similar(subtract_similar(after.answered, after.reliable), before.at_risk)
        for before, after in parts
    }
    return {
        ChangeKind.LOST: {part: subtract(boxes, all_gained) if boxes else [] for part, boxes in lost.items()},
        ChangeKind.GAINED: {
            part: subtract(boxes, all_lost + part.at_risk) if boxes else [] for part, boxes in gained.items()
        },
        ChangeKind.GAINED_SOMETIMES: {after: subtract(unreliable[after], before.answered) for before, after in parts},
        ChangeKind.ONLY_SOMETIMES: {after: intersect(unreliable[after], before.answered) for before, after in parts},
        ChangeKind.NOW_ALWAYS: {
            after: subtract_similar(subtract_similar(after.reliable, before.reliable), gained[after])
            for before, after in parts
        },
        ChangeKind.GAINED_ONE_WAY: {after: subtract_similar(after.one_way, before.arrives) for before, after in parts},
        ChangeKind.LOST_ONE_WAY: {before: subtract_similar(before.one_way, after.arrives) for before, after in parts},
    }


def _moved(parts: list[Pair]) -> dict[tuple[bool, Landing], dict[Reachability, list[Box]]]:
    """The traffic to VIPs and NAT addresses that a receiver gets only before the change, or only after it.

    The key is (whether it is a loss, receiver).
    """
    sides: list[dict[Landing, dict[Reachability, list[Box]]]] = [{}, {}]
    for side, part in (each for pair in parts for each in zip(sides, pair)):
        for landing, boxes in part.landings():
            side.setdefault(landing, {}).setdefault(part, []).extend(boxes)
    moved = {}
    for is_loss, (own, other) in ((True, sides), (False, sides[::-1])):
        for landing, by_part in own.items():
            known = [box for boxes in other.get(landing, {}).values() for box in boxes]
            moved[is_loss, landing] = {
                part: rest for part, boxes in by_part.items() if (rest := tidy(subtract_similar(boxes, known)))
            }
    return moved


def _receiver(network: ReadNetwork, landing: Landing) -> str:
    """Format a receiver, such as `db1 at 10.0.2.2:5432`."""
    port = network.port(landing.name)
    address = f"[{landing.address}]" if ":" in landing.address and landing.port else landing.address
    return (
        f"{(port and port.friendly) or landing.name}{f' at {address}' if address else ''}"
        f"{f':{landing.port}' if landing.port else ''}"
    )


def _portions(groups: list[EndGroup], keys: list[str]) -> list[list[EndSet]]:
    """Split the keys into batches. Each batch is a pair of endpoint sets, for before and after."""
    some = (keys[at : at + AT_ONCE] for at in range(0, len(keys), AT_ONCE))
    return [[ends_in({key: group[key] for key in few if key in group}) for group in groups] for few in some]
