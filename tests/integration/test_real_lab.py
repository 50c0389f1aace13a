"""`pyovn lab --real` builds the lab's network with real daemons, and leaves nothing behind."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from tests.integration import needs
from tests.leftovers import Processes, descendants

pytestmark = [pytest.mark.integration, pytest.mark.long]

LAB = (sys.executable, "-m", "pyovn.programs.pyovn", "lab", "--real")
ENOUGH_S = 600


@pytest.fixture
def topology(tmp_path):
    needs.need("unshare", "nsenter")
    file = tmp_path / "net.toml"
    router = '[router.r]\nswitches = ["web"]\noutside = "172.16.0.9/24"\n'
    file.write_text('hosts = 1\n[switch.web]\nsubnet = "10.0.0.0/24"\nvms = ["a", "b"]\n' + router)
    return file


def test_vms_of_the_real_lab_reach_each_other_and_the_external_network(topology):
    # Resolve the neighbors first with a ping that has a long deadline, because `pingall` waits only a second for each
    # reply.
    reaching = ("a ping -c 2 -w 120 b", "pingall", "a ping -c 1 -W 60 172.16.0.1")
    lines = (*reaching, "links b down", "! a ping -c 1 -W 0.2 b", "node1 ovn-sbctl show")
    command = [*LAB, "--yes", *(word for line in lines for word in ("-c", line)), str(topology)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=ENOUGH_S, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert "2 of 2 pairs" in done.stdout and "1 received" in done.stdout and "Port_Binding cr-r-outside" in done.stdout
    assert "0 received" in done.stdout


def test_line_that_only_reads_writes_no_row(topology):
    number = "ovn-nbctl get NB_Global . nb_cfg"
    insertion = '["OVN_Northbound", {"op": "insert", "table": "Address_Set", "row": {"name": "raw"}}]'
    lines = (
        number,
        "node1 ovs-vsctl show >/dev/null",
        "a ping -c 1 -W 60 b >/dev/null",
        number,
        f"node1 ovsdb-client transact unix:/run/ovn/ovnnb_db.sock '{insertion}' >/dev/null",
        "ovn-sbctl get Address_Set raw name",
        number,
        number,
    )
    command = [*LAB, "--yes", *(word for line in lines for word in ("-c", line)), str(topology)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=ENOUGH_S, check=False)
    first = int(done.stdout.split()[0])
    assert done.stdout.split() == [str(first), str(first), "raw", str(first + 1), str(first + 1)], done


def test_killed_lab_leaves_no_process(topology):
    command = [*LAB, "-y", "-c", "node1 echo up", "-c", "wait 600", str(topology)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as lab:
        try:
            assert lab.stdout.readline() == "up\n"
            processes = Processes(descendants(lab.pid))
        finally:
            lab.kill()
    with processes:
        processes.callback(processes.kill)
        assert len(processes.held) > 10
        assert processes.end_by_themselves()


def test_real_lab_runs_a_tutorial_page_on_a_read_only_file_system(topology, tmp_path):
    page = tmp_path / "page.txt"
    page.write_text(
        "box:~$ sudo apt-get install ovn-host && systemctl is-active ovn-host | grep -x active\n"
        "box:~$ ip netns add one; ip -n one link set lo up; echo hello > index.html; "
        "ip netns exec one python3 -m http.server\n"
        "box:~$ for n in $(seq 120); do ip netns exec one curl -s 127.0.0.1:8000 && break; sleep 1; done\nhello\n"
        f"box:~$ ovsdb-tool create /.{tmp_path}/new.db 2>&1 | grep -c Read-only\n1\n"
    )
    done = subprocess.run([*LAB, "-y", str(page)], capture_output=True, text=True, timeout=ENOUGH_S, check=False)
    assert "4 commands on 1 host, all as written" in done.stdout, done
    assert not (tmp_path / "new.db").exists()


@pytest.mark.skipif("PYOVN_IMAGE" not in os.environ, reason="PYOVN_IMAGE names no container image with sh and ping")
def test_container_can_act_as_a_vm(topology):
    topology.write_text(f'{topology.read_text()}[vm.b]\nimage = "{os.environ["PYOVN_IMAGE"]}"\n')
    command = [*LAB, "-y", "-c", "pingall", "-c", f"b test ! -e {topology}", str(topology)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=ENOUGH_S, check=False)
    assert done.returncode == 0 and "2 of 2 pairs" in done.stdout, done


def test_real_lab_asks_for_confirmation(topology):
    done = subprocess.run(
        [*LAB, str(topology)], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=ENOUGH_S, check=False
    )
    assert done.returncode == 1
    assert "  node1# ovn-nbctl ls-add web\n" in done.stderr
    assert "namespaces for each of: node1, outside." in done.stderr
    assert "--yes" in done.stderr
