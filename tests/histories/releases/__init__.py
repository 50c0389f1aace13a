"""Database files written by upstream OVN releases: `VERSION.tar.xz` has `nb.db` and `sb.db`.

    PYOVN_REFERENCE=DIRECTORY python -m tests.histories.releases VERSION

adds the files that the upstream programs in DIRECTORY produce for `NETWORK` (see `__main__.py`). The 22.03 sample has a
simpler network.
"""

from __future__ import annotations

import tarfile
from functools import cache
from pathlib import Path

from pyovn import schemas
from pyovn.lab.disk import Disk
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.storage.database_file import open_file, write_new
from pyovn.schemas import nb, sb
from tests.histories.simulation import Simulation

FOLDER = Path(__file__).parent
VERSIONS = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))


@cache
def converted(version, name):
    """The file of the database `nb` or `sb`, converted to this release's schema."""
    disk = Disk()
    with tarfile.open(FOLDER / f"{version}.tar.xz") as archive:
        write_new(disk, name, archive.extractfile(f"{name}.db").read())
    open_file(Simulation(0).world(disk, schemas.classes_for), name).convert(schema_of({"nb": nb, "sb": sb}[name]))
    return disk.read(name)
