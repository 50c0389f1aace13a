"""The conntrack actions: their effects on packets, and the entries that they commit for the replies.

There is no shared table. Each packet set carries the entries that it has committed, and its replies inherit them. For
a request from 10.0.0.2 to the VIP 10.0.9.9, with the backend 10.0.1.5:

1. `ct_lb_mark(backends=…)` finds no entry. It rewrites the destination, and commits an entry whose `sent` is
   10.0.0.2 → 10.0.9.9, and whose `answer` is 10.0.1.5 → 10.0.0.2.
2. The reply passes `ct_lb_mark;` in the same zone. It equals the entry's `answer`, so it becomes established, and its
   source becomes the VIP again.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.reach import connections as ct
from pyovn.diagnostics.engine.reach import headers
from pyovn.diagnostics.engine.reach.connections import (
    CommittedConnection,
    Ends,
    Zone,
    destination_of,
    ends_of,
    put_ends,
    same_ends,
    source_of,
    turned,
)
from pyovn.diagnostics.engine.reach.mac_hosts import is_flooded, receiving_host
from pyovn.diagnostics.engine.reach.output import alternatives
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box, divide, subtract
from pyovn.diagnostics.engine.reach.values import (
    HOST,
    INPORT,
    OUTPORT,
    Bits,
    cases,
    cut,
    equal,
    having,
    looked_up,
    same_host,
    within,
    write,
)
from pyovn.diagnostics.engine.reach.walk import SetWalk, effect
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.diagnostics.model.network.balancers import hairpin_sources
from pyovn.diagnostics.model.network.view import ANY_HOST, NO_HOST
from pyovn.logical.actions import balance, checks, conntrack, flow, learned
from pyovn.logical.actions.environment import SNAT_ZONE
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.schemas.nb_settings import SwitchPortOptions

ACK = 0x10
_NEW_WITHOUT_NAT = ct.NEW | ct.TRACKED
_UNKNOWN_HOSTS = ((ANY_HOST, NO_HOST),)


class _Found(NamedTuple):
    """Packets with the same result of a look-up."""

    packets: PacketSet
    entry: CommittedConnection | None
    is_reply: bool


def _zone(walk: SetWalk, packets: PacketSet, of_router: str) -> Zone:
    """The conntrack zone that the packets use. A logical switch has one zone for each port, and a router has a DNAT and
    an SNAT zone; `of_router` selects between those two.

    The zones of routers, of router ports with ACLs and of localnet ports exist separately on each host. A patch port
    without ACLs has no zone, so packets on their way to it stay in the zone of their input port.
    """
    if packets.datapath.is_router:
        return nat_zone(packets, of_router)
    for at in (INPORT,) if packets.pipeline is Pipeline.INGRESS else (OUTPORT, INPORT):
        number = packets.fields[at]
        port = walk.network.port_at(number)
        has_acls = port is not None and SwitchPortOptions.enable_router_port_acl in port.options
        if has_acls or port is None or port.kind != "patch":
            break
    is_localnet = port is not None and port.kind == "localnet"
    host = packets.fields[HOST] if has_acls or is_localnet else ANY_HOST
    if is_localnet and at == INPORT and host == ANY_HOST:
        host = receiving_host(walk.network, packets)
    return Zone(packets.datapath.uuid, host, number)


def nat_zone(packets: PacketSet, of_router: str) -> Zone:
    """A datapath's DNAT or SNAT zone."""
    host = packets.fields[HOST] if packets.datapath.is_router else ANY_HOST
    owner = ct.DNAT_OWNER if of_router == "dnat" else ct.SNAT_OWNER
    return Zone(packets.datapath.uuid, host, owner)


def _find(packets: PacketSet, zone: Zone, *, translated: bool = False) -> Iterator[_Found]:
    """Split packets by conntrack entry, and say whether each part is a reply.

    With `translated`, the packets have already passed NAT.
    """
    ends = ends_of(packets.fields)
    left = packets.boxes
    for entry in packets.connections:
        if entry.zone.datapath != zone.datapath:
            continue
        of_request = turned(entry.answer) if translated else entry.sent
        for expected, is_reply in ((entry.answer, True), (of_request, False)):
            if is_reply and _has_begun(packets, entry):
                continue
            in_zone, _ = equal(entry.zone.owner, zone.owner, left)
            boxes, _ = same_ends(expected, ends, in_zone)
            if boxes:
                boxes = _on_same_host(packets, entry.zone.host, zone.host, boxes)
            if boxes:
                yield _Found(packets.copy(boxes), entry, is_reply)
                left = [] if boxes is left else subtract(left, boxes)
    if left:
        yield _Found(packets.copy(left), None, is_reply=False)


