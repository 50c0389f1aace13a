"""IPsec policies (ip-xfrm(8)) that block a tunnel's packets unless another policy encrypts them.

The kernel applies the one matching policy with the lowest priority number. So these blocks, whose number is very high,
act only where the IKE daemon has no policy. For a Geneve tunnel, `ip xfrm policy` shows:

    src 192.0.2.1/32 dst 192.0.2.2/32 proto udp dport 6081
        dir out action block priority 2000006081
    src 192.0.2.2/32 dst 192.0.2.1/32 proto udp dport 6081
        dir in action block priority 2000006081

The kernel holds only one policy for each selector, so an IKE daemon could replace a block, and later delete it. The
selector's field `user` prevents that: the kernel compares it between policies, but not with packets. It has the number
of the block's owner.
"""

from __future__ import annotations

import os
import socket
import struct
import zlib
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from typing import NamedTuple

from pyovn.runtime.linux.ipsec import BLOCK, GET_POLICY, IN, OUT, POLICY_GROUP
from pyovn.runtime.linux.netlink import DUMP, Netlink, Watch

PRIORITY = 2_000_006_081
"""The priority of all blocks, which the manual states too."""

_DELETE_POLICY = 0x14
_UPDATE_POLICY = 0x19
_SELECTOR = struct.Struct("@16s16s2s2s4xHBBBiI")
"""struct xfrm_selector: the destination and source, the destination port and its mask, the family, both prefix
lengths, the protocol, the device and `user`.
"""
_POLICY = struct.Struct(f"@{_SELECTOR.size}s4Q64xI4xBB2x0Q")
"""struct xfrm_userpolicy_info: the selector, the limits on bytes and packets, the priority, direction and action."""
_POLICY_ID = struct.Struct(f"@{_SELECTOR.size}s4xB0I")
"""struct xfrm_userpolicy_id: the selector and the direction."""
_NO_LIMITS = (2**64 - 1,) * 4


class TunnelEnds(NamedTuple):
    """The outer headers of a tunnel's packets."""

    local: bytes
    """All zeros stand for any address."""
    remote: bytes
    udp_port: int
    """The destination port in both directions; 0 for GRE."""


class _Block(NamedTuple):
    selector: bytes
    direction: int

    @property
    def owner(self) -> int:
        user: int = _SELECTOR.unpack(self.selector)[-1]
        return user


def watch_policies() -> Watch:
    """Watch for added and deleted policies."""
    return Watch(POLICY_GROUP, socket.NETLINK_XFRM)


def set_blocks(rundir: str, tunnels: Iterable[TunnelEnds], *, keeps_others: bool = False) -> None:
    """Block these tunnels, and remove the owner's other blocks unless `keeps_others`. Raises `OSError`.

    The owner is the switch with this run directory, because several switches can share a host.
    """
    owner = zlib.crc32(os.fsencode(os.path.realpath(rundir))) or 1
    wanted = {block for ends in tunnels for block in _blocks_of(owner, ends)}
    with closing(Netlink(socket.NETLINK_XFRM)) as netlink:
        present = {block for block in _present(netlink) if block.owner == owner}
        for block in wanted - present:
            netlink.request(_UPDATE_POLICY, _POLICY.pack(block.selector, *_NO_LIMITS, PRIORITY, block.direction, BLOCK))
        if not keeps_others:
            _delete(netlink, present - wanted)


def remove_blocks(rundir: str) -> None:
    """Remove all blocks of a switch that has stopped."""
    # There are none if the kernel lacks IPsec, and none within reach of a user without privileges.
    with suppress(OSError):
        set_blocks(rundir, ())


def _blocks_of(owner: int, ends: TunnelEnds) -> Iterator[_Block]:
    family = socket.AF_INET if len(ends.remote) == 4 else socket.AF_INET6
    protocol = socket.IPPROTO_UDP if ends.udp_port else socket.IPPROTO_GRE
    port = ends.udp_port.to_bytes(2)
    port_mask = b"\xff\xff" if ends.udp_port else bytes(2)
    for direction, source, target in ((OUT, ends.local, ends.remote), (IN, ends.remote, ends.local)):
        lengths = _prefix_length(target), _prefix_length(source)
        selector = _SELECTOR.pack(target, source, port, port_mask, family, *lengths, protocol, 0, owner)
        yield _Block(selector, direction)


def _prefix_length(address: bytes) -> int:
    return 8 * len(address) if any(address) else 0


def _present(netlink: Netlink) -> Iterator[_Block]:
    for reply in netlink.request(GET_POLICY, b"", DUMP):
        selector, *_, priority, direction, action = _POLICY.unpack_from(reply.body)
        if priority == PRIORITY and action == BLOCK:
            yield _Block(selector, direction)


def _delete(netlink: Netlink, blocks: Iterable[_Block]) -> None:
    for block in blocks:
        with suppress(FileNotFoundError):
            netlink.request(_DELETE_POLICY, _POLICY_ID.pack(block.selector, block.direction))
