"""High availability of gateways: the BFD sessions on tunnels, and what they say about the other hosts."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from pyovn.controller.binding.bfd_timers import interval_ms, is_fast_gateway, timers
from pyovn.controller.facts import (
    CONDITIONAL,
    GATEWAY,
    SWITCH,
    Conditional,
    Fact,
    LastingOutage,
    Ready,
    SwitchAway,
    Yielding,
    is_copied,
)
from pyovn.controller.host.chassis import chassis_ref, sends_bfd_fast
from pyovn.controller.host.interfaces import TUNNELS_TO, ofport, parse_tunnel_id
from pyovn.controller.ref_chassis import DISAGREEING, lists_host, ref_chassis
from pyovn.core.machine import NEVER
from pyovn.logical.hosts import GATEWAY_TYPES, Member, by_preference
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.packet.bfd_session import ADMINISTRATIVE, CONCATENATED, DIAGNOSTICS
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, ChassisReports
from pyovn.schemas.vswitch_settings import BFDConfig, PortIds

START_S = 5.0
"""The time that a BFD session gets to come up, for example after a restart. Until then, its ends send one packet a
second.
"""


def is_yielding(db: Engine) -> bool:
    """Whether this gateway leaves its ports to the others, and signals that by BFD."""
    return db.get(Yielding, GATEWAY) is not None


def sessions_of(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    """The chassis with which this host needs a BFD session for an HA chassis group.

    These are the group's other members and, if this host is a member, the chassis that send packets to the group
    (`ref_chassis`). Chassis of other availability zones are left out, because they do not know the group and would not
    answer. A new member waits for `ref_chassis`, because its sessions with the other members make them hand over the
    group's ports.
    """
    group = db.get(sb.HAChassisGroup, ref)
    ours = chassis_ref(db)
    if group is None or ours is None:
        return
    members = [
        member.chassis
        for member in (db.get(sb.HAChassis, member) for member in group.ha_chassis)
        if member and member.chassis
    ]
    # Count members whose Chassis row is missing, too. Otherwise the group's BFD sessions would end, and the active
    # gateway would consider itself isolated when such a member returns.
    listed = ref_chassis(db, ref) if ours in members else None
    if len(group.ha_chassis) < 2 or (listed is None and not lists_host(db, ref)):
        return
    for chassis in dict.fromkeys((*members, *(listed or ()))):
        if chassis != ours and (chassis in members or not _is_remote(db, chassis)):
            yield chassis, ref


@query
def _is_remote(db: Engine, chassis: str) -> bool:
    row = db.get(sb.Chassis, chassis)
    return row is not None and ChassisConfig.is_remote(row.other_config)


SESSIONS = index((sb.HAChassisGroup, sessions_of))
"""For each chassis, the groups that require a BFD session with it."""

ALL_PEERS = index((SESSIONS, lambda _, chassis: [("", chassis)]))
"""All those chassis, under an empty key."""


def _slow_peer(db: Engine, chassis: str) -> Iterator[tuple[str, str]]:
    if sends_bfd_fast(db) and not is_fast_gateway(db, chassis):
        yield "", chassis


_SLOW_PEERS = index((SESSIONS, _slow_peer))


@query
def _interval_to_hosts_ms(db: Engine) -> int:
    return interval_ms(len(_SLOW_PEERS(db, "")))


def _bfd_settings(db: Engine, chassis: str) -> dict[str, str]:
    """The settings of a session with a chassis. Its packets have no tunnel key, unlike those of VMs."""
    settings: dict[str, str] = {BFDConfig.check_tnl_key: "true", BFDConfig.enable: "true"}
    settings.update(timers(db, chassis, to_hosts_ms=_interval_to_hosts_ms(db)))
    if is_yielding(db):
        settings[BFDConfig.cpath_down] = "true"
    return settings


class Session(NamedTuple):
    """An interface whose `bfd` column is wrong, and the value that it should have."""

    interface: str
    bfd: tuple[tuple[str, str], ...]


def _tunnel_interfaces(db: Engine, ref: str) -> Iterator[tuple[vswitch.Interface, str]]:
    """The interfaces of a tunnel port, each with the Chassis at the other end, or with "" if that row is missing."""
    port = db.get(vswitch.Port, ref)
    found = parse_tunnel_id(PortIds.ovn_chassis_id(port.external_ids)) if port else None
    if port is not None and found is not None:
        chassis = next(iter(db.find(sb.Chassis, "name", found[0])), "")
        yield from (
            (row, chassis) for row in (db.get(vswitch.Interface, interface) for interface in port.interfaces) if row
        )


def _wrong(db: Engine, ref: str) -> Iterator[Session]:
    for row, chassis in _tunnel_interfaces(db, ref):
        wanted = _bfd_settings(db, chassis) if SESSIONS(db, chassis) else {}
        if row.bfd and not wanted and DISAGREEING(db, ""):
            continue
        if row.bfd != wanted and (row.bfd or db.get(Ready, row.uuid) is not None or not _taken_over(db, chassis)):
            yield Session(row.uuid, tuple(wanted.items()))


def _awaiting_flows(db: Engine, ref: str) -> Iterator[str]:
    for row, chassis in _tunnel_interfaces(db, ref):
        if not row.bfd and ofport(db, row.uuid) and any(_has_rows(db, group) for group in _taken_over(db, chassis)):
            yield row.uuid


AWAITING_FLOWS = each((vswitch.Port, _awaiting_flows))
"""The tunnel interfaces whose BFD session starts when ovs-vswitchd has confirmed the flows that are wanted now (the
fact `Ready`).

