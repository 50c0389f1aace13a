"""The DHCP options that `ovn-northd` publishes in the southbound database."""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.logical.actions.dhcp import DHCPV4_ENCODERS, DHCPV6_ENCODERS
from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS, Option, PublishedOptions
from pyovn.query import Engine, query
from pyovn.schemas import sb


@query
def published_options(db: Engine) -> PublishedOptions:
    """The published options that add to or differ from the built-in list. Options of an unknown type are omitted."""
    return PublishedOptions(
        _differing(db, sb.DHCPOptions, DHCPV4_OPTIONS, DHCPV4_ENCODERS),
        _differing(db, sb.DHCPv6Options, DHCPV6_OPTIONS, DHCPV6_ENCODERS),
    )


def _differing(
    db: Engine,
    table: type[sb.DHCPOptions | sb.DHCPv6Options],
    built_in: Mapping[str, Option],
    kinds: Mapping[str, object],
) -> tuple[Option, ...]:
    rows = (db.get(table, ref) for ref in db.every(table))
    options = (Option(row.name, row.code, row.type) for row in rows if row is not None and row.type in kinds)
    return tuple(sorted(option for option in options if built_in.get(option.name) != option))
