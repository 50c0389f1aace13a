"""The list of adapters, and the questions that any of them may answer."""

from __future__ import annotations

from pyovn.diagnostics.model.clouds.cloud import Cloud, Ids, Rank
from pyovn.diagnostics.model.clouds.incus import Incus
from pyovn.diagnostics.model.clouds.kubernetes import Kubernetes
from pyovn.diagnostics.model.clouds.marked import marked_by
from pyovn.diagnostics.model.clouds.naming import NamedRow, PlacedPort, Surroundings
from pyovn.diagnostics.model.clouds.openstack import OpenStack
from pyovn.ovsdb.row import NO_UUID, Table
from pyovn.schemas import nb

CLOUDS = (OpenStack(), Kubernetes(), Incus("Incus", "incus", "incus admin"), Incus("LXD", "lxc", "lxd"))


def owner_of(name: str, ids: Ids) -> Cloud | None:
    """The cloud that has made a row."""
    return next((cloud for cloud in CLOUDS if cloud.owns(name, ids)), None) or marked_by(ids)


def describe(table: type[Table], name: str, ids: Ids) -> str:
    """The cloud's object behind a row; empty if there is none."""
    cloud = owner_of(name, ids)
    return cloud.describe(table, name, ids) if cloud else ""


def describe_holder(table: type[Table], name: str, acl_ids: Ids) -> str:
    """The cloud's object behind the switch or port group that has an ACL with these `external_ids`; empty if there is
    none.
    """
    cloud = owner_of(name, {})
    return cloud.describe_holder(table, name, acl_ids) if cloud else ""


def name_of(row: NamedRow, around: Surroundings) -> str:
    """A cloud's readable name for a row; empty if there is none."""
    cloud = owner_of(row.name, row.external_ids)
    name = cloud.name_of(row, around) if cloud else ""
    return name or label(type(row), row.external_ids)


def display_name(port: str, ids: Ids, dns_name: str = "", network: str = "") -> str:
    """Like `name_of`, for a port of which only the southbound row is known."""
    row = nb.LogicalSwitchPort(NO_UUID, name=port, external_ids=dict(ids))
    return name_of(row, Surroundings(dns_name, network))


def short_id(row: NamedRow) -> str:
    """See `Cloud.short_id`."""
    cloud = owner_of(row.name, row.external_ids)
    return cloud.short_id(row) if cloud else ""


def spellings(row: NamedRow) -> list[str]:
    """The UUID of a row, and its `Cloud.spellings`. There are none for a row that no cloud has made."""
    cloud = owner_of(row.name, row.external_ids)
    return [row.uuid, *cloud.spellings(row)] if cloud else []


def main_ports(ports: list[PlacedPort]) -> list[PlacedPort]:
    """Of the ports that have one name, those that the name means."""
    for cloud in CLOUDS:
        ports = cloud.main_ports(ports)
    return ports


def is_never_bound(ids: Ids) -> bool:
    """Whether a cloud has made a port only to reserve an address."""
    return any(cloud.is_never_bound(ids) for cloud in CLOUDS)


def aliases(port: str, ids: Ids) -> dict[str, Rank]:
    """The other names that the clouds have for a port."""
    return {name: rank for cloud in CLOUDS for name, rank in cloud.aliases(port, ids).items()}


def label(table: type[Table], ids: Ids) -> str:
    """The name that a cloud's user has given to a switch, router or port; empty if there is none."""
    return next(filter(None, (cloud.label(table, ids) for cloud in CLOUDS)), "") if ids else ""


def tenant(ids: Ids) -> dict[str, str]:
    """The `project` and the `namespace` of a port."""
    return {kind: name for cloud in CLOUDS for kind, name in cloud.tenant(ids).items()} if ids else {}


def service_name(balancer_ids: Ids) -> str:
    """The name by which a question refers to the VIP of a cloud's load balancer; empty if there is none."""
    return next(filter(None, (cloud.service_name(balancer_ids) for cloud in CLOUDS)), "")


def is_left_plugged(interface_ids: Ids) -> bool:
    """Whether a cloud leaves an interface on its bridge while the instance does not run on the host."""
    return any(cloud.leaves_plugged(interface_ids) for cloud in CLOUDS)
