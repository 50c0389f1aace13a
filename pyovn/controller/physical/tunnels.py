"""Tunnel encapsulation: how the logical ports of a packet are encoded and decoded (ovn-architecture(7), Tunnel
Encapsulations).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.host.interfaces import EVERYBODY, TUNNELS_TO, VTEP, Tunnel
from pyovn.controller.host.settings import encap_ips, shares_tunnels
from pyovn.controller.rule import Rule, bits, move, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, TUNNEL_PORT, LogicalFlag, OFTable
from pyovn.logical.hosts import TUNNEL_TYPES
from pyovn.openflow.action import Actions, Output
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
    read = (*decap(tunnel), resubmit(OFTable.LOCAL_OUTPUT))
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 100, Match.of({"in_port": tunnel.ofport}), read)
    if tunnel.type != "geneve":
        to_group: dict[str, Asked] = {"in_port": tunnel.ofport, "tun_id": (VXLAN_GROUP, VXLAN_GROUP)}
        yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 105, Match.of(to_group), _group_from_key())
    if tunnel.type == VTEP:
        return
    # Send ICMP "packet too big" errors from a tunnel through the ingress pipeline too, so that they reach the original
    # sender.
    again = (put(FLAGS, LogicalFlag.FROM_TUNNEL, LogicalFlag.FROM_TUNNEL), resubmit(OFTable.CT_ZONE_LOOKUP))
    too_big4 = {"in_port": tunnel.ofport, "eth_type": 0x0800, "nw_proto": ICMP, "icmp_type": 3, "icmp_code": 4}
    too_big6 = {"in_port": tunnel.ofport, "eth_type": 0x86DD, "nw_proto": ICMPV6, "icmpv6_type": 2, "icmpv6_code": 0}
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, Match.of(too_big4), (*read, *again))
    yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, Match.of(too_big6), (*read, *again))


def decap(tunnel: Tunnel) -> Actions:
    """The actions that load the datapath and ports from the tunnel header into the logical registers."""
    return _from_option(tunnel) if tunnel.type == "geneve" else _from_key()


def _from_option(tunnel: Tunnel) -> Actions:
    """Decode a Geneve header: the VNI holds the datapath's key, and the option holds the input and output ports."""
    return (
        move(bits("tun_id", 0, 24), bits("metadata", 0, 24)),
        move(bits("tun_metadata0", 16, 15), bits(INPORT, 0, 15)),
        move(bits("tun_metadata0", 0, 16), bits(OUTPORT, 0, 16)),
        put(TUNNEL_PORT, tunnel.ofport << 16, 0xFFFF0000),
    )


def _from_key() -> Actions:
    """Decode a VXLAN header: the VNI holds twelve bits of datapath key and twelve bits of output port."""
    return (move(bits("tun_id", 12, 12), bits(OUTPORT, 0, 12)), move(bits("tun_id", 0, 12), bits("metadata", 0, 12)))


def _group_from_key() -> Actions:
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
        ends = zip(("src", "dst"), map(ip_number, self.addresses))
        addresses = (
            put(f"tun_{end}" if number[0] == 4 else f"tun_ipv6_{end}", number[1]) for end, number in ends if number
        )
        return (*addresses, Output(self.ofport))


def send(ways: Iterable[TunnelPath], datapath_key: int, outport_key: int) -> Actions:
    """Send a copy through each tunnel, encoded for the other side's `arrival_rules`."""
    sent: Actions = ()
    for kind in (*TUNNEL_TYPES, VTEP):
        chosen = sorted(way for way in ways if way.type == kind)
        if chosen:
            sent += (*encap(kind, datapath_key, outport_key), *(action for way in chosen for action in way.out))
    return sent


def encap(kind: str, datapath_key: int, outport_key: int) -> Actions:
    """The actions that encode the datapath and logical ports in the header of a tunnel of type `kind`."""
    if kind == VTEP:
        return (put("tun_id", datapath_key, 0xFFFFFF),)
    if kind == "vxlan":
        group = VXLAN_GROUP | (outport_key & 0x7FF) << 12
        return (put("tun_id", datapath_key | (group if outport_key & FIRST_GROUP else outport_key << 12), 0xFFFFFF),)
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
    wanted = db.get(sb.Encap, encap) if encap else None
    if row and shares_tunnels(db):
        return _shared_way(db, row, wanted, local_ip)
    tunnels = TUNNELS_TO(db, row.name) if row else ()
    if row is None or not tunnels:
        return None
    if wanted is None and len(tunnels) > 1:
        wanted = next(
            (
                candidate
                for ref in row.encaps
                if (candidate := db.get(sb.Encap, ref)) and EncapOptions.is_default(candidate.options)
            ),
            None,
        )
    best = max(
        tunnels, key=lambda tunnel: (wanted is not None and tunnel.remote_ip == wanted.ip, tunnel.local_ip == local_ip)
    )
    return TunnelPath(best.type, best.ofport)


def _shared_way(db: Engine, row: sb.Chassis, wanted: sb.Encap | None, local_ip: str | None) -> TunnelPath | None:
    """The flow-based tunnel of the best common type.

    It leads to the endpoint `wanted`, or else to the chassis' default endpoint.
    """
    encaps = [encap for encap in (db.get(sb.Encap, ref) for ref in row.encaps) if encap]
    for kind in TUNNEL_TYPES:
        theirs = [encap for encap in encaps if encap.type == kind]
        shared = next((tunnel for tunnel in TUNNELS_TO(db, EVERYBODY) if tunnel.type == kind), None)
        if theirs and shared and encap_ips(db):
            preferred = next((encap for encap in theirs if EncapOptions.is_default(encap.options)), theirs[0])
            remote = wanted if wanted and wanted.type == kind else preferred
            known = VTEP if ChassisConfig.is_vtep(row.other_config) else kind
            return TunnelPath(known, shared.ofport, (local_ip or encap_ips(db)[0], remote.ip))
    return None
