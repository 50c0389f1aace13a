"""The values with which `ovs-ctl start` identifies a host in its database: the chassis name, the hostname and the
operating system.
"""

from __future__ import annotations

import platform
import uuid
from contextlib import suppress
from pathlib import Path

from pyovn.cli.services.settings import Folders, Settings


def _text_of(file: Path) -> str:
    try:
        return file.read_text().strip()
    except FileNotFoundError:
        return ""


class SystemId:
    """The chassis name.

    The operator can set it in the database or in system-id.conf. To tell which of them has changed, a copy of that
    file, as it was at the last start, is kept beside the database.
    """

    def __init__(self, settings: Settings, place: Folders) -> None:
        self._option = settings["system-id"]
        self._file = Path(place.settings, "system-id.conf")
        self._generated = Path(place.settings, "system-id.generated")
        self._copy = Path(f"{settings['db-file']}.system-id")

    def choose(self, in_database: str) -> str:
        """The name for this start. Creates system-id.conf if it is missing and no option gives the name."""
        if self._option not in ("", "random"):
            return self._option
        if not (in_file := _text_of(self._file)):
            in_file = in_database or str(uuid.uuid4())
            self._file.parent.mkdir(parents=True, exist_ok=True)
            self._file.write_text(f"{in_file}\n")
            if not in_database and self._option != "random":
                self._generated.write_text(f"{in_file}\n")
        has_file_changed = self._copy.exists() and _text_of(self._copy) != in_file
        return in_file if self._option == "random" or has_file_changed else in_database or in_file

    def is_provisional(self, name: str) -> bool:
        """Whether `choose` has made the name up, and `join` has not yet used it."""
        return name == _text_of(self._generated)

    def settle(self) -> None:
        """Record that the name is in use."""
        self._generated.unlink(missing_ok=True)

    def copy_file(self) -> None:
        """Record the contents of system-id.conf. Call this after the chosen name is in the database."""
        # A running database may be on a file system that this command cannot write.
        with suppress(OSError):
            if _text_of(self._copy) != (in_file := _text_of(self._file)) or not self._copy.exists():
                self._copy.write_text(f"{in_file}\n")


def hostname(settings: Settings) -> str:
    return platform.node() if settings.is_on("full-hostname") else short_hostname()


def short_hostname() -> str:
    return platform.node().partition(".")[0]


def operating_system(place: Folders) -> dict[str, str]:
    """The default values of --system-type and --system-version: those in the files of the same names, or else those of
    os-release(5).
    """
    release = {}
    with suppress(OSError):
        release = platform.freedesktop_os_release()
    keys = {"system-type": "ID", "system-version": "VERSION_ID"}
    return {
        option: _text_of(Path(place.settings, f"{option}.conf")) or release.get(key, "unknown")
        for option, key in keys.items()
    }
