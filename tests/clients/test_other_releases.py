"""Each Debian release's own OVN migrates to pyovn, goes back, and migrates again, under traffic."""

import json

import pytest

from tests.clients import upstream_host as host
from tests.clients.machine import Machine
from tests.clients.replacement_guide import SCHEMA_VERSIONS, SERVERS, follow, refusal
from tests.clients.roots import UPSTREAM, root_of
from tests.clients.upstream_host import PYOVN, connection, runs_pyovn, take_step

PIN = "ovs-vsctl set Open_vSwitch . external_ids:ovn-match-northd-version=true"
UNPIN = "ovs-vsctl remove Open_vSwitch . external_ids ovn-match-northd-version"
OVERRIDE = "ignore_old_chassis"
AWAIT_NORTHD = "ovn-nbctl --wait=sb --timeout=10 sync"


@pytest.fixture
def boot(request, unpacked, tmp_path):
    """A function that starts a central node which is also a host."""

    def boot(suite):
        machine = Machine(f"{unpacked}:{root_of(suite, UPSTREAM)}", tmp_path, None)
        request.addfinalizer(machine.close)
        machine.boot()
        host.join(machine)
        host.add_vms(machine)
        return machine

    return boot


@pytest.mark.parametrize("suite", ["trixie", "sid"])
def test_hosts_migrate_first_and_the_way_back_keeps_the_changes(boot, suite):
    machine = boot(suite)
    schemas = machine.sh(SCHEMA_VERSIONS)

    def migrate():
        for program in ("ovn-controller", "ovsdb-server", "ovn-northd"):
            with connection(machine, f"replace {program}"):
                take_step(machine, f"replace {program}")
        assert all(runs_pyovn(machine, daemon) for daemon in (*SERVERS, "ovn-controller", "ovn-northd"))
        host.check_status(machine)

    migrate()
    machine.sh("ovn-nbctl --wait=hv ls-add made-under-pyovn")
    with connection(machine, "restore ovn-northd"):
        follow(machine, "Keep the changes")
    for program in ("ovsdb-server", "ovn-controller"):
        with connection(machine, f"restore {program}"):
            take_step(machine, f"restore {program}")
    assert machine.sh(SCHEMA_VERSIONS) == schemas
    assert "ls_in_l2_lkup" in machine.sh("ovn-sbctl lflow-list made-under-pyovn")
    host.check_untouched(machine)
    migrate()


def upgrade_central_node(machine):
    machine.sh(f"{PIN}; ovn-nbctl set NB_Global . options:{OVERRIDE}=true")
    take_step(machine, "replace ovn-northd")
    machine.until(AWAIT_NORTHD)


def replace_pinned_controller(machine):
    (step,) = take_step(machine, "replace ovn-controller")["steps"]
    machine.sh(UNPIN)
    return " ".join(warning["problem"] for warning in step["warnings"])


@pytest.mark.parametrize("way_back", ["Keep the changes", "Return to the backup"])
def test_pinned_hosts_of_debian_12_count_as_old_again_after_the_way_back(boot, way_back):
    machine = boot("bookworm")
    assert "supports only 24.03" in refusal(machine, "replace ovn-controller")
    with connection(machine, "migration"):
        upgrade_central_node(machine)
        assert "not with 3.1.0" in replace_pinned_controller(machine)
    assert runs_pyovn(machine, "ovn-controller") and runs_pyovn(machine, "ovn-northd")

    machine.sh("ovn-nbctl --wait=hv ls-add made-under-pyovn")
    with connection(machine, way_back):
        machine.sh(PIN)
        follow(machine, way_back)
        machine.until(AWAIT_NORTHD)
        take_step(machine, "restore ovn-controller")
        machine.sh(UNPIN)
    assert ("made-under-pyovn" in machine.sh("ovn-nbctl ls-list")) == (way_back == "Keep the changes")
    assert OVERRIDE not in machine.sh("ovn-nbctl get NB_Global . options")
    assert "too old" in refusal(machine, "replace ovn-northd")
    checks = json.loads(machine.run(f"{PYOVN} doctor --json").stdout)["checks"]
    assert [fault for check in checks for fault in check["faults"] if "pyovn" in fault["problem"]] == []
    host.check_untouched(machine)

    upgrade_central_node(machine)
    # A reboot would also end the test's VMs.
    machine.sh("ovs-ofctl del-flows br-int")
    assert "has no flows" in replace_pinned_controller(machine)
    host.check_traffic(machine)
    host.check_status(machine)
