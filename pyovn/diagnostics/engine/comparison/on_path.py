"""Finds the packets that meet a difference between the databases.

The engine has followed only the southbound flows, so their fate in the northbound state is not known.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from pyovn.catalogue.fault import Fate, Fault, doubt
from pyovn.diagnostics.engine.comparison.differences import Difference, differences
from pyovn.diagnostics.engine.comparison.ways import inner_addresses, topology
from pyovn.diagnostics.engine.reach.matches import readable_predicate
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import Party
from pyovn.diagnostics.engine.reach.space import SENDER, TARGET, Box, divide
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.view import OUTWARD, ReadNetwork, datapath_of
from pyovn.schemas import nb, sb


def out_of_step(context: WalkContext) -> Iterator[Fault]:
    """The evidence for all packets that have been followed with this context."""
    network = context.network
    if not network.is_compared or not context.visits:
        return
    by_datapath: dict[str, dict[int, PacketSet]] = {}
    for (uuid, _), sets in context.visits.items():
        by_datapath.setdefault(uuid, {}).update((id(packets), packets) for packets in sets if packets.boxes)
    for uuid, sets_by_id in by_datapath.items():
        datapath = network.datapath(uuid)
        yield from _met(network, datapath, differences(network, datapath), list(sets_by_id.values()))
    # Packets may be lost before they get to a receiver that has changed, or to the router that has got its address.
    everywhere = [packets for sets_by_id in by_datapath.values() for packets in sets_by_id.values()]
    for datapath in _of_receivers(context):
        by_address = [each for each in differences(network, datapath) if each.is_by_address]
        yield from _met(network, datapath, by_address, everywhere)


def out_of_step_ahead(context: WalkContext) -> Iterator[Fault]:
    """The evidence for the packets that may be lost before a link on their way, because only the northbound database
    has that link.
    """
    network = context.network
    if not network.is_compared or not context.visits:
        return
    boxes = list(dict.fromkeys(box for sets in context.visits.values() for packets in sets for box in packets.boxes))
    senders = _by_switch(network, context.sender)
    for targets, ways in _ways(context, senders):
        for start, way in ways.items():
            for difference in _of_links(network, way)[:1]:
                from_start = divide(boxes, SENDER, senders[start])[0]
                if concerned := divide(from_start, TARGET, targets)[0]:
                    yield doubt(difference.sentence, concerned, row=difference.row)


def _by_switch(network: ReadNetwork, party: Party) -> dict[str, int]:
    """The set of members on each northbound switch."""
    found: dict[str, int] = {}
    for element, member in party.members.items():
        if member.port:
            switch = network.datapath(member.port.datapath).northbound
            found[switch] = found.get(switch, 0) | 1 << element
    return found


def _ways(context: WalkContext, starts: Collection[str]) -> Iterator[tuple[int, dict[str, list[str]]]]:
    """Sets of receivers, each with the switches and routers between it and each of these switches."""
    network = context.network
    for goal, targets in _by_switch(network, context.receiver).items():
        yield targets, _ways_to_switch(network, goal, starts)
    for element, member in context.receiver.members.items():
        if member.port is None:
            yield 1 << element, _ways_to_address(network, member.address, starts)


def out_of_step_between(network: ReadNetwork, senders: Collection[End], targets: Collection[End]) -> Iterator[Fault]:
    """The evidence for the links that only the northbound database has on the ways to some ports, for any packets."""
    if not network.is_compared:
        return
    starts = {network.datapath(end.port.datapath).northbound for end in senders if end.port}
    goals = {network.datapath(end.port.datapath).northbound for end in targets if end.port}
    is_from_outside = any(end.port is None for end in senders)
    found: list[Difference] = []
    for goal in sorted(goals):
        ways = list(_ways_to_switch(network, goal, starts).values())
        if is_from_outside:
            ways.append(_way_out(network, goal))
        for way in ways:
            found += _of_links(network, way)[:1]
    for difference in dict.fromkeys(found):
        yield Fault(difference.sentence, difference.row, fate=Fate.UNKNOWN)


def _ways_to_switch(network: ReadNetwork, goal: str, starts: Collection[str]) -> dict[str, list[str]]:
    """The switches and routers between each of some other switches and the goal. Unconnected ones may meet outside."""
    others = {start for start in starts if start != goal}
    if not others:
        return {}
    ways = topology(network).ways(goal, others)
    for start in sorted(others - ways.keys()):
        ways[start] = [*_way_out(network, start), *_way_out(network, goal)]
    return ways


def _ways_to_address(network: ReadNetwork, address: PortAddress, starts: Collection[str]) -> dict[str, list[str]]:
    """The switches and routers between each of these switches and an address without a port, or the addresses that it
    stands for.
    """
    links = topology(network)
    addresses = (address, *inner_addresses(network).get(address.ip, ()))
    ways: dict[str, list[str]] = {}
    for goal in dict.fromkeys(switch for each in addresses for switch in links.switches_for(each)):
        for start, way in links.ways(goal, starts).items():
            ways.setdefault(start, []).extend(way)
    return {start: ways.get(start) or _way_out(network, start) for start in starts}


@remembered
def _way_out(network: ReadNetwork, switch: str) -> list[str]:
    return topology(network).way_out(switch)


def _of_links(network: ReadNetwork, way: Iterable[str]) -> list[Difference]:
    """The differences in the links of the first of these northbound switches and routers that has any."""
    for owner in way:
        uuid = _datapaths(network).get(owner)
        if uuid and (found := _link_differences(network, uuid)):
            network.differing.add(uuid)
            return found
    return []


@remembered
def _link_differences(network: ReadNetwork, datapath: str) -> list[Difference]:
    return [each for each in differences(network, network.datapath(datapath)) if each.is_of_link]


@remembered
def _datapaths(network: ReadNetwork) -> dict[str, str]:
    """The UUID of the datapath of each northbound switch and router."""
    return {datapath_of(row).northbound: row.uuid for row in network.southbound.where(sb.DatapathBinding)}


def out_of_step_near(network: ReadNetwork, ports: Iterable[LogicalPort | None]) -> Iterator[Fault]:
    """The evidence for an answer that has followed no packets: any difference at the switches of some ports or at their
    routers, or in the links from there to a physical network.
    """
    if not network.is_compared:
        return
    switches = [port.datapath for port in ports if port]
    routers = [side.datapath for switch in switches if not network.localnets(switch) for side in network.peers(switch)]
    for datapath in map(network.datapath, dict.fromkeys([*switches, *routers])):
        for difference in differences(network, datapath)[:1]:
            network.differing.add(datapath.uuid)
            yield Fault(difference.sentence, difference.row, fate=Fate.UNKNOWN)
    for switch in map(network.datapath, switches):
        for difference in _of_links(network, _way_out(network, switch.northbound))[:1]:
            yield Fault(difference.sentence, difference.row, fate=Fate.UNKNOWN)


def _met(network: ReadNetwork, datapath: Datapath, found: list[Difference], sets: list[PacketSet]) -> Iterator[Fault]:
    """Each difference with the packets that it concerns. A packet gets only the first one of a datapath."""
    doubted: set[Box] = set()
    for difference in found:
        predicate = readable_predicate(difference.match)
        boxes = dict.fromkeys(box for packets in sets for box in predicate(network, packets, packets.boxes)[0])
        if not doubted.issuperset(boxes):
            doubted.update(boxes)
            network.differing.add(datapath.uuid)
            yield doubt(difference.sentence, boxes, row=difference.row)


def _of_receivers(context: WalkContext) -> list[Datapath]:
    """The switches of the receivers, and the routers that have a NAT rule or a VIP for their addresses."""
    network = context.network
    is_from_outside = any(member.port and member.port.kind in OUTWARD for member in context.sender.members.values())
    uuids = []
    for member in context.receiver.members.values():
        if member.port:
            uuids.append(member.port.datapath)
        if is_from_outside or member.port is None:
            uuids += _routers_for(network, member.address.ip)
    return list(map(network.datapath, dict.fromkeys(uuids)))


def _routers_for(network: ReadNetwork, address: int) -> list[str]:
    """The datapaths of the routers that translate an address to or from another one."""
    rows = _translations(network).get(address, ())
    return [datapath for row in rows for datapath in _routers_by_row(network).get(row, ())]


@remembered
def _translations(network: ReadNetwork) -> dict[int, list[str]]:
    """The UUIDs of the DNAT rules and load balancers for each address."""
    texts: list[tuple[str, str]] = []
    for rule in network.northbound.where(nb.NAT, columns="type external_ip logical_ip"):
        if rule.type != "snat":
            texts += [(rule.external_ip, rule.uuid), (rule.logical_ip, rule.uuid)]
    for balancer in network.northbound.where(nb.LoadBalancer):
        texts += ((without_port(vip), balancer.uuid) for vip in balancer.vips)
    rows: dict[int, list[str]] = {}
    for text, uuid in texts:
        if address := parse_address(text):
            rows.setdefault(address.ip, []).append(uuid)
    return rows


@remembered
def _routers_by_row(network: ReadNetwork) -> dict[str, list[str]]:
    """The datapaths of the routers that have each NAT rule, or have each load balancer directly."""
    datapaths = _datapaths(network)
    routers: dict[str, list[str]] = {}
    for router in network.northbound.where(nb.LogicalRouter, columns="nat load_balancer"):
        if router.uuid in datapaths:
            for uuid in map(str, (*router.nat, *router.load_balancer)):
                routers.setdefault(uuid, []).append(datapaths[router.uuid])
    return routers
