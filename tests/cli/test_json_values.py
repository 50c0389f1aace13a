"""`json_values` reads and writes the same JSON as the standard library's `json`."""

from __future__ import annotations

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.core.json_values import text_of, value_at, value_of

ATOMS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text()
VALUES = st.recursive(ATOMS, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=20)


@pytest.mark.long
@given(VALUES)
def test_json_values_round_trip_and_are_encoded_like_the_standard_library(value: Any) -> None:
    assert text_of(value) == json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    assert text_of(value, spaced=True, sort_keys=True) == json.dumps(value, ensure_ascii=False, sort_keys=True)
    assert value_of(f" {text_of(value)}\n") == value


@pytest.mark.parametrize("text", ["", " ", "{", "[1", '"a', "[1] 2", "{1:2}", "nul", '"\t"'])
def test_invalid_json_is_refused(text: str) -> None:
    with pytest.raises(ValueError):
        value_of(text)


def test_value_at_parses_one_of_several_concatenated_values_and_returns_its_end() -> None:
    assert value_at('{"a":1}{"b":2}') == ({"a": 1}, 7)
    assert value_at('{"a":1}{"b":2}', 7) == ({"b": 2}, 14)
