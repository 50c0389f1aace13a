"""Assigns conntrack zones: one for each port bound here, and two for each local datapath. These ports and datapaths are
the zones' users.

The assignment is stored in the integration bridge's `external_ids`, to survive restarts. A zone is flushed before a new
user gets it, and stored only after that. No zone is released while the Chassis row is missing, and `grace.py` keeps the
zones of users that may return.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import starmap
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import datapath_name, is_local
from pyovn.controller.binding.ports import is_seed
from pyovn.controller.facts import CtZone, Fact, zone_number
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.grace import Grace, is_uncompiled
from pyovn.controller.host.interfaces import interface_of
from pyovn.controller.host.settings import datapath_row, setting
from pyovn.controller.host.udp_backends import has_own_conntrack
from pyovn.controller.lflow.variables import expand_variables
from pyovn.controller.physical.hairpin import PROTOCOLS, is_balanced_here, parse_address
from pyovn.core.number import whole_number
from pyovn.logical.symbols import CT_LABEL_BITS
from pyovn.openflow.message import CtFlush, CtTuple
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.packet.address import parse_mac
from pyovn.query import Engine, bag, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.nb_settings import LoadBalancerOptions, SwitchPortOptions
from pyovn.schemas.sb_settings import DatapathIds
from pyovn.schemas.vswitch_settings import BridgeIds, HostIds

log = logging.getLogger("ct_zone")

PREFIX = BridgeIds.ct_zone
SHARED = 0
"""The zone in which the host tracks its own connections: assigned only on request, and never flushed."""
FIRST = 1
LAST = 65535
ZONED = ("", "external", "l2gateway", "l3gateway")
"""The port types that have their own conntrack zone on the host where they are bound. In addition, a localnet port has
a zone wherever its logical switch is local, and a localport wherever it is plugged in.
"""


class User(NamedTuple):
    """A port or datapath that needs a conntrack zone, and the zone number that it requests, if any."""

    name: str
    asked: int | None


def _may_have_zone(row: sb.PortBinding) -> bool:
    return row.type not in ("patch", "chassisredirect") or SwitchPortOptions.enable_router_port_acl in row.options


MAY_HAVE_ZONE = some(sb.PortBinding, _may_have_zone)


def _port_zones(db: Engine, ref: str) -> Iterator[User]:
    row = db.get(sb.PortBinding, ref)
    if row is None or not is_local(db, row.datapath):
        return
    plugged = row.type == "localport" and interface_of(db, row.logical_port)
    # A router port has a zone if ACLs of its peer switch port apply to its packets.
    routed = row.type == "patch" and SwitchPortOptions.enable_router_port_acl(row.options)
    if plugged or routed or row.type == "localnet" or (row.type in ZONED and is_seed(db, ref)):
        yield User(row.logical_port, None)


def _datapath_zones(db: Engine, ref: str) -> Iterator[User]:
    row = db.get(sb.DatapathBinding, ref)
    if row and is_local(db, ref):
        asked = row.external_ids.get(DatapathIds.snat_ct_zone, "")
        yield User(f"{datapath_name(db, ref)}_dnat", None)
        yield User(
            f"{datapath_name(db, ref)}_snat", number if 0 <= (number := whole_number(asked, -1)) <= LAST else None
        )


USERS = each((MAY_HAVE_ZONE, _port_zones), (sb.DatapathBinding, _datapath_zones))
"""The ports and datapaths that need a conntrack zone on this host."""


@query
def zone_range(db: Engine) -> tuple[int, int]:
    """The range of automatically assigned zones (`ct-zone-range`)."""
    text = setting(db, HostIds.ct_zone_range)
    if not text:
        return FIRST, LAST
    lowest, _, highest = (part.strip() for part in text.partition("-"))
    first, last = (whole_number(part, -1) for part in (lowest, highest or str(LAST)))
    if FIRST <= first <= last <= LAST:
        return first, last
    log.warning("ct-zone-range '%s' is not MIN-MAX within %d-%d; all zones are used", text, FIRST, LAST)
    return FIRST, LAST


def restore(external_ids: Mapping[str, str]) -> dict[str, int]:
    """The conntrack zone of each port and datapath, as stored in the bridge's `external_ids`."""
    found = ((key.removeprefix(PREFIX), value) for key, value in external_ids.items() if key.startswith(PREFIX))
    return {name: number for name, value in found if 0 <= (number := whole_number(value, -1)) <= LAST}


