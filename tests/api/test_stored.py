"""Files and kernel state from earlier releases stay readable. The data files are never regenerated; tests/ovsdb covers databases."""

import json
from pathlib import Path

import pytest

from pyovn.lab import load
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import entry, record
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.conntrack.table import ESTABLISHED, track
from pyovn.vswitch.datapath.actions import Ct, Nat
from pyovn.vswitch.datapath.ebpf import old_slots
from pyovn.vswitch.datapath.ebpf.connections import pack, unpack
from tests.vswitch.conntrack.frames import tcp

DATA = Path(__file__).with_name("data")
RESTART = json.loads((DATA / "restart.json").read_text())
LAYOUT_6 = json.loads((DATA / "layout-6.json").read_text())
"""The conntrack map entries of the eBPF datapath of release 26.3.4, saved at the time `now`, and that release's `dpctl/dump-conntrack
-m`.
"""


def slots_of_layout_6(now):
    """The stored conntrack map entries. Their expiry times are shifted, so that at `now` they have the lifetime that they had when they
    were saved.
    """
    delay = int((now - LAYOUT_6["now"]) * 1e9) & ~0xFF
    for stored in map(bytes.fromhex, LAYOUT_6["slots"]):
        yield (int.from_bytes(stored[:8], "little") + delay).to_bytes(8, "little") + stored[8:]


@pytest.mark.parametrize("name", ["network.toml", "network.yaml"])
def test_stored_topology_and_check_files_load(name):
    net = load(DATA / name)
    vm1, vm2 = net.vms["vm1"], net.vms["vm2"]
    assert (net.hosts(), vm2.host, vm2.guest.mac, str(vm2.guest.address)) == (["left", "right"], "right", "02:00:00:00:00:50", "10.0.1.50")
    assert vm1.guest.dhcp.lease and "time=20." in vm1.ping(vm2).text
    assert "right" in net.nbctl("list", "Gateway_Chassis") + net.nbctl("list", "Logical_Router")
    net.nodes["left"].shell.files.write("/expected", (DATA / "network.reach").read_text())
    results = json.loads(net.must("left", "pyovn check --json --well-behaved /expected"))["results"]
    assert [(each["line"], each["result"]) for each in results] == [(line, "ok") for line in (2, 3, 4, 6, 7, 8)]
    # Without `--well-behaved`, two lines fail: vm2 has no port security and can spoof its address, and external neighbors can add a
    # route.
    results = json.loads(net.sh("left", "pyovn check --json /expected").out)["results"]
    assert [each["line"] for each in results if each["result"] != "ok"] == [6, 7]


@pytest.mark.parametrize("stored", RESTART["connections"], ids=["translated tcp", "udp over ipv6"])
def test_conntrack_record_of_an_earlier_release_keeps_its_tuples_mark_and_label(stored):
    (found,) = unpack(pack([record.read_record(bytes.fromhex(stored["record"]), 0.0)]), 0.0)
    assert (list(found.original), list(found.reply)) == (stored["original"], stored["reply"])
    assert (found.mark, found.label) == (stored["mark"], stored["label"])


def test_established_connection_from_an_old_ebpf_map_accepts_any_tcp_sequence_number():
    tracker = Conntrack(checks_sequence=True)
    for each in unpack(old_slots.converted(b"".join(slots_of_layout_6(0.0))), 0.0):
        entry.add(tracker, each, 0.0)
    for start in range(1000, 9_000_000, 1_000_000):
        data, acknowledgment = tcp(4, 1, 2, (40000, 80), 16, seq=start, ack=7, size=9), tcp(4, 2, 9, (80, 40000), 16, seq=7, ack=start + 9)
        for packet in map(Packet, (data, acknowledgment)):
            track(tracker, packet, Ct(7, nat=Nat("")), 1.0)
            assert packet.flow[slot.CT_STATE] & ESTABLISHED and packet.flow[slot.CT_MARK] == 2
    assert [each.expires for each in entry.connections(tracker) if each.original.sport == 40000] == [432001]


def test_conntrack_map_keeps_its_name_and_record_size():
    assert RESTART["maps"][record.MAP_NAME][1] == record.RECORD.size
