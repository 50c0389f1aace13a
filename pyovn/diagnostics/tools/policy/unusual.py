"""Compares unusual packets before and after a change. These are packets that ordinary VMs do not send, but that the
`never` lines of `pyovn check` cover.

Every packet that arrives only after the change is reported. A packet that arrives only before the change is reported
unless its source is spoofed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import reduce
from operator import or_

from pyovn.diagnostics.engine.reach import headers
from pyovn.diagnostics.engine.reach.forging import Spoofer, standing_for
from pyovn.diagnostics.engine.reach.headers import ANY_MAC, ETH_SRC, IP_DST, IP_SRC
from pyovn.diagnostics.engine.reach.space import PORT, SENDER, TARGET, Box, divide, members, spread, subtract, tidy
from pyovn.diagnostics.engine.reach.traffic import ANY_PORT, is_ping
from pyovn.diagnostics.engine.reach.values import OUTPORT, is_chosen, number_at
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.endpoints.groups import ends_in, everybody
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, End
from pyovn.diagnostics.model.network.addresses import PortAddress
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, PUBLIC, subnets
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.diagnostics.tools.policy.exposure import Arrival, protocols_of
from pyovn.diagnostics.tools.policy.watched import span_of


def only_in(
    some: Iterable[Arrival], others: Iterable[Arrival], reported: list[Box], *, is_loss: bool
) -> Iterator[Arrival]:
    """The packets that arrive in `some`, but in `others` either do not arrive or arrive only possibly.

    The ordinary traffic in `reported` is omitted.
    """
    theirs: dict[tuple[str, bool], list[Arrival]] = {}
    for each in others:
        theirs.setdefault((each.target.key, each.packets.ipv6), []).append(each)
    index = {key: _Rivals(arrived) for key, arrived in theirs.items()}
    for each in some:
        boxes = index.get((each.target.key, each.packets.ipv6), _Rivals([])).lack(each)
        boxes = subtract(boxes, _widened(each, reported)) if boxes else []
        boxes = divide(boxes, IP_DST, PUBLIC[each.packets.ipv6])[1] if _is_also_internet(each) else boxes
        boxes = _genuine(each, boxes) if is_loss else boxes
        if boxes:
            yield each._replace(packets=each.packets.copy(tidy(boxes)))


class _Rivals:
    """The arrivals at one target on the other side of the change."""

    def __init__(self, arrived: list[Arrival]) -> None:
        self._arrived = arrived
        self._known: dict[tuple[bool, int], set[Box]] = {}

    def lack(self, own: Arrival) -> list[Box]:
        """The packets of `own` that are not among these arrivals, or are less certain there."""
        key = bool(own.doubt), spread(own.packets.boxes, SENDER)
        if key not in self._known:
            rivals = (other for other in self._arrived if own.doubt or not other.doubt)
            self._known[key] = {box for other in rivals for box in _as_sent_by(own, other) if box[SENDER] & key[1]}
        boxes = [box for box in own.packets.boxes if box not in self._known[key]]
        # Most other arrivals have different destinations. Filter them out first, because `subtract` compares every pair
        # of boxes.
        destinations = reduce(or_, (box[IP_DST] for box in boxes), NOTHING)
        near = [box for box in self._known[key] if box[IP_DST] & destinations] if boxes else []
        return subtract(boxes, standing_for(own.packets, near))


def _is_also_internet(arrival: Arrival) -> bool:
    """Whether an arrival at the endpoint `physical` includes packets to public addresses, which are already reported
    for the endpoint `internet`.
    """
    port = arrival.attack.network.port_at(number_at(arrival.packets.fields[OUTPORT], 0))
    return (
        arrival.target == NEIGHBOR
        and port is not None
        and port.kind in PHYSICAL
        and is_chosen(arrival.packets.destination)
    )


def _as_sent_by(own: Arrival, other: Arrival) -> Iterator[Box]:
    """The packets of `other`, with their senders renumbered as in `own`.

    The numbers differ if port security lists the sender's addresses only before or only after the change.
    """
    yield from other.packets.boxes
    new = [each for each in members(spread(own.packets.boxes, SENDER)) if each not in other.senders]
    for element in new:
        for twin in members(spread(other.packets.boxes, SENDER)):
            mine = own.attack.spoofers[element]
            theirs = other.attack.spoofers[twin]
            if _entry_key(own.senders[element], mine) != _entry_key(other.senders[twin], theirs) or (
                mine.sources is None
            ) == (theirs.sources is None):
                continue
            address = (mine if mine.sources is None else theirs).member.address
            pinned = {SENDER: 1 << twin, IP_SRC: exactly([address.ip]), ETH_SRC: exactly([address.mac])}
            free = {IP_SRC: ANY_ADDRESS[address.ipv6], ETH_SRC: ANY_MAC} if mine.sources is None else {}
            for box in headers.restricted(other.packets.boxes, dict(pinned)):
                yield tuple(({SENDER: 1 << element} | free).get(at, values) for at, values in enumerate(box))


def _entry_key(end: End, spoofer: Spoofer) -> tuple[str, str]:
    return end.key, spoofer.member.port.name if spoofer.member.port else ""


def _widened(arrival: Arrival, reported: list[Box]) -> Iterator[Box]:
    """All packets, with any other header fields, that have the endpoints, protocols and L4 ports of the ordinary
    traffic in `reported`.
    """
    number = arrival.attack.network.end_number
    everything = _everything(ipv6=arrival.packets.ipv6)
    for box in reported:
        if box[TARGET] >> number(arrival.target.key) & 1:
            senders = sum(
                1 << element for element, end in arrival.senders.items() if box[SENDER] >> number(end.key) & 1
            )
            ports = -1 if is_ping(box) or box[PORT] in (ANY_PORT, 1) else box[PORT]
            if senders:
                yield (senders, -1, protocols_of(box, ipv6=arrival.packets.ipv6), -1, ports, *everything)


def _everything(*, ipv6: bool) -> Box:
    """The full set of values for each dimension after the L4 ports, such as MAC addresses and TTL."""
    return tuple(each if isinstance(each, RangeSet) else -1 for each in headers.all_packets(ipv6=ipv6)[0][PORT + 1 :])


def _genuine(arrival: Arrival, boxes: list[Box]) -> list[Box]:
    """The packets whose source addresses are not spoofed."""
    network = arrival.attack.network
    ipv6 = arrival.packets.ipv6
    genuine = []
    for element in members(spread(boxes, SENDER)):
        end = arrival.senders[element]
        spoofer = arrival.attack.spoofers[element]
        own = dict[int, object]()
        if end.port is None:
            own = {IP_SRC: PUBLIC[ipv6] if end == INTERNET else _of_neighbors(network, ipv6)}
        elif spoofer.sources is not None:
            own = {IP_SRC: span_of(end, ipv6=ipv6), ETH_SRC: exactly([spoofer.member.address.mac])}
        genuine += headers.restricted(boxes, {SENDER: 1 << element, **own})
    return genuine


@remembered
def _of_neighbors(network: ReadNetwork, ipv6: bool) -> RangeSet:
    """The possible addresses of external neighbors: those of the physical subnets, and private ones that are not used
    inside.
    """
    outward = list[PortAddress]()
    closed = list[PortAddress]()
    for switch in network.switches():
        (outward if switch.uuid in physical_ports(network) else closed).extend(
            own for _, own in network.routers(switch.uuid)
        )
    machines = RangeSet.of(
        each for end in ends_in(everybody(network)) if end.port for each in span_of(end, ipv6=ipv6).ranges()
    )
    return (ANY_ADDRESS[ipv6] - PUBLIC[ipv6] - subnets(closed, ipv6=ipv6) | subnets(outward, ipv6=ipv6)) - machines
