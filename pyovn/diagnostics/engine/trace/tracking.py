"""Simulates connection tracking with assumed states."""

from __future__ import annotations

from pyovn.diagnostics.engine.trace.engine import Step, simulates
from pyovn.diagnostics.engine.trace.tree import Kind
from pyovn.logical.actions import balance, conntrack
from pyovn.logical.actions.learned import Endpoint
from pyovn.logical.actions.reader import format_ref, subfield_of
from pyovn.openflow.fields import FIELDS, write, write_bits
from pyovn.packet import slot
from pyovn.packet.address import parse_ipv4, parse_ipv6
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, PacketFields

CT_FLAGS = {"new": 0x01, "est": 0x02, "rel": 0x04, "rpl": 0x08, "inv": 0x10, "trk": 0x20, "snat": 0x40, "dnat": 0x80}
"""The bits of ct_state by name."""
DEFAULT_NOTE = " /* default (use --ct to customize) */"


_ORIGINAL = {
    slot.CT_NW_PROTO: slot.NW_PROTO,
    slot.CT_NW_SRC: slot.NW_SRC,
    slot.CT_NW_DST: slot.NW_DST,
    slot.CT_IPV6_SRC: slot.IPV6_SRC,
    slot.CT_IPV6_DST: slot.IPV6_DST,
    slot.CT_TP_SRC: slot.TP_SRC,
    slot.CT_TP_DST: slot.TP_DST,
}
"""Maps the index of each `ct_*` field of the connection's original tuple to the index of the packet field that it is
copied from.
"""


def _track(packet: PacketFields, state: int, before: PacketFields) -> None:
    """Set the packet's `ct_state`, and copy the connection's original tuple from the packet `before`."""
    packet[slot.CT_STATE] = state
    for at, source in _ORIGINAL.items():
        packet[at] = before[source]


def _continue(step: Step, title: str) -> Step:
    """Branch the trace under a new title, with a copy of the packet."""
    return step.branch(step.add_node(Kind.TRANSFORMATION, title))


def _is_gateway(step: Step) -> bool:
    """Whether the router is bound to one chassis."""
    return any(port.kind == "l3gateway" for port in step.trace.network.ports(step.datapath).values())


@simulates(conntrack.CtNext)
def ct_next(step: Step, action: conntrack.CtNext) -> None:
    """`ct_next(ZONE);`: pass through conntrack, and continue in the next table."""
    state, is_default = step.trace.next_ct_state()
    words = "|".join(name for name, bit in CT_FLAGS.items() if state & bit)
    inner = _continue(step, f"ct_next(ct_state={words}{DEFAULT_NOTE if is_default else ''})")
    _track(inner.flow, state, step.flow)
    inner.next()


def _through(step: Step, title: str, state: int) -> Step:
    """Branch the trace with a copy of the packet that has the `ct_state` bits `state`.

    An untracked packet also gets the next assumed state.
    """
    is_default = False
    if not state & CT_FLAGS["trk"]:
        assumed, is_default = step.trace.next_ct_state()
        state |= assumed
    inner = _continue(step, title + (DEFAULT_NOTE if is_default else ""))
    _track(inner.flow, state, step.flow)
    return inner


@simulates(conntrack.CtCommitToZone)
def ct_commit_to_zone(step: Step, action: conntrack.CtCommitToZone) -> None:
    """`ct_commit_to_zone(ZONE);`: commit the connection in the given zone."""
    _through(step, f"ct_commit_to_zone({action.zone})", step.flow[slot.CT_STATE]).next()


@simulates(conntrack.CtCommitNat)
def ct_commit_nat(step: Step, action: conntrack.CtCommitNat) -> None:
    """`ct_commit_nat(ZONE);`: commit the connection in a NAT zone."""
    _through(step, "ct_commit_nat /* assuming no un-nat entry, so no change */", step.flow[slot.CT_STATE]).next()


@simulates(conntrack.CtClear)
def ct_clear(step: Step, action: conntrack.CtClear) -> None:
    """`ct_clear;`: clear the conntrack state."""
    for at in (slot.CT_STATE, slot.CT_ZONE, slot.CT_MARK, slot.CT_LABEL, *_ORIGINAL):
        step.flow[at] = 0


