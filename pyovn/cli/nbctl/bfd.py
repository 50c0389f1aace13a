"""BFD sessions of routes and policies with --bfd."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.nbctl.addresses import is_on_any
from pyovn.ovsdb.data.types import is_uuid

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows


def output_port(nb: Rows, router: Row, nexthop: str) -> str:
    """The router port on the next hop's network."""
    for port in nb.rows("Logical_Router_Port", router["ports"], "name", "networks"):
        if is_on_any(nexthop, port["networks"]):
            return str(port["name"])
    raise CommandError(f"out lrp not found for {nexthop} nexthop")


def drop_unused(nb: Rows, routes: list[Row]) -> None:
    """Delete the BFD sessions of removed routes, unless other routes use them."""
    going = {route.uuid for route in routes}
    for uuid in sorted({route["bfd"] for route in routes if route["bfd"]}):
        users = nb.find("Logical_Router_Static_Route", "bfd", uuid) + nb.holding(
            "Logical_Router_Policy", "bfd_sessions", uuid
        )
        row = nb.row("BFD", uuid)
        if row is not None and all(user.uuid in going for user in users):
            row.delete()


def session_of(nb: Rows, router: Row, nexthop: str, port: str, given: str | bool) -> Row:
    """The BFD row named by --bfd=UUID. For a bare --bfd, the row for the next hop, which is created if it
    is missing.
    """
    if isinstance(given, str):
        if not is_uuid(given):
            raise CommandError("no entry found in the BFD table")
        found = nb.row("BFD", given.lower())
        if found is None:
            raise CommandError(f"{given}: BFD UUID not found")
        return found
    name = port or output_port(nb, router, nexthop)
    for row in nb.find("BFD", "logical_port", name, "dst_ip"):
        if row["dst_ip"] == nexthop:
            return row
    return nb.new("BFD", logical_port=name, dst_ip=nexthop)
