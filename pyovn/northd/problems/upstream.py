"""Warns of rows that work with pyovn's ovn-northd, but not with upstream's."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import nbctl
from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.upstream import Difference, has_upstream_northd
from pyovn.northd import topology
from pyovn.northd.problems.hosts import PORT, all_hosts
from pyovn.northd.switch.arp_proxy import replies
from pyovn.query import Engine, query, some
from pyovn.schemas.nb import NAT, LogicalSwitchPort, NBGlobal
from pyovn.schemas.nb_settings import SwitchPortOptions


@query
def _affected_hosts(db: Engine) -> int:
    """The number of hosts that get their logical flows from upstream's ovn-northd."""
    roots = filter(None, (db.get(NBGlobal, ref) for ref in db.every(NBGlobal)))
    return sum(map(runs_controller, all_hosts(db).values())) if any(map(has_upstream_northd, roots)) else 0


def only_tag(db: Engine, ref: str) -> Iterator[Fault]:
    """Warns of a VLAN that is only in `tag`, even in a CMS's row, because a change to upstream's ovn-northd would lose
    it.
    """
    row = db.get(LogicalSwitchPort, ref)
    if row is not None:
        fact = (
            f"VLAN {row.tag} is in tag but not in tag_request, which is a risk in an upgrade; "
            f"{Difference.ONLY_TAG.sentence}"
        )
        yield row_fault(PORT, row.name, fact, nbctl("set", PORT, row.name, f"tag_request={row.tag}"))


def arp_proxy(db: Engine, ref: str) -> Iterator[Fault]:
    """Warns of an `arp_proxy` for which only the gateway's host should answer."""
    port = topology.switch_port(db, ref)
    if port is None or _affected_hosts(db) < 2:
        return
    if any((flow.stage.stage_name, flow.priority) in Difference.ARP_PROXY.own_flows for flow in replies(db, port)):
        advice = "route these addresses to the router's own address instead"
        yield row_fault(PORT, port.name, f"options:arp_proxy: {Difference.ARP_PROXY.sentence}; {advice}")


def own_address(db: Engine, ref: str) -> Iterator[Fault]:
    """Warns of a NAT rule from an IPv4 address to itself."""
    row = db.get(NAT, ref)
    if row and ":" not in row.external_ip and _affected_hosts(db):
        advice = "if the VM gives up its lease, turn off its detection of duplicate addresses"
        yield row_fault(
            "NAT", f"{row.type} {row.external_ip} {row.logical_ip}", f"{Difference.OWN_ADDRESS.sentence}; {advice}"
        )


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(LogicalSwitchPort, lambda row: row.tag is not None and row.tag_request is None), only_tag),
    (some(LogicalSwitchPort, lambda row: SwitchPortOptions.arp_proxy in row.options), arp_proxy),
    (some(NAT, lambda row: row.external_ip == row.logical_ip), own_address),
)
"""The checks of this module, each with the table or collection whose items it checks."""
