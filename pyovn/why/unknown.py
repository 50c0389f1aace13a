"""What the databases cannot tell about sets of packets: where they go after they have left the network, and who has an address."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.reach.addresses import PRIVATE, PortAddress, parse_address
from pyovn.reach.network import OUTWARD, PHYSICAL, ReadNetwork
from pyovn.reach.output import owned
from pyovn.reach.packets import PacketSet
from pyovn.reach.passage import Passage
from pyovn.reach.space import SENDER, TARGET, Box, divide, is_to_itself, members, subtract
from pyovn.reach.traffic import as_traffic
from pyovn.reach.values import OUTPORT, cases
from pyovn.reach.walk import WalkContext
from pyovn.why.answer import explain
from pyovn.why.endpoints import INTERNET, End
from pyovn.why.entry import balanced, external_addresses
from pyovn.why.question import Question, kind_of
from pyovn.why.result import Answer
from pyovn.why.survey import Reachability


def undecided(network: ReadNetwork, part: Reachability) -> list[tuple[list[Box], Answer]]:
    """The packets for which `pyovn why` says `unknown` because they or their replies leave by another port, each set with an answer."""
    found = []
    for passage in part.passages:
        for boxes in (boxes for context, packets in passage.strayed for boxes in _may_return(context, packets)):
            boxes = [box for box in subtract(as_traffic(boxes), part.answered) if not is_to_itself(box)]
            answer = _explained(network, part, passage, min(boxes)) if boxes else None
            if answer and not answer.certain:
                found.append((boxes, answer))
    return found


def _may_return(context: WalkContext, packets: PacketSet) -> Iterator[list[Box]]:
    """By port: the packets that a machine gets for another one, or a physical network for a machine that is on one, too."""
    network, receiver = context.network, context.receiver
    for number, boxes in cases(packets.fields[OUTPORT], packets.boxes):
        port = network.port_at(number)
        if port is not None and port.kind in PHYSICAL:
            beside = sum(1 << at for at, member in receiver.members.items() if member.port and network.localnets(member.port.datapath))
            yield divide(boxes, receiver.dimension, beside)[0]
        elif port is not None:
            yield owned(context, port, packets.copy(boxes))[1]


def _explained(network: ReadNetwork, part: Reachability, passage: Passage, box: Box) -> Answer:
    sender = next(each for each in members(box[SENDER]) if 1 << each != box[TARGET])
    target = next(iter(members(box[TARGET] & ~(1 << sender))))
    return explain(Question(network, *part.ends(passage, sender, target), kind_of(box), passage.context.on_hosts))


def is_stranger(network: ReadNetwork, end: End) -> bool:
    """Whether an end is only an address, which no port, router, NAT rule or load balancer has."""
    if end.port or end.key == INTERNET.key or network.port(end.key) or end.key in (*balanced(network), *external_addresses(network)):
        return False
    return not any(str(own) == end.key for switch in network.switches() for _, own in network.routers(switch.uuid))


def may_be_outside(network: ReadNetwork, address: str) -> bool:
    """Whether somebody beyond the logical network may have an address: it is public, or its subnet or any other leads outwards."""
    parsed, switches = parse_address(address), [each.uuid for each in network.switches()]
    assert parsed is not None, address
    homes = [each for each in switches if any(_covers(own, parsed) for _, own in network.routers(each))]
    if not homes and not any(_covers(private, parsed) for private in PRIVATE):
        return True
    return any(port.kind in OUTWARD for each in homes or switches for port in network.ports(each))


def _covers(subnet: PortAddress, address: PortAddress) -> bool:
    return subnet.ipv6 == address.ipv6 and not (subnet.ip ^ address.ip) & subnet.mask
