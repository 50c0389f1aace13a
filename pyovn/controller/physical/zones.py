"""Exchanges the neighbor advertisements on a transit router with the gateways of all other availability zones."""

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
    tunnels = [tunnel for ref in _REMOTE(db, "") if (tunnel := tunnel_to(db, ref, None))]
    copies: Actions = ()
    encoded_type = None
    for tunnel in tunnels:
        if tunnel.type != encoded_type:
            copies += _encap_without_outport(tunnel.type)
            encoded_type = tunnel.type
        copies += tunnel.out
    if copies:
        yield Rule(OFTable.FLOOD_REMOTE_CHASSIS, 100, Match.of({FLAGS: (0, FROM_TUNNEL)}), copies)


def _encap_without_outport(kind: str) -> Actions:
    """The actions that encode the datapath and the input port, but no output port, in the tunnel header."""
    if kind == "vxlan":
        return (move(bits(INPORT, 0, 12), bits("tun_id", 12, 12)), move(bits("metadata", 0, 12), bits("tun_id", 0, 12)))
    return (
        move(bits("metadata", 0, 24), bits("tun_id", 0, 24)),
        put("tun_metadata0", 0),
        move(bits(INPORT, 0, 15), bits("tun_metadata0", 16, 15)),
    )


def remote_zone_input_rules(db: Engine, tunnel: Tunnel) -> Iterator[Rule]:
    """Send neighbor advertisements from another zone through the ingress pipeline, as if the neighbor were local."""
    for ref in db.find(sb.Chassis, "name", tunnel.chassis):
        row = db.get(sb.Chassis, ref)
        if row is None or not _is_remote(row):
            continue
        # Only Geneve can show that the sender chose no output port. With VXLAN, run both the ingress pipeline and local
        # output.
        actions = (put(FLAGS, FROM_TUNNEL, FROM_TUNNEL), *decap(tunnel), resubmit(OFTable.INGRESS))
        no_outport: dict[str, Asked] = {}
        if tunnel.type == "geneve":
            no_outport["tun_metadata0"] = (0, 0xFFFF)
        else:
            actions = (*actions, resubmit(OFTable.LOCAL_OUTPUT))
        for advertisement in (
            {"eth_type": ARP, "arp_op": REPLY},
            {"eth_type": IPV6, "nw_proto": ICMPV6, "icmpv6_type": NEIGHBOR_ADVERTISEMENT, "icmpv6_code": 0},
        ):
            match = Match.of({"in_port": tunnel.ofport, **advertisement, **no_outport})
            yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 120, match, actions, cookie_of(ref))
