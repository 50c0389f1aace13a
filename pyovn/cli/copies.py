"""Copies a server's databases into this process and runs ovn-northd on the copies.

Commands that need ovn-northd's internal state can then also work where upstream's ovn-northd is deployed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from types import ModuleType
from typing import TYPE_CHECKING, Any

from pyovn.cli.client import CommandError, ServerError
from pyovn.cli.selections import select
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.database.versions import origin_of, recorded, root_of
from pyovn.northd.northd import Northd
from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import Copy
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.foreign import rows_in_json
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import tables_of
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from pyovn.cli.client import Client
    from pyovn.cli.selections import Selection

NUMBERED = (
    Stage.LR_IN_IP_ROUTING_PRE,
    Stage.LR_IN_IP_ROUTING,
    Stage.LR_IN_IP_ROUTING_ECMP,
    Stage.LR_IN_POLICY,
    Stage.LR_IN_POLICY_ECMP,
)
"""The stages whose southbound flows must be copied, because `ovn-northd` recovers the ids of route tables, ECMP groups
and policy chains from them.
"""


class ReadOnlyClient:
    """A `Client` of a database in this process; `name` is its file. `add_flows` is called before logical flows are
    selected.
    """

    def __init__(self, database: Database, name: str, add_flows: Callable[[], None] | None = None) -> None:
        self._database = database
        self._name = name
        self._add_flows = add_flows

    def call(self, method: str, params: list[Any], /) -> Any:
        if method == "get_schema":
            return self._database.schema.to_json()
        if method == "list_watched":
            # A file has no sessions. Upstream's server, which does not tell them, replies in the same way.
            raise ServerError("unknown method")
        if method != "transact" or any(operation["op"] != "select" for operation in params[1:]):
            raise CommandError(
                f"{self._name} is a file, which is only read; to change or watch a database, name its server"
            )
        if self._add_flows and any(operation.get("table") == "Logical_Flow" for operation in params[1:]):
            self._add_flows()
        return transact_json(self._database, params[1:])

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        return []

    def close(self) -> None: ...


def whole_tables(client: Client, module: ModuleType) -> list[Selection]:
    """Selections of all rows of each table in the server's schema."""
    return [(table, []) for table in client.call("get_schema", [module.SCHEMA])["tables"]]


def selected(client: Client, module: ModuleType, selections: Sequence[Selection]) -> list[Change]:
    """Rows of a server, read in one transaction, as insertions."""
    version = client.call("get_schema", [module.SCHEMA]).get("version", "")
    return as_insertions(module, select(client, module.SCHEMA, selections), version)


def without_flows(client: Client, module: ModuleType) -> list[Change]:
    """All rows of a server except logical flows, as insertions."""
    return selected(client, module, [each for each in whole_tables(client, module) if each[0] != "Logical_Flow"])


def as_insertions(module: ModuleType, tables: dict[str, list[Any]], schema_version: str = "") -> list[Change]:
    """Convert the result of `selections.select` to insertions of rows in this release's schema. For a newer release,
    they include the record of the contents that do not fit.
    """
    roots = tables.get(root_of(module.SCHEMA).__table__, ())
    if origin := recorded(module.SCHEMA, origin_of(schema_version, (plain(row["options"]) for row in roots))):
        return [*origin, *rows_in_json(tables_of(module), tables)]
    updates = {table: {row["_uuid"][1]: {"initial": row} for row in rows} for table, rows in tables.items()}
    return Copy(module.SCHEMA, tables_of(module), {}).replace_all(updates, form="update2")


def compiler_beside(northbound: Client, southbound: Client) -> Northd:
    """A paused in-process ovn-northd on copies of these two databases. It computes the same flows as the deployed
    ovn-northd. Of the logical flows, only those of the `NUMBERED` stages are copied.
    """
    some = [selection for selection in whole_tables(southbound, sb) if selection[0] != "Logical_Flow"]
    some += [
        ("Logical_Flow", [["external_ids", "includes", ["map", [["stage-name", stage.stage_name]]]]])
        for stage in NUMBERED
    ]
    compiler = Northd(
        scratch(nb, selected(northbound, nb, whole_tables(northbound, nb))), scratch(sb, selected(southbound, sb, some))
    )
    compiler.paused = True
    compiler.tick(0.0)
    compiler.compile()
    return compiler
