"""Finds the pairs of endpoints whose packets can match a changed flow, without following any packet.

A preview compares the traffic before and after a change. Following all packets between all pairs of a large cloud would
take far too long, and a change concerns few of them. So this module first narrows the pairs down, from the logical
flows that were added or removed.

A match is split at each `||` into terms. A term limits the two ends of a matching packet by its ports and addresses,
where SNAT is taken into account. If it names no port, the tenant that has the flow limits them. A tenant is a set of
switches and routers that are linked without a physical network's switch. Take the endpoints vm1, vm2 and db1, of which
only vm1 has 10.0.1.2, and this new flow of db1's switch:

    outport == "db1" && ip4.src == 10.0.1.2 && tcp.dst == 5432

The port limits the target to db1, and the address limits the sender to vm1. So only vm1 → db1 is compared, and also
db1 → vm1 if the flow can see replies. If vm2 has no port security, it could forge that address, so vm2 → db1 is among
the `forged` pairs.

A set of endpoints is an integer with one bit for each, in which `EVERYBODY` has all bits. With vm1, vm2 and db1 as the
bits 0, 1 and 2, the pair above is `(0b001, 0b100)`. `Scope` collects such pairs. A `_Side` answers its questions for
the network before or after the change: a removed flow is judged by the old network, and a new flow by the new one.

Invariant: a limit may admit too many pairs, but never too few. A surplus pair only costs time, while a missing one
would hide a broken connection. So each limit returns everybody for the features that defeat it, and a new feature that
moves or rewrites packets must be added to those.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.match_terms import ACL_HINT, Term, families_of, has_transport, terms_of
from pyovn.diagnostics.engine.reach.space import TARGET, Box, members, spread, tidy
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.endpoints.groups import EndSet
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End
from pyovn.diagnostics.model.network.addresses import mac_in, parse_address
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.links import distances, links
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, subnets, union
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import ReadNetwork, datapath_of
from pyovn.diagnostics.model.outside.gateway_bridge import node_of
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.diagnostics.tools.policy.behind_snat import Border, border_of
from pyovn.diagnostics.tools.policy.exposure import secured_addresses
from pyovn.diagnostics.tools.policy.matched_traffic import MatchedTraffic
from pyovn.diagnostics.tools.policy.watched import (
    addresses_of,
    children,
    diverts,
    leading_to,
    next_hops,
    span_of,
    translated_from,
    watch_of,
)
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import LoadBalancerOptions, RouterOptions, SwitchPortOptions

type Pairs = list[Box]
"""Boxes with two dimensions: the endpoint from which a packet comes, and the one to which it goes."""
type Headers = tuple[RangeSet, RangeSet]
"""The source and the destination addresses of packets."""
_ANY_HEADERS = {ipv6: (addresses, addresses) for ipv6, addresses in ANY_ADDRESS.items()}
EVERYBODY = -1
ALL_PAIRS: Pairs = [(EVERYBODY, EVERYBODY)]
MAX_TENANTS = 32
"""A change of more tenants than this is not worth limiting."""

_IP_FIELDS = {"ip4.src": False, "ip4.dst": False, "ip6.src": True, "ip6.dst": True}
_RESOLVED_FIELDS = {"arp.tpa": False, "nd.target": True}
"""The fields that hold IP addresses, each with whether these are IPv6."""
_WITHOUT_OWNER = {
    False: MULTICAST[False] | exactly([0]),
    True: MULTICAST[True] | subnets(map(parse_address, ("::", "fe80::/10")), ipv6=True),
}
"""The addresses that any machine may use."""


def _swapped(pairs: Pairs) -> Pairs:
    return [(second, first) for first, second in pairs]


def both_ways(pairs: Pairs) -> Pairs:
    return [*pairs, *_swapped(pairs)]


def _common(some: Pairs, others: Pairs) -> Pairs:
    found = {(first & start, second & end) for first, second in some for start, end in others}
    return [box for box in found if all(box)]


def _owned_addresses(term: Term, field: str, ipv6: bool) -> RangeSet | None:
    """The addresses to which a term limits a field. None if they include some that anyone may use."""
    addresses: RangeSet | None = term.get(field)
    return None if addresses is None or addresses & _WITHOUT_OWNER[ipv6] else addresses


def _parsed(texts: Iterable[str], ipv6: bool) -> RangeSet:
    """The addresses in some texts, without their prefixes."""
    return subnets((parse_address(word.partition("/")[0]) for text in texts for word in text.split()), ipv6=ipv6)


def _bits(ends: int) -> list[int]:
    return [1 << number for number in members(ends)]


def _is_plain(end: End) -> bool:
    """Whether an endpoint is a VM or a host's service at its own port, unlike a virtual port."""
    return end.port is not None and end.port.kind in ("", "localport") and end.port.name == end.key


