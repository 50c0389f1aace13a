"""Encodes and decodes the logical ports of a packet in a tunnel (ovn-architecture(7), Tunnel Encapsulations)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.host.interfaces import EVERYBODY, TUNNELS_TO, VTEP, Tunnel
from pyovn.controller.host.settings import encap_ips
from pyovn.controller.network import shares_tunnels
from pyovn.controller.rule import Rule, bits, move, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, TUNNEL_PORT, LogicalFlag, OFTable
from pyovn.logical.hosts import TUNNEL_TYPES
from pyovn.openflow.action import Action, Actions, Output
from pyovn.openflow.match import Asked, Match
from pyovn.query import Engine, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, EncapOptions

ICMP = 1
ICMPV6 = 58
FIRST_GROUP = 0x8000
"""The bit of an output port's key that marks a multicast group."""
VXLAN_GROUP = 0x800000
"""The bit that marks a multicast group in a VXLAN key."""


def arrival_rules(_: Engine, tunnel: Tunnel) -> Iterator[Rule]:
    """The flows for packets from a tunnel, which skip the ingress pipeline."""
    deliver = (*decap(tunnel), resubmit(OFTable.LOCAL_OUTPUT))
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 100, Match.of({"in_port": tunnel.ofport}), deliver)
    if tunnel.type != "geneve":
        to_group: dict[str, Asked] = {"in_port": tunnel.ofport, "tun_id": (VXLAN_GROUP, VXLAN_GROUP)}
        yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 105, Match.of(to_group), _decap_vxlan_multicast())
    if tunnel.type == VTEP:
        return
    # Send ICMP "packet too big" errors from a tunnel through the ingress pipeline too, so that they reach the original
    # sender.
    to_ingress = (put(FLAGS, LogicalFlag.FROM_TUNNEL, LogicalFlag.FROM_TUNNEL), resubmit(OFTable.CT_ZONE_LOOKUP))
    too_big4 = {"in_port": tunnel.ofport, "eth_type": 0x0800, "nw_proto": ICMP, "icmp_type": 3, "icmp_code": 4}
    too_big6 = {"in_port": tunnel.ofport, "eth_type": 0x86DD, "nw_proto": ICMPV6, "icmpv6_type": 2, "icmpv6_code": 0}
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, Match.of(too_big4), (*deliver, *to_ingress))
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, Match.of(too_big6), (*deliver, *to_ingress))


def decap(tunnel: Tunnel) -> Actions:
    """The actions that load the datapath and ports from the tunnel header into the logical registers."""
    return _decap_geneve(tunnel) if tunnel.type == "geneve" else _decap_vxlan()


def _decap_geneve(tunnel: Tunnel) -> Actions:
    """Decode a Geneve header: the VNI holds the datapath's key, and the option holds the input and output ports."""
    return (
        move(bits("tun_id", 0, 24), bits("metadata", 0, 24)),
        move(bits("tun_metadata0", 16, 15), bits(INPORT, 0, 15)),
        move(bits("tun_metadata0", 0, 16), bits(OUTPORT, 0, 16)),
        put(TUNNEL_PORT, tunnel.ofport << 16, 0xFFFF0000),
    )


def _decap_vxlan() -> Actions:
    """Decode a VXLAN header: the VNI holds twelve bits of datapath key and twelve bits of output port."""
    return (move(bits("tun_id", 12, 12), bits(OUTPORT, 0, 12)), move(bits("tun_id", 0, 12), bits("metadata", 0, 12)))


def _decap_vxlan_multicast() -> Actions:
    """Decode a VXLAN VNI whose highest bit is set, which marks the output port as a multicast group."""
    return (
        put(OUTPORT, FIRST_GROUP, FIRST_GROUP),
        move(bits("tun_id", 12, 11), bits(OUTPORT, 0, 11)),
        move(bits("tun_id", 0, 12), bits("metadata", 0, 12)),
        resubmit(OFTable.LOCAL_OUTPUT),
    )


class TunnelPath(NamedTuple):
    """A tunnel port to send through.

    A flow-based tunnel also needs `addresses`, the source and destination of the outer header.
    """

    type: str
    ofport: int
    addresses: tuple[str, str] | None = None

    @property
    def out(self) -> Actions:
        """The actions that send a packet through the tunnel, after `encap` has encoded its ports."""
        if self.addresses is None:
            return (Output(self.ofport),)
        loads = []
        for end, text in zip(("src", "dst"), self.addresses):
            if address := ip_number(text):
                version, number = address
                field = f"tun_{end}" if version == 4 else f"tun_ipv6_{end}"
                loads.append(put(field, number))
        return (*loads, Output(self.ofport))


