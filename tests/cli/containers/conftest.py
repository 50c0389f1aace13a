"""The `host` fixture: a lab network with a single host."""

import pytest

from tests.cli.containers.hosts import network


@pytest.fixture
def host():
    return network(1)[0]
