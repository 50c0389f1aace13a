"""One program or schema file of an upstream installation, and its exchange."""

from __future__ import annotations

import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from enum import StrEnum
from pathlib import Path

from pyovn.diagnostics.tools.doctor.replaced import MARK, record_of, usual_paths
from pyovn.replacement import ReplacementError, packages
from pyovn.replacement.writing import copy_file, draft_of, write_file


class State(StrEnum):
    ORIGINAL = "original"
    REPLACED = "replaced"
    UNDONE = "undone"
    """A package upgrade has put upstream's file back, or a command was interrupted."""


def _is_replacement(path: Path) -> bool:
    return path.is_file() and MARK.encode() in path.read_bytes()


class InstalledFile:
    def __init__(self, prefix: str, name: str) -> None:
        self.prefix = prefix
        self.name = name
        self.record = Path(record_of(prefix, name))
        self.kept = self.record / name
        """The place of upstream's file after a replacement."""
        self._path_file = self.record / "path"
        candidates = usual_paths(prefix, name)
        # Debian's ovs-vswitchd is a link that `update-alternatives` manages, so the file behind it is replaced.
        self.path = Path(next(filter(os.path.exists, candidates), candidates[0])).resolve()

    @property
    def is_recorded(self) -> bool:
        return self._path_file.exists()

    @property
    def state(self) -> State:
        if _is_replacement(self.path):
            return State.REPLACED
        return State.UNDONE if self.is_recorded else State.ORIGINAL

    @property
    def original(self) -> Path:
        """The present place of upstream's file."""
        return self.kept if self.state is State.REPLACED else self.path

    def require_replaceable(self) -> None:
        if not self.original.exists():
            raise ReplacementError(f"upstream's {self.name} is gone; run `pyovn restore`, and install its package")
        if (diverted := packages.diversion_of(self.path)) not in (self.path, self.kept):
            raise ReplacementError(f"dpkg already diverts {self.path} to {diverted}; remove that diversion first")

    def replace(self, content: bytes) -> None:
        if self.state is State.UNDONE:
            # Begin again, because the kept file may be outdated, or that of another alternative.
            self._put_back()
        if self.state is State.ORIGINAL:
            self.record.mkdir(parents=True, exist_ok=True)
            copy_file(self.path, self.kept)
            write_file(self._path_file, os.fsencode(self.path))
        if packages.is_of_dpkg(self.path):
            packages.divert(self.path, self.kept)
        write_file(self.path, content, like=self.kept)

    @property
    def _recorded_path(self) -> Path:
        return Path(os.fsdecode(self._path_file.read_bytes())) if self.is_recorded else self.path

    def restore(self) -> None:
        path = self._recorded_path
        self._put_back()
        packages.show_to_rpm(path)

    def _put_back(self) -> None:
        path = self._recorded_path
        # Otherwise a package has put a newer file at the path than the kept one.
        if _is_replacement(path) or packages.diversion_of(path) == self.kept:
            if self.kept.exists():
                copy_file(self.kept, path)
            else:
                # dpkg has removed the package.
                path.unlink(missing_ok=True)
        packages.end_diversion(path, self.kept)

        draft_of(path).unlink(missing_ok=True)
        self._path_file.unlink(missing_ok=True)
        shutil.rmtree(self.record, ignore_errors=True)
        with suppress(OSError):
            self.record.parent.rmdir()


def find_file(prefixes: Sequence[str], name: str) -> InstalledFile | None:
    """The file in the first prefix that has it. The programs of an installation of pyovn itself do not count."""
    for prefix in prefixes:
        file = InstalledFile(prefix, name)
        is_of_pyovn = os.path.exists(f"{prefix}/bin/ovn-central")
        if file.is_recorded or (file.path.is_file() and not is_of_pyovn):
            return file
    return None
