"""`pyovn doctor` on a compute host of OpenStack. The databases are plain rows."""

import json
from io import StringIO

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.commands import doctor
from pyovn.diagnostics.tools.doctor import daemons, next_hop_probes, physical, ports
from pyovn.diagnostics.tools.doctor.report import result_of
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from tests.commands.running import run_on_system
from tests.diagnostics.doctor.plain_nodes import DEVICE, fill, node_with

SEGMENTS = [{"datapath": "routed", "options": {"network_name": name}} for name in ("seg1", "seg2")]
NOVA = {"vm-uuid": "5d1e"}


def on_segments(mappings):
    return node_with(
        {},
        settings={"ovn-bridge-mappings": mappings},
        bridges={},
        gateway_ports=[],
        localnets={"routed": SEGMENTS},
        bound_ports=[{"logical_port": "vm", "type": "", "datapath": "routed"}],
        all_chassis=[{"other_config": {"ovn-bridge-mappings": "seg1:br-ex"}}],
    )


@pytest.mark.parametrize("mappings", ["seg1:br-ex", "seg2:br-ex"])
def test_host_needs_only_one_segment_of_a_switch(mappings):
    assert list(physical.mappings(on_segments(mappings))) == []


def test_malformed_and_misspelled_settings_are_reported(monkeypatch):
    monkeypatch.setattr(daemons, "controller", lambda node: ())
    settings = {"ovn-uplink-failover": "yes", "ovn-monitor-al": "true", "ovn-bridge": "br-int", "rack": "7"}
    misspelled, malformed = daemons.controller_and_settings(node_with({}, settings=settings))
    assert "did you mean ovn-monitor-all?" in misspelled.sentence
    assert '"yes" is neither true nor false' in malformed.sentence


def test_host_without_a_segment_gets_all_of_them_as_alternatives():
    (finding,) = physical.mappings(on_segments("other:br-x"))
    unused = "it maps other, for which no switch has a localnet port"
    assert finding.sentence == f"this host has no bridge mapping for any of the physical networks seg1, seg2; {unused}"
    assert "ovn-bridge-mappings=other:br-x,NETWORK:BRIDGE  # " in line_of(finding.fix)


def test_probe_blames_the_segment_that_the_host_maps():
    with pytest.raises(CannotCheck, match="the physical network seg2 has no working uplink"):
        next_hop_probes._uplink(on_segments("seg2:br-ex"), None, on_segments("").localnets["routed"])


def with_interface(ids, error, devices, state=None, **cached):
    interface = {"name": "tap", "type": "", "error": error, "link_state": [], "external_ids": {"iface-id": "vm"} | ids}
    return node_with(state or {}, settings={}, bridges={"br-int": [interface]}, devices=devices, **cached)


@pytest.mark.parametrize(("ids", "devices", "status"), [(NOVA, {}, 0), ({}, {}, 1), (NOVA, {"tap": DEVICE}, 1)])
def test_missing_device_of_an_instance_is_only_a_note(monkeypatch, ids, devices, status):
    node = with_interface(ids, "could not open network device tap", devices)
    node.system.close = lambda: None
    monkeypatch.setattr(doctor, "examine", lambda *_, **__: [result_of("VM devices", ports.devices, node)])
    text = StringIO()
    data = StringIO()
    assert [run_on_system("doctor", words, node.system, out) for words, out in (([], text), (["--json"], data))] == [
        status
    ] * 2
    assert text.getvalue().startswith(
        "fault: " if status else "note: the device tap of vm is missing, which is normal if"
    )
    (check,) = json.loads(data.getvalue())["checks"]
    assert (len(check["faults"]), len(check["notes"]), check["status"]) == (
        status,
        1 - status,
        "failed" if status else "passed",
    )
    assert list([*check["faults"], *check["notes"]][0]) == [
        "problem",
        "evidence",
        "fix",
        "port",
        "peer",
        "guesses",
        "blanks",
        "run_on",
    ]


@pytest.mark.parametrize(("ids", "holder", "is_fault"), [(NOVA, "h2", False), ({}, "h2", True), (NOVA, [], True)])
def test_source_of_a_finished_live_migration_is_only_a_note(ids, holder, is_fault):
    binding = {
        "logical_port": "vm",
        "type": "",
        "chassis": holder,
        "additional_chassis": [],
        "options": {"requested-chassis": "h2"},
    }
    hosts = [{"_uuid": name, "name": name, "hostname": name} for name in ("h1", "h2")]
    node = with_interface(ids, [], {}, {"Port_Binding": [binding]}, all_chassis=hosts, chassis=hosts[0])
    result = result_of("port bindings", ports.bindings, node)
    assert (len(result.findings), len(result.notes)) == (is_fault, not is_fault)


DEAD = {"name": "eth1", "type": "", "options": {}, "error": [], "link_state": "down", "port": {"tag": [], "trunks": []}}


@pytest.mark.parametrize("bridges", [{"br-ex": []}, {"br-ex": [DEAD]}], ids=["no uplink", "dead uplink"])
@pytest.mark.parametrize("need", ["none", "vm", "standby", "unknown"])
def test_provider_bridge_that_the_host_does_not_need_is_only_a_note(bridges, need):
    node = on_segments("seg1:br-ex")
    rows = [
        {
            "logical_port": "cr-gw",
            "type": "chassisredirect",
            "options": {"distributed-port": "gw"},
            "ha_chassis_group": "group",
        },
        {"logical_port": "gw", "type": "patch", "options": {"peer": "side"}, "ha_chassis_group": []},
        {"logical_port": "side", "type": "patch", "datapath": "routed", "ha_chassis_group": []},
    ]
    node.system.state |= {
        "Port_Binding": rows,
        "HA_Chassis": [{"_uuid": "member", "chassis": "h1" if need == "standby" else "h2"}],
        "HA_Chassis_Group": [{"_uuid": "group", "ha_chassis": "member"}],
    }
    node.bound_ports *= need == "vm"
    fill(node, bridges=bridges, devices={}, chassis={"_uuid": "h1"})
    if need == "unknown":
        del node.chassis
        node.all_chassis = []
    result = result_of("uplinks", physical.uplinks, node)
    assert (len(result.findings), len(result.notes), result.not_checked) == (need != "none", need == "none", "")
