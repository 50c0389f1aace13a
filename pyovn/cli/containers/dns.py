"""Containers' names in OVN's DNS. Each logical port has its own row, so a change sends only that container's records to the hosts."""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.containers.database import as_map, having, insert, inserted, named

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from ipaddress import IPv4Interface, IPv6Interface

    from pyovn.cli.containers.database import Json
    from pyovn.cli.containers.request import AddParameters

PORT, UUID = "cni-port", "cni-port-uuid"
"""The `external_ids` keys in which a DNS row records the name and the uuid of its logical port."""
OWNER = "cni-owner"
"""The `external_ids` key whose value stays the same when a container is replaced by a new one of the same name."""


def add(ids: Mapping[str, str], wishes: AddParameters, addresses: Sequence[IPv4Interface | IPv6Interface]) -> list[Json]:
    """The operations that record a container's names, and delete the records of an earlier container with the same `OWNER`."""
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
    """The operation that deletes the DNS rows with these external ids. A logical switch refers to them weakly, so it needs no update."""
    return ops.delete("DNS", [having(ids)])
