"""Randomized tests of gateways that yield (`gateways.py`)."""

import pytest

from tests.histories.gateways import HISTORIES
from tests.histories.seeds import seeds

pytestmark = pytest.mark.long


@pytest.mark.essential
@pytest.mark.sampled(step=12)
@pytest.mark.parametrize("seed", seeds(12))
def test_no_path_fails_because_of_the_settings(seed):
    HISTORIES.check(seed)
