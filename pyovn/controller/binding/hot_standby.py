"""Keeps the flows of a gateway port on all members of its group, so that a takeover changes none.

`is_chassis_resident` becomes a match on a few bits (`standby_bits.py`), which the switch sets from the state of its BFD
sessions. So a standby takes over at the same moment, and for the same reason, as the other hosts turn to it.

`leader.py` remains the truth. A port on which it disagrees with the bits, or for which no bits are left, gets ordinary
flows, which change in a takeover. The flows read both from facts, so that a takeover need not even check them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.duties import SHARED_PORTS, duty_of
from pyovn.controller.binding.ha import PeerState
from pyovn.controller.binding.leader import best_session
from pyovn.controller.binding.links import port_ref
from pyovn.controller.binding.ports import is_here
from pyovn.controller.binding.standby_bits import (
    FIRST_ROLE,
    ISOLATED,
    POSITIONS,
    Condition,
    Layout,
    Role,
    is_hot,
    is_served,
    load_rule,
)
from pyovn.controller.facts import GATEWAY, Process, store
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.rule import Rule
from pyovn.controller.tables import OFTable
from pyovn.logical.hosts import is_bridged
from pyovn.logical.tables import Pipeline
from pyovn.query import Difference, Engine, each, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import HAChassisIds


class Bit(NamedTuple):
    """The fact that a role has a bit. Keyed by the role's `repr`."""

    position: int


class Cold(NamedTuple):
    """The fact that the bits are wrong for a port. Keyed by the Port_Binding's uuid."""

    is_on: bool = True


def _names_before_ours(db: Engine, group: str) -> list[str]:
    """The preferred members, also those that have lost their Chassis row, so that this loss changes no flow."""
    row = db.get(sb.HAChassisGroup, group)
    if row is None:
        return []
    ranks = []
    own_rank = (0, "")
    for member in filter(None, (db.get(sb.HAChassis, ref) for ref in row.ha_chassis)):
        chassis = db.get(sb.Chassis, member.chassis or "")
        rank = (member.priority, chassis.name if chassis else HAChassisIds.chassis_name(member.external_ids))
        if member.chassis == chassis_ref(db):
            own_rank = rank
        elif rank[1]:
            ranks.append(rank)
    return sorted(name for priority, name in ranks if (priority, name) > own_rank)


@query
def roles_of(db: Engine, ref: str) -> tuple[Role, ...]:
    """The roles that decide whether a port is here; none if its flows cannot be prepared."""
    port = db.get(sb.PortBinding, ref)
    if not is_hot(db) or port is None or port.type != "chassisredirect" or is_bridged(port):
        return ()
    duty = duty_of(db, ref)
    if duty is None:
        return ()
    networks = tuple(sorted(duty.networks))
    return tuple(Role(name, networks) for name in ("", *_names_before_ours(db, port.ha_chassis_group or "")))


_ROLES = each((SHARED_PORTS, lambda db, ref: roles_of(db, ref)))


def _disagreement(db: Engine, ref: str) -> Iterator[str]:
    roles = roles_of(db, ref)
    # While the switch has not reported on BFD, it knows better than this process.
    if roles and best_session(db) is not PeerState.UNREPORTED and is_here(db, ref) != is_served(db, roles):
        yield ref


DISAGREEMENTS = each((SHARED_PORTS, _disagreement))


class HotStandby:
    """Keeps the facts `Bit`, `Layout` and `Cold`. A role keeps its bit for as long as any port has the role."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._positions: dict[Role, int] = {}
        self._waiting: set[Role] = set()
        self._load_rule: Rule | None = None
        self._loaded_revision = -1

    def follow(self) -> None:
        db = self._db
        self._number_roles()
        numbered = tuple(sorted((position, role) for role, position in self._positions.items()))
        store(db, Layout, GATEWAY, Layout(numbered) if is_hot(db) else None)
        gained, lost = db.take(DISAGREEMENTS)
        for ref in lost:
            store(db, Cold, ref, None)
        for ref in gained:
            store(db, Cold, ref, Cold())

    def _number_roles(self) -> None:
        gained, lost = self._db.take(_ROLES)
        if not gained and not lost:
            return
        for role in lost:
            self._waiting.discard(role)
            self._positions.pop(role, None)
            store(self._db, Bit, repr(role), None)
        self._waiting.update(gained)

        free = sorted(set(range(FIRST_ROLE, POSITIONS)) - set(self._positions.values()))
        # All roles of a set of networks come together, because a port needs several.
        for role, position in zip(sorted(self._waiting, key=lambda role: (role.networks, role.gateway)), free):
            self._waiting.remove(role)
            self._positions[role] = position
            store(self._db, Bit, repr(role), Bit(position))

    def take_load_rule(self) -> Difference[Rule]:
        """The change of the flow that computes the bits, since the last call."""
        if self._db.revision == self._loaded_revision:
            return Difference((), ())
        self._loaded_revision = self._db.revision
        earlier = self._load_rule
        self._load_rule = rule = load_rule(self._db)
        if rule == earlier:
            return Difference((), ())
        return Difference((rule,) if rule else (), (earlier,) if earlier else ())


def _logical_table(db: Engine, ref: str) -> Iterator[int]:
    row = db.get(sb.LogicalFlow, ref) if is_hot(db) else None
    if row is not None:
        yield Pipeline[row.pipeline.upper()].openflow_table(row.table_id)


def _output_tables(db: Engine, _: str) -> tuple[int, ...]:
    return (OFTable.REMOTE_OUTPUT, OFTable.LOCAL_OUTPUT, OFTable.LOGICAL_TO_PHYSICAL) if is_hot(db) else ()


READING_TABLES = each(
    (some(sb.LogicalFlow, lambda row: "is_chassis_resident" in row.match), _logical_table), (Process, _output_tables)
)
"""The OpenFlow tables whose flows may match on the bits."""


@query
def _condition(db: Engine, roles: tuple[Role, ...]) -> Condition | None:
    value = 0
    for role in roles:
        bit = db.get(Bit, repr(role))
        if bit is None:
            return None
        value |= 1 << bit.position
    return Condition(value, value | 1 << ISOLATED)


@query
def condition_of(db: Engine, ref: str) -> Condition | None:
    """The bits with which a port is here; None if it has ordinary flows."""
    roles = roles_of(db, ref)
    return _condition(db, roles) if roles and db.get(Cold, ref) is None else None


@query
def condition_named(db: Engine, name: str) -> Condition | None:
    ref = port_ref(db, name) if is_hot(db) else None
    return condition_of(db, ref) if ref else None
