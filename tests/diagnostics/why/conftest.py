"""Fixtures for the small network that the tests of this package share."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.tools.policy.difference import Comparison
from tests.diagnostics.why.small_network import in_lab, restore, snapshot_of


@pytest.fixture(scope="package")
def shared():
    made = in_lab()
    return made, snapshot_of(made)


@pytest.fixture
def net(shared):
    """The shared lab. A test's changes to the northbound database and to the hosts' settings are undone afterwards."""
    yield shared[0]
    restore(*shared)


@pytest.fixture
def ordinary_only(monkeypatch):
    """Makes `ovn-nbctl --preview` skip spoofed and other unusual packets, which take most of its time."""
    monkeypatch.setattr(Comparison, "_arriving", lambda *_: [])
