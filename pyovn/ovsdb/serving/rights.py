"""A session's permissions: which databases it sees, which changes it may make, and whether it may take locks.

A session is restricted by its remote, which may be read-only or have a role, and by the database, which may be a
read-only copy.
"""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.protocol.jsonrpc import LARGEST_DATABASE
from pyovn.ovsdb.serving.rbac import OPERATIONS, ROLES, check_allowed
from pyovn.ovsdb.serving.served import Served, ServerState
from pyovn.ovsdb.serving.serverdb import NAME as SERVER_DATABASE
from pyovn.ovsdb.serving.session import LARGEST_REQUEST, Session

DENIALS = ("not allowed", "permission error")
"""The tags of the errors that deny permission."""
SOUTHBOUND = "OVN_Southbound"


def sees(server: ServerState, session: Session, name: str) -> bool:
    """Whether the session may access a database.

    A session with a role sees only `_Server` and the database whose row assigned the role or, for a role from a
    configuration file, the databases that have an `RBAC_Role` table.
    """
    actor = session.actor
    if not actor.role or name == SERVER_DATABASE:
        return True
    if actor.database:
        return name == actor.database
    return name in server.databases and ROLES in server.databases[name].database.tables


def may_lock(server: ServerState, session: Session) -> bool:
    """Whether the session may take locks."""
    return not session.read_only and not lock_denial(server, session)


def lock_denial(server: ServerState, session: Session) -> str:
    """The reason why the session's role may not take locks; empty if it may, or if the session has no role.

    Locks are server-wide, so the session must be allowed to see every database; otherwise it could lock out the clients
    of other databases. The roles of the southbound database are those of hosts. A host needs no lock, and could stop
    `ovn-northd` or `ovn-ic` with one.
    """
    names = (*server.databases, *server.awaited)
    if not all(sees(server, session, name) for name in names):
        return "it cannot access all databases here"
    if session.actor.role and SOUTHBOUND in names:
        return f"the locks of {SOUTHBOUND} are for the central daemons"
    return ""


def largest_request(session: Session) -> int:
    """The maximum size of the session's next message in bytes.

    `ovn-northd` writes a whole database in one transaction. It is recognized as a client that has asked for a lock and
    may write everything; such a client could fill the server's memory with rows anyway.
    """
    return LARGEST_DATABASE if session.locks and not session.actor.role else LARGEST_REQUEST


def may_convert(served: Served, session: Session) -> bool:
    """Whether the session may convert the database to another schema.

    A relayed database always keeps its source's schema.
    """
    return not is_restricted(served, session) and served.forward is None


def is_restricted(served: Served, session: Session) -> bool:
    """Whether the session's operations need permission checks: it has an RBAC role, or the session or the database is
    read-only.
    """
    return served.read_only or session.read_only or bool(session.actor.role)


def check_operation(
    served: Served, session: Session, tables: Mapping[str, TableData], kind: str, operation: Operation
) -> None:
    """Raise one of `DENIALS` unless the session may run this operation on the rows as they are now."""
    if kind in OPERATIONS and (served.read_only or session.read_only):
        raise OvsdbError("not allowed", f"{kind} operation not allowed when database server is in read only mode")
    check_allowed(tables, operation, session.actor)
