"""Compares this gateway with the others: which would get its ports, and whether traffic would gain or lose by that.

A gateway begins to yield only if its successors are known to be well. It goes on yielding unless one is known to be
worse. The gap between the two rules keeps the ports in place when gateways notice a common fault at different times.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.catalogue.hosts import runs_pyovn
from pyovn.controller.binding.duties import DUTIES, HOLDERS, PARTNERS, Duty
from pyovn.controller.binding.ha import has_yielded, is_alive, is_available, is_heard, is_yielding
from pyovn.controller.gateway.exchange import Contact, Partner
from pyovn.controller.gateway.status import Health, Status, Uplink, checksum
from pyovn.controller.host.chassis import chassis_ref
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb


class Own(NamedTuple):
    """The fact about this gateway. Keyed by `OWN`."""

    status: Status = Status()
    failed: tuple[Uplink, ...] = ()
    """The watched uplinks that are down."""
    has_database: bool = False
    """Whether the southbound database has been in reach for a while."""
    is_doubtful: bool = False
    """Whether a watched uplink is neither up nor down yet."""


OWN = "own"


def own_state(db: Engine) -> Own:
    return db.get(Own, OWN) or Own()


def _partner(db: Engine, chassis: str) -> Partner:
    return db.get(Partner, chassis) or Partner(Contact.SILENT, is_new=True)


@query
def name_of(db: Engine, chassis: str) -> str:
    row = db.get(sb.Chassis, chassis)
    return row.name if row else ""


def _standbys(db: Engine, duty: Duty) -> tuple[str, ...]:
    """The members that come after this host."""
    return duty.members[duty.members.index(chassis_ref(db) or "") + 1 :]


@query
def _obeys(db: Engine, chassis: str) -> bool:
    """Whether a partner seems to obey the signal. Only its answer proves that."""
    row = db.get(sb.Chassis, chassis)
    return row is not None and runs_pyovn(row)


def _obeying(db: Engine, chassis: str) -> Iterator[str]:
    if _obeys(db, chassis):
        yield chassis


OBEYING = each((PARTNERS, _obeying))


def has_claimed(db: Engine, chassis: str) -> bool:
    """Whether a partner has one of this host's ports, by the southbound database."""
    return any(chassis in HOLDERS(db, duty) for duty in db.items(DUTIES))


def shows_life(db: Engine, chassis: str) -> bool:
    return is_heard(db, chassis) or _partner(db, chassis).status is not None


def _is_awaited(db: Engine, chassis: str) -> bool:
    """Whether a gateway that yields should give a partner time, as after a boot, or when a new group has it."""
    if not is_yielding(db) or not _obeys(db, chassis):
        return False
    partner = _partner(db, chassis)
    return partner.is_new and (partner.status is None or not is_alive(db, chassis))


@query
def successor_of(db: Engine, duty: Duty) -> str | None:
    """The chassis that has the ports of a duty while this host yields."""
    for chassis in duty.members:
        if chassis != chassis_ref(db) and (is_available(db, chassis) or _is_awaited(db, chassis)):
            return chassis
    return None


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
    """The successor, unless that is a preferred gateway, which has the ports in any case."""
    successor = successor_of(db, duty)
    return successor if successor in _standbys(db, duty) else None


def _next(db: Engine, duty: Duty) -> Iterator[str]:
    if standby := _next_standby(db, duty):
        yield standby


NEXT_STANDBYS = each((DUTIES, _next))
"""The gateways that get ports because this one yields."""


def _unresponsive(db: Engine, duty: Duty) -> Iterator[str]:
    standby = _next_standby(db, duty)
    if standby and _partner(db, standby).status is None and set(HOLDERS(db, duty)) <= {"", chassis_ref(db)}:
        yield standby


UNRESPONSIVE = each((DUTIES, _unresponsive))
"""Those of them that do not answer, and have claimed none of the ports of a duty."""


def _gains(db: Engine, duty: Duty) -> Iterator[Uplink]:
    failed = [uplink for uplink in own_state(db).failed if uplink.network in duty.networks]
    if not failed:
        return
    for chassis in _standbys(db, duty):
        status = _partner(db, chassis).status
        if status is None or not is_available(db, chassis):
            continue
        for uplink in failed:
            if status.health(uplink) is Health.UP:
                yield uplink


