"""Logical switches and routers, and the bindings of VLANs to them: add-ls to lr-exists (vtep-ctl(8))."""

from __future__ import annotations

from pyovn.cli.client import CommandError, Exit
from pyovn.cli.ctl.program import Family
from pyovn.cli.vtepctl.physical import port_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Logical switch and router commands")

MODES = ("service_node", "source_node")
WORDS = {"Logical_Switch": "logical switch", "Logical_Router": "logical router"}


def find(vtep: Rows, table: str, name: str) -> Row | None:
    """The row with this name, or None."""
    return vtep.first(table, "name", name)


def of_name(vtep: Rows, table: str, name: str) -> Row:
    """The row with this name; raises `CommandError` if there is none."""
    return vtep.named(table, "name", name, WORDS[table])


def switch_of(vtep: Rows, name: str) -> Row:
    """The logical switch with this name."""
    return of_name(vtep, "Logical_Switch", name)


def add(vtep: Rows, table: str, name: str, may_exist: bool) -> None:
    """Add a row with this name."""
    if find(vtep, table, name) is None:
        vtep.new(table, name=name)
    elif not may_exist:
        raise CommandError(f"cannot create {WORDS[table]} {name} because it already exists")


def delete(vtep: Rows, table: str, name: str, if_exists: bool) -> None:
    """Delete the row with this name."""
    row = find(vtep, table, name) if if_exists else of_name(vtep, table, name)
    if row is not None:
        row.delete()


def listed(vtep: Rows, table: str) -> str:
    """The sorted names of a table's rows, one per line."""
    return "".join(f"{name}\n" for name in sorted(row["name"] for row in vtep.all(table, "name")))


def must_be(vtep: Rows, table: str, name: str) -> None:
    """Exit with status 2 unless a row has this name."""
    if find(vtep, table, name) is None:
        raise Exit(2)


@family.command
def add_ls(vtep: Rows, ls: str, *, may_exist: bool = False) -> None:
    """Add logical switch LS."""
    add(vtep, "Logical_Switch", ls, may_exist)


@family.command
def del_ls(vtep: Rows, ls: str, *, if_exists: bool = False) -> None:
    """Delete LS and its bindings."""
    delete(vtep, "Logical_Switch", ls, if_exists)


@family.command
def list_ls(vtep: Rows) -> str:
    """Print the logical switches, one per line."""
    return listed(vtep, "Logical_Switch")


@family.command
def ls_exists(vtep: Rows, ls: str) -> None:
    """Exit with status 2 if LS does not exist."""
    must_be(vtep, "Logical_Switch", ls)


def vlan_of(text: str) -> int:
    """A VLAN in decimal, hexadecimal (0x) or octal (0); 0 if it is not a number."""
    if text.lower().startswith("0x"):
        base = 16
    elif text.startswith("0") and len(text) > 1:
        base = 8
    else:
        base = 10
    try:
        return int(text, base)
    except ValueError:
        return 0


@family.command
def bind_ls(vtep: Rows, ps: str, port: str, vlan: str, ls: str) -> None:
    """Bind VLAN on PORT of PS to logical switch LS."""
    row = port_of(vtep, ps, port)
    switch = switch_of(vtep, ls)
    if vlan_of(vlan) in row["vlan_bindings"]:
        raise CommandError(f"multiple bindings for vlan {vlan}")
    row["vlan_bindings"] = row["vlan_bindings"] | {vlan_of(vlan): switch.uuid}


@family.command
def unbind_ls(vtep: Rows, ps: str, port: str, vlan: str) -> None:
    """Remove the binding of VLAN on PORT of PS."""
    row = port_of(vtep, ps, port)
    held = row["vlan_bindings"]
    if vlan_of(vlan) not in held:
        raise CommandError(f"no binding for vlan {vlan}")
    row["vlan_bindings"] = {number: switch for number, switch in held.items() if number != vlan_of(vlan)}


@family.command
def list_bindings(vtep: Rows, ps: str, port: str) -> str:
    """Print the bindings of VLANs to logical switches on PORT of PS."""
    bindings = port_of(vtep, ps, port)["vlan_bindings"]
    names = {row.uuid: row["name"] for row in vtep.rows("Logical_Switch", bindings.values(), "name")}
    return "".join(f"{vlan:04} {names[uuid]}\n" for vlan, uuid in sorted(bindings.items()) if uuid in names)


@family.command
def set_replication_mode(vtep: Rows, ls: str, mode: str) -> None:
    """Set the replication mode for BUM traffic of LS: service_node or source_node."""
    if mode not in MODES:
        raise CommandError("Replication mode must be 'service_node' or 'source_node'")
    switch_of(vtep, ls)["replication_mode"] = mode


@family.command
def get_replication_mode(vtep: Rows, ls: str) -> str:
    """Print the replication mode of LS."""
    # Print "(null)" for an unset mode, because scripts expect that text.
    return f"{switch_of(vtep, ls)['replication_mode'] or '(null)'}\n"


@family.command
def add_lr(vtep: Rows, lr: str, *, may_exist: bool = False) -> None:
    """Add logical router LR."""
    add(vtep, "Logical_Router", lr, may_exist)


@family.command
def del_lr(vtep: Rows, lr: str, *, if_exists: bool = False) -> None:
    """Delete LR."""
    delete(vtep, "Logical_Router", lr, if_exists)


@family.command
def list_lr(vtep: Rows) -> str:
    """Print the logical routers, one per line."""
    return listed(vtep, "Logical_Router")


@family.command
def lr_exists(vtep: Rows, lr: str) -> None:
    """Exit with status 2 if LR does not exist."""
    must_be(vtep, "Logical_Router", lr)
