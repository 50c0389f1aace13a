"""Tests that pyovn produces exactly upstream's OpenFlow flows: on recordings, and live if upstream is installed.

If PYOVN_RECORD is set in addition to PYOVN_REFERENCE, upstream's results are saved as the new recordings.
"""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from pyovn.controller.evpn.neighbors import TABLES, Neighbor
from pyovn.controller.kernel.neighbor_tables import NeighborTables
from tests.controller.agree import RECORDED, engine, leeway, our_rules, pending_host_changes, read, write
from tests.controller.networks import NETWORKS, Network
from tests.controller.reference import HOSTS, Deployment, deployment
from tests.integration.needs import need
from tests.integration.traffic import inside


def check(recording: dict[str, Any]) -> None:
    """Assert that pyovn's flows equal the recorded ones, and that pyovn would change none of the recorded rows."""
    db = engine(recording)
    ours, theirs = (leeway(recording, flows) for flows in (our_rules(db), recording["flows"]))
    assert sorted(ours - theirs) == [], "flows that only pyovn has"
    assert sorted(theirs - ours) == [], "flows that only upstream has"
    assert pending_host_changes(db) == []


@pytest.mark.parametrize("path", sorted(RECORDED.glob("*.json.gz")), ids=lambda path: path.name.split(".")[0])
def test_openflow_flows_match_the_recording_from_upstream(path: Path) -> None:
    check(read(path))


@contextmanager
def kernel_of(network: Network) -> Iterator[None]:
    """Enter a network namespace with the network's kernel devices, if it has any."""
    if not network.devices:
        yield
        return
    need()
    name = f"pyovnag{os.getpid()}"
    subprocess.run(["ip", "netns", "add", name], check=True)
    try:
        with inside(name):
            subprocess.run(["sh", "-ec", network.devices], check=True)
            yield
    finally:
        subprocess.run(["ip", "netns", "del", name], check=True)


def neighbors_of(recording: dict[str, Any]) -> list[Neighbor]:
    """The neighbors that the imitated routing daemon has added to the kernel's tables."""
    tables = NeighborTables()
    found = tables.follow(engine(recording).items(TABLES)) or {}
    tables.close()
    return sorted(neighbor for neighbor in found.values() if neighbor)


def build(made: Deployment, network: Network) -> None:
    """Create the network and plug in its VMs."""
    made.node.shell(network.commands)
    for number, host in enumerate(HOSTS, 1):
        if network.host_settings:
            made.vsctl(host, *(word.replace("{n}", str(number)) for word in network.host_settings))
    for host, port, *ids in network.plugged:
        made.plug(host, port, *ids)
    made.settle()
    # Wait for the patch ports, which get their OpenFlow port numbers after the configuration is acknowledged.
    time.sleep(1 if network.host_settings else 0)
    for command in network.neighbors:
        subprocess.run(command.split(), check=True)
        time.sleep(0.3)
    made.settle()


@pytest.mark.reference
@pytest.mark.parametrize("network", NETWORKS, ids=lambda network: network.name)
def test_openflow_flows_match_those_of_upstream_ovn_controller(network: Network) -> None:
    with kernel_of(network), deployment() as made:
        build(made, network)
        recordings = {host: made.record(host) for host in HOSTS}
        if network.neighbors:
            recordings = {
                host: recording | {"neighbors": neighbors_of(recording)} for host, recording in recordings.items()
            }
    for host, recording in recordings.items():
        if "PYOVN_RECORD" in os.environ:
            write(RECORDED / f"{network.name}-{host}.json.gz", recording)
    for recording in recordings.values():
        check(recording)
