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

_LABEL = (1 << 128) - 1
_AROUND_FRAMES = {
    Shape.ADD_MPLS: "add_mpls({},eth_type={:#x}),push_eth(src=00:00:00:00:00:00,dst=00:00:00:00:00:00)",
    Shape.STRIP_MPLS: "pop_eth,pop_mpls(eth_type=0x6558)",
}
_IRREVERSIBLE = (Ct, CtClear, Meter, CheckPktLen)
"""The actions that cannot be undone. A `Clone` that contains one of them must be printed as `clone(…)` and
not inline.
"""


@dataclass(slots=True)
class Words:
    """The context for formatting datapath actions: the bridges, and whether ports are printed by name or by number."""

    ofproto: Ofproto
    names: bool = False
    tunnels: tuple[BridgePort, ...] = ()
    """The tunnels whose outer packets are being printed."""

    def port(self, port: BridgePort) -> str:
        """The name or number of a port in the datapath."""
        name = datapath_name(port)
        return name if self.names else str(self.ofproto.dp_ports.numbers.get(name, 0))

    def names_on(self, bridge: str) -> dict[int, str] | None:
        """The names of a bridge's OpenFlow ports, if names are printed."""
        return (
            {number: port.name for number, port in self.ofproto.bridges[bridge].ports.items()} if self.names else None
        )

    def meter(self, meter: MeterState) -> int:
        """The datapath's number of a meter: its position among the meters of all bridges."""
        every = (other for bridge in self.ofproto.bridges.values() for other in bridge.meters.values())
        return next((number for number, other in enumerate(every) if other is meter), 0)


def datapath_actions(actions: Sequence[DpAction], flow: PacketFields, words: Words) -> str:
    """The actions for a packet with these fields; `drop` for none."""
    return _Writer(words, flow.copy(), flow.copy()).text(actions)


@dataclass(slots=True)
class _Writer:
    words: Words
    base: PacketFields
    """The packet's fields after the actions printed so far."""
    flow: PacketFields
    """The packet's fields including changes that have not been printed yet."""
    written: dict[int, int] = field(default_factory=dict)
    outer_type: int = ETH_VLAN
    out: list[str] = field(default_factory=list)

    def text(self, actions: Sequence[DpAction]) -> str:
        """Format a list of actions that no further action follows."""
        self._add(actions)
        if self.out and self.out[-1].startswith(("clone(tnl_push(", "clone(drop")):
            self.out[-1] = self.out[-1][len("clone(") : -1]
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
                self._copy(op)
            elif type(op) in _WRITE:
                if isinstance(op, Output | TunnelOutput):
                    self.flow[slot.SKB_PRIORITY] = op.queue
                self._commit()
                self.out += _WRITE[type(op)](op, self.words, self.flow)

    def _reshape(self, op: Reshape) -> None:
        if op.shape in _AROUND_FRAMES or (op.shape is Shape.PUSH_MPLS and not labels_of(self.flow)):
            self._commit()
        if op.shape is Shape.PUSH_VLAN:
            self.outer_type = op.eth_type
        for at, value in reshaped(self.flow, op).items():
            self.flow[at] = value
        if op.shape in _AROUND_FRAMES:
            self.out.append(_AROUND_FRAMES[op.shape].format(label_text(self.flow[slot.MPLS_LSE]), op.eth_type))
            self.base = self.flow.copy()

    def _copy(self, op: Clone) -> None:
        """Format a `Clone`: inline if its changes can be undone afterwards, otherwise as `clone(…)`."""
        if any(
            isinstance(inner, _IRREVERSIBLE) or (isinstance(inner, Reshape) and inner.shape in _AROUND_FRAMES)
            for inner in op.actions
        ):
            self._commit()
            self.out.append(f"clone({_Writer(self.words, self.base.copy(), self.flow.copy()).text(op.actions)})")
        else:
            kept = self.flow.copy(), self.outer_type
            self._add(op.actions)
            self.flow, self.outer_type = kept

    def _commit(self) -> None:
        """Print the fields that have changed."""
        base = self.base
        flow = self.flow
        masks = {at: mask for at, mask in self.written.items() if (base[at] ^ flow[at]) & mask}
        values = {at: flow[at] & mask for at, mask in masks.items()}
        ethernet, *payload = (format_key(key, values, masks) for key in ("eth", *payload_keys(flow)))
        self.out += [f"set({ethernet})"] if ethernet else []
        self.out += self._labels()
        self.out += (f"set({text})" for text in payload if text)
        self.out += self._tags()
        if base[slot.SKB_PRIORITY] != flow[slot.SKB_PRIORITY]:
            self.out.append(f"set(skb_priority({hexadecimal(flow[slot.SKB_PRIORITY])}))")
        if base[slot.PKT_MARK] != flow[slot.PKT_MARK]:
            self.out.append(f"set({format_key('skb_mark', values, masks)})")
        self.base = flow.copy()

    def _tags(self) -> Iterator[str]:
        old, new = _outer(
            *([flow[at] for at in TAGS if flow[at] & slot.VLAN_PRESENT] for flow in (self.base, self.flow))
        )
        yield from ["pop_vlan"] * len(old)
        for depth, tci in reversed(list(enumerate(new))):
            kind = "" if depth or self.outer_type == ETH_VLAN else f"tpid={self.outer_type:#06x},"
            yield f"push_vlan({kind}vid={tci & 0xFFF},pcp={tci >> 13})"

    def _labels(self) -> Iterator[str]:
        old, new = _outer(labels_of(self.base), labels_of(self.flow))
        eth_type = self.flow[slot.ETH_TYPE]
        yield from [f"pop_mpls(eth_type={self.base[slot.ETH_TYPE]:#x})"] * (len(old) - 1)
        if old:
            yield f"set(mpls({label_text(new.pop())}))" if new else f"pop_mpls(eth_type={eth_type:#x})"
        yield from (f"push_mpls({label_text(entry)},eth_type={eth_type:#x})" for entry in reversed(new))


