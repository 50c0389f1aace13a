"""The cloud that the tests of this package share."""

from contextlib import ExitStack

import pytest

from tests.diagnostics.probe.cloud import build
from tests.diagnostics.why.small_network import _differences, _transact, rows_of


class Central:
    """Runs the commands of `small_network.py`, which are for `node1`, on this cloud's central node."""

    def __init__(self, net):
        self.must = lambda host, line: net.must("n1", line)


@pytest.fixture(scope="package")
def shared():
    made = build()
    return made, rows_of(Central(made))


@pytest.fixture
def net(shared):
    """The shared cloud. A test's changes to the northbound database are undone afterwards."""
    made, before = shared
    yield made
    central = Central(made)
    if changes := list(_differences(rows_of(central), before)):
        _transact(central, changes)
        made.sync()
        # The physical router may have learned the MAC address of a router that the test has added.
        made.must("outside", "ip neigh flush all")


@pytest.fixture
def undo(net):
    """Takes a function, or a host and a command line, that undoes another change after the test."""
    with ExitStack() as stack:
        yield lambda *given: stack.callback(*given) if callable(given[0]) else stack.callback(net.must, *given)