@simulates(conntrack.CtNat)
def ct_nat(step: Step, action: conntrack.CtNat) -> None:
    """`ct_dnat;`, `ct_snat(IP);` and the like."""
    is_snat = "snat" in action.keyword
    # Keep upstream's spelling, because scripts search for it.
    keyword = action.keyword.replace("nat_in", "natin")
    state = step.flow[slot.CT_STATE]
    if not action.address:
        # On a gateway router, the trace does not continue in the next table after `ct_snat` without an address.
        if not is_snat or not _is_gateway(step):
            _through(
                step, f"{keyword} /* assuming no un-{'s' if is_snat else 'd'}nat entry, so no change */", state
            ).next()
        return
    side = "src" if is_snat else "dst"
    version = 6 if ":" in action.address else 4
    inner = _through(
        step, f"{keyword}(ip{version}.{side}={action.address})", state | CT_FLAGS["snat" if is_snat else "dnat"]
    )
    value = parse_ipv6(action.address) if version == 6 else parse_ipv4(action.address)
    assert value is not None
    write(inner.flow, FIELDS[f"ipv6_{side}" if version == 6 else f"ip_{side}"], value)
    inner.next()


def backend(step: Step, action: balance.CtLb, ipv6: bool) -> Endpoint | None:
    """The backend that the load balancer chooses: the one from `--lb-dst` if it is among the action's backends, else
    any of them.
    """
    trace = step.trace
    wanted = None if trace.lb_used else trace.assumptions.lb_destination
    if wanted is not None and wanted.ipv6 != ipv6:
        wanted = None
    if not action.backends:
        return wanted
    backends = [candidate for candidate in map(_endpoint, action.backends) if candidate.ipv6 == ipv6]
    chosen = next(
        (candidate for candidate in backends if wanted is not None and candidate.address == wanted.address), None
    )
    trace.lb_used = trace.lb_used or chosen is not None
    if not backends:
        step.add_node(Kind.REMARK, "*** no load balancing destination (use --lb-dst)")
        return None
    return chosen or backends[trace.assumptions.choose(len(backends))]


def _endpoint(chosen: balance.Backend) -> Endpoint:
    address = parse_ipv6(chosen.address) if ":" in chosen.address else parse_ipv4(chosen.address)
    assert address is not None
    return Endpoint(address, ":" in chosen.address, chosen.port)


@simulates(balance.CtLb)
def ct_lb(step: Step, action: balance.CtLb) -> None:
    """`ct_lb_mark;` or `ct_lb_mark(backends=…);`"""
    eth_type = step.flow[slot.ETH_TYPE]
    if eth_type not in (ETH_IPV4, ETH_IPV6):
        inner = _continue(step, action.keyword)
        _track(inner.flow, step.flow[slot.CT_STATE], step.flow)
        inner.next()
        return
    destination = backend(step, action, eth_type == ETH_IPV6)
    state, is_default = step.trace.next_ct_state()
    inner = _continue(step, action.keyword + (DEFAULT_NOTE if is_default else ""))
    if destination is not None:
        write(inner.flow, FIELDS["ipv6_dst" if destination.ipv6 else "ip_dst"], destination.address)
        if destination.port:
            inner.flow[slot.TP_DST] = destination.port
        state |= CT_FLAGS["dnat"]
    # Keep the `ct_state` bits of an earlier conntrack pass: a new connection is still new after load balancing.
    _track(inner.flow, state | step.flow[slot.CT_STATE], step.flow)
    inner.next()


@simulates(balance.Select)
def select(step: Step, action: balance.Select) -> None:
    """`R = select(…);`: choose one of the values."""
    values = [value for value, _ in action.choices]
    wanted = step.trace.assumptions.select_id
    note = ""
    if wanted in values:
        assert wanted is not None
        value = wanted
    else:
        value = values[step.trace.assumptions.choose(len(values))]
        note = " /* Randomly selected. Use --select-id to specify. */"
    inner = _continue(step, f"select: {format_ref(action.target)} = {value}{note}")
    write_bits(inner.flow, subfield_of(action.target), value)
    inner.next()
