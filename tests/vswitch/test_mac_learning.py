"""Tests of the MAC learning table: addresses are learned, moved, evicted and expired."""

from __future__ import annotations

from pyovn.vswitch.model.mac_learning import MacTable, expire, find, forget_port, learn, next_expiry


def test_mac_address_is_found_on_the_port_where_it_was_last_learned() -> None:
    table = MacTable()
    assert learn(table, 0, 7, 1, now=0.0) == ((0, 7),)
    assert learn(table, 0, 7, 1, now=1.0) == ()
    assert learn(table, 0, 7, 2, now=2.0) == ((0, 7),)
    assert (find(table, 0, 7), find(table, 5, 7), find(table, 0, 8)) == (2, None, None)


def test_packet_that_is_reported_late_does_not_undo_a_later_move() -> None:
    table = MacTable()
    learn(table, 0, 7, 2, now=5.0)
    assert learn(table, 0, 7, 1, now=4.5) == ()
    assert find(table, 0, 7) == 2


def test_idle_mac_entries_expire() -> None:
    table = MacTable(idle_s=10.0)
    learn(table, 0, 7, 1, now=0.0)
    learn(table, 0, 8, 1, now=5.0)
    assert next_expiry(table) == 10.0
    assert (expire(table, 9.0), expire(table, 10.0)) == ([], [(0, 7)])
    assert (find(table, 0, 7), find(table, 0, 8)) == (None, 1)


def test_entry_expires_at_exactly_the_announced_time() -> None:
    for step in range(200):
        table = MacTable(idle_s=300.0)
        learn(table, 0, 7, 1, now=730.013 + 17.377 * step)
        assert expire(table, next_expiry(table)) == [(0, 7)]


def test_least_recently_learned_mac_entry_is_evicted_from_a_full_table() -> None:
    table = MacTable(limit=2)
    for now, address in enumerate((7, 8, 7, 9)):
        learn(table, 0, address, 1, now=now)
    assert [address for _, address in table.learned] == [7, 9]


def test_port_with_the_most_addresses_loses_its_entries_first() -> None:
    table = MacTable(limit=4)
    learn(table, 0, 7, 1, now=0.0)
    for address in range(100, 200):
        changed = learn(table, 0, address, 2, now=address)
    assert changed == ((0, 199), (0, 196))
    assert find(table, 0, 7) == 1 and len(table.learned) == 4


def test_entries_are_removed_with_their_port() -> None:
    table = MacTable()
    learn(table, 0, 7, 1, now=0.0)
    assert forget_port(table, 1) and not forget_port(table, 1)
    assert find(table, 0, 7) is None and next_expiry(table) == float("inf")
