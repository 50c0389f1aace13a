"""Writes the files of the prompt's `save` and `copy`, and keeps a backup of a topology that a person has written."""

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
    if _is_hand_written_topology(path):
        backup = _free_backup_name(path)
        shutil.copy2(path, backup)
        sys.stderr.write(printable(f"note: the earlier {name} is now {backup}") + "\n")
    write_copy(path, data, is_private=is_private)


def _is_hand_written_topology(path: str) -> bool:
    """Whether a topology file has comments, a layout or errors that `save` does not write."""
    if not os.path.isfile(path) or not os.path.getsize(path):
        return False
    from pyovn.core.mistake import Mistake
    from pyovn.lab.topology_file import SUFFIXES
    from pyovn.topology.formats import parse, written

    if not path.lower().endswith(SUFFIXES):
        return False
    text = Path(path).read_text(encoding="utf-8", errors="replace")
    try:
        content, _ = parse(text)
        return not isinstance(content, dict) or text != written(content, as_yaml=not path.lower().endswith(".toml"))
    except (Mistake, TypeError):
        return True


def _free_backup_name(path: str) -> str:
    """FILE.bak, or else FILE.bak2 and so on."""
    names = (f"{path}.bak{number if number > 1 else ''}" for number in count(1))
    return next(name for name in names if not os.path.lexists(name))
