"""Ports of type `internal` as veth pairs.

The far end has the port's name and belongs to the user, who can give it addresses and move it to another network namespace. The near end
stays here and is handled like any other device. Both stay when the daemon ends, so that the next process takes them over.
"""

from __future__ import annotations

import hashlib
import os
import struct
from collections.abc import Iterator
from contextlib import suppress

from pyovn.runtime.linux.netdev import LinkState, NetdevError, name_field, refusal, set_up, silence
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute, attributes

_NEW_LINK, _DELETE_LINK, _GET_LINK = 16, 17, 18
_LINK = struct.Struct("=BxHiII")
_ADDRESS, _NAME, _MTU, _PEER, _KIND_INFO, _ALIAS, _PEER_NAMESPACE, _NAMESPACE = 1, 3, 4, 5, 18, 20, 37, 46
_KIND, _DATA, _VETH_PEER = 1, 2, 1
_UP, _RUNNING = 0x1, 0x40
_LONGEST = 65535
"""The near end's MTU; only the far end's matters."""
_PURPOSE = b"Open vSwitch's end of internal port "
_NUMBER = struct.Struct("=I")


def near_end(name: str) -> str:
    """The name of a port's near end."""
    return "ovs" + hashlib.sha256(os.fsencode(name)).hexdigest()[:12]


class InternalPorts:
    """The veth pairs in this network namespace."""

    def __init__(self) -> None:
        self._netlink = Netlink()

    def make(self, name: str) -> None:
        """Create a port's pair if it does not exist; `NetdevError` if another device has the name."""
        if self.state(name) is not None:
            return
        near = near_end(name)
        peer = attribute(_VETH_PEER, _LINK.pack(0, 0, 0, 0, 0) + attribute(_NAME, name_field(name) + b"\0"))
        kind = attribute(_KIND_INFO, attribute(_KIND, b"veth") + attribute(_DATA, peer))
        try:
            self._netlink.request(_NEW_LINK, _named(near) + attribute(_MTU, _NUMBER.pack(_LONGEST)) + kind, CREATE | EXCLUSIVE)
            self._netlink.request(_NEW_LINK, _named(near) + attribute(_ALIAS, _PURPOSE + os.fsencode(name)))
        except OSError as error:
            raise refusal(error) from None
        silence(near)
        set_up(near)

    def state(self, name: str) -> LinkState | None:
        """The far end's state, in whatever namespace it is; None if the port has no pair. Its link is up while both ends are, so a near
        end that somebody has set down is set up again."""
        near = self._ask(_named(near_end(name)))
        if near is None:
            return None
        _, flags, said = near
        if not flags & _UP:
            with suppress(NetdevError):
                set_up(near_end(name))
        where = attribute(_NAMESPACE, said[_PEER_NAMESPACE]) if _PEER_NAMESPACE in said else b""
        far = self._ask(_LINK.pack(0, 0, *_NUMBER.unpack(said[_PEER]), 0, 0) + where) if _PEER in said else None
        if far is None:
            return None
        index, flags, said = far
        mac, (mtu,) = said.get(_ADDRESS, b"").hex(":"), _NUMBER.unpack(said[_MTU])
        return LinkState(name, index, mac, mtu, bool(flags & _UP), bool(flags & _RUNNING))

    def remove(self, name: str) -> None:
        """Delete a port's pair, if it has one."""
        with suppress(OSError):
            self._netlink.request(_DELETE_LINK, _named(near_end(name)))

    def names(self) -> Iterator[str]:
        """Ports with a veth pair."""
        for reply in self._netlink.request(_GET_LINK, _LINK.pack(0, 0, 0, 0, 0), DUMP):
            alias = dict(attributes(reply.body[_LINK.size :])).get(_ALIAS, b"").rstrip(b"\0")
            if alias.startswith(_PURPOSE):
                yield os.fsdecode(alias.removeprefix(_PURPOSE))

    def close(self) -> None:
        """Close the socket."""
        self._netlink.close()

    def _ask(self, question: bytes) -> tuple[int, int, dict[int, bytes]] | None:
        """A device's index, flags and attributes; None if it does not exist."""
        try:
            (reply,) = self._netlink.request(_GET_LINK, question)
        except OSError:
            return None
        _, _, found, flags, _ = _LINK.unpack_from(reply.body)
        return found, flags, dict(attributes(reply.body[_LINK.size :]))


def _named(name: str) -> bytes:
    """The attributes that identify a device."""
    return _LINK.pack(0, 0, 0, 0, 0) + attribute(_NAME, os.fsencode(name) + b"\0")
