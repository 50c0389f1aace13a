"""Follows every packet that a spoofing sender can produce, to find those that reach the receivers under test (the
watched ports).

The sender chooses all headers, including the destination, so its packets go everywhere. `Watch` limits the search to
the packets that can still reach a watched port.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Any, NamedTuple

from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.upstream import optional_groups, runs_upstream
from pyovn.diagnostics.database.memory import remembered
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.translations import distributed_addresses
from pyovn.diagnostics.network.addresses import UNKNOWN_MAC, PortAddress, mac_in
from pyovn.diagnostics.network.prefixes import ANY_ADDRESS
from pyovn.diagnostics.network.ranges import NOTHING, RangeSet, Undecidable, exactly
from pyovn.diagnostics.network.view import ANY_HOST, MACHINES, NO_HOST, OUTWARD, PAIRED, ReadNetwork
from pyovn.diagnostics.outside.inward import forwarded_between, routes_with_vms
from pyovn.diagnostics.outside.segments import l2_segment, physical_ports
from pyovn.diagnostics.reach import exchange, headers
from pyovn.diagnostics.reach.conjuncts import KEPT
from pyovn.diagnostics.reach.flows import TableId
from pyovn.diagnostics.reach.headers import DESTINATION, DIMENSIONS, ETH_DST, ETH_SRC, IP_DST, IP_SRC
from pyovn.diagnostics.reach.matches import empty_groups, match_predicate
from pyovn.diagnostics.reach.output import on_wire
from pyovn.diagnostics.reach.packets import PacketSet, entering
from pyovn.diagnostics.reach.parties import Party, PartyMember
from pyovn.diagnostics.reach.physical import attachments, is_foreign
from pyovn.diagnostics.reach.space import SENDER, TARGET, Box, Divided, divide, members, spread, subtract, tidy
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, Bits, having, is_chosen, number_at, within
from pyovn.diagnostics.reach.walk import SetWalk, WalkContext, merged, new_visits
from pyovn.logical.lexer import quote, respelled
from pyovn.logical.sets import Range, contains
from pyovn.logical.tables import Pipeline
from pyovn.ovsdb.row import replace as row_with
from pyovn.packet import slot
from pyovn.schemas import sb

EFFECTS = exchange.EFFECTS
MAX_STEPS = 20_000_000
"""The analysis is abandoned after this many steps, which take several minutes."""
IPV6_FRAGMENT = 44
EQUAL_PRIORITY = "which of two ACLs, policies or other flows with the same priority applies is undefined"
MIXED_FLEET = (
    "an ACL with an empty port group applies only on the hosts with pyovn's ovn-controller, and the packet's "
    "host is unknown"
)
OUTSIDE_ROUTER = "a router outside may send it back in"


class Spoofer(NamedTuple):
    """The port of a spoofing sender, and the addresses that its packets can have."""

    member: PartyMember
    sources: RangeSet | None
    """The source IP addresses to try. None means only the sender's own MAC and IP address, so that all such senders can
    be analyzed together.
    """
    macs: RangeSet
    destinations: RangeSet
    """The possible destination IP addresses."""
    source_macs: RangeSet = headers.UNICAST
    """The source MAC addresses to try, unless `sources` is None."""
    outsider: Hashable = None
    """A key that is shared by the spoofers of one sender outside, if they differ only in their ports and destinations.
    None for a VM.
    """


class Watch(NamedTuple):
    """The ports that spoofed packets must not reach, for one address family, and the conditions under which a packet is
    treated as delivered to them.
    """

    ipv6: bool
    ports: Mapping[str, RangeSet]
    """Maps each watched port to the addresses for which its VM answers ARP."""
    near: Collection[str]
    """The logical switches from which frames can reach the watched ports without a router, whatever their IP
    destination.
    """
    destinations: RangeSet
    """On datapaths that are not in `near`, a packet is followed only if it has one of these destinations."""
    addresses: RangeSet
    """A packet to one of these IP addresses is also treated as delivered if a router sends it to a VM that is not
    watched.
    """
    translated: RangeSet = NOTHING
    """A packet that was originally sent to one of these addresses is treated as delivered at any port."""
    relays: Collection[str] = ()
    """Ports to which logical switches divert packets that are addressed to other ports."""
    through_external_routers: bool = True
    """Whether to follow the packets that an external router may send back in."""
    next_hops: Collection[str] = ()
    """The watched ports to which static routes send further prefixes."""
    bystanders: Collection[str] = ()
    """The routers into which packets are not followed."""


class ForgedWalk(SetWalk):
    """A walk that discards packets that cannot reach a watched port, and follows every alternative where OVN's choice
    is undefined.
    """

    follows_physical_networks = False
    """This walk stops at localnet ports. `Attack` follows packets across physical networks, including packets that a
    physical router sends back.
    """

    def __init__(self, context: WalkContext, sets: Sequence[PacketSet], watch: Watch, limit: int) -> None:
        self._watch = watch
        self._limit = limit
        self.reflected: list[PacketSet] = []
        """The replies that routers have generated. They are recorded but not followed."""
        super().__init__(context, sets)

    def send(self, packets: PacketSet) -> None:
        watch = self._watch
        destination = packets.destination
        if packets.source == DESTINATION[watch.ipv6] or (
            not isinstance(destination, int) and destination != DESTINATION[watch.ipv6]
        ):
            self.reflected.append(packets)
            return
        if packets.table == 0 and packets.pipeline is Pipeline.INGRESS:
            # Forget the conntrack entries of switch ports, so that more packet sets can be merged. A connection's first
            # packet never enters such a zone twice.
            packets.connections = tuple(
                each for each in packets.connections if self.network.datapath(each.zone[0]).is_router
            )
        if packets.datapath.uuid not in watch.near and (packets.table == 0 or isinstance(destination, int)):
            packets.boxes = self._sent_to(packets, watch.destinations)
        if packets.table == 0 and packets.pipeline is Pipeline.EGRESS:
            packets.boxes = self._of_interest(packets)
        if packets.boxes:
            super().send(packets)

    def _sent_to(self, packets: PacketSet, addresses: RangeSet) -> list[Box]:
        if not isinstance(packets.destination, int):
            return divide(packets.boxes, IP_DST, addresses)[0]
        return (
            packets.boxes
            if addresses.has(packets.destination)
            else divide(packets.boxes, IP_DST, self._watch.translated)[0]
        )

    def _of_interest(self, packets: PacketSet) -> list[Box]:
        """Of the packets that enter an egress pipeline, return those whose delivery matters for the `Watch`."""
        outport = packets.fields[OUTPORT]
        watch = self._watch
        port = self.network.port_at(outport)
        if watch.bystanders and port and (peer := self.network.peer(port)) and peer.datapath in watch.bystanders:
            return []
        if port is None or port.kind not in MACHINES or port.name in watch.ports:
            return packets.boxes if port else []
        is_diverted = not is_chosen(packets.fields[slot.ETH_DST]) or port.name in watch.relays
        return self._sent_to(packets, watch.addresses if is_diverted else NOTHING)

    def _try_all(self, flows: list[sb.LogicalFlow], packets: PacketSet) -> list[Box]:
        """Like `SetWalk._try_all`, but packets that match several flows of the same priority take all of them."""
        self.network.pause()
        if self.network.steps > self._limit:
            raise Undecidable(
                "there are too many kinds of packets to analyze; list fewer VMs in each line of the check file"
            )
        left = packets.boxes
        for _, rivals in groupby(flows, lambda flow: flow.priority):
            before = left
            taken = set[str]()
            for flow in rivals:
                if taken - {flow.actions} and "^" not in flow.match:
                    self._try_again(flow, packets, before, left)
                if "@" in flow.match:
                    self._try_as_pyovn(flow, packets, before)
                rest = self._try(flow, packets, left) if left else left
                if rest is not left and len(taken) < 2:
                    taken.add(flow.actions)
                left = rest
            if not left:
                break
        return left

    def _try_again(self, flow: sb.LogicalFlow, packets: PacketSet, before: list[Box], left: list[Box]) -> None:
        matching = self._split(flow, packets, before)[0]
        if matching and (contested := subtract(matching, self._split(flow, packets, left)[0])):
            doubtful = packets.copy(contested)
            doubtful.doubt = doubtful.doubt or EQUAL_PRIORITY
            self._try(flow, doubtful, contested)

    def _try_as_pyovn(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> None:
        """Apply a flow that only upstream's hosts ignore to the packets on an unknown host, which `match_predicate`
        counts among those.
        """
        empty = empty_groups(self.network, packets.datapath.key, optional_groups(flow.match))
        if empty and _is_mixed_fleet(self.network):
            doubtful = packets.copy(within(packets.fields[HOST], [(ANY_HOST, NO_HOST)], boxes)[0])
            doubtful.doubt = doubtful.doubt or MIXED_FLEET
            # In quotes, an empty group is the name of a port that does not exist.
            match = respelled(
                flow.match, lambda token: quote(token.text) if token.kind == "@" and token.name in empty else token.text
            )
            if doubtful.boxes:
                self._try(row_with(flow, match=match), doubtful, doubtful.boxes)

    def _test(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> Divided:
        """Like `SetWalk._test`, but flows cannot match the L4 ports of fragments, unless they read the ports from
        conntrack.
        """
        if not _tests_transport(flow.match):
            return super()._test(flow, packets, boxes)
        if packets.fields[slot.CT_STATE] and self.network.is_translated(flow):
            return match_predicate(flow.match)(self.network, packets.as_tracked(), boxes)
        whole, fragments = having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_ANY, boxes)
        inside, outside = super()._test(flow, packets, whole)
        for is_later, some in enumerate(having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_LATER, fragments)):
            more, less = super()._test(flow, _as_fragment(packets, is_later=bool(is_later)), some) if some else ([], [])
            inside = inside + more
            outside = outside + less
        return (tidy(inside), tidy(outside)) if inside else ([], boxes)


@remembered
def _is_mixed_fleet(network: ReadNetwork) -> bool:
    return len({runs_upstream(row) for row in network.southbound.where(sb.Chassis) if runs_controller(row)}) > 1


@lru_cache(maxsize=KEPT)
def _tests_transport(match: str) -> bool:
    return bool(re.search(r"\b(tcp|udp|sctp|icmp[46]?|igmp|mldv[12]|nd(_\w+)?|ip\.proto)\b", match))


def _as_fragment(packets: PacketSet, *, is_later: bool) -> PacketSet:
    """The packets with the fields that ovs-vswitchd extracts from IP fragments: the L4 ports are 0."""
    seen = packets.copy()
    seen.fields[slot.TP_SRC] = seen.fields[slot.TP_DST] = 0
    if is_later:
        seen.fields[slot.TCP_FLAGS], seen.fields[slot.NW_PROTO] = (
            0,
            IPV6_FRAGMENT if packets.ipv6 else packets.fields[slot.NW_PROTO],
        )
    return seen


def _with_symbolic_sources(packets: PacketSet) -> PacketSet:
    """Move the source addresses that routers have set into extra dimensions, so that the packets of all routers merge
    into one set.
    """
    extra: list[RangeSet | None] = []
    for field, (value, anything) in headers.REWRITTEN[packets.ipv6].items():
        source = packets.fields[field]
        if isinstance(source, int):
            extra.append(exactly([source]))
            packets.fields[field] = value
        elif source == value:
            extra.append(None)
        else:
            extra.append(anything)
    packets.boxes = [
        (*box[:DIMENSIONS], *(box[at] if values is None else values for at, values in enumerate(extra, DIMENSIONS)))
        for box in packets.boxes
    ]
    return packets


def _as_sent(packets: PacketSet) -> PacketSet:
    """The packets without the extra dimensions of `_with_symbolic_sources`."""
    return (
        packets
        if len(packets.boxes[0]) == DIMENSIONS
        else packets.copy(tidy([box[:DIMENSIONS] for box in packets.boxes]))
    )


def standing_for(packets: PacketSet, boxes: Collection[Box]) -> Collection[Box]:
    """The original packets that `boxes` stand for, if they have become the same as `packets`.

    An external router may send a packet to any router, which may change its source and send it out again. The chains of
    routers are too many to list for each original packet. So after an external router, one packet stands for all that
    differ from it only in the addresses that have been overwritten. The destination IP address is not among them,
    because it also names the target.
    """
    if packets.doubt != OUTSIDE_ROUTER:
        return boxes
    free = {ETH_SRC: headers.ANY_MAC, ETH_DST: headers.ANY_MAC}
    if packets.source != headers.SOURCE[packets.ipv6]:
        free[IP_SRC] = ANY_ADDRESS[packets.ipv6]
    return dict.fromkeys(tuple(free.get(at, values) for at, values in enumerate(box)) for box in boxes).keys()


class Attack:
    """Traces all packets that `spoofers` can send; the keys of `spoofers` are their indexes in the `SENDER` dimension.

    The constructor fills `delivered` and `reflected`. It raises `Undecidable` if that takes more than `max_steps`, or
    if a flow's mask cannot be analyzed.
    """

    def __init__(
        self,
        network: ReadNetwork,
        spoofers: Mapping[int, Spoofer],
        watch: Watch,
        packets: list[Box],
        *,
        tracing: bool = False,
        max_steps: int = MAX_STEPS,
    ) -> None:
        self.network = network
        self.spoofers = spoofers
        self.watch = watch
        network.memory.note_walk()
        self._party = Party(network, SENDER, {element: each.member for element, each in spoofers.items()})
        nobody = Party(network, TARGET, {0: PartyMember(None, PortAddress(0, watch.ipv6, 0))})
        watched = {name: addresses.ranges() for name, addresses in watch.ports.items()}
        context = WalkContext(
            network, self._party, nobody, tracing=tracing, visits=new_visits(network), watched=watched
        )
        self.context = context
        limit = network.steps + max_steps
        self.delivered: list[PacketSet] = []
        self.reflected: list[PacketSet] = []
        self._returned: dict[tuple[Any, ...], list[Box]] = {}
        self._known_routes: dict[str, dict[int, Sequence[Range]]] = {}
        self._watched = frozenset(watch.ports)
        self._entries = {
            (each.outsider, each.member.port): each for each in spoofers.values() if each.outsider is not None
        }
        self._outsiders = sum(1 << element for element, each in spoofers.items() if each.outsider is not None)
        sets = list(self._sent(packets))
        while sets:
            walk = ForgedWalk(context, sets, watch, limit)
            self.delivered += map(_as_sent, walk.delivered)
            self.reflected += (_as_sent(each) for each in walk.reflected if each.boxes)
            sets = list(self._new([again for each in walk.delivered for again in self._returning(each)]))

    def meets(self, flows: dict[tuple[str, TableId], set[str]]) -> bool:
        """Whether any packet has reached one of the logical tables in `flows`, which is keyed by (datapath, table)."""
        return not flows.keys().isdisjoint(self.context.visits or ())

    def fields_of(self, spoofer: Spoofer) -> list[Bits]:
        """The initial fields of a spoofer's packets."""
        fields: list[Bits] = [0] * (HOST + 1)
        headers.choose_freely(fields, ipv6=self.watch.ipv6)
        fields[INPORT], fields[HOST] = self._party.port, self._party.host
        if spoofer.sources is None:
            fields[slot.ETH_SRC], fields[slot.IPV6_SRC if self.watch.ipv6 else slot.NW_SRC] = (
                self._party.mac,
                self._party.ip,
            )
        return fields

    def _sent(self, packets: list[Box]) -> Iterator[PacketSet]:
        alike: dict[tuple[Any, ...], tuple[Spoofer, int]] = {}
        for element, spoofer in self.spoofers.items():
            assert spoofer.member.port is not None
            key = spoofer.member.port.datapath, spoofer.member.port.kind in OUTWARD, *spoofer[1:]
            alike[key] = spoofer, alike.get(key, (spoofer, 0))[1] | 1 << element
        for (datapath, is_outward, *_), (spoofer, elements) in alike.items():
            allowed: dict[int, object] = {
                SENDER: elements,
                ETH_DST: spoofer.macs - self._bystanders(datapath),
                IP_DST: spoofer.destinations,
            }
            sources = {} if spoofer.sources is None else {IP_SRC: spoofer.sources, ETH_SRC: spoofer.source_macs}
            sent = PacketSet(
                self.network.datapath(datapath), self.fields_of(spoofer), headers.restricted(packets, allowed | sources)
            )
            if is_outward and spoofer.member.port and self.network.host_of(spoofer.member.port) == ANY_HOST:
                sent.fields[HOST] = ANY_HOST
            if sent.boxes:
                yield sent

    def _bystanders(self, switch: str) -> RangeSet:
        """The MAC addresses of a switch whose frames need not be followed: those of unwatched VMs, and of
        `Watch.bystanders`.
        """
        ports = [] if self.watch.translated or self.watch.relays else self.network.ports(switch)
        idle, others = (
            {
                mac_in(port.addresses)
                for port in ports
                if (port.kind == "" and port.name not in self.watch.ports) == is_idle
            }
            for is_idle in (True, False)
        )
        if self.watch.bystanders:
            routers = self.network.routers(switch)
            ignored = {own.mac for _, own in routers} - {
                own.mac for port, own in routers if port.datapath not in self.watch.bystanders
            }
            idle = idle | ignored
            others = others - ignored
        return exactly(idle - others - {UNKNOWN_MAC})

    def _returning(self, packets: PacketSet) -> Iterator[PacketSet]:
        """Packets that have left by a localnet port, as they enter again: directly, or through an external router."""
        port = self.network.localnet_at(packets.fields[OUTPORT])
        if port is None:
            return
        network = self.network
        mac = packets.fields[slot.ETH_DST]
        outsiders = self._able_to_send(packets)
        is_inside = isinstance(mac, int) and any(
            contains(each.macs, mac) for each in attachments(network, network.segment(port))
        )
        is_routed = self.watch.through_external_routers and not is_inside
        for ports in physical_ports(network).values():
            for other in ports:
                boxes = self._not_sent_directly(other, outsiders, packets.boxes)
                if (
                    other.kind == "localnet"
                    and l2_segment(network, other) == l2_segment(network, port)
                    and not is_foreign(network, other, mac)
                ):
                    # Always follow frames that a router has addressed to some other VM, which may forward them.
                    beside = (
                        boxes
                        if is_chosen(mac) or mac in _listeners(network, other.datapath, self._watched)
                        else packets.boxes
                    )
                    if beside:
                        yield self._entering(packets, other, beside)
                if boxes and is_routed:
                    yield from self._routed(packets, port, other, boxes)

    def _routed(
        self, packets: PacketSet, port: LogicalPort, entry: LogicalPort, boxes: list[Box]
    ) -> Iterator[PacketSet]:
        """Packets that have left by `port`, as a physical router may send them to `entry`."""
        boxes = within(
            packets.destination,
            forwarded_between(self.network, port.datapath, entry.datapath, packets.ipv6).ranges(),
            boxes,
        )[0]
        for listener, routable in self._routes(entry.datapath).items():
            if routed := within(packets.destination, routable, boxes)[0]:
                again = self._entering(packets, entry, routed)
                again.fields[slot.ETH_SRC] = UNKNOWN_MAC
                again.fields[slot.ETH_DST] = listener
                again.doubt = OUTSIDE_ROUTER
                yield again

    def _routes(self, switch: str) -> dict[int, Sequence[Range]]:
        if switch not in self._known_routes:
            self._known_routes[switch] = {
                mac: some.ranges() for mac, some in routes_toward(self.network, switch, self.watch).items()
            }
        return self._known_routes[switch]

    def _able_to_send(self, packets: PacketSet) -> dict[Hashable, int]:
        """Of the packets' senders outside, those that can produce the packets' present IP headers themselves, each with
        its elements.
        """
        found: dict[Hashable, int] = {}
        for element in members(spread(packets.boxes, SENDER) & self._outsiders):
            spoofer = self.spoofers[element]
            free = {slot.ETH_SRC, slot.ETH_DST, slot.NW_TTL, slot.NW_FRAG}
            free |= {slot.NW_SRC, slot.IPV6_SRC} if spoofer.sources == ANY_ADDRESS[self.watch.ipv6] else set()
            if all(
                sent == packets.fields[at] or at in free for at, sent in enumerate(self.fields_of(spoofer)[: slot.REG0])
            ):
                found[spoofer.outsider] = found.get(spoofer.outsider, 0) | 1 << element
        return found

    def _not_sent_directly(self, port: LogicalPort, outsiders: dict[Hashable, int], boxes: list[Box]) -> list[Box]:
        """The packets without those that one of `outsiders` also sends straight to this port.

        Their detour would find nothing new.
        """
        for outsider, elements in outsiders.items():
            if direct := self._entries.get((outsider, port)):
                own, others = divide(boxes, SENDER, elements)
                boxes = others + divide(own, IP_DST, direct.destinations)[1]
        return boxes

    def _new(self, returning: list[PacketSet]) -> Iterator[PacketSet]:
        """The packets that have not yet entered by the same port with the same headers, and with as little doubt.

        Another round with a lower TTL finds nothing new, so the packets with the highest TTL go first.
        """
        sets = returning if self.context.tracing else merged(list(map(_with_symbolic_sources, returning)))
        for packets in sorted(sets, key=lambda each: (bool(each.doubt), -number_at(each.fields[slot.NW_TTL], 255))):
            state = *packets.fields[: slot.NW_TTL], *packets.fields[slot.NW_TTL + 1 :]
            same, sure = (self._returned.setdefault((state, doubt), []) for doubt in (packets.doubt, ""))
            known = standing_for(packets, same + sure if packets.doubt else sure)
            if boxes := tidy(subtract(packets.boxes, known)):
                same += boxes
                yield packets.copy(boxes)

    def _entering(self, packets: PacketSet, port: LogicalPort, boxes: list[Box]) -> PacketSet:
        entered = entering(
            self.network.datapath(port.datapath), self.network.port_number(port.name), self.network.host_of(port), boxes
        )
        entered.fields[: slot.REG0] = packets.fields[: slot.REG0]
        entered.choices = packets.choices
        entered.doubt = packets.doubt
        entered.trail = packets.trail
        return on_wire(entered)


def routes_toward(network: ReadNetwork, switch: str, watch: Watch) -> dict[int, RangeSet]:
    """For each MAC address of a switch, the destinations that an external router may send there and that may lead to a
    watched port.
    """
    routes = routes_with_vms(network, switch, watch.ports, watch.next_hops, ipv6=watch.ipv6)
    return {mac: some for mac in sorted(routes) if (some := routes[mac] & watch.destinations)}


@remembered
def _listeners(network: ReadNetwork, switch: str, watched: frozenset[str]) -> list[int]:
    """The MAC addresses on a switch through which a frame can reach a watched port."""
    macs = {own.mac for _, own in network.routers(switch)}
    macs |= {
        mac_in(port.addresses) for port in network.ports(switch) if port.name in watched and port.kind not in PAIRED
    }
    routers = {port.datapath for port, _ in network.routers(switch)}
    return sorted(macs | {each.outer.mac for router in routers for each in distributed_addresses(network, router)})