def _on_same_host(packets: PacketSet, one: Bits, other: Bits, boxes: list[Box]) -> list[Box]:
    """The packets for which two zones are on the same host.

    In a switch, a zone on an unknown host may be on any host.
    """
    same, different = same_host(one, other, boxes)
    if not different or packets.datapath.is_router:
        return same
    for host in (one, other):
        unknown, different = within(host, _UNKNOWN_HOSTS, different)
        same = same + unknown
    return same


def _has_begun(packets: PacketSet, connection: CommittedConnection) -> bool:
    """Whether these are the first packets of `connection`, to which a router has just applied DNAT.

    If they hairpin to their sender, they would otherwise be mistaken for replies.
    """
    is_translated = packets.datapath.is_router and packets.fields[slot.CT_STATE] == _NEW_WITHOUT_NAT | ct.DNAT
    return is_translated and connection.sent == tuple(packets.fields[at] for at in ct.ORIGINAL)


def _track(packets: PacketSet, state: int, connection: CommittedConnection | None) -> None:
    """Set the packets' conntrack metadata."""
    fields = packets.fields
    fields[slot.CT_STATE] = state | ct.TRACKED
    if fields[slot.NW_FRAG]:
        fields[slot.NW_FRAG] = headers.AS_TRACKED
    fields[slot.CT_MARK] = connection.mark if connection else 0
    fields[slot.CT_LABEL] = connection.label if connection else 0
    for at, value in zip(ct.ORIGINAL, connection.sent if connection else ends_of(fields)):
        fields[at] = value


def _look_up(packets: PacketSet, zone: Zone, *, nat: bool) -> Iterator[PacketSet]:
    """The packets after a conntrack look-up. With `nat`, their connection's translation is applied."""
    packets.gone = True
    for part, known, is_reply in _find(packets, zone):
        if known is None:
            yield from _without_entry(part)
            continue
        if is_reply:
            state = ct.ESTABLISHED | ct.REPLY
            _replace_entry(part, known, known._replace(is_answered=True))
        elif part.fields[slot.TCP_FLAGS] == ACK:
            state = ct.INVALID if known.is_half_open else ct.ESTABLISHED
        else:
            state = ct.NEW
        if nat and known.answer != turned(known.sent):
            before = known.answer if is_reply else known.sent
            after = turned(known.sent if is_reply else known.answer)
            state |= _nat_flags(before, after)
            put_ends(part.fields, after)
        _track(part, state, known)
        yield part


def _replace_entry(packets: PacketSet, old: CommittedConnection, new: CommittedConnection) -> None:
    packets.connections = tuple(new if entry is old else entry for entry in packets.connections)


def _without_entry(packets: PacketSet) -> Iterator[PacketSet]:
    """Mark packets without a conntrack entry as new or invalid.

    TCP segments with ACK and echo replies are invalid. For spoofed packets, the `VALIDITY` dimension decides.
    """
    is_spoofed = len(packets.boxes[0]) > headers.VALIDITY
    if is_spoofed:
        invalid, new = divide(packets.boxes, headers.VALIDITY, headers.INVALID)
    elif packets.is_echo_reply:
        invalid, new = packets.boxes, []
    else:
        invalid, new = having(packets.fields[slot.TCP_FLAGS], ACK, ACK, packets.boxes)
    for state, boxes in ((ct.INVALID, invalid), (ct.NEW, new)):
        if boxes:
            part = packets.copy(boxes)
            _track(part, state, None)
            yield part


def _nat_flags(before: Ends, after: Ends) -> int:
    """The bits of ct_state for a translation."""
    flags = 0
    if source_of(before) != source_of(after):
        flags |= ct.SNAT
    if destination_of(before) != destination_of(after):
        flags |= ct.DNAT
    return flags


def _commit(packets: PacketSet, zone: Zone, sent: Ends, mark: int = 0) -> CommittedConnection:
    """Commit a connection with the original tuple `sent`, translated to the packets' current tuple."""
    new = CommittedConnection(zone, sent, turned(ends_of(packets.fields)), mark)
    packets.connections = (*(known for known in packets.connections if known.zone != zone or known.sent != sent), new)
    return new


@effect(conntrack.CtNext)
def ct_next(walk: SetWalk, packets: PacketSet, action: conntrack.CtNext) -> None:
    """`ct_next(ZONE);`: pass through conntrack, and continue in the next table."""
    for further in _look_up(packets, _zone(walk, packets, action.zone), nat=False):
        walk.go_on(further)


@effect(conntrack.CtClear)
def ct_clear(walk: SetWalk, packets: PacketSet, action: conntrack.CtClear) -> None:
    """`ct_clear;`: clear the conntrack state."""
    for at in ct.CT_SLOTS:
        packets.fields[at] = 0


