"""Lets daemons that run as another user (`--ovn-user`) read the files of `ovn-ctl invite` and `ovn-ctl join TOKEN`, and
reach the switch.

That user becomes the owner of the private key. The CAs' keys are never handed over, because no daemon needs them.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders
from pyovn.runtime.process.privileges import ids_of
from pyovn.services import service
from pyovn.services.commands import ServiceError, warn

CENTRAL_KEY = "central-privkey.pem"
HOST_KEY = "host-privkey.pem"
SAME_OWNER = (-1, -1)


def hand_over(daemon: Daemon, folders: Folders) -> None:
    """Give the daemon's user the keys of `invite` and `join` that the daemon may use, unless the user can read them
    already. Keys at other paths belong to the operator and may be shared with other programs, so they are left alone.
    """
    by_default = {CENTRAL_KEY: daemon.name.startswith("ovsdb-server-"), HOST_KEY: daemon.name == "ovn-controller"}
    for name, is_used in by_default.items():
        key = Path(folders.settings, name).absolute()
        if (is_used or f"--private-key={key}" in daemon.command) and key.exists() and not _can_read(daemon.user, key):
            try:
                service.hand_over(daemon.user, str(key))
            except OSError as error:
                warn(f"Warning: cannot change the owner of {key}: {error.strerror}")
            if not _can_read(daemon.user, key):
                warn(f"Warning: {daemon.name} cannot use TLS until {daemon.user} can read {key.resolve()}.")


def need_switch_access(daemon: Daemon, socket: str) -> None:
    """Raise `ServiceError` if the daemon's user cannot use the socket of the switch's database, because the switch has
    another user.
    """
    if daemon.user and os.path.exists(socket) and not _can_read(daemon.user, Path(socket)):
        raise ServiceError(
            f"{daemon.user} cannot use {socket}. First restart the switch with --ovs-user={daemon.user}; "
            "under systemd, add that to OVS_CTL_OPTS in /etc/default/openvswitch-switch, and run "
            "`systemctl reload openvswitch-switch`"
        )


def _can_read(user: str, file: Path) -> bool:
    uid, gid = ids_of(user)
    status = file.stat()
    if status.st_uid == uid:
        permission = stat.S_IRUSR
    elif status.st_gid == gid:
        permission = stat.S_IRGRP
    else:
        permission = stat.S_IROTH
    return not uid or bool(status.st_mode & permission)


def owner_for(daemon: Daemon) -> tuple[int, int]:
    """The user and group ids for a daemon's new key: those with which it runs.

    A daemon that is stopped gets the key when it starts.
    """
    if not os.geteuid() and (pid := service.pid_of(daemon)):
        with suppress(FileNotFoundError, ProcessLookupError):
            uid, gid = re.findall(r"^[UG]id:\s+(\d+)", Path(f"/proc/{pid}/status").read_text(), re.M)
            return int(uid), int(gid)
    return SAME_OWNER


@contextmanager
def readable_by_all() -> Iterator[None]:
    """Ignore a strict umask, which would hide new directories and certificates from the daemons.

    Keys get their own permissions.
    """
    before = os.umask(0o022)
    try:
        yield
    finally:
        os.umask(before)
