"""The host's IPsec policies (ip-xfrm(8)). The kernel applies them in its IP stack, which an eBPF program can bypass."""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterator
from contextlib import closing
from typing import NamedTuple

from pyovn.runtime.linux.netlink import DUMP, Netlink, Watch, attributes

IN, OUT = 0, 1
"""The policy directions XFRM_POLICY_IN and XFRM_POLICY_OUT."""

GET_POLICY = 0x15
_GET_DEFAULT = 0x28
_EXPIRY_GROUP = 0x2
POLICY_GROUP = 0x8
_TEMPLATES = 5
_INTERFACE_ID = 31
BLOCK = 1
_POLICY = struct.Struct("@16s16s2s2s4xHBBBiI12Q8xBB0Q")
"""struct xfrm_userpolicy_info: the selector, lifetimes, direction and action."""


class Traffic(NamedTuple):
    """The UDP datagrams of a tunnel in one direction.

    `ends` is the source address followed by the destination address, and `port` is the destination port.
    """

    direction: int
    ends: bytes
    port: int


class Selector(NamedTuple):
    """The traffic that a policy selects, as a value and mask over addresses and port combined into one number.

    `size` is the length of `Traffic.ends`, or 0 for any address family.
    """

    direction: int
    size: int = 0
    value: int = 0
    mask: int = 0

    def matches(self, flow: Traffic) -> bool:
        number = int.from_bytes(flow.ends) << 16 | flow.port
        return (
            flow.direction == self.direction
            and self.size in (0, len(flow.ends))
            and not (number ^ self.value) & self.mask
        )


class Policies:
    """Finds the tunnel traffic that an IPsec policy may encrypt or block, and caches the results until the kernel
    reports a change.
    """

    def __init__(self) -> None:
        self._watch: Watch | None = None
        self._selectors: list[Selector] | None = None
        self._known: dict[Traffic, bool] = {}
        try:
            self._watch = Watch(_EXPIRY_GROUP | POLICY_GROUP, socket.NETLINK_XFRM)
        except OSError as error:
            if error.errno != errno.EPROTONOSUPPORT:
                raise
            # The kernel has no IPsec support, so there are no policies.
            self._selectors = []

    def filenos(self) -> list[int]:
        """The descriptors to watch for changes."""
        return [] if self._watch is None else [self._watch.fileno()]

    def cover(self, flow: Traffic) -> bool:
        """Whether a policy may apply to this tunnel traffic.

        Priorities, marks, devices and source ports are ignored, so the result may be True although no policy applies.
        """
        if flow not in self._known:
            if self._selectors is None:
                self._selectors = _read_selectors()
            self._known[flow] = any(selector.matches(flow) for selector in self._selectors)
        return self._known[flow]

    def changed(self) -> bool:
        """Whether any cached answer has changed."""
        if self._watch is None or not self._watch.changed():
            return False
        before, self._known, self._selectors = self._known, {}, None
        return any(self.cover(flow) != was for flow, was in before.items())

    def close(self) -> None:
        if self._watch is not None:
            self._watch.close()


def _read_selectors() -> list[Selector]:
    """The selectors of all policies that encrypt or block UDP.

    If the kernel does not report its policies, one selector for everything.
    """
    try:
        with closing(Netlink(socket.NETLINK_XFRM)) as netlink:
            policies = netlink.request(GET_POLICY, b"", DUMP)
            return [*_blocked_by_default(netlink), *filter(None, (_selector(reply.body) for reply in policies))]
    except OSError:
        return [Selector(IN), Selector(OUT)]


def _blocked_by_default(netlink: Netlink) -> Iterator[Selector]:
    """The directions in which packets without a policy are dropped (`ip xfrm policy setdefault`)."""
    inward, _, outward, *_ = netlink.request(_GET_DEFAULT, bytes(4))[0].body
    return (Selector(direction) for direction, action in ((IN, inward), (OUT, outward)) if action == BLOCK)


def _selector(policy: bytes) -> Selector | None:
    target, source, port, port_mask, family, target_bits, source_bits, protocol, *_, direction, action = (
        _POLICY.unpack_from(policy)
    )
    attrs = dict(attributes(policy[_POLICY.size :]))
    # Skip policies for other protocols, those that allow cleartext, and those of an XFRM interface, which apply only
    # within that device.
    if (
        protocol not in (0, socket.IPPROTO_UDP)
        or _INTERFACE_ID in attrs
        or (action != BLOCK and _TEMPLATES not in attrs)
    ):
        return None
    size = 4 if family == socket.AF_INET else 16
    masks = (((1 << bits) - 1 << 8 * size - bits).to_bytes(size) for bits in (source_bits, target_bits))
    return Selector(
        direction,
        2 * size,
        int.from_bytes(source[:size] + target[:size] + port),
        int.from_bytes(b"".join(masks) + port_mask),
    )
