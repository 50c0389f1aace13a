"""Adds and removes containers' ports on the integration bridge, through the host's Open_vSwitch database."""

from __future__ import annotations

from pyovn.cli.containers.database import (
    as_map,
    change_ports,
    having,
    insert,
    inserted,
    named,
    select,
    wait_for_row,
    without_port,
)
from pyovn.cli.containers.errors import TRY_AGAIN_LATER, CniError
from pyovn.cli.containers.request import Attachment
from pyovn.core.value import Value
from pyovn.ovsdb.data.plain import elements, plain

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from pyovn.cli.containers.database import Database, Json

NETWORK, CONTAINER, INTERFACE = "cni-network", "cni-container", "cni-interface"
"""The `external_ids` keys that record the network, container and container interface to which an Interface row or a
logical port belongs.
"""
SECURED = "secured"
"""The `iface-id-ver` of a container's interface. Its logical port gets this value, and so can be bound, only once it
has port security.
"""
INSTALLED = {"ovn-installed": "true"}


class Chassis(Value, frozen=True):
    """The host's OVN settings that the plugin needs."""

    name: str
    bridge: str
    has_bridge: bool
    encap_ips: tuple[str, ...]
    encap_types: tuple[str, ...]


def read_chassis(database: Database) -> Chassis:
    """Read this host's OVN settings from its Open_vSwitch database."""
    top, bridges = database.transact(select("Open_vSwitch", "external_ids"), select("Bridge", "name"))
    ids = plain(top[0]["external_ids"]) if top else {}
    name = ids.get("system-id", "")

    def setting(key: str, default: str) -> str:
        return ids.get(f"{key}-{name}") or ids.get(key) or default

    bridge = setting("ovn-bridge", "br-int")
    ips, types = (tuple(setting(key, "").replace(",", " ").split()) for key in ("ovn-encap-ip", "ovn-encap-type"))
    return Chassis(name, bridge, {"name": bridge} in bridges, ips, types)


def check_joined(chassis: Chassis) -> None:
    """Raise `CniError` if the host has no system-id or no integration bridge, as is the case before ovn-controller
    first runs.
    """
    if not (chassis.name and chassis.has_bridge):
        lacking = f"bridge {chassis.bridge}" if chassis.name else "external_ids:system-id"
        raise CniError(TRY_AGAIN_LATER, f"this host has no {lacking}; `ovn-ctl join` makes it a host of the network")


def ids_of(attachment: Attachment) -> dict[str, str]:
    """The external ids that mark a row as belonging to an attachment."""
    return {NETWORK: attachment.network, CONTAINER: attachment.container, INTERFACE: attachment.interface}


def attachment_in(row: Json) -> Attachment:
    """The attachment that a row's external ids name."""
    ids = plain(row["external_ids"])
    return Attachment(*(ids.get(key, "") for key in (NETWORK, CONTAINER, INTERFACE)))


def add_port(database: Database, attachment: Attachment, chassis: Chassis) -> None:
    """Add the host end of an attachment's veth pair to the integration bridge."""
    ids = {**ids_of(attachment), "iface-id": attachment.port(chassis.name), "iface-id-ver": SECURED}
    database.transact(
        insert("Interface", {"name": attachment.device, "external_ids": as_map(ids)}),
        insert("Port", {"name": attachment.device, "interfaces": inserted("Interface")}),
        change_ports("Bridge", "insert", inserted("Port"), named(chassis.bridge)),
    )


def await_flows(database: Database, device: str, timeout_s: int) -> None:
    """Wait until ovn-controller reports that the flows of the device's logical port are installed."""
    try:
        late = f"the host has not installed the flows of {device} in {timeout_s} s"
        database.transact(wait_for_row("Interface", device, having(INSTALLED), timeout_s), if_late=late)
    except CniError as error:
        reasons = [
            text for row in database.rows("Interface", "error", named(device)) for text in elements(row["error"])
        ]
        hint = "`ovs-ctl status` and `ovn-ctl status_controller` show details"
        raise CniError(error.code, f"{error}; {reasons[0] if reasons else hint}") from None


def delete_port(database: Database, device: str) -> None:
    """Take a device off its bridge, if it is on one."""
    for row in database.rows("Port", "_uuid", named(device)):
        database.transact(without_port("Bridge", row["_uuid"]))


def without_device(database: Database) -> dict[Attachment, list[str]]:
    """The attachments whose device ovs-vswitchd cannot open (`ofport` is -1), each with the uuid of its
    Interface row.
    """
    rows = database.rows("Interface", "_uuid external_ids", ["ofport", "==", -1])
    return {attachment: row["_uuid"] for row in rows if (attachment := attachment_in(row)).container}


def delete_interfaces(database: Database, uuids: Collection[list[str]]) -> None:
    """Delete the ports of these interfaces, if they still exist."""
    if uuids:
        found = database.transact(*(select("Port", "_uuid", ["interfaces", "includes", uuid]) for uuid in uuids))
        database.transact(*(without_port("Bridge", row["_uuid"]) for rows in found for row in rows))


def attachments(database: Database, network: str) -> set[Attachment]:
    """The attachments of a network that have a bridge port."""
    return set(map(attachment_in, database.rows("Interface", "external_ids", having({NETWORK: network}))))
