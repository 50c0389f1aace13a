"""Multicast snooping (RFC 4541): learns which ports of this chassis want which groups, and writes it to the southbound
database. Reports are forwarded to multicast routers, queries are flooded. A logical switch configured as querier sends
queries.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from msgspec import Struct, field

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.pinctrl.learning import port_by_key
from pyovn.controller.pinctrl.membership import Member, Query, query4, query6, read
from pyovn.controller.pinctrl.request import INPORT, METADATA, Request, leave
from pyovn.controller.rule import put, resubmit
from pyovn.controller.tables import FLAGS, LogicalFlag, OFTable
from pyovn.core.machine import NEVER
from pyovn.openflow.message import PacketOut
from pyovn.openflow.ports import CONTROLLER
from pyovn.ovsdb.operation import Delete, Insert, Operation, Update, by_uuid
from pyovn.packet.address import parse_mac
from pyovn.query import Engine, each
from pyovn.schemas import sb

FLOOD, ROUTERS, FLOOD_L2 = 32768, 32770, 32772
"""The tunnel keys of three multicast groups of every logical switch: all ports, the multicast routers, and all ports
except routers.
"""
ROUTER_IDLE_S = 180.0
"""Seconds after its last query for which a port is treated as leading to a multicast router."""
ROUTERS_ADDRESS = "mrouters"
"""The `address` of the IGMP_Group row that lists the ports of multicast routers."""


class Snooped(NamedTuple):
    """A logical switch with multicast snooping, and its settings."""

    row: str
    datapath: str
    key: int
    limit: int
    idle_s: float
    sequence: int


class Querier(NamedTuple):
    """A querier's settings: source addresses and interval."""

    key: int
    mac: int
    src4: int | None
    src6: int | None
    interval_s: float
    response_s: int


def _local(db: Engine, ref: str) -> tuple[sb.IPMulticast, int] | None:
    row = db.get(sb.IPMulticast, ref)
    if row is None or not row.enabled or not is_local(db, row.datapath):
        return None
    key = datapath_key(db, row.datapath)
    return None if key is None else (row, key)


def _positive(number: int | None, default: int) -> int:
    return number if number is not None and number > 0 else default


def _snooped(db: Engine, ref: str) -> Iterator[Snooped]:
    found = _local(db, ref)
    if found is not None:
        row, key = found
        yield Snooped(
            ref, row.datapath, key, _positive(row.table_size, 2048), float(_positive(row.idle_timeout, 300)), row.seq_no
        )