def arrange(held: Mapping[str, int], users: Iterable[User], span: tuple[int, int]) -> dict[str, int]:
    """Give each of `users` a conntrack zone: the zone that it requests, else its zone in `held` if that is still free,
    else the lowest free zone in `span`.
    """
    asked = dict(users)
    zones = {name: number for name, number in asked.items() if number is not None}
    taken = set(zones.values())
    for name in asked.keys() - zones.keys():
        number = held.get(name)
        if number is not None and number not in taken and span[0] <= number <= span[1]:
            zones[name] = number
            taken.add(number)
    free = (number for number in range(span[0], span[1] + 1) if number not in taken)
    missing = sorted(asked.keys() - zones.keys())
    zones.update(zip(missing, free))
    if missing and missing[-1] not in zones:
        log.warning(
            "exhausted all ct zones: %s and others get no conntrack zone",
            next(name for name in missing if name not in zones),
        )
    return zones


def to_empty(before: Mapping[str, int], after: Mapping[str, int]) -> set[int]:
    """The conntrack zones to flush: each zone that has gained or lost a port or datapath, unless another port or
    datapath keeps using it.
    """
    changed = {number for _, number in before.items() ^ after.items()}
    return changed - {number for _, number in before.items() & after.items()} - {SHARED}


class CtZones:
    """Assigns conntrack zones to ports and datapaths.

    `of` maps their names to zones; queries read the same data as `CtZone` facts.
    """

    def __init__(self, db: Engine) -> None:
        self._db = db
        self.of: dict[str, int] = {}
        self.restored = False
        self._stored: dict[str, str] = {}
        """The bridge's `external_ids` when they last had exactly these zones; empty if that is unknown."""
        self._span: tuple[int, int] | None = None
        self.grace = Grace(db)
        self._chassis: str | None = None
        self._reconnections = 0
        self._uses_shared = self._has_logged = False

    def restore(self, external_ids: Mapping[str, str]) -> None:
        """Restore the conntrack zones from the integration bridge's `external_ids`."""
        self.of = {self._renamed(name, number): number for name, number in restore(external_ids).items()}
        # Treat the Chassis row as new until ovn-northd has processed it, so that `follow` gives the restored zones a
        # grace period.
        self.restored, self._chassis = True, None if is_uncompiled(self._db) else chassis_ref(self._db)
        self._db.feed(Fact(CtZone, name, None, CtZone(name, number)) for name, number in self.of.items())

    def _renamed(self, name: str, number: int) -> str:
        """Convert the names of datapath zones stored by releases before 24.03, which used uuids."""
        datapath = self._db.get(sb.DatapathBinding, name[:36])
        if datapath is None:
            return name
        new = datapath_name(self._db, datapath.uuid) + name[36:]
        log.debug("ct zone %d replace uuid name '%s' with '%s'", number, name, new)
        return new

    def follow(self, now: float, reconnections: int = 0, *, is_loading: bool = False) -> set[int]:
        """Assign and release zones as datapaths and ports change, and return the zones to flush.

        `reconnections` counts the resynchronizations of the southbound replica; `is_loading` is true while it waits for
        rows.
        """
        chassis = chassis_ref(self._db)
        if chassis is None:
            return set()
        if (chassis, reconnections) != (self._chassis, self._reconnections):
            self._chassis = chassis
            self._reconnections = reconnections
            self.grace.suspect(self.of, now)
        span = zone_range(self._db)
        spared = self.grace.zones
        is_changed = any(self._db.take(USERS)) or span != self._span
        self.grace.spare(self._unused() if is_changed else spared, now, is_loading=is_loading)
        if not is_changed and spared == self.grace.zones:
            return set()
        before = self.of
        self._span = span
        self.of = arrange(before, (*self._db.items(USERS), *starmap(User, self.grace.zones.items())), span)
        self._stored, self._uses_shared = {}, SHARED in self.of.values()
        for name in sorted({name for name, _ in before.items() ^ self.of.items()}):
            old, new = (CtZone(name, zones[name]) if name in zones else None for zones in (before, self.of))
            self._db.feed([Fact(CtZone, name, old, new)])
        return to_empty(before, self.of)

    def _unused(self) -> dict[str, int]:
        present = {user.name for user in self._db.items(USERS)}
        return {name: number for name, number in self.of.items() if name not in present}

    def operations(self, bridge: vswitch.Bridge, stale: Collection[int]) -> list[Operation]:
        """The operations that store the conntrack zones in the bridge's `external_ids`.

        Zones in `stale` still await their flush and are left out.
        """
        held = bridge.external_ids
        is_private = self._uses_shared and has_own_conntrack(self._db)
        if is_private and not self._has_logged:
            log.info(
                "snat-ct-zone=0 needs the openvswitch kernel module; without it, SNAT can break the host's connections"
            )
        self._has_logged = is_private
        if self._stored and (
            held is self._stored or not any(key.startswith(PREFIX) for key, _ in held.items() ^ self._stored.items())
        ):
            self._stored = held
            return []
        wanted = {PREFIX + name: str(zone) for name, zone in self.of.items() if zone not in stale}
        gone = {key: value for key, value in held.items() if key.startswith(PREFIX) and wanted.get(key) != value}
        new = {key: value for key, value in wanted.items() if held.get(key) != value}
        changes = [
            Mutation("external_ids", kind, pairs) for kind, pairs in (("delete", gone), ("insert", new)) if pairs
        ]
        self._stored = {} if changes or stale else held
        return [Mutate(vswitch.Bridge, by_uuid(bridge.uuid), changes)] if changes else []


