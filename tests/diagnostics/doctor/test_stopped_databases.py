"""A central node whose northbound server has been stopped, and has removed its socket, is still checked as a central node."""

import pytest

from pyovn.diagnostics.doctor.daemons import central_daemons
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import CannotCheck
from pyovn.diagnostics.monitoring.collectors import daemons
from tests.diagnostics.doctor.test_listeners import Central

ENV = {"OVN_RUNDIR": "/var/run/ovn"}
LOCAL, REMOTE = "unix:/var/run/ovn/ovnsb_db.sock", "ssl:192.0.2.9:6642"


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
    ("files", "remote"), [("ovnnb_db.db ovnsb_db.sock", ""), ("ovnnb_db.db ovnsb_db.sock db.sock", REMOTE), ("ovnnb_db.db db.sock", LOCAL)]
)
def test_stopped_northbound_server_is_reported(files, remote):
    node = Node(Stopped(files, remote), ENV, {})
    assert node.is_central and next(central_daemons(node)).fix == "ovn-ctl restart_nb_ovsdb"
    assert ({"daemon": "ovnnb_db"}, 0) in next(daemons(node)).samples


@pytest.mark.parametrize(("files", "remote"), [("ovnnb_db.db db.sock", REMOTE), ("ovnsb_db.sock db.sock", LOCAL), ("ovnnb_db.db", "")])
def test_former_central_node_and_relay_need_no_northbound_server(files, remote):
    assert not Node(Stopped(files, remote), ENV, {}).is_central
