"""The list of adapters, and the questions that any of them may answer."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from pyovn.diagnostics.clouds.cloud import Cloud, Ids
from pyovn.diagnostics.clouds.incus import Incus
from pyovn.diagnostics.clouds.kubernetes import Kubernetes
from pyovn.diagnostics.clouds.openstack import OpenStack
from pyovn.ovsdb.row import Ref, Table, tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb

if TYPE_CHECKING:
    from pyovn.northd.flow import Problem

CLOUDS = (OpenStack(), Kubernetes(), Incus("Incus", "incus", "incus admin"), Incus("LXD", "lxc", "lxd"))


def owner_of(name: str, ids: Ids) -> Cloud | None:
    """The cloud that has made a row."""
    return next((cloud for cloud in CLOUDS if cloud.owns(name, ids)), None)


def describe(table: type[Table], name: str, ids: Ids) -> str:
    """The cloud's object behind a row; empty if there is none."""
    cloud = owner_of(name, ids)
    return cloud.describe(table, name, ids) if cloud else ""


def display_name(port: str, ids: Ids, dns_name: str = "") -> str:
    """A cloud's readable name for a port; empty if there is none."""
    cloud = owner_of(port, ids)
    return cloud.display_name(port, ids, dns_name) if cloud else ""


def aliases(port: str, ids: Ids) -> list[str]:
    """The other names that the clouds have for a port."""
    return [name for cloud in CLOUDS for name in cloud.aliases(port, ids)]


def with_owners_fixes(problems: Iterable[Problem], northbound: Store) -> Iterator[Problem]:
    """Replace the northbound changes that a cloud would revert. An unmarked rule or route belongs to the cloud that has the ports."""
    ports = northbound.rows(nb.LogicalSwitchPort).values()
    general = next(filter(None, (owner_of(row.name, row.external_ids) for row in ports)), None)
    for problem in problems:
        table = tables_of(nb).get(problem.table)
        row = northbound.rows(table).get(Ref(problem.uuid)) if table else None
        name, ids = getattr(row, "name", "") or "", getattr(row, "external_ids", {})
        cloud = owner_of(name, ids) or (None if name and table is not nb.ACL else general)
        if cloud and "ovn-nbctl " in problem.remedy:
            yield problem._replace(remedy=f"# {cloud.advice(describe(table, name, ids) if table else '')}")
        else:
            yield problem
