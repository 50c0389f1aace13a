"""Finds a way in which another user could change the files that a replaced daemon runs as root."""

from __future__ import annotations

import os
import site
import stat
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import pyovn
from pyovn.replacement.contents import current_bundle

_WRITABLE_BY_OTHERS = stat.S_IWGRP | stat.S_IWOTH
"""The bits of the group are also the mask of an ACL, so they show the rights that an ACL gives."""
_MAX_LINKS = 40
_ROOT = 0


class Exposure(NamedTuple):
    users: str
    """A description, such as `user 1000`."""
    path: Path


def own_code() -> list[Path]:
    """The files and directories from which pyovn's daemons would run."""
    if bundle := current_bundle():
        return [bundle]
    return _python_installation()


def _python_installation() -> list[Path]:
    libraries = [sysconfig.get_path("stdlib"), *site.getsitepackages(), *pyovn.__path__]
    others = [os.path.dirname(sys.executable), f"{sys.prefix}/pyvenv.cfg"]
    return [Path(path) for path in (*libraries, *others)]


def first_exposure(paths: Iterable[Path], owner: int) -> Exposure | None:
    """Examine the paths, the directories above them, all files below them, and the targets of all links.

    Only root and the user `owner` may be able to change them.
    """
    return next(_Walk(owner).exposures(paths), None)


class _Walk:
    def __init__(self, owner: int) -> None:
        self._trusted = {_ROOT, owner}
        self._left: list[Path] = []
        """Paths that have been reached safely. None of their components is a link."""

    def exposures(self, paths: Iterable[Path]) -> Iterator[Exposure]:
        for path in paths:
            yield from self._follow(Path("/"), path.absolute())
        seen = set()
        while self._left:
            path = self._left.pop()
            if path in seen:
                continue
            seen.add(path)
            status = path.lstat()
            if stat.S_ISLNK(status.st_mode):
                yield from self._follow(path.parent, Path(path.name))
                continue
            # A link to /dev/null is a usual way to disable a file.
            if not stat.S_ISCHR(status.st_mode):
                yield from self._of_file(path, status)
            if stat.S_ISDIR(status.st_mode):
                self._left += path.iterdir()

    def _follow(self, directory: Path, path: Path) -> Iterator[Exposure]:
        """Resolve a path as the kernel does, and examine each directory on the way."""
        names = list(path.parts)
        links = 0
        while names and links <= _MAX_LINKS:
            name = names.pop(0)
            entry = directory.parent if name == ".." else directory / name
            try:
                status = entry.lstat()
            except FileNotFoundError, NotADirectoryError:
                yield from self._of_file(directory, directory.lstat())
                return
            yield from self._of_entry(directory, entry, status)
            if stat.S_ISLNK(status.st_mode):
                links += 1
                names[:0] = entry.readlink().parts
            else:
                directory = entry
        if not names:
            self._left.append(directory)

    def _of_entry(self, directory: Path, entry: Path, status: os.stat_result) -> Iterator[Exposure]:
        """The users who could exchange an entry of a directory. In a sticky one, those are only the two owners."""
        of_directory = directory.lstat()
        if of_directory.st_mode & stat.S_ISVTX:
            yield from self._of_owner(directory, of_directory)
            yield from self._of_owner(entry, status)
        else:
            yield from self._of_file(directory, of_directory)

    def _of_file(self, path: Path, status: os.stat_result) -> Iterator[Exposure]:
        yield from self._of_owner(path, status)
        if status.st_mode & _WRITABLE_BY_OTHERS:
            yield Exposure("every user" if status.st_mode & stat.S_IWOTH else f"group {status.st_gid}", path)

    def _of_owner(self, path: Path, status: os.stat_result) -> Iterator[Exposure]:
        if status.st_uid not in self._trusted:
            yield Exposure(f"user {status.st_uid}", path)
