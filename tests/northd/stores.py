"""A test fixture: ovn-northd between two in-process databases."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from tests.northd.differential import dump_of, new_database, put


class Pair:
    """A northbound and a southbound database, an ovn-northd between them, and a client of each."""

    def __init__(self) -> None:
        self.nb_database = new_database(nb)
        self.sb_database = new_database(sb)
        self.nb, self.sb = Local(self.nb_database), Local(self.sb_database)
        self.locks = Locks()
        self.northd = self.another_northd()

    def another_northd(self) -> Northd:
        """Another ovn-northd on the same databases. It is on standby while the first holds the lock."""
        return Northd(Local(self.nb_database), Local(self.sb_database, self.locks, "ovn_northd"))

    def hand_over(self, successor: Northd) -> Northd:
        """Pass the lock to the standby `successor`. Returns the former instance, which is now on standby."""
        former, self.northd = self.northd, successor
        self.locks.release("ovn_northd", former.sb)
        self.locks.request("ovn_northd", former.sb)
        former.tick(0.0)
        successor.tick(0.0)
        assert successor.is_active
        assert not former.is_active
        return former

    def commit_nb(self, *operations: Operation, now: float = 0.0) -> None:
        """Run a northbound transaction, then tick ovn-northd."""
        outcome = self.nb.transact(operations)
        assert outcome.error is None, outcome.error
        self.northd.tick(now)

    def commit_sb(self, *operations: Operation, now: float = 0.0) -> None:
        """Run a southbound transaction, as a chassis would, then tick ovn-northd."""
        outcome = self.sb.transact(operations)
        assert outcome.error is None, outcome.error
        self.northd.tick(now)

    def load(self, rows: Iterable[Table], now: float = 0.0) -> None:
        """Replace the contents of the northbound tables that these rows belong to, then tick ovn-northd."""
        tables: dict[str, list[Table]] = {}
        for row in rows:
            tables.setdefault(type(row).__table__, []).append(row)
        put(self.nb_database, tables)
        self.northd.tick(now)

    def southbound[T: Table](self, table: type[T]) -> list[T]:
        return list(self.sb.rows(table).values())

    def northbound[T: Table](self, table: type[T]) -> list[T]:
        return list(self.nb.rows(table).values())


def restart_differences(pair: Pair) -> str:
    """Describe the changes that a freshly started ovn-northd would write; "" if it writes nothing."""
    before = dump_of(pair.sb_database), dump_of(pair.nb_database)
    anew = Northd(Local(pair.nb_database), Local(pair.sb_database))
    anew.tick(0.0)
    if not anew.transactions:
        return ""
    changes = []
    for old, new in zip(before, (dump_of(pair.sb_database), dump_of(pair.nb_database))):
        for table in new:
            was = old[table]
            now = new[table]
            changes += [
                f"{table} {uuid}: {was.get(uuid)} -> {now.get(uuid)}"
                for uuid in was | now
                if was.get(uuid) != now.get(uuid)
            ]
    return "\n".join(changes) or "a transaction that changes nothing"
