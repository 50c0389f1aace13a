"""Recognizes the databases of a fork of OVN, whose ovn-northd makes other flows than pyovn's. The only known one is
Kube-OVN.

A copy that pyovn has compiled for such a database says so in its `Origin`. `undecided/patched_features.py` finds the
packets concerned.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, cast

from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.row import NO_UUID, Table, replace
from pyovn.schemas import nb

if TYPE_CHECKING:
    from pyovn.ovsdb.store import Store


KUBE_OVN = "Kube-OVN"
DNAT_TO_PORT = "ls_dnat_mod_dl_dst"
SKIP_PORTS = "ls_ct_skip_dst_lport_ips"
SKIP_PREFIXES = "skip_conntrack_dst_cidrs"
LOCAL_DNS = "node_local_dns_ip"
FLOOD_ARP = "bcast_arp_req_flood"
COMPATIBILITY = "version_compatibility"
LOCAL_BACKEND = "prefer_local_backend"
BFD_ONLY = "bfd-only"
OWN_OPTIONS: dict[type[Table], tuple[str, ...]] = {
    nb.NBGlobal: (DNAT_TO_PORT, SKIP_PORTS, SKIP_PREFIXES, LOCAL_DNS, FLOOD_ARP, COMPATIBILITY),
    nb.LoadBalancer: (LOCAL_BACKEND,),
    nb.LogicalRouterPort: (BFD_ONLY,),
}
"""The keys of `options` that only Kube-OVN's ovn-northd reads."""

ADD_SOUTHBOUND = "; add the southbound database (ovnsb_db.db) with --sb"
WITHOUT_PATCHES = "but pyovn has compiled these flows without its patches"


def fork_of(northbound: Store) -> str:
    """The name of the fork that a northbound database belongs to; empty if there is none."""
    for root in northbound.rows(nb.NBGlobal).values():
        if "kube-ovn-version" in root.external_ids or root.options.keys() & {DNAT_TO_PORT, SKIP_PORTS}:
            return KUBE_OVN
    vendors = (row.external_ids.get("vendor") for row in northbound.rows(nb.LogicalSwitch).values())
    return KUBE_OVN if "kube-ovn" in vendors else ""


def marked_as_unpatched(southbound: Fetch, fork: str, *, is_only_source: bool) -> Fetch:
    """A southbound database that pyovn has compiled for a fork.

    `is_only_source` means that the real one was not given.
    """

    def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        results = southbound(table, conditions, columns)
        if table is not Origin:
            return results
        origins = (cast("Origin", rows[0]) if rows else Origin(NO_UUID) for rows in results)
        return [[cast("T", replace(each, fork=fork, lacks_southbound=is_only_source))] for each in origins]

    return fetch
