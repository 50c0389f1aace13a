"""Compiles any state of the northbound database on one pair of copies, and asks a question in it.

The copies have no hosts, so `Trial` also makes the changes that hosts would have made. For example, web1's port is
deleted in one state and exists in the next. Its new binding has no host, and is given the one that web1 has now.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from enum import IntEnum
from typing import NamedTuple

from pyovn.catalogue.placement import GATEWAYS
from pyovn.catalogue.reports import unbound_ports
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.timeline import changes_between
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.logical.hosts import listed
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds


class Grade(IntEnum):
    """How well the traffic passes. A transaction that lowers the grade breaks the connection."""

    INVALID = 0
    """No database can hold the state. Only a mixture of two states can be like that."""
    NO = 1
    UNKNOWN = 2
    UNCONFIRMED = 3
    PARTLY = 4
    """A *yes* for only one address family, or for only some backends or routes."""
    YES = 5


class Outcome(NamedTuple):
    grade: Grade
    sentence: str
    answer: Answer | None = None
    """None if the question has no meaning in the state, for example because an endpoint does not exist."""
    refusal: type[Unclear] | None = None
    """The kind of error that the question then has."""

    def differs(self, other: Outcome) -> bool:
        return (self.grade, self.sentence) != (other.grade, other.sentence)


def outcome_of(ask: Callable[[], Answer]) -> Outcome:
    try:
        answer = ask()
    except Unclear as unclear:
        return Outcome(Grade.NO, str(unclear), refusal=type(unclear))
    is_partial = answer.always is not True or answer.is_for_one_family
    grade = Grade.PARTLY if answer.verdict is Verdict.YES and is_partial else Grade[answer.verdict.name]
    return Outcome(grade, answer.sentence, answer)


def unless_same_path(outcome: Outcome, present: Outcome) -> Outcome:
    """The outcome for a search in which only a state counts as better whose traffic passes in another way than at
    present.
    """
    if outcome.answer is None or present.answer is None or outcome.grade < Grade.PARTLY:
        return outcome._replace(grade=min(outcome.grade, Grade.UNCONFIRMED))
    old = outcome.answer
    new = present.answer
    is_same_path = (old.way, old.back, old.depends) == (new.way, new.back, new.depends)
    return outcome._replace(grade=Grade.UNCONFIRMED if is_same_path else Grade.YES)


def _bind(port: sb.PortBinding, chassis: str | None) -> Update:
    """The update with which a host claims a port, or with None releases it."""
    return Update(sb.PortBinding, by_uuid(port.uuid), {"chassis": chassis, "up": chassis is not None})


def _conditions(port: sb.PortBinding) -> tuple[object, ...]:
    """The values by which a host decides whether to bind a port for which it has an interface."""
    return PortOptions.requested_chassis(port.options), port.options.get(InterfaceIds.iface_id_ver), port.tag


class Trial:
    """Moves a `Preview` from state to state, so that its ovn-northd compiles only the differences."""

    def __init__(
        self,
        preview: Preview,
        rows: Rows,
        ask: Callable[[Fetch, Fetch], Answer],
        holders: Mapping[str, str],
        renamed: Collection[str],
    ) -> None:
        """`rows` are those with which the preview was made.

        `ask` answers the question from a northbound and a southbound database. `holders` names the VM that has each
        virtual port now, which is assumed for all states. `renamed` has the former names of ports, which their
        interfaces are assumed to have still.
        """
        self.preview = preview
        self._rows = rows
        self._ask = ask
        self._holders = holders
        self._northbound, self._southbound = preview.stores
        self._bound = {row.logical_port: row for row in self._southbound.rows(sb.PortBinding).values() if row.chassis}
        self._renamed = renamed
        self._refused = self._refused_ports()
        self._preferred = {name: host for name, (_, host) in self._gateways().items()}

    def outcome(self, rows: Rows) -> Outcome:
        try:
            self.move_to(rows)
        except OvsdbError as error:
            return Outcome(Grade.INVALID, error.details or str(error))
        return outcome_of(lambda: self._ask(*self.preview.fetches))

    def move_to(self, rows: Rows) -> None:
        """Compile a state.

        The preview then describes the step from the previous state. Raises `OvsdbError` and changes nothing if the
        state is invalid.
        """
        preview = self.preview
        database = self._northbound.database
        changes = list(changes_between(self._rows, rows))
        # ovn-northd inserts an NB_Global row into a database that has none.
        own = [row for row in self._northbound.rows(nb.NBGlobal).values() if (nb.NBGlobal, row.uuid) not in self._rows]
        changes += (Change(nb.NBGlobal, row.uuid, row, None) for row in own)
        preview.northbound = []
        preview.southbound = []
        database.apply((database.tables[change.table.__table__], change.uuid, change.new) for change in changes)
        self._rows = rows
        preview.rows = changes
        preview.transact([])
        if updates := [
            *self._lost_bindings(),
            *self._claims(),
            *self._former_bindings(),
            *self._moved_gateways(),
            *self._logged_sessions(),
        ]:
            self._southbound.transact(updates)
            preview.transact([])

    def _lost_bindings(self) -> list[Update]:
        """Bind the ports again that were missing in another state, as their hosts would."""
        updates = []
        for name, was in self._bound.items():
            for row in self._southbound.find(sb.PortBinding, "logical_port", name):
                if row.chassis is None and row.type not in GATEWAYS:
                    updates.append(Update(sb.PortBinding, by_uuid(row.uuid), {"chassis": was.chassis, "up": was.up}))
        for name, holder in self._holders.items():
            for row in self._southbound.find(sb.PortBinding, "logical_port", name):
                if row.virtual_parent is None:
                    updates.append(Update(sb.PortBinding, by_uuid(row.uuid), {"virtual_parent": holder}))
        return updates

    def _refused_ports(self) -> dict[str, tuple[sb.PortBinding, sb.Chassis]]:
        """The unbound ports whose host is known, because it reports their interface, or has their parent."""
        hosts: dict[str | None, sb.Chassis] = {row.uuid: row for row in self._southbound.rows(sb.Chassis).values()}
        places: dict[str, str | None] = {}
        for host in self._southbound.rows(sb.ChassisPrivate).values():
            places |= dict.fromkeys(unbound_ports(host.external_ids), host.chassis)
        found = {}
        for row in self._southbound.rows(sb.PortBinding).values():
            parent = self._bound.get(row.parent_port or "")
            place = parent.chassis if parent else places.get(row.logical_port)
            if not row.chassis and place in hosts:
                found[row.logical_port] = row, hosts[place]
        return found

    def _claims(self) -> list[Update]:
        """Bind each refused port to its host in the states that set other conditions for it, and release it in all
        others.
        """
        updates = []
        for name, (now, host) in self._refused.items():
            for row in self._southbound.find(sb.PortBinding, "logical_port", name):
                wanted = listed(PortOptions.requested_chassis(row.options))
                is_allowed = not wanted or host.name in wanted or host.hostname in wanted
                chassis = host.uuid if is_allowed and _conditions(row) != _conditions(now) else None
                if chassis != row.chassis:
                    updates.append(_bind(row, chassis))
        return updates

    def _former_bindings(self) -> list[Update]:
        """Bind the ports that have their former names to the hosts that they request, or else to any host with a VM."""
        updates = []
        usual = min((row.chassis for row in self._bound.values() if row.chassis and not row.type), default=None)
        for name in self._renamed:
            for row in self._southbound.find(sb.PortBinding, "logical_port", name):
                if not row.type and row.chassis is None and (chassis := row.requested_chassis or usual):
                    updates.append(_bind(row, chassis))
        return updates

    def _gateways(self) -> dict[str, tuple[sb.PortBinding, str | None]]:
        """Each port of a gateway by name, with the registered chassis that has the highest priority for it."""
        found = dict[str, tuple[sb.PortBinding, str | None]]()
        groups = self._southbound.rows(sb.HAChassisGroup)
        members = self._southbound.rows(sb.HAChassis)
        hosts = {row.name: row.uuid for row in self._southbound.rows(sb.Chassis).values()}
        for row in self._southbound.rows(sb.PortBinding).values():
            if row.type == "l3gateway":
                found[row.logical_port] = row, hosts.get(PortOptions.l3gateway_chassis(row.options))
            elif row.type == "chassisredirect":
                group = groups.get(row.ha_chassis_group) if row.ha_chassis_group else None
                registered = [members[uuid] for uuid in group.ha_chassis if members[uuid].chassis] if group else []
                first = max(registered, key=lambda each: each.priority, default=None)
                found[row.logical_port] = row, first.chassis if first else None
        return found

    def _moved_gateways(self) -> list[Update]:
        """Bind each gateway port to the host that a state prefers.

        If that is the same as now, keep the result of any failover.
        """
        updates = []
        for name, (row, host) in self._gateways().items():
            if host == self._preferred.get(name):
                host = self._bound[name].chassis if name in self._bound else None
            if host != row.chassis:
                updates.append(_bind(row, host))
        return updates

    def _logged_sessions(self) -> list[Update]:
        """Give the BFD sessions the status that the northbound database had in this state."""
        updates = []
        for session in self._northbound.rows(nb.BFD).values():
            logged = self._rows.get((nb.BFD, session.uuid))
            status = logged.status if isinstance(logged, nb.BFD) else None
            for row in self._southbound.find(sb.BFD, "logical_port", session.logical_port):
                if status and row.dst_ip == session.dst_ip and row.status != status:
                    updates.append(Update(sb.BFD, by_uuid(row.uuid), {"status": status}))
        return updates
