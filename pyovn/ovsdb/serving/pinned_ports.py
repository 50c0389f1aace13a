"""Keeps a host under RBAC from binding a port to a chassis that the port's `requested-chassis` excludes.

The RBAC tables cannot express this: they let every host write `chassis` and `options` of any Port_Binding. A refusal
fails the host's whole transaction, so the rules here refuse only what no `ovn-controller` asks for. A host may still
release any port, and claim a virtual port, a gateway's port, or a port that is not pinned.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.serving.rbac import NOBODY, ROLES, Actor

BINDINGS = "Port_Binding"
CHASSIS = "Chassis"
REQUESTED = "requested-chassis"
_PINNED_TYPES = ("", "remote")
"""The types of ports whose hosts `requested-chassis` chooses."""
_MAX_NESTING = 8
"""Bounds the search for a container's VM, because ports may be each other's parents."""


def check_bindings(transaction: Transaction, actor: Actor) -> None:
    """Raise `permission error` if a transaction has bound a port to an excluded chassis, or has changed its pin.

    This runs after the last operation, because that may be the one that inserts the chassis.
    """
    tables = transaction.tables
    if not actor.role or not _is_southbound(tables):
        return
    for uuid, old in transaction.before.get(BINDINGS, {}).items():
        new = tables[BINDINGS].rows.get(uuid)
        if old is not None and new is not None and (change := _forbidden_change(tables, old, new)):
            details = f'RBAC rules for client "{actor.name or NOBODY}" role "{actor.role}" prohibit {change}.'
            raise OvsdbError("permission error", details)


def _is_southbound(tables: Mapping[str, TableData]) -> bool:
    return ROLES in tables and CHASSIS in tables and BINDINGS in tables


def _forbidden_change(tables: Mapping[str, TableData], old: Any, new: Any) -> str:
    if new.type not in _PINNED_TYPES:
        return ""
    if old.options.get(REQUESTED) != new.options.get(REQUESTED):
        return f'a change of {REQUESTED} of port "{new.logical_port}"'

    names = _requested(tables[BINDINGS], new)
    if not names:
        return ""
    for uuid in _new_chassis(old, new):
        chassis: Any = tables[CHASSIS].rows.get(uuid)
        if chassis is not None and not _is_named(tables[CHASSIS], chassis, names):
            return f'binding port "{new.logical_port}" to chassis "{chassis.name}", which its {REQUESTED} excludes'
    return ""


def _new_chassis(old: Any, new: Any) -> Iterator[str]:
    if new.chassis is not None and new.chassis != old.chassis:
        yield new.chassis
    # The schemas of old releases have no additional chassis.
    yield from set(getattr(new, "additional_chassis", ())) - set(getattr(old, "additional_chassis", ()))


def _requested(bindings: TableData, port: Any) -> list[str]:
    """The names in `requested-chassis`. A container runs wherever its VM does, so the VM's port decides for it."""
    for _ in range(_MAX_NESTING):
        parents = bindings.find("logical_port", port.parent_port) if port.parent_port else ()
        if not parents:
            break
        port = bindings.rows[parents[0]]
    return [name for name in port.options.get(REQUESTED, "").split(",") if name]


def _is_named(all_chassis: TableData, chassis: Any, names: list[str]) -> bool:
    """A host chooses its own hostname, so that does not count if it is the name of another chassis."""
    if chassis.name in names:
        return True
    return chassis.hostname in names and not all_chassis.find("name", chassis.hostname)


def guard_of_binding(tables: Mapping[str, TableData], given: Any) -> dict[str, Any] | None:
    """For a relay, the condition that an operation changes no pinned port which the relay has not checked.

    The relay lags behind its source, so it may not know a port yet.
    """
    if given["table"] != BINDINGS or given["op"] not in ("update", "mutate") or not _is_southbound(tables):
        return None
    bindings = tables[BINDINGS]
    if "requested_chassis" not in bindings.schema.columns or any(_is_known(bindings, each) for each in given["where"]):
        return None
    pinned = [*given["where"], ["requested_chassis", "!=", ["set", []]]]
    return {"table": BINDINGS, "where": pinned, "columns": ["_uuid"], "until": "==", "rows": []}


def _is_known(bindings: TableData, condition: Any) -> bool:
    """Whether a condition selects a single port, and the relay has that port."""
    match condition:
        case ["_uuid", "==", ["uuid", str(uuid)]]:
            return uuid in bindings.rows
        case ["logical_port", "==", str(name)]:
            return bool(bindings.find("logical_port", name))
    return False
