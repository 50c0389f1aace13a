"""Randomized tests of gateways that copy connections (`copies.py`)."""

import pytest

from tests.histories.copies import HISTORIES
from tests.histories.seeds import seeds

pytestmark = pytest.mark.long


@pytest.mark.parametrize("seed", seeds(8))
def test_connections_survive_and_no_stale_entry_remains(seed):
    HISTORIES.check(seed)