def _asking(db: Engine, ref: str) -> Iterator[Querier]:
    found = _local(db, ref)
    if found is None or not found[0].querier:
        return
    row, key = found
    mac = parse_mac(row.eth_src)
    src4 = ip_number(row.ip4_src)
    src6 = ip_number(row.ip6_src)
    if mac is not None:
        interval = _positive(row.query_interval, max(1, _positive(row.idle_timeout, 300) // 2))
        four = src4[1] if src4 and src4[0] == 4 else None
        six = src6[1] if src6 and src6[0] == 6 else None
        yield Querier(key, mac, four, six, float(interval), _positive(row.query_max_resp, 1))


def _own_group(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    row = db.get(sb.IGMPGroup, ref)
    if row is not None and row.chassis == chassis_ref(db):
        yield ref, tuple(row.ports)


OWN_GROUPS = each((sb.IGMPGroup, _own_group))
"""This chassis' IGMP_Group rows with their ports. They are rewritten if another client deletes a row, the chassis or a
port binding.
"""
SNOOPED = each((sb.IPMulticast, _snooped))
ASKING = each((sb.IPMulticast, _asking))


class GroupMembers(Struct):
    """The member ports, each with the time at which it expires."""

    protocol: str = ""
    ports: dict[int, float] = field(default_factory=dict)


class Table(Struct):
    """The multicast groups of a logical switch, most recently reported last.

    The multicast routers' ports form the group `ROUTERS_ADDRESS`.
    """

    of: Snooped
    groups: dict[str, GroupMembers] = field(default_factory=dict)
    routers: GroupMembers = field(default_factory=GroupMembers)


class Snooper(Struct, eq=False):
    """Keeps the snooping tables of all local logical switches, and acts as their querier."""

    db: Engine
    tables: dict[int, Table] = field(default_factory=dict)
    """The snooping tables, keyed by the logical switch's tunnel key."""
    asking: dict[Querier, float] = field(default_factory=dict)
    """The time of each querier's next query."""
    changed: bool = True
    _forwarded: list[PacketOut] = field(default_factory=list)

    def receive(self, request: Request, now: float) -> bool:
        """Process an IGMP or MLD packet.

        Returns False if it is no valid query, report or leave, or if its logical switch has no snooping.
        """
        table = self.tables.get(request.read(METADATA))
        members = read(request.frame)
        if table is None or members is None:
            return False
        port = request.read(INPORT)
        if isinstance(members, Query):
            self.changed |= port not in table.routers.ports
            table.routers.ports[port] = now + ROUTER_IDLE_S
            self._forward(request, FLOOD_L2)
            return True
        for member in members:
            self._note(table, port, member, now)
        self._forward(request, ROUTERS)
        return True

    def _note(self, table: Table, port: int, member: Member, now: float) -> None:
        name = str(IPv4Address(member.group) if member.version == 4 else IPv6Address(member.group))
        group = table.groups.pop(name, None)
        if group is None:
            if not member.joins or len(table.groups) >= table.of.limit:
                return
            group = GroupMembers()
        table.groups[name] = group
        self.changed |= (port in group.ports) is not member.joins or group.protocol != member.protocol
        if member.joins:
            group.protocol = member.protocol
            group.ports[port] = now + table.of.idle_s
        else:
            group.ports.pop(port, None)

    def _forward(self, request: Request, group: int) -> None:
        flag = int(LogicalFlag.SNOOPED)
        place = (put("metadata", request.read(METADATA)), put("reg14", request.read(INPORT)), put("reg15", group))
        actions = (*place, put(FLAGS, flag, flag), resubmit(OFTable.OUTPUT_LARGE_PACKET_DETECT))
        self._forwarded.append(PacketOut(request.frame, actions, CONTROLLER))

    def tick(self, now: float) -> Iterator[PacketOut]:
        """Remove expired members, and yield the forwarded packets and the queries that are due."""
        self._follow(now)
        yield from self._forwarded
        self._forwarded.clear()
        for table in self.tables.values():
            for group in (*table.groups.values(), table.routers):
                for port in [port for port, until in group.ports.items() if until <= now]:
                    del group.ports[port]
                    self.changed = True
        for of, at in self.asking.items():
            if at <= now:
                self.asking[of] = now + of.interval_s
                yield from _queries(of)

    def _follow(self, now: float) -> None:
        gained, lost = self.db.take(SNOOPED)
        kept = {of.key: of for of in gained}
        for gone in lost:
            old = self.tables.get(gone.key)
            if (
                old is not None
                and old.of == gone
                and (gone.key not in kept or kept[gone.key].sequence != gone.sequence)
            ):
                del self.tables[gone.key]
        for of in gained:
            self.tables.setdefault(of.key, Table(of)).of = of
        self.changed |= bool(gained or lost)
        asked, silent = self.db.take(ASKING)
        for quiet in silent:
            self.asking.pop(quiet, None)
        self.asking.update(dict.fromkeys(asked, now))

    def due(self) -> float:
        """When a member expires or a query is due."""
        if self._forwarded:
            return 0.0
        groups = (group for table in self.tables.values() for group in (*table.groups.values(), table.routers))
        return min(
            (*(until for group in groups for until in group.ports.values()), *self.asking.values()), default=NEVER
        )

    def operations(self) -> Iterator[Operation]:
        """The operations that make this chassis' IGMP_Group rows match the snooping tables."""
        ours = chassis_ref(self.db)
        self.changed |= bool(self.db.take(OWN_GROUPS).lost)
        if not self.changed or ours is None:
            return
        self.changed = False
        wanted = dict(self._wanted())
        for ref in self.db.find(sb.IGMPGroup, "chassis", ours):
            row = self.db.get(sb.IGMPGroup, ref)
            columns = wanted.pop((row.datapath or "", row.address), None) if row is not None else None
            if row is not None and columns is None:
                yield Delete(sb.IGMPGroup, by_uuid(ref))
            elif (
                row is not None
                and columns is not None
                and any(getattr(row, name) != value for name, value in columns.items())
            ):
                yield Update(sb.IGMPGroup, by_uuid(ref), columns)
        for (datapath, address), columns in wanted.items():
            place = {
                "datapath": datapath,
                "address": address,
                "chassis": ours,
                "chassis_name": chassis_name(self.db) or "",
            }
            yield Insert(sb.IGMPGroup, {**place, **columns})

    def repeat(self) -> None:
        """Make the next call of `operations` check all rows, after a lost transaction."""
        self.changed = True

    def _wanted(self) -> Iterator[tuple[tuple[str, str], dict[str, object]]]:
        for table in self.tables.values():
            for name, group in [*table.groups.items(), (ROUTERS_ADDRESS, table.routers)]:
                found = (port_by_key(self.db, table.of.key, port) for port in group.ports)
                ports = tuple(sorted(port.uuid for port in found if port is not None))
                if ports or name == ROUTERS_ADDRESS:
                    yield (table.of.datapath, name), {"ports": ports, "protocol": group.protocol}


def _queries(of: Querier) -> Iterator[PacketOut]:
    mac = of.mac.to_bytes(6, "big")
    if of.src4 is not None:
        yield leave(query4(mac, of.src4, of.response_s), of.key, FLOOD)
    if of.src6 is not None:
        yield leave(query6(mac, of.src6, of.response_s), of.key, FLOOD)
