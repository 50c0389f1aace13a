"""Tests of rows that a database rejects: ovn-northd writes the other rows and reports the rejected ones.

A logical switch whose ACL data is rejected drops packets (fails closed).
"""

from __future__ import annotations

import pytest

from pyovn.northd import faults
from pyovn.northd.southbound.fail_closed import REASON
from pyovn.northd.writer import OLD_FAULT_S
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import EVERY, Delete, Insert, InsertRows, Mutate, Mutation, Result, Update, by_uuid
from pyovn.ovsdb.store import Pending
from pyovn.schemas import nb, sb
from tests.northd.stores import Pair, restart_differences

RED, BLUE, ACL, SET, DNS, VM, NEW = (f"00000000-0000-4000-8000-00000000000{number}" for number in range(1, 8))

NETWORK = [
    nb.NBGlobal("global"),
    nb.LogicalSwitch(RED, name="red", ports=(VM,), acls=(ACL,), other_config={"subnet": "10.0.0.0/24"}),
    nb.LogicalSwitch(BLUE, name="blue"),
    nb.LogicalSwitchPort(VM, name="vm"),
    nb.ACL(ACL, direction="to-lport", priority=1, match="ip4.src == $blocked && outport == @group", action="drop"),
    nb.AddressSet(SET, name="blocked"),
    nb.PortGroup("group", name="group", ports=(VM,)),
]

NEXT_CFG = Mutate(nb.NBGlobal, EVERY, [Mutation("nb_cfg", "+=", 1)])
NEW_RECORD = (
    Insert(nb.DNS, {"records": {"vm": "10.0.0.2"}}, uuid=DNS),
    Update(nb.LogicalSwitch, by_uuid(RED), {"dns_records": (DNS,)}),
)


def new_port(switch, *addresses):
    port = Insert(nb.LogicalSwitchPort, {"name": "new", "addresses": addresses}, uuid=NEW)
    return port, Mutate(nb.LogicalSwitch, by_uuid(switch), [Mutation("ports", "insert", (NEW,))])


class Refusing(Pair):
    """`NETWORK` on databases that refuse every change for which `test` is true, and count the refusals."""

    def __init__(self, test, message="row {} is refused"):
        super().__init__()
        self.load(NETWORK)
        self.test = test
        self._message = message
        self.refusals = 0
        self.nb_database.journal = self.sb_database.journal = self._check

    def _check(self, committed):
        for change in filter(self.test, committed.changes):
            self.refusals += 1
            raise OvsdbError("constraint violation", self._message.format(change.uuid))

    def ports(self):
        return {row.logical_port for row in self.southbound(sb.PortBinding)}

    def sb_cfg(self):
        return self.northbound(nb.NBGlobal)[0].sb_cfg

    def closed(self):
        """The (switch name, match) of each flow that drops packets because of a refusal."""
        names = {row.uuid: row.external_ids["name"] for row in self.southbound(sb.DatapathBinding)}
        return sorted(
            (names[row.logical_datapath], row.match) for row in self.southbound(sb.LogicalFlow) if REASON in row.actions
        )

    def relent(self):
        """Stop refusing, and assert that the next change after `OLD_FAULT_S` writes all rows that were left out."""
        self.test = lambda change: False
        self.commit_nb(NEXT_CFG, now=2 * OLD_FAULT_S)
        assert (
            not self.northd.left_out and not self.closed() and self.sb_cfg() == self.northbound(nb.NBGlobal)[0].nb_cfg
        )
        assert not restart_differences(self)


def of(table):
    return lambda change: change.table is table


def test_other_rows_are_written_and_the_refused_row_is_named(caplog):
    pair = Refusing(of(sb.DNS))
    pair.commit_nb(*NEW_RECORD, *new_port(BLUE), NEXT_CFG)
    line = f"southbound database: the new DNS {DNS} is left out: constraint violation: row {DNS} is refused"
    assert pair.northd.left_out == [line] and line in caplog.messages
    assert pair.northbound(nb.NBGlobal)[0].external_ids == {"ovn-left-out": line, "ovn-problem-count": "1"}
    assert (pair.ports(), pair.closed(), pair.sb_cfg()) == ({"vm", "new"}, [], 0)
    pair.relent()
    assert not pair.northbound(nb.NBGlobal)[0].external_ids


