"""Holds the kernel's RTNL lock for 10 s, and meanwhile opens TCP connections between two namespaces. Fails unless all
of them succeed.

    held_rtnl.py CLIENT SERVER ADDRESS COMMAND…

COMMAND runs while the lock is held. The lock is global, so this refuses to run outside the virtual machine of guest.sh.
"""

import ctypes
import fcntl
import mmap
import os
import select
import socket
import struct
import subprocess
import sys
import threading
import time
from contextlib import contextmanager

from pyovn.runtime.linux.namespaces import within
from pyovn.runtime.linux.netdev import wait_for_rtnl

HOLD_S = 10.0
PAUSE_S = 0.1
TIMEOUT_S = 2.0
PORT = 7070
USERFAULTFD = 323
UFFDIO_API = 0xC018AA3F
UFFDIO_REGISTER = 0xC020AA00
MISSING = 1
SIOCETHTOOL = 0x8946
ETHTOOL_GLINK = 10


@contextmanager
def rtnl_held():
    """An ethtool request copies its answer under the lock.

    Half of this answer lies in a page whose fault nobody handles.
    """
    faults = ctypes.CDLL(None).syscall(USERFAULTFD, os.O_CLOEXEC | os.O_NONBLOCK)
    fcntl.ioctl(faults, UFFDIO_API, struct.pack("=3Q", 0xAA, 0, 0))
    pages = mmap.mmap(-1, 2 * mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
    second = ctypes.addressof(ctypes.c_char.from_buffer(pages)) + mmap.PAGESIZE
    struct.pack_into("=I", pages, mmap.PAGESIZE - 4, ETHTOOL_GLINK)
    fcntl.ioctl(faults, UFFDIO_REGISTER, struct.pack("=4Q", second, mmap.PAGESIZE, MISSING, 0))
    sock = socket.socket()
    holder = threading.Thread(target=fcntl.ioctl, args=(sock, SIOCETHTOOL, struct.pack("16sP16x", b"lo", second - 4)))
    holder.start()
    try:
        assert select.select([faults], [], [], 60)[0], "the request did not fault"
        waiter = threading.Thread(target=wait_for_rtnl)
        waiter.start()
        yield
        assert waiter.is_alive(), "the lock was not held"
    finally:
        os.close(faults)
        holder.join()


def connect(client, address):
    """The seconds that a new connection takes, or None if it fails."""
    with within(f"/run/netns/{client}"):
        sock = socket.socket()
    began = time.monotonic()
    with sock:
        sock.settimeout(TIMEOUT_S)
        return None if sock.connect_ex((address, PORT)) else time.monotonic() - began


def main(client, server, address, *command):
    if not (socket.gethostname() == "guest" and os.path.exists("/job/main")):
        print("skipped: the RTNL lock is held only in a virtual machine")
        return 0
    with within(f"/run/netns/{server}"):
        listener = socket.create_server((address, PORT), backlog=1000)
    times = []
    with listener, rtnl_held():
        subprocess.run(command, check=True)
        end = time.monotonic() + HOLD_S
        while time.monotonic() < end:
            times.append(connect(client, address))
            time.sleep(PAUSE_S)
    print(
        f"{times.count(None)} of {len(times)} connections failed; "
        f"the slowest other took {max(filter(None, times), default=0):.3f} s"
    )
    return None in times


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
