"""Load_Balancer: a row for each load balancer in use, with the datapath groups of its switches and routers."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd import topology
from pyovn.northd.allotted import DatapathKey
from pyovn.northd.chassis_features import GROUP_OF_SWITCHES, everywhere
from pyovn.northd.load_balancers import balancer, groups_of, holders_by, is_template, switches_by
from pyovn.northd.router.vip_addresses import ANSWERED
from pyovn.northd.southbound.datapaths import datapath, is_numbered
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.vip_sets import set_name
from pyovn.northd.vips import PREFIX
from pyovn.query import Engine, each, index, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import LoadBalancerOptions


def _vips(db: Engine, row: nb.LoadBalancer) -> dict[str, str]:
    """The southbound `vips`: in an IPv6 template, a variable is put in brackets like an address."""
    if not is_template(row) or row.options.get(LoadBalancerOptions.address_family) != "ipv6":
        return row.vips
    lb = balancer(db, row.uuid)
    if lb is None:
        return row.vips
    vips = {}
    for vip in lb.vips:
        address = f"[{vip.seen.address}]" if vip.seen.address.startswith(PREFIX) else vip.seen.address
        vips[f"{address}:{vip.seen.port}" if vip.seen.port else address] = vip.text
    return vips or row.vips


OF_ROUTERS = "lr_datapath_group"
"""The column for a load balancer's routers."""


class Attachment(NamedTuple):
    """How a load balancer is attached to its switches, or to its routers: directly, through groups, or both."""

    column: str
    """The column of the southbound Load_Balancer that refers to the datapath group."""
    alone: str
    """The load balancer's UUID if any switch or router has it directly, otherwise ""."""
    groups: tuple[str, ...]
    """The UUIDs of the load balancer groups that contain it."""


class Datapaths(NamedTuple):
    """The switches or routers of an attachment, and the Load_Balancer column that refers to their datapath group."""

    column: str
    members: tuple[str, ...]
    """The uuids of switches or routers, sorted."""


def _attachments(db: Engine, ref: str) -> Iterator[Attachment]:
    """The attachments of a load balancer.

    Most load balancers are in the same groups, so their datapaths are computed once.
    """
    # Use the older `datapath_group` column for switches until all chassis can read `ls_datapath_group`.
    for_switches = "ls_datapath_group" if everywhere(db, GROUP_OF_SWITCHES) else "datapath_group"
    is_alone = any(db.referrers(table, "load_balancer", ref) for table in (nb.LogicalSwitch, nb.LogicalRouter))
    for column in (for_switches, OF_ROUTERS):
        yield Attachment(column, ref if is_alone else "", groups_of(db, ref))


ATTACHMENTS = each((nb.LoadBalancer, _attachments))
"""The distinct attachments of all load balancers."""


@query
def _datapaths(db: Engine, attachment: Attachment) -> Datapaths:
    holders_ = (attachment.alone, *attachment.groups)
    members = (
        holders_by(db, holders_, nb.LogicalRouter) if attachment.column == OF_ROUTERS else switches_by(db, holders_)
    )
    return Datapaths(attachment.column, tuple(member for member in members if is_numbered(db, member)))


def _by_spread(db: Engine, attachment: Attachment) -> Iterator[tuple[Datapaths, Attachment]]:
    if not attachment.alone:
        yield _datapaths(db, attachment), attachment


_BY_SPREAD = index((ATTACHMENTS, _by_spread))


def _group_key(db: Engine, attachment: Attachment) -> Iterator[tuple[Attachment, Attachment | Datapaths]]:
    spread = _datapaths(db, attachment)
    if spread.members:
        yield attachment, next(iter(_BY_SPREAD(db, spread)), spread)


_GROUP = index((ATTACHMENTS, _group_key))
"""The natural key of the datapath group for each `Attachment`.

Where possible, the key names load balancer groups instead of datapaths, so that adding a switch or router updates one
existing row.
"""


def load_balancer(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound Load_Balancer row, which ovn-controller reads to handle hairpin traffic."""
    row = db.get(nb.LoadBalancer, ref)
    spread = (
        {attachment.column: group for attachment in _attachments(db, ref) for group in _GROUP(db, attachment)}
        if row
        else {}
    )
    if row is None or not spread:
        return
    groups: dict[str, Key | None] = {"datapath_group": None, "ls_datapath_group": None, "lr_datapath_group": None}
    groups |= {column: Key(sb.LogicalDPGroup, tuple(group)) for column, group in spread.items()}
    yield wanted(
        sb.LoadBalancer,
        ref,
        name=row.name,
        vips=_vips(db, row),
        protocol=row.protocol,
        options=row.options,
        datapaths=(),
        **groups,
    )


def group(db: Engine, attachment: Attachment) -> Iterator[Wanted]:
    """The Logical_DP_Group row with the switches or routers of a load balancer `Attachment`."""
    for key in _GROUP(db, attachment):
        yield wanted(sb.LogicalDPGroup, tuple(key), datapaths=tuple(map(datapath, _datapaths(db, attachment).members)))


def vip_sets(db: Engine, ref: str) -> Iterator[Wanted]:
    """The address sets with a router's VIPs."""
    allotted = db.get(DatapathKey, ref)
    router = topology.router(db, ref)
    if allotted is None or router is None or not router.enabled:
        return
    for ipv6 in (False, True):
        addresses = ANSWERED(db, (ref, ipv6))
        if addresses:
            name = set_name(allotted.key, ipv6=ipv6)
            yield wanted(sb.AddressSet, name, name=name, addresses=addresses)
