"""Network functions: packets that an ACL allows are sent through a middlebox, and their replies return through it.

For `from-lport` ACLs, packets enter the network function by its `inport` and leave by its `outport`; for `to-lport`
ACLs it is the other way round. On a switch that does not have these two ports, their child ports on that switch are
used instead.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.flow import DROP, NEXT, OUTPUT, Flow
from pyovn.northd.function_health import FAIL_OPEN, active, fallback, port_name
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import (
    ACL_ID,
    ACL_LABEL,
    ACL_PERSIST,
    FROM_NETWORK_FUNCTION,
    IS_REQUEST,
    NETWORK_FUNCTION,
    NETWORK_FUNCTION_ID,
    TUNNEL_INTERFACE,
)
from pyovn.northd.switch.acl_policy import redirections
from pyovn.northd.switch.defaults import OBSERVATION
from pyovn.northd.switch.traits import Switching
from pyovn.northd.topology import Switch, SwitchPort, switch_port
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort, NetworkFunction, NetworkFunctionGroup

IN = Stage.LS_IN_NETWORK_FUNCTION
OUT = Stage.LS_OUT_NETWORK_FUNCTION
PRE_IN = Stage.LS_IN_PRE_NETWORK_FUNCTION
PRE_OUT = Stage.LS_OUT_PRE_NETWORK_FUNCTION

REQUESTED = f"{NETWORK_FUNCTION} == 1 && {IS_REQUEST} == 1"


class Pair(NamedTuple):
    """The two ports by which a switch reaches a network function: the function's own ports, or their child ports."""

    first: SwitchPort
    second: SwitchPort


def redirect_flows(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Packets that ACLs redirect go to the active member of the group."""
    for ref, is_ingress in redirections(db, switch.uuid):
        group = db.get(NetworkFunctionGroup, ref)
        if group is not None:
            yield from _group_flows(db, switch, group, is_ingress)


def no_member(db: Engine, traits: Switching) -> Iterator[Flow]:
    """Without an active member, packets are dropped rather than let through."""
    for stage in (PRE_IN, PRE_OUT):
        yield Flow(stage, 1, REQUESTED, f"{NETWORK_FUNCTION_ID} = 0; {NEXT}")
    for stage in (IN, OUT):
        # Multicast is not redirected: copies could loop.
        yield Flow(stage, 100, f"{NETWORK_FUNCTION} == 1 && eth.mcast", NEXT)
        yield Flow(stage, 1, f"{NETWORK_FUNCTION} == 1", DROP)


def _group_flows(db: Engine, switch: Switch, group: NetworkFunctionGroup, is_ingress: bool) -> Iterator[Flow]:
    """The flows that choose a group's active member, and send packets through it."""
    stage = PRE_IN if is_ingress else PRE_OUT
    match = f"{REQUESTED} && {NETWORK_FUNCTION_ID} == {group.id}"
    if fallback(group) == FAIL_OPEN:
        yield Flow(stage, 10, match, f"{NETWORK_FUNCTION} = 0; {NETWORK_FUNCTION_ID} = 0; {NEXT}")
    function = db.get(NetworkFunction, active(db, group.uuid) or "")
    pair = pair_on(db, switch.uuid, function) if function else None
    if function is None or pair is None:
        return
    yield Flow(stage, 99, match, f"{NETWORK_FUNCTION_ID} = {function.id}; {NEXT}")
    yield from _output_flows(function, pair, is_ingress=is_ingress)
    yield from _bypass_flows(pair)
    for port in pair:
        yield from _save_tunnel_flows(port)


def pair_on(db: Engine, switch: str, function: NetworkFunction) -> Pair | None:
    """The ports of a network function on a switch; None if it cannot be reached there."""
    first = _port_or_child(db, switch, function.inport)
    second = _port_or_child(db, switch, function.outport)
    return Pair(first, second) if first and second else None


def _port_or_child(db: Engine, switch: str, ref: str) -> SwitchPort | None:
    """The switch port with UUID `ref` if it is on `switch`; otherwise one of its child ports on `switch`, or None."""
    children = db.find(LogicalSwitchPort, "parent_name", port_name(db, ref))
    ports = [port for candidate in (ref, *children) if (port := switch_port(db, candidate)) and port.switch == switch]
    return min(ports, key=lambda port: (port.uuid != ref, port.name), default=None)


def _output_flows(function: NetworkFunction, pair: Pair, *, is_ingress: bool) -> Iterator[Flow]:
    """Flows that send requests to the chosen member, and replies to the member that conntrack has recorded."""
    requests = f"{REQUESTED} && {NETWORK_FUNCTION_ID} == {function.id}"
    replies = f"{NETWORK_FUNCTION} == 1 && {IS_REQUEST} == 0 && ct_label.nf_id == {function.id}"
    ingress_match, egress_match = (requests, replies) if is_ingress else (replies, requests)
    yield Flow(IN, 99, ingress_match, f"outport = {pair.first.json}; {OUTPUT}")
    # The egress pipeline cannot output to another port, so the packet goes back to the L2 lookup.
    to_lookup = f"{FROM_NETWORK_FUNCTION} = 1; next(pipeline=ingress, table={Stage.LS_IN_L2_LKUP.number});"
    yield Flow(OUT, 99, egress_match, f"outport = {pair.second.json}; {to_lookup}")


def _bypass_flows(pair: Pair) -> Iterator[Flow]:
    """Flows that keep packets from or to a network function's own ports from being redirected again."""
    for port in pair:
        # Load the tunnel by which the packet reached the network function, so that the packet returns through that
        # tunnel.
        yield Flow(IN, 100, f"inport == {port.json}", f"{TUNNEL_INTERFACE} = ct_label.tun_if_id; {NEXT}")
        yield Flow(OUT, 100, f"outport == {port.json}", NEXT)
    # Skip the earlier egress stages, because a packet that was redirected in the egress pipeline has already passed
    # them and conntrack.
    skip = f"next(pipeline=egress, table={OUT.number + 1});"
    yield Flow(Stage.LS_OUT_PRE_ACL, 110, f"inport == {pair.first.json}", skip)


def _save_tunnel_flows(port: SwitchPort) -> Iterator[Flow]:
    """Store in conntrack the tunnel by which a connection's packets reached the function."""
    for labelled, observation in ((0, ""), (1, OBSERVATION)):
        marks = f"ct_mark.blocked = 0; ct_mark.allow_established = {ACL_PERSIST}; ct_label.acl_id = {ACL_ID}; "
        commit = f"ct_commit {{ {marks}{observation}ct_label.tun_if_id = {TUNNEL_INTERFACE}; }}; {NEXT}"
        yield Flow(Stage.LS_OUT_STATEFUL, 120, f"outport == {port.json} && {ACL_LABEL} == {labelled}", commit)
