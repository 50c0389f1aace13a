"""Decides which member of an HA chassis group serves a gateway port.

That is the most preferred member that is available, unless it has *handed over* the port's physical networks, because
one of them has failed there. The port then goes on to the next available member to which all its givers have handed
over. The members in between are skipped, if they can relay its packets.

For example, a router prefers gw1 to gw2, and gw2 to gw3. If only gw1 has lost its uplink, it hands over to both others,
and gw2 serves. If gw2 has lost its uplink too, both hand over to gw3, which serves. If gw2 has not answered, gw1 hands
over to gw3 alone, which serves too. But if gw2 runs upstream's ovn-controller, gw1 keeps the router.

All members apply this rule to the same handovers, so no port needs a message of its own.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from zlib import crc32

from pyovn.catalogue.hosts import runs_pyovn
from pyovn.controller.binding.duties import Duty, duty_of
from pyovn.controller.binding.ha import SESSIONS, PeerState, is_available, is_yielding, members_of, peer_state, ports_of
from pyovn.controller.facts import Handover, Handovers
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.ref_chassis import ref_chassis
from pyovn.query import Engine, index, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig


def checksum(name: str) -> int:
    """The short form of a name in the frames between gateways."""
    return crc32(name.encode(errors="replace"))


@query
def name_of(db: Engine, chassis: str) -> str:
    row = db.get(sb.Chassis, chassis)
    return row.name if row else ""


@query
def obeys(db: Engine, chassis: str) -> bool:
    """Whether a chassis seems to run an ovn-controller that lets gateways yield. Only its answer proves that."""
    row = db.get(sb.Chassis, chassis)
    return row is not None and runs_pyovn(row)


@query
def _relays(db: Engine, chassis: str) -> bool:
    """Whether a gateway passes on the packets of the ports that it does not serve, even without its ovn-controller."""
    row = db.get(sb.Chassis, chassis)
    return row is not None and runs_pyovn(row) and ChassisConfig.may_yield(row.other_config)


def handover_to(db: Engine, taker: str, networks: frozenset[str]) -> Handover:
    return Handover(checksum(",".join(sorted(networks))), checksum(name_of(db, taker)))


def handovers_of(db: Engine, chassis: str) -> frozenset[Handover]:
    """Those of a gateway end when it returns to upstream's ovn-controller, which cannot end them itself."""
    fact = db.get(Handovers, name_of(db, chassis))
    if fact is None or not (chassis == chassis_ref(db) or obeys(db, chassis)):
        return frozenset()
    return fact.handovers


@query
def hands_over(db: Engine, giver: str, taker: str, networks: frozenset[str]) -> bool:
    """Whether one gateway leaves the ports that need exactly these physical networks to another."""
    handovers = handovers_of(db, giver)
    return bool(handovers) and handover_to(db, taker, networks) in handovers


def reachable_takers(db: Engine, standbys: Sequence[str]) -> Iterator[str]:
    """The standbys to which a port can go: none behind one that does not relay."""
    for standby in standbys:
        yield standby
        if not _relays(db, standby):
            return


def leader_among(db: Engine, members: Sequence[str], networks: frozenset[str]) -> str | None:
    """The one of these available members, in order of preference, that serves. None if there is none."""
    takers: list[str] = []
    for candidate in members:
        if all(hands_over(db, giver, candidate, networks) for giver in takers):
            takers.append(candidate)
        elif not _relays(db, candidate):
            break
    return takers[-1] if takers else None


@query
def available_members(db: Engine, duty: Duty) -> tuple[str, ...]:
    """This host, and the other members that are available."""
    return tuple(chassis for chassis in duty.members if chassis == chassis_ref(db) or is_available(db, chassis))


@query
def _is_chosen(db: Engine, duty: Duty) -> bool:
    return not is_yielding(db) and leader_among(db, available_members(db, duty), duty.networks) == chassis_ref(db)


def _session_state(db: Engine, chassis: str) -> Iterator[tuple[PeerState, bool]]:
    yield peer_state(db, chassis), True


_STATES = index((SESSIONS, _session_state))


@query
def best_session(db: Engine) -> PeerState:
    """The best state that any BFD session of this host has."""
    for state in (PeerState.UP, PeerState.UNREPORTED):
        if _STATES(db, state):
            return state
    return PeerState.DOWN


@query
def _plain_duty(db: Engine, group: str) -> Duty:
    """The duty of a port on a host that follows no handovers, or is the only member."""
    return Duty(tuple(member.chassis for member in members_of(db, group)), frozenset())


def leads(db: Engine, port: sb.PortBinding) -> bool:
    """Whether this host serves a gateway port.

    If the group has several members and all BFD sessions are down, this host is probably isolated, and does not serve.
    Until a new member has the group's `ref_chassis`, or while the sessions' state is not reported, it only keeps the
    ports that it has.
    """
    group = port.ha_chassis_group or ""
    ours = chassis_ref(db)
    duty = duty_of(db, port.uuid) or _plain_duty(db, group)
    if ours not in duty.members:
        return False
    if len(duty.members) == 1:
        return True
    if not _is_chosen(db, duty):
        return False
    state = best_session(db)
    if state is PeerState.UNREPORTED or ref_chassis(db, group) is None:
        return any(other.chassis == ours for other in ports_of(db, group))
    return state is PeerState.UP
