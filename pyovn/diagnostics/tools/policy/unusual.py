"""Compares unusual packets before and after a change. These are packets that ordinary VMs do not send, but that the
`never` lines of `pyovn check` cover.

Every packet that arrives only after the change is reported. A packet that arrives only before the change is reported
unless its source is spoofed. For example, removing web1's port security changes no ordinary traffic, but db1 then gets
packets from web1 with any source address.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import reduce
from operator import or_

from pyovn.diagnostics.engine.reach import headers
from pyovn.diagnostics.engine.reach.forging import Spoofer, standing_for
from pyovn.diagnostics.engine.reach.headers import ANY_MAC, ETH_SRC, IP_DST, IP_SRC
from pyovn.diagnostics.engine.reach.space import PORT, SENDER, TARGET, Box, divide, members, spread, subtract, tidy
from pyovn.diagnostics.engine.reach.traffic import ANY_PORT, NO_PORT, is_ping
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
    rivals: dict[tuple[str, bool], _Rivals] = defaultdict(_Rivals)
    for other in others:
        rivals[other.target.key, other.packets.ipv6].arrivals.append(other)
    for arrival in some:
        ipv6 = arrival.packets.ipv6
        boxes = rivals[arrival.target.key, ipv6].lack(arrival)
        if boxes:
            boxes = subtract(boxes, _with_any_headers(arrival, reported))
        if _is_also_internet(arrival):
            _, boxes = divide(boxes, IP_DST, PUBLIC[ipv6])
        if is_loss:
            boxes = _genuine(arrival, boxes)
        if boxes:
            yield arrival._replace(packets=arrival.packets.copy(tidy(boxes)))


class _Rivals:
    """The arrivals at one target on the other side of the change."""

    def __init__(self) -> None:
        self.arrivals: list[Arrival] = []
        self._cache: dict[tuple[bool, int], set[Box]] = {}

    def lack(self, own: Arrival) -> list[Box]:
        """The packets of `own` that are not among these arrivals, or are less certain there."""
        theirs = self._comparable_to(own)
        boxes = [box for box in own.packets.boxes if box not in theirs]
        # Most other arrivals have different destinations. Filter them out first, because `subtract` compares every pair
        # of boxes.
        destinations = reduce(or_, (box[IP_DST] for box in boxes), NOTHING)
        near = [box for box in theirs if box[IP_DST] & destinations] if boxes else []
        return subtract(boxes, standing_for(own.packets, near))

    def _comparable_to(self, own: Arrival) -> set[Box]:
        """The packets from the senders of `own` that arrive at least as certainly."""
        senders = spread(own.packets.boxes, SENDER)
        key = bool(own.doubt), senders
        if key not in self._cache:
            boxes = set[Box]()
            for other in self.arrivals:
                if own.doubt or not other.doubt:
                    boxes.update(box for box in _as_sent_by(own, other) if box[SENDER] & senders)
            self._cache[key] = boxes
        return self._cache[key]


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
    """The packets of `other`, also with their senders renumbered as in `own`.

    A port without port security is one element of `SENDER`, whose packets can have any source. With port security, it
    is one element for each of its addresses. So the numbers differ if the change adds or removes port security.
    """
    yield from other.packets.boxes
    for element in members(spread(own.packets.boxes, SENDER)):
        if element in other.senders:
            continue
        mine = own.attack.spoofers[element]
        is_secured = mine.sources is None
        for twin in members(spread(other.packets.boxes, SENDER)):
            theirs = other.attack.spoofers[twin]
            is_same_port = _entry_key(own.senders[element], mine) == _entry_key(other.senders[twin], theirs)
            if not is_same_port or is_secured == (theirs.sources is None):
                continue
            # Both can send only the packets with the secured address.
            address = mine.member.address if is_secured else theirs.member.address
            common = {SENDER: 1 << twin, IP_SRC: exactly([address.ip]), ETH_SRC: exactly([address.mac])}
            replacements: dict[int, object] = {SENDER: 1 << element}
            if is_secured:
                # The element itself stands for the address, so its boxes leave these dimensions open.
                replacements |= {IP_SRC: ANY_ADDRESS[address.ipv6], ETH_SRC: ANY_MAC}
            for box in headers.restricted(other.packets.boxes, dict(common)):
                yield tuple(replacements.get(dimension, values) for dimension, values in enumerate(box))


def _entry_key(end: End, spoofer: Spoofer) -> tuple[str, str]:
    return end.key, spoofer.member.port.name if spoofer.member.port else ""


def _with_any_headers(arrival: Arrival, reported: list[Box]) -> Iterator[Box]:
    """All packets, with any other header fields, that have the endpoints, protocols and L4 ports of the ordinary
    traffic in `reported`.

    `reported` numbers the endpoints, whereas an arrival numbers its spoofers. The set -1 has all values.
    """
    number = arrival.attack.network.end_number
    ipv6 = arrival.packets.ipv6
    other_fields = _everything(ipv6=ipv6)
    for box in reported:
        if not box[TARGET] & (1 << number(arrival.target.key)):
            continue
        spoofers = 0
        for element, end in arrival.senders.items():
            if box[SENDER] & (1 << number(end.key)):
                spoofers |= 1 << element
        names_ports = not is_ping(box) and box[PORT] not in (ANY_PORT, NO_PORT)
        if spoofers:
            yield (spoofers, -1, protocols_of(box, ipv6=ipv6), -1, box[PORT] if names_ports else -1, *other_fields)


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
        elif spoofer.member.address.ip == 0:
            continue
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
        addresses = outward if switch.uuid in physical_ports(network) else closed
        addresses += (own for _, own in network.routers(switch.uuid))
    machines = RangeSet.of(
        each for end in ends_in(everybody(network)) if end.port for each in span_of(end, ipv6=ipv6).ranges()
    )
    unused_private = ANY_ADDRESS[ipv6] - PUBLIC[ipv6] - subnets(closed, ipv6=ipv6)
    return (unused_private | subnets(outward, ipv6=ipv6)) - machines
