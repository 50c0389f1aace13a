"""Tells whether a database belongs to a newer release of OVN than the one that pyovn knows."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.row import NO_UUID, Table
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import GlobalOptions

NORTHBOUND = "OVN_Northbound"
KNOWN = ".".join(INTERNAL_VERSION.split(".")[:2])
_VERSION = re.compile(r"(\d{1,9})\.(\d{1,9})\.(\d{1,9})", re.ASCII)
_DEVELOPMENT = 90
"""Upstream's main branch has the number of the latest release, with this as its third part."""


def _facts(database: str) -> tuple[str, str, type[Table]]:
    """The name of the northbound or southbound database for people, pyovn's version of its schema, and its global
    table.
    """
    if database == sb.SCHEMA:
        return "southbound", sb.VERSION, sb.SBGlobal
    from pyovn.schemas import nb  # Imported here, so that ovn-trace starts faster.

    return "northbound", nb.VERSION, nb.NBGlobal


def root_of(database: str) -> type[Table]:
    """The table in whose `options` ovn-northd records its version."""
    return _facts(database)[2]


def _order(version: str) -> tuple[int, int, bool]:
    """The sort key of a version. The third part counts corrections, which add nothing to a database."""
    found = _VERSION.match(version)
    return (int(found[1]), int(found[2]), int(found[3]) >= _DEVELOPMENT) if found else (0, 0, False)


def newer_release(database: str, origin: Origin) -> str:
    """The release or schema of a database, such as `OVN 26.09.0`; empty unless it is newer than pyovn's."""
    if _order(origin.writer_version) > _order(INTERNAL_VERSION):
        return f"OVN {origin.writer_version.partition('-')[0]}"
    name, known, _ = _facts(database)
    return (
        f"OVN with the {name} schema {origin.schema_version}" if _order(origin.schema_version) > _order(known) else ""
    )


def origin_of(schema_version: str, options: Iterable[Mapping[str, str]]) -> Origin:
    """The versions of a database. `options` are those of the rows in its `root_of`."""
    return Origin(
        schema_version=schema_version, writer_version=next(map(GlobalOptions.northd_internal_version, options), "")
    )


def recorded(database: str, origin: Origin) -> list[Change]:
    """The row for the copy of a newer release's database, in which pyovn's ovn-northd will overwrite the version; else
    no row.
    """
    return [Change(Origin, NO_UUID, None, origin)] if newer_release(database, origin) else []


def newer_release_of(database: str, fetch: Fetch) -> str:
    """The release or schema of a database, such as `OVN 26.09.0`; empty unless it is newer than pyovn's."""
    origin = next(iter(fetch(Origin, [[]], Origin.__columns__)[0]), Origin())
    if not origin.writer_version:
        roots: list[Any] = fetch(root_of(database), [[]], ("options",))[0]
        origin = origin_of(origin.schema_version, (row.options for row in roots))
    return newer_release(database, origin)


def newer_release_in(fetches: Iterable[Fetch]) -> str:
    """Like `newer_release_of`, for a northbound database and, if it is given, the southbound one."""
    return next(filter(None, map(newer_release_of, (NORTHBOUND, sb.SCHEMA), fetches)), "")


def note_on(release: str) -> str:
    """The sentence with which every tool reports a newer release."""
    return f"the databases are of {release}; pyovn knows only the features of OVN {KNOWN}"