def test_refused_row_is_retried_only_after_a_relevant_change():
    pair = Refusing(of(sb.DNS))
    pair.commit_nb(*NEW_RECORD)
    pair.commit_nb(*new_port(BLUE), now=5.0)
    pair.northd.tick(1000.0)
    assert (pair.refusals, pair.northd.due()) == (1, float("inf"))
    pair.commit_nb(Update(nb.DNS, by_uuid(DNS), {"records": {}}), now=1000.0)
    assert pair.refusals == 2


def test_refusal_is_no_longer_reported_when_its_northbound_row_is_deleted():
    pair = Refusing(of(sb.DNS))
    pair.commit_nb(*NEW_RECORD, NEXT_CFG)
    pair.commit_nb(Delete(nb.DNS, EVERY))
    assert (pair.northd.left_out, pair.sb_cfg()) == ([], 1)


def test_recompute_retries_refused_rows():
    pair = Refusing(of(sb.DNS))
    pair.commit_nb(*NEW_RECORD)
    pair.test = lambda change: False
    pair.northd.compare_everything()
    pair.northd.tick(0.0)
    assert pair.southbound(sb.DNS) and not pair.northd.left_out


def test_refused_deletion_is_retried_when_the_referring_row_is_removed():
    pair = Refusing(lambda change: change.table is sb.MACBinding and change.new is None)
    red, blue = sorted(pair.southbound(sb.DatapathBinding), key=lambda row: row.nb_uuid)
    pair.commit_sb(Insert(sb.MACBinding, {"logical_port": "gone", "datapath": blue.uuid}, uuid=NEW))
    pair.commit_nb(Delete(nb.LogicalSwitch, by_uuid(BLUE)))
    assert ["the deletion of Datapath_Binding" in line for line in pair.northd.left_out] == [False, True]
    pair.test = lambda change: False
    pair.commit_sb(Delete(sb.MACBinding, EVERY), now=1.0)
    assert pair.southbound(sb.DatapathBinding) == [red] and not pair.northd.left_out


def flows_with(text, version):
    return lambda change: change.table is sb.LogicalFlow and text in getattr(getattr(change, version), "match", "")


WHOLE_RED = [("red", "1"), ("red", "1")]


@pytest.mark.parametrize(
    ("test", "change", "closed"),
    [
        (flows_with("tcp", "new"), Update(nb.ACL, EVERY, {"match": "tcp"}), WHOLE_RED),
        (flows_with("$blocked", "old"), Update(nb.ACL, EVERY, {"match": "tcp"}), WHOLE_RED),
        (of(sb.AddressSet), Update(nb.AddressSet, EVERY, {"addresses": ("10.0.0.9",)}), WHOLE_RED),
        (of(sb.PortGroup), Update(nb.PortGroup, EVERY, {"ports": ()}), WHOLE_RED),
        (
            of(sb.DatapathBinding),
            Update(nb.LogicalSwitch, by_uuid(RED), {"other_config": {"requested-tnl-key": "9"}}),
            WHOLE_RED,
        ),
        (
            lambda change: getattr(change.old, "logical_port", "") == "vm",
            Update(nb.LogicalSwitch, by_uuid(RED), {"ports": ()}),
            [("red", 'inport == "vm"'), ("red", 'outport == "vm"')],
        ),
        (
            flows_with("eth.dst == 02:00:00:00:00:01", "new"),
            Update(nb.LogicalSwitchPort, EVERY, {"addresses": ("02:00:00:00:00:01",)}),
            [],
        ),
    ],
    ids=[
        "a new rule",
        "a former rule",
        "an address set",
        "a port group",
        "a tunnel key",
        "a former port",
        "a flow of no rule",
    ],
)
def test_switch_fails_closed_if_its_acl_data_is_refused(test, change, closed):
    pair = Refusing(test)
    pair.commit_nb(change, *new_port(BLUE), NEXT_CFG)
    assert pair.northd.left_out
    assert ("new" in pair.ports(), pair.closed(), pair.sb_cfg()) == (True, closed, 0)
    pair.relent()


