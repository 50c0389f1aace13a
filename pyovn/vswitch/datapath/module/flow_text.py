"""Prints the kernel's encoding of flows in the syntax of `dpctl/dump-flows`.

The flows may be Open vSwitch's. An attribute that pyovn never uses is printed as its number and its bytes.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import ip_address

from pyovn.openflow.text.value_text import hexadecimal, masked_hex
from pyovn.packet import slot
from pyovn.packet.flow import ETH_VLAN
from pyovn.runtime.linux.netlink import attributes
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.families import number_in
from pyovn.vswitch.datapath.module.keys import FRAGMENTS, LAYOUTS, NATIVE, Layout, parse_tunnel
from pyovn.vswitch.datapath.module.uapi import Action, CtAttr, Key, NatAttr, Tunnel
from pyovn.vswitch.text.flow_keys import format_key, label_text, option_text

_NAMES = {
    Key.RECIRC_ID: "recirc_id", Key.DP_HASH: "dp_hash", Key.PRIORITY: "skb_priority", Key.SKB_MARK: "skb_mark",
    Key.CT_STATE: "ct_state", Key.CT_ZONE: "ct_zone", Key.CT_MARK: "ct_mark", Key.CT_LABELS: "ct_label",
    Key.CT_ORIG_TUPLE_IPV4: "ct_tuple4", Key.CT_ORIG_TUPLE_IPV6: "ct_tuple6", Key.ETHERNET: "eth", Key.VLAN: "vlan",
    Key.ETHERTYPE: "eth_type", Key.IPV4: "ipv4", Key.IPV6: "ipv6", Key.ARP: "arp", Key.TCP: "tcp",
    Key.TCP_FLAGS: "tcp_flags", Key.UDP: "udp", Key.SCTP: "sctp", Key.ICMP: "icmp", Key.ICMPV6: "icmpv6", Key.ND: "nd",
}  # fmt: skip
_LAYOUTS = LAYOUTS | {
    Key.RECIRC_ID: Layout(4, ((slot.RECIRC_ID, 0, 4),), is_native=True),
    Key.PRIORITY: Layout(4, ((slot.SKB_PRIORITY, 0, 4),), is_native=True),
    Key.VLAN: Layout(2, ((slot.VLAN_TCI, 0, 2),)),
    Key.ETHERTYPE: Layout(2, ((slot.ETH_TYPE, 0, 2),)),
}
_TUNNEL_FIELDS = {
    Tunnel.ID: slot.TUN_ID, Tunnel.IPV4_SRC: slot.TUN_SRC, Tunnel.IPV4_DST: slot.TUN_DST,
    Tunnel.IPV6_SRC: slot.TUN_IPV6_SRC, Tunnel.IPV6_DST: slot.TUN_IPV6_DST, Tunnel.TOS: slot.TUN_TOS,
    Tunnel.TTL: slot.TUN_TTL,
}  # fmt: skip
_TUNNEL_FLAGS = {Tunnel.OAM: "oam", Tunnel.DONT_FRAGMENT: "df", Tunnel.CSUM: "csum", Tunnel.ID: "key"}
_NAT_FLAGS = {NatAttr.PERSISTENT: "persistent", NatAttr.PROTO_HASH: "hash", NatAttr.PROTO_RANDOM: "random"}
_PLAIN_ACTIONS = {
    Action.POP_VLAN: "pop_vlan",
    Action.POP_ETH: "pop_eth",
    Action.CT_CLEAR: "ct_clear",
    Action.DROP: "drop",
}
_NUMBERED_ACTIONS = {Action.RECIRC: "recirc({:#x})", Action.METER: "meter({})", Action.TRUNC: "trunc({})"}


def match_text(key: bytes, mask: bytes, ports: Mapping[int, str]) -> str:
    """The matched parts of a key. `ports` has the names of the vports."""
    values = dict(attributes(key))
    masks = dict(attributes(mask))
    parts = []
    for kind, value in values.items():
        bits = masks.get(kind, bytes(len(value)))
        if kind == Key.ENCAP:
            parts.append(f"encap({match_text(value, bits, ports)})")
        elif kind == Key.IN_PORT:
            # A port number has 16 bits, and the kernel always reports the others as matched.
            parts.append(f"in_port({_port(value, ports)})" if number_in(bits) & 0xFFFF else "")
        elif kind == Key.ETHERNET or any(bits):
            parts.append(_key(kind, value, bits))
    if Key.ETHERTYPE in masks and Key.ETHERTYPE not in values:
        parts.append("eth_type(0/0xffff)")
    return _join(parts)


def _join(parts: Iterable[str]) -> str:
    return ",".join(filter(None, parts))


def _port(data: bytes, ports: Mapping[int, str]) -> str:
    number = number_in(data)
    return ports.get(number, str(number))


def _key(kind: int, value: bytes, mask: bytes | None = None) -> str:
    """One attribute of a key. Without a mask, all its bits count."""
    if kind == Key.TUNNEL:
        return _tunnel(value, mask)
    mask = mask or b"\xff" * len(value)
    if kind == Key.MPLS:
        pairs = zip(struct.iter_unpack(">I", value), struct.iter_unpack(">I", mask))
        labels = (label_text(label, None if bits == 0xFFFFFFFF else bits) for (label,), (bits,) in pairs)
        return f"mpls({_join(labels)})"
    if kind not in _NAMES:
        return f"key{kind}({value.hex()}/{mask.hex()})"
    values = _LAYOUTS[kind].unpack(value)
    if slot.NW_FRAG in values:
        values[slot.NW_FRAG] = FRAGMENTS[values[slot.NW_FRAG]]
    return format_key(_NAMES[kind], values, _LAYOUTS[kind].unpack(mask)) or f"{_NAMES[kind]}()"


def _tunnel(value: bytes, mask: bytes | None) -> str:
    found = dict(attributes(value))
    if mask is None:
        matched = {kind: b"\xff" * len(data) for kind, data in found.items()}
        flags = "|".join(name for kind, name in _TUNNEL_FLAGS.items() if kind in found)
    else:
        matched = dict(attributes(mask))
        signs = {kind: "+" if kind in found else "-" for kind in matched}
        flags = "".join(signs[kind] + name for kind, name in _TUNNEL_FLAGS.items() if kind in matched)

    values = {at: int.from_bytes(found[kind]) for kind, at in _TUNNEL_FIELDS.items() if kind in found}
    masks = {at: int.from_bytes(matched.get(kind, b"")) for kind, at in _TUNNEL_FIELDS.items() if kind in found}
    parts = [format_key("tunnel", values, masks).removeprefix("tunnel(").removesuffix(")")]
    if Tunnel.TP_DST in found:
        parts.append(f"tp_dst={int.from_bytes(found[Tunnel.TP_DST])}")
    if options := "".join(_options(value, matched.get(Tunnel.GENEVE_OPTS, b""))):
        parts.append(f"geneve({options})")
    if flags:
        parts.append(f"flags({flags})")
    return f"tunnel({_join(parts)})"


def _options(tunnel: bytes, mask: bytes) -> Iterator[str]:
    for option_class, option_type, data in parse_tunnel(tunnel).options:
        end = 4 + len(data)
        yield option_text(option_class, option_type, data, int.from_bytes(mask[4:end]))
        mask = mask[end:]


def actions_text(actions: bytes, ports: Mapping[int, str]) -> str:
    """A list of actions. `ports` has the names of the vports."""
    return _join(_action(kind, data, ports) for kind, data in attributes(actions)) or "drop"


def _action(kind: int, data: bytes, ports: Mapping[int, str]) -> str:
    if kind in _PLAIN_ACTIONS:
        return _PLAIN_ACTIONS[kind]
    if kind in _NUMBERED_ACTIONS:
        return _NUMBERED_ACTIONS[kind].format(number_in(data))
    inside = dict(attributes(data))
    match kind:
        case Action.OUTPUT:
            return _port(data, ports)
        case Action.CLONE:
            return f"clone({actions_text(data, ports)})"
        case Action.CT:
            arguments = _join(_ct_arguments(inside))
            return f"ct({arguments})" if arguments else "ct"
        case Action.HASH:
            algorithm, basis = struct.unpack("=II", data)
            return f"hash({'sym_l4' if algorithm == uapi.HASH_ALG_SYM_L4 else 'l4'}({basis}))"
        case Action.USERSPACE:
            userdata = inside.get(uapi.USERSPACE_ATTR_USERDATA, b"").hex()
            return f"userspace(pid={number_in(inside[uapi.USERSPACE_ATTR_PID])},userdata({userdata}))"
        case Action.SAMPLE:
            share = number_in(inside[uapi.SAMPLE_ATTR_PROBABILITY]) / 0xFFFFFFFF
            return f"sample(sample={share:.1%},actions({actions_text(inside[uapi.SAMPLE_ATTR_ACTIONS], ports)}))"
        case Action.CHECK_PKT_LEN:
            size = int.from_bytes(inside[uapi.CHECK_PKT_LEN_ATTR_PKT_LEN], NATIVE)
            longer = actions_text(inside[uapi.CHECK_PKT_LEN_ATTR_IF_GREATER], ports)
            other = actions_text(inside[uapi.CHECK_PKT_LEN_ATTR_IF_LESS_EQUAL], ports)
            return f"check_pkt_len(size={size},gt({longer}),le({other}))"
    return _rewrite(kind, data)


def _rewrite(kind: int, data: bytes) -> str:
    """An action that changes the packet."""
    match kind:
        case Action.SET:
            ((key, value),) = attributes(data)
            return f"set({_key(key, value)})"
        case Action.SET_MASKED:
            ((key, value),) = attributes(data)
            half = len(value) // 2
            return f"set({_key(key, value[:half], value[half:])})"
        case Action.PUSH_VLAN:
            tag_type, tag = struct.unpack(">HH", data)
            tpid = "" if tag_type == ETH_VLAN else f"tpid={tag_type:#06x},"
            return f"push_vlan({tpid}vid={tag & 0xFFF},pcp={tag >> 13})"
        case Action.PUSH_MPLS | Action.ADD_MPLS:
            label, eth_type = struct.unpack_from(">IH", data)
            name = "push_mpls" if kind == Action.PUSH_MPLS else "add_mpls"
            return f"{name}({label_text(label)},eth_type={eth_type:#x})"
        case Action.POP_MPLS:
            return f"pop_mpls(eth_type={int.from_bytes(data):#x})"
        case Action.PUSH_ETH:
            return f"push_{_key(Key.ETHERNET, data)}"
    return f"action{kind}({data.hex()})"


def _ct_arguments(found: Mapping[int, bytes]) -> Iterator[str]:
    if CtAttr.FORCE_COMMIT in found:
        yield "force_commit"
    elif CtAttr.COMMIT in found:
        yield "commit"
    if zone := int.from_bytes(found.get(CtAttr.ZONE, b""), NATIVE):
        yield f"zone={zone}"
    if CtAttr.MARK in found:
        value, mask = struct.unpack("=II", found[CtAttr.MARK])
        yield f"mark={hexadecimal(value)}/{mask:#x}"
    if label := found.get(CtAttr.LABELS):
        value = int.from_bytes(label[:16], NATIVE)
        mask = int.from_bytes(label[16:], NATIVE)
        yield f"label={masked_hex(value, mask, (1 << 128) - 1)}"
    for kind, name in ((CtAttr.HELPER, "helper"), (CtAttr.TIMEOUT, "timeout")):
        if kind in found:
            yield f"{name}=" + found[kind].rstrip(b"\0").decode(errors="replace")
    if CtAttr.NAT in found:
        yield _nat(dict(attributes(found[CtAttr.NAT])))


def _nat(found: Mapping[int, bytes]) -> str:
    if NatAttr.SRC not in found and NatAttr.DST not in found:
        return "nat"
    addresses = [ip_address(found[kind]) for kind in (NatAttr.IP_MIN, NatAttr.IP_MAX) if kind in found]
    ports = [int.from_bytes(found[kind], NATIVE) for kind in (NatAttr.PROTO_MIN, NatAttr.PROTO_MAX) if kind in found]

    text = "src" if NatAttr.SRC in found else "dst"
    if addresses:
        text += "=" + "-".join(f"[{each}]" if each.version == 6 and ports else str(each) for each in addresses)
    if ports:
        text += ":" + "-".join(map(str, ports))
    flags = [name for kind, name in _NAT_FLAGS.items() if kind in found]
    return f"nat({_join([text, *flags])})"
