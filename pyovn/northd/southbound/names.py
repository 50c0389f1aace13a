"""DNS and Chassis_Template_Var: copies of northbound rows, under the same uuid."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.southbound.datapaths import datapath
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.northd.topology import switches_with
from pyovn.query import Engine
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import DNSOptions


def dns(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound DNS row, with record values in lower case; none if no switch uses the records."""
    row = db.get(nb.DNS, ref)
    switches = switches_with(db, "dns_records", ref)
    if row is not None and switches:
        # With `ovn-owned`, chassis refuse queries for a missing address family instead of forwarding them.
        options = {DNSOptions.ovn_owned: "true" if DNSOptions.ovn_owned(row.options) else "false"}
        records = {name: value.lower() for name, value in row.records.items()}
        yield wanted(sb.DNS, ref, records=records, datapaths=tuple(map(datapath, switches)), options=options)


def template_variables(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound copy of a Chassis_Template_Var row."""
    row = db.get(nb.ChassisTemplateVar, ref)
    if row is not None:
        yield wanted(sb.ChassisTemplateVar, ref, chassis=row.chassis, variables=row.variables)
