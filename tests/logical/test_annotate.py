"""Tests of annotation: the expansion of predicates and subfields, and the addition of prerequisites."""

from __future__ import annotations

import pytest

from pyovn.core.value import replace
from pyovn.logical.annotate import annotate, field_needs
from pyovn.logical.expression import format_expression
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.logical.symbols import SYMBOLS
from tests.logical.recorded import SCOPE, parametrize


def read(text: str, scope: Scope = SCOPE) -> str:
    try:
        return format_expression(annotate(parse(text, scope), scope))
    except LogicalError as error:
        return str(error)


@parametrize("annotate.txt")
def test_annotated_expression_equals_the_recording(text: str, expected: list[str]) -> None:
    assert [read(text)] == expected


FAULTY = {"broken": "nosuch", "own_tail": "own_tail != 0", "left": "right != 0", "right": "left != 0"}
SYMBOLS_THAT_FAIL = SYMBOLS | {
    name: replace(SYMBOLS["xxreg0"], name=name, needs=needs) for name, needs in FAULTY.items()
}
HEAD = "Error parsing expression `{}' encountered as prerequisite or predicate of initial expression: "


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("broken == 1", HEAD.format("nosuch") + "Syntax error at `nosuch' expecting field name."),
        ("own_tail == 1", HEAD.format("own_tail != 0") + "Recursive expansion of symbol `own_tail'."),
        ("left == 1", HEAD.format("right != 0") + HEAD.format("left != 0") + "Recursive expansion of symbol `left'."),
    ],
)
def test_invalid_or_recursive_prerequisites_give_an_error(text: str, error: str) -> None:
    assert read(text, Scope(symbols=SYMBOLS_THAT_FAIL)) == error


def test_prerequisite_of_a_field_is_returned_as_an_expression() -> None:
    needs = field_needs(SYMBOLS["ip4.src"])
    assert needs is not None and format_expression(needs) == "eth.type == 0x800"
    assert field_needs(SYMBOLS["reg0"]) is None
