"""Checks that the file systems have room for copies of the database files."""

from __future__ import annotations

import os
import shutil
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path

from pyovn.replacement.databases import StoredDatabase
from pyovn.replacement.installation import Installation

_SPARE_BYTES = 1 << 20
"""Room for a larger schema, and for the changes until the restart."""
_NEW_FILES = 16
"""A generous number for the copies, temporary files and locks of both databases."""


def shortages(installation: Installation, copies: Mapping[StoredDatabase, int]) -> Iterator[str]:
    """A phrase for each file system that cannot hold this number of copies of each database."""
    needed: Counter[int] = Counter()
    folders: dict[int, Path] = {}
    for database, count in copies.items():
        # `ovn-ctl` puts its copy beside the name that it knows, which may be a link to another file system.
        by_device = {folder.stat().st_dev: folder for folder in installation.folders_of(database)}
        folders |= by_device
        for device in by_device:
            needed[device] += count * database.path.stat().st_size + _SPARE_BYTES

    for device, folder in folders.items():
        free = shutil.disk_usage(folder).free
        if free < needed[device]:
            yield f"{needed[device] >> 10} KiB in {folder}, but {free >> 10} KiB are free"
        status = os.statvfs(folder)
        has_inode_limit = status.f_files > 0
        if has_inode_limit and status.f_favail < _NEW_FILES:
            yield f"{_NEW_FILES} inodes in {folder}, but {status.f_favail} are free"
