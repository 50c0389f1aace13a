"""Runs inside ovs-vswitchd, and records each call of the main thread that can wait for the kernel's RTNL lock or for a
disk.

SIGUSR1 starts the recording. It looks at calls into C, so that it also notices code that bypasses the wrappers in
`pyovn.runtime`.
"""

import _socket
import io
import os
import signal
import sys
import threading

SIOCGSTAMP = 0x8906
"""The only ioctl that is allowed. It reads a field of a socket."""
NETLINK_GENERIC = 16
"""The protocol of the kernel module, whose requests about flows and packets do not take the RTNL lock."""
AUDITED = ("open", "import", "os.listdir", "os.scandir", "subprocess.Popen", "fcntl.ioctl", "socket.getaddrinfo")
BY_NAME = ("if_nameindex", "if_nametoindex", "fsync", "fdatasync")
THROUGH_CTYPES = {"bpf.py": ("attach", "detach", "attached", "load_program"), "devices.py": ("close",)}
"""Functions whose system calls a profiler cannot tell from harmless ones."""
WITHOUT_DATAPATH = ("SwitchTask._use_datapath", "SwitchTask._renew", "SwitchTask.close")
"""These may block, because there are no upcalls to handle while a datapath is opened or closed."""


def install(report_file):
    """Record into `report_file`, one call a line. The first line says that the recording has begun."""
    report = os.open(report_file, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    main = threading.get_ident()

    def record(what, frame):
        callers = []
        while frame is not None:
            callers.append(frame.f_code.co_qualname)
            frame = frame.f_back
        if "Loop.run" in callers and set(callers).isdisjoint(WITHOUT_DATAPATH):
            os.write(report, f"{what} in {' < '.join(callers[:8])}\n".encode())

    def audit(event, arguments):
        if (
            event in AUDITED
            and threading.get_ident() == main
            and not (event == "fcntl.ioctl" and arguments[1] == SIOCGSTAMP)
        ):
            record(f"{event} {arguments[0]}", sys._getframe(1))

    def profile(frame, event, function):
        if event == "c_call" and _can_wait(function):
            record(function.__qualname__, frame)
        elif event == "call" and frame.f_code.co_name in THROUGH_CTYPES.get(
            frame.f_code.co_filename.rpartition("/")[2], ()
        ):
            record("a call", frame)

    def begin(*_):
        sys.addaudithook(audit)
        sys.setprofile(profile)
        os.write(report, b"recording\n")

    signal.signal(signal.SIGUSR1, begin)


def _can_wait(function):
    owner = getattr(function, "__self__", None)
    name = function.__name__
    if isinstance(owner, _socket.socket):
        family = _socket.socket.family.__get__(owner)
        protocol = owner.proto
        return (family == _socket.AF_NETLINK and protocol != NETLINK_GENERIC and name.startswith("send")) or (
            family == _socket.AF_PACKET and name == "close"
        )
    return name in BY_NAME or (isinstance(owner, io.TextIOWrapper) and name in ("write", "flush"))
