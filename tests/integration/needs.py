"""Checks of the system's prerequisites. A test that lacks one is skipped, with the reason."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

import pyovn

PROGRAMS = ("ip", "ping", "dhclient", "ethtool")
DEBIAN = Path(__file__).resolve().parents[2] / ".venv/debian/usr"
"""Where `make system` unpacks Debian's Open vSwitch and OVN. In /usr, the same names may be pyovn's own programs."""
OPEN_VSWITCH = f"{DEBIAN}/sbin/ovs-vswitchd"
OVSDB_SERVER = f"{DEBIAN}/sbin/ovsdb-server"

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
NAMESPACES = "unshare", "--mount", "--net", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc"


@cache
def missing(*programs: str) -> str | None:
    """Why a test in network namespaces cannot run here, or None."""
    if os.geteuid() != 0:
        return "needs root"
    absent = [program for program in programs if shutil.which(program, path=SYSTEM_PATH) is None]
    if absent:
        return f"needs {', '.join(absent)}"
    if not Path("/dev/net/tun").exists():
        return "needs /dev/net/tun"
    name = f"pyovn-probe-{os.getpid()}"
    if subprocess.run(["ip", "netns", "add", name], capture_output=True).returncode:
        return "needs the right to make network namespaces"
    subprocess.run(["ip", "netns", "del", name], capture_output=True)
    return None


def need(*programs: str) -> None:
    """Skip the calling test unless it can have network namespaces and these programs."""
    reason = missing(*PROGRAMS, *programs)
    if reason is not None:
        pytest.skip(reason)


def closed_folders():
    """The directories above Python and the package that other users cannot enter."""
    named = [Path(path) for path in (sys.base_prefix, sys.prefix, pyovn.__file__)]
    above = {parent for path in named for parent in (*path.parents, *path.resolve().parents)}
    return sorted(str(folder) for folder in above if not folder.stat().st_mode & 1)
