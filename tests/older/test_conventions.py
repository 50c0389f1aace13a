"""ovn-controller and the tools follow the conventions of the logical flows of 24.03."""

import re
from unittest.mock import patch

import pytest

from tests.commands.running import run_pyovn
from tests.diagnostics.faulty_labs import faults
from tests.diagnostics.why.small_network import in_lab
from tests.older.lab import NORTHD, older_lab
from tests.older.record import FLOWS


def fetch(lab, address):
    lab.must("node1", f"ip netns exec vm1 curl -s -m 3 {address}")


def check_balancers(lab):
    fetch(lab, "10.96.0.1")
    lab.must("node1", "ovs-appctl dpctl/flush-conntrack")
    for _ in range(12):
        fetch(lab, "10.96.0.2")
    connections = lab.must("node1", "ovs-appctl dpctl/dump-conntrack")
    backends = re.findall(r"dst=10.96.0.2,.*reply=\(src=(10\.0\.[\d.]+)", connections)
    assert len(backends) == 12
    assert len(set(backends)) == 1


def test_hairpin_and_affinity_work_before_and_after_an_upgrade_of_northd(tmp_path):
    lab = older_lab(tmp_path)
    assert "register_consolidation" not in lab.must("node1", "ovn-sbctl get SB_Global . options")
    check_balancers(lab)
    lab.must("node1", f"{NORTHD} resume && ovn-nbctl --wait=hv sync")
    check_balancers(lab)


@pytest.mark.parametrize("is_explicit", [True, False], ids=["24.03.2", "24.03.1"])
def test_first_packet_to_an_unresolved_next_hop_arrives_once(tmp_path, is_explicit):
    lab = older_lab(tmp_path)
    if not is_explicit:
        flows = lab.must("node1", "ovn-sbctl --bare --columns=_uuid,actions list Logical_Flow")
        resolving = re.findall(r"^(\S+)\n((?:arp|nd_ns) \{.*\};) output;$", flows, re.MULTILINE)
        assert resolving
        for uuid, actions in resolving:
            lab.must("node1", f"""ovn-sbctl set Logical_Flow {uuid} 'actions="{actions}"'""")
        lab.must("node1", "ovn-sbctl remove SB_Global . options arp_ns_explicit_output")
    lab.must("node1", "ovn-sbctl --all destroy MAC_Binding")
    lab.wait(1)
    assert "2 received, 0% packet loss" in lab.must("node1", "ip netns exec vm1 ping -c 2 1.1.1.1")


@pytest.mark.parametrize("option", [(), ("--pipeline",)])
@pytest.mark.parametrize("target", ["10.96.0.1", "10.96.0.2", "internet"])
def test_why_says_yes_to_the_traffic_that_works(option, target, capsys):
    status = run_pyovn("why", [f"--nb={FLOWS}", *option, "vm1", target, "tcp/80"])
    assert status == 0, capsys.readouterr()


def test_northd_before_24_03_is_logged_and_reported(tmp_path, caplog):
    sentence = "ovn-northd 23.09 has compiled the logical flows, but pyovn's ovn-controller supports only 24.03"
    lab = older_lab(tmp_path)
    assert faults(lab, "node2") == []
    lab.must("node1", "ovn-sbctl set SB_Global . options:northd_internal_version=23.09.6-20.32.0-72.6")
    lab.wait(1)
    assert sentence in caplog.text
    (fault,) = faults(lab, "node2")
    assert sentence in fault["problem"]


def test_doctor_names_a_forgotten_pin_and_its_fix_works(tmp_path):
    lab = older_lab(tmp_path)
    lab.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-match-northd-version=true")
    (fault,) = faults(lab, "node2")
    assert "applies no changes" in fault["problem"]
    lab.must("node2", fault["fix"])
    assert faults(lab, "node2") == []


def test_doctor_asks_the_local_controller_for_its_release():
    lab = in_lab()
    with patch("pyovn.daemons.process.version_text", return_value="ovn-controller 25.09.2\nOpen vSwitch Library 3.6.0"):
        (fault,) = faults(lab, "node2")
    assert fault["problem"] == "ovn-controller is older than ovn-northd; it may drop traffic"
