"""`ovn-nbctl --preview` and `--check`: reads the whole database, and tries the transaction on a copy
(`cli/answers/preview.py`).

The local `ovn-northd` is asked to do this first, because it has already computed the flows of nearly the same rows. If
it does not answer, the logical flows are computed in this process.
"""

from __future__ import annotations

import pyovn
from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError, Unreachable
from pyovn.cli.ctl.program import Foresight
from pyovn.cli.selections import select
from pyovn.core.json_values import text_of, value_of
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import Any

    from pyovn.cli.ctl.grammar import Options
    from pyovn.cli.ctl.rows import Rows
    from pyovn.ovsdb.change import Change

STATUS = ("_version", "up", "status", "is_connected", "external_ids")
"""Columns that daemons and cloud systems write constantly and that do not affect packets. A concurrent change to them
does not make --check start again. The same holds for all columns of NB_Global except `options`.
"""


def foresee(db: Rows, options: Options, expected: str) -> Foresight:
    """The changes that the commands run on `db` would make, and whether they may be committed."""
    operations = db.operations()
    tables = (
        select(db.client, "OVN_Northbound", [(table, []) for table in db.schema.tables])
        if operations or options.json
        else {}
    )
    text, refusal = try_out(db, tables, operations, options, expected)
    return Foresight(text, refusal, () if options.preview else unchanged(tables))


def try_out(
    db: Rows,
    tables: dict[str, list[Any]],
    operations: list[Any],
    options: Options,
    expected: str,
    *,
    effects_only: bool = False,
) -> tuple[str, str]:
    """Try operations on a copy of these rows. Returns the report, and the reason to refuse the commit."""
    trial = {
        "tables": tables,
        # The `wait` guards refer to the server's rows, and do not apply to the copy.
        "operations": [operation for operation in operations if operation["op"] != "wait"],
        "preview": options.preview,
        "check": options.check,
        "expected": expected,
        "json": options.json,
        "well_behaved": options.well_behaved,
        "schema_version": db.schema.version,
    }
    if options.outside:
        trial |= {"outside": options.outside, "outside_text": options.outside_text}
    if effects_only:
        trial["effects_only"] = True
    return _by_compiler(db, trial) or _here(db, trial)


def _by_compiler(db: Rows, trial: dict[str, Any]) -> tuple[str, str] | None:
    """Have the local ovn-northd try the transaction. Returns the report and the reason to refuse the commit, or None if
    it does not answer.
    """
    if db.ask_compiler is None or not trial["tables"]:
        return None
    reply = db.ask_compiler(text_of([pyovn.__version__, db.env.get("OVN_SB_DB", ""), trial]))
    if not reply:
        return None
    text, refusal, error = value_of(reply)
    if error is not None:
        raise ServerError(error)
    return text, refusal


def _here(db: Rows, trial: dict[str, Any]) -> tuple[str, str]:
    """Try the transaction in this process. Returns the report and the reason to refuse the commit."""
    reach_packages()
    from pyovn.cli.answers.preview import Trial, on_own_copies

    return on_own_copies(Trial(**trial), lambda prefix, tables: _southbound_rows(db, prefix, tables))


def _southbound_rows(db: Rows, mac_prefix: str | None, tables: Collection[str]) -> list[Change]:
    """Empty if the database cannot be read. The report then says that the hosts were not examined."""
    from contextlib import closing

    from pyovn.cli.nbctl.problems import connect_southbound, southbound_rows

    try:
        with closing(connect_southbound(db)) as southbound:
            return southbound_rows(southbound, mac_prefix, tables)
    except Unreachable, ServerError:
        return []


def unchanged(tables: dict[str, list[Any]]) -> list[Any]:
    """The `wait` operations that fail if the database no longer has exactly these rows, ignoring the
    `STATUS` columns.
    """
    guards = []
    for table, rows in tables.items():
        if table == "NB_Global":
            columns = ["options"]
        elif rows:
            columns = [column for column in rows[0] if column not in STATUS]
        else:
            columns = ["_uuid"]
        guards.append(ops.wait(table, [], columns, [{column: row[column] for column in columns} for row in rows]))
    return guards
