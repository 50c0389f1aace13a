"""The additional request `list_watched`, which tells for which rows of a table a client is connected.

Each ovn-controller monitors its own row of Chassis_Private, so the answer shows the hosts that have a session. The
parameters are a database, a table, a column, and a second table. The result has `values`, those of the column by which
monitors select rows, and `complete`. That is false if clients may be hidden: behind the source of this server, or
behind a client that copies all rows of both tables, as a relay does. A client with a lock, such as ovn-northd, hides
none.
"""

from __future__ import annotations

from typing import Any

from pyovn.ovsdb.data.atom import syntax_error
from pyovn.ovsdb.serving.clauses import EQUALS, EVERY_ROW
from pyovn.ovsdb.serving.served import Served

METHOD = "list_watched"


def list_watched(served: Served, params: list[Any]) -> dict[str, Any]:
    if len(params) != 4 or not all(type(each) is str for each in params):
        raise syntax_error(params, f"{METHOD} requires a database, a table, a column and a second table")
    _, table, column, second = params
    values: set[str] = set()
    is_complete = served.forward is None and not served.read_only
    sessions = served.audience.sessions
    if served.sibling is not None:
        sessions = sessions | served.sibling.audience.sessions
    for watch, session in sessions.items():
        tables = watch.view.tables
        if table not in tables:
            continue
        for probe, keys in tables[table].clauses.items():
            if (probe.column, probe.how) == (column, EQUALS):
                values.update(key for key in keys if type(key) is str)
        copies_all = second in tables and tables[table].clauses == tables[second].clauses == EVERY_ROW
        if copies_all and not session.locks and watch.view.form != "update":
            is_complete = False
    return {"values": sorted(values), "complete": is_complete}
