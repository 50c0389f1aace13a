"""Lets the entries of an `--outside` file name ports as the tools show them."""

from __future__ import annotations

from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.endpoints.directory import directory_in
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.schemas import nb


def with_own_names(outside: Outside, northbound: Fetch) -> Outside:
    """The entries with the `name` column of each switch port. Raises `Unclear` if a name fits several ports.

    A name that fits none stays, because a change may add its port.
    """
    directory = directory_in(northbound)

    def own(word: str) -> str:
        rows = directory.find(nb.LogicalSwitchPort, word) if word else []
        if len(rows) > 1:
            names = sorted(directory.shown(nb.LogicalSwitchPort, row.uuid) for row in rows)
            raise Unclear(f"--outside: {word} fits {len(rows)} ports; name one of them: {some_of(names)}")
        return rows[0].name if rows else word

    return replace(
        outside,
        machine=tuple(replace(entry, port=own(entry.port)) for entry in outside.machine),
        guest=tuple(replace(entry, port=own(entry.port)) for entry in outside.guest),
        zone=tuple(replace(entry, port=own(entry.port)) for entry in outside.zone),
        gateway_bridge=tuple(
            replace(entry, management_port=own(entry.management_port)) for entry in outside.gateway_bridge
        ),
    )