def _outer(old: list[int], new: list[int]) -> tuple[list[int], list[int]]:
    """Two stacks of VLAN tags or MPLS labels, without the inner entries that they have in common."""
    while old and new and old[-1] == new[-1]:
        del old[-1], new[-1]
    return old, new


def _send(op: Output, words: Words, flow: PacketFields) -> list[str]:
    inside = popped(words.ofproto, op.port, flow.__getitem__)
    sent = f"tnl_pop({words.port(inside)})" if inside is not None else words.port(op.port)
    return [*([f"trunc({op.max_len})"] if op.max_len else []), sent]


def _encapsulate(op: TunnelOutput, words: Words, flow: PacketFields) -> list[str]:
    config = op.port.tunnel
    assert config is not None
    tos, ttl = outer_of(config, flow[slot.NW_TOS], flow[slot.NW_TTL])
    if is_native(words.ofproto):
        return _push(op, words, tos, ttl)
    form, kind = (format_ipv4, "") if op.family == 4 else (format_ipv6, "ipv6_")
    parts = [f"tun_id={op.key:#x}"] if config.has_key else []
    parts += [*([f"{kind}src={form(op.local)}"] if op.local else []), f"{kind}dst={form(op.remote)}"]
    parts += [f"tos={tos:#x}"] if tos else []
    parts.append(f"ttl={ttl}")
    parts += [] if op.port.kind.is_gre else [f"tp_dst={config.port}"]
    parts += [f"geneve({''.join(option_text(*option) for option in op.options)})"] if op.options else []
    parts += [erspan_text(config.gre)] if config.gre.version else []
    flags = {
        "oam": op.oam,
        "df": not config.may_fragment,
        "csum": config.has_checksum(op.family),
        "key": config.has_key,
    }
    parts += [f"flags({'|'.join(name for name, is_set in flags.items() if is_set)})"] if any(flags.values()) else []
    return [*([f"trunc({op.max_len})"] if op.max_len else []), f"set(tunnel({','.join(parts)}))", words.port(op.port)]


def _push(op: TunnelOutput, words: Words, tos: int, ttl: int) -> list[str]:
    """Format a native tunnel output as `tnl_push`, followed by the outer packet's actions in the bridge of the output
    device.
    """
    ofproto = words.ofproto
    pushed = push(ofproto, op, tos, ttl)
    found = None if pushed is None else ofproto.by_device.get(pushed.device)
    if pushed is None or found is None or op.port in words.tunnels:
        return ["clone(drop)"]
    bridge, device = found
    outer = parse_flow(pushed.frame, device.number)
    megaflow, _ = translate(ofproto, RecircPoint(fresh_state(bridge, device.number, FROM_THE_START), 0), outer)
    sent = datapath_actions(megaflow.actions, outer, Words(ofproto, words.names, (*words.tunnels, op.port)))
    inside = f"tnl_push(tnl_port({words.port(op.port)}),{pushed.text},out_port({words.port(device)})),{sent}"
    return [*([f"trunc({op.max_len})"] if op.max_len else []), f"clone({inside})"]


