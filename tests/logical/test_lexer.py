"""Tests of splitting text into tokens."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.logical.lexer import Cursor, LogicalError, format_token, quote, tokenize
from tests.logical.recorded import parametrize


@parametrize("lexer.txt")
def test_lexer_output_equals_the_recording(text: str, expected: list[str]) -> None:
    assert [" ".join(format_token(token) for token in tokenize(text)[:-1])] == expected


@settings(deadline=None)
@given(st.text())
def test_any_text_can_be_tokenized(text: str) -> None:
    assert tokenize(text)[-1].kind == ""


@settings(deadline=None)
@given(st.text())
def test_quoted_strings_round_trip(text: str) -> None:
    token = tokenize(quote(text))[0]
    assert (token.kind, token.name) == ("string", text)


def test_token_cursor_consumes_matching_tokens_and_reports_a_missing_one() -> None:
    cursor = Cursor("a , b")
    assert cursor.match_id("a") and cursor.match(",")
    with pytest.raises(LogicalError, match=r"Syntax error at `b' expecting `;'\."):
        cursor.expect(";")
