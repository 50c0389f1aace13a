"""Containers' names in OVN's DNS.

Each logical port has its own row, so a change sends only that container's records to the hosts.
"""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.containers.database import as_map, having, insert, inserted, named, select, with_uuid
from pyovn.ovsdb.data.plain import plain

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from ipaddress import IPv4Interface, IPv6Interface

    from pyovn.cli.containers.database import Database, Json
    from pyovn.cli.containers.request import AddParameters

PORT, UUID = "cni-port", "cni-port-uuid"
"""The `external_ids` keys in which a DNS row records the name and the uuid of its logical port."""
OWNER = "cni-owner"
"""The `external_ids` key whose value stays the same when a container is replaced by a new one of the same name."""


def add(
    ids: Mapping[str, str], wishes: AddParameters, addresses: Sequence[IPv4Interface | IPv6Interface]
) -> list[Json]:
    """The operations that record a container's names, and delete the records of an earlier container with the same
    `OWNER`.
    """
    if not wishes.dns_names:
        return []
    text = " ".join(str(address.ip) for address in addresses)
    records = {key: text for name in wishes.dns_names for key in (name, f"{name}.{wishes.domain}")}
    records |= {address.ip.reverse_pointer: f"{wishes.dns_names[0]}.{wishes.domain}" for address in addresses}
    row = {"records": as_map(records), "options": as_map({"ovn-owned": "true"}), "external_ids": as_map(ids)}
    mutation = ["dns_records", "insert", inserted("DNS")]
    link = ops.mutate("Logical_Switch", [named(wishes.switch)], mutation)
    return [delete({OWNER: ids[OWNER]}), insert("DNS", row), link]


def delete(ids: Mapping[str, str]) -> Json:
    """The operation that deletes the DNS rows with these external ids. A logical switch refers to them weakly, so it
    needs no update.
    """
    return ops.delete("DNS", [having(ids)])


def delete_orphans(database: Database) -> None:
    """Delete the DNS rows of all hosts' containers whose logical port no longer exists, because their addresses can be
    assigned again. Ports are compared by name, since a restore changes their uuids.
    """
    rows, ports = database.transact(select("DNS", "_uuid external_ids"), select("Logical_Switch_Port", "name"))
    names = {port["name"] for port in ports}
    owners = ((row["_uuid"], plain(row["external_ids"]).get(PORT)) for row in rows)
    if orphans := [uuid for uuid, port in owners if port and port not in names]:
        database.transact(*(ops.delete("DNS", [with_uuid(uuid)]) for uuid in orphans))
