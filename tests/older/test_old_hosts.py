"""ovn-northd waits for old hosts before it takes over the flows of an older release, and never afterwards."""

import re

import pytest

from pyovn.catalogue.hosts import runs_pyovn
from pyovn.catalogue.releases import ControllerAge, controller_age
from pyovn.daemons.upgrade_guard import RETURN_S
from pyovn.schemas import sb
from tests.controller.host import Host
from tests.diagnostics.faulty_labs import faults, problems
from tests.lab.copies import copy_of
from tests.older.lab import CHASSIS_CONFIGS, NORTHD, older_lab, register

AGES = {
    ControllerAge.TOO_OLD: ("23.03", "24.03", "25.03"),
    ControllerAge.UNKNOWN: ("25.09", "26.03", "pyovn 26.3.0", "pyovn 26.3.3", "pyovn 26.3.7"),
    ControllerAge.CURRENT: ("pyovn 26.3.8", "pyovn 26.3.9", "pyovn 26.3.10"),
}
ACTIVE = "Status: active\n"


@pytest.mark.parametrize(("age", "release"), [(age, release) for age in AGES for release in AGES[age]])
@pytest.mark.parametrize("switch_support", ["true", "false"])
def test_age_of_a_real_row_does_not_depend_on_the_switch(age, release, switch_support):
    config = CHASSIS_CONFIGS[release]
    of_switch = dict.fromkeys(config.keys() & {"ct-label-flush", "ovn-sample-with-registers"}, switch_support)
    assert controller_age(sb.Chassis(other_config=config | of_switch)) is age


@pytest.mark.parametrize(
    "config",
    [
        {},
        {"ovn-bridge-mappings": "a:b", "datapath-type": "system", "ct-no-masked-label": "true"},
        {"is-vtep": "true"},
        CHASSIS_CONFIGS["24.03"] | {"is-remote": "true"},
    ],
    ids=["chassis-add", "a cloud's test", "VTEP", "another zone"],
)
def test_rows_of_other_programs_have_no_age(config):
    assert controller_age(sb.Chassis(other_config=config)) is ControllerAge.NONE


def test_row_that_a_controller_of_23_03_has_taken_over_is_old():
    host = Host()
    host.run()
    (own,) = host.sb.rows(sb.Chassis).values()
    assert controller_age(own) is ControllerAge.CURRENT and runs_pyovn(own)
    # That release overwrites its own keys, and keeps all others.
    taken_over = sb.Chassis(other_config=own.other_config | CHASSIS_CONFIGS["23.03"])
    assert controller_age(taken_over) is ControllerAge.TOO_OLD and not runs_pyovn(taken_over)


def status(lab):
    lab.wait(1)
    return lab.must("node1", f"{NORTHD} status")


def flows(lab):
    return lab.must("node1", "ovn-sbctl lflow-list")


def old_host_problems(lab):
    return [problem["row"] for problem in problems(lab) if "too old" in problem["text"]]


@pytest.fixture
def lab(tmp_path):
    made = older_lab(tmp_path)
    register(made, 1, "24.03")
    register(made, 2, "25.03")
    return made


def test_pause_names_the_old_hosts_and_ends_after_the_last(lab, caplog):
    before = flows(lab)
    assert "still paused" in lab.must("node1", f"{NORTHD} resume")
    assert status(lab).startswith("Status: paused\nReason: ovn-controller on hv1, hv2 is of OVN 25.03 or earlier")
    assert lab.must("node1", f"{NORTHD} is-paused") == "true\n"
    (pause,) = (
        each for each in faults(lab, "node1") if "paused, because ovn-controller on hv1, hv2" in each["problem"]
    )
    assert pause["run_on"] == "hv1, hv2"
    assert old_host_problems(lab) == [], "the hosts suit the present flows"

    register(lab, 1, "pyovn 26.3.10")
    assert "pauses, because ovn-controller on hv2 is" in caplog.text
    lab.must("node1", "ovn-ctl restart_northd")
    assert "on hv2 is" in status(lab)
    assert flows(lab) == before

    register(lab, 2, "26.03")
    assert status(lab) == ACTIVE
    assert flows(lab) != before
    assert caplog.text.count("ovn-controller on hv2 may be of OVN 25.09") == 1


