"""Prints the actions of megaflows in Open vSwitch's syntax: `set(ipv4(ttl=63)),ct(commit,zone=5),recirc(0x1)`.

A `set` action is printed only when a later action needs the packet, and only for fields whose value has changed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from pyovn.openflow.text.value_text import hexadecimal, masked_hex
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.packet.flow import ETH_VLAN, TAGS, PacketFields, labels_of, parse_flow
from pyovn.vswitch.datapath.actions import (
    CheckPktLen,
    Clone,
    Controller,
    Ct,
    CtClear,
    DpAction,
    Meter,
    Nat,
    Observed,
    Output,
    Recirc,
    Reshape,
    Sample,
    SetFields,
    SflowSample,
    Shape,
    SlowPath,
    Snoop,
    TunnelOutput,
)
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import WIDTHS
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.frozen_state import FROM_THE_START, fresh_state
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.ofproto import Ofproto, recirc_point
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.sampling.ipfix import WHOLE_BRIDGE
from pyovn.vswitch.sampling.sflow import output_of
from pyovn.vswitch.text.flow_keys import format_key, label_text, option_text, payload_keys
from pyovn.vswitch.tunnel.encap import outer_of
from pyovn.vswitch.xlate.native_tunnels import erspan_text, is_native, popped, push
from pyovn.vswitch.xlate.tags import reshaped
from pyovn.vswitch.xlate.translate import translate

_LABEL_MASK = (1 << 128) - 1
_NO_PORT = 0xFFFFFFFF
_ENCAP_FORMATS = {
    Shape.ADD_MPLS: "add_mpls({},eth_type={:#x}),push_eth(src=00:00:00:00:00:00,dst=00:00:00:00:00:00)",
    Shape.STRIP_MPLS: "pop_eth,pop_mpls(eth_type=0x6558)",
}
_IRREVERSIBLE = (Ct, CtClear, Meter, CheckPktLen)
"""The actions that cannot be undone. A `Clone` that contains one of them must be printed as `clone(…)` and
not inline.
"""


@dataclass
class Words:
    """The context for formatting datapath actions: the bridges, and whether ports are printed by name or by number."""

    ofproto: Ofproto
    names: bool = False
    tunnels: tuple[BridgePort, ...] = ()
    """The tunnels whose outer packets are being printed."""
    _meter_numbers: dict[MeterState, int] = field(default_factory=dict)

    def port(self, port: BridgePort) -> str:
        """The name or number of a port in the datapath."""
        name = datapath_name(port)
        return name if self.names else str(self.ofproto.dp_ports.numbers.get(name, 0))

    def names_on(self, bridge: str) -> dict[int, str] | None:
        """The names of a bridge's OpenFlow ports, if names are printed."""
        if not self.names:
            return None
        return {number: port.name for number, port in self.ofproto.bridges[bridge].ports.items()}

    def meter(self, meter: MeterState) -> int:
        """The datapath's number of a meter: its position among the meters of all bridges."""
        if meter not in self._meter_numbers:
            meters = [other for bridge in self.ofproto.bridges.values() for other in bridge.meters.values()]
            self._meter_numbers = {other: number for number, other in enumerate(meters)}
        return self._meter_numbers.get(meter, 0)


def datapath_actions(actions: Sequence[DpAction], flow: PacketFields, words: Words) -> str:
    """The actions for a packet with these fields; `drop` for none."""
    return _Writer(words, flow, flow).text(actions)


