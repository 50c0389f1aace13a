"""Frames between the ovn-controllers of two gateways.

They cross the existing tunnels with the key 0. No logical datapath has that key, so guests cannot send one.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.duties import PARTNERS
from pyovn.controller.host.interfaces import TUNNELS_TO
from pyovn.controller.physical.tunnels import tunnel_to
from pyovn.controller.pinctrl.request import Request
from pyovn.controller.rule import Rule, put
from pyovn.controller.tables import OFTable
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.action import Controller, Output
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketOut
from pyovn.openflow.ports import CONTROLLER
from pyovn.query import Engine, index
from pyovn.schemas import sb

PRIORITY = 200


def _ofports(db: Engine, chassis: str) -> Iterator[tuple[int, str]]:
    row = db.get(sb.Chassis, chassis)
    if row is None:
        return
    for tunnel in TUNNELS_TO(db, row.name):
        yield tunnel.ofport, chassis


_BY_OFPORT = index((PARTNERS, _ofports))


def arrival_rules(db: Engine, chassis: str, ethertype: int, opcode: Opcode) -> Iterator[Rule]:
    """The flows that pass a partner's frames of one type to ovn-controller."""
    to_controller = Controller(userdata=opcode.to_bytes(4, "big") + bytes(4))
    for ofport, _ in _ofports(db, chassis):
        match = Match.of({"in_port": ofport, "tun_id": 0, "eth_type": ethertype})
        yield Rule(OFTable.PHYSICAL_TO_LOGICAL, PRIORITY, match, (to_controller,))


def sender_of(db: Engine, request: Request) -> str | None:
    """The partner from whose tunnel a frame has come."""
    return next(iter(_BY_OFPORT(db, request.read(FIELDS["in_port"]))), None)


def send_to(db: Engine, chassis: str, frame: bytes) -> PacketOut | None:
    """None if there is no tunnel to the partner."""
    tunnel = tunnel_to(db, chassis, None)
    if tunnel is None:
        return None
    return PacketOut(frame, (put("tun_id", 0), Output(tunnel.ofport)), CONTROLLER)
