"""Port security as OpenFlow flows, in the tables that `check_in_port_sec` and `check_out_port_sec` look up."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.physical.ports import VIF, plug_of, port_keys
from pyovn.controller.rule import Rule, put, resubmit
from pyovn.controller.tables import FLAGS, INPORT, OUTPORT, LogicalFlag, OFTable
from pyovn.logical.port_security import Outcome, Table, conditions
from pyovn.openflow.action import Actions
from pyovn.query import Engine
from pyovn.schemas import sb

_CHECK = int(LogicalFlag.CHECK_PORT_SECURITY)
PLACES = {
    Table.SEND: (OFTable.CHECK_IN_PORT_SECURITY, INPORT),
    Table.CLAIM: (OFTable.CHECK_IN_PORT_SECURITY_ND, INPORT),
    Table.RECEIVE: (OFTable.CHECK_OUT_PORT_SECURITY, OUTPORT),
}
ACTIONS: dict[Outcome, Actions] = {
    Outcome.PASS: (put(FLAGS, 0, _CHECK),),
    Outcome.FAIL: (put(FLAGS, _CHECK, _CHECK),),
    Outcome.NEXT: (resubmit(OFTable.CHECK_IN_PORT_SECURITY_ND),),
}


def port_security_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows of one port that is plugged in here; none without port security."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    if row is None or keys is None or row.type != VIF or plug_of(db, ref) is None:
        return
    for condition in conditions(row.port_security):
        table, register = PLACES[condition.table]
        match = keys.match(register, **condition.asked)
        yield Rule(table, condition.priority, match, ACTIONS[condition.outcome], keys.cookie)