@effect(conntrack.CtCommit)
def ct_commit(walk: SetWalk, packets: PacketSet, action: conntrack.CtCommit) -> Sequence[PacketSet]:
    """`ct_commit { … };`: mark and label are set in the connection, and the packets go on untracked."""
    zone = _zone(walk, packets, "dnat")
    parts = []
    for part, known, is_reply in _find(packets, zone, translated=True):
        old = known or _commit(part, zone, ends_of(part.fields))
        # Start from the connection's mark and label, so that bits that the actions do not set keep their values.
        inner = part.copy()
        inner.fields[slot.CT_MARK], inner.fields[slot.CT_LABEL] = old.mark, old.label
        walk.act(inner, action.actions)
        new = old._replace(
            mark=inner.fields[slot.CT_MARK], label=inner.fields[slot.CT_LABEL], is_answered=old.is_answered or is_reply
        )
        _replace_entry(part, old, new)
        if not known and part.pipeline is Pipeline.INGRESS and is_flooded(walk.network, part):
            # The other hosts commit the connection too, before they drop the frame.
            part.connections += (new._replace(zone=zone._replace(host=ANY_HOST)),)
        ct_clear(walk, part, conntrack.CtClear())
        parts.append(part)
    return parts


@effect(conntrack.CtCommitToZone, conntrack.CtCommitNat)
def ct_commit_to_zone(
    walk: SetWalk, packets: PacketSet, action: conntrack.CtCommitToZone | conntrack.CtCommitNat
) -> None:
    """`ct_commit_to_zone(ZONE);` and `ct_commit_nat(ZONE);`"""
    zone = _zone(walk, packets, action.zone)
    for further in _look_up(packets, zone, nat=isinstance(action, conntrack.CtCommitNat)):
        if further.fields[slot.CT_STATE] == _NEW_WITHOUT_NAT:
            _commit(further, zone, ends_of(further.fields))
        walk.go_on(further)


def _translate(packets: PacketSet, zone: Zone, side: str, address: str, *, port: int = 0, mark: int = 0) -> None:
    """Commit a connection with SNAT (`side` is `src`) or DNAT (`dst`). Port 0 leaves the port unchanged."""
    fields = packets.fields
    sent = ends_of(fields)
    parsed = parse_address(address)
    assert parsed is not None
    if side == "src":
        address_slot = slot.IPV6_SRC if parsed.ipv6 else slot.NW_SRC
        port_slot = slot.TP_SRC
    else:
        address_slot = slot.IPV6_DST if parsed.ipv6 else slot.NW_DST
        port_slot = slot.TP_DST
    fields[address_slot] = parsed.ip
    if port:
        fields[port_slot] = port
    state = ct.NEW | _nat_flags(sent, ends_of(fields))
    _track(packets, state, _commit(packets, zone, sent, mark))


@effect(conntrack.CtNat)
def ct_nat(walk: SetWalk, packets: PacketSet, action: conntrack.CtNat) -> None:
    """`ct_dnat;`, `ct_snat(IP);` and the like."""
    side, register = conntrack.NAT_WORDS[action.keyword]
    zone = nat_zone(packets, "snat" if register == SNAT_ZONE else "dnat")
    for further in _look_up(packets, zone, nat=True):
        state = further.fields[slot.CT_STATE]
        is_invalid_reply = state == ct.INVALID | ct.TRACKED and walk.context.answering
        if action.address and state == _NEW_WITHOUT_NAT:
            # A connection that has been committed without a translation does not get one afterwards.
            if not any(found.entry for found in _find(further, zone)):
                _translate(further, zone, side, action.address)
        elif action.address and side == "src" and is_invalid_reply:
            _translate_after_handshake(walk, further, zone, action.address)
        if further.boxes:
            walk.go_on(further)


def _translate_after_handshake(walk: SetWalk, packets: PacketSet, zone: Zone, address: str) -> None:
    """Apply SNAT to the TCP replies of a connection whose SYN has bypassed the zone, and remove them from the set.

    The SYN-ACK is invalid and keeps its source, but conntrack takes the server's next segment for a new connection and
    translates it. If the client or a load balancer on the way expects the untranslated source, that segment decides the
    outcome.
    """
    segments, _ = having(packets.fields[slot.TCP_FLAGS], ACK, ACK, packets.boxes)
    boxes, others = equal(packets.source, walk.context.sender.ip, segments)
    for known in packets.connections:
        has_dnat = source_of(known.answer) != source_of(turned(known.sent))
        if known.zone.datapath != zone.datapath and has_dnat:
            # Compare only the source's address and port, because SNAT on the request's way may have changed the
            # destination.
            more, others = same_ends(source_of(known.answer), source_of(ends_of(packets.fields)), others)
            boxes = boxes + more
    if boxes:
        later = packets.copy(boxes)
        packets.boxes = subtract(packets.boxes, boxes)
        _translate(later, zone, "src", address)
        walk.go_on(later)


