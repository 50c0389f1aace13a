"""Hides the machine's own Open vSwitch and OVN from the tests, and from every program that they start.

Otherwise a test that leaves a path at its default would read the machine's databases, or talk to its daemons. So pytest
moves into a mount namespace of its own, in which the directories of an installation are empty, and its files are
`/dev/null`. It also forgets the environment variables that lead to an installation.
"""

import ctypes
import os
import re
from glob import glob
from pathlib import Path

PATHS = (
    "/etc/openvswitch", "/etc/ovn", "/run/openvswitch", "/run/ovn*",
    "/var/lib/openvswitch", "/var/lib/ovn", "/var/log/openvswitch", "/var/log/ovn",
    "/etc/default/openvswitch-*", "/etc/default/ovn-*", "/etc/sysconfig/ovn*",
    "/etc/systemd/system/openvswitch-*", "/etc/systemd/system/ovn-*", "/etc/systemd/system/ovs*",
    "/usr/lib/pyovn-replaced", "/usr/local/lib/pyovn-replaced", "/etc/kolla", "/var/snap/microovn",
)  # fmt: skip
VARIABLE = re.compile(r"OV[NS]_(\w*_)?((RUN|DB|LOG|SYSCONF)DIR|DB|DAEMON|OPTIONS|OPTS|TIMEOUT|COLORS)")

CLONE_NEWNS = 0x20000
CLONE_NEWUSER = 0x10000000
MS_BIND = 0x1000
MS_REC = 0x4000
MS_SLAVE = 0x80000
CAPABILITY_VERSION_3 = 0x20080522


def isolate():
    """Call this before any thread starts. Raises `OSError` if the machine has an installation that cannot be hidden."""
    for name in list(filter(VARIABLE.fullmatch, os.environ)):
        del os.environ[name]
    # A link, such as that of a unit, may lead out of the installation.
    paths = [path for pattern in PATHS for path in glob(pattern) if os.path.isdir(path) or not os.path.islink(path)]
    if not paths:
        return
    if os.geteuid() == 0:
        hide(paths)
        return
    enter_user_namespace()
    try:
        hide(paths)
    finally:
        # Without this, tests of file permissions would find that everything is permitted.
        call("capset", (ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3, 0), (ctypes.c_uint32 * 6)())


def enter_user_namespace():
    """Gain the right to mount, but stay the same user."""
    user, group = os.geteuid(), os.getegid()
    call("unshare", CLONE_NEWUSER)
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{group} {group} 1")


def hide(paths):
    call("unshare", CLONE_NEWNS)
    mount("none", "/", flags=MS_REC | MS_SLAVE)
    for path in paths:
        if os.path.isdir(path):
            mount("hidden", path, kind=b"tmpfs", options=b"mode=755")
        else:
            mount(os.devnull, path, flags=MS_BIND)


def mount(source, target, *, kind=None, flags=0, options=None):
    call("mount", os.fsencode(source), os.fsencode(target), kind, ctypes.c_ulong(flags), options)


def call(name, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")
