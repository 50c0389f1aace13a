"""Keeps ovn-northd from compiling the database of a newer release if that would drop features which are in use."""

from __future__ import annotations

from collections import Counter

from pyovn.core.listing import some_of
from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.database.versions import newer_release_of
from pyovn.ovsdb.row import tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb

OVERRIDE = "take-over-newer"
MAX_NAMED = 10


def refusal(northbound: Store) -> str:
    """The reason not to become active; empty if there is none. A replica has no rows of unknown tables, and no unknown columns."""
    fetch = fetch_in(northbound)
    release = newer_release_of(nb.SCHEMA, fetch)
    if not release:
        return ""
    from pyovn.diagnostics.network.releases import unknown_contents

    rows = (row for table in tables_of(nb).values() for row in northbound.rows(table).values())
    uses = Counter(f"{row.__table__} {phrase}" for row in rows for phrase in unknown_contents(fetch, row))
    if not uses:
        return ""
    return (
        f"The northbound database is of {release}, and uses features that this ovn-northd lacks: {some_of(sorted(uses), MAX_NAMED)}. "
        f"This instance pauses. Remove them and run `ovn-appctl -t ovn-northd resume`, or start it with --{OVERRIDE} to ignore them."
    )
