"""Tests that value classes behave the same in daemons, which use msgspec and `enum`, and in command-line tools, which
do not.
"""

from __future__ import annotations

from types import ModuleType

import pytest

from pyovn.core import plain_value, value


@pytest.fixture(params=[value, plain_value], ids=["msgspec", "plain"])
def kinds(request: pytest.FixtureRequest) -> ModuleType:
    return request.param


def make(kinds: ModuleType) -> tuple[type, type]:
    class Point(kinds.Value, frozen=True):
        x: int
        y: int = 5

    class Other(kinds.Value, frozen=True, gc=False):
        x: int
        y: int = 5

    return Point, Other


@pytest.mark.parametrize("before", [0, plain_value.FEW + 1], ids=["few", "many"])
def test_value_objects_are_equal_only_with_the_same_class_and_fields(kinds: ModuleType, before: int) -> None:
    point, other = make(kinds)
    for x in range(before):
        point(x)
    assert point(1) == point(1, 5) == point(y=5, x=1)
    assert point(1) != point(2) and point(1) != other(1)
    assert len({point(1), point(1, 5), point(1, 6)}) == 2
    assert repr(point(1)).endswith("Point(x=1, y=5)")
    assert kinds.replace(point(1), y=7) == point(1, 7)
    match point(3, 4):
        case point(x, y):  # type: ignore[misc]
            assert (x, y) == (3, 4)


@pytest.mark.parametrize("before", [0, plain_value.FEW + 1], ids=["few", "many"])
@pytest.mark.parametrize(("values", "named"), [((), {}), ((1, 2, 3), {}), ((1,), {"z": 1}), ((1,), {"x": 1})])
def test_value_constructor_refuses_missing_and_unknown_fields(
    kinds: ModuleType, before: int, values: tuple[int, ...], named: dict[str, int]
) -> None:
    point, _ = make(kinds)
    for x in range(before):
        point(x)
    with pytest.raises(TypeError):
        point(*values, **named)


def test_enumerations_support_lookup_by_name_and_value_and_combining_flags(kinds: ModuleType) -> None:
    class Colour(kinds.Enum):
        RED = (1, 2)
        BLUE = (3, 4)

    class Role(kinds.IntEnum):
        EQUAL = 1
        MASTER = 2

    class Flag(kinds.IntFlag):
        UP = 1
        LIVE = 4

    assert (
        Colour((3, 4)) is Colour.BLUE
        and Colour.BLUE.name == "BLUE"
        and [each.value for each in Colour] == [(1, 2), (3, 4)]
    )
    assert Role(2) is Role.MASTER and Role["EQUAL"] == 1 and f"{Role.MASTER:d}" == "2" and "MASTER" in Role.__members__
    assert Flag.UP | Flag.LIVE == 5 and [flag.name for flag in Flag] == ["UP", "LIVE"] and Flag(5) & Flag.UP
    with pytest.raises(ValueError, match="3"):
        Role(3)


def test_subclass_adds_fields_after_its_base_has_a_generated_constructor(kinds: ModuleType) -> None:
    point, _ = make(kinds)

    class Deep(point, frozen=True):
        z: int = 7

    for x in range(2 * plain_value.FEW):
        point(x)
    assert Deep(1, z=3) == Deep(1, 5, 3) != Deep(1)
