"""Gateways of other availability zones: neighbor advertisements on a transit router are sent to all of them and
accepted from each.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.host.interfaces import Tunnel
from pyovn.controller.physical.tunnels import decap, tunnel_to
from pyovn.controller.rule import Rule, bits, cookie_of, move, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, LogicalFlag, OFTable
from pyovn.openflow.action import Actions
from pyovn.openflow.match import Asked, Match
from pyovn.query import Engine, index, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig

FROM_TUNNEL = int(LogicalFlag.FROM_TUNNEL)
ARP = 0x0806
REPLY = 2
IPV6 = 0x86DD
ICMPV6 = 58
NEIGHBOR_ADVERTISEMENT = 136


def _is_remote(row: sb.Chassis) -> bool:
    return ChassisConfig.is_remote(row.other_config)


def _remote(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    yield "", ref


_REMOTE = index((some(sb.Chassis, _is_remote), _remote))
"""The chassis of other availability zones."""


def remote_zone_output_rules(db: Engine, _: str) -> Iterator[Rule]:
    """Tunnel a copy to each gateway of another availability zone, unless the packet came from a tunnel."""
    ways = [way for ref in _REMOTE(db, "") if (way := tunnel_to(db, ref, None))]
    copies: Actions = ()
    for before, way in zip((None, *ways), ways):
        copies += (*(() if before and before.type == way.type else _written(way.type)), *way.out)
    if copies:
        yield Rule(OFTable.FLOOD_REMOTE_CHASSIS, 100, Match.of({FLAGS: (0, FROM_TUNNEL)}), copies)


def _written(kind: str) -> Actions:
    """The actions that encode the datapath and the input port, but no output port, in the tunnel header."""
    if kind == "vxlan":
        return (move(bits(INPORT, 0, 12), bits("tun_id", 12, 12)), move(bits("metadata", 0, 12), bits("tun_id", 0, 12)))
    return (
        move(bits("metadata", 0, 24), bits("tun_id", 0, 24)),
        put("tun_metadata0", 0),
        move(bits(INPORT, 0, 15), bits("tun_metadata0", 16, 15)),
    )


def remote_zone_input_rules(db: Engine, tunnel: Tunnel) -> Iterator[Rule]:
    """Neighbor advertisements from another availability zone enter the ingress pipeline, as if the neighbor
    were local.
    """
    for ref in db.find(sb.Chassis, "name", tunnel.chassis):
        row = db.get(sb.Chassis, ref)
        if row is None or not _is_remote(row):
            continue
        # Only Geneve can show that the sender chose no output port. With VXLAN, run both the ingress pipeline and local
        # output.
        chosen: dict[str, Asked] = {"tun_metadata0": (0, 0xFFFF)} if tunnel.type == "geneve" else {}
        also = () if tunnel.type == "geneve" else (resubmit(OFTable.LOCAL_OUTPUT),)
        entering = (put(FLAGS, FROM_TUNNEL, FROM_TUNNEL), *decap(tunnel), resubmit(OFTable.INGRESS), *also)
        for advertisement in (
            {"eth_type": ARP, "arp_op": REPLY},
            {"eth_type": IPV6, "nw_proto": ICMPV6, "icmpv6_type": NEIGHBOR_ADVERTISEMENT, "icmpv6_code": 0},
        ):
            match = Match.of({"in_port": tunnel.ofport, **advertisement, **chosen})
            yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, match, entering, cookie_of(ref))
