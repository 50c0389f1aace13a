"""Queries for the global options in SB_Global. Each query depends on a single option."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.host.settings import is_on
from pyovn.logical.version import MATCHING_VERSIONS
from pyovn.query import Engine, index, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import GlobalOptions
from pyovn.schemas.setting import Flag
from pyovn.schemas.vswitch_settings import HostIds


def _options(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.SBGlobal, ref)
    if row:
        yield from row.options.items()


OPTIONS = index((sb.SBGlobal, _options))
"""The options, indexed by key so that queries do not depend on the whole row, which changes often."""


@query
def network_option(db: Engine, key: str) -> str | None:
    """The value of `key` in `SB_Global.options`; None if it is not set."""
    return next(iter(OPTIONS(db, key)), None)


def is_enabled(db: Engine, key: Flag) -> bool:
    """The value of a boolean option."""
    text = network_option(db, key)
    return key({} if text is None else {key: text})


@query
def is_encrypted(db: Engine) -> bool:
    """Whether tunnels between hosts are encrypted (`NB_Global.ipsec`)."""
    rows = (db.get(sb.SBGlobal, ref) for ref in db.every(sb.SBGlobal))
    return any(row is not None and row.ipsec for row in rows)


@query
def shares_tunnels(db: Engine) -> bool:
    """Whether one tunnel per type leads to all other hosts (`ovn-enable-flow-based-tunnels`).

    IPsec takes precedence, because it needs a tunnel for each peer.
    """
    return is_on(db, HostIds.ovn_enable_flow_based_tunnels) and not is_encrypted(db)


@query
def foreign_version(db: Engine) -> str | None:
    """The version of ovn-northd if it differs from ovn-controller's and `ovn-match-northd-version` is set;
    else None.
    """
    if not is_on(db, HostIds.ovn_match_northd_version) or not db.every(sb.SBGlobal):
        return None
    version = network_option(db, GlobalOptions.northd_internal_version) or ""
    return None if version in MATCHING_VERSIONS else version