The rows of one HA chassis group are enough, so new routers cannot delay a session forever. A host that has just become
a gateway also waits for the routers that it had at that time (`MonitorConditions.is_joining`).
"""


def _taken_over(db: Engine, chassis: str) -> list[str]:
    """The HA chassis groups for which a new BFD session makes `chassis` turn to this host, which must have the flows by
    then.

    Empty if this host is already the active gateway of all of them: waiting then helps nobody, and it needs the session
    to stay active.
    """
    ours = chassis_ref(db)
    groups = []
    for group in SESSIONS(db, chassis):
        order = [member.chassis for member in members_of(db, group)]
        ports = ports_of(db, group)
        if (
            ours in order
            and chassis not in order[: order.index(ours)]
            and (ports or db.get(Conditional, CONDITIONAL) is not None)
        ):
            groups.append(group)
    return [] if all(_is_bound_here(db, group) for group in groups) else groups


def _is_bound_here(db: Engine, group: str) -> bool:
    return any(port.chassis == chassis_ref(db) and is_copied(db, port.datapath) for port in ports_of(db, group))


def ports_of(db: Engine, group: str) -> list[sb.PortBinding]:
    return [
        port
        for port in (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "ha_chassis_group", group))
        if port
    ]


def _has_rows(db: Engine, group: str) -> bool:
    """Whether the southbound replica has the rows to serve at least one port of the HA chassis group."""
    return any(port.type not in GATEWAY_TYPES or is_copied(db, port.datapath) for port in ports_of(db, group))


WRONG = each((vswitch.Port, _wrong))


def bfd_operations(db: Engine) -> list[Operation]:
    """The operations that enable and disable BFD on tunnels."""
    return [
        Update(vswitch.Interface, by_uuid(interface), {"bfd": dict(wanted)}) for interface, wanted in db.items(WRONG)
    ]


class PeerState(Enum):
    """The state of this host's BFD sessions with another chassis."""

    UP = auto()
    DOWN = auto()
    UNREPORTED = auto()
    """ovs-vswitchd has yet to write `bfd_status`, which a restart of the host's database erases. The sessions may well
    be up.
    """


@query
def peer_state(db: Engine, chassis: str) -> PeerState:
    """Up if a BFD session with the chassis is up on any tunnel.

    Down while ovs-vswitchd is disconnected, because its report is outdated.
    """
    if db.get(SwitchAway, SWITCH) is not None:
        return PeerState.DOWN
    state = PeerState.DOWN
    for interface in interfaces_to(db, chassis):
        if interface.bfd_status.get("state") == "up":
            return PeerState.UP
        if interface.bfd and not interface.bfd_status:
            state = PeerState.UNREPORTED
    return state


