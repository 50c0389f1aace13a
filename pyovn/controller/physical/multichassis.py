"""Ports bound to several hosts, on a logical switch with a localnet port.

Packets of such a port are sent through tunnels instead of the physical network, whose switches would otherwise see its
address move back and forth. Tunnels have a smaller MTU, so the senders of packets that are too long get an ICMP error.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.host.interfaces import interface_of
from pyovn.controller.host.settings import encap_ips
from pyovn.controller.physical.ports import VIF, PortKeys, is_function, localnet_of, plug_of, port_keys
from pyovn.controller.physical.remote_ports import encap_number, remote_bindings
from pyovn.controller.physical.tunnels import TunnelPath, send_each, tunnel_to
from pyovn.controller.rule import Rule, bits, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, LogicalFlag, OFTable
from pyovn.logical.actions.fields import NOTE_KINDS
from pyovn.logical.actions.nested import NESTED_VERSION
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.action import Action, Actions, CheckPktLarger, Controller, ModField, Note, Pop, Push
from pyovn.openflow.actions.codec import encode_actions
from pyovn.openflow.fields import FIELDS, whole
from pyovn.query import Engine, query, some
from pyovn.schemas import sb, vswitch

FULL_TTL = ModField(FIELDS["nw_ttl"], 255, 0xFF, word="mod_nw_ttl")
TOO_LARGE = bits("reg9", 1, 1)
"""The register bit that marks packets that are too long. The logical pipelines use the same bit."""
OVERHEAD = {"geneve": 38, "vxlan": 30}
"""The bytes that a tunnel adds to a frame, without the outer IP header."""
ETHERNET = 18
"""The bytes of the Ethernet header and FCS."""


class Family(NamedTuple):
    """How an IP version reports that a packet is too long."""

    eth_type: int
    source: str
    destination: str
    error: Actions
    note: str
    """The name of the ICMP error's MTU field. `size` is the field's size in bytes."""
    size: int


FAMILIES = (
    Family(0x0800, "ip_src", "ip_dst", (put("icmp_type", 3), put("icmp_code", 4)), "icmp4.frag_mtu", 2),
    Family(0x86DD, "ipv6_src", "ipv6_dst", (put("icmpv6_type", 2), put("icmpv6_code", 0)), "icmp6.frag_mtu", 4),
)


def _is_on_several(row: sb.PortBinding) -> bool:
    return bool(row.additional_chassis)


ON_SEVERAL = some(sb.PortBinding, _is_on_several)
"""Ports that are bound to several hosts."""


def multichassis_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of a multi-chassis port that is plugged in on this host."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    if row is None or keys is None or plug_of(db, ref) is None or localnet_of(db, row.datapath) is None:
        return

    ips = encap_ips(db)
    number = encap_number(db, ref)
    ip = ips[number] if ips else None
    kinds = set()
    for other in db.find(sb.PortBinding, "datapath", row.datapath):
        target = port_keys(db, other)
        tunnels = tunnels_instead_of_localnet(db, other, ip)
        if target is not None and tunnels:
            actions = send_each(tunnels, target.datapath, target.port)
            yield Rule(OFTable.REMOTE_OUTPUT, 110, target.match(OUTPORT, **{INPORT: keys.port}), actions, target.cookie)
            kinds |= {tunnel.type for tunnel in tunnels}

    mtu = mtu_of(db, row.logical_port)
    if kinds and mtu:
        overhead = max(OVERHEAD[kind] for kind in kinds) + _outer_header_size(ip)
        yield from _mtu_rules(keys, mtu - overhead)


def _outer_header_size(ip: str | None) -> int:
    return 40 if ip and ":" in ip else 20


@query
def tunnels_instead_of_localnet(db: Engine, ref: str, local_ip: str | None) -> tuple[TunnelPath, ...]:
    """The tunnels to the hosts of a port that could also be reached over the physical network."""
    row = db.get(sb.PortBinding, ref)
    if row is None or row.type != VIF or row.additional_chassis or is_function(row) or plug_of(db, ref) is not None:
        return ()
    tunnels = (tunnel_to(db, binding.chassis, binding.encap, local_ip) for binding in remote_bindings(db, ref))
    return tuple(tunnel for tunnel in tunnels if tunnel)


@query
def mtu_of(db: Engine, logical_port: str) -> int:
    """The MTU of the port's interface here; 0 while it is unknown."""
    ref = interface_of(db, logical_port)
    row = db.get(vswitch.Interface, ref) if ref else None
    return (row.mtu or 0) if row else 0


def _mtu_rules(keys: PortKeys, longest: int) -> Iterator[Rule]:
    """The flows that answer packets longer than `longest`, from or to the port, with an ICMP error."""
    for family in FAMILIES:
        send_error = (_icmp_error(family, longest - ETHERNET),)
        for register in (INPORT, OUTPORT):
            match = keys.match(register, eth_type=family.eth_type)
            check_length = (CheckPktLarger(longest, TOO_LARGE), resubmit(OFTable.OUTPUT_LARGE_PACKET_PROCESS))
            yield Rule(OFTable.OUTPUT_LARGE_PACKET_DETECT, 100, match, check_length, keys.cookie)
            too_large = match.with_fields({"reg9": (2, 2)})
            yield Rule(OFTable.OUTPUT_LARGE_PACKET_PROCESS, 100, too_large, send_error, keys.cookie)


def _icmp_error(family: Family, mtu: int) -> Action:
    """The action that makes ovn-controller send an ICMP error with the usable MTU back to the sender."""
    loopback = int(LogicalFlag.ALLOW_LOOPBACK)
    mtu_note = Note(b"ovn\0" + NOTE_KINDS[family.note].to_bytes(2, "big") + bytes(2) + mtu.to_bytes(family.size, "big"))
    swaps = (
        *_swap(INPORT, OUTPORT),
        *_swap("eth_dst", "eth_src"),
        *_swap(family.destination, family.source),
    )
    answer: Actions = (
        put("reg9", 0, 2),
        put(FLAGS, loopback, loopback),
        *swaps,
        FULL_TTL,
        *family.error,
        mtu_note,
        resubmit(OFTable.INGRESS),
    )
    userdata = Opcode.ICMP.to_bytes(4, "big") + bytes(4) + encode_actions(answer, NESTED_VERSION)
    return Controller(userdata=userdata, pause=True)


def _swap(one: str, other: str) -> tuple[Action, ...]:
    return (Push(whole(one)), Push(whole(other)), Pop(whole(one)), Pop(whole(other)))
