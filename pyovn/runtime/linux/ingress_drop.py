"""Keeps packets that arrive at a port's device away from the host's own network stack.

A packet socket only receives copies, so a VM could otherwise reach the host's services past every OpenFlow flow. An nftables chain at
the device's ingress drops the originals. It stays when the process ends, like the kernel programs.
"""

from __future__ import annotations

import errno
import logging
import os
import struct
from contextlib import suppress

from pyovn.runtime.linux.netlink import ACK, CREATE, DUMP, REQUEST, Netlink, attribute, attributes

log = logging.getLogger("netdev")

TABLE, CHAIN = b"ovs-vswitchd", b"from-"

_NETFILTER = 12
_NFTABLES, _NETDEV = 10, 5
_BATCH_BEGIN, _BATCH_END = 0x10, 0x11
_NEW_TABLE, _DELETE_TABLE, _NEW_CHAIN, _GET_CHAIN, _DELETE_CHAIN = (_NFTABLES << 8 | number for number in (0, 2, 3, 4, 5))
_OWNED, _LASTING = 0x2, 0x4
_EDGE = struct.pack(">BBH", 0, 0, _NFTABLES)
_FAMILY = struct.pack(">BBH", _NETDEV, 0, 0)
_OURS = attribute(1, TABLE + b"\0")
_NESTED = 0x8000
"""The flag of netlink attributes that contain others."""


class Barrier:
    """Keeps packets from ports' devices out of the host's network stack."""

    def __init__(self) -> None:
        self._netlink: Netlink | None = None
        self._closed: set[str] = set()
        self._is_refused = False

    def close_at(self, name: str) -> None:
        """Keep a device's packets from the host's stack; if the kernel does not support this, that is logged once."""
        hook = attribute(1, struct.pack(">I", 0)) + attribute(2, struct.pack(">i", 0)) + attribute(3, os.fsencode(name) + b"\0")
        body = _chain(name) + attribute(4 | _NESTED, hook) + attribute(5, struct.pack(">I", 0)) + attribute(7, b"filter\0")
        try:
            self._session().exchange(*_batch(_NEW_CHAIN, body, CREATE))
        except OSError as error:
            if not self._is_refused:
                reason = os.strerror(error.errno or errno.EIO)
                log.warning("the host's own network stack hears every frame that arrives at a port, for nftables stops none (%s)", reason)
            self._is_refused = True
            return
        self._closed.add(name)

    def open_at(self, name: str) -> None:
        """Stop dropping packets of a device that is no longer a port."""
        if name in self._closed:
            self._closed.remove(name)
            self._remove(name)

    def open_others(self) -> bool:
        """Stop dropping packets of devices that were ports of a previous process only. False if the table cannot be had, as when another
        switch runs in this network namespace."""
        try:
            for name in _stopped(self._session()) - self._closed:
                self._remove(name)
        except OSError:
            return False
        return True

    def end(self, *, is_final: bool) -> None:
        """End. Unless `final`, packets are still dropped until the next process takes over."""
        if self._netlink is not None:
            if is_final:
                with suppress(OSError):
                    self._netlink.exchange(*_batch(_DELETE_TABLE, _OURS))
            self._netlink.close()

    def _remove(self, name: str) -> None:
        """Remove a device's chain, unless the kernel has already removed it with the device."""
        with suppress(OSError):
            self._session().exchange(*_batch(_DELETE_CHAIN, _chain(name)))

    def _session(self) -> Netlink:
        """A netlink session that owns the table, so that flushing the host's own rules does not remove it."""
        if self._netlink is None:
            netlink = Netlink(_NETFILTER)
            try:
                _own(netlink)
            except OSError:
                netlink.close()
                raise
            self._netlink = netlink
        return self._netlink


def _own(netlink: Netlink) -> None:
    """Create the table or take it over. Without an owner it persists since Linux 6.9; ownership exists since 5.12."""
    for flags in (_OWNED | _LASTING, _OWNED, 0):
        try:
            netlink.exchange(*_batch(_NEW_TABLE, _OURS + attribute(2, struct.pack(">I", flags)), CREATE))
        except OSError as error:
            if flags and error.errno in (errno.EINVAL, errno.EOPNOTSUPP):
                continue
            raise
        return


def _stopped(netlink: Netlink) -> set[str]:
    """The devices that have a chain."""
    chains = [dict(attributes(reply.body[len(_FAMILY) :])) for reply in netlink.request(_GET_CHAIN, _FAMILY, DUMP)]
    return {os.fsdecode(chain[3].rstrip(b"\0").removeprefix(CHAIN)) for chain in chains if chain[1] == TABLE + b"\0"}


def _chain(name: str) -> bytes:
    """The attributes that identify a device's chain."""
    return _OURS + attribute(3, CHAIN + os.fsencode(name) + b"\0")


def _batch(kind: int, body: bytes, flags: int = 0) -> list[tuple[int, int, bytes]]:
    """nftables takes batches of commands; this is a batch of one."""
    return [(_BATCH_BEGIN, REQUEST, _EDGE), (kind, REQUEST | ACK | flags, _FAMILY + body), (_BATCH_END, REQUEST, _EDGE)]