def interfaces_to(db: Engine, chassis: str) -> Iterator[vswitch.Interface]:
    """The interfaces of the tunnels to a chassis."""
    row = db.get(sb.Chassis, chassis)
    if row is None:
        return
    for tunnel in TUNNELS_TO(db, row.name):
        for ref in db.find(vswitch.Interface, "ofport", tunnel.ofport):
            interface = db.get(vswitch.Interface, ref)
            if interface is not None and interface.type == tunnel.type:
                yield interface


def is_alive(db: Engine, chassis: str) -> bool:
    return peer_state(db, chassis) is PeerState.UP


@query
def is_heard(db: Engine, chassis: str) -> bool:
    """Whether BFD packets arrive from a chassis, although its session may not be up yet."""
    is_starting = any(row.bfd_status.get("state") == "init" for row in interfaces_to(db, chassis))
    return is_alive(db, chassis) or (is_starting and db.get(SwitchAway, SWITCH) is None)


@query
def flap_count(db: Engine, chassis: str) -> tuple[str, ...]:
    """A value that changes with each failure of a session, also with one that ovn-controller has slept through."""
    return tuple(row.bfd_status.get("flap_count", "") for row in interfaces_to(db, chassis))


@query
def has_yielded(db: Engine, chassis: str) -> bool:
    """Whether another gateway signals that it leaves its ports to the others. Every switch then skips it."""
    signal = DIAGNOSTICS[CONCATENATED]
    return any(row.bfd_status.get("remote_diagnostic") == signal for row in interfaces_to(db, chassis))


@query
def claims_to_be_down(db: Engine, chassis: str) -> bool:
    """Whether this host's switch tells a chassis that it is down (`bfd/standby`), although the tunnel stays live."""
    signal = DIAGNOSTICS[ADMINISTRATIVE]
    return any(row.bfd_status.get("diagnostic") == signal for row in interfaces_to(db, chassis))


def is_available(db: Engine, chassis: str) -> bool:
    """Whether another gateway is alive, and has not yielded."""
    return is_alive(db, chassis) and not has_yielded(db, chassis)


def _bfd_down(db: Engine, chassis: str) -> Iterator[str]:
    row = db.get(sb.Chassis, chassis)
    if (
        row
        and peer_state(db, chassis) is PeerState.DOWN
        and not db.get(SwitchAway, SWITCH)
        and TUNNELS_TO(db, row.name)
    ):
        yield row.name


def _reports(db: Engine, name: str) -> Iterator[tuple[str, str]]:
    yield ChassisReports.ovn_tunnels_down, name
    if not db.get(LastingOutage, name):
        yield ChassisReports.ovn_tunnels_newly_down, name


_DOWN = each((SESSIONS, _bfd_down))
BFD_DOWN = index((_DOWN, _reports))
"""The names of the chassis to which BFD is down, by the key under which the host reports them."""


class Outages:
    """Keeps a `LastingOutage` for each BFD session that has been down for `START_S`."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._deadlines: dict[str, float] = {}

    def follow(self, now: float) -> None:
        db = self._db
        facts = []
        down = self._db.take(_DOWN)
        for name in down.lost:
            self._deadlines.pop(name, None)
            if outage := db.get(LastingOutage, name):
                facts.append(Fact(LastingOutage, name, outage, None))
        self._deadlines |= dict.fromkeys(down.gained, now + START_S)
        for name, deadline in list(self._deadlines.items()):
            if deadline <= now:
                del self._deadlines[name]
                facts.append(Fact(LastingOutage, name, db.get(LastingOutage, name), LastingOutage(name)))
        if facts:
            db.feed(facts)

    def due(self, now: float) -> float:
        return min((deadline for deadline in self._deadlines.values() if deadline > now), default=NEVER)


@query
def members_of(db: Engine, group: str) -> tuple[Member, ...]:
    """The existing chassis of a group in order of preference."""
    row = db.get(sb.HAChassisGroup, group)
    if row is None:
        return ()
    members = []
    for ref in row.ha_chassis:
        member = db.get(sb.HAChassis, ref)
        chassis = db.get(sb.Chassis, member.chassis) if member and member.chassis else None
        if member and chassis:
            members.append(Member(member.priority, chassis.name, chassis.uuid))
    return by_preference(members)
