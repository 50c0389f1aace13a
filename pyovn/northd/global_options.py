"""The options of NB_Global.

Each is a separate query, so that changing one option recomputes only the queries that read it.
"""

from __future__ import annotations

from pyovn.query import Engine, projection
from pyovn.schemas.nb import NBGlobal
from pyovn.schemas.setting import Flag


@projection
def global_option(db: Engine, name: str) -> str:
    """The value of an option; empty if it is not set."""
    rows = (db.get(NBGlobal, ref) for ref in db.every(NBGlobal))
    return next((row.options.get(name, "") for row in rows if row is not None), "")


def is_on(db: Engine, option: Flag) -> bool:
    """The value of a boolean option of NB_Global."""
    return option({option: global_option(db, option)})
