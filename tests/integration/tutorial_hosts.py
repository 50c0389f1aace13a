"""The two machines of the tutorial."""

import pytest

from tests.integration.readers import machines

FIRST = "host1"
SECOND = "host2"


@pytest.fixture
def hosts():
    """Two machines with nothing running, on one Ethernet."""
    with machines(FIRST, SECOND) as made:
        yield made
