"""A pinned ovn-controller of upstream's 26.03.3 applies no changes under pyovn's ovn-northd, which reports 26.03.2."""

from types import SimpleNamespace
from unittest.mock import patch

import pytest

from pyovn.logical.version import INTERNAL_VERSION
from pyovn.replacement import central_checks
from pyovn.schemas import sb
from tests.diagnostics.faulty_labs import faults
from tests.diagnostics.why.small_network import in_lab
from tests.older.lab import CHASSIS_CONFIGS, NORTHD, register

LATER = INTERNAL_VERSION.replace("26.03.2", "26.03.3")
PIN = "ovn-match-northd-version"


@pytest.mark.parametrize(
    ("version", "release", "warns"),
    [(LATER, "26.03", True), (LATER, "pyovn 26.3.10", False), (INTERNAL_VERSION, "26.03", False)],
)
def test_replace_warns_if_the_version_changes_for_upstream_hosts(version, release, warns):
    node = SimpleNamespace(
        rows=lambda table, columns: [sb.SBGlobal(options={"northd_internal_version": version})],
        all_chassis=[sb.Chassis(name="hv1", hostname="hv1", other_config=CHASSIS_CONFIGS[release])],
    )
    concerns = central_checks.hosts(SimpleNamespace(central=node))
    assert ["hv1" in each.problem and PIN in each.advice for each in concerns] == [True] * warns


def test_northd_warns_once_when_it_changes_the_version():
    lab = in_lab()
    register(lab, 1, "26.03")
    lab.must("node1", f"{NORTHD} pause")
    lab.must("node1", f"ovn-sbctl set SB_Global . options:northd_internal_version={LATER}")
    lab.must("node1", f"{NORTHD} resume")
    lab.wait(1)
    assert INTERNAL_VERSION in lab.must("node1", "ovn-sbctl get SB_Global . options:northd_internal_version")
    (warning,) = (line for line in lab.must("node1", "cat /var/log/ovn/ovn-northd.log").splitlines() if PIN in line)
    assert "|WARN|" in warning and "hv1" in warning


@pytest.mark.parametrize(("number", "is_pinned", "is_frozen"), [(3, True, True), (3, False, False), (2, True, False)])
def test_doctor_compares_the_whole_version_of_a_pinned_upstream_controller(number, is_pinned, is_frozen):
    lab = in_lab()
    lab.must("node2", f"ovs-vsctl set Open_vSwitch . external_ids:{PIN}={str(is_pinned).lower()}")
    version = f"ovn-controller 26.03.{number}\nOpen vSwitch Library 3.7.0"
    with patch("pyovn.daemons.process.version_text", return_value=version):
        problems = [fault["problem"] for fault in faults(lab, "node2")]
    assert problems == [f"ovn-controller applies no changes, because {PIN} is set"] * is_frozen
