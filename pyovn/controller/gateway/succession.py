"""Finds the gateways that would get this one's ports if it yielded them all, and the reasons against that."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.duties import DUTIES, HOLDERS, PARTNERS, Duty
from pyovn.controller.binding.ha import is_alive, is_available, is_heard, is_yielding
from pyovn.controller.binding.leader import handover_to, hands_over, leader_among, obeys, reachable_takers
from pyovn.controller.facts import Handover
from pyovn.controller.gateway.exchange import Contact, partner_of
from pyovn.controller.gateway.weakness import absence_of, silence_of, weakness_of
from pyovn.controller.host.chassis import chassis_ref
from pyovn.query import Engine, each, query


def _obeying(db: Engine, chassis: str) -> Iterator[str]:
    if obeys(db, chassis):
        yield chassis


OBEYING = each((PARTNERS, _obeying))


def has_claimed(db: Engine, chassis: str) -> bool:
    """Whether a partner has one of this host's ports, by the southbound database."""
    return any(chassis in HOLDERS(db, duty) for duty in db.items(DUTIES))


def disproved_handovers(db: Engine, giver: str) -> Iterator[Handover]:
    """The handovers that a partner cannot have in effect, because it has claimed the ports that they give away."""
    for duty in db.items(DUTIES):
        if giver in duty.members and giver in HOLDERS(db, duty):
            yield from (handover_to(db, taker, duty.networks) for taker in reachable_takers(db, duty.after(giver)))


def shows_life(db: Engine, chassis: str) -> bool:
    return is_heard(db, chassis) or partner_of(db, chassis).status is not None


def _is_awaited(db: Engine, chassis: str) -> bool:
    """Whether a gateway that yields should give a partner time, as after a boot, or when a new group has it."""
    if not is_yielding(db) or not obeys(db, chassis):
        return False
    partner = partner_of(db, chassis)
    return partner.is_new and (partner.status is None or not is_alive(db, chassis))


@query
def successor_of(db: Engine, duty: Duty) -> str | None:
    """The chassis that has the ports of a duty while this host yields."""
    others = [chassis for chassis in duty.members if chassis != chassis_ref(db)]
    candidates = [chassis for chassis in others if is_available(db, chassis) or _is_awaited(db, chassis)]
    return leader_among(db, candidates, duty.networks)


def _successor(db: Engine, duty: Duty) -> Iterator[str]:
    if successor := successor_of(db, duty):
        yield successor


SUCCESSORS = each((DUTIES, _successor))


def _awaited(db: Engine, chassis: str) -> Iterator[str]:
    if _is_awaited(db, chassis):
        yield chassis


AWAITED = each((SUCCESSORS, _awaited))
"""The successors of which nothing is known yet."""


def _next_standby(db: Engine, duty: Duty) -> str | None:
    """The successor, unless that is a preferred gateway that has the ports in any case."""
    ours = chassis_ref(db) or ""
    successor = successor_of(db, duty)
    if successor is None or successor in duty.after(ours) or hands_over(db, successor, ours, duty.networks):
        return successor
    return None


def _next(db: Engine, duty: Duty) -> Iterator[str]:
    if standby := _next_standby(db, duty):
        yield standby


NEXT_STANDBYS = each((DUTIES, _next))
"""The gateways that get ports because this one yields."""


def _unresponsive(db: Engine, duty: Duty) -> Iterator[str]:
    standby = _next_standby(db, duty)
    if standby and partner_of(db, standby).status is None and set(HOLDERS(db, duty)) <= {"", chassis_ref(db)}:
        yield standby


UNRESPONSIVE = each((DUTIES, _unresponsive))
"""Those of them that do not answer, and have claimed none of the ports of a duty."""


@query
def obstacle_of(db: Engine, duty: Duty) -> str:
    """The reason why the ports of a duty forbid this host to yield; empty if they do not."""
    successor = successor_of(db, duty)
    if successor is None:
        return _lack_of_successor(db, duty)
    if _next_standby(db, duty) is None:
        return ""
    status = partner_of(db, successor).status
    if status is not None:
        return weakness_of(db, successor, status, duty.networks, has_ports=is_yielding(db))
    if _is_awaited(db, successor) or _is_excused(db, duty, successor):
        return ""
    return silence_of(db, successor)


def _lack_of_successor(db: Engine, duty: Duty) -> str:
    reasons = [absence_of(db, chassis) for chassis in duty.members if chassis != chassis_ref(db)]
    return " and ".join(reasons) or "no other gateway of its group is registered"


def _is_excused(db: Engine, duty: Duty, successor: str) -> bool:
    """Whether a successor that does not answer is busy with the takeover, or restarts its controller.

    In a restart it still has the ports, and so their flows, while a controller that ignores the signal would release
    them. Without the southbound database, they are still shown on this host.
    """
    contact = partner_of(db, successor).contact
    if not is_yielding(db) or contact is Contact.LOST:
        return False
    if contact is Contact.BUSY and obeys(db, successor):
        return True
    return set(HOLDERS(db, duty)) <= {successor, chassis_ref(db)}


def _obstacle(db: Engine, duty: Duty) -> Iterator[str]:
    if obstacle := obstacle_of(db, duty):
        yield obstacle


OBSTACLES = each((DUTIES, _obstacle))
