"""The fixture of the tests with one host."""

import pytest

from tests.cli.containers.hosts import network


@pytest.fixture
def host():
    return network(1)[0]
