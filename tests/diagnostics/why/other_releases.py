"""Databases that other releases of OVN have written."""

from __future__ import annotations

import tarfile
from pathlib import Path

DATA = Path(__file__).parent / "data"
RELEASES = sorted((Path(__file__).parents[2] / "histories" / "releases").glob("*.tar.xz"))


def unpacked(archive, folder):
    with tarfile.open(archive) as files:
        for name in ("nb.db", "sb.db"):
            (folder / name).write_bytes(
                files.extractfile(next(each for each in files if each.name.endswith(name))).read()
            )
    return folder / "nb.db", folder / "sb.db"