KEY = DatapathIds.ct_zone_limit
MAX_LIMIT = 0xFFFFFFFF
MADE = {"ovn-zone": "true"}
"""The `external_ids` that mark a CT_Zone row as created by ovn-controller."""


def _limit(options: Mapping[str, str]) -> int | None:
    limit = whole_number(options.get(KEY, ""), -1)
    return limit if 0 <= limit <= MAX_LIMIT else None


def _of_port(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    """The port's conntrack limit: its own `ct-zone-limit`, or else that of its logical switch."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return
    datapath = db.get(sb.DatapathBinding, row.datapath)
    options = row.options
    if KEY not in options:
        options = datapath.external_ids if datapath else {}
    limit = _limit(options)
    if limit is not None:
        yield row.logical_port, limit


def _of_datapath(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    row = db.get(sb.DatapathBinding, ref)
    limit = _limit(row.external_ids) if row else None
    if limit is not None:
        yield f"{datapath_name(db, ref)}_dnat", limit
        yield f"{datapath_name(db, ref)}_snat", limit


LIMITS = index((MAY_HAVE_ZONE, _of_port), (sb.DatapathBinding, _of_datapath))
"""The connection limit of each port's and datapath's conntrack zone, keyed by the name that `ct-zone-list` prints."""


def _limited(db: Engine, name: str) -> Iterator[tuple[str, tuple[int, int]]]:
    zone = db.get(CtZone, name)
    if zone:
        yield from (("", (zone.number, limit)) for limit in LIMITS(db, name))


LIMITED = index((CtZone, _limited))
"""The (conntrack zone, connection limit) pairs, all under the index key ""."""


def _given(db: Engine, name: str) -> Iterator[tuple[int, str]]:
    zone = db.get(CtZone, name)
    if zone:
        yield zone.number, name


GIVEN = index((CtZone, _given))
"""Maps each assigned conntrack zone to the name of its port or datapath."""


@query
def limit_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that set the connection limits of assigned zones.

    CT_Zone rows that an administrator made for other zones are kept.
    """
    ref = datapath_row(db)
    datapath = db.get(vswitch.Datapath, ref) if ref else None
    return tuple(_operations(db, datapath, dict(LIMITED(db, "")))) if datapath else ()


def _operations(db: Engine, datapath: vswitch.Datapath, limits: dict[int, int]) -> Iterator[Operation]:
    rows = {zone: row for zone, ref in datapath.ct_zones.items() if (row := db.get(vswitch.CTZone, ref))}
    for zone, limit in sorted(limits.items()):
        if zone not in rows:
            yield Insert(vswitch.CTZone, {"limit": limit, "external_ids": MADE}, uuid_name=f"zone{zone}")
        elif rows[zone].limit != limit:
            yield Update(vswitch.CTZone, by_uuid(rows[zone].uuid), {"limit": limit})
    new = {zone: Named(f"zone{zone}") for zone in sorted(limits.keys() - rows.keys())}
    for zone, row in sorted(rows.items()):
        if zone in limits or row.limit is None or not (GIVEN(db, zone) or MADE.items() <= row.external_ids.items()):
            continue
        if row.timeout_policy:
            yield Update(vswitch.CTZone, by_uuid(row.uuid), {"limit": None})
        else:
            yield Mutate(vswitch.Datapath, by_uuid(datapath.uuid), [Mutation("ct_zones", "delete", {zone: row.uuid})])
    if new:
        yield Mutate(vswitch.Datapath, by_uuid(datapath.uuid), [Mutation("ct_zones", "insert", new)])


def _of_balancer(db: Engine, ref: str) -> Iterator[CtFlush]:
    row = db.get(sb.LoadBalancer, ref)
    if row is None or not LoadBalancerOptions.ct_flush(row.options) or not is_balanced_here(db, row):
        return
    for text, members in row.vips.items():
        vip = parse_address(expand_variables(db, text))
        for backend in map(parse_address, expand_variables(db, members).split(",")):
            if vip and backend and vip.version == backend.version:
                original = CtTuple(dst=vip.number, dst_port=vip.port or None)
                reply = CtTuple(src=backend.number, src_port=backend.port or None)
                yield CtFlush(
                    vip.version, PROTOCOLS[row.protocol or "tcp"] if vip.port else 0, original=original, reply=reply
                )


def _of_acl(db: Engine, ref: str) -> Iterator[CtFlush]:
    row = db.get(sb.ACLID, ref)
    if row:
        yield CtFlush(labels=_label("acl_id", row.id))


def _of_next_hop(db: Engine, ref: str) -> Iterator[CtFlush]:
    """The flush request for the connections whose replies go to one next hop of an ECMP route with
    symmetric replies.
    """
    row = db.get(sb.ECMPNexthop, ref)
    mac, zone = (
        (parse_mac(row.mac), zone_number(db, f"{datapath_name(db, row.datapath)}_dnat")) if row else (None, None)
    )
    if mac is not None and zone is not None:
        yield CtFlush(zone=zone, labels=_label("ecmp_reply_eth", mac))


def _label(name: str, value: int) -> tuple[int, int]:
    first, last = CT_LABEL_BITS[name]
    return value << first, (1 << last + 1) - (1 << first)


BY_NEXT_HOP = bag((sb.ECMPNexthop, _of_next_hop))
"""The connections of each ECMP next hop. They are flushed when the next hop is removed, even if another next hop has
the same MAC address.
"""

LET_THROUGH = each((sb.LoadBalancer, _of_balancer), (sb.ACLID, _of_acl))
"""A flush request for the connections of each load balancer backend and each ACL id. It is sent when the last row that
yields it is deleted.
"""
