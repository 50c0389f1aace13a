"""The commands get-connection, del-connection and set-connection (ovn-nbctl(8), ovn-sbctl(8))."""

from __future__ import annotations

from pyovn.cli.ctl.program import Family
from pyovn.cli.ctl.ssl import global_row

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Connection commands")

LOG_MODULES = {
    "OVN_Northbound": "nbctl",
    "OVN_Southbound": "sbctl",
    "OVN_IC_Northbound": "ic_nbctl",
    "OVN_IC_Southbound": "ic_sbctl",
}

METHODS = ("tcp:", "ssl:", "unix:", "ptcp:", "pssl:", "punix:")


@family.command
def get_connection(db: Rows) -> str:
    """Print the targets that the database server listens on or connects to."""
    southern = db.schema.name == "OVN_Southbound"
    rows = db.rows("Connection", global_row(db)["connections"], "target", *(("read_only", "role") if southern else ()))
    targets = [with_rights(row) if southern else row["target"] for row in rows]
    return "".join(f"{target}\n" for target in sorted(targets))


def with_rights(row: Row) -> str:
    """Format a southbound connection with its access rights and RBAC role."""
    return f'{"read-only" if row["read_only"] else "read-write"} role="{row["role"]}" {row["target"]}'


def drop(db: Rows, row: Row) -> None:
    """Remove all connections."""
    for connection in db.rows("Connection", row["connections"]):
        connection.delete()
    row["connections"] = []


@family.command
def del_connection(db: Rows) -> None:
    """Remove all targets except those given on the server's command line."""
    drop(db, global_row(db))


@family.command
def set_connection(db: Rows, target: str, *targets: str, inactivity_probe: str | None = None) -> None:
    """Make the database server listen on or connect to exactly these targets."""
    row = global_row(db)
    drop(db, row)
    words = [target, *targets]
    made = southbound(db, words) if db.schema.name == "OVN_Southbound" else [new_connection(db, word) for word in words]
    for connection in made:
        if inactivity_probe is not None:
            connection["inactivity_probe"] = int(inactivity_probe) if inactivity_probe.isdigit() else 0
    row["connections"] = [connection.uuid for connection in made]


def new_connection(db: Rows, target: str) -> Row:
    """Insert a Connection row, with a warning if the target's type is unknown."""
    if not target.startswith(METHODS):
        db.warnings.append((LOG_MODULES[db.schema.name], f'target type "{target}" is possibly erroneous'))
    return db.new("Connection", target=target)


def southbound(db: Rows, words: list[str]) -> list[Row]:
    """Insert southbound connections. The arguments role=ROLE, read-only and read-write apply to the targets that follow
    them.
    """
    connections: list[Row] = []
    role = ""
    read_only = False
    for word in words:
        if word in ("read-only", "read-write"):
            read_only = word == "read-only"
        elif word.startswith("role="):
            role = word.removeprefix("role=")
        else:
            connection = new_connection(db, word)
            connection["role"] = role
            connection["read_only"] = read_only
            connections.append(connection)
    return connections
