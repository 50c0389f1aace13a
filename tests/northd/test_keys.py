"""Tests of the tunnel key allocator: existing, requested and newly assigned keys."""

from __future__ import annotations

from random import Random

import pytest

from pyovn.northd.keys import HOST_TABLES, REST, DatapathKeys, Keys
from pyovn.northd.southbound.datapaths import ROUTER, KeyRequest


def ask(owner: str, requested: int = 0, scope: str = "sw") -> KeyRequest:
    return KeyRequest(scope, owner, requested)


def allot(keys: Keys, *requests: KeyRequest, highest: int = 9) -> dict[str, int | None]:
    return {request.owner: key for request, key in keys.allot(requests, highest)}


def nothing_known(request: KeyRequest) -> int | None:
    return None


def test_port_key_is_not_reused_at_once() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a"), ask("b")) == {"a": 1, "b": 2}
    assert list(keys.release((ask("b"),))) == [ask("b")]
    assert allot(keys, ask("c")) == {"c": 3}


def test_a_datapath_gets_the_lowest_free_key() -> None:
    keys = Keys(nothing_known, lowest=True)
    assert allot(keys, ask("a", scope=""), ask("b", scope=""), ask("c", scope="")) == {"a": 1, "b": 2, "c": 3}
    list(keys.release((ask("b", scope=""),)))
    assert allot(keys, ask("d", scope="")) == {"d": 2}


def test_released_tunnel_keys_are_reused_only_when_no_unused_key_is_left() -> None:
    keys = Keys(nothing_known, lowest=True)
    keys.cycles = True
    assert allot(keys, ask("a"), ask("b"), ask("c"), highest=4) == {"a": 1, "b": 2, "c": 3}
    list(keys.release((ask("a"), ask("c"))))
    assert allot(keys, ask("d"), highest=4) == {"d": 4}
    assert allot(keys, ask("e"), ask("f"), ask("g"), highest=4) == {"e": 1, "f": 3, "g": None}


def test_key_of_a_deleted_port_is_reused_last_even_after_wraparound() -> None:
    keys = Keys(nothing_known)
    given = []
    keys.cycles = True
    assert allot(keys, ask("a"), ask("other", scope="elsewhere"), highest=5) == {"a": 1, "other": 1}
    assert allot(keys, ask("top", 5), highest=5) == {"top": 5}
    for _ in range(5):
        given += allot(keys, ask("b"), highest=5).values()
        list(keys.release((ask("b"),)))
        allot(keys, highest=5)
    assert given == [2, 3, 4, 2, 3]
    assert allot(keys, ask("more", scope="elsewhere"), highest=5) == {"more": 2}


def test_existing_tunnel_keys_are_kept() -> None:
    keys = Keys(lambda request: 5 if request.owner == "old" else None)
    assert allot(keys, ask("new"), ask("old")) == {"old": 5, "new": 6}


def test_requested_key_is_granted_first_and_a_second_request_for_it_is_reported() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a"), ask("b", 1), ask("c", 1)) == {"b": 1, "a": 2, "c": 3}
    assert [problem.row.name for problem in keys.problems.values()] == ["c"]


def test_requested_datapath_key_beyond_24_bits_is_reported() -> None:
    keys = Keys(nothing_known, lowest=True)
    assert allot(keys, ask("transit", 16711683, scope=""), ask("sw", 1 << 24, scope="")) == {
        "transit": 16711683,
        "sw": 1,
    }
    assert [problem.row.name for problem in keys.problems.values()] == ["sw"]


def test_requested_key_displaces_an_assigned_one() -> None:
    keys = Keys(nothing_known)
    allot(keys, ask("a"), ask("b"), ask("c"))
    list(keys.release((ask("a"),)))
    assert allot(keys, ask("a", 2)) == {"a": 2, "b": 4}
    list(keys.release((ask("b"),)))
    assert allot(keys, ask("b", 2), highest=3) == {"b": 1}
    assert [problem.row.name for problem in keys.problems.values()] == ["b"]


def test_displaced_port_gets_no_key_if_none_is_free() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a"), highest=1) == {"a": 1}
    assert allot(keys, ask("b", 1), highest=1) == {"b": 1, "a": None}


def test_refused_tunnel_key_request_is_granted_when_the_keys_holder_is_deleted() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a", 1), ask("b", 1), ask("c", 1)) == {"a": 1, "b": 2, "c": 3}
    list(keys.release((ask("a", 1),)))
    assert allot(keys) == {"b": 1, "c": 3}, "a port that is refused again keeps its key"
    assert [problem.row.name for problem in keys.problems.values()] == ["c"]


def test_current_owner_keeps_a_key_that_two_rows_request() -> None:
    keys = Keys(lambda request: {"a": 2, "b": 1}[request.owner])
    assert allot(keys, ask("a", 1), ask("b", 1)) == {"b": 1, "a": 2}