def test_printed_option_ends_the_pause_and_the_hosts_become_problems(lab):
    lab.must("node1", f"{NORTHD} resume")
    lab.must("node1", re.search("`(ovn-nbctl .*)`", status(lab))[1])
    assert status(lab) == ACTIVE
    assert old_host_problems(lab) == ["hv1", "hv2"]


def test_old_host_that_joins_later_is_reported_but_causes_no_pause(lab):
    register(lab, 1, "26.03")
    register(lab, 2, "26.03")
    lab.must("node1", f"{NORTHD} resume && ovn-nbctl --wait=sb sync")
    register(lab, 3, "24.03")
    lab.must("node1", "ovn-ctl restart_northd")
    assert status(lab) == ACTIVE
    assert old_host_problems(lab) == ["hv3"]
    assert any("on hv3 is of OVN 25.03 or earlier" in fault["problem"] for fault in faults(lab, "node1"))


def test_operators_pause_outlasts_the_last_old_host(lab):
    register(lab, 1, "26.03")
    register(lab, 2, "26.03")
    assert status(lab) == "Status: paused\n"


def test_database_without_flows_causes_no_pause(lab):
    lab.must("node1", f"ovn-sbctl --all destroy Logical_Flow && {NORTHD} resume")
    assert status(lab) == ACTIVE


def test_old_hosts_are_no_problem_in_the_copy_of_an_older_cloud(lab, tmp_path):
    (tmp_path / "copy").mkdir()
    for name in ("nb", "sb"):
        backup = lab.must("node1", f"ovsdb-client backup unix:/var/run/ovn/ovn{name}_db.sock")
        (tmp_path / f"copy/{name}.db").write_text(backup)
    copy = copy_of(tmp_path / "copy")
    assert copy.must("central", f"{NORTHD} status") == ACTIVE
    assert "too old" not in copy.must("central", "pyovn problems")


def test_restart_of_the_last_old_host_does_not_end_the_pause_but_its_removal_does(lab):
    register(lab, 1, "26.03")
    lab.must("node1", f"{NORTHD} resume && ovn-sbctl chassis-del hv2")
    assert "chassis hv2 has left" in status(lab)
    register(lab, 2, "25.03")
    lab.wait(RETURN_S)
    assert "on hv2 is of" in status(lab)
    lab.must("node1", "ovn-sbctl chassis-del hv2")
    lab.wait(RETURN_S)
    assert status(lab) == ACTIVE


def test_pause_before_24_03_advises_the_pinned_order(lab):
    lab.must("node1", "ovn-sbctl set SB_Global . options:northd_internal_version=23.03.1-20.27.0-70.6")
    assert "Fix: ovs-vsctl set Open_vSwitch . external_ids:ovn-match-northd-version=true" in status(lab)


def test_why_doubts_an_old_host_only_under_newer_flows(lab):
    lab.must("node2", "ovn-appctl -t ovn-controller debug/pause")
    chassis = lab.must("node2", "ovs-vsctl get Open_vSwitch . external_ids:system-id").strip()
    lab.must("node1", f"ovn-sbctl remove Chassis {chassis} other_config ovn-evpn-local-ip is-pyovn")
    assert lab.must("node1", "pyovn why vm1 vm2").startswith("yes")
    assert "too old" not in lab.must("node1", "pyovn preview lsp-del vm2")

    lab.must("node1", f"ovn-nbctl set NB_Global . options:ignore_old_chassis=true && {NORTHD} resume")
    assert status(lab) == ACTIVE
    answer = lab.sh("node1", "pyovn why vm1 vm2").out
    assert answer.startswith("unknown")
    assert "ovn-controller on node2 is of OVN 25.03 or earlier" in answer
