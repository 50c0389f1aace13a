"""Tests that parsing and encoding actions one statement at a time gives the same result as handling the whole list."""

from __future__ import annotations

import pytest

from pyovn.logical.actions.environment import encode_all
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.logical.actions.statements import encode_statements, read_statements
from pyovn.logical.annotate import annotate
from pyovn.logical.compile import Lookups, compile_match
from pyovn.logical.lexer import LogicalError
from pyovn.logical.tables import Pipeline
from pyovn.openflow.action import Actions
from tests.logical.recorded import ACTION_PORTS, TABLE, Numbers, cases, environment

TEXTS = [text for text, _ in cases("actions.txt")]


def encoded(text: str) -> Actions:
    return encode_statements(
        read_statements(text, Pipeline.INGRESS, TABLE),
        Pipeline.INGRESS,
        TABLE,
        ACTION_PORTS.get,
        lambda: environment(Numbers()),
    )


@pytest.mark.parametrize("text", TEXTS, ids=[text[:60] for text in TEXTS])
def test_encoding_statement_by_statement_equals_encoding_the_whole_action_list(text: str) -> None:
    try:
        whole = parse_actions(text, ActionContext(Pipeline.INGRESS, TABLE).of_any_release())
    except LogicalError as error:
        with pytest.raises(LogicalError) as raised:
            read_statements(text, Pipeline.INGRESS, TABLE)
        assert str(raised.value) == str(error)
        return
    needs = read_statements(text, Pipeline.INGRESS, TABLE).needs
    asked = [None if each is None else compile_match(annotate(each), Lookups()) for each in (needs, whole.needs)]
    assert asked[0] == asked[1]
    # Encode twice, so that the second result comes from the cache.
    for _ in range(2):
        assert encoded(text) == tuple(encode_all(whole.actions, environment(Numbers())))


def test_cached_statements_resolve_port_names_again_on_each_encoding() -> None:
    statements = read_statements('outport = "lsp1"; output;', Pipeline.INGRESS, TABLE)
    loads = [
        encode_statements(statements, Pipeline.INGRESS, TABLE, {"lsp1": key}.get, lambda: environment(Numbers()))[0]
        for key in (5, 6)
    ]
    assert loads[0] != loads[1]
