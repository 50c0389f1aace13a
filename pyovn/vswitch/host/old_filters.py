"""Removes the tc filters that Open vSwitch has left on the devices of this switch's ports.

There are two kinds. A policer applies `ingress_policing_rate`, for which pyovn uses meters. With `hw-offload=true`,
each megaflow is a flower filter, which runs before the datapath and never expires. The qdiscs and all other filters
stay, because other software may use them.
"""

from __future__ import annotations

import logging
import socket
from contextlib import closing, suppress
from struct import Struct
from typing import NamedTuple

from pyovn.runtime.io.worker import Worker, in_worker
from pyovn.runtime.linux.netdev import NetdevError, read_link
from pyovn.runtime.linux.netlink import DUMP, Netlink, attribute, attributes

log = logging.getLogger("bridge")

_DELETE_FILTER = 45
_GET_FILTER = 46
_HEADER = Struct("=BxxxiIII")
"""struct tcmsg: family, device, handle, parent, and the priority with the protocol."""
_HOOKS = (0xFFFFFFF2, 0xFFFFFFF3)
"""Ingress, and egress, where an internal port receives its packets."""
_KIND = 1
_OPTIONS = 2
_CHAIN = 11
_COOKIE = 6
_UFID_SIZE = 16
_ACTIONS = {b"matchall\0": 2, b"basic\0": 3, b"flower\0": 3}
"""The option that has the actions, for each kind of filter that Open vSwitch adds."""
_ALL_PROTOCOLS = socket.htons(3)
_POLICERS = {(b"matchall\0", 1 << 16 | _ALL_PROTOCOLS), (b"basic\0", 49 << 16 | _ALL_PROTOCOLS)}
"""The kind, priority and protocol of Open vSwitch's policers."""


class _Filter(NamedTuple):
    chain: bytes
    header: bytes
    """Identifies the filter within its chain, also in a block that the members of a Linux bond share."""
    is_flow: bool


class OldFilters:
    """Removes policers at once, and offloaded flows when the provider no longer wants inherited flows."""

    def __init__(self, worker: Worker) -> None:
        self.with_flows: set[str] = set()
        """The devices that still have offloaded flows."""
        self._worker = worker
        self._is_removing = False

    async def examine(self, name: str) -> None:
        """Remove the policer of a new port's device, and note whether it has offloaded flows."""
        if await in_worker(remove_filters, name, flows_too=False):
            self.with_flows.add(name)

    def remove_flows(self) -> None:
        """Let the worker remove the offloaded flows that `examine` has found."""
        if self.with_flows and not self._is_removing:
            self._is_removing = True
            self._worker.submit(self._remove_flows)

    async def _remove_flows(self) -> None:
        try:
            for name in sorted(self.with_flows):
                await in_worker(remove_filters, name, flows_too=True)
        finally:
            self.with_flows.clear()
            self._is_removing = False


def remove_filters(name: str, *, flows_too: bool) -> bool:
    """Remove Open vSwitch's filters from a device. Returns whether some may be left."""
    try:
        link = read_link(name)
        if link is None:
            return False
        with closing(Netlink()) as kernel:
            found = _filters(kernel, link.ifindex)
            unwanted = [each for each in found if flows_too or not each.is_flow]
            # Begin with chain 0, so that no packet is sent to a chain that is already empty.
            for each in sorted(unwanted):
                with suppress(FileNotFoundError):
                    kernel.request(_DELETE_FILTER, each.header + attribute(_CHAIN, each.chain))
    except (OSError, NetdevError) as error:
        if flows_too:
            log.warning("%s: could not remove Open vSwitch's tc filters (%s); check `tc filter show`", name, error)
        return True
    if unwanted:
        log.info("%s: removed the %s of Open vSwitch", name, "offloaded flows" if flows_too else "policing filter")
    return len(unwanted) < len(found)


def warn_of_offloaded_flows(name: str) -> None:
    """Report a device that is no longer a port, and whose filters the switch therefore leaves alone."""
    with suppress(OSError, NetdevError), closing(Netlink()) as kernel:
        link = read_link(name)
        if link is not None and any(each.is_flow for each in _filters(kernel, link.ifindex)):
            log.warning(
                "%s is no longer a port, but the flows that Open vSwitch has offloaded to it still forward; "
                "check `tc filter show dev %s ingress`, and delete them",
                name,
                name,
            )


def _filters(kernel: Netlink, device: int) -> list[_Filter]:
    """Open vSwitch's filters on a device. It uses one hook, but an ingress qdisc lists its filters for both."""
    for hook in _HOOKS:
        replies = kernel.request(_GET_FILTER, _HEADER.pack(0, device, 0, hook, 0), DUMP)
        if found := [each for reply in replies if (each := _parse(reply.body))]:
            return found
    return []


def _parse(message: bytes) -> _Filter | None:
    """None if the filter is not Open vSwitch's. It marks a flow by storing the UFID as the cookie of an action."""
    header = message[: _HEADER.size]
    attrs = dict(attributes(message[_HEADER.size :]))
    kind = attrs.get(_KIND, b"")
    if kind not in _ACTIONS:
        return None
    options = dict(attributes(attrs.get(_OPTIONS, b"")))
    actions = [dict(attributes(action)) for _, action in attributes(options.get(_ACTIONS[kind], b""))]

    is_flow = kind == b"flower\0" and any(len(action.get(_COOKIE, b"")) == _UFID_SIZE for action in actions)
    only_polices = {action.get(_KIND) for action in actions} == {b"police\0"}
    is_policer = only_polices and (kind, _HEADER.unpack(header)[4]) in _POLICERS
    return _Filter(attrs.get(_CHAIN, bytes(4)), header, is_flow) if is_flow or is_policer else None
