"""The MAC addresses of a logical switch, local and remote (vtep-ctl(8), "Local MAC Binding Commands" and "Remote MAC
Binding Commands"). A unicast address has one locator (a tunnel endpoint). A multicast address has a
Physical_Locator_Set, which is immutable, so each change creates a new one.
"""

from __future__ import annotations

from pyovn.cli.ctl.program import Family
from pyovn.cli.vtepctl.logical import switch_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("MAC binding commands")

USUAL_ENCAP = "vxlan_over_ipv4"


def place(rest: tuple[str, ...]) -> tuple[str, str]:
    """Parse the arguments [ENCAP] IP into (encapsulation, address)."""
    return (rest[0], rest[1]) if len(rest) == 2 else (USUAL_ENCAP, rest[0])


def find_locator(vtep: Rows, where: tuple[str, str]) -> Row | None:
    """The locator for an encapsulation and address, or None."""
    rows = vtep.find("Physical_Locator", "dst_ip", where[1], "encapsulation_type", "dst_ip")
    return next((row for row in rows if row["encapsulation_type"] == where[0]), None)


def locator_of(vtep: Rows, where: tuple[str, str]) -> Row:
    """The locator for an encapsulation and address, created if it is missing."""
    found = find_locator(vtep, where)
    return found if found is not None else vtep.new("Physical_Locator", encapsulation_type=where[0], dst_ip=where[1])


def macs_of(vtep: Rows, table: str, switch: Row, *columns: str) -> list[Row]:
    """The rows of a table that belong to a logical switch."""
    return vtep.find(table, "logical_switch", switch.uuid, "MAC", *columns)


def find_mac(vtep: Rows, table: str, switch: Row, mac: str) -> Row | None:
    """The row for a MAC address of a logical switch, or None."""
    return next((row for row in macs_of(vtep, table, switch) if row["MAC"] == mac), None)


def add_ucast(vtep: Rows, table: str, ls: str, mac: str, rest: tuple[str, ...]) -> None:
    """Set the locator of a unicast address."""
    switch = switch_of(vtep, ls)
    locator = locator_of(vtep, place(rest))
    row = find_mac(vtep, table, switch, mac)
    if row is None:
        row = vtep.new(table, MAC=mac, logical_switch=switch.uuid)
    row["locator"] = locator.uuid


def del_ucast(vtep: Rows, table: str, ls: str, mac: str) -> None:
    """Delete a unicast address."""
    row = find_mac(vtep, table, switch_of(vtep, ls), mac)
    if row is not None:
        row.delete()


def locators_of(vtep: Rows, row: Row) -> list[str]:
    """The locators of a multicast address."""
    held = vtep.one("Physical_Locator_Set", row["locator_set"], "locators")
    return list(held["locators"]) if held is not None else []


def add_mcast(vtep: Rows, table: str, ls: str, mac: str, rest: tuple[str, ...]) -> None:
    """Add a locator to a multicast address."""
    switch = switch_of(vtep, ls)
    row = find_mac(vtep, table, switch, mac)
    locators = {locator_of(vtep, place(rest)).uuid, *(locators_of(vtep, row) if row is not None else ())}
    made = vtep.new("Physical_Locator_Set", locators=sorted(locators))
    if row is None:
        row = vtep.new(table, MAC=mac, logical_switch=switch.uuid)
    row["locator_set"] = made.uuid


def del_mcast(vtep: Rows, table: str, ls: str, mac: str, rest: tuple[str, ...]) -> None:
    """Remove a locator from a multicast address. The address is deleted with its last locator."""
    row = find_mac(vtep, table, switch_of(vtep, ls), mac)
    locator = find_locator(vtep, place(rest))
    if row is None or locator is None:
        return
    left = [uuid for uuid in locators_of(vtep, row) if uuid != locator.uuid]
    if left:
        row["locator_set"] = vtep.new("Physical_Locator_Set", locators=left).uuid
    else:
        row.delete()


def clear(vtep: Rows, ls: str, side: str) -> None:
    """Delete all local, or all remote, addresses."""
    switch = switch_of(vtep, ls)
    for kind in ("Ucast", "Mcast"):
        for row in macs_of(vtep, f"{kind}_Macs_{side}", switch):
            row.delete()


def listing(vtep: Rows, ls: str, side: str) -> str:
    """The local or remote addresses with their locators."""
    switch = switch_of(vtep, ls)
    unicast = [(row["MAC"], [row["locator"]]) for row in macs_of(vtep, f"Ucast_Macs_{side}", switch, "locator")]
    multicast = [
        (row["MAC"], locators_of(vtep, row)) for row in macs_of(vtep, f"Mcast_Macs_{side}", switch, "locator_set")
    ]
    pieces = []
    for kind, found in (("ucast", unicast), ("mcast", multicast)):
        lines = [f"  {mac} -> {text}\n" for mac, uuids in found for text in places(vtep, uuids)]
        pieces.append(f"{kind}-mac-{side.lower()}\n" + "".join(sorted(lines)) + "\n")
    return "".join(pieces)


def places(vtep: Rows, uuids: list[str]) -> list[str]:
    """Format each of these locators as ENCAP/IP."""
    rows = vtep.rows("Physical_Locator", uuids, "encapsulation_type", "dst_ip")
    return [f"{row['encapsulation_type']}/{row['dst_ip']}" for row in rows]


def declare(side: str) -> None:
    """Declare the commands for one side: addresses behind this VTEP (Local) or behind others (Remote)."""
    word = side.lower()
    ucast = f"Ucast_Macs_{side}"
    mcast = f"Mcast_Macs_{side}"

    @family.with_usage("LS MAC [ENCAP] IP", 3, 4, name=f"add-ucast-{word}")
    def _add_ucast(vtep: Rows, ls: str, mac: str, *rest: str) -> None:
        """Set the tunnel endpoint IP of unicast address MAC of LS."""
        add_ucast(vtep, ucast, ls, mac, rest)

    @family.with_usage("LS MAC", name=f"del-ucast-{word}")
    def _del_ucast(vtep: Rows, ls: str, mac: str) -> None:
        """Delete unicast address MAC of LS."""
        del_ucast(vtep, ucast, ls, mac)

    @family.with_usage("LS MAC [ENCAP] IP", 3, 4, name=f"add-mcast-{word}")
    def _add_mcast(vtep: Rows, ls: str, mac: str, *rest: str) -> None:
        """Add tunnel endpoint IP to multicast address MAC of LS."""
        add_mcast(vtep, mcast, ls, mac, rest)

    @family.with_usage("LS MAC [ENCAP] IP", 3, 4, name=f"del-mcast-{word}")
    def _del_mcast(vtep: Rows, ls: str, mac: str, *rest: str) -> None:
        """Remove tunnel endpoint IP from multicast address MAC of LS."""
        del_mcast(vtep, mcast, ls, mac, rest)

    @family.with_usage("LS", name=f"clear-{word}-macs")
    def _clear(vtep: Rows, ls: str) -> None:
        """Delete all local (or remote) MAC addresses of LS."""
        clear(vtep, ls, side)

    @family.with_usage("LS", name=f"list-{word}-macs")
    def _list(vtep: Rows, ls: str) -> str:
        """Print all local (or remote) MAC addresses of LS."""
        return listing(vtep, ls, side)


declare("Local")
declare("Remote")