class _SnatTenant(NamedTuple):
    """A router with its own switches, which other tenants see only as its NAT addresses of one family."""

    border: Border
    vms: int
    reachable: int
    """The endpoints that another tenant's packets can reach through the router without a floating IP: the VMs that
    SNAT does not hide, or everybody if one of the tenant's VMs may forward such packets.
    """
    translated: int
    """The VMs whose own addresses are replaced in all packets that leave."""
    is_simple: bool
    """Whether each packet that the router delivers goes to the VM that has its destination address."""


class Scope:
    """Collects the pairs that a change can affect.

    `ends` has the endpoints of the network before and after it, keyed by their names.
    """

    def __init__(self, networks: tuple[ReadNetwork, ReadNetwork], ends: list[dict[str, End]]) -> None:
        self._numbers = {key: number for number, key in enumerate(ends[0] | ends[1])}
        self._sides = [_Side(network, own, self._numbers) for network, own in zip(networks, ends)]
        self._requests: Pairs = []
        self._replies: Pairs = []
        """The senders and targets of the connections whose requests, or whose replies, may be affected."""
        self.traffic = MatchedTraffic(networks)
        self.forged: Pairs = []
        """The same for the requests of senders that choose their headers freely."""
        self.sources = {False: NOTHING, True: NOTHING}
        """The source addresses with which forged requests must be sent, for IPv4 and IPv6. A family without any is not
        affected.
        """
        self.outward = {False: NOTHING, True: NOTHING}
        """The destination addresses with which forged requests for the outside must be sent."""
        self.internet = 1 << self._numbers[INTERNET.key]
        described = [{key: (end.addresses, end.port and end.port.name) for key, end in own.items()} for own in ends]
        if changed := sum(
            1 << number for key, number in self._numbers.items() if described[0].get(key) != described[1].get(key)
        ):
            self.add(both_ways([(changed, EVERYBODY)]))

    def elements(self, ends: EndSet | set[End]) -> int:
        return sum({1 << self._numbers[end.key] for end in ends})

    def among(self, ends: EndSet | set[End], elements: int) -> EndSet:
        return frozenset(end for end in ends if elements >> self._numbers[end.key] & 1)

    def ordinary(self) -> list[tuple[Pairs, tuple[Box, ...]]]:
        """The senders and targets whose connections may be affected, with the traffic to compare between them."""
        # A pair that is compared twice would be listed twice.
        has_both = self.traffic.replies() and _common(self._requests, self._replies)
        if self.traffic.limits_ports and not has_both:
            found = (self._requests, self.traffic.requests()), (self._replies, self.traffic.replies())
            return [(pairs, traffic) for pairs, traffic in found if traffic]
        return [(tidy(list({*self._requests, *self._replies})), self.traffic.protocols())]

    @property
    def _is_everything(self) -> bool:
        has_all_pairs = ALL_PAIRS[0] in self._requests and ALL_PAIRS[0] in self.forged
        return has_all_pairs and self.traffic.is_all and self.sources == self.outward == ANY_ADDRESS

    def add(self, pairs: Pairs, headers: Mapping[bool, Headers] = _ANY_HEADERS) -> None:
        """Add the ends of packets of any protocol, which may be requests or replies."""
        self.traffic.add({})
        self._add(pairs, _swapped(pairs), pairs, headers)

    def _add(self, requests: Pairs, replies: Pairs, forged: Pairs, headers: Mapping[bool, Headers]) -> None:
        """Add the senders and targets of connections.

        `headers` has the families of the packets, with the addresses as sent.
        """
        self._requests = tidy(list({*self._requests, *requests}))
        self._replies = tidy(list({*self._replies, *replies}))
        self.forged = tidy(list({*self.forged, *forged}))
        for ipv6, (sources, destinations) in headers.items():
            self.sources[ipv6] |= sources
            if spread(forged, TARGET) & self.internet:
                self.outward[ipv6] |= destinations

    def add_datapath(self, datapath: str) -> None:
        """Add all pairs whose packets can pass a switch or router."""
        for side in self._sides:
            self.add(both_ways(side.through(datapath)))

    def add_outside(self, datapath: str) -> None:
        """Add the pairs of a router's tenant and the outside, because the assumed routes of physical routers depend on
        its rows.
        """
        for side in self._sides:
            inward = [(side.outside, side.members(datapath))]
            self.add(inward, {ipv6: (addresses, NOTHING) for ipv6, addresses in ANY_ADDRESS.items()})

    def bystanders(self, ends: EndSet) -> frozenset[str]:
        """The routers that need not get the forged packets between some endpoints."""
        return self._sides[0].bystanders(ends) & self._sides[1].bystanders(ends)

    def add_flow(self, is_gained: bool, datapath: str, stage: str, match: str) -> None:
        """Add the pairs whose packets can match a flow."""
        if self._is_everything:
            return
        side = self._sides[is_gained]
        for term in side.terms(datapath, match):
            self._add_term(side, datapath, stage, term)

    def _add_term(self, side: _Side, datapath: str, stage: str, term: Term) -> None:
        ordinary = side.matching(datapath, term, is_forged=False)
        forged = side.matching(datapath, term, is_forged=True)
        if not ordinary and not forged:
            return
        self.traffic.add(term)
        families = families_of(term)
        if families:
            replies = _swapped(ordinary) if side.sees_replies(datapath, stage, term) else []
            headers = {ipv6: side.headers(term, ipv6=ipv6) for ipv6 in families}
        else:
            # The flow may match ARP or ND. Their answers travel towards the sender, and a next hop may be of the other
            # family.
            replies = _swapped(ordinary)
            forged = both_ways(forged)
            headers = _ANY_HEADERS
        possible = side.connections_through(datapath, families)
        self._add(_common(ordinary, possible), _common(replies, possible), _common(forged, possible), headers)


