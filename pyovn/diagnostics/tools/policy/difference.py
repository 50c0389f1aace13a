"""Compares the logical flows and the reachability before and after a change.

For example, a new ACL drops `tcp.dst == 5432` on the switch of db1. `flow_difference` finds a gained flow on that
switch. `Comparison` then sends the packets that can match it through both networks, and `differences` has one change:
*lost*, from web1 to db1, tcp 5432.

A large network has too many pairs of endpoints to compare at once. So they are compared in batches, the nearest to the
change first, until a budget of steps is used up.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from enum import StrEnum
from typing import NamedTuple

from pyovn.core.value import Value
from pyovn.diagnostics.engine.explain.survey import Landing, Reachability, SurveyTerms
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine, lines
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


class Sides[T](NamedTuple):
    """Something that exists once before the change and once after it."""

    before: T
    after: T

    def having(self, *, is_loss: bool) -> T:
        """The side on which lost or gained traffic passes."""
        return self.before if is_loss else self.after


class Batch(NamedTuple):
    """The endpoints that are compared together: the senders on one logical switch, and some targets."""

    senders: Sides[EndSet]
    targets: Sides[EndSet]

    def pair_count(self) -> int:
        """The number of pairs of different endpoints, on the side that has more."""
        sides = zip(self.senders, self.targets)
        return max(len(senders) * len(targets) - len(senders & targets) for senders, targets in sides)


type BoxesByPart = dict[Reachability, list[Box]]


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
        """`changes` are those of the southbound database, and `flows` is the result of `flow_difference`."""
        self._networks = Sides(*networks)
        self._flows = flows
        self._servers = {End(each, each, None, (each,)) for each in servers}
        """External addresses that are compared as targets, besides those that stand for the internet."""
        self._touched = set[str]()
        """The datapaths of which anything has changed."""
        self._with_other_rows = set[str]()
        """The datapaths of which something else than flows has changed."""
        self._named = set[str]()
        """The addresses that appear in changed flows and address sets."""
        self._affects_all_datapaths = False
        for datapaths_by_flow in flows:
            for flow, datapaths in datapaths_by_flow.items():
                self._touched |= datapaths
                self._named.update(format_number(each.value, each.format) for each in match_uses(flow.match).addresses)
        for change in changes:
            self._note(change)
        self._touched |= self._with_other_rows

        self._parts: list[tuple[bool, Sides[Reachability]]] = []
        """The result of each batch, after whether it is for IPv6."""
        self._arrivals: Sides[list[Arrival]] = Sides([], [])
        self.left_out: list[str] = []
        """Descriptions of the traffic that the change may affect but that was not compared."""

    def _note(self, change: Change) -> None:
        """Record which datapaths and addresses a changed row concerns."""
        for row in (change.old, change.new):
            if isinstance(row, sb.PortBinding | sb.MulticastGroup | sb.MACBinding | sb.StaticMACBinding):
                self._touched.add(row.datapath)
                if _is_visible(change):
                    self._with_other_rows.add(row.datapath)
            elif isinstance(row, sb.PortGroup):
                switches = self._networks.after.switches()
                self._with_other_rows.update(each.uuid for each in switches if row.name.startswith(f"{each.key}_"))
            elif isinstance(row, sb.LogicalFlow) and TRANSLATED in row.tags:
                # This flow matches L4 ports from conntrack, so an unchanged match can select other packets afterwards.
                self._affects_all_datapaths = True
        if change.table in (sb.AddressSet, sb.ChassisTemplateVar, sb.FDB):
            self._affects_all_datapaths = True
        old = set(change.old.addresses if isinstance(change.old, sb.AddressSet) else ())
        new = set(change.new.addresses if isinstance(change.new, sb.AddressSet) else ())
        self._named.update(map(plain_address, old ^ new))

    def follow(self, max_steps: int | None, *, unusual: bool) -> None:
        """Compare the traffic between pairs of endpoints until `max_steps` is used up: first ordinary traffic, and
        then, with `unusual`, spoofed packets.
        """
        if not self._touched and not self._affects_all_datapaths:
            return
        groups = self._groups()
        scope = self._scope(groups)
        all_pairs = followed_pairs = 0
        # Without pings, each pair takes less than half the steps, so half of them cover as many pairs.
        reserve = max_steps // 2 if max_steps and not scope.traffic.is_all else 0
        for pairs, traffic in scope.ordinary():
            for batch in self._batches(groups, scope, pairs):
                count = batch.pair_count()
                all_pairs += count
                if count and self._steps_left(max_steps) > reserve:
                    followed_pairs += count
                    terms = SurveyTerms(traffic, on_hosts=False, varies_ports=scope.traffic.limits_ports)
                    self._follow_batch(batch, scope, terms)
        self.left_out += self._not_understood()
        if followed_pairs != all_pairs:
            self.left_out.append(
                f"of {all_pairs:,} pairs, only the {followed_pairs:,} nearest to the change were checked, "
                "with ordinary packets"
            )
        elif unusual:
            self._follow_unusual(groups, scope, max_steps)

    def _follow_batch(self, batch: Batch, scope: Scope, terms: SurveyTerms) -> None:
        for ipv6 in (False, True):
            if scope.sources.get(ipv6):
                of_family = terms._replace(families=(ipv6,))
                before = Reachability(self._networks.before, batch.senders.before, batch.targets.before, of_family)
                after = Reachability(self._networks.after, batch.senders.after, batch.targets.after, of_family)
                self._parts.append((ipv6, Sides(before, after)))

    def _follow_unusual(self, groups: Sides[EndGroup], scope: Scope, max_steps: int | None) -> None:
        try:
            before = self._arriving(self._networks.before, groups.before, scope, self._steps_left(max_steps))
            after = self._arriving(self._networks.after, groups.after, scope, self._steps_left(max_steps))
        except Undecidable as error:
            reason = str(error) if self._steps_left(max_steps) > 0 else "there are too many"
            self.left_out.append(f"unusual packets were not checked: {reason}")
        else:
            self._arrivals = Sides(before, after)

    def _not_understood(self) -> list[str]:
        """The reasons why the fate of some compared packets is not known on either side of the change."""
        sentences = list[str]()
        for _, part in self._parts:
            for passage in (*part.before.passages, *part.after.passages):
                sentences += (reason.sentence for reason in not_understood(passage.context))
        return list(dict.fromkeys(sentences))

    def _steps_left(self, max_steps: int | None) -> int:
        return forging.MAX_STEPS if max_steps is None else max_steps - sum(network.steps for network in self._networks)

    def _groups(self) -> Sides[EndGroup]:
        """The VMs from which packets can reach a changed datapath, and the internet, by their switches."""
        linked = self._linked()

        def group_in(network: ReadNetwork) -> EndGroup:
            by_switch = everybody(network).items()
            return {switch: ends for switch, ends in by_switch if self._affects_all_datapaths or switch in linked}

        return Sides(*map(group_in, self._networks))

    def _scope(self, groups: Sides[EndGroup]) -> Scope:
        """The pairs whose packets can match a changed row."""
        ends_by_key = []
        for network, group in zip(self._networks, groups):
            ends = (*_virtual_ends(network), *self._servers, *ends_in(group))
            ends_by_key.append({end.key: end for end in sorted(ends, key=lambda end: end.key)})
        scope = Scope(self._networks, ends_by_key)
        if self._affects_all_datapaths:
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

    def _arriving(self, network: ReadNetwork, group: EndGroup, scope: Scope, max_steps: int) -> list[Arrival]:
        """All packets, including spoofed ones, that the senders in the scope can deliver to its targets."""
        # A path through an external router consists of a path to the outside and one from there. Both are compared, so
        # skip the whole.
        inward_terms = ExposureTerms(
            scope.traffic.protocols(),
            through_external_routers=False,
            ports=scope.traffic.forged_ports(),
            sources=(scope.sources[False], scope.sources[True]),
        )
        outward_terms = inward_terms._replace(destinations=(scope.outward[False], scope.outward[True]))
        inward, outward = divide(scope.forged, TARGET, ~scope.internet)
        # No packet counts that goes from the outside to the outside.
        outward, _ = divide(_with_each_target_once(outward), SENDER, ~scope.internet)
        searches = [(box, inward_terms) for box in _with_each_target_once(inward)]
        searches += [(box, outward_terms) for box in outward]

        limit = network.steps + max_steps
        ends = ends_in(group)
        found = list[Arrival]()
        for box, terms in searches:
            senders = _with_neighbor(scope.among(ends, box[SENDER]))
            targets = _with_neighbor(scope.among(ends, box[TARGET]))
            # A localport belongs to a service of the hosts, which could send anything anywhere.
            senders = frozenset(end for end in senders if end.port is None or end.port.kind != "localport")
            if senders and targets:
                # A negative set of bits is "all but some", and leaves no bystanders.
                bystanders = scope.bystanders(senders | targets) if box[SENDER] > 0 else frozenset[str]()
                limited = terms._replace(max_steps=limit - network.steps, bystanders=bystanders)
                found += arrivals(network, senders, targets, limited)
        return found

    def _batches(self, groups: Sides[EndGroup], scope: Scope, pairs: Pairs) -> Iterator[Batch]:
        """These pairs of endpoints, in batches, in the order of their likely importance.

        A switch is *near* if its flows have changed, or if a changed flow or address set names one of its addresses. A
        caller that runs out of steps misses the least likely pairs.
        """
        named = set[str]()
        for group in groups:
            for switch, ends in group.items():
                if any(self._named.intersection(end.addresses) for end in ends):
                    named.add(switch)
        switches = sorted(groups.before | groups.after, key=lambda switch: (switch != OUTSIDE, switch not in named))
        near = named | self._touched
        near_switches = [switch for switch in switches if switch in near]
        far_switches = [switch for switch in switches if switch not in near]

        # The outside is near, and so are the VIPs and NAT addresses that the change names.
        outside = list[EndSet]()
        other_addresses = list[EndGroup]()
        for network, group in zip(self._networks, groups):
            virtual = _virtual_ends(network)
            named_virtual = {end for end in virtual if end.key in self._named}
            outside.append(group[OUTSIDE] | named_virtual | self._servers)
            other_addresses.append({end.key: frozenset([end]) for end in virtual - named_virtual})
        near_targets = _portions(groups, [switch for switch in near_switches if switch != OUTSIDE])
        near_targets.append(Sides(*outside))
        far_targets = _portions(groups, [switch for switch in far_switches if switch != OUTSIDE])
        addresses = Sides(*other_addresses)
        address_targets = _portions(addresses, sorted(addresses.before | addresses.after))

        order = [
            (near_switches, near_targets),
            (far_switches, near_targets),
            (near_switches, far_targets),
            (near_switches, address_targets),
            (far_switches, address_targets),
        ]
        if not self._is_confined():
            order.append((far_switches, far_targets))
        for sending_switches, portions in order:
            elements = [scope.elements(targets.before | targets.after) for targets in portions]
            for switch in sending_switches:
                senders = Sides(groups.before.get(switch, frozenset()), groups.after.get(switch, frozenset()))
                yield from _batches_of_switch(scope, pairs, senders, zip(portions, elements))

    def _linked(self) -> set[str]:
        """The datapaths from which packets can reach the changed ones."""
        reached = {OUTSIDE}
        frontier = self._touched
        physical = {each for network in self._networks for each in physical_ports(network)}
        while frontier:
            reached |= frontier
            neighbors = set[str]()
            for network in self._networks:
                for datapath in frontier:
                    neighbors.update(links(network).get(datapath, ()))
            # The switches with a physical network can reach each other without a logical link.
            if physical & reached:
                neighbors |= physical
            frontier = neighbors - reached
        return reached

    def _is_confined(self) -> bool:
        """Whether the change affects only logical switches that carry no transit traffic: no routers, and no switches
        with several links or a physical network.
        """
        changed = [(network, datapath) for network in self._networks for datapath in self._touched]
        return not self._affects_all_datapaths and not any(
            network.datapath(datapath).is_router
            or len(network.peers(datapath)) > 1
            or any(port.kind in PHYSICAL for port in network.ports(datapath))
            for network, datapath in changed
        )

    def differences(self) -> tuple[tuple[TrafficChange, ...], tuple[TrafficChange, ...]]:
        """The changed traffic, and the changes in which VMs receive the traffic for VIPs and NAT addresses."""
        traffic: list[TrafficChange] = []
        behind: list[TrafficChange] = []
        # The packets that have a line already, by whether they are lost.
        reported: dict[bool, list[Box]] = {False: [], True: []}
        for ipv6 in (False, True):
            parts = [part for family, part in self._parts if family == ipv6]
            for kind, by_part in _ordinary(parts).items():
                network = self._networks.having(is_loss=kind.is_loss)
                traffic += (TrafficChange(kind, ipv6, line) for line in _lines_of(network, by_part))
                reported[kind.is_loss] += _all_boxes(by_part)
            for kind, landing, by_part in _moved(parts):
                network = self._networks.having(is_loss=kind.is_loss)
                for line in _lines_of(network, by_part):
                    behind.append(TrafficChange(kind, ipv6, line, _receiver(network, landing)))
                receiver = 1 << network.end_number(landing.name)
                reported[kind.is_loss] += ((box[SENDER], receiver, *box[PROTOCOL:]) for box in _all_boxes(by_part))
        return (*traffic, *self._unusual(reported)), tuple(behind)

    def _unusual(self, reported: dict[bool, list[Box]]) -> Iterator[TrafficChange]:
        for kind in (ChangeKind.LOST_UNUSUAL, ChangeKind.GAINED_UNUSUAL):
            is_loss = kind.is_loss
            network = self._networks.having(is_loss=is_loss)
            own = self._arrivals.having(is_loss=is_loss)
            others = self._arrivals.having(is_loss=not is_loss)
            found = list(only_in(own, others, reported[is_loss], is_loss=is_loss))
            for ipv6 in (False, True):
                exposed = Exposed(network, [each for each in found if each.packets.ipv6 == ipv6])
                for line in lines(network, [exposed], lambda part: part.boxes):
                    yield TrafficChange(kind, ipv6, line)


def _lines_of(network: ReadNetwork, by_part: BoxesByPart) -> Iterable[TrafficLine]:
    return lines(network, list(by_part), lambda part: by_part[part])


def _all_boxes(by_part: BoxesByPart) -> list[Box]:
    return [box for boxes in by_part.values() for box in boxes]


def _with_neighbor(ends: EndSet) -> EndSet:
    """Where the internet takes part, a machine on the physical network does too."""
    return ends | {NEIGHBOR} if INTERNET in ends else ends


def _is_visible(change: Change) -> bool:
    """Whether a change of a southbound row concerns a column that the analysis reads."""
    columns = SOUTHBOUND[change.table].split()
    return (
        change.old is None
        or change.new is None
        or any(getattr(change.old, each) != getattr(change.new, each) for each in columns)
    )


def _batches_of_switch(
    scope: Scope, pairs: Pairs, senders: Sides[EndSet], portions: Iterable[tuple[Sides[EndSet], int]]
) -> Iterator[Batch]:
    """The batches for the senders of one switch, without the endpoints that are in none of the pairs.

    Each portion of targets comes with its set of elements.
    """
    all_senders = scope.elements(senders.before | senders.after)
    own_pairs = [box for box in pairs if box[SENDER] & all_senders]
    for targets, all_targets in portions:
        wanted = [box for box in own_pairs if box[TARGET] & all_targets]
        if not wanted:
            continue
        wanted_senders = spread(wanted, SENDER)
        wanted_targets = spread(wanted, TARGET)
        # Leave out the only sender as its own target. The internet would try every router to reach itself.
        if all_senders.bit_count() == 1:
            wanted_targets &= ~all_senders
        yield Batch(
            Sides(scope.among(senders.before, wanted_senders), scope.among(senders.after, wanted_senders)),
            Sides(scope.among(targets.before, wanted_targets), scope.among(targets.after, wanted_targets)),
        )


def _with_each_target_once(pairs: list[Box]) -> list[Box]:
    """Boxes that cover the pairs, and of which no two have the same target.

    For example, a → {x, y} and b → {y, z} become {a, b} → y, a → x and b → z.
    """
    result: list[Box] = []
    for senders, targets in pairs:
        shared = [(old_senders | senders, old_targets & targets) for old_senders, old_targets in result]
        only_old = [(old_senders, old_targets & ~targets) for old_senders, old_targets in result]
        only_new = (senders, targets & ~spread(result, TARGET))
        result = tidy([box for box in (*shared, *only_old, only_new) if box[TARGET]])
    return result


@remembered
def _virtual_ends(network: ReadNetwork) -> EndSet:
    """The VIPs and NAT addresses."""
    return frozenset(End(each, each, None, (each,)) for each in (*balanced(network), *external_addresses(network)))


def _ordinary(parts: list[Sides[Reachability]]) -> dict[ChangeKind, BoxesByPart]:
    """The ordinary packets with each kind of change."""
    lost = {before: subtract_similar(before.answered, after.answered) for before, after in parts}
    gained = {after: subtract_similar(after.answered, before.answered) for before, after in parts}
    # A VM that moves to another logical switch is analyzed in two batches, so cancel losses against the gains of all
    # batches.
    all_lost = _all_boxes(lost)
    all_gained = _all_boxes(gained)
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


class _Move(NamedTuple):
    """Traffic to VIPs and NAT addresses that one receiver loses or gains."""

    kind: ChangeKind
    landing: Landing
    by_part: BoxesByPart


def _moved(parts: list[Sides[Reachability]]) -> list[_Move]:
    """The traffic that each receiver gets only before the change, and then that which it gets only after it."""
    before: dict[Landing, BoxesByPart] = {}
    after: dict[Landing, BoxesByPart] = {}
    for sides in parts:
        for by_landing, part in ((before, sides.before), (after, sides.after)):
            for landing, boxes in part.landings():
                by_landing.setdefault(landing, {}).setdefault(part, []).extend(boxes)
    moves = []
    for kind, own, other in ((ChangeKind.LOST, before, after), (ChangeKind.GAINED, after, before)):
        for landing in sorted(own):
            unchanged = _all_boxes(other.get(landing, {}))
            changed = {part: tidy(subtract_similar(boxes, unchanged)) for part, boxes in own[landing].items()}
            moves.append(_Move(kind, landing, {part: boxes for part, boxes in changed.items() if boxes}))
    return moves


def _receiver(network: ReadNetwork, landing: Landing) -> str:
    """Format a receiver, such as `db1 at 10.0.2.2:5432`."""
    port = network.port(landing.name)
    text = port.friendly if port and port.friendly else landing.name
    if landing.address:
        needs_brackets = ":" in landing.address and landing.port
        text += f" at [{landing.address}]" if needs_brackets else f" at {landing.address}"
    if landing.port:
        text += f":{landing.port}"
    return text


def _portions(groups: Sides[EndGroup], keys: list[str]) -> list[Sides[EndSet]]:
    """The endpoints of these switches or addresses, `AT_ONCE` of the keys at a time."""
    portions = []
    for start in range(0, len(keys), AT_ONCE):
        few = keys[start : start + AT_ONCE]
        before = ends_in({key: groups.before[key] for key in few if key in groups.before})
        after = ends_in({key: groups.after[key] for key in few if key in groups.after})
        portions.append(Sides(before, after))
    return portions
