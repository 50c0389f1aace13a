"""`pyovn doctor` on a host whose southbound database has lost all rows."""

import json
import shlex

from pyovn.ovsdb.row import tables_of
from pyovn.schemas import sb
from tests.diagnostics.why.small_network import in_lab

SOCKET = "unix:/var/run/ovn/ovnsb_db.sock"


def test_empty_database_is_not_taken_for_a_wrong_iface_id_or_an_unregistered_host():
    net = in_lab()
    net.must("node1", f"ovs-vsctl set Open_vSwitch . external_ids:ovn-remote={SOCKET}")
    net.must("node1", "ovn-appctl -t ovn-northd pause")
    deletions = [{"op": "delete", "table": table, "where": []} for table in tables_of(sb)]
    net.must("node1", f"ovsdb-client transact {SOCKET} {shlex.quote(json.dumps([sb.SCHEMA, *deletions]))}")
    net.wait(10)

    checks = json.loads(net.sh("node1", "pyovn doctor --json").out)["checks"]
    paused, empty = (fault["problem"] for check in checks for fault in check["faults"])
    assert paused == "ovn-northd is paused"
    assert empty.endswith("because the southbound database is empty")
    assert "identity, port bindings: the southbound database is empty" in net.sh("node1", "pyovn doctor").out
