"""The pytest fixtures that the package installs."""

from __future__ import annotations

import os
import subprocess
import sys
import threading

import pytest
from ovsdbapp.backend.ovs_idl import connection
from ovsdbapp.schema.ovn_northbound.impl_idl import OvnNbApiIdlImpl

from pyovn.lab.guest.echo import Ping
from pyovn.lab.guest.packets import address
from pyovn.lab.real.lab_relay import Relay
from tests.waiting import PATIENCE_S, eventually


def test_default_fixture_has_two_hosts_and_no_switches(ovn):
    web = ovn.switch("web", "10.0.0.0/24")
    vm1 = ovn.vm("vm1", web)
    vm2 = ovn.vm("vm2", web)
    assert vm1.host != vm2.host
    assert vm1.ping(vm2, count=3).received == 3


@pytest.mark.ovn('hosts = 1\n[switch.web]\nsubnet = "10.0.0.0/24"\nvms = ["a", "b"]')
def test_ovn_marker_sets_the_topology_of_the_fixture(ovn):
    assert list(ovn.nodes) == ["node1"]
    assert ovn.vms["a"].ping("10.0.0.3")


def test_pytest_does_not_compile_the_package_again(tmp_path):
    # Request assertion rewriting, as pytest itself does for a plugin package that is not installed as editable.
    (tmp_path / "conftest.py").write_text("import pytest; pytest.register_assert_rewrite('pyovn.packet')")
    test = (
        "def test():\n    from pyovn.packet import arp\n    assert type(arp.__loader__).__name__ == 'SourceFileLoader'"
    )
    (tmp_path / "test_it.py").write_text(test)
    env = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "pyovn.pytest_plugin"],
        cwd=tmp_path,
        env=env,
        check=True,
        timeout=PATIENCE_S,
    )


def test_ovsdb_clients_connect_to_the_lab_sockets(ovn, ovn_sockets, monkeypatch, request):
    # Clear the connection that ovsdbapp caches in the class, so that this test gets its own.
    monkeypatch.setattr(OvnNbApiIdlImpl, "_ovsdb_connection", None)
    idl = connection.OvsdbIdl.from_server(ovn_sockets.northbound, "OVN_Northbound")
    api = OvnNbApiIdlImpl(connection.Connection(idl, timeout=PATIENCE_S))
    request.addfinalizer(api.ovsdb_connection.stop)
    api.ls_add("web").execute(check_error=True)
    api.lsp_add("web", "p1").execute(check_error=True)
    assert "port p1" in ovn.must("node1", "ovn-nbctl show")
    command = [
        sys.executable,
        "-m",
        "pyovn.programs.ovn_nbctl",
        f"--db={ovn_sockets.northbound}",
        "--wait=hv",
        "lsp-add",
        "web",
        "p2",
    ]
    subprocess.run(command, check=True, timeout=PATIENCE_S)
    eventually(lambda: {port.name for port in api.lsp_list("web").execute(check_error=True)} == {"p1", "p2"})


def test_background_ping_runs_as_simulated_time_passes(ovn):
    web = ovn.switch("web", "10.0.0.0/24")
    vm1 = ovn.vm("vm1", web)
    _ = ovn.vm("vm2", web)
    ovn.sync()
    ping = Ping(address("10.0.0.3"), count=4)
    vm1.guest.begin_ping(ping)
    ovn.wait(1.5)
    assert (ping.received, ping.finished) == (2, None)
    ovn.wait(2)
    assert ping.received == 4


def test_lab_sockets_can_be_stopped_after_their_thread_has_ended(ovn):
    sockets = Relay(ovn.world, ovn.lock)
    thread = threading.Thread(target=sockets.run)
    thread.start()
    sockets.stop()
    thread.join(PATIENCE_S)
    assert not thread.is_alive()
    # The thread can also end in the middle of the first call.
    sockets.stop()
    sockets.close()