class _Writer:
    """Formats one action list, and follows the packet's fields through it."""

    def __init__(self, words: Words, base: PacketFields, flow: PacketFields) -> None:
        self.words = words
        self.base = base
        """The packet's fields after the actions printed so far. The list is replaced, but never changed."""
        self.flow = flow.copy()
        """The packet's fields including changes that have not been printed yet."""
        self.written: dict[int, int] = {}
        """The bits that actions have written, by slot."""
        self.outer_type = ETH_VLAN
        """The TPID of the last VLAN tag that was pushed."""
        self.out: list[str] = []

    def text(self, actions: Sequence[DpAction]) -> str:
        """Format a list of actions that no further action follows."""
        self._add(actions)
        if self.out and self.out[-1].startswith(("clone(tnl_push(", "clone(drop")):
            # The last action needs no copy of the packet.
            self.out[-1] = self.out[-1].removeprefix("clone(").removesuffix(")")
        return ",".join(self.out) or "drop"

    def _add(self, actions: Sequence[DpAction]) -> None:
        for op in actions:
            if isinstance(op, SetFields):
                for at, keep, value in op.slots:
                    self.flow[at] = self.flow[at] & keep | value
                    self.written[at] = self.written.get(at, 0) | ~keep & WIDTHS[at]
            elif isinstance(op, Reshape):
                self._reshape(op)
            elif isinstance(op, Clone):
                self._clone(op)
            elif type(op) in _FORMATTERS:
                if isinstance(op, Output | TunnelOutput):
                    self.flow[slot.SKB_PRIORITY] = op.queue
                self._commit()
                self.out += _FORMATTERS[type(op)](op, self.words, self.flow)

    def _reshape(self, op: Reshape) -> None:
        if op.shape in _ENCAP_FORMATS or (op.shape is Shape.PUSH_MPLS and not labels_of(self.flow)):
            self._commit()
        if op.shape is Shape.PUSH_VLAN:
            self.outer_type = op.eth_type
        for at, value in reshaped(self.flow, op).items():
            self.flow[at] = value
        if op.shape in _ENCAP_FORMATS:
            self.out.append(_ENCAP_FORMATS[op.shape].format(label_text(self.flow[slot.MPLS_LSE]), op.eth_type))
            self.base = self.flow.copy()

    def _clone(self, op: Clone) -> None:
        """Format a `Clone`: inline if its changes can be undone afterwards, otherwise as `clone(…)`."""
        if any(map(_is_irreversible, op.actions)):
            self._commit()
            writer = _Writer(self.words, self.base, self.flow)
            self.out.append(f"clone({writer.text(op.actions)})")
            return

        saved_flow = self.flow.copy()
        saved_outer_type = self.outer_type
        self._add(op.actions)
        self.flow = saved_flow
        self.outer_type = saved_outer_type

    def _commit(self) -> None:
        """Print the fields that have changed."""
        base = self.base
        flow = self.flow
        if flow == base:
            return
        masks = {at: mask for at, mask in self.written.items() if (base[at] ^ flow[at]) & mask}
        values = {at: flow[at] & mask for at, mask in masks.items()}

        if ethernet := format_key("eth", values, masks):
            self.out.append(f"set({ethernet})")
        self.out += self._mpls_actions()
        for key in payload_keys(flow):
            if header := format_key(key, values, masks):
                self.out.append(f"set({header})")
        self.out += self._vlan_actions()
        if base[slot.SKB_PRIORITY] != flow[slot.SKB_PRIORITY]:
            self.out.append(f"set(skb_priority({hexadecimal(flow[slot.SKB_PRIORITY])}))")
        if base[slot.PKT_MARK] != flow[slot.PKT_MARK]:
            self.out.append(f"set({format_key('skb_mark', values, masks)})")
        self.base = flow.copy()

    def _vlan_actions(self) -> Iterator[str]:
        """The actions that turn the printed VLAN tags into the current ones."""
        old, new = _strip_common(_tags_of(self.base), _tags_of(self.flow))
        for _ in old:
            yield "pop_vlan"
        for depth, tci in reversed(list(enumerate(new))):
            tpid = ""
            if depth == 0 and self.outer_type != ETH_VLAN:
                tpid = f"tpid={self.outer_type:#06x},"
            yield f"push_vlan({tpid}vid={tci & 0xFFF},pcp={tci >> 13})"

    def _mpls_actions(self) -> Iterator[str]:
        """The actions that turn the printed MPLS labels into the current ones."""
        old, new = _strip_common(labels_of(self.base), labels_of(self.flow))
        eth_type = self.flow[slot.ETH_TYPE]
        for _ in old[1:]:
            yield f"pop_mpls(eth_type={self.base[slot.ETH_TYPE]:#x})"

        # Overwrite the innermost old label if a new one takes its place.
        if old and new:
            yield f"set(mpls({label_text(new.pop())}))"
        elif old:
            yield f"pop_mpls(eth_type={eth_type:#x})"

        for entry in reversed(new):
            yield f"push_mpls({label_text(entry)},eth_type={eth_type:#x})"