def test_nothing_is_written_if_a_switch_cannot_fail_closed():
    pair = Refusing(lambda change: change.table is sb.AddressSet or REASON in getattr(change.new, "actions", ""))
    pair.commit_nb(Update(nb.AddressSet, EVERY, {"addresses": ("10.0.0.9",)}), *new_port(RED))
    assert "everything is left out" in pair.northd.left_out[-1]
    refusals = pair.refusals
    pair.commit_nb(NEXT_CFG, now=5.0)
    assert (pair.ports(), pair.refusals) == ({"vm"}, refusals)
    pair.relent()


def test_database_error_that_names_no_row_blocks_the_whole_transaction():
    pair = Refusing(of(sb.DNS), "no reason")
    pair.commit_nb(*NEW_RECORD, *new_port(BLUE))
    assert pair.northd.left_out == ["southbound database: everything is left out: constraint violation: no reason"]
    assert (pair.ports(), pair.refusals) == ({"vm"}, 1)
    pair.relent()


def test_rows_that_depend_on_a_refused_row_are_left_out_too():
    pair = Refusing(of(sb.DatapathBinding))
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "green"}, uuid=SET), *new_port(SET), *NEW_RECORD)
    sent = pair.northd.transactions
    assert (len(pair.northd.left_out), pair.refusals, pair.ports(), len(pair.southbound(sb.DNS))) == (1, 1, {"vm"}, 1)
    pair.commit_sb(Insert(sb.ChassisPrivate, {"name": "hv"}), now=30.0)
    assert pair.northd.transactions == sent
    pair.relent()


def test_table_with_many_refused_rows_is_left_out_entirely(monkeypatch):
    monkeypatch.setattr(faults, "MAX_REPEATED", 100)
    pair = Refusing(of(sb.AddressSet))
    pair.commit_nb(*(Insert(nb.AddressSet, {"name": f"set{number}"}) for number in range(50)), *new_port(BLUE))
    while pair.northd.due() == 0.0:
        pair.northd.tick(0.0)
    assert (len(pair.northd.left_out), pair.refusals, pair.ports()) == (50, faults.MIN_FAULTS + 1, {"vm", "new"})


def test_refused_northbound_write_delays_sb_cfg_but_blocks_no_southbound_row():
    pair = Refusing(lambda change: getattr(change.new, "dynamic_addresses", None))
    pair.commit_nb(*new_port(RED, "dynamic"), NEXT_CFG)
    (line,) = pair.northd.left_out
    assert line.startswith(
        f"northbound database: the change of dynamic_addresses, up in Logical_Switch_Port {NEW} (new) is left out"
    )
    assert pair.northbound(nb.NBGlobal)[0].external_ids["ovn-left-out"] == line
    assert (pair.ports(), pair.sb_cfg()) == ({"vm", "new"}, 0)
    pair.relent()


@pytest.mark.parametrize(
    ("results", "culprit"), [([Result(uuid="a")], "b"), ([Result(count=2)], "c")], ids=["a server", "this process"]
)
def test_failed_operation_of_a_transaction_is_identified_from_the_number_of_results(results, culprit):
    sent = [InsertRows(sb.ACLID, [("a", (1,)), ("b", (2,))]), Delete(sb.DNS, by_uuid("c"))]
    fault = faults.blame(
        sent, Pending(True, results, OvsdbError("unknown table")), faults.by_subject(sent), [], Pair().sb
    )
    assert [subject.uuid for subject in fault.operations] == [culprit]


def test_refused_problem_report_causes_no_retry_loop():
    pair = Refusing(
        lambda change: change.table is sb.DNS or (change.table is nb.NBGlobal and change.new.external_ids), '"{}"'
    )
    pair.commit_nb(*NEW_RECORD)
    refusals = pair.refusals
    pair.northd.tick(30.0)
    assert (len(pair.northd.left_out), pair.refusals, pair.northd.due()) == (2, refusals, float("inf"))


def test_accepted_transaction_that_changed_nothing_is_retried_only_after_a_delay(monkeypatch):
    pair = Refusing(lambda change: False)
    monkeypatch.setattr(pair.northd.sb, "transact", lambda operations: Pending(done=True))
    pair.commit_nb(*NEW_RECORD)
    assert pair.northd.due() == 1.0
    assert pair.northd.left_out == [
        "southbound database: everything is left out: a transaction was accepted and changed nothing"
    ]
