"""ovn-controller's monitor on upstream's ovsdb-server, which crashes if a condition adds a column to a monitor that
clients share.
"""

from __future__ import annotations

import pytest

from pyovn.controller.ref_chassis import PARTS
from pyovn.daemons.ovn_controller import southbound_interests
from pyovn.ovsdb.client.copy import Copy, Interest
from pyovn.ovsdb.operation import EVERY, Update
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import sb
from tests.controller.remote_host import Far, commit


def requests(interests):
    copy = Copy(
        sb.SCHEMA,
        tables_of(sb),
        {table.__table__: interest for table, interest in interests.items() if table not in PARTS},
    )
    return copy.requests(schema_of(sb), conditional=True)


@pytest.mark.parametrize("table", ["Datapath_Binding", "Port_Binding"])
def test_first_request_already_has_a_condition_on_the_uuid(table):
    ((everything, on_uuid),) = (request["where"] for request in requests(southbound_interests())[table])
    assert everything is True and on_uuid[0] == "_uuid"


def test_columns_differ_from_those_of_a_client_that_monitors_everything():
    both = requests(southbound_interests()), requests(dict.fromkeys(tables_of(sb).values(), Interest()))
    own, other = ({table: request["columns"] for table, (request,) in each.items()} for each in both)
    assert own != other


def test_host_receives_nothing_when_only_the_external_ids_of_its_flows_change():
    far = Far()
    far.run()
    far.near.plug("tap", "vm-a", 5)
    far.run()
    assert far.copied
    commit(far, Update(sb.LogicalFlow, EVERY, {"external_ids": {"source": "northd.c:1"}}))
    far.wire.run(0.1)
    assert far.replica.take_changes() == []
