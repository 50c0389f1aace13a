"""Removes from the kernel what pyovn's switch keeps there between its processes, because Open vSwitch will follow it.

Open vSwitch knows nothing of the module's guard, the eBPF datapath or the blocks of unencrypted tunnels. The eBPF
programs would go on forwarding beside it.
"""

from __future__ import annotations

import os
import select
import signal
import subprocess
import sys
import time
from contextlib import suppress

from pyovn.runtime.linux.ipsec_blocks import remove_blocks
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.process.descriptors import pidfd_open
from pyovn.vswitch.datapath.ebpf.leftovers import Leftovers
from pyovn.vswitch.datapath.module.finisher import remove_guard


def clean_kernel(rundir: str) -> None:
    """Remove all of it. The switch must have stopped, or it would put it back."""
    remove_guard()
    remove_blocks(rundir)
    # A user without privileges has nothing within reach.
    with suppress(OSError, NetdevError):
        Leftovers(time.monotonic()).remove()


def start_cleaner(rundir: str) -> subprocess.Popen[bytes]:
    """Start a process that cleans the kernel when this one has ended, even by a crash. Raises `OSError`."""
    switch = pidfd_open(os.getpid())
    try:
        command = [sys.executable, "-P", "-m", __name__, str(switch), rundir]
        nothing = subprocess.DEVNULL
        return subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing, pass_fds=(switch,))
    finally:
        os.close(switch)


def _clean_afterwards(switch: str, rundir: str) -> None:
    # After a crash, systemd sends this signal to the unit's other processes, and waits for them.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    ended = select.poll()
    ended.register(int(switch))
    ended.poll()
    clean_kernel(rundir)


if __name__ == "__main__":
    _clean_afterwards(*sys.argv[1:])