@effect(balance.CtLb)
def ct_lb(walk: SetWalk, packets: PacketSet, action: balance.CtLb) -> None:
    """`ct_lb_mark;` or `ct_lb_mark(backends=…);`: each backend gets some of the connections."""
    zone = _zone(walk, packets, "dnat")
    for further in _look_up(packets, zone, nat=True):
        if not action.backends or further.fields[slot.CT_STATE] != _NEW_WITHOUT_NAT:
            walk.go_on(further)
            continue
        is_local = any(backend.lport for backend in action.backends)
        for host, boxes in cases(further.fields[HOST] if is_local else ANY_HOST, further.boxes):
            _balance(walk, further.copy(boxes), action, zone, host)


def _balance(walk: SetWalk, packets: PacketSet, action: balance.CtLb, zone: Zone, host: int) -> None:
    """Send packets to each backend. If a host is given, use only the backends on that host."""
    network = walk.network
    backends = [each for each in action.backends if (":" in each.address) == packets.ipv6]
    if host != ANY_HOST:
        backends = [each for each in backends if (port := network.port(each.lport)) and network.host_of(port) == host]
    for backend, further in zip(backends, alternatives(packets, len(backends))):
        mark = balance.NATTED | balance.CT_FLAGS.get(action.flag, 0)
        _translate(further, zone, "dst", backend.address, port=backend.port, mark=mark)
        walk.go_on(further)
    if not backends:
        walk.lost.append(packets)


@effect(learned.CommitLbAffinity)
def commit_lb_affinity(walk: SetWalk, packets: PacketSet, action: learned.CommitLbAffinity) -> list[PacketSet]:
    """`commit_lb_aff(…);` continues in the next table, whatever follows it.

    Upstream's flows drop a client's first packet here, but its retransmission goes to the same backend.
    """
    walk.go_on(packets.onward())
    return []


_ORIGINAL_SLOTS = {
    "ct_nw_dst": slot.CT_NW_DST,
    "ct_ip6_dst": slot.CT_IPV6_DST,
    "ct_tp_dst": slot.CT_TP_DST,
    "ct_proto": slot.CT_NW_PROTO,
}


@effect(checks.CtOriginal)
def ct_original(walk: SetWalk, packets: PacketSet, action: checks.CtOriginal) -> None:
    """`R = ct_nw_dst();` and similar actions read the connection's original tuple."""
    target = subfield_of(action.target)
    write(
        packets.fields, target, cut(packets.fields[_ORIGINAL_SLOTS.get(action.keyword, slot.CT_STATE)], 0, target.bits)
    )


@effect(flow.Resubmission)
def resubmission(walk: SetWalk, packets: PacketSet, action: flow.Resubmission) -> Sequence[PacketSet] | None:
    """`ct_snat_to_vip;`: replace the source of a hairpin packet by the load balancer's `hairpin_snat_ip`, or else by
    its VIP. The packets go on untracked.
    """
    if action.keyword != "ct_snat_to_vip":
        return None
    sent = ends_of(packets.fields)
    parts = []
    for address, boxes in _hairpin_addresses(walk, packets):
        if boxes:
            part = packets.copy(boxes)
            part.fields[slot.IPV6_SRC if packets.ipv6 else slot.NW_SRC] = address
            _commit(part, nat_zone(packets, "snat"), sent)
            ct_clear(walk, part, conntrack.CtClear())
            parts.append(part)
    return parts


def _hairpin_addresses(walk: SetWalk, packets: PacketSet) -> Iterator[tuple[Bits, list[Box]]]:
    """Divide hairpin packets by their new source address."""
    fields = packets.fields
    sources = hairpin_sources(walk.network, packets.datapath.uuid, packets.ipv6)
    vip = fields[slot.CT_IPV6_DST if packets.ipv6 else slot.CT_NW_DST]
    known, others = looked_up(vip, sources, packets.boxes)
    yield vip, others
    for key, left in known:
        for source in sorted(sources[key], reverse=True):
            boxes = left
            if source.port:
                boxes, _ = equal(fields[slot.CT_NW_PROTO], source.protocol, boxes)
                boxes, _ = equal(fields[slot.CT_TP_DST], source.port, boxes)
            yield source.address, boxes
            left = subtract(left, boxes)
        yield vip, left
