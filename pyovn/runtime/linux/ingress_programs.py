"""eBPF programs at the ingress of devices: by tcx, or before Linux 6.6 as filters of tc. They stay when the process ends."""

from __future__ import annotations

import errno
import os
import struct
from contextlib import closing, suppress

from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute, attributes

_NEW_QDISC, _NEW_FILTER, _DELETE_FILTER, _GET_FILTER = 36, 44, 45, 46
_MESSAGE, _NUMBER = struct.Struct("=B3xiIII"), struct.Struct("=I")
_CLSACT_HANDLE, _CLSACT, _INGRESS = 0xFFFF0000, 0xFFFFFFF1, 0xFFFFFFF2
_HANDLE, _FIRST_FOR_ALL_PROTOCOLS = 0x6F7673, 1 << 16 | 0x0300
_KIND, _OPTIONS, _DESCRIPTOR, _FLAGS, _ID, _DIRECT_ACTION = 1, 2, 6, 8, 11, 1


def attach(program: int, ifindex: int, family: str) -> None:
    """Attach a program before those of other tools, in the place of those whose names begin with `family`."""
    former = _by_tcx(ifindex, family)
    try:
        bpf.attach(program, ifindex, is_first=True)
    except bpf.BpfError as error:
        if error.errno != errno.EINVAL:
            raise
        _add_filter(program, ifindex)
    for each in former:
        # The kernel does not attach a program twice, so this may be the new one.
        if bpf.id_of(each) != bpf.id_of(program):
            bpf.detach(each, ifindex)
        os.close(each)


def detach(ifindex: int, family: str) -> None:
    """Detach such programs, if the device exists."""
    for each in _by_tcx(ifindex, family):
        bpf.detach(each, ifindex)
        os.close(each)
    with suppress(OSError), closing(Netlink()) as netlink:
        netlink.request(_DELETE_FILTER, _filter(ifindex))


def maps_at(ifindex: int, family: str) -> dict[str, bpf.Map]:
    """The maps of such a program, by name; none if there is none."""
    programs = _by_tcx(ifindex, family)
    with suppress(OSError), closing(Netlink()) as netlink:
        for reply in netlink.request(_GET_FILTER, _MESSAGE.pack(0, ifindex, 0, _INGRESS, 0), DUMP):
            options = dict(attributes(dict(attributes(reply.body[_MESSAGE.size :])).get(_OPTIONS, b"")))
            if _MESSAGE.unpack_from(reply.body)[2] == _HANDLE and _ID in options:
                programs.append(bpf.open_program(*_NUMBER.unpack(options[_ID])))
    found = bpf.maps_of(programs[0]) if programs else {}
    for each in programs:
        os.close(each)
    return found


def _by_tcx(ifindex: int, family: str) -> list[int]:
    ours = []
    for program in bpf.attached(ifindex):
        if bpf.name_of(program).startswith(family):
            ours.append(program)
        else:
            os.close(program)
    return ours


def _filter(ifindex: int) -> bytes:
    return _MESSAGE.pack(0, ifindex, _HANDLE, _INGRESS, _FIRST_FOR_ALL_PROTOCOLS) + attribute(_KIND, b"bpf\0")


def _add_filter(program: int, ifindex: int) -> None:
    with closing(Netlink()) as netlink:
        with suppress(FileExistsError):
            qdisc = _MESSAGE.pack(0, ifindex, _CLSACT_HANDLE, _CLSACT, 0) + attribute(_KIND, b"clsact\0")
            netlink.request(_NEW_QDISC, qdisc, CREATE | EXCLUSIVE)
        options = attribute(_DESCRIPTOR, _NUMBER.pack(program)) + attribute(_FLAGS, _NUMBER.pack(_DIRECT_ACTION))
        netlink.request(_NEW_FILTER, _filter(ifindex) + attribute(_OPTIONS, options), CREATE)
