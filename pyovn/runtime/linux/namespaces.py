"""Other network namespaces of this machine."""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

from pyovn.runtime.libc import libc
from pyovn.runtime.linux.netlink import Netlink, attribute, attributes

OWN = "/proc/thread-self/ns/net"
_CLONE_NEWNET = 0x40000000
_GET_NAMESPACE_ID = 90
_NETNSA_NSID = 1
_NETNSA_FD = 3


@contextmanager
def within(file: str) -> Iterator[None]:
    """Run this thread in the network namespace at path `file`; does nothing if that is empty. Raises `OSError`."""
    if not file:
        yield
        return
    import ctypes

    setns = libc().setns
    if os.path.samefile(file, OWN):
        raise OSError(errno.EINVAL, "it is the host's network namespace")
    with open(OWN, "rb") as own, open(file, "rb") as other:
        if setns(other.fileno(), _CLONE_NEWNET):
            number = ctypes.get_errno()
            raise OSError(number, "it is not a network namespace" if number == errno.EINVAL else os.strerror(number))
        try:
            yield
        finally:
            setns(own.fileno(), _CLONE_NEWNET)


@contextmanager
def within_id(namespace_id: bytes) -> Iterator[None]:
    """Like `within`, for the namespace that this one knows by an id."""
    with closing(Netlink()) as netlink:
        for file in other_namespaces():
            if id_of(netlink, file) == namespace_id:
                with within(file):
                    yield
                return
    raise OSError(errno.ENOENT, "neither a mount nor a process of the namespace is visible")


def id_of(netlink: Netlink, file: str) -> bytes:
    """The id by which a socket's namespace refers to the one at path `file`, as in IFLA_LINK_NETNSID."""
    header = bytes(4)
    with open(file, "rb", buffering=0) as namespace:
        request = header + attribute(_NETNSA_FD, struct.pack("=I", namespace.fileno()))
        (reply,) = netlink.request(_GET_NAMESPACE_ID, request)
    return dict(attributes(reply.body[len(header) :]))[_NETNSA_NSID]


def other_namespaces() -> Iterator[str]:
    """Yield a path for each other network namespace that is mounted or has a process.

    The path names an open descriptor, and is valid until the next one is yielded. A process's path in /proc would not
    do: the process may end or change its namespace at any moment.
    """
    with open("/proc/self/mounts", errors="surrogateescape") as mounts:
        files = [words[1].replace("\\040", " ") for words in map(str.split, mounts) if words[2] == "nsfs"]
    seen = {os.stat(OWN).st_ino}
    for file in (*files, *(f"/proc/{pid}/ns/net" for pid in os.listdir("/proc") if pid.isdecimal())):
        with suppress(OSError), open(file, "rb", buffering=0) as namespace:
            if (inode := os.fstat(namespace.fileno()).st_ino) not in seen:
                seen.add(inode)
                yield f"/proc/self/fd/{namespace.fileno()}"
