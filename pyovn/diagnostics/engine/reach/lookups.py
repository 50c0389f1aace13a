"""Logical actions that test packets: port security, hairpin checks, and look-ups whose results are assumed."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache, partial

from pyovn.diagnostics.engine.reach.condition import NEVER, Predicate, every, term
from pyovn.diagnostics.engine.reach.connections import DNAT, ends_of, same_ends
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box, Divided, divide, subtract, tidy
from pyovn.diagnostics.engine.reach.tracking import nat_zone
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, cases, equal, having, write
from pyovn.diagnostics.engine.reach.walk import SetWalk, effect
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.actions import checks, dhcp, neighbors
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.actions.router_advertisement import PutRaOptions
from pyovn.logical.constants import Constant
from pyovn.logical.port_security import Outcome, Table, conditions
from pyovn.openflow.match import Match
from pyovn.packet import slot


@lru_cache(maxsize=1 << 12)
def _refusal(security: tuple[str, ...], table: Table) -> Predicate:
    """A predicate for the packets that port security rejects."""
    ranked = sorted((one for one in conditions(security) if one.table is table), key=lambda one: -one.priority)
    guards = [(every([term(*each) for each in Match.of(one.asked).terms]), one.outcome) for one in ranked]

    def split(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        refused: list[Box] = []
        passed: list[Box] = []
        for guard, outcome in guards:
            inside, boxes = guard(network, packets, boxes)
            further = _refusal(security, Table.CLAIM) if outcome is Outcome.NEXT and inside else NEVER
            more, less = (inside, []) if outcome is Outcome.FAIL else further(network, packets, inside)
            refused = refused + more
            passed = passed + less
        return refused, passed + boxes

    return split


def _refused(table: Table, walk: SetWalk, packets: PacketSet) -> Divided:
    """`check_in_port_sec()` and `check_out_port_sec()`."""
    fields = packets.fields
    doubtful = packets.boxes
    passed: list[Box] = []
    if table is Table.SEND:
        used = fields[INPORT], fields[slot.ETH_SRC], packets.source
    else:
        used = fields[OUTPORT], fields[slot.ETH_DST], packets.destination
    for party in (walk.context.sender, walk.context.receiver):
        if used == (party.port, party.mac, party.ip):
            entitled, doubtful = divide(doubtful, party.dimension, party.entitled)
            passed += entitled
    refused: list[Box] = []
    for number, boxes in cases(used[0], doubtful):
        port = walk.network.port_at(number)
        # ovn-controller enforces port security only on the ports of VMs and containers.
        predicate = _refusal(port.security, table) if port is not None and not port.kind else NEVER
        more, less = predicate(walk.network, packets, boxes)
        refused += more
        passed += less
    return refused, passed


def _to_own_backend(walk: SetWalk, packets: PacketSet) -> Divided:
    """The packets that a load balancer has sent back to their sender."""
    is_translated = having(packets.fields[slot.CT_STATE], DNAT, DNAT, packets.boxes)[0]
    return equal(packets.source, packets.destination, packets.boxes) if is_translated else ([], packets.boxes)


def _from_own_backend(walk: SetWalk, packets: PacketSet) -> Divided:
    """The replies to hairpin packets."""
    zone = nat_zone(packets, "snat")
    ends = ends_of(packets.fields)
    boxes = [
        box
        for each in packets.connections
        if each.zone == zone
        for box in same_ends(each.answer, ends, packets.boxes)[0]
    ]
    return boxes, subtract(packets.boxes, boxes)


CHECKS: dict[str, Callable[[SetWalk, PacketSet], Divided]] = {
    "check_in_port_sec": partial(_refused, Table.SEND),
    "check_out_port_sec": partial(_refused, Table.RECEIVE),
    "chk_lb_hairpin": _to_own_backend,
    "chk_lb_hairpin_reply": _from_own_backend,
}
"""Maps each modeled action to a function that splits packets by whether the action returns 1. Other such actions
concern earlier connections, so they return 0.
"""


@effect(checks.Check)
def check(walk: SetWalk, packets: PacketSet, action: checks.Check) -> Sequence[PacketSet] | None:
    """Run an action such as `R = check_in_port_sec();`, splitting the packets by its result."""
    target = subfield_of(action.target)
    boxes, others = CHECKS[action.keyword](walk, packets) if action.keyword in CHECKS else ([], [])
    write(packets.fields, target, 0)
    if not boxes:
        return None
    chosen = packets.copy(tidy(boxes))
    write(chosen.fields, target, 1)
    return [chosen, packets.copy(tidy(others))] if others else [chosen]


@effect(checks.CheckPktLarger, checks.DnsLookup, checks.CheckEvpnArp)
def no(walk: SetWalk, packets: PacketSet, action: checks.CheckPktLarger) -> None:
    """`check_pkt_larger` and `dns_lookup` return 0: packets are assumed to be small, and to query no name that OVN
    knows. So does `chk_evpn_arp`.
    """
    write(packets.fields, subfield_of(action.target), 0)


@effect(neighbors.LookupMac, neighbors.LookupMacIp, neighbors.LookupFdb)
@effect(dhcp.DhcpRelayCheck)
def yes(walk: SetWalk, packets: PacketSet, action: neighbors.LookupMac) -> None:
    """`lookup_arp` and similar actions return 1, so nothing is learned.

    `dhcp_relay_req_chk` returns 1, for a valid request.
    """
    write(packets.fields, subfield_of(action.target), 1)


@effect(dhcp.PutDhcpv6Options, PutRaOptions)
def serve(walk: SetWalk, packets: PacketSet, action: dhcp.PutDhcpOptions) -> None:
    """`put_dhcp_opts` and similar actions return 1 for an ordinary VM.

    They return 0 for a spoofing sender, whose request may be invalid and is then forwarded.
    """
    write(packets.fields, subfield_of(action.target), int(walk.context.watched is None))


@effect(dhcp.PutDhcpOptions)
def offer(walk: SetWalk, packets: PacketSet, action: dhcp.PutDhcpOptions) -> None:
    """`put_dhcp_opts` also addresses the reply to the offered address, as for a client without the broadcast flag."""
    serve(walk, packets, action)
    address = next(setting.values[0] for setting in action.settings if setting.option.name == "offerip")
    if walk.context.watched is None and isinstance(address, Constant):
        packets.fields[slot.NW_DST] = address.value
