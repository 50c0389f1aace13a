"""Writes the files of the prompt's `save` and `copy`, and keeps a backup of each file that they replace."""

from __future__ import annotations

import os
import shutil
import sys
from itertools import count
from pathlib import Path

from pyovn.core.printable import printable
from pyovn.runtime.io.private_files import write_copy


def write_output(name: str, data: bytes, *, is_private: bool) -> None:
    """Raises `OSError`."""
    path = os.path.expanduser(name)
    if os.path.isfile(path) and Path(path).read_bytes() not in (b"", data):
        backup = _free_backup_name(path)
        shutil.copy2(path, backup)
        sys.stderr.write(printable(f"note: the earlier {name} is now {backup}") + "\n")
    write_copy(path, data, is_private=is_private)


def _free_backup_name(path: str) -> str:
    """FILE.bak, or else FILE.bak2 and so on."""
    names = (f"{path}.bak{number if number > 1 else ''}" for number in count(1))
    return next(name for name in names if not os.path.lexists(name))
