"""Operations and results compare by value."""

from __future__ import annotations

from pyovn.ovsdb.operation import Condition, Delete, Named, Result, by_uuid
from tests.ovsdb.sample import House


def test_operations_and_results_compare_by_value() -> None:
    assert Delete(House, by_uuid("u")) == Delete(House, [Condition("_uuid", "==", "u")])
    assert Result() == Result(None, None, None)
    assert Named("x") == "x" and type(Named("x")) is not str
