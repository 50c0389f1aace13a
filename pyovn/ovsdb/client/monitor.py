"""The state of one monitor of a `Replica`: its rows, its id and conditions, and the transaction from which it can
resume.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import Copying
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.history import NO_TRANSACTION

METHODS = ("monitor_cond_since", "monitor_cond", "monitor")
FORM = {"monitor_cond_since": "update3", "monitor_cond": "update2", "monitor": "update"}


@dataclass(slots=True, eq=False)
class Monitor:
    copy: Copying
    first_ident: list[Any]
    ident: list[Any] = field(default_factory=list)
    former_ident: list[Any] | None = None
    """Each change of conditions renames the monitor, and the old id stays valid until the first update under the new
    id.
    """
    refusals: int = 0
    """The number of `METHODS` that the server has refused."""
    last_transaction: str = NO_TRANSACTION
    """The id of the transaction to resume from after a reconnection. The copy has exactly the rows that met the current
    conditions at that transaction.
    """
    unapplied: set[str] = field(default_factory=set)
    """The tables whose conditions have changed since the last request."""
    is_changing: bool = False
    """Whether a change of conditions is in flight, or the start or cancellation that stands for one."""
    is_open: bool = False
    """Whether the monitor was requested on this connection, and not canceled."""

    @property
    def method(self) -> str:
        return METHODS[self.refusals]

    @property
    def conditions_applied(self) -> bool:
        # A server without conditional monitors sends every row, so there are no conditions to wait for.
        return not self.is_changing and (not self.unapplied or self.method == "monitor")

    @property
    def selects_rows(self) -> bool:
        """Whether any row could meet the conditions."""
        return any(interest.where != () for interest in self.copy.interests.values())

    def has_ident(self, ident: Any) -> bool:
        return ident is not None and ident in (self.ident, self.former_ident)

    def request(self, schema: DatabaseSchema) -> list[Any]:
        """The parameters for `method`. Raises `OvsdbError` if the copy cannot accept the schema."""
        self.ident = self.first_ident
        self.former_ident = None
        self.is_open = True
        params = [self.copy.name, self.ident, self.copy.requests(schema, conditional=self.method != "monitor")]
        if self.unapplied:
            # The last transaction id refers to the rows under the old conditions, so all rows must be fetched.
            self.last_transaction = NO_TRANSACTION
        self.unapplied.clear()
        return [*params, self.last_transaction] if self.method == "monitor_cond_since" else params

    def change(self, schema: DatabaseSchema, number: int) -> list[Any] | None:
        """The parameters of a `monitor_cond_change`, if one is to be sent now. `number` makes the new id unique."""
        if self.is_changing or self.conditions_applied:
            return None
        names = sorted(self.unapplied & schema.tables.keys())
        self.unapplied = set()
        changed = {}
        for name in names:
            where = self.copy.interests[name].where_for(schema.tables[name])
            changed[name] = [{"where": [True] if where is None else self.copy.conditions(name, where)}]
        if not changed:
            return None
        self.is_changing = True
        self.former_ident, self.ident = self.ident, [*self.first_ident, number]
        return [self.former_ident, self.ident, changed]

    def end_change(self) -> None:
        if self.former_ident is not None:
            # No update has arrived under the new conditions, so the last transaction id belongs to the old ones. Forget
            # it, so that a reconnection fetches all rows.
            self.last_transaction = NO_TRANSACTION
            self.former_ident = None
        self.is_changing = False

    def lose_connection(self) -> None:
        if self.is_changing:
            self.last_transaction = NO_TRANSACTION
        self.is_changing = self.is_open = False

    def drop_rows(self) -> list[Change]:
        """Empty the copy of a monitor that the server does not have."""
        self.last_transaction = NO_TRANSACTION
        return self.copy.replace_all({}, form=FORM[self.method], transaction_id=NO_TRANSACTION)
