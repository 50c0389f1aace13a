"""Tests that `<`, `>` and `!=` comparisons are rewritten to equalities."""

from __future__ import annotations

import random

import pytest
from hypothesis import given, settings

from pyovn.logical.annotate import annotate
from pyovn.logical.evaluate import evaluate
from pyovn.logical.expression import And, Compare, Expression, Or, format_expression
from pyovn.logical.parser import parse
from pyovn.logical.simplify import simplify
from pyovn.packet.flow import PacketFields
from tests.logical.expressions import NETWORK, PORTS, expressions, packets
from tests.logical.recorded import SCOPE, parametrize
from tests.work import lines_run


def reduce(text: str) -> Expression:
    return simplify(annotate(parse(text, SCOPE), SCOPE), lambda port: port == "eth1")


def operators(expression: Expression) -> set[str]:
    if isinstance(expression, Compare):
        return {expression.operator}
    parts = expression.parts if isinstance(expression, And | Or) else ()
    return set().union(*map(operators, parts))


@parametrize("simplify.txt")
def test_simplified_expression_equals_the_recording(text: str, expected: list[str]) -> None:
    assert [format_expression(reduce(text))] == expected


@pytest.mark.long
@settings(deadline=None)
@given(expressions(), packets())
def test_simplified_expression_matches_the_same_packets(text: str, flow: PacketFields) -> None:
    expression = annotate(parse(text, NETWORK), NETWORK)
    simple = simplify(expression, lambda port: True)
    assert operators(simple) <= {"=="}
    assert evaluate(simple, flow, PORTS.get) == evaluate(expression, flow, PORTS.get)


@pytest.mark.parametrize("count", [500])
def test_excluding_many_addresses_takes_linear_time_and_space(count: int) -> None:
    draw = random.Random(3)
    addresses = [".".join(str(draw.randrange(256)) for _ in range(4)) for _ in range(count)]
    expression = annotate(parse("ip4.src != {" + ", ".join(addresses) + "}"))
    simple = simplify(expression, lambda port: True)
    assert len(format_expression(simple).split("||")) < 32 * count
    assert lines_run(lambda: simplify(expression, lambda port: True)) < 32 * 30 * count