def test_row_whose_requested_tunnel_key_is_in_use_keeps_its_current_key() -> None:
    keys = Keys(lambda request: {"a": 1, "b": 5}[request.owner])
    assert allot(keys, ask("a", 1), ask("b", 1)) == {"a": 1, "b": 5}
    assert [problem.row.name for problem in keys.problems.values()] == ["b"]


def test_gateway_port_gets_its_key_before_its_chassisredirect_port() -> None:
    assert allot(Keys(nothing_known), ask("cr-out"), ask("out"), ask("z")) == {"out": 1, "cr-out": 2, "z": 3}


def test_each_datapath_has_its_own_key_range_and_exhaustion_is_reported() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a", scope="x"), ask("b", scope="y"), highest=1) == {"a": 1, "b": 1}
    assert allot(keys, ask("c", scope="x"), highest=1) == {"c": None}
    assert "all keys exhausted: 1 are taken" in keys.problems["x", "c"].sentence


def test_row_without_a_key_gets_one_when_a_key_becomes_available() -> None:
    keys = Keys(nothing_known)
    assert allot(keys, ask("a"), ask("b"), ask("c"), highest=1) == {"a": 1, "b": None, "c": None}
    assert allot(keys, highest=1) == {}
    assert allot(keys, highest=2) == {"b": 2, "c": None}, "there are more keys"
    assert list(keys.release((ask("a"), ask("c")))) == [ask("a"), ask("c")], "a request without a key is released too"
    assert not keys.problems
    assert allot(keys, ask("d"), ask("e"), highest=2) == {"d": 1, "e": None}
    list(keys.release((ask("b"),)))
    assert allot(keys, highest=2) == {"e": 2}, "one was freed"


def test_switches_get_their_keys_before_routers() -> None:
    router = KeyRequest("", "a", 0, kind=ROUTER)
    assert allot(Keys(nothing_known, lowest=True), router, ask("b", scope="")) == {"b": 1, "a": 2}


def test_mirror_ports_get_their_keys_last() -> None:
    copies = KeyRequest("sw", "a", 0, fleeting=True)
    assert allot(Keys(nothing_known), copies, ask("b")) == {"b": 1, "a": 2}


def test_released_key_is_not_reused_until_the_next_allocation_round() -> None:
    keys = Keys(nothing_known, lowest=True, patient=True)
    assert allot(keys, ask("a")) == {"a": 1}
    list(keys.release((ask("a"),)))
    assert allot(keys, ask("b")) == {"b": 2}
    assert allot(keys, ask("c")) == {"c": 1}


def test_existing_tunnel_key_above_the_current_maximum_is_kept() -> None:
    keys = Keys(lambda request: {"old": 3000, "asking": 4000}.get(request.owner))
    assert allot(keys, ask("old"), ask("asking", 4000), ask("new")) == {"old": 3000, "asking": 4000, "new": 1}
    assert not keys.problems


def test_second_port_with_a_duplicate_name_gets_a_tunnel_key_when_the_first_is_deleted() -> None:
    keys = Keys(lambda request: 5 if request.scope == "y" else None)
    here = ask("p", scope="x")
    there = ask("p", scope="y")
    assert list(keys.allot((here, there), 9)) == [(there, 5)]
    assert list(keys.release((there,))) == [there]
    assert list(keys.allot((), 9)) == [(here, 1)]


@pytest.mark.parametrize(("size", "highest"), [(300, 4095), (3400, 4095), (5000, 5700)])
def test_datapath_keys_follow_the_size_of_the_network_and_rest_before_they_return(size, highest):
    random = Random(1)
    keys = DatapathKeys(nothing_known)
    keys.cycles = True
    held = allot(keys, *(ask(str(number), scope="") for number in range(size)), highest=1 << 23)
    owners = list(held)
    freed_at = {}
    for number in range(size, size + 6000):
        owner = owners.pop(random.randrange(size))
        list(keys.release((ask(owner, scope=""),)))
        freed_at[held.pop(owner)] = number
        owners.append(str(number))
        held |= allot(keys, ask(str(number), scope=""), highest=1 << 23)
        key = held[str(number)]
        assert key <= highest and key not in HOST_TABLES
        assert number - freed_at.get(key, -REST) >= REST
    assert len(set(held.values())) == size


@pytest.mark.parametrize("cycles", [False, True])
def test_numbers_of_the_hosts_routing_tables_are_assigned_last(cycles):
    keys = DatapathKeys(nothing_known)
    keys.cycles = cycles
    given = allot(keys, *(ask(f"{number:03}", scope="") for number in range(258)), highest=257)
    assert list(given.values())[250:] == [251, 256, 257, 252, 253, 254, 255, None]
