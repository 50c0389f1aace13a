"""Files and kernel state that commit e2ec567 has read or written. They are never written again; tests/ovsdb has the databases."""

import json
from pathlib import Path

import pytest

from pyovn.lab import load
from pyovn.vswitch.conntrack import record
from pyovn.vswitchd.ebpf.connections import pack, unpack

DATA = Path(__file__).with_name("data")
RESTART = json.loads((DATA / "restart.json").read_text())


@pytest.mark.parametrize("name", ["network.toml", "network.yaml"])
def test_a_topology_file_with_every_key_and_its_check_file(name):
    net = load(DATA / name)
    vm1, vm2 = net.vms["vm1"], net.vms["vm2"]
    assert (net.hosts(), vm2.host, vm2.guest.mac, str(vm2.guest.address)) == (["left", "right"], "right", "02:00:00:00:00:50", "10.0.1.50")
    assert vm1.guest.dhcp.lease and "time=20." in vm1.ping(vm2).text
    assert "right" in net.nbctl("list", "Gateway_Chassis") + net.nbctl("list", "Logical_Router")
    net.nodes["left"].shell.files.write("/expected", (DATA / "network.reach").read_text())
    results = json.loads(net.must("left", "pyovn check --json --well-behaved /expected"))["results"]
    assert [(each["line"], each["result"]) for each in results] == [(line, "ok") for line in (2, 3, 4, 6, 7, 8)]
    # vm2 has no port security, so it can take another address; and neighbors outside can add a route.
    results = json.loads(net.sh("left", "pyovn check --json /expected").out)["results"]
    assert [each["line"] for each in results if each["result"] != "ok"] == [6, 7]


@pytest.mark.parametrize("stored", RESTART["connections"], ids=["translated tcp", "udp over ipv6"])
def test_a_connection_survives_a_restart(stored):
    (found,) = unpack(pack([record.read_record(bytes.fromhex(stored["record"]), 0.0)]), 0.0)
    assert (list(found.key), list(found.answer)) == (stored["original"], stored["reply"])
    assert (found.mark, found.label) == (stored["mark"], stored["label"])


def test_the_map_of_connections_is_recognized():
    assert RESTART["maps"][record.MAP_NAME][1] == record.RECORD.size
