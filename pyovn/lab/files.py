"""The files that command lines read and write on a simulated host.

They are in memory; the real file system is never touched.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from posixpath import basename, dirname, join, normpath

MAX_CHARACTERS = 16_000_000
"""The maximum total size of a host's files."""
_DEEPEST = (
    "/bin", "/etc/apt/sources.list.d", "/etc/default", "/etc/modules-load.d", "/etc/netns", "/etc/netplan",
    "/etc/network/interfaces.d", "/etc/openvswitch", "/etc/ovn", "/etc/selinux", "/etc/sysconfig/network-scripts",
    "/etc/sysctl.d", "/etc/systemd/network", "/etc/systemd/system", "/etc/yum.repos.d", "/home", "/opt", "/root",
    "/run", "/tmp", "/usr/bin", "/usr/lib/systemd/system", "/usr/local/bin", "/usr/share/openvswitch", "/usr/share/ovn",
    "/usr/src", "/var/lib/openvswitch", "/var/lib/ovn", "/var/log/openvswitch", "/var/log/ovn", "/var/run/openvswitch",
    "/var/run/ovn", "/proc/sys/net/ipv4", "/proc/sys/net/ipv6/conf/all",
)  # fmt: skip
FOLDERS = frozenset({*_DEEPEST, *(str(above) for folder in _DEEPEST for above in PurePosixPath(folder).parents)})


class FileError(ValueError):
    """A file cannot be read or written; the text is the system's error message."""


@dataclass(slots=True)
class Files:
    """File contents by path, the directories, and the current directory."""

    texts: dict[str, str] = field(default_factory=dict)
    folders: set[str] = field(default_factory=lambda: set(FOLDERS))
    here: str = "/root"

    def path(self, name: str) -> str:
        """The absolute path of `name`, resolved against the current directory."""
        return "/" + normpath(join(self.here, name)).lstrip("/")

    def read(self, name: str) -> str:
        path = self.path(name)
        if path == "/dev/null":
            return ""
        if path in self.folders:
            raise FileError("Is a directory")
        if path not in self.texts:
            raise FileError("No such file or directory")
        return self.texts[path]

    def write(self, name: str, text: str, *, append: bool = False) -> None:
        """Write a file, or add to it."""
        path = self.path(name)
        self.check(name)
        if path == "/dev/null":
            return
        text = self.texts.get(path, "") + text if append else text
        if sum(len(other) for file, other in self.texts.items() if file != path) + len(text) > MAX_CHARACTERS:
            raise FileError("No space left on device")
        self.texts[path] = text

    def read_bytes(self, name: str) -> bytes:
        """Read a binary file, such as a capture."""
        return self.read(name).encode(errors="surrogateescape")

    def write_bytes(self, name: str, data: bytes, *, append: bool = False) -> None:
        """Write a binary file."""
        self.write(name, data.decode(errors="surrogateescape"), append=append)

    def check(self, name: str) -> None:
        """Raise `FileError` if the file cannot be written."""
        path = self.path(name)
        if path in self.folders:
            raise FileError("Is a directory")
        if path != "/dev/null" and dirname(path) not in self.folders:
            raise FileError("No such file or directory")

    def inside(self, folder: str) -> list[str]:
        """The names in a directory, in order."""
        return sorted(
            {basename(path) for path in (*self.texts, *self.folders) if dirname(path) == folder and path != "/"}
        )

    def matching(self, pattern: re.Pattern[str]) -> list[str]:
        """The names in the current directory that match `pattern`. If none match, the absolute paths that match it."""
        paths = sorted((*self.texts, *self.folders))
        names = [name for name in self.inside(self.here) if pattern.match(name) and not name.startswith(".")]
        return names or [path for path in paths if pattern.match(path)]
