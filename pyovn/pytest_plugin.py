"""The pytest fixture `ovn`, which is available wherever the package is installed: a network of simulated hosts for one
test.
"""

from __future__ import annotations

import sys
from collections.abc import Generator, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from pyovn.lab import Network
    from pyovn.lab.real.lab_sockets import Sockets

MARKER = "ovn(topology): the network that the fixture `ovn` builds, as the text or path of a topology file"
_NETWORK: pytest.StashKey[Network] = pytest.StashKey()


class _AsInstalled:
    """An import finder that loads pyovn before pytest's hook can.

    That hook would recompile the whole package to rewrite assertions.
    """

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, _target: object = None) -> ModuleSpec | None:
        return PathFinder.find_spec(name, path) if name.startswith("pyovn.") else None


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Bypass pytest's assertion rewriting for pyovn, so that its installed bytecode is used."""
    sys.meta_path.insert(0, _AsInstalled)
    early_config.add_cleanup(lambda: sys.meta_path.remove(_AsInstalled))


def pytest_configure(config: pytest.Config) -> None:
    """Register the `ovn` marker."""
    config.addinivalue_line("markers", MARKER)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Add the lab's last transactions and warnings to the report of a failed test."""
    report = (yield).get_result()
    network = item.stash.get(_NETWORK, None)
    if network is None or not report.failed:
        return
    from pyovn.lab.recent import recent_transactions, recent_warnings

    sections = {
        "Last northbound transactions": recent_transactions(network),
        "Last warnings of the daemons": recent_warnings(network),
    }
    report.sections += [(title, text) for title, text in sections.items() if text]


@pytest.fixture
def ovn(request: pytest.FixtureRequest) -> Iterator[Network]:
    """A simulated network.

    By default it has two hosts, `node1` and `node2`, and no logical switches. `@pytest.mark.ovn(TOPOLOGY)` selects
    another topology.
    """
    # Import here, so that tests without this fixture do not spend time loading the lab.
    from pyovn.lab import load

    marker = request.node.get_closest_marker("ovn")
    network = load(*marker.args) if marker else load("hosts = 2")
    request.node.stash[_NETWORK] = network
    yield network
    # pytest keeps its items until the end of the session.
    del request.node.stash[_NETWORK]


@pytest.fixture
def ovn_sockets(ovn: Network) -> Iterator[Sockets]:
    """Unix sockets through which programs and libraries outside the lab reach the daemons of the `ovn` fixture.

    While a client is connected, simulated time passes as fast as real time.
    """
    with ovn.sockets() as sockets:
        yield sockets
