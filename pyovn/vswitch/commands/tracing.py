"""The commands `ofproto/…`, which trace a packet through a bridge."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from pyovn.core.number import whole_number
from pyovn.openflow import ports
from pyovn.openflow.match import Match, normalized
from pyovn.openflow.text.action_text import parse_actions
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.packet import slot
from pyovn.packet.compose import PAYLOAD, compose
from pyovn.packet.flow import PacketFields, empty_flow
from pyovn.packet.membership import parse_membership
from pyovn.packet.packet import Packet
from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.commands.datapaths import datapaths
from pyovn.vswitch.datapath.actions import CheckPktLen, DpAction
from pyovn.vswitch.datapath.learning import learn
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.datapath.upcalls import execute_with_help
from pyovn.vswitch.model.bfd_monitor import is_control
from pyovn.vswitch.model.bits import PIPELINE_END, REGISTERS_END
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState, by_packet_out
from pyovn.vswitch.model.ofproto import IngressPort, Ofproto
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.text.explain import MAX_RECIRC_DEPTH, SLOW_PATH, explain, flow_text, later_passes, parse_ct_state
from pyovn.vswitch.text.flow_keys import parse_flow_key
from pyovn.vswitch.tunnel.arrivals import accepts
from pyovn.vswitch.tunnel.fields import write_options
from pyovn.vswitch.xlate.translate import translate

MIN_FRAME = 14
MAX_PAYLOAD = 64000


@dataclass(slots=True)
class Question:
    """The arguments of `ofproto/trace`."""

    where: list[str] = field(default_factory=list)
    """The positional arguments: an optional bridge or datapath name, followed by the flow."""
    ct_states: list[int] = field(default_factory=list)
    names: bool = False
    generate: bool = False
    payload: bytes = PAYLOAD
    frame: bytes = b""


def trace(switch: Switch, arguments: list[str], now: float, actions: str | None = None) -> str:
    """`ofproto/trace {[DATAPATH] KEY | BRIDGE FLOW} [--names] [--ct-next STATES]… [--generate [--l7 BYTES | --l7-len N]
    | FRAME]`: trace a packet through the flow tables.
    """
    ofproto = switch.ofproto
    try:
        request = _read(arguments)
        is_match = len(request.where) > 1 and not re.match(r"\s*(\w+\(|(mega_)?ufid:)", request.where[1])
        state, flow = _by_match(switch, *request.where) if is_match else _by_key(switch, request.where)
        if actions is not None:
            state = state._replace(
                todo=by_packet_out(parse_actions(actions, Words(ofproto, names=True).names_on(state.bridge)))
            )
    except ValueError as error:
        raise CommandRefused(str(error)) from None
    packet = Packet(request.frame or compose(flow, request.payload), vlan_limit=ofproto.vlan_limit)
    if request.frame:
        flow[slot.ETH_SRC : slot.REG0] = packet.flow[slot.ETH_SRC : slot.REG0]
        state = state._replace(membership=parse_membership(request.frame))
    port = ofproto.bridges[state.bridge].ports.get(flow[slot.IN_PORT])
    if port and port.monitor and is_control(port.monitor.config, flow.__getitem__):
        return f"Flow: {flow_text(flow)}\n\n{SLOW_PATH}\n  - Consists of BFD packets.\n"
    text = explain(ofproto, state, flow, request.ct_states, names=request.names)
    if request.frame or request.generate:
        packet.flow[: slot.ETH_SRC], packet.flow[slot.REG0 :] = flow[: slot.ETH_SRC], flow[slot.REG0 :]
        _apply_side_effects(ofproto, state, packet, iter(request.ct_states), now)
    return text


def _apply_side_effects(
    ofproto: Ofproto, first: FrozenState, packet: Packet, ct_states: Iterator[int], now: float
) -> None:
    """Learn from a traced packet and send it to controllers, in each of its passes.

    It is not forwarded, and creates no connection.
    """
    waiting = [(first, packet)]

    def recirculate(current: Packet, actions: Sequence[DpAction]) -> bool:
        action = actions[0]
        if isinstance(action, CheckPktLen):
            point = action.longer if current.length > action.length else action.other
            waiting.append((point.state, current.copy()))
            return False
        for _, state, flow in later_passes((action,), current.flow, ct_states):
            copy = current.copy()
            copy.flow = flow
            waiting.append((state, copy))
        return False

    for _pass in range(MAX_RECIRC_DEPTH):
        if not waiting:
            return
        state, packet = waiting.pop(0)
        if state.bridge in ofproto.bridges:
            megaflow, _ = translate(ofproto, RecircPoint(state, 0), packet.flow)
            learn(ofproto, megaflow, now)
            execute_with_help(ofproto, packet, megaflow.actions, now, recirculate)


def trace_actions(switch: Switch, arguments: list[str], now: float) -> str:
    """`ofproto/trace-packet-out`: like `ofproto/trace`, but starts with the given actions instead of table 0."""
    return trace(switch, arguments[:-1], now, arguments[-1])


def _read(arguments: list[str]) -> Question:
    request = Question()
    words = iter(arguments)
    for word in words:
        if word.startswith("-"):
            _read_option(request, word, words)
        elif len(request.where) == 2 or (request.where and re.search("[(=]", request.where[0])):
            request.frame = _bytes(word)
            if len(request.frame) < MIN_FRAME:
                raise ValueError("Packet data too short for Ethernet")
        else:
            request.where.append(word)
    if not request.where:
        raise ValueError("Syntax error: a flow is missing")
    return request


def _read_option(asked: Question, word: str, rest: Iterator[str]) -> None:
    name, _, value = word.lstrip("-").partition("=")
    match name:
        case "generate":
            asked.generate = True
        case "names" | "no-names":
            asked.names = name == "names"
        case "ct-next":
            asked.ct_states.append(parse_ct_state(value or next(rest, "")))
        case "l7":
            asked.payload = _bytes(value or next(rest, ""))[:MAX_PAYLOAD]
        case "l7-len":
            length = whole_number(value or next(rest, ""), -1)
            if not 0 <= length <= MAX_PAYLOAD:
                raise ValueError(f"{word}: the length must be a number up to {MAX_PAYLOAD}")
            asked.payload = bytes(number & 0xFF for number in range(length))
        case _ if name != "consistent":
            raise ValueError(f"{word}: unknown option")


def _bytes(digits: str) -> bytes:
    try:
        return bytes.fromhex(digits)
    except ValueError:
        raise ValueError("Trailing garbage in packet data") from None


def _by_match(switch: Switch, name: str, text: str) -> tuple[FrozenState, PacketFields]:
    bridge = bridge_of(switch, name, f"{name}: unknown bridge")
    try:
        match = parse_match(text, {number: port.name for number, port in bridge.ports.items()})
        if unmet := sorted(set(match.terms).difference(normalized(match).terms)):
            raise ValueError(f"prerequisites not met for setting {format_match(Match(tuple(unmet)))}")
    except ValueError as error:
        raise ValueError(f"Bad openflow flow syntax: {text}: {error}") from None
    flow = empty_flow()
    flow[slot.IN_PORT] = ports.NONE
    for at, value, _ in match.terms:
        flow[at] = value
    return _resumed(switch, flow) or _first_state(bridge, flow), flow


def _by_key(switch: Switch, where: list[str]) -> tuple[FrozenState, PacketFields]:
    """Parse a flow in datapath syntax. Its input port determines the bridge."""
    if len(where) > 1 and not any(where[0] in (name, name.partition("@")[2]) for name in datapaths(switch)):
        raise ValueError("Cannot find the datapath")
    try:
        key = parse_flow_key(where[-1], switch.ofproto.dp_ports.numbers)
    except ValueError as error:
        raise ValueError(f"{error}{'' if '(' in where[-1] else ' (or the bridge name was omitted)'}") from None
    flow = key.flow(switch.ofproto.vlan_limit)
    state = _resumed(switch, flow)
    if state is None:
        ingress = _arrives_at(switch.ofproto, flow)
        flow[slot.IN_PORT] = ingress.port.number
        state = _first_state(ingress.bridge, flow)
    write_options(flow, tuple(key.options), switch.ofproto.bridges[state.bridge].tlv)
    return state, flow


def _first_state(bridge: Bridge, flow: PacketFields) -> FrozenState:
    """The initial state of a packet that enters a bridge with these header and pipeline fields."""
    flow[slot.ACTSET_OUTPUT] = ports.UNSET
    return FrozenState(
        bridge.name,
        tuple(flow[:PIPELINE_END]),
        tuple(flow[slot.REG0 : REGISTERS_END]),
        FROM_THE_START,
        tracked=bool(flow[slot.CT_STATE]),
        tunnelled=any(flow[slot.TUN_ID : slot.CT_STATE]) or any(flow[slot.TUN_METADATA0 :]),
        hashed=bool(flow[slot.DP_HASH]),
    )


def _resumed(switch: Switch, flow: PacketFields) -> FrozenState | None:
    """The state at which a recirculated packet resumes, or None if the flow has no recirculation id."""
    if not flow[slot.RECIRC_ID]:
        return None
    point = switch.ofproto.by_id.get(flow[slot.RECIRC_ID])
    if not isinstance(point, RecircPoint):
        raise ValueError(f"no recirculation data for recirc_id {flow[slot.RECIRC_ID]:#x}")
    return point.state


def _arrives_at(ofproto: Ofproto, flow: PacketFields) -> IngressPort:
    """The OpenFlow port that corresponds to the flow's datapath input port and tunnel fields."""
    sharing = [
        ingress
        for ingress in ofproto.ingress_ports.values()
        if ofproto.dp_ports.numbers.get(datapath_name(ingress.port)) == flow[slot.IN_PORT]
    ]
    if not sharing:
        raise ValueError(f"no OpenFlow port for datapath port {flow[slot.IN_PORT]}")
    if sharing[0].port.tunnel is None:
        return sharing[0]
    ends = flow[slot.TUN_SRC] or flow[slot.TUN_IPV6_SRC], flow[slot.TUN_DST] or flow[slot.TUN_IPV6_DST]
    fits = {ingress: fit for ingress in sharing if (fit := accepts(ingress.port, *ends, flow[slot.TUN_ID])) is not None}
    if not fits:
        raise ValueError("no OpenFlow tunnel port for this packet")
    return max(fits, key=fits.__getitem__)


def list_bridges(switch: Switch, words: list[str], now: float) -> str:
    """`ofproto/list`: list the bridges."""
    return "".join(f"{name}\n" for name in sorted(switch.ofproto.bridges))


COMMANDS = (
    Command("ofproto/trace", "{[dp_name] odp_flow | bridge br_flow} [OPTIONS...] [-generate|packet]", 1, 100, trace),
    Command(
        "ofproto/trace-packet-out",
        "{[dp_name] odp_flow | bridge br_flow} [OPTIONS...] [packet] actions",
        2,
        100,
        trace_actions,
    ),
    Command("ofproto/list", "", 0, 0, list_bridges),
)
