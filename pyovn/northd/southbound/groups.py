"""Generates the southbound Address_Set and Port_Group rows."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import DatapathKey
from pyovn.northd.named_sets import Fitting, fitting_members
from pyovn.northd.port_groups import GROUP_ADDRESSES, GROUPS_ON_SWITCHES, group_name
from pyovn.northd.southbound.global_rows import completed_options
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.query import Engine
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions


def address_set(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound copy of an Address_Set row."""
    row = db.get(nb.AddressSet, ref)
    if row is not None:
        yield wanted(sb.AddressSet, row.name, name=row.name, addresses=row.addresses)


def fitting_set(db: Engine, fitting: Fitting) -> Iterator[Wanted]:
    """The address set that flows name in place of one that is missing, or that has members of another width."""
    yield wanted(sb.AddressSet, fitting.name, name=fitting.name, addresses=fitting_members(db, fitting))


def service_monitor_set(db: Engine, ref: str) -> Iterator[Wanted]:
    """The address set `svc_monitor_mac`, with the MAC addresses that health checks use."""
    options = completed_options(db, ref)
    if options:
        macs = {options[GlobalOptions.svc_monitor_mac], options[GlobalOptions.svc_monitor_mac_dst]}
        yield wanted(sb.AddressSet, "svc_monitor_mac", name="svc_monitor_mac", addresses=tuple(sorted(macs)))


def port_group_on_switch(db: Engine, pair: tuple[str, str]) -> Iterator[Wanted]:
    """The Port_Group row for a group's members on one switch.

    Splitting by switch lets a chassis read only the rows that it needs.
    """
    group, switch = pair
    named = group_name(db, group)
    allotted = db.get(DatapathKey, switch)
    if named is not None and allotted is not None:
        name = f"{allotted.key}_{named}"
        yield wanted(sb.PortGroup, name, name=name, ports=GROUPS_ON_SWITCHES(db, pair))


def port_group_sets(db: Engine, ref: str) -> Iterator[Wanted]:
    """Addresses of a port group's members, as address sets for matches (`$GROUP_ip4`)."""
    group = group_name(db, ref)
    if group is None:
        return
    for version in (4, 6):
        name = f"{group}_ip{version}"
        yield wanted(sb.AddressSet, name, name=name, addresses=GROUP_ADDRESSES(db, (ref, version)))
