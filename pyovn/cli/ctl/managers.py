"""The commands get-manager, del-manager and set-manager (ovs-vsctl(8), vtep-ctl(8), "Manager Connectivity")."""

from __future__ import annotations

from pyovn.cli.ctl.connection import METHODS
from pyovn.cli.ctl.program import Family

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Manager commands")

PLACES = {
    "Open_vSwitch": ("Open_vSwitch", "manager_options", "vsctl"),
    "hardware_vtep": ("Global", "managers", "vtep_ctl"),
}
"""For each database: the table and column that list the managers, and the program's name in the log."""


def place(db: Rows) -> tuple[Row, str, str]:
    """The row and column that list the managers, and the program's name in the log."""
    table, column, module = PLACES[db.schema.name]
    return db.singleton(table), column, module


@family.command
def get_manager(db: Rows) -> str:
    """Print the targets at which managers reach this database."""
    row, column, _ = place(db)
    targets = {manager["target"] for manager in db.rows("Manager", row[column], "target")}
    return "".join(f"{target}\n" for target in sorted(targets))


@family.command
def del_manager(db: Rows) -> None:
    """Remove all manager targets."""
    row, column, _ = place(db)
    for manager in db.rows("Manager", row[column]):
        manager.delete()
    row[column] = []


@family.command
def set_manager(db: Rows, target: str, *targets: str, inactivity_probe: str | None = None) -> None:
    """Make the database server listen on or connect to exactly these targets."""
    del_manager(db)
    row, column, module = place(db)
    uuids = []
    for word in (target, *targets):
        if not word.startswith(METHODS):
            db.warnings.append((module, f'target type "{word}" is possibly erroneous'))
        manager = db.new("Manager", target=word)
        if inactivity_probe is not None:
            manager["inactivity_probe"] = int(inactivity_probe) if inactivity_probe.isdigit() else 0
        uuids.append(manager.uuid)
    row[column] = sorted(uuids)