def _strip_common(old: list[int], new: list[int]) -> tuple[list[int], list[int]]:
    """Two stacks of VLAN tags or MPLS labels, without the inner entries that they have in common."""
    while old and new and old[-1] == new[-1]:
        del old[-1], new[-1]
    return old, new


def _tags_of(flow: PacketFields) -> list[int]:
    return [flow[at] for at in TAGS if flow[at] & slot.VLAN_PRESENT]


def _is_irreversible(action: DpAction) -> bool:
    if isinstance(action, Reshape):
        return action.shape in _ENCAP_FORMATS
    return isinstance(action, _IRREVERSIBLE)


def _format_truncation(op: Output | TunnelOutput) -> list[str]:
    return [f"trunc({op.max_len})"] if op.max_len else []


def _format_output(op: Output, words: Words, flow: PacketFields) -> list[str]:
    tunnel = popped(words.ofproto, op.port, flow.__getitem__)
    output = words.port(op.port) if tunnel is None else f"tnl_pop({words.port(tunnel)})"
    return [*_format_truncation(op), output]


def _format_tunnel_output(op: TunnelOutput, words: Words, flow: PacketFields) -> list[str]:
    config = op.port.tunnel
    assert config is not None
    tos, ttl = outer_of(config, flow[slot.NW_TOS], flow[slot.NW_TTL])
    if is_native(words.ofproto):
        return _format_tunnel_push(op, words, tos, ttl)

    format_address = format_ipv4 if op.family == 4 else format_ipv6
    prefix = "" if op.family == 4 else "ipv6_"
    parts = []
    if config.has_key:
        parts.append(f"tun_id={op.key:#x}")
    if op.local:
        parts.append(f"{prefix}src={format_address(op.local)}")
    parts.append(f"{prefix}dst={format_address(op.remote)}")
    if tos:
        parts.append(f"tos={tos:#x}")
    parts.append(f"ttl={ttl}")
    if not op.port.kind.is_gre:
        parts.append(f"tp_dst={config.port}")
    if op.options:
        options = "".join(option_text(*option) for option in op.options)
        parts.append(f"geneve({options})")
    if config.gre.version:
        parts.append(erspan_text(config.gre))

    flags = {
        "oam": op.oam,
        "df": not config.may_fragment,
        "csum": config.has_checksum(op.family),
        "key": config.has_key,
    }
    flag_names = "|".join(name for name, is_set in flags.items() if is_set)
    if flag_names:
        parts.append(f"flags({flag_names})")
    return [*_format_truncation(op), f"set(tunnel({','.join(parts)}))", words.port(op.port)]


def _format_tunnel_push(op: TunnelOutput, words: Words, tos: int, ttl: int) -> list[str]:
    """Format a native tunnel output: `tnl_push`, and the outer packet's actions in the output device's bridge."""
    ofproto = words.ofproto
    pushed = push(ofproto, op, tos, ttl)
    is_loop = op.port in words.tunnels
    if pushed is None or pushed.device not in ofproto.by_device or is_loop:
        return ["clone(drop)"]

    bridge, device = ofproto.by_device[pushed.device]
    outer_flow = parse_flow(pushed.frame, device.number)
    point = RecircPoint(fresh_state(bridge, device.number, FROM_THE_START), 0)
    megaflow, _ = translate(ofproto, point, outer_flow)
    outer_words = Words(ofproto, words.names, (*words.tunnels, op.port))
    outer_actions = datapath_actions(megaflow.actions, outer_flow, outer_words)

    tunnel_push = f"tnl_push(tnl_port({words.port(op.port)}),{pushed.text},out_port({words.port(device)}))"
    return [*_format_truncation(op), f"clone({tunnel_push},{outer_actions})"]


def _format_ct(op: Ct, words: Words, flow: PacketFields) -> list[str]:
    arguments = []
    if op.commit:
        arguments.append("force_commit" if op.force else "commit")
    if op.zone:
        arguments.append(f"zone={op.zone}")
    if op.mark:
        value, mask = op.mark
        arguments.append(f"mark={hexadecimal(value)}/{mask:#x}")
    if op.label:
        value, mask = op.label
        arguments.append(f"label={masked_hex(value, mask & _LABEL_MASK, _LABEL_MASK)}")
    if op.nat:
        arguments.append(_format_nat(op.nat))

    ct = f"ct({','.join(arguments)})" if arguments else "ct"
    if op.then is None:
        return [ct]
    return [ct, f"recirc({op.then.recirc_id:#x})"]