def _track(op: Ct, words: Words, flow: PacketFields) -> list[str]:
    inside = [
        *(["force_commit" if op.force else "commit"] if op.commit else []),
        *([f"zone={op.zone}"] if op.zone else []),
    ]
    inside += [f"mark={hexadecimal(op.mark[0])}/{op.mark[1]:#x}"] if op.mark else []
    inside += [f"label={masked_hex(op.label[0], op.label[1] & _LABEL, _LABEL)}"] if op.label else []
    inside += [_translation(op.nat)] if op.nat else []
    recirculated = [f"recirc({op.then.recirc_id:#x})"] if op.then is not None else []
    return [f"ct({','.join(inside)})" if inside else "ct", *recirculated]


def _translation(nat: Nat) -> str:
    if not nat.kind:
        return "nat"
    if not nat.first:
        return f"nat({nat.kind})"
    form = format_ipv6 if nat.first >> 32 else format_ipv4
    text = "-".join(
        f"[{form(end)}]" if end >> 32 and nat.first_port else form(end) for end in sorted({nat.first, nat.last})
    )
    if nat.first_port:
        text += f":{nat.first_port}" + (f"-{nat.last_port}" if nat.last_port not in (0, nat.first_port) else "")
    return f"nat({nat.kind}={text}{',hash' if nat.hashed else ''}{',random' if nat.random else ''})"


def _recirc(op: Recirc, words: Words, flow: PacketFields) -> list[str]:
    hashed = [] if op.hash_basis is None else [f"hash(sym_l4({op.hash_basis}))"]
    hashed += [] if op.choice is None else [f"hash(fields({op.choice.seed}),buckets({len(op.choice.bucket_ids)}))"]
    return [*hashed, f"recirc({op.then.recirc_id:#x})"]


def _by_length(op: CheckPktLen, words: Words, flow: PacketFields) -> list[str]:
    return [f"check_pkt_len(size={op.length},gt(recirc({op.longer.recirc_id:#x})),le(recirc({op.other.recirc_id:#x})))"]


def _controller_text(op: Controller, words: Words, flow: PacketFields) -> list[str]:
    """Format a controller action.

    Its recirculation id identifies the pipeline state that the controller gets, for `ofproto/trace`.
    """
    point = op.resume or recirc_point(words.ofproto, op.state._replace(action_set=()))
    inside = (
        f"reason={op.reason},dont_send=0,continuation={int(op.resume is not None)},recirc_id={point.recirc_id},"
        f"rule_cookie={hexadecimal(op.cookie)},controller_id={op.controller_id},max_len={op.max_len}"
    )
    text = f"userspace(pid=0,controller({inside}))"
    return [text if op.meter is None else f"sample(sample=100.0%,actions(meter({words.meter(op.meter)}),{text}))"]


_NO_PORT = 0xFFFFFFFF


def _sample(op: Sample, words: Words, flow: PacketFields) -> list[str]:
    cookie = op.cookie
    if isinstance(cookie, Observed):
        return [f"userspace(pid=0,observe({cookie.fate.value}))"]
    if isinstance(cookie, SflowSample):
        text = f"userspace(pid=0,sFlow(output={output_of(cookie)}))"
    elif cookie.collector_set_id == WHOLE_BRIDGE:
        text = (
            f"userspace(pid=0,ipfix(output_port={_NO_PORT if cookie.out_port is None else words.port(cookie.out_port)}"
            "))"
        )
    else:
        ids = f"collector_set_id={cookie.collector_set_id},obs_domain_id={cookie.domain},obs_point_id={cookie.point}"
        port = f"output_port={_NO_PORT}{',egress' * cookie.is_egress}"
        text = f"userspace(pid=0,flow_sample(probability={round(op.probability * 0xFFFF)},{ids},{port}))"
    return [text if op.probability == 1 else f"sample(sample={100 * op.probability:.1f}%,actions({text}))"]


_WRITE: dict[type[object], Callable[[Any, Words, PacketFields], list[str]]] = {
    Output: _send,
    TunnelOutput: _encapsulate,
    Ct: _track,
    CtClear: lambda op, words, flow: ["ct_clear"],
    CheckPktLen: _by_length,
    Recirc: _recirc,
    Meter: lambda op, words, flow: [f"meter({words.meter(op.meter)})"],
    Controller: _controller_text,
    Sample: _sample,
    Snoop: lambda op, words, flow: ["userspace(pid=0,slow_path(snooping))"],
    SlowPath: lambda op, words, flow: [f"userspace(pid=0,slow_path({op.protocol}))"],
}
