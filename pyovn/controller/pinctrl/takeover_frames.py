"""Tells the physical network that a hot standby has taken over, before the query engine has followed that.

A router's MAC address moves with it, so one frame for each is enough to turn the physical switches. These frames are
prepared beforehand. `garp.py` later announces all addresses.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.duties import network_of
from pyovn.controller.binding.hot_standby import condition_of, roles_of
from pyovn.controller.binding.standby_bits import Role, served_among
from pyovn.controller.physical.chassis_mac import hides_router_mac
from pyovn.controller.physical.ports import PATCH, localnet_of, plug_of
from pyovn.controller.pinctrl.garp import Garp, announcement_frame, is_disabled, nat_addresses
from pyovn.controller.ref_chassis import ref_chassis
from pyovn.openflow.action import Actions, Output
from pyovn.openflow.message import PacketOut
from pyovn.openflow.ports import CONTROLLER
from pyovn.query import Engine, each, some
from pyovn.schemas import sb


class _Prepared(NamedTuple):
    roles: tuple[Role, ...]
    frame: bytes
    actions: Actions


def _follows_bits(db: Engine, ref: str) -> bool:
    """A new member of a group takes nothing over before it has the group's `ref_chassis`."""
    port = db.get(sb.PortBinding, ref)
    if port is None or condition_of(db, ref) is None:
        return False
    return ref_chassis(db, port.ha_chassis_group or "") is not None


def _prepared(db: Engine, ref: str) -> Iterator[_Prepared]:
    row = db.get(sb.PortBinding, ref)
    localnet = localnet_of(db, row.datapath) if row else None
    if row is None or localnet is None:
        return
    plug = plug_of(db, localnet)
    if plug is None or is_disabled(db, row):
        return
    if hides_router_mac(db, ref, network_of(db, localnet)):
        # The physical switches must not learn the router's address, because no later frame would correct them.
        return
    macs = set()
    for gateway_port, addresses in nat_addresses(db, row):
        if addresses.mac in macs or not _follows_bits(db, gateway_port):
            continue
        macs.add(addresses.mac)
        frame = announcement_frame(Garp(0, 0, addresses.mac, next(iter(addresses.ipv4), None)))
        yield _Prepared(roles_of(db, gateway_port), frame, (*plug.tagging, Output(plug.ofport)))


PREPARED = each((some(sb.PortBinding, lambda row: row.type == PATCH and bool(row.nat_addresses)), _prepared))


class TakeoverFrames:
    def __init__(self, db: Engine) -> None:
        self._db = db
        self._frames: dict[tuple[Role, ...], dict[_Prepared, None]] = {}
        self._standing_by: set[tuple[Role, ...]] = set()

    def prepare(self) -> None:
        """Follow the ports. Those that have come here by now are left to `garp.py`."""
        gained, lost = self._db.take(PREPARED)
        for prepared in lost:
            del self._frames[prepared.roles][prepared]
            if not self._frames[prepared.roles]:
                del self._frames[prepared.roles]
        for prepared in gained:
            self._frames.setdefault(prepared.roles, {})[prepared] = None
        self._standing_by = self._frames.keys() - served_among(self._db, self._frames)

    def take(self) -> Iterator[PacketOut]:
        """The frames of the routers that the switch has taken over since `prepare`."""
        for roles in sorted(served_among(self._db, self._standing_by)):
            self._standing_by.remove(roles)
            for prepared in self._frames[roles]:
                yield PacketOut(prepared.frame, prepared.actions, CONTROLLER)
