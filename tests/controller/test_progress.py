"""Tests the conditions that ovn-controller waits for before it acknowledges `nb_cfg`."""

import pytest

from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host


@pytest.mark.parametrize("ofport", [9, -1], ids=["added", "refused"])
def test_nb_cfg_is_acknowledged_only_after_vswitchd_has_processed_a_new_tunnel(ofport):
    host = Host()
    host.run()
    Host("hv2", host.southbound, "192.0.2.2").run()
    host.network(Update(sb.SBGlobal, [], {"nb_cfg": 3}))
    host.run()
    (own,) = host.sb.find(sb.ChassisPrivate, "name", "hv1")
    assert own.nb_cfg == 0
    (tunnel,) = host.ovs.find(vswitch.Interface, "type", "geneve")
    host.configure(Update(vswitch.Interface, by_uuid(tunnel.uuid), {"ofport": ofport}))
    host.run()
    (own,) = host.sb.find(sb.ChassisPrivate, "name", "hv1")
    assert own.nb_cfg == 3