GAINS = each((DUTIES, _gains))
"""This host's failed uplinks that work on a standby. That need not be the successor, which may yield in turn."""


@query
def obstacle_of(db: Engine, duty: Duty) -> str:
    """The reason why the ports of a duty forbid this host to yield; empty if they do not."""
    successor = successor_of(db, duty)
    if successor is None:
        return _lack_of_successor(db, duty)
    if successor not in _standbys(db, duty):
        # The ports are on a preferred gateway, whether this host yields or not.
        return ""
    status = _partner(db, successor).status
    if status is not None:
        return _weakness(db, duty, name_of(db, successor), status)
    if _is_awaited(db, successor) or _is_excused(db, duty, successor):
        return ""
    return f"{name_of(db, successor)} does not answer, as its ovn-controller is stopped, upstream's, or before 26.3.12"


def _lack_of_successor(db: Engine, duty: Duty) -> str:
    reasons = []
    for chassis in duty.members:
        if chassis == chassis_ref(db):
            continue
        is_drawn_back = is_alive(db, chassis) and has_yielded(db, chassis)
        reasons.append(f"{name_of(db, chassis)} {'has yielded' if is_drawn_back else 'is down'}")
    return " and ".join(reasons) or "no other gateway of its group is registered"


def _is_excused(db: Engine, duty: Duty, successor: str) -> bool:
    """Whether a successor that does not answer is busy with the takeover, or restarts its controller.

    In a restart it still has the ports, and so their flows, while a controller that ignores the signal would release
    them. Without the southbound database, they are still shown on this host.
    """
    contact = _partner(db, successor).contact
    if not is_yielding(db) or contact is Contact.LOST:
        return False
    if contact is Contact.BUSY and _obeys(db, successor):
        return True
    return set(HOLDERS(db, duty)) <= {successor, chassis_ref(db)}


def _weakness(db: Engine, duty: Duty, name: str, theirs: Status) -> str:
    """The way in which a successor is worse off than this host; empty if there is none."""
    own = own_state(db)
    for uplink, health in theirs.uplinks:
        if uplink.network in duty.networks and _is_worse(db, health, own.status.health(uplink)):
            return f"on {name}, {failure_of(uplink)}"
    for network in theirs.without_cards:
        if network in duty.networks and _needs_card(own.status, theirs, network):
            return f"on {name}, the bridge of the physical network {network} has no card"
    if theirs.lacks_database and own.has_database and not own.failed:
        # Outdated rows are bad enough to end a drain, but better than a dead uplink.
        return f"{name} does not reach the southbound database"
    if not is_yielding(db):
        for number in theirs.unreached:
            for host in _REACHED(db, number):
                return f"{name} has no working tunnel to {host}"
    return ""


def _needs_card(ours: Status, theirs: Status, network: str) -> bool:
    """Whether this host reaches a network through a card, and no probe shows that the successor does so without one."""
    if network in ours.without_cards or ours.health(Uplink(network)) is Health.DOWN:
        return False
    probed = [health for uplink, health in theirs.uplinks if uplink.network == network and uplink.next_hop]
    return Health.UP not in probed


def _is_worse(db: Engine, theirs: Health, ours: Health | None) -> bool:
    if is_yielding(db):
        return theirs is Health.DOWN and ours in (Health.UP, None)
    return theirs is not Health.UP and ours is not Health.DOWN


def _reached(db: Engine, chassis: str) -> Iterator[tuple[int, str]]:
    if is_alive(db, chassis):
        yield checksum(name_of(db, chassis)), name_of(db, chassis)


_REACHED = index((sb.Chassis, _reached))
"""The names of the hosts to which BFD is up, by their checksums."""


def _obstacle(db: Engine, duty: Duty) -> Iterator[str]:
    if obstacle := obstacle_of(db, duty):
        yield obstacle


OBSTACLES = each((DUTIES, _obstacle))


def failure_of(uplink: Uplink) -> str:
    if uplink.next_hop:
        return f"the next hop {uplink.next_hop} on the physical network {uplink.network} does not answer"
    return f"the physical network {uplink.network} has no carrier"
