"""Changes a file by one rename, so that a crash or a power failure leaves either the old file or the new one."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

from pyovn.runtime.io.folders import sync_folder
from pyovn.runtime.io.private_files import open_private


def draft_of(path: Path) -> Path:
    """The name of a new file before its rename. A killed process leaves it behind."""
    return path.with_name(f".{path.name}.pyovn-new")


@contextmanager
def _renamed_to(path: Path) -> Iterator[Path]:
    new = draft_of(path)
    new.unlink(missing_ok=True)
    try:
        yield new
        with new.open("rb") as file:
            os.fsync(file.fileno())
        os.replace(new, path)
        sync_folder(str(path))
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from None
    finally:
        new.unlink(missing_ok=True)


def write_file(path: Path, data: bytes, like: Path | None = None) -> None:
    """Write a file, with the owner and the permissions of the file `like`."""
    with _renamed_to(path) as new, open(new, "xb", opener=open_private if like else None) as file:
        if like:
            status = like.stat()
            os.fchown(file.fileno(), status.st_uid, status.st_gid)
            os.fchmod(file.fileno(), status.st_mode & 0o777)
        file.write(data)


def copy_file(source: Path, path: Path) -> None:
    """Copy a file with its owner, times and extended attributes, such as an SELinux label."""
    with _renamed_to(path) as new:
        status = source.stat()
        shutil.copyfile(source, new)
        # A change of the owner removes file capabilities, so it comes first.
        os.chown(new, status.st_uid, status.st_gid)
        shutil.copystat(source, new)


def set_aside(path: Path) -> None:
    """Give a file a second name with the next free number, so that it survives being overwritten."""
    if path.exists():
        names = (Path(f"{path}.{number}") for number in count(1))
        os.link(path, next(name for name in names if not name.exists()))
