"""The tc filter that runs an eBPF program of ovs-vswitchd before Linux 6.6, beside the filters of other tools.

A device has room for one qdisc, `ingress` or `clsact`. The filter uses the one that is there. Otherwise it adds
`ingress`, which tools for policing expect, and which they can delete and add again.
"""

from __future__ import annotations

import socket
import struct
from contextlib import closing, suppress
from itertools import count
from typing import NamedTuple

from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute, attributes

_NEW_QDISC = 36
_DELETE_QDISC = 37
_NEW_FILTER = 44
_DELETE_FILTER = 45
_GET_FILTER = 46
_MESSAGE = struct.Struct("=B3xiIII")
"""struct tcmsg: family, device, handle, parent, and the priority with the protocol."""
_NUMBER = struct.Struct("=I")
_QDISC_HANDLE = 0xFFFF0000
_QDISC_PARENT = 0xFFFFFFF1
_QDISCS = {bpf.INGRESS: b"ingress\0", bpf.EGRESS: b"clsact\0"}
_PARENTS = {bpf.INGRESS: 0xFFFFFFF2, bpf.EGRESS: 0xFFFFFFF3}
_HANDLE = 0x6F7673
_ALL_PROTOCOLS = socket.htons(3)
_BPF = b"bpf\0"
_KIND = 1
_OPTIONS = 2
_CHAIN = 11

# The options of a filter of the kind `bpf`.
_DESCRIPTOR = 6
_NAME = 7
_FLAGS = 8
_ID = 11
_DIRECT_ACTION = 1

_IN_OWN_QDISC = b"ovs-vswitchd/own-qdisc\0"
_IN_OTHER_QDISC = b"ovs-vswitchd\0"
"""The filter's name tells a later process whether to remove the qdisc with it."""


class _Filter(NamedTuple):
    priority: int
    shares_priority: bool
    """Whether our filter can have the same priority, which needs the same kind and protocol."""
    program_id: int
    """0 for the filter of another tool."""
    name: bytes


def program_ids(ifindex: int, hook: int) -> list[int]:
    """For each filter of a device, in their order: the id of its eBPF program if it is ours, otherwise 0."""
    with suppress(OSError), closing(Netlink()) as netlink:
        return [each.program_id for each in _filters(netlink, ifindex, hook)]
    return []


def put(program: int, ifindex: int, hook: int, *, may_follow: bool) -> None:
    """Add our filter ahead of all others, or replace its program.

    If a filter of another kind has the first priority, take a later one if `may_follow`, and otherwise raise `OSError`.
    """
    with closing(Netlink()) as netlink:
        filters = _filters(netlink, ifindex, hook)
        taken = {each.priority for each in filters if may_follow and not each.shares_priority}
        priority = next(number for number in count(1) if number not in taken)

        own = next((each for each in filters if each.program_id), None)
        if own is None:
            name = _IN_OWN_QDISC if _add_qdisc(netlink, ifindex, hook) else _IN_OTHER_QDISC
        else:
            name = own.name
            # Among the filters of one priority, the newest runs first.
            if own is not next((each for each in filters if each.priority == priority), None):
                netlink.request(_DELETE_FILTER, _own_filter(ifindex, hook, own.priority))
            elif own.program_id == bpf.id_of(program):
                return

        options = attribute(_DESCRIPTOR, _NUMBER.pack(program)) + attribute(_NAME, name)
        options += attribute(_FLAGS, _NUMBER.pack(_DIRECT_ACTION))
        netlink.request(_NEW_FILTER, _own_filter(ifindex, hook, priority) + attribute(_OPTIONS, options), CREATE)


def remove(ifindex: int) -> None:
    """Remove our filter from a device's ingress, and the qdisc that was added for it, unless others use that."""
    with closing(Netlink()) as netlink:
        filters = _filters(netlink, ifindex, bpf.INGRESS)
        if [each.name for each in filters] == [_IN_OWN_QDISC]:
            netlink.request(_DELETE_QDISC, _qdisc(ifindex, bpf.INGRESS))
            return
        for own in (each for each in filters if each.program_id):
            netlink.request(_DELETE_FILTER, _own_filter(ifindex, bpf.INGRESS, own.priority))


def _filters(netlink: Netlink, ifindex: int, hook: int) -> list[_Filter]:
    """The filters of the chain with which each packet begins."""
    request = _MESSAGE.pack(0, ifindex, 0, _PARENTS[hook], 0) + attribute(_CHAIN, _NUMBER.pack(0))
    found = []
    for reply in netlink.request(_GET_FILTER, request, DUMP):
        _, _, handle, _, priority_and_protocol = _MESSAGE.unpack_from(reply.body)
        # A message without a handle only introduces the filters of one priority.
        if not handle:
            continue
        priority, protocol = divmod(priority_and_protocol, 1 << 16)
        attrs = dict(attributes(reply.body[_MESSAGE.size :]))
        shares_priority = attrs[_KIND] == _BPF and protocol == _ALL_PROTOCOLS
        options = dict(attributes(attrs.get(_OPTIONS, b""))) if shares_priority and handle == _HANDLE else {}
        program_id = _NUMBER.unpack(options[_ID])[0] if _ID in options else 0
        found.append(_Filter(priority, shares_priority, program_id, options.get(_NAME, _IN_OTHER_QDISC)))
    return found


def _add_qdisc(netlink: Netlink, ifindex: int, hook: int) -> bool:
    """Returns False if the device already has one."""
    try:
        netlink.request(_NEW_QDISC, _qdisc(ifindex, hook), CREATE | EXCLUSIVE)
    except FileExistsError:
        return False
    return True


def _qdisc(ifindex: int, hook: int) -> bytes:
    return _MESSAGE.pack(0, ifindex, _QDISC_HANDLE, _QDISC_PARENT, 0) + attribute(_KIND, _QDISCS[hook])


def _own_filter(ifindex: int, hook: int, priority: int) -> bytes:
    return _MESSAGE.pack(0, ifindex, _HANDLE, _PARENTS[hook], priority << 16 | _ALL_PROTOCOLS) + attribute(_KIND, _BPF)