def _format_nat(nat: Nat) -> str:
    if not nat.kind:
        return "nat"
    if not nat.first:
        return f"nat({nat.kind})"

    format_address = format_ipv6 if nat.first >> 32 else format_ipv4
    addresses = []
    for number in sorted({nat.first, nat.last}):
        address = format_address(number)
        needs_brackets = number >> 32 and nat.first_port
        addresses.append(f"[{address}]" if needs_brackets else address)

    text = "-".join(addresses)
    if nat.first_port:
        text += f":{nat.first_port}"
        if nat.last_port not in (0, nat.first_port):
            text += f"-{nat.last_port}"
    if nat.hashed:
        text += ",hash"
    if nat.random:
        text += ",random"
    return f"nat({nat.kind}={text})"


def _format_recirc(op: Recirc, words: Words, flow: PacketFields) -> list[str]:
    actions = []
    if op.hash_basis is not None:
        actions.append(f"hash(sym_l4({op.hash_basis}))")
    if op.choice is not None:
        actions.append(f"hash(fields({op.choice.seed}),buckets({len(op.choice.bucket_ids)}))")
    actions.append(f"recirc({op.then.recirc_id:#x})")
    return actions


def _format_check_pkt_len(op: CheckPktLen, words: Words, flow: PacketFields) -> list[str]:
    return [f"check_pkt_len(size={op.length},gt(recirc({op.longer.recirc_id:#x})),le(recirc({op.other.recirc_id:#x})))"]


def _format_controller(op: Controller, words: Words, flow: PacketFields) -> list[str]:
    """Format a controller action.

    Its recirculation id identifies the pipeline state that the controller gets, for `ofproto/trace`.
    """
    point = op.resume or recirc_point(words.ofproto, op.state._replace(action_set=()))
    arguments = (
        f"reason={op.reason},dont_send=0,continuation={int(op.resume is not None)},recirc_id={point.recirc_id},"
        f"rule_cookie={hexadecimal(op.cookie)},controller_id={op.controller_id},max_len={op.max_len}"
    )
    text = f"userspace(pid=0,controller({arguments}))"
    if op.meter is None:
        return [text]
    return [f"sample(sample=100.0%,actions(meter({words.meter(op.meter)}),{text}))"]


def _format_sample(op: Sample, words: Words, flow: PacketFields) -> list[str]:
    cookie = op.cookie
    if isinstance(cookie, Observed):
        return [f"userspace(pid=0,observe({cookie.fate.value}))"]
    if isinstance(cookie, SflowSample):
        text = f"userspace(pid=0,sFlow(output={output_of(cookie)}))"
    elif cookie.collector_set_id == WHOLE_BRIDGE:
        out_port = _NO_PORT if cookie.out_port is None else words.port(cookie.out_port)
        text = f"userspace(pid=0,ipfix(output_port={out_port}))"
    else:
        ids = f"collector_set_id={cookie.collector_set_id},obs_domain_id={cookie.domain},obs_point_id={cookie.point}"
        port = f"output_port={_NO_PORT}"
        if cookie.is_egress:
            port += ",egress"
        text = f"userspace(pid=0,flow_sample(probability={round(op.probability * 0xFFFF)},{ids},{port}))"

    if op.probability == 1:
        return [text]
    return [f"sample(sample={100 * op.probability:.1f}%,actions({text}))"]


_FORMATTERS: dict[type[object], Callable[[Any, Words, PacketFields], list[str]]] = {
    Output: _format_output,
    TunnelOutput: _format_tunnel_output,
    Ct: _format_ct,
    CtClear: lambda op, words, flow: ["ct_clear"],
    CheckPktLen: _format_check_pkt_len,
    Recirc: _format_recirc,
    Meter: lambda op, words, flow: [f"meter({words.meter(op.meter)})"],
    Controller: _format_controller,
    Sample: _format_sample,
    Snoop: lambda op, words, flow: ["userspace(pid=0,slow_path(snooping))"],
    SlowPath: lambda op, words, flow: [f"userspace(pid=0,slow_path({op.protocol}))"],
}
