"""`pyovn doctor` on the installations of Kolla-Ansible, MicroOVN and ovn-kubernetes, which are mocked by
their files.
"""

import json
import socket
import threading
from types import SimpleNamespace

import pytest

from pyovn.catalogue.fix import blanks_of, chained, command, line_of
from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.report import result_of
from pyovn.diagnostics.tools.doctor.services import restart, restart_switch, start_switch, with_its_options
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.lab import load

KOLLA = "/etc/kolla/ovn-northd"
MICROOVN = "/var/snap/microovn/common/run"
START_NORTHD = command("ovn-ctl", "start_northd")
HOST = SimpleNamespace(settings={"system-id": "h1"})


class HostWithoutDatabase:
    @property
    def settings(self):
        raise CannotCheck("connection refused")


@pytest.mark.parametrize(
    ("file", "fix", "shown"),
    [
        ("", START_NORTHD, "ovn-ctl start_northd"),
        (KOLLA, START_NORTHD, "systemctl restart kolla-ovn_northd-container"),
        (KOLLA, restart("controller", host="h2"), "systemctl restart kolla-ovn_controller-container  # on h2"),
        (MICROOVN, restart_switch(HOST), "snap restart microovn.switch"),
        (MICROOVN, command("ovs-ctl", "start-ovs-ipsec"), "ovs-ctl start-ovs-ipsec"),
        (MICROOVN, with_its_options("restart_nb_ovsdb"), "snap restart microovn.ovn-ovsdb-server-nb"),
        (
            MICROOVN,
            chained(command("cp", "NEW", "old"), restart("controller")),
            "cp NEW old && snap restart microovn.chassis",
        ),
        (
            MICROOVN,
            with_its_options("restart_northd", "--ovn-northd-nb-db=REMOTES", advice="list all members"),
            "snap restart microovn.ovn-northd  # after you have set the equivalent of --ovn-northd-nb-db=REMOTES in "
            "the configuration of MicroOVN; list all members",
        ),
        ("/var/run/ovn-ic", START_NORTHD, "kubectl delete pod -n OVN_NAMESPACE OVNKUBE_POD_OF_THE_NODE"),
        ("/var/run/ovn-ic", restart_switch(HOST), "ovs-ctl restart --system-id=h1"),
        ("", start_switch(HOST), "ovs-ctl start --system-id=h1"),
        ("", restart_switch(SimpleNamespace(settings={})), "ovs-ctl restart --system-id=random"),
        (MICROOVN, restart_switch(HostWithoutDatabase()), "snap restart microovn.switch"),
    ],
)
def test_fix_names_the_service_of_the_installation(file, fix, shown):
    node = SimpleNamespace(system=SimpleNamespace(exists=lambda path: path == file))
    assert [
        line_of(each.fix) for each in result_of("a check", lambda _: iter([host_fault("", "", fix)]), node).findings
    ] == [shown]


def test_fix_for_a_stopped_switch_keeps_the_system_id():
    net = load("hosts = 1")
    net.stop("node1", "ovs-vswitchd")
    checks = json.loads(net.sh("node1", "pyovn doctor --json").out)["checks"]
    fix = next(fault["fix"] for check in checks for fault in check["faults"])
    assert fix == "ovs-ctl restart --system-id=node1"


def test_system_id_that_cannot_be_read_is_a_blank():
    assert blanks_of([restart_switch(HostWithoutDatabase())]) == ("CHASSIS",)


def test_daemon_is_found_at_a_control_socket_without_a_process_id(tmp_path, monkeypatch):
    monkeypatch.setenv("OVN_RUNDIR", str(tmp_path))
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "ovn-northd.ctl"))
        listener.listen()

        def answer():
            with listener.accept()[0] as client:
                request = json.loads(client.recv(1000))
                client.sendall(json.dumps({"id": request["id"], "result": "Status: active", "error": None}).encode())

        threading.Thread(target=answer, daemon=True).start()
        assert LocalSystem(30).ask("ovn-northd", "status") == "Status: active"
