"""DHCP options and mirrors of logical switch ports (ovn-nbctl(8))."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import Family
from pyovn.cli.nbctl.dhcp import options_of
from pyovn.cli.nbctl.find import by_name_or_uuid, port_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Logical switch port commands")


def set_options(nb: Rows, port: str, uuid: str | None, column: str) -> None:
    """Set or clear a port's DHCP options, which must have the right IP version."""
    row = port_of(nb, port)
    if uuid is None:
        row[column] = None
        return
    options = options_of(nb, uuid)
    is_six = ":" in options["cidr"]
    if is_six != (column == "dhcpv6_options"):
        version = "IPv6" if column == "dhcpv6_options" else "IPv4"
        raise CommandError(f"DHCP options cidr '{options['cidr']}' is not {version}")
    row[column] = options.uuid


def get_options(nb: Rows, port: str, column: str) -> str:
    """The line `UUID (CIDR)` for a port's DHCP options; empty if it has none."""
    options = nb.one("DHCP_Options", port_of(nb, port)[column], "cidr")
    return f"{options.uuid} ({options['cidr']})\n" if options is not None else ""


@family.with_usage("PORT [DHCP_OPT_UUID]")
def lsp_set_dhcpv4_options(nb: Rows, port: str, uuid: str | None = None) -> None:
    """Set the DHCPv4 options of PORT; without any, DHCP requests are not answered."""
    set_options(nb, port, uuid, "dhcpv4_options")


@family.command
def lsp_get_dhcpv4_options(nb: Rows, port: str) -> str:
    """Print the DHCPv4 options of PORT."""
    return get_options(nb, port, "dhcpv4_options")


@family.with_usage("PORT [DHCP_OPT_UUID]")
def lsp_set_dhcpv6_options(nb: Rows, port: str, uuid: str | None = None) -> None:
    """Set the DHCPv6 options of PORT; without any, DHCPv6 requests are not answered."""
    set_options(nb, port, uuid, "dhcpv6_options")


@family.command
def lsp_get_dhcpv6_options(nb: Rows, port: str) -> str:
    """Print the DHCPv6 options of PORT."""
    return get_options(nb, port, "dhcpv6_options")


def mirror_of(nb: Rows, name: str) -> Row:
    """The mirror with this name or uuid."""
    found = by_name_or_uuid(nb, "Mirror", name)
    if found is None:
        raise CommandError(f"{name}: mirror {'UUID' if len(name) == 36 else 'name'} not found")
    return found


@family.command
def lsp_attach_mirror(nb: Rows, port: str, mirror: str, *, may_exist: bool = False) -> None:
    """Mirror the packets of PORT with MIRROR."""
    row = port_of(nb, port)
    wanted = mirror_of(nb, mirror)
    if wanted.uuid in row["mirror_rules"]:
        if may_exist:
            return
        raise CommandError(f"mirror {mirror} is already attached to the logical port {port}.")
    row.insert("mirror_rules", [wanted.uuid])


@family.command
def lsp_detach_mirror(nb: Rows, port: str, mirror: str) -> None:
    """Stop mirroring the packets of PORT with MIRROR."""
    row = port_of(nb, port)
    wanted = mirror_of(nb, mirror)
    if wanted.uuid not in row["mirror_rules"]:
        nb.warnings.append(("ovsdb_idl", "Trying to delete a key that doesn't exist in the set."))
    row.remove("mirror_rules", [wanted.uuid])
