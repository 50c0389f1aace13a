"""Follows every packet that a spoofing sender can produce, to find those that reach the receivers under test (the
watched ports).

For `never web db`, the VMs of web are the spoofers, and those of db are watched. If only an ACL on `ip4.src` protects
db, `Attack.delivered` has the packets in which a web VM without port security uses an allowed source address.

The sender chooses all headers, including the destination, so its packets go everywhere. `Watch` limits the search to
the packets that can still reach a watched port.

A packet that leaves for a physical network can come back, so `Attack` works in rounds. For example:

    web1 ─ r1, with SNAT to 172.16.0.11 ─┬─ provider network, with an external router
    web2 ─ r2, with SNAT to 172.16.0.12 ─┤
    db ─── r3 ───────────────────────────┘

The first round follows the packets of web1 and web2 to the provider network. The second lets them enter again at each
router, and so on until a round has no new packets. With many routers, that would take too long. Three shortcuts help:

- `_with_symbolic_sources` merges the packets that return from r1 and r2, so that they pass r3 in one walk.
- `standing_for` skips a packet if an earlier one has entered by the same port, and only their past differs.
- `_able_to_send` finds the senders outside that need no detour, because they can send the same packet directly.

None of them hides an arrival, because the logical flows see only a packet's port and its present headers. A packet is
skipped only if another one from the same sender is followed with the same port and headers.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Any, NamedTuple

from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.upstream import optional_groups, runs_upstream
from pyovn.diagnostics.engine.reach import exchange, headers
from pyovn.diagnostics.engine.reach.conjuncts import KEPT
from pyovn.diagnostics.engine.reach.flows import TableId
from pyovn.diagnostics.engine.reach.headers import DESTINATION, DIMENSIONS, ETH_DST, ETH_SRC, IP_DST, IP_SRC
from pyovn.diagnostics.engine.reach.matches import empty_groups, match_predicate
from pyovn.diagnostics.engine.reach.output import on_wire
from pyovn.diagnostics.engine.reach.packets import PacketSet, entering
from pyovn.diagnostics.engine.reach.parties import Party, PartyMember
from pyovn.diagnostics.engine.reach.physical import attachments, is_foreign
from pyovn.diagnostics.engine.reach.space import SENDER, TARGET, Box, Divided, divide, members, spread, subtract, tidy
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, Bits, having, is_chosen, number_at, within
from pyovn.diagnostics.engine.reach.walk import SetWalk, WalkContext, merged, new_visits
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import distributed_addresses
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC, PortAddress, mac_in
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, Undecidable, exactly
from pyovn.diagnostics.model.network.view import ANY_HOST, MACHINES, NO_HOST, OUTWARD, PAIRED, ReadNetwork
from pyovn.diagnostics.model.outside.inward import forwarded_between, routes_with_vms
from pyovn.diagnostics.model.outside.segments import l2_segment, physical_ports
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
    next_hops: Collection[str] = ()
    """The watched ports to which static routes send further prefixes."""
    is_transit: bool = False
    """Whether routes, policies or mirrors may divert the packets for other endpoints to a watched port."""
    through_external_routers: bool = True
    """Whether to follow the packets that an external router may send back in."""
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
        """Like `SetWalk.send`, but only for the packets that can still reach a watched port."""
        watch = self._watch
        destination = packets.destination
        as_sent = DESTINATION[watch.ipv6]
        is_translated = isinstance(destination, int)
        is_reply = packets.source == as_sent or (not is_translated and destination != as_sent)
        if is_reply:
            self.reflected.append(packets)
            return

        starts_pipeline = packets.table == 0
        if starts_pipeline and packets.pipeline is Pipeline.INGRESS:
            # Forget the conntrack entries of switch ports, so that more packet sets can be merged. A connection's first
            # packet never enters such a zone twice.
            of_routers = [
                entry for entry in packets.connections if self.network.datapath(entry.zone.datapath).is_router
            ]
            packets.connections = tuple(of_routers)
        if packets.datapath.uuid not in watch.near and (starts_pipeline or is_translated):
            packets.boxes = self._sent_to(packets, watch.destinations)
        if starts_pipeline and packets.pipeline is Pipeline.EGRESS:
            packets.boxes = self._of_interest(packets)
        if packets.boxes:
            super().send(packets)

    def _sent_to(self, packets: PacketSet, addresses: RangeSet) -> list[Box]:
        """The packets that are now for one of these addresses, or have been translated from a watched address."""
        destination = packets.destination
        if not isinstance(destination, int):
            return divide(packets.boxes, IP_DST, addresses)[0]
        if addresses.has(destination):
            return packets.boxes
        return divide(packets.boxes, IP_DST, self._watch.translated)[0]

    def _of_interest(self, packets: PacketSet) -> list[Box]:
        """Of the packets that enter an egress pipeline, return those whose delivery matters for the `Watch`."""
        watch = self._watch
        port = self.network.port_at(packets.fields[OUTPORT])
        if port is None:
            return []
        if watch.bystanders and (peer := self.network.peer(port)) and peer.datapath in watch.bystanders:
            return []
        if port.kind not in MACHINES or port.name in watch.ports:
            return packets.boxes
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
        for _, same_priority in groupby(flows, lambda flow: flow.priority):
            before = left
            applied_actions = set[str]()
            for flow in same_priority:
                if applied_actions - {flow.actions} and "^" not in flow.match:
                    self._try_again(flow, packets, before, left)
                if "@" in flow.match:
                    self._try_as_pyovn(flow, packets, before)
                rest = self._try(flow, packets, left) if left else left
                if rest is not left and len(applied_actions) < 2:
                    applied_actions.add(flow.actions)
                left = rest
            if not left:
                break
        return left

    def _try_again(self, flow: sb.LogicalFlow, packets: PacketSet, before: list[Box], left: list[Box]) -> None:
        """Apply a flow to the packets that another flow of its priority has already taken.

        Those are the packets that were unmatched `before` this priority, and are no longer `left`.
        """
        matching, _ = self._split(flow, packets, before)
        if not matching:
            return
        uncontested, _ = self._split(flow, packets, left)
        if contested := subtract(matching, uncontested):
            doubtful = packets.copy(contested)
            doubtful.doubt = doubtful.doubt or EQUAL_PRIORITY
            self._try(flow, doubtful, contested)

    def _try_as_pyovn(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> None:
        """Apply a flow that only upstream's hosts ignore to the packets on an unknown host.

        `match_predicate` treats an unknown host as one of upstream's, but it may run pyovn.
        """
        empty = empty_groups(self.network, packets.datapath.key, optional_groups(flow.match))
        if not empty or not _is_mixed_fleet(self.network):
            return
        on_unknown_host, _ = within(packets.fields[HOST], [(ANY_HOST, NO_HOST)], boxes)
        if not on_unknown_host:
            return

        doubtful = packets.copy(on_unknown_host)
        doubtful.doubt = doubtful.doubt or MIXED_FLEET
        # In quotes, an empty group is the name of a port that does not exist.
        match = _quote_groups(flow.match, empty)
        self._try(row_with(flow, match=match), doubtful, on_unknown_host)

    def _test(self, flow: sb.LogicalFlow, packets: PacketSet, boxes: list[Box]) -> Divided:
        """Like `SetWalk._test`, but flows see the L4 ports of fragments only if they read them from conntrack."""
        if not _tests_transport(flow.match):
            return super()._test(flow, packets, boxes)
        if packets.fields[slot.CT_STATE] and self.network.is_translated(flow):
            return match_predicate(flow.match)(self.network, packets.as_tracked(), boxes)

        whole, fragments = having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_ANY, boxes)
        matching, others = super()._test(flow, packets, whole)
        first, later = having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_LATER, fragments)
        for part, is_later in ((first, False), (later, True)):
            if part:
                hits, misses = super()._test(flow, _as_fragment(packets, is_later=is_later), part)
                matching = matching + hits
                others = others + misses
        if not matching:
            return [], boxes
        return tidy(matching), tidy(others)


@remembered
def _is_mixed_fleet(network: ReadNetwork) -> bool:
    return len({runs_upstream(row) for row in network.southbound.where(sb.Chassis) if runs_controller(row)}) > 1


@lru_cache(maxsize=KEPT)
def _tests_transport(match: str) -> bool:
    return bool(re.search(r"\b(tcp|udp|sctp|icmp[46]?|igmp|mldv[12]|nd(_\w+)?|ip\.proto)\b", match))


def _quote_groups(match: str, groups: Collection[str]) -> str:
    """A match with these port groups in quotes."""
    return respelled(
        match, lambda token: quote(token.text) if token.kind == "@" and token.name in groups else token.text
    )


def _as_fragment(packets: PacketSet, *, is_later: bool) -> PacketSet:
    """The packets with the fields that ovs-vswitchd extracts from IP fragments: the L4 ports are 0."""
    fragment = packets.copy()
    fragment.fields[slot.TP_SRC] = 0
    fragment.fields[slot.TP_DST] = 0
    if is_later:
        fragment.fields[slot.TCP_FLAGS] = 0
        if packets.ipv6:
            fragment.fields[slot.NW_PROTO] = IPV6_FRAGMENT
    return fragment


def _with_symbolic_sources(packets: PacketSet) -> PacketSet:
    """Move the source addresses that routers have set into extra dimensions, so that all routers' packets merge.

    Only sets with equal fields merge, while their boxes may differ. For example:

                  The field ip4.src       The boxes
        before    172.16.0.11             sent by web1
                  172.16.0.12             sent by web2
        after     the extra dimension     sent by web1, with 172.16.0.11 in that dimension
                                          sent by web2, with 172.16.0.12 in that dimension

    Nothing is lost: each box keeps its own address, and a flow that matches on `ip4.src` divides the set again.
    """
    # For each extra dimension, its new values; None if an earlier round has set them.
    extra: list[RangeSet | None] = []
    for field, (symbol, anything) in headers.REWRITTEN[packets.ipv6].items():
        source = packets.fields[field]
        if isinstance(source, int):
            extra.append(exactly([source]))
            packets.fields[field] = symbol
        elif source == symbol:
            extra.append(None)
        else:
            extra.append(anything)

    boxes = []
    for box in packets.boxes:
        sources = [box[at] if values is None else values for at, values in enumerate(extra, DIMENSIONS)]
        boxes.append((*box[:DIMENSIONS], *sources))
    packets.boxes = boxes
    return packets


def _as_sent(packets: PacketSet) -> PacketSet:
    """The packets without the extra dimensions of `_with_symbolic_sources`."""
    if len(packets.boxes[0]) == DIMENSIONS:
        return packets
    boxes = [box[:DIMENSIONS] for box in packets.boxes]
    return packets.copy(tidy(boxes))


def standing_for(packets: PacketSet, boxes: Collection[Box]) -> Collection[Box]:
    """The original packets that `boxes` stand for, if they have become the same as `packets`.

    An external router may send a packet to any router, which may change its source and send it out again. The chains of
    routers are too many to list for each original packet. So after an external router, one packet stands for all that
    differ from it only in the addresses that have been overwritten. The destination IP address is not among them,
    because it also names the target.

    For example, web1 sends from 10.0.1.2 and from 10.0.1.3. After r1 and the external router, both packets have the
    source 172.16.0.11 and the same MAC addresses. No later flow can tell them apart, so the first arrives if the second
    does. The search therefore finds every sender and target, but not every original source address.
    """
    if not packets.is_routed_back:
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
        self.delivered: list[PacketSet] = []
        self.reflected: list[PacketSet] = []
        self._returned: dict[tuple[Any, ...], list[Box]] = {}
        """For each combination of fields and doubt, the packets that have entered again from a physical network."""
        self._known_routes: dict[str, dict[int, Sequence[Range]]] = {}
        self._watched = frozenset(watch.ports)

        outsiders = {element: spoofer for element, spoofer in spoofers.items() if spoofer.outsider is not None}
        self._entries = {(spoofer.outsider, spoofer.member.port): spoofer for spoofer in outsiders.values()}
        self._outsiders = sum(1 << element for element in outsiders)

        network.memory.note_walk()
        self._party = Party(network, SENDER, {element: spoofer.member for element, spoofer in spoofers.items()})
        nobody = Party(network, TARGET, {0: PartyMember(None, PortAddress(0, watch.ipv6, 0))})
        watched = {name: addresses.ranges() for name, addresses in watch.ports.items()}
        visits = new_visits(network)
        self.context = WalkContext(network, self._party, nobody, tracing=tracing, visits=visits, watched=watched)
        self._follow(packets, limit=network.steps + max_steps)

    def _follow(self, packets: list[Box], limit: int) -> None:
        """Walk the logical flows in rounds, until no new packets come back from the physical networks."""
        sets = list(self._initial_packets(packets))
        while sets:
            walk = ForgedWalk(self.context, sets, self.watch, limit)
            self.delivered += map(_as_sent, walk.delivered)
            self.reflected += (_as_sent(reply) for reply in walk.reflected if reply.boxes)
            reentries = [reentry for departure in walk.delivered for reentry in self._reentries(departure)]
            sets = list(self._unseen_packets(reentries))

    def meets(self, flows: dict[tuple[str, TableId], set[str]]) -> bool:
        """Whether any packet has reached one of the logical tables in `flows`, which is keyed by (datapath, table)."""
        return not flows.keys().isdisjoint(self.context.visits or ())

    def fields_of(self, spoofer: Spoofer) -> list[Bits]:
        """The initial fields of a spoofer's packets."""
        fields: list[Bits] = [0] * (HOST + 1)
        headers.choose_freely(fields, ipv6=self.watch.ipv6)
        fields[INPORT] = self._party.port
        fields[HOST] = self._party.host
        if spoofer.sources is None:
            fields[slot.ETH_SRC] = self._party.mac
            fields[slot.IPV6_SRC if self.watch.ipv6 else slot.NW_SRC] = self._party.ip
        return fields

    def _initial_packets(self, packets: list[Box]) -> Iterator[PacketSet]:
        """The packets as they are sent. The spoofers of a switch that can use the same addresses share one set."""
        groups: dict[tuple[Any, ...], list[int]] = {}
        for element, (member, *addresses) in self.spoofers.items():
            assert member.port is not None
            key = member.port.datapath, member.port.kind in OUTWARD, *addresses
            groups.setdefault(key, []).append(element)

        for elements in groups.values():
            spoofer = self.spoofers[elements[-1]]
            port = spoofer.member.port
            assert port is not None
            allowed: dict[int, object] = {
                SENDER: sum(1 << element for element in elements),
                ETH_DST: spoofer.macs - self._bystanders(port.datapath),
                IP_DST: spoofer.destinations,
            }
            if spoofer.sources is not None:
                allowed[IP_SRC] = spoofer.sources
                allowed[ETH_SRC] = spoofer.source_macs

            switch = self.network.datapath(port.datapath)
            sent = PacketSet(switch, self.fields_of(spoofer), headers.restricted(packets, allowed))
            if port.kind in OUTWARD and self.network.host_of(port) == ANY_HOST:
                sent.fields[HOST] = ANY_HOST
            if sent.boxes:
                yield sent

    def _bystanders(self, switch: str) -> RangeSet:
        """A switch's MAC addresses whose frames need not be followed: of unwatched VMs, and of `Watch.bystanders`."""
        watch = self.watch
        ignored = set()
        followed = set()
        if not watch.translated and not watch.relays:
            for port in self.network.ports(switch):
                if port.kind == "" and port.name not in watch.ports:
                    ignored.add(mac_in(port.addresses))
                else:
                    followed.add(mac_in(port.addresses))
        ignored -= followed

        if watch.bystanders:
            routers = self.network.routers(switch)
            of_other_routers = {own.mac for port, own in routers if port.datapath not in watch.bystanders}
            ignored |= {own.mac for _, own in routers} - of_other_routers
        return exactly(ignored - {UNKNOWN_MAC})

    def _reentries(self, packets: PacketSet) -> Iterator[PacketSet]:
        """Packets that have left by a localnet port, as they enter again: directly, or through an external router."""
        network = self.network
        port = network.localnet_at(packets.fields[OUTPORT])
        if port is None:
            return
        mac = packets.fields[slot.ETH_DST]
        outsiders = self._able_to_send(packets)
        is_for_ovn = False
        if isinstance(mac, int):
            on_segment = attachments(network, network.segment(port))
            is_for_ovn = any(contains(attachment.macs, mac) for attachment in on_segment)
        is_routed = self.watch.through_external_routers and not is_for_ovn

        for entries in physical_ports(network).values():
            for entry in entries:
                boxes = self._not_sent_directly(entry, outsiders, packets.boxes)
                is_same_segment = entry.kind == "localnet" and l2_segment(network, entry) == l2_segment(network, port)
                if is_same_segment and not is_foreign(network, entry, mac):
                    # Always follow frames that a router has addressed to some other VM, which may forward them.
                    for_other_vm = not is_chosen(mac) and mac not in _listeners(network, entry.datapath, self._watched)
                    switched = packets.boxes if for_other_vm else boxes
                    if switched:
                        yield self._enter(packets, entry, switched)
                if boxes and is_routed:
                    yield from self._through_router(packets, port, entry, boxes)

    def _through_router(
        self, packets: PacketSet, port: LogicalPort, entry: LogicalPort, boxes: list[Box]
    ) -> Iterator[PacketSet]:
        """Packets that have left by `port`, as a physical router may send them to `entry`."""
        forwardable = forwarded_between(self.network, port.datapath, entry.datapath, packets.ipv6)
        boxes, _ = within(packets.destination, forwardable.ranges(), boxes)
        for mac, destinations in self._routes(entry.datapath).items():
            routed, _ = within(packets.destination, destinations, boxes)
            if routed:
                reentry = self._enter(packets, entry, routed)
                reentry.fields[slot.ETH_SRC] = UNKNOWN_MAC
                reentry.fields[slot.ETH_DST] = mac
                reentry.doubt = OUTSIDE_ROUTER
                reentry.is_routed_back = True
                yield reentry

    def _routes(self, switch: str) -> dict[int, Sequence[Range]]:
        if switch not in self._known_routes:
            routes = routes_toward(self.network, switch, self.watch)
            self._known_routes[switch] = {mac: destinations.ranges() for mac, destinations in routes.items()}
        return self._known_routes[switch]

    def _able_to_send(self, packets: PacketSet) -> dict[Hashable, int]:
        """The packets' senders outside that can produce their present IP headers directly, each with its elements.

        For example, a machine on the provider network sends a packet to r1, which routes it out again. It has only new
        MAC addresses and a lower TTL, so the machine could have sent it to r3 itself, and the first round has tried
        that. After SNAT, this holds only for a machine that may use any source address. After DNAT, it holds for none.
        """
        outsiders: dict[Hashable, int] = {}
        for element in members(spread(packets.boxes, SENDER) & self._outsiders):
            spoofer = self.spoofers[element]
            free = {slot.ETH_SRC, slot.ETH_DST, slot.NW_TTL, slot.NW_FRAG}
            if spoofer.sources == ANY_ADDRESS[self.watch.ipv6]:
                free |= {slot.NW_SRC, slot.IPV6_SRC}
            sent = self.fields_of(spoofer)[: slot.REG0]
            if all(value == packets.fields[field] or field in free for field, value in enumerate(sent)):
                outsiders[spoofer.outsider] = outsiders.get(spoofer.outsider, 0) | 1 << element
        return outsiders

    def _not_sent_directly(self, port: LogicalPort, outsiders: dict[Hashable, int], boxes: list[Box]) -> list[Box]:
        """The packets without those that one of `outsiders` also sends straight to this port.

        Their detour would find nothing new.
        """
        for outsider, elements in outsiders.items():
            if direct := self._entries.get((outsider, port)):
                own, others = divide(boxes, SENDER, elements)
                boxes = others + divide(own, IP_DST, direct.destinations)[1]
        return boxes

    def _unseen_packets(self, sets: list[PacketSet]) -> Iterator[PacketSet]:
        """The packets that have not yet entered by the same port with the same headers, and with as little doubt.

        Another round with a lower TTL finds nothing new, so the packets with the highest TTL go first.
        """
        if not self.context.tracing:
            sets = merged([_with_symbolic_sources(packets) for packets in sets])

        def rank(packets: PacketSet) -> tuple[bool, int]:
            highest_ttl = number_at(packets.fields[slot.NW_TTL], 255)
            return bool(packets.doubt), -highest_ttl

        for packets in sorted(sets, key=rank):
            without_ttl = *packets.fields[: slot.NW_TTL], *packets.fields[slot.NW_TTL + 1 :]
            with_same_doubt = self._returned.setdefault((without_ttl, packets.doubt), [])
            seen = with_same_doubt
            if packets.doubt:
                seen = with_same_doubt + self._returned.get((without_ttl, ""), [])
            if boxes := tidy(subtract(packets.boxes, standing_for(packets, seen))):
                with_same_doubt.extend(boxes)
                yield packets.copy(boxes)

    def _enter(self, packets: PacketSet, port: LogicalPort, boxes: list[Box]) -> PacketSet:
        """Some of the packets as they enter by a port, with their present headers."""
        network = self.network
        switch = network.datapath(port.datapath)
        entered = entering(switch, network.port_number(port.name), network.host_of(port), boxes)
        entered.fields[: slot.REG0] = packets.fields[: slot.REG0]
        entered.choices = packets.choices
        entered.doubt = packets.doubt
        entered.is_routed_back = packets.is_routed_back
        entered.trail = packets.trail
        return on_wire(entered)


def routes_toward(network: ReadNetwork, switch: str, watch: Watch) -> dict[int, RangeSet]:
    """For each MAC address of a switch, the destinations that an external router may send there and that may lead to a
    watched port.
    """
    routes = routes_with_vms(network, switch, watch.ports, watch.next_hops, ipv6=watch.ipv6)
    return {mac: destinations for mac in sorted(routes) if (destinations := routes[mac] & watch.destinations)}


@remembered
def _listeners(network: ReadNetwork, switch: str, watched: frozenset[str]) -> list[int]:
    """The MAC addresses on a switch through which a frame can reach a watched port."""
    macs = {own.mac for _, own in network.routers(switch)}
    for port in network.ports(switch):
        if port.name in watched and port.kind not in PAIRED:
            macs.add(mac_in(port.addresses))
    for router in {port.datapath for port, _ in network.routers(switch)}:
        macs.update(nat.outer.mac for nat in distributed_addresses(network, router))
    return sorted(macs)
