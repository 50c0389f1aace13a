"""Network functions (services that packets are sent through) and their groups (ovn-nbctl(8), "Network Function
Commands").
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import Family
from pyovn.cli.nbctl.find import by_name_or_uuid, listed, port_of
from pyovn.core.number import leading_integer
from pyovn.ovsdb.data.types import is_uuid

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Network function group commands")


def function_of(nb: Rows, name: str) -> Row:
    """The network function with this name or uuid."""
    found = by_name_or_uuid(nb, "Network_Function", name)
    if found is None:
        raise CommandError(f"{name}: network function {'UUID' if is_uuid(name) else 'name'} not found")
    return found


def group_of(nb: Rows, name: str) -> Row:
    """The network function group with this name or uuid."""
    found = by_name_or_uuid(nb, "Network_Function_Group", name)
    if found is None:
        raise CommandError(f"{name}: network function group {'UUID' if is_uuid(name) else 'name'} not found")
    return found


def ident_of(text: str, what: str) -> int:
    """Parse the id of a network function or group; `what` names it in the error."""
    number = leading_integer(text)
    if number is None or not 0 < number <= 255:
        raise CommandError(f"{what} id must be between 1 and 255")
    return number


@family.with_usage("NETWORK-FUNCTION-GROUP ID MODE [NETWORK-FUNCTION]...")
def nfg_add(nb: Rows, group: str, ident: str, mode: str, *functions: str, may_exist: bool = False) -> None:
    """Add a group of network functions that can replace each other."""
    held = by_name_or_uuid(nb, "Network_Function_Group", group)
    if held is not None and not may_exist:
        raise CommandError(f"{group}: a network-function-group with this name already exists")
    number = ident_of(ident, "network-function-group")
    if mode != "inline":
        raise CommandError(f"Unsupported mode provided for network-function-group:{group}, supported values: inline")
    members = sorted({function_of(nb, name).uuid for name in functions})
    if held is not None:
        held["id"] = number
        held["mode"] = mode
        held["network_function"] = members
        return
    nb.new("Network_Function_Group", name=group, id=number, mode=mode, network_function=members)


@family.with_usage("NETWORK-FUNCTION-GROUP")
def nfg_del(nb: Rows, group: str, *, if_exists: bool = False) -> None:
    """Delete a group of network functions."""
    row = by_name_or_uuid(nb, "Network_Function_Group", group) if if_exists else group_of(nb, group)
    if row is not None:
        row.delete()


@family.with_usage("[NETWORK-FUNCTION-GROUP]")
def nfg_list(nb: Rows, group: str = "") -> str:
    """Print all groups of network functions with their uuids."""
    # A group's name is accepted but ignored, as upstream does.
    return listed(nb.all("Network_Function_Group", "name"))


@family.with_usage("NETWORK-FUNCTION-GROUP NETWORK-FUNCTION")
def nfg_add_nf(nb: Rows, group: str, function: str, *, may_exist: bool = False) -> None:
    """Add a network function to a group."""
    row = group_of(nb, group)
    member = function_of(nb, function)
    if member.uuid in row["network_function"]:
        if may_exist:
            return
        raise CommandError(f"network-function {function} is already added to network-function-group {group}")
    row.insert("network_function", [member.uuid])


@family.with_usage("NETWORK-FUNCTION-GROUP NETWORK-FUNCTION")
def nfg_del_nf(nb: Rows, group: str, function: str, *, if_exists: bool = False) -> None:
    """Remove a network function from a group."""
    row = by_name_or_uuid(nb, "Network_Function_Group", group) if if_exists else group_of(nb, group)
    member = by_name_or_uuid(nb, "Network_Function", function) if if_exists else function_of(nb, function)
    if row is None or member is None:
        return
    if member.uuid not in row["network_function"]:
        if if_exists:
            return
        raise CommandError(f"network-function {function} is not part of any group")
    row.remove("network_function", [member.uuid])


@family.with_usage("NETWORK-FUNCTION ID PORT-IN PORT-OUT")
def nf_add(nb: Rows, function: str, ident: str, port_in: str, port_out: str, *, may_exist: bool = False) -> None:
    """Add a network function: a VM with two ports through which packets are sent."""
    inport = port_of(nb, port_in)
    outport = port_of(nb, port_out)
    number = ident_of(ident, "network-function")
    held = by_name_or_uuid(nb, "Network_Function", function)
    if held is not None:
        if not may_exist:
            raise CommandError(f"{function}: same name network-function already exists")
        held["id"], held["inport"], held["outport"] = number, inport.uuid, outport.uuid
        return
    nb.new("Network_Function", name=function, id=number, inport=inport.uuid, outport=outport.uuid)


@family.with_usage("NETWORK-FUNCTION")
def nf_del(nb: Rows, function: str, *, if_exists: bool = False) -> None:
    """Delete a network function."""
    row = by_name_or_uuid(nb, "Network_Function", function) if if_exists else function_of(nb, function)
    if row is not None:
        row.delete()


@family.command
def nf_list(nb: Rows) -> str:
    """Print all network functions with their ports."""
    lines = []
    for row in sorted(nb.all("Network_Function", "name", "id", "inport", "outport"), key=lambda row: str(row["name"])):
        ports = [nb.one("Logical_Switch_Port", row[column], "name") for column in ("inport", "outport")]
        inport, outport = (port["name"] if port is not None else "" for port in ports)
        lines.append(f"{row.uuid} ({row['name']}) id:{row['id']} in:{inport} out:{outport}\n")
    return "".join(lines)
