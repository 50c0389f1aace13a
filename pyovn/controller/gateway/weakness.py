"""Compares another gateway with this one, to see whether traffic would lose by moving there.

Ports move only to a gateway that is known to be well. They stay there unless it is known to be worse. The gap between
the two rules keeps the ports in place when gateways notice a common fault at different times.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ha import has_yielded, is_alive
from pyovn.controller.binding.leader import checksum, name_of
from pyovn.controller.gateway.status import Health, Status, Uplink
from pyovn.query import Engine, index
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
    newly_reached: frozenset[str] = frozenset()
    """The hosts whose BFD sessions have only just come up."""


OWN = "own"


def own_state(db: Engine) -> Own:
    return db.get(Own, OWN) or Own()


def failure_of(uplink: Uplink) -> str:
    if uplink.next_hop:
        return f"the next hop {uplink.next_hop} on the physical network {uplink.network} does not answer"
    return f"the physical network {uplink.network} has no carrier"


def absence_of(db: Engine, chassis: str) -> str:
    """The description of a gateway that is not available."""
    is_drawn_back = is_alive(db, chassis) and has_yielded(db, chassis)
    return f"{name_of(db, chassis)} {'has yielded' if is_drawn_back else 'is down'}"


def silence_of(db: Engine, chassis: str) -> str:
    return f"{name_of(db, chassis)} does not answer, as its ovn-controller is stopped, upstream's, or before 26.3.12"


def weakness_of(db: Engine, chassis: str, theirs: Status, networks: frozenset[str], *, has_ports: bool) -> str:
    """The way in which a gateway is worse off than this one for the ports on some networks; empty if there is none."""
    own = own_state(db)
    name = name_of(db, chassis)
    for network in theirs.without_cards:
        if network in networks and _needs_card(own.status, theirs, network):
            return f"on {name}, the bridge of the physical network {network} has no NIC"
    for uplink, health in theirs.uplinks:
        if uplink.network in networks and _is_worse(health, own.status.health(uplink), has_ports=has_ports):
            return f"on {name}, {failure_of(uplink)}"
    has_failure = any(uplink.network in networks for uplink in own.failed)
    if theirs.lacks_database and own.has_database and not has_failure:
        # Outdated rows are bad enough to end a drain, but better than a dead uplink.
        return f"{name} does not reach the southbound database"
    for number in theirs.unreached:
        for host in _REACHED(db, number):
            if not (has_ports and host in own.newly_reached):
                return f"{name} has no working tunnel to {host}"
    return ""


def _needs_card(ours: Status, theirs: Status, network: str) -> bool:
    """Whether this host reaches a network through a card, and no probe shows that the other does so without one."""
    if network in ours.without_cards or ours.health(Uplink(network)) is Health.DOWN:
        return False
    probed = [health for uplink, health in theirs.uplinks if uplink.network == network and uplink.next_hop]
    return Health.UP not in probed


def _is_worse(theirs: Health, ours: Health | None, *, has_ports: bool) -> bool:
    """A next hop that this host does not probe belongs to another router, and may be dead for all."""
    if ours is None:
        return False
    if has_ports:
        return theirs is Health.DOWN and ours is Health.UP
    return theirs is not Health.UP and ours is not Health.DOWN


def _reached(db: Engine, chassis: str) -> Iterator[tuple[int, str]]:
    if is_alive(db, chassis):
        yield checksum(name_of(db, chassis)), name_of(db, chassis)


_REACHED = index((sb.Chassis, _reached))
"""The names of the hosts to which BFD is up, by their checksums."""
