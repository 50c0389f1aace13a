"""A central node whose northbound server has been stopped, and has removed its socket, is still checked as a central
node.
"""

import json
from unittest.mock import Mock

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.command_io import local_system
from pyovn.diagnostics.tools.doctor.daemons import central_daemons, local_northd
from pyovn.diagnostics.tools.doctor.node import Node, local_node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.monitoring import collectors
from pyovn.diagnostics.tools.monitoring.collectors import daemons
from tests.commands.running import run_pyovn
from tests.diagnostics.doctor.central_node import Central

ENV = {"OVN_RUNDIR": "/var/run/ovn"}
CLUSTER = {"OVN_NB_DB": "tcp:192.0.2.8:6641,tcp:192.0.2.9:6641", "OVN_SB_DB": "tcp:192.0.2.8:6642,tcp:192.0.2.9:6642"}
LOCAL = "unix:/var/run/ovn/ovnsb_db.sock"
REMOTE = "ssl:192.0.2.9:6642"


class Stopped(Central):
    """A machine that has only `files`, and whose switch has this `ovn-remote`."""

    def __init__(self, files, remote):
        super().__init__({"Open_vSwitch": [{"external_ids": {"ovn-remote": remote}}]})
        self.files = files.split()

    def exists(self, path):
        return path.rpartition("/")[2] in self.files

    def database(self, name, remote, tls):
        if name == "OVN_Northbound":
            raise CannotCheck("No such file or directory")
        return super().database(name, remote, tls)


@pytest.mark.parametrize(
    ("files", "remote"),
    [("ovnnb_db.db ovnsb_db.sock", ""), ("ovnnb_db.db ovnsb_db.sock db.sock", REMOTE), ("ovnnb_db.db db.sock", LOCAL)],
)
def test_stopped_northbound_server_is_reported(files, remote):
    node = Node(Stopped(files, remote), ENV, {})
    assert node.is_central and line_of(next(central_daemons(node)).fix) == "ovn-ctl restart_nb_ovsdb"
    assert ({"daemon": "ovnnb_db"}, 0) in next(daemons(node)).samples


@pytest.mark.parametrize(
    ("files", "remote"), [("ovnnb_db.db db.sock", REMOTE), ("ovnsb_db.sock db.sock", LOCAL), ("ovnnb_db.db", "")]
)
def test_former_central_node_and_relay_need_no_northbound_server(files, remote):
    assert not Node(Stopped(files, remote), ENV, {}).is_central


@pytest.mark.parametrize(
    ("files", "settings", "is_host"),
    [
        ("ovnnb_db.db ovnnb_db.sock conf.db", [["ovn-remote", LOCAL]], True),
        ("ovnnb_db.db conf.db", [["ovn-remote", LOCAL]], True),
        ("ovnnb_db.db ovnnb_db.sock conf.db", [["system-id", "central"]], False),
    ],
)
def test_central_node_with_a_stopped_switch_is_a_host_if_the_file_of_the_switch_says_so(files, settings, is_host):
    system = Stopped(files, LOCAL)
    system.run = Mock(return_value=json.dumps([{"rows": [{"external_ids": ["map", settings]}]}]))
    system.database = Mock(side_effect=CannotCheck("No such file or directory"))
    assert Node(system, ENV, {}).is_host is is_host


@pytest.mark.parametrize(
    ("files", "is_up"),
    [("ovnnb_db.sock ovnnb_db.ctl ovnsb_db.sock db.sock", True), ("ovnnb_db.db ovnsb_db.sock db.sock", False)],
)
def test_metrics_cover_the_local_servers_although_the_environment_lists_a_cluster(monkeypatch, capsys, files, is_up):
    system = Stopped(files, REMOTE)
    system.state |= {"version": ""} if is_up else {}
    monkeypatch.setattr(local_system, "LocalSystem", lambda timeout_s, limit_s: system)
    monkeypatch.setattr(collectors, "_collectors", lambda node, read_traffic: [daemons])
    for name, value in (ENV | CLUSTER).items():
        monkeypatch.setenv(name, value)
    assert run_pyovn("metrics", []) == 0
    assert {f'ovn_daemon_up{{daemon="{name}"}} {is_up:d}' for name in ("ovnnb_db", "ovn-northd")} <= {
        *capsys.readouterr().out.splitlines()
    }


@pytest.mark.parametrize(("files", "options"), [("ovnnb_db.db", {}), ("ovnnb_db.sock", {"nb": CLUSTER["OVN_NB_DB"]})])
def test_environment_applies_if_no_local_northbound_server_is_checked(files, options):
    node = local_node(Stopped(files, REMOTE), ENV | CLUSTER, options)
    assert (node.remote("OVN_Northbound"), node.remote("OVN_Southbound")) == tuple(CLUSTER.values())


@pytest.mark.parametrize(
    ("header", "pidfile", "is_expected"),
    [("OVSDB CLUSTER", "", False), ("OVSDB CLUSTER", "ovn-northd.pid", True), ("OVSDB JSON 99", "", True)],
)
def test_cluster_member_needs_no_northd_unless_one_has_crashed(header, pidfile, is_expected):
    system = Stopped(f"ovnnb_db.sock ovnnb_db.ctl ovnnb_db.db {pidfile}", "")
    system.run, system.ask = Mock(return_value=header), Mock(side_effect=CannotCheck("no answer"))
    node = Node(system, ENV, {})
    assert (({"daemon": "ovn-northd"}, 0) in next(daemons(node)).samples) == bool(local_northd(node)) == is_expected
