"""Attaches the eBPF programs of ovs-vswitchd to network devices, with tcx or, before Linux 6.6, as tc filters.

The programs stay attached when the process ends. A device has at most one of them at each hook.
"""

from __future__ import annotations

import errno
import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from pyovn.runtime.linux import bpf, tc_filters
from pyovn.runtime.linux.namespaces import other_namespaces, within

FAMILY = "ov_"
"""The name prefix of the eBPF datapath's programs and maps."""
GUARD = "ovg_"
"""The same for the kernel module's guard."""
_DATAPATH = FAMILY, "ovs_ports", "ovs_flows"
"""The name prefixes that identify the eBPF datapath's programs, including those of pyovn 26.3.0."""
_OURS = GUARD, *_DATAPATH


def attach(program: int, ifindex: int, hook: int = bpf.INGRESS) -> None:
    """Attach an eBPF program ahead of other tools' programs, and detach ovs-vswitchd's earlier ones.

    Does nothing if it is already attached.
    """
    with _programs(ifindex, hook) as (former, _):
        if [*map(bpf.id_of, former)] != [bpf.id_of(program)]:
            _replace(former, program, ifindex, hook, may_follow=False)


def attach_early(program: int, ifindex: int) -> bool:
    """Like `attach`, but also overtake the programs that were attached ahead of this one since.

    Returns whether the program runs first. Before Linux 6.6, it follows a tc filter of another kind at priority 1.
    """
    if is_first(program, ifindex):
        return True
    bpf.detach(program, ifindex)
    with _programs(ifindex) as (former, _):
        _replace(former, program, ifindex, bpf.INGRESS, may_follow=True)
    return is_first(program, ifindex)


def _replace(former: list[int], program: int, ifindex: int, hook: int, *, may_follow: bool) -> None:
    if len(former) == 1 and bpf.id_of(former[0]) in bpf.attached(ifindex, hook)[:1]:
        bpf.replace(program, former[0], ifindex, hook)
        return
    try:
        bpf.attach(program, ifindex, hook)
    except bpf.BpfError as error:
        if error.errno != errno.EINVAL:
            raise
        tc_filters.put(program, ifindex, hook, may_follow=may_follow)
    for each in former:
        if bpf.id_of(each) != bpf.id_of(program):
            bpf.detach(each, ifindex, hook)


def is_first(program: int, ifindex: int, hook: int = bpf.INGRESS) -> bool:
    """Whether an eBPF program is attached, and no other program or filter runs before it."""
    in_order = bpf.attached(ifindex, hook) or tc_filters.program_ids(ifindex, hook)
    return bpf.id_of(program) in in_order[:1]


def exchange(program: int, ifindex: int, hook: int = bpf.INGRESS) -> None:
    """Like `attach`, but only if the device has one of ovs-vswitchd's programs."""
    with _programs(ifindex, hook) as (former, _):
        if former:
            attach(program, ifindex, hook)


def detach(ifindex: int, but: int = -1, *, names: str | tuple[str, ...] = _DATAPATH) -> bool:
    """Detach the eBPF programs with these name prefixes from a device's ingress, except the program with descriptor
    `but`; returns whether any was detached.
    """
    with _programs(ifindex) as (ours, _):
        named = [each for each in ours if bpf.name_of(each).startswith(names)]
        doomed = [each for each in named if but < 0 or bpf.id_of(each) != bpf.id_of(but)]
        has_filter = sum(bpf.detach(each, ifindex) for each in doomed) < len(doomed)
    if has_filter:
        with suppress(OSError):
            tc_filters.remove(ifindex)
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
    filters = tc_filters.program_ids(ifindex, hook)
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
