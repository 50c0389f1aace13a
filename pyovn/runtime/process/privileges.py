"""A daemon's privileges: its user, its capabilities (capabilities(7)), and its limit of open files."""

from __future__ import annotations

import contextlib
import grp
import os
import pwd
import resource
import signal
import struct
from collections.abc import Callable, Iterable

from pyovn.runtime.libc import libc
from pyovn.runtime.process.pidfile import DaemonError

CAP_NET_BIND_SERVICE = 10
CAP_NET_ADMIN = 12
CAP_NET_RAW = 13
CAP_SYS_ADMIN = 21
PR_SET_PDEATHSIG = 1
PR_SET_KEEPCAPS = 8
PR_CAP_AMBIENT = 47
PR_CAP_AMBIENT_RAISE = 2
LINUX_CAPABILITY_VERSION_3 = 0x20080522

MAX_OPEN_FILES = 1 << 20


def ids_of(user: str) -> tuple[int, int]:
    """The user and group ids for `USER[:GROUP]`; without USER, this process's."""
    name, _, group = user.partition(":")
    try:
        entry = pwd.getpwnam(name) if name else pwd.getpwuid(os.getuid())
        return entry.pw_uid, grp.getgrnam(group).gr_gid if group else entry.pw_gid
    except KeyError:
        raise DaemonError(f"user {user} not found, aborting.") from None


def become(user: str, capabilities: Iterable[int] = (), *, passes_on: bool = False) -> None:
    """Change to user `USER[:GROUP]`. Of the process's current capabilities, only those in `capabilities` are kept.

    With `passes_on`, the programs that the process executes get them too.
    """
    import ctypes

    def call(name: str, *arguments: object) -> None:
        if getattr(libc(), name)(*arguments):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    uid, gid = ids_of(user)
    # The data are the effective, permitted and inheritable sets of capabilities 0 to 31, and then of 32 to 63
    # (capget(2)).
    header = ctypes.create_string_buffer(struct.pack("=Ii", LINUX_CAPABILITY_VERSION_3, 0))
    data = ctypes.create_string_buffer(24)
    try:
        call("capget", header, data)
        kept = struct.unpack_from("=I", data.raw, 4)[0] & sum(1 << number for number in set(capabilities))
        call("prctl", PR_SET_KEEPCAPS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        # A daemon that its monitor has restarted has already changed, and may not do so again.
        if not uid or (os.getresuid(), os.getresgid()) != (3 * (uid,), 3 * (gid,)):
            os.setgroups([gid])
            os.setgid(gid)
            os.setuid(uid)
        if uid:
            passed_on = kept if passes_on else 0
            call("capset", header, struct.pack("=6I", kept, kept, passed_on, 0, 0, 0))
            for number in range(passed_on.bit_length()):
                if passed_on >> number & 1:
                    call("prctl", PR_CAP_AMBIENT, *map(ctypes.c_ulong, (PR_CAP_AMBIENT_RAISE, number, 0, 0)))
    except OSError as error:
        raise DaemonError(f"user {user}: {error.strerror}, aborting.") from None
    need_readable_code(user, lambda file: os.access(file, os.R_OK))


def need_readable_code(user: str, is_readable: Callable[[str], bool]) -> None:
    """Check that a daemon's user can read Python and pyovn, because modules are still imported after its start."""
    for file in (os.__file__, __file__):
        if not is_readable(file):
            raise DaemonError(
                f"user {user} cannot read {os.path.dirname(file)}; "
                "install pyovn and Python where it can, such as in /opt"
            )


def end_with_parent() -> None:
    """Have the kernel kill this process when its parent ends."""
    import ctypes

    libc().prctl(PR_SET_PDEATHSIG, *map(ctypes.c_ulong, (signal.SIGKILL, 0, 0, 0)))


def raise_open_files_limit() -> None:
    """Raise the soft limit on open files, usually 1,024, to the hard limit. ovs-vswitchd needs a descriptor for each
    port, and ovsdb-server one for each client.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, MAX_OPEN_FILES)), hard))
