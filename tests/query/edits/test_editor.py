"""Tests of `Editor`, the state machine of ovn-ic and ovn-controller-vtep: it writes only while connected, and isolates
refused edits.
"""

import logging

import pytest

from pyovn.core.machine import NEVER
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Delete, Insert, Update, by_uuid
from pyovn.ovsdb.store import Pending
from pyovn.query import each
from pyovn.query.edits.editor import Editor
from pyovn.query.edits.values import differing
from pyovn.schemas import nb, sb
from tests.northd.differential import new_database


def named(db, ref):
    """Yields the edit that renames an address set to its `external_ids:asks`.

    A duplicate name makes the database refuse it.
    """
    row = db.get(nb.AddressSet, ref)
    yield from differing(row, name=row.external_ids.get("asks", row.name))


class World:
    def __init__(self):
        database = new_database(nb)
        self.client = Local(database)
        self.store = Local(database)
        self.other = Local(new_database(sb))
        stores = {nb.__name__: self.store, sb.__name__: self.other}
        tables = {nb.__name__: (nb.AddressSet,), sb.__name__: ()}
        self.editor = Editor(stores, tables, each((nb.AddressSet, named)), log=logging.getLogger("editor"))

    def ask(self, **wishes):
        self.client.transact(
            [Insert(nb.AddressSet, {"name": name, "external_ids": {"asks": asks}}) for name, asks in wishes.items()]
        )

    def row(self, name):
        return by_uuid(next(iter(self.client.find(nb.AddressSet, "name", name))).uuid)

    @property
    def names(self):
        return {row.name for row in self.client.rows(nb.AddressSet).values()}


@pytest.fixture
def world():
    return World()


def test_refused_edit_is_logged_blocks_no_other_and_is_retried(world, caplog):
    world.ask(taken="taken", a="a1", b="b1", wrong="taken", c="c1")
    world.editor.tick(0.0)
    assert world.names == {"taken", "a1", "b1", "wrong", "c1"}
    (line,) = world.editor.left_out
    assert line.startswith(f"NB refuses Address_Set {world.row('wrong')[0].value}: ") and len(caplog.messages) == 1
    sent = world.editor.transactions
    world.ask(d="d1")
    world.editor.tick(0.5)
    assert "d1" in world.names and world.editor.transactions == sent + 1
    world.client.transact([Delete(nb.AddressSet, world.row("taken"))])
    world.editor.tick(world.editor.due())
    assert "wrong" not in world.names and world.editor.left_out == [] and world.editor.due() == NEVER


def test_edit_is_recomputed_from_current_rows_after_a_refused_transaction(world, monkeypatch):
    world.ask(a="a1", b="b1")
    pending = Pending()
    monkeypatch.setattr(world.store, "transact", lambda operations: pending)
    world.editor.tick(0.0)
    monkeypatch.undo()
    world.client.transact([Update(nb.AddressSet, world.row("a"), {"external_ids": {}})])
    pending.done, pending.error = True, OvsdbError("constraint violation")
    world.editor.tick(0.1)
    assert world.names == {"a", "b1"}


def test_nothing_is_written_or_due_while_a_database_is_disconnected(world):
    world.ask(taken="taken", wrong="taken")
    world.editor.tick(0.0)
    world.other.connected = False
    world.ask(a="a1")
    world.editor.tick(100.0)
    assert "a" in world.names and not world.editor.is_active and world.editor.due() == NEVER
    world.other.connected = True
    world.editor.tick(101.0)
    assert "a1" in world.names