def send(tunnels: Iterable[TunnelPath], datapath_key: int, outport_key: int) -> Actions:
    """Send a copy through each tunnel, encoded for the other side's `arrival_rules`."""
    actions: list[Action] = []
    for kind in (*TUNNEL_TYPES, VTEP):
        chosen = sorted(tunnel for tunnel in tunnels if tunnel.type == kind)
        if chosen:
            actions += encap(kind, datapath_key, outport_key)
        for tunnel in chosen:
            actions += tunnel.out
    return tuple(actions)


def send_each(tunnels: Iterable[TunnelPath], datapath_key: int, outport_key: int) -> Actions:
    """Like `send`, but in the given order, and with the header encoded again for each tunnel."""
    actions: list[Action] = []
    for tunnel in tunnels:
        actions += encap(tunnel.type, datapath_key, outport_key)
        actions += tunnel.out
    return tuple(actions)


def encap(kind: str, datapath_key: int, outport_key: int) -> Actions:
    """The actions that encode the datapath and logical ports in the header of a tunnel of type `kind`."""
    if kind == VTEP:
        return (put("tun_id", datapath_key, 0xFFFFFF),)
    if kind == "vxlan":
        if outport_key & FIRST_GROUP:
            port_bits = VXLAN_GROUP | (outport_key & 0x7FF) << 12
        else:
            port_bits = outport_key << 12
        return (put("tun_id", datapath_key | port_bits, 0xFFFFFF),)
    return (
        put("tun_id", datapath_key, 0xFFFFFF),
        put("tun_metadata0", outport_key),
        move(bits(INPORT, 0, 15), bits("tun_metadata0", 16, 15)),
    )


@query
def tunnel_to(db: Engine, chassis: str, encap: str | None, local_ip: str | None = None) -> TunnelPath | None:
    """The tunnel to a chassis, or None.

    Among several tunnels, prefer the one to the remote address of `encap` (without `encap`, the chassis' default
    address), then the one from `local_ip`.
    """
    row = db.get(sb.Chassis, chassis)
    endpoint = db.get(sb.Encap, encap) if encap else None
    if row is None:
        return None
    if shares_tunnels(db):
        return _flow_based_tunnel(db, row, endpoint, local_ip)
    tunnels = TUNNELS_TO(db, row.name)
    if not tunnels:
        return None

    if endpoint is None and len(tunnels) > 1:
        endpoint = _default_encap(db, row)
    candidates = [tunnel for tunnel in tunnels if endpoint and tunnel.remote_ip == endpoint.ip]
    best = max(candidates or tunnels, key=lambda tunnel: tunnel.local_ip == local_ip)
    return TunnelPath(best.type, best.ofport)


def _default_encap(db: Engine, chassis: sb.Chassis) -> sb.Encap | None:
    for ref in chassis.encaps:
        row = db.get(sb.Encap, ref)
        if row and EncapOptions.is_default(row.options):
            return row
    return None


def _flow_based_tunnel(
    db: Engine, row: sb.Chassis, endpoint: sb.Encap | None, local_ip: str | None
) -> TunnelPath | None:
    """The flow-based tunnel of the best common type.

    It leads to the endpoint `endpoint`, or else to the chassis' default endpoint.
    """
    encaps = [encap for encap in (db.get(sb.Encap, ref) for ref in row.encaps) if encap]
    for kind in TUNNEL_TYPES:
        candidates = [encap for encap in encaps if encap.type == kind]
        shared = next((tunnel for tunnel in TUNNELS_TO(db, EVERYBODY) if tunnel.type == kind), None)
        if candidates and shared and encap_ips(db):
            preferred = next((encap for encap in candidates if EncapOptions.is_default(encap.options)), candidates[0])
            remote = endpoint if endpoint and endpoint.type == kind else preferred
            path_type = VTEP if ChassisConfig.is_vtep(row.other_config) else kind
            return TunnelPath(path_type, shared.ofport, (local_ip or encap_ips(db)[0], remote.ip))
    return None
