"""Tests that value classes behave the same in daemons, which use msgspec and `enum`, and in command-line tools, which
do not.
"""

from __future__ import annotations

import copy
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest

from pyovn.core import plain_value, value
from pyovn.core.role import LEAN_OPTION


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


@pytest.mark.parametrize("before", [0, plain_value.FEW + 1], ids=["few", "many"])
def test_value_cannot_be_changed_but_can_be_copied(kinds, before):
    point, _ = make(kinds)
    for x in range(before):
        point(x)
    made = point(1)
    with pytest.raises(AttributeError, match="immutable"):
        made.x = 2
    with pytest.raises(AttributeError, match="immutable"):
        del made.y
    assert made == copy.copy(made) == copy.deepcopy(made) == point(1, 5)


def test_members_of_enumerations_print_their_names_and_are_not_copied(kinds):
    class Colour(kinds.Enum):
        RED = (1, 2)

    class Role(kinds.IntEnum):
        MASTER = 2

    assert (str(Colour.RED), f"{Colour.RED}", repr(Colour.RED)) == ("Colour.RED", "Colour.RED", "<Colour.RED: (1, 2)>")
    assert (str(Role.MASTER), f"{Role.MASTER}", repr(Role.MASTER)) == ("2", "2", "<Role.MASTER: 2>")
    assert copy.deepcopy(Colour.RED) is Colour.RED and copy.deepcopy(Role.MASTER) is Role.MASTER
    assert len(Role) == 1 and isinstance(Role.MASTER, kinds.Enum)


def test_combined_flags_belong_to_their_class(kinds):
    class Flag(kinds.IntFlag):
        UP = 1
        DOWN = 2
        LIVE = 4

    both = Flag.UP | Flag.LIVE
    assert repr(both) == "<Flag.UP|LIVE: 5>" and str(both) == "5" and repr(Flag(0)) == "<Flag: 0>"
    assert repr(both | 16) == "<Flag.UP|LIVE|16: 21>"
    assert Flag.UP in both and Flag.DOWN not in both and list(both) == [Flag.UP, Flag.LIVE]
    assert ~both is Flag.DOWN and 7 & Flag.UP is Flag.UP and both ^ Flag.UP is Flag.LIVE


DESCRIBE_CLASSES = """
import importlib, pathlib, sys
sys.path.append(sys.argv[1])
from pyovn.core import value
print(value.Value.__module__)
for file in sorted(pathlib.Path(sys.argv[1], "pyovn/openflow").rglob("*.py")):
    if "pyovn.core.value" in file.read_text():
        module = importlib.import_module(".".join(file.relative_to(sys.argv[1]).with_suffix("").parts))
        for name, kind in vars(module).items():
            if isinstance(kind, type) and kind.__module__ == module.__name__:
                print(name, list(kind) if hasattr(kind, "__members__") else getattr(kind, "__struct_fields__", ""))
"""


def test_only_a_lean_process_gets_the_plain_classes_and_they_have_the_same_fields_and_members():
    def described(*options):
        command = [sys.executable, "-I", "-S", *options, "-c", DESCRIBE_CLASSES, Path(value.__file__).parents[2]]
        return subprocess.check_output(command, text=True).splitlines()

    usual = described()
    lean = described(*LEAN_OPTION)
    assert (usual[0], lean[0]) == ("msgspec", plain_value.__name__)
    assert len(lean) > 100 and lean[1:] == usual[1:]
