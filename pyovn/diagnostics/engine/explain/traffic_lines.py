"""Condenses sets of packets into a few lines of senders, targets and traffic.

For example, these packets pass:

    vm1 → db1  tcp/5432        vm2 → db1  tcp/5432        vm1 → db2  tcp/5432        vm2 → db2  tcp/5432, icmp

They become three lines, in which no pair appears twice:

    vm1 → db1, db2  tcp/5432
    vm2 → db1       tcp/5432
    vm2 → db2       icmp, tcp/5432

A set of senders or targets is an integer with one bit for each endpoint, as in a `Box`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from operator import or_
from typing import NamedTuple, Protocol

from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.explain.example import Example
from pyovn.diagnostics.engine.explain.question import PacketKind, kind_of
from pyovn.diagnostics.engine.reach.space import (
    PROTOCOL,
    SENDER,
    TARGET,
    Box,
    is_to_itself,
    members,
)
from pyovn.diagnostics.engine.reach.traffic import describe
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.endpoints.groups import grouped, machines_on
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.endpoints.shown import shown_datapath, shown_end
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called, in_order


class TrafficLine(Value, frozen=True):
    """Traffic that is the same from each of the senders to each of the targets, except from an endpoint to itself."""

    senders: tuple[str, ...]
    """The names of the senders."""
    targets: tuple[str, ...]
    """The names of the targets."""
    traffic: str
    """The protocols and ports, such as `tcp/80,443`."""
    pairs: int
    """The number of pairs of a sender and a target."""
    senders_briefly: tuple[str, ...]
    """The senders for display, with `switch NAME` in place of the list of all VMs of a switch."""
    targets_briefly: tuple[str, ...]
    packet: str = ""
    """The microflow of an example packet, if the traffic arrives."""
    how: str = ""
    """The unusual properties of the example packet; empty if an ordinary sender would send it."""
    source: str = ""
    """The source address of the example packet, if that is one of its unusual properties."""


class Part(Protocol):
    """The reachability result for one batch of senders and targets.

    `senders` and `targets` map their numbers to the endpoints.
    """

    senders: dict[int, End]
    targets: dict[int, End]

    def witness(self, sender: int, target: int, probe: PacketKind) -> Example | None:
        """An example packet that arrives."""


MAX_EXCEPTIONS = 3
"""The most VMs that the name of their switch may leave out, as in `switch web (except vm7)`."""


@dataclass
class _Block[P: Part]:
    """Senders and targets between which the same traffic passes."""

    senders: int
    targets: int
    traffic: str
    part: P
    sample: Box
    """Some of its packets, which are those of `part`."""


class _Group(NamedTuple):
    """Senders, or targets, that occur in exactly the same boxes."""

    ends: int
    boxes: list[Box]


def lines[P: Part](
    network: ReadNetwork, parts: Sequence[P], chosen: Callable[[P], list[Box]]
) -> tuple[TrafficLine, ...]:
    """The lines for the packets that `chosen` selects from each part. Those with the most pairs come first."""
    blocks: list[_Block[P]] = []
    for part in parts:
        blocks += _blocks(part, chosen(part))
    blocks = _with_joined_targets(_with_joined_senders(blocks))
    ends = ends_of(parts) if blocks else {}
    found = [_line(network, block, ends) for block in blocks]
    return tuple(sorted(found, key=lambda line: (-line.pairs, line.senders, line.targets)))


def ends_of(parts: Sequence[Part]) -> dict[int, End]:
    """All senders and targets, by their numbers."""
    # Many parts share one dictionary of targets, which is read only once.
    distinct = {id(ends): ends for part in parts for ends in (part.senders, part.targets)}
    return {number: end for ends in distinct.values() for number, end in ends.items()}


def sample_of(part: Part, box: Box) -> tuple[int, int, PacketKind]:
    """Choose a sender, another endpoint as the target, and a packet from a set. The names that sort first win."""
    senders = sorted(members(box[SENDER]), key=lambda number: part.senders[number].key)
    sender = next(each for each in senders if 1 << each != box[TARGET])
    other_targets = members(box[TARGET] & ~(1 << sender))
    target = min(other_targets, key=lambda number: part.targets[number].key)
    return sender, target, kind_of(box)


def _blocks[P: Part](part: P, boxes: list[Box]) -> Iterator[_Block[P]]:
    """Split the packets of one part into blocks that have no pair in common."""
    descriptions: dict[frozenset[Box], str] = {}
    for senders in _groups(boxes, SENDER):
        # Different sets of boxes can amount to the same traffic, so its description is the key.
        by_traffic: dict[str, Box] = {}
        for targets in _groups(senders.boxes, TARGET):
            kinds = frozenset(box[PROTOCOL:] for box in targets.boxes)
            if kinds not in descriptions:
                descriptions[kinds] = describe(targets.boxes)
            traffic = descriptions[kinds]
            earlier_targets = by_traffic[traffic][TARGET] if traffic in by_traffic else 0
            by_traffic[traffic] = (senders.ends, targets.ends | earlier_targets, *min(kinds))
        for traffic, box in by_traffic.items():
            if not is_to_itself(box):
                yield _Block(box[SENDER], box[TARGET], traffic, part, box)


def _groups(boxes: list[Box], dimension: int) -> list[_Group]:
    """Split the senders or the targets of some boxes into groups.

    All endpoints start in one group. Each set of endpoints that a box has then splits the groups into those inside and
    those outside that set.
    """
    boxes_by_ends: dict[int, list[Box]] = {}
    for box in boxes:
        boxes_by_ends.setdefault(box[dimension], []).append(box)
    largest_first = sorted(boxes_by_ends, key=int.bit_count, reverse=True)
    # For each set, the union of all later ones. A group that has none of these endpoints cannot be split again.
    later_ends = list(accumulate(reversed(largest_first), or_, initial=0))[:-1]
    later_ends.reverse()

    finished: list[_Group] = []
    unfinished = [_Group(-1, [])]
    for ends, later in zip(largest_first, later_ends):
        inside = []
        outside = []
        for group in unfinished:
            if common := group.ends & ends:
                inside.append(_Group(common, group.boxes + boxes_by_ends[ends]))
            if rest := group.ends ^ common:
                outside.append(_Group(rest, group.boxes))
        unfinished = []
        for group in (*inside, *outside):
            (unfinished if group.ends & later else finished).append(group)
    return [group for group in finished if group.boxes]


def _with_joined_senders[P: Part](blocks: list[_Block[P]]) -> list[_Block[P]]:
    joined: dict[tuple[int, str], _Block[P]] = {}
    for block in blocks:
        joined.setdefault((block.targets, block.traffic), block).senders |= block.senders
    return list(joined.values())


def _with_joined_targets[P: Part](blocks: list[_Block[P]]) -> list[_Block[P]]:
    joined: dict[tuple[int, str], _Block[P]] = {}
    for block in blocks:
        joined.setdefault((block.senders, block.traffic), block).targets |= block.targets
    return list(joined.values())


def _line[P: Part](network: ReadNetwork, block: _Block[P], ends: dict[int, End]) -> TrafficLine:
    senders = [ends[number] for number in members(_without_single(block.senders, block.targets))]
    targets = [ends[number] for number in members(_without_single(block.targets, block.senders))]
    to_itself = (block.senders & block.targets).bit_count()
    line = TrafficLine(
        senders=tuple(sorted(end.key for end in senders)),
        targets=tuple(sorted(end.key for end in targets)),
        traffic=block.traffic,
        pairs=block.senders.bit_count() * block.targets.bit_count() - to_itself,
        senders_briefly=_briefly(network, senders),
        targets_briefly=_briefly(network, targets),
    )
    example = block.part.witness(*sample_of(block.part, block.sample))
    return replace(line, packet=example.packet, how=example.how, source=example.source) if example else line


def _without_single(ends: int, opposite: int) -> int:
    """One side of a line. If the opposite side is a single endpoint, this side does not list it too."""
    return ends & ~opposite if opposite.bit_count() == 1 else ends


def _briefly(network: ReadNetwork, ends: list[End]) -> tuple[str, ...]:
    """The names to show for one side of a line. A switch stands for all of its VMs, or all but a few."""
    switches: dict[tuple[str, str], list[Datapath]] = {}
    names: list[str] = []
    for uuid, listed in grouped(ends).items():
        on_switch = machines_on(network, uuid) if uuid and len(listed) > 2 else frozenset()
        left_out = on_switch - listed
        is_nearly_all = len(on_switch) > max(2, 4 * len(left_out)) and len(left_out) <= MAX_EXCEPTIONS
        if is_nearly_all and {end.name for end in listed}.isdisjoint(end.name for end in left_out):
            switch = network.datapath(uuid)
            switches.setdefault((called(switch), _exceptions(network, left_out)), []).append(switch)
            listed -= on_switch
        names += (shown_end(network, end) for end in listed)

    titles = {}
    for (name, exceptions), namesakes in switches.items():
        if len(namesakes) == 1:
            titles[name + exceptions] = f"switch {shown_datapath(network, namesakes[0])}{exceptions}"
        else:
            titles[name + exceptions] = f"{len(namesakes):,} switches named {name}{exceptions}"
    return (*(titles[key] for key in in_order(titles)), *in_order(names))


def _exceptions(network: ReadNetwork, ends: Collection[End]) -> str:
    names = in_order(shown_end(network, end) for end in ends)
    return f" (except {', '.join(names)})" if names else ""
