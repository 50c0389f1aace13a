"""Keeps packets that arrive on an Open vSwitch port's device away from the host's own network stack.

A packet socket receives only copies, so without this a VM could reach the host's services and bypass all OpenFlow
flows. An nftables chain at the device's ingress drops the original packets. Like the attached eBPF programs, the chain
stays when the process ends.
"""

from __future__ import annotations

import errno
import logging
import os
import socket
import struct
from contextlib import suppress

from pyovn.runtime.linux.device_users import TYPE_AND_VLAN_ID, Sharing, Uppers
from pyovn.runtime.linux.netlink import ACK, CREATE, DUMP, NETFILTER, REQUEST, Netlink, attribute, attributes

log = logging.getLogger("netdev")

TABLE = b"ovs-vswitchd"
CHAIN = b"from-"

_NFTABLES = 10
_NETDEV = 5
_BATCH_BEGIN = 0x10
_BATCH_END = 0x11
_NEW_TABLE, _DELETE_TABLE, _NEW_CHAIN, _GET_CHAIN, _DELETE_CHAIN = (
    _NFTABLES << 8 | number for number in (0, 2, 3, 4, 5)
)
_NEW_RULE = _NFTABLES << 8 | 6
_DELETE_RULES = _NFTABLES << 8 | 8
_APPEND = 0x800
_VERDICT_REGISTER = 0
_REGISTER = 1
_ACCEPT = 1
_META_PACKET_TYPE = 19
_OWNED = 0x2
_LASTING = 0x4
_EDGE = struct.pack(">BBH", 0, 0, _NFTABLES)
_FAMILY = struct.pack(">BBH", _NETDEV, 0, 0)
_OURS = attribute(1, TABLE + b"\0")
_NESTED = 0x8000
"""The flag of netlink attributes that contain others."""


class Barrier:
    """The nftables table that drops frames from ports' devices before they reach the host's network stack."""

    def __init__(self) -> None:
        self._netlink: Netlink | None = None
        self._closed: set[str] = set()
        self._is_refused = self._lasts = False

    def close_at(self, name: str, uppers: Uppers) -> None:
        """Drop a device's packets before the host's stack, except those that its upper devices need.

        If the kernel does not support this, log one warning.
        """
        try:
            self._set(name, [*map(_accept_tag, uppers.tags), *_share(uppers.sharing)])
        except OSError as error:
            if not self._is_refused:
                reason = os.strerror(error.errno or errno.EIO)
                log.warning(
                    "cannot set up nftables (%s), so the host's network stack also receives the ports' frames", reason
                )
            self._is_refused = True

    def forward(self, name: str, uppers: Uppers, ifindex: int) -> bool:
        """Like `close_at`, but forward the packets to another device.

        Returns False if the rule would not outlast the process.
        """
        register = _number(1, _REGISTER)
        rule = _expression(b"immediate", register, _value(2, struct.pack("=I", ifindex)))
        rule += _expression(b"dup", _number(2, _REGISTER)) if uppers.sharing else _expression(b"fwd", register)
        with suppress(OSError):
            if self._session() and self._lasts:
                self._set(name, [*map(_accept_tag, uppers.tags), rule, *_share(uppers.sharing)])
                return True
        return False

    def _set(self, name: str, rules: list[bytes]) -> None:
        """Create a device's chain, whose policy is to drop, or replace its rules."""
        hook = _number(1, 0) + _number(2, 0) + attribute(3, os.fsencode(name) + b"\0")
        chain = (
            _NEW_CHAIN,
            CREATE,
            _chain(name) + attribute(4 | _NESTED, hook) + _number(5, 0) + attribute(7, b"filter\0"),
        )
        of_chain = _OURS + attribute(2, CHAIN + os.fsencode(name) + b"\0")
        added = [(_NEW_RULE, CREATE | _APPEND, of_chain + attribute(4 | _NESTED, rule)) for rule in rules]
        self._session().exchange(*_batch(chain, (_DELETE_RULES, 0, of_chain), *added))
        self._closed.add(name)

    def open_at(self, name: str) -> None:
        """Stop dropping packets of a device that is no longer a port."""
        if name in self._closed:
            self._closed.remove(name)
            self._remove(name)

    def open_others(self) -> bool:
        """Remove the drop chains of devices that were ports only of a previous ovs-vswitchd process.

        Returns False if the nftables table is not available, for example because another ovs-vswitchd runs in this
        network namespace.
        """
        try:
            for name in _stopped(self._session()) - self._closed:
                self._remove(name)
        except OSError:
            return False
        return True

    def end(self, *, is_final: bool) -> None:
        """Close the netlink session.

        With `is_final`, the table is deleted; otherwise it keeps dropping packets until the next process takes over.
        """
        if self._netlink is not None:
            if is_final:
                with suppress(OSError):
                    self._netlink.exchange(*_batch((_DELETE_TABLE, 0, _OURS)))
            self._netlink.close()

    def _remove(self, name: str) -> None:
        """Remove a device's chain, unless the kernel has already removed it with the device."""
        with suppress(OSError):
            self._session().exchange(*_batch((_DELETE_CHAIN, 0, _chain(name))))

    def _session(self) -> Netlink:
        """The netlink socket that owns the nftables table.

        An owned table is not removed when the host flushes its ruleset.
        """
        if self._netlink is None:
            netlink = Netlink(NETFILTER)
            try:
                self._lasts = _own(netlink)
            except OSError:
                netlink.close()
                raise
            self._netlink = netlink
        return self._netlink


