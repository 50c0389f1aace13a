"""Finds the running daemons of an installation by their pid files."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pyovn.replacement.clustered import database_files, is_clustered
from pyovn.runtime.process.pidfile import holder_of

FIRST_INHERITED = 3
"""systemd's first descriptor for sockets (sd_listen_fds(3))."""


class Running(NamedTuple):
    program: str
    instance: str
    """The name of its pid file, such as `ovnnb_db`."""
    arguments: list[str]
    executable: str
    """Empty if this user may not see it."""
    unit: str
    """Its systemd unit, if it has one of its own."""
    inherited: range = range(0)
    """The descriptors of the sockets that systemd has passed to it."""

    @property
    def is_pyovn(self) -> bool:
        return os.path.basename(self.executable).startswith("python")

    @property
    def is_upstream(self) -> bool:
        return bool(self.executable) and not self.is_pyovn

    @property
    def is_cluster_member(self) -> bool:
        return any(map(is_clustered, database_files(self.arguments)))


def running_in(directories: Iterable[str]) -> list[Running]:
    found = {}
    for directory in directories:
        for file in sorted(Path(directory).glob("*.pid")):
            if pid := holder_of(str(file)):
                # The process may end meanwhile.
                with suppress(OSError):
                    found[pid] = _described(Path("/proc", str(pid)), file.stem)
    return list(found.values())


def _described(process: Path, instance: str) -> Running:
    executable = ""
    environment = b""
    with suppress(PermissionError):
        executable = os.readlink(process / "exe")
        environment = (process / "environ").read_bytes()
    # A daemon that somebody has started by hand may be in a unit such as ssh.service.
    unit = re.search(r"/((?:ov[ns]|openvswitch)[\w@.-]*)\.service$", (process / "cgroup").read_text(), re.MULTILINE)
    sockets = re.search(rb"(?:^|\0)LISTEN_FDS=(\d+)", environment)
    return Running(
        program=(process / "comm").read_text().strip(),
        instance=instance,
        arguments=os.fsdecode((process / "cmdline").read_bytes()).rstrip("\0").split("\0")[1:],
        executable=executable,
        unit=unit[1] if unit else "",
        inherited=range(FIRST_INHERITED, FIRST_INHERITED + int(sockets[1])) if sockets else range(0),
    )
