"""Attaches the eBPF programs of ovs-vswitchd to network devices, with tcx or, before Linux 6.6, as tc filters.

The programs stay attached when the process ends.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.namespaces import other_namespaces, within
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute, attributes

FAMILY = "ov_"
"""The name prefix of ovs-vswitchd's eBPF programs and maps."""
_OURS = FAMILY, "ovs_ports", "ovs_flows"
"""The name prefixes that identify ovs-vswitchd's eBPF programs, including those of pyovn 26.3.0."""

_NEW_QDISC = 36
_NEW_FILTER = 44
_DELETE_FILTER = 45
_GET_FILTER = 46
_MESSAGE = struct.Struct("=B3xiIII")
_NUMBER = struct.Struct("=I")
_CLSACT_HANDLE = 0xFFFF0000
_CLSACT = 0xFFFFFFF1
_PARENTS = {bpf.INGRESS: 0xFFFFFFF2, bpf.EGRESS: 0xFFFFFFF3}
_HANDLE = 0x6F7673
_FIRST_FOR_ALL_PROTOCOLS = 1 << 16 | 0x0300
_KIND = 1
_OPTIONS = 2
_DESCRIPTOR = 6
_FLAGS = 8
_ID = 11
_DIRECT_ACTION = 1


def attach(program: int, ifindex: int, hook: int = bpf.INGRESS) -> None:
    """Attach an eBPF program ahead of other tools' programs, and detach ovs-vswitchd's earlier ones.

    Does nothing if it is already attached.
    """
    with _programs(ifindex, hook) as (former, _):
        if [*map(bpf.id_of, former)] == [bpf.id_of(program)]:
            return
        try:
            bpf.attach(program, ifindex, hook)
        except bpf.BpfError as error:
            if error.errno != errno.EINVAL:
                raise
            _add_filter(program, ifindex, hook)
        for each in former:
            if bpf.id_of(each) != bpf.id_of(program):
                bpf.detach(each, ifindex, hook)


def exchange(program: int, ifindex: int, hook: int = bpf.INGRESS) -> None:
    """Like `attach`, but only if the device has one of ovs-vswitchd's programs."""
    with _programs(ifindex, hook) as (former, _):
        if former:
            attach(program, ifindex, hook)


def detach(ifindex: int, but: int = -1) -> bool:
    """Detach ovs-vswitchd's eBPF programs from a device's ingress, except the program with descriptor `but`; returns
    whether any was detached.
    """
    with _programs(ifindex) as (ours, _):
        doomed = [each for each in ours if but < 0 or bpf.id_of(each) != bpf.id_of(but)]
        has_filter = sum(bpf.detach(each, ifindex) for each in doomed) < len(doomed)
    if has_filter:
        with suppress(OSError), closing(Netlink()) as netlink:
            netlink.request(_DELETE_FILTER, _filter(ifindex, bpf.INGRESS))
    return bool(doomed)


def detach_elsewhere(program: int) -> None:
    """Detach an eBPF program, and earlier programs that share its maps, from devices that were moved to other network
    namespaces. Only tcx attachments survive such a move, so tc filters are not checked.
    """
    maps = set(bpf.map_ids(program))
    for namespace in other_namespaces():
        with suppress(OSError), within(namespace):
            for ifindex, _ in socket.if_nameindex():
                _detach_sharing(ifindex, maps)


def _detach_sharing(ifindex: int, maps: set[int]) -> None:
    if bpf.attached(ifindex, bpf.INGRESS):
        # The device may be deleted meanwhile, which must not end the search.
        with suppress(OSError), _programs(ifindex) as (ours, _):
            for each in (each for each in ours if not maps.isdisjoint(bpf.map_ids(each))):
                bpf.detach(each, ifindex)


def maps_at(ifindex: int) -> dict[str, bpf.Map]:
    """The maps of ovs-vswitchd's eBPF program on a device, by name; empty if no such program is attached."""
    with _programs(ifindex) as (ours, _):
        return bpf.maps_of(ours[0]) if ours else {}


def has_others(ifindex: int) -> bool:
    """Whether other tools have eBPF programs or tc filters at a device's ingress."""
    with _programs(ifindex) as (_, others):
        return bool(others)


@contextmanager
def _programs(ifindex: int, hook: int = bpf.INGRESS) -> Iterator[tuple[list[int], int]]:
    """Yield the descriptors of ovs-vswitchd's eBPF programs on a device, and the number of other tools' programs and
    filters.
    """
    filters = _filters(ifindex, hook)
    ours = []
    every = [*bpf.attached(ifindex, hook), *filters]
    with ExitStack() as opened:
        for number in filter(None, every):
            # Skip a program that has been unloaded since it was listed.
            with suppress(FileNotFoundError, bpf.BpfError):
                opened.callback(os.close, program := bpf.open_program(number))
                if bpf.name_of(program).startswith(_OURS):
                    ours.append(program)
        yield ours, len(every) - len(ours)


def _filters(ifindex: int, hook: int) -> list[int]:
    """For each tc filter of a device: the id of its eBPF program if ovs-vswitchd added the filter, otherwise 0."""
    ids = []
    with suppress(OSError), closing(Netlink()) as netlink:
        for reply in netlink.request(_GET_FILTER, _MESSAGE.pack(0, ifindex, 0, _PARENTS[hook], 0), DUMP):
            options = dict(attributes(dict(attributes(reply.body[_MESSAGE.size :])).get(_OPTIONS, b"")))
            if handle := _MESSAGE.unpack_from(reply.body)[2]:
                ids.append(_NUMBER.unpack(options[_ID])[0] if handle == _HANDLE and _ID in options else 0)
    return ids


def _filter(ifindex: int, hook: int) -> bytes:
    return _MESSAGE.pack(0, ifindex, _HANDLE, _PARENTS[hook], _FIRST_FOR_ALL_PROTOCOLS) + attribute(_KIND, b"bpf\0")


def _add_filter(program: int, ifindex: int, hook: int) -> None:
    with closing(Netlink()) as netlink:
        with suppress(FileExistsError):
            qdisc = _MESSAGE.pack(0, ifindex, _CLSACT_HANDLE, _CLSACT, 0) + attribute(_KIND, b"clsact\0")
            netlink.request(_NEW_QDISC, qdisc, CREATE | EXCLUSIVE)
        options = attribute(_DESCRIPTOR, _NUMBER.pack(program)) + attribute(_FLAGS, _NUMBER.pack(_DIRECT_ACTION))
        netlink.request(_NEW_FILTER, _filter(ifindex, hook) + attribute(_OPTIONS, options), CREATE)
