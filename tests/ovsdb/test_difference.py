"""Computing and applying the differences between column values."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.ovsdb.data.difference import diff_type, difference, patched
from pyovn.ovsdb.data.schema import BaseType, Type

MAYBE = Type(BaseType("string"), min=0)
SET = Type(BaseType("integer"), min=1, max=3)
MAP = Type(BaseType("string"), BaseType("string"), 0, None)


@pytest.mark.parametrize(
    ("type_", "old", "new", "diff"),
    [
        (MAYBE, "a", None, None),
        (MAYBE, None, "b", "b"),
        (SET, (1, 2), (2, 3), (1, 3)),
        (SET, tuple(range(100)), tuple(range(50, 150)), (*range(50), *range(100, 150))),
        (MAP, {"a": "b", "c": "d"}, {"c": "d", "e": "f"}, {"a": "b", "e": "f"}),
        (MAP, {"c": "d", "e": "f"}, {"c": "x"}, {"c": "x", "e": "f"}),
    ],
)
def test_column_value_diffs_are_computed_and_applied(type_: Type, old: Any, new: Any, diff: Any) -> None:
    assert difference(type_, old, new) == diff
    assert patched(type_, old, diff) == new


def test_type_of_a_set_difference_has_no_size_limits() -> None:
    assert diff_type(SET) == Type(BaseType("integer"), min=0, max=None)
    assert diff_type(MAYBE) is MAYBE


SETS = st.sets(st.integers(0, 5)).map(lambda held: tuple(sorted(held)))
MAPS = st.dictionaries(st.sampled_from("abc"), st.sampled_from("xyz")).map(lambda held: dict(sorted(held.items())))


@given(SETS, SETS, MAPS, MAPS)
def test_applying_the_diff_of_two_sets_or_maps_to_the_old_value_gives_the_new_value(
    a: Any, b: Any, c: Any, d: Any
) -> None:
    assert patched(SET, a, difference(SET, a, b)) == b
    assert patched(MAP, c, difference(MAP, c, d)) == d
