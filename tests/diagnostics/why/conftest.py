"""The small network, which the tests share."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.why.difference import Comparison
from tests.diagnostics.why.small_network import in_lab, restore, rows_of


@pytest.fixture(scope="package")
def shared():
    made = in_lab()
    return made, rows_of(made)


@pytest.fixture
def net(shared):
    """What a test changes in the northbound database is taken back."""
    yield shared[0]
    restore(*shared)


@pytest.fixture
def ordinary_only(monkeypatch):
    """Previews leave out unusual packets, which take most of their time."""
    monkeypatch.setattr(Comparison, "_arriving", lambda *_: [])