def _own(netlink: Netlink) -> bool:
    """Create the nftables table or take it over.

    Returns whether the table both has an owner (needs Linux 5.12) and outlives that owner (needs Linux 6.9).
    """
    for flags in (_OWNED | _LASTING, _OWNED, 0):
        try:
            netlink.exchange(*_batch((_NEW_TABLE, CREATE, _OURS + _number(2, flags))))
        except OSError as error:
            if flags and error.errno in (errno.EINVAL, errno.EOPNOTSUPP):
                continue
            raise
        return bool(flags & _LASTING)
    return False


def _stopped(netlink: Netlink) -> set[str]:
    """The names of the devices that have a drop chain in the nftables table `ovs-vswitchd`."""
    chains = [dict(attributes(reply.body[len(_FAMILY) :])) for reply in netlink.request(_GET_CHAIN, _FAMILY, DUMP)]
    return {os.fsdecode(chain[3].rstrip(b"\0").removeprefix(CHAIN)) for chain in chains if chain[1] == TABLE + b"\0"}


def _chain(name: str) -> bytes:
    """The attributes that identify a device's chain."""
    return _OURS + attribute(3, CHAIN + os.fsencode(name) + b"\0")


def _accept_tag(tag: int) -> bytes:
    """The expressions of a rule that accepts frames with this outer VLAN tag: load the tag, mask it, compare it,
    accept.
    """
    register = _number(1, _REGISTER)
    mask = TYPE_AND_VLAN_ID.to_bytes(4)
    return (
        _expression(b"payload", register, _number(2, 0), _number(3, 12), _number(4, 4))
        + _expression(b"bitwise", register, _number(2, _REGISTER), _number(3, 4), _value(4, mask), _value(5, bytes(4)))
        + _expression(b"cmp", register, _number(2, 0), _value(3, tag.to_bytes(4)))
        + _accept()
    )


def _share(sharing: Sharing) -> list[bytes]:
    """The rules that pass all remaining frames on to upper devices."""
    if sharing is Sharing.FOR_OTHER_HOSTS:
        load = _expression(b"immediate", _number(1, _REGISTER), _value(2, bytes([socket.PACKET_OTHERHOST])))
        return [load + _expression(b"meta", _number(2, _META_PACKET_TYPE), _number(3, _REGISTER)) + _accept()]
    return [_accept()] if sharing else []


def _accept() -> bytes:
    verdict = attribute(2 | _NESTED, attribute(2 | _NESTED, _number(1, _ACCEPT)))
    return _expression(b"immediate", _number(1, _VERDICT_REGISTER), verdict)


def _expression(name: bytes, *parts: bytes) -> bytes:
    return attribute(1 | _NESTED, attribute(1, name + b"\0") + attribute(2 | _NESTED, b"".join(parts)))


def _number(kind: int, number: int) -> bytes:
    return attribute(kind, number.to_bytes(4))


def _value(kind: int, data: bytes) -> bytes:
    return attribute(kind | _NESTED, attribute(1, data))


def _batch(*commands: tuple[int, int, bytes]) -> list[tuple[int, int, bytes]]:
    """Wrap commands (type, flags, body) in a batch, which nftables applies atomically.

    Only the last command is acknowledged.
    """
    messages = [
        (kind, REQUEST | flags | ACK * (at == len(commands)), _FAMILY + body)
        for at, (kind, flags, body) in enumerate(commands, 1)
    ]
    return [(_BATCH_BEGIN, REQUEST, _EDGE), *messages, (_BATCH_END, REQUEST, _EDGE)]