class _Side:
    """The network on one side of a change."""

    def __init__(self, network: ReadNetwork, ends: dict[str, End], numbers: dict[str, int]) -> None:
        self._network = network
        self._ends = {1 << numbers[key]: end for key, end in ends.items()}
        self._with_address: dict[tuple[RangeSet, bool], int] = {}
        self._tenants: dict[str, frozenset[str]] = {}
        self._members: dict[frozenset[str], int] = {}
        self._spans: dict[bool, dict[int, RangeSet]] = {}
        self._rewritten: dict[bool, dict[str, RangeSet]] = {}
        self._snat_tenants: dict[bool, dict[str, _SnatTenant]] = {}
        portless = {bit: end for bit, end in self._ends.items() if end.port is None}
        self._portless = {
            ipv6: {bit: _parsed(end.addresses, ipv6) for bit, end in portless.items()} for ipv6 in (False, True)
        }
        self._internet = 1 << numbers[INTERNET.key]
        self._on_switch: dict[str, int] = {}
        for bit, end in self._ends.items():
            if end.port:
                self._on_switch[end.port.datapath] = self._on_switch.get(end.port.datapath, 0) | bit

    def terms(self, datapath: str, match: str) -> list[Term]:
        return terms_of(self._network, datapath, match)

    def matching(self, datapath: str, term: Term, *, is_forged: bool) -> Pairs:
        """The ends of the packets that can meet a term of a flow's match."""
        if diverts(self._network):
            return ALL_PAIRS
        is_router = self._network.datapath(datapath).is_router
        pairs = ALL_PAIRS
        if "inport" in term and not is_router:
            pairs = _common(pairs, [(self._at_ports(datapath, term["inport"]), EVERYBODY)])
        if "outport" in term and not is_router:
            pairs = _common(pairs, [(EVERYBODY, self._at_ports(datapath, term["outport"]))])
        if not pairs:
            return []
        if pairs == ALL_PAIRS:
            pairs = self.through(datapath)
        for field, ipv6 in _RESOLVED_FIELDS.items():
            if addresses := _owned_addresses(term, field, ipv6):
                pairs = _common(pairs, self._resolving(addresses, ipv6))
        for field, ipv6 in _IP_FIELDS.items():
            # On a switch, a flow for IPv6 addresses may also match ND, and a forged frame can reach a port with any
            # destination.
            may_be_nd = ipv6 and not has_transport(term)
            is_free = is_forged and field.endswith("dst")
            addresses = _owned_addresses(term, field, ipv6)
            if addresses and (is_router or not (may_be_nd or is_free)):
                pairs = _common(pairs, self._with_addresses(datapath, field, addresses, is_forged=is_forged))
        return pairs

    # Ports

    def sees_replies(self, switch: str, stage: str, term: Term) -> bool:
        """Whether the replies of ordinary connections may reach a flow.

        No ACL sees them at a port whose connections are tracked.
        """
        if "_acl_" not in stage or ACL_HINT not in term or diverts(self._network):
            return True
        names = term.get("inport" if stage.startswith("ls_in_") else "outport")
        return names is None or not self._are_tracked(switch, names)

    def _are_tracked(self, switch: str, names: frozenset[str]) -> bool:
        """Whether these are VMs' ports to which no stateless ACL applies."""
        for match in self._stateless_matches:
            for term in self.terms(switch, match):
                if not any(names.isdisjoint(term[field]) for field in ("inport", "outport") if field in term):
                    return False
        return self._are_vms(names)

    @cached_property
    def _stateless_matches(self) -> set[str]:
        return {row.match for row in self._network.northbound.where(nb.ACL) if row.action == "allow-stateless"}

    def _are_vms(self, names: frozenset[str]) -> bool:
        return all(port and port.kind in ("", "virtual") for port in map(self._network.port, names))

    def _at_ports(self, switch: str, names: frozenset[str]) -> int:
        """The endpoints that send or receive by some ports of a switch."""
        network = self._network
        if not self._are_vms(names):
            return EVERYBODY
        if not any(port and port.datapath == switch for port in map(network.port, names)):
            return 0
        beside = {bit: self._ends[bit] for bit in (1 << number for number in members(self._on_switch.get(switch, 0)))}
        found = sum(bit for bit, end in beside.items() if end.key in names or not _is_plain(end))
        for parent, some in children(network).items():
            if any(child.name in names for child in some):
                found |= sum(bit for bit, end in self._ends.items() if end.key == parent)
        for ipv6 in (False, True):
            watch = watch_of(network, frozenset(end for end in beside.values() if end.key in names), ipv6)
            if watch.is_transit or watch.destinations == ANY_ADDRESS[ipv6]:
                return EVERYBODY
            found |= sum(bit for bit, span in self._portless[ipv6].items() if span & watch.destinations)
        return found

    # Addresses

    def _with_addresses(self, datapath: str, field: str, addresses: RangeSet, *, is_forged: bool) -> Pairs:
        """The ends of the packets that have one of these addresses in a field when they are on a datapath."""
        ipv6 = _IP_FIELDS[field]
        ends = self._having(leading_to(self._network, addresses, None, ipv6=ipv6), ipv6)
        if field.endswith("src"):
            ends &= ~self._translated_for(datapath, addresses, ipv6)
        ends |= self._nodes
        if field.endswith("dst"):
            pairs = [(EVERYBODY, ends)]
        elif is_forged:
            pairs = [(ends | self._forgers, EVERYBODY)]
        else:
            pairs = [(ends, EVERYBODY)]
        if is_forged and field.endswith("dst"):
            # A forged packet counts for the port that gets it, which may be a next hop or a backend.
            pairs = [
                (EVERYBODY, ends | self._having(next_hops(self._network, ipv6), ipv6) | self._with_unknown_addresses)
            ]
        for translator, own in self._rewrites(ipv6).items():
            if own & addresses:
                pairs += both_ways(self.through(translator))
        return pairs

    def headers(self, term: Term, *, ipv6: bool) -> Headers:
        """The addresses with which the requests that meet a term have been sent."""
        family = "ip6" if ipv6 else "ip4"
        sources = _owned_addresses(term, f"{family}.src", ipv6)
        if sources is None or any(sources & own for own in self._rewrites(ipv6).values()):
            sources = ANY_ADDRESS[ipv6]
        destinations = _owned_addresses(term, f"{family}.dst", ipv6)
        if destinations is None:
            return sources, ANY_ADDRESS[ipv6]
        return sources, leading_to(self._network, destinations, None, ipv6=ipv6)

    def _resolving(self, addresses: RangeSet, ipv6: bool) -> Pairs:
        """The ends of the packets for which a machine or router may ask for a VIP or NAT address."""
        owners = [datapath for datapath, own in self._rewrites(ipv6).items() if own & addresses]
        if addresses - union(self._rewrites(ipv6).values()) or addresses & next_hops(self._network, ipv6):
            return ALL_PAIRS
        ends = self._having(leading_to(self._network, addresses, None, ipv6=ipv6), ipv6)
        return both_ways([(EVERYBODY, ends), *(box for datapath in owners for box in self.through(datapath))])

    def _having(self, addresses: RangeSet, ipv6: bool) -> int:
        """The endpoints that have one of these addresses. The internet stands for all that are not in the databases."""
        if (addresses, ipv6) not in self._with_address:
            spans = {bit: span for bit, span in self._spans_of(ipv6).items() if span & addresses}
            known = union(
                [*(span for span in spans.values() if span != ANY_ADDRESS[ipv6]), *self._rewrites(ipv6).values()]
            )
            is_unknown = addresses - known or addresses & _parsed(INTERNET.addresses, ipv6)
            self._with_address[addresses, ipv6] = sum(spans) | (self._internet if is_unknown else 0)
        return self._with_address[addresses, ipv6]

    def _spans_of(self, ipv6: bool) -> dict[int, RangeSet]:
        """The addresses of each endpoint but the internet."""
        if ipv6 not in self._spans:
            spans = self._spans[ipv6] = {}
            for bit, end in self._ends.items():
                span = addresses_of(self._network, end.port, ipv6=ipv6) if end.port else NOTHING
                if end.port is None or end.port.name != end.key:
                    span |= span_of(end, ipv6=ipv6)
                if span and bit != self._internet:
                    spans[bit] = span
        return self._spans[ipv6]

    @cached_property
    def _forgers(self) -> int:
        """The endpoints whose source addresses are not limited by port security."""
        parents = children(self._network)
        found = self._internet
        for bit, end in self._ends.items():
            if end.port and (
                not _is_plain(end) or end.key in parents or secured_addresses(end.port, ipv6=False) is None
            ):
                found |= bit
        return found

    @cached_property
    def _nodes(self) -> int:
        """The management ports of Kubernetes nodes, which also send with other addresses, and by their
        provider switch.
        """
        return sum(bit for bit, end in self._ends.items() if node_of(self._network, end.key))

    @cached_property
    def _with_unknown_addresses(self) -> int:
        return self._internet | sum(
            bit for bit, end in self._ends.items() if end.port and "unknown" in end.port.addresses
        )

    @cached_property
    def _rows(self) -> dict[str, nb.LogicalRouter | nb.LogicalSwitch]:
        """The northbound row of each datapath."""
        northbound = self._network.northbound
        rows: dict[str, nb.LogicalRouter | nb.LogicalSwitch] = {
            row.uuid: row for row in northbound.where(nb.LogicalRouter)
        }
        rows |= {
            row.uuid: row for row in northbound.where(nb.LogicalSwitch, columns="load_balancer load_balancer_group")
        }
        datapaths = map(datapath_of, self._network.southbound.where(sb.DatapathBinding))
        return {each.uuid: rows[each.northbound] for each in datapaths if each.northbound in rows}

    def _balancers(self, datapath: str) -> list[nb.LoadBalancer]:
        northbound = self._network.northbound
        row = self._rows[datapath]
        groups = northbound.among(nb.LoadBalancerGroup, "_uuid", row.load_balancer_group)
        return northbound.among(
            nb.LoadBalancer, "_uuid", [*row.load_balancer, *(each for group in groups for each in group.load_balancer)]
        )

    def _rewrites(self, ipv6: bool) -> dict[str, RangeSet]:
        """The addresses that each datapath writes into packets in place of a VM's address."""
        if ipv6 not in self._rewritten:
            found = self._rewritten[ipv6] = {}
            for datapath, row in self._rows.items():
                texts: list[str] = []
                for balancer in self._balancers(datapath):
                    texts += (without_port(vip) for vip, _ in vips_of(self._network, balancer))
                    texts.append(LoadBalancerOptions.hairpin_snat_ip(balancer.options))
                if isinstance(row, nb.LogicalRouter):
                    texts += (rule.external_ip for rule in self._network.northbound.among(nb.NAT, "_uuid", row.nat))
                    texts += RouterOptions.dnat_force_snat_ip(row.options), RouterOptions.lb_force_snat_ip(row.options)
                    if "router_ip" in texts:
                        texts += (text for port in self._router_ports(row) for text in port.networks)
                if own := _parsed(texts, ipv6):
                    found[datapath] = own
        return self._rewritten[ipv6]

    def _router_ports(self, router: nb.LogicalRouter) -> list[nb.LogicalRouterPort]:
        return self._network.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)

    # Tenants

    @cached_property
    def providers(self) -> frozenset[str]:
        """The switches that have a physical network, and those that are linked to them without a router."""
        switches = list(physical_ports(self._network))
        for switch in switches:
            linked = links(self._network).get(switch, ())
            switches += (
                other for other in linked if other not in switches and not self._network.datapath(other).is_router
            )
        return frozenset(switches)

    @cached_property
    def outside(self) -> int:
        """The endpoints that can send to every router of a provider switch."""
        return self._internet | self._nodes | sum(self._on_switch.get(switch, 0) for switch in self.providers)

    def through(self, datapath: str) -> Pairs:
        """The ends of the packets that can pass a datapath.

        Packets of other tenants come only if they have one of its addresses.
        """
        own = self.members(datapath)
        return ALL_PAIRS if own == EVERYBODY else [(own | self.outside, EVERYBODY), (EVERYBODY, own)]

    def members(self, datapath: str) -> int:
        """The VMs of a datapath's tenant, its VIPs and NAT addresses, and the endpoints that are translated to or from
        these.
        """
        if datapath in self.providers or datapath not in self._rows or not self._has_plain_routing:
            return EVERYBODY
        if len(self._members) > MAX_TENANTS:
            return EVERYBODY
        tenant = self._tenant(datapath)
        if tenant not in self._members:
            found = sum(self._on_switch.get(each, 0) for each in tenant)
            for ipv6 in (False, True):
                own = [span for bit, span in self._spans_of(ipv6).items() if bit & found and span != ANY_ADDRESS[ipv6]]
                own += (
                    self._addresses_of_routers(tenant, ipv6) & union(self._rewrites(ipv6).values()),
                    self._backends(tenant, ipv6),
                )
                own += (self._rewrites(ipv6).get(each, NOTHING) for each in tenant)
                found |= self._having(leading_to(self._network, union(own), None, ipv6=ipv6), ipv6)
            self._members[tenant] = found
        return self._members[tenant]

    # Tenants behind SNAT

    def connections_through(self, datapath: str, families: tuple[bool, ...]) -> Pairs:
        """The senders and targets of the connections whose packets can pass a datapath.

        Without `families`, ARP and ND count too.
        """
        is_router = self._network.datapath(datapath).is_router
        if is_router and not families:
            return ALL_PAIRS
        pairs: Pairs = []
        for ipv6 in families or (False, True):
            tenant = self._behind_snat(ipv6).get(datapath)
            if tenant is None:
                return ALL_PAIRS
            entrances = tenant.border.own if is_router else tenant.border.floating
            inward = tenant.reachable
            if entrances:
                inward |= self._having(leading_to(self._network, entrances, None, ipv6=ipv6), ipv6)
            if inward:
                pairs.append((EVERYBODY, inward))
            pairs.append((self.outside | self._parents, EVERYBODY))
            pairs.append((tenant.vms, ~self._unreachable_from(tenant, ipv6)))
        return pairs

    def _unreachable_from(self, tenant: _SnatTenant, ipv6: bool) -> int:
        """The VMs of other tenants that no packet from a tenant can reach, not even with the help of a VM that forwards
        it.
        """
        if not tenant.is_simple or self._provider_has_forwarders:
            return 0
        return self._unreachable[ipv6] & ~tenant.vms

    @cached_property
    def _unreachable(self) -> dict[bool, int]:
        found = {False: 0, True: 0}
        for ipv6 in found:
            for tenant in self._behind_snat(ipv6).values():
                found[ipv6] |= tenant.vms & ~tenant.reachable & ~self._parents
        return found

    @cached_property
    def _provider_has_forwarders(self) -> bool:
        """Whether a VM on a provider switch may get packets for addresses that it does not have."""
        vms = self._on_switches(self.providers)
        next_hop_vms = (self._having(next_hops(self._network, ipv6), ipv6) & vms for ipv6 in (False, True))
        return any(next_hop_vms) or not self._are_simple(vms)

    def _translated_for(self, datapath: str, addresses: RangeSet, ipv6: bool) -> int:
        """The endpoints of other tenants whose packets have none of these source addresses on a datapath, unless NAT
        writes it.
        """
        tenants = self._behind_snat(ipv6)
        if not tenants or datapath not in self._rows:
            return 0
        near = frozenset([datapath]) if datapath in self.providers else self._tenant(datapath)
        others = {router: tenants[router] for router in self._idle_routers - near if router in tenants}
        found = 0
        for tenant in others.values():
            found |= tenant.translated
        # A floating IP replies with its own address, unless a datapath of another kind translates the same one.
        floating = union(tenant.border.floating for tenant in others.values() if tenant.translated == tenant.vms)
        shared = union(own for each, own in self._rewrites(ipv6).items() if each not in others)
        hiding = floating - shared - addresses
        return found | sum(bit for bit, span in self._portless[ipv6].items() if span and not span - hiding)

    def _behind_snat(self, ipv6: bool) -> dict[str, _SnatTenant]:
        """The tenant of each router and switch that is behind SNAT."""
        if ipv6 in self._snat_tenants:
            return self._snat_tenants[ipv6]
        found = self._snat_tenants[ipv6] = {}
        if not self._has_plain_routing or diverts(self._network):
            return found
        if any(provider not in self._rows or self._balancers(provider) for provider in self.providers):
            return found
        for router in self._idle_routers:
            if border := border_of(self._network, router, self.providers, ipv6=ipv6):
                switches = links(self._network)[router] - self.providers
                tenant = self._snat_tenant(border, self._on_switches(switches), ipv6)
                found |= dict.fromkeys((router, *switches), tenant)
        return found

    def _snat_tenant(self, border: Border, vms: int, ipv6: bool) -> _SnatTenant:
        spans = self._spans_of(ipv6)
        is_simple = self._are_simple(vms)
        reachable = 0 if is_simple or not border.exposed else EVERYBODY
        translated = 0
        for bit in _bits(vms):
            span = spans.get(bit, NOTHING)
            if span & border.exposed:
                reachable |= bit
            if not span - border.replaced and _is_plain(self._ends[bit]):
                translated |= bit
        return _SnatTenant(border, vms, reachable, translated, is_simple)

    def _are_simple(self, vms: int) -> bool:
        """Whether the VMs of some switches get only the frames for their own addresses."""
        seen: set[int] = set()
        for bit in _bits(vms):
            end = self._ends[bit]
            if (
                end.port is None
                or not _is_plain(end)
                or bit & self._parents
                or "unknown" in end.port.addresses
                or not end.addresses
            ):
                return False
            macs = {mac_in((entry,)) for entry in end.port.addresses}
            if macs & seen or any(
                address not in end.addresses for mac in macs for address in self._bindings.get(mac, ())
            ):
                return False
            seen |= macs
        return True

    @cached_property
    def _parents(self) -> int:
        """The VMs that also send and receive by the ports of containers, which may be on any switch."""
        parents = children(self._network)
        return sum(bit for bit, end in self._ends.items() if end.key in parents) if parents else 0

    def _on_switches(self, switches: Iterable[str]) -> int:
        return sum(self._on_switch.get(each, 0) for each in switches)

    # Routers that forged packets need not enter

    def bystanders(self, ends: EndSet) -> frozenset[str]:
        """The routers of the tenants that have none of the endpoints and no part in the change, and translate only to
        their own subnets. The only packets that they would send on are those from outside, whose sender could as well
        send them directly.
        """
        switches = {end.port.datapath for end in ends if end.port}
        if switches & self.providers or len(switches) + len(self._members) > MAX_TENANTS or not self._has_plain_routing:
            return frozenset()
        involved = set[str]().union(*self._members, *map(self._tenant, switches))
        return self._idle_routers - involved

    @cached_property
    def _idle_routers(self) -> frozenset[str]:
        """The routers that are bystanders unless their tenant is involved."""
        # A router that is a next hop gets packets with any destination, and may send them out.
        hops = [next_hops(self._network, ipv6) for ipv6 in (False, True)]
        found = set()
        for router in filter(self._is_dead_end, self._hops):
            if not any(self._addresses_of_routers({router}, ipv6) & hops[ipv6] for ipv6 in (False, True)):
                found.add(router)
        return frozenset(found)

    def _is_dead_end(self, router: str) -> bool:
        """Whether a router has no load balancer, no other router behind it, and no NAT rule that leads out of its own
        switches.
        """
        row = self._rows[router]
        linked = links(self._network)
        inner = linked.get(router, set()) - self.providers
        if (
            row.load_balancer
            or row.load_balancer_group
            or any(len(linked[each]) > 1 or each not in self._rows or self._balancers(each) for each in inner)
        ):
            return False
        vms = [self._ends[1 << number] for each in inner for number in members(self._on_switch.get(each, 0))]
        own = {address for end in vms for address in end.addresses}
        rules = self._network.northbound.among(nb.NAT, "_uuid", self._routers([router])[0].nat)
        return all(rule.type == "snat" or rule.logical_ip in own for rule in rules)

    @cached_property
    def _has_plain_routing(self) -> bool:
        """Whether a router gets the packets of another tenant only for its own addresses, or by a static route or
        policy.
        """
        network = self._network
        links_ = network.northbound.where(nb.LogicalSwitchPort, "type", "router", columns="options")
        has_proxy = any(SwitchPortOptions.arp_proxy in row.options for row in links_)
        return not (has_proxy or network.outside.router or network.southbound.where(sb.LearnedRoute))

    def _tenant(self, datapath: str) -> frozenset[str]:
        """The datapaths of a tenant, with those of all tenants that have a route to it."""
        if datapath not in self._tenants:
            tenant = set[str]()
            entering = {datapath}
            while entering:
                tenant.update(*(distances(self._network, each, self.providers) for each in entering))
                own = [self._addresses_of_routers(tenant, ipv6) for ipv6 in (False, True)]
                entering = {
                    router for router, hops in self._hops.items() if hops[0] & own[0] or hops[1] & own[1]
                } - tenant
            self._tenants[datapath] = frozenset(tenant)
        return self._tenants[datapath]

    def _routers(self, datapaths: Iterable[str]) -> list[nb.LogicalRouter]:
        return [row for row in map(self._rows.get, datapaths) if isinstance(row, nb.LogicalRouter)]

    def _addresses_of_routers(self, tenant: set[str] | frozenset[str], ipv6: bool) -> RangeSet:
        """The addresses that resolve to the routers of a tenant."""
        ports = [port for router in self._routers(tenant) for port in self._router_ports(router)]
        macs = {mac_in((port.mac,)) for port in ports}
        texts = [text for port in ports for text in port.networks]
        texts += (address for mac in macs for address in self._bindings.get(mac, ()))
        return union([_parsed(texts, ipv6), *(self._rewrites(ipv6).get(each, NOTHING) for each in tenant)])

    @cached_property
    def _bindings(self) -> dict[int, list[str]]:
        """The IP addresses that routers have bound to each MAC address."""
        southbound = self._network.southbound
        found = dict[int, list[str]]()
        rows: list[sb.MACBinding | sb.StaticMACBinding] = [
            *southbound.where(sb.MACBinding),
            *southbound.where(sb.StaticMACBinding),
        ]
        for row in rows:
            found.setdefault(mac_in((row.mac,)), []).append(row.ip)
        return found

    def _backends(self, tenant: frozenset[str], ipv6: bool) -> RangeSet:
        """The addresses to which a tenant translates destinations."""
        balancers = (row for each in tenant & self._rows.keys() for row in self._balancers(each))
        texts = [
            without_port(each)
            for row in balancers
            for _, backends in vips_of(self._network, row)
            for each in backends.split(",")
        ]
        rules = self._network.northbound.among(
            nb.NAT, "_uuid", [uuid for router in self._routers(tenant) for uuid in router.nat]
        )
        return translated_from(
            self._network, _parsed([*texts, *(rule.logical_ip for rule in rules if rule.type != "snat")], ipv6), ipv6
        )

    @cached_property
    def _hops(self) -> dict[str, list[RangeSet]]:
        """The IPv4 and IPv6 next hops of each router."""
        northbound = self._network.northbound
        found = {}
        for datapath, row in self._rows.items():
            if isinstance(row, nb.LogicalRouter):
                texts = [
                    route.nexthop for route in northbound.among(nb.LogicalRouterStaticRoute, "_uuid", row.static_routes)
                ]
                for policy in northbound.among(nb.LogicalRouterPolicy, "_uuid", row.policies):
                    texts += (*present(policy.nexthop), *policy.nexthops)
                found[datapath] = [_parsed(texts, ipv6) for ipv6 in (False, True)]
        return found
