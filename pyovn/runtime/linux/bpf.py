"""Wrappers of bpf(2): loading and test-running eBPF programs, accessing maps, and attaching programs to network
devices. Attached programs stay when the process ends.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import struct
from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.runtime.libc import libc

type Buffer = ctypes.Array[ctypes.c_char]

_SYSCALL = {"x86_64": 321, "aarch64": 280, "ppc64le": 361, "s390x": 351, "riscv64": 280}.get(platform.machine())
_ATTRIBUTES_SIZE = 144
_MAP_CREATE, _MAP_LOOKUP, _MAP_UPDATE, _MAP_DELETE, _, _PROG_LOAD, _, _, _PROG_ATTACH, _PROG_DETACH, _TEST_RUN = range(
    11
)
_PROG_BY_ID = 13
_MAP_BY_ID = 14
_OBJ_INFO = 15
_PROG_QUERY = 16
_LOOKUP_BATCH = 24
_BTF_LOAD = 18
HASH = 1
ARRAY = 2
PER_CPU_ARRAY = 6
MAX_NAME = 15
_SCHED_CLS = 3
INGRESS, EGRESS = 46, 47
"""The tcx attach types BPF_TCX_INGRESS and BPF_TCX_EGRESS."""
_NOT_PREALLOCATED = 1
_MAPPABLE = 1 << 10
_PORTION = 8192


class BpfError(OSError):
    """The kernel refused a call; for a program, the text ends with the verifier's message."""


def _call(command: int, layout: str, *values: int | bytes | Buffer | None) -> tuple[int, bytes]:
    """Call bpf(2) with `values` packed by the `struct` format `layout`; buffers are passed by address, and None as
    null. Returns the result (a negative errno on failure) and the `bpf_attr` union, which the kernel may have changed.
    """
    if _SYSCALL is None:
        return -errno.ENOSYS, b""
    plain: list[int | bytes] = []
    for value in values:
        if isinstance(value, ctypes.Array):
            plain.append(ctypes.addressof(value))
        else:
            plain.append(0 if value is None else value)
    attributes = ctypes.create_string_buffer(struct.pack("=" + layout, *plain), _ATTRIBUTES_SIZE)
    result: int = libc().syscall(_SYSCALL, command, attributes, _ATTRIBUTES_SIZE)
    return (result if result >= 0 else -ctypes.get_errno()), attributes.raw


def _must(command: int, layout: str, *values: int | bytes | Buffer | None) -> int:
    """Like `_call`, but raises `BpfError` on failure."""
    result, _ = _call(command, layout, *values)
    if result < 0:
        raise _failure(command, result)
    return result


def _failure(command: int, result: int) -> BpfError:
    return BpfError(-result, f"bpf command {command}: {os.strerror(-result)}")


def _buffer(content: bytes) -> Buffer:
    return ctypes.create_string_buffer(content, max(1, len(content)))


def load_program(code: bytes, name: str, btf: bytes = b"", functions: bytes = b"") -> int:
    """Load a program, with the signatures of its `functions` in `btf`; returns its descriptor.

    The verifier's log is slow, so it is requested only after a failure.
    """
    layout = "IIQQIIQII16sIIIIQI"
    given = _SCHED_CLS, len(code) // 8, _buffer(code), _buffer(b"Apache-2.0\0")
    types = _must(_BTF_LOAD, "QQI", _buffer(btf), None, len(btf)) if btf else 0
    rest = 0, 0, name.encode()[:MAX_NAME], 0, 0, types, 8, _buffer(functions), len(functions) // 8
    try:
        result, _ = _call(_PROG_LOAD, layout, *given, 0, 0, None, *rest)
        if result >= 0:
            return result
        if result not in (-errno.EACCES, -errno.EINVAL, -errno.E2BIG, -errno.EFAULT):
            raise _failure(_PROG_LOAD, result)
        log = _buffer(bytes(1 << 24))
        _call(_PROG_LOAD, layout, *given, 1, len(log), log, *rest)
        raise BpfError(-result, log.value.decode(errors="replace")[-3000:])
    finally:
        if btf:
            os.close(types)


@dataclass(frozen=True, slots=True)
class Run:
    """The result of BPF_PROG_TEST_RUN: the program's return value, the frame after the run, and the duration."""

    verdict: int
    frame: bytes
    nanoseconds: int


def test_run(program: int, frame: bytes, repeat: int = 1) -> Run:
    """Run a program on a frame that appears to come from the loopback device."""
    back = _buffer(bytes(len(frame) + 256))
    sizes = len(frame), len(back)
    result, attributes = _call(
        _TEST_RUN, "IIIIQQIIIIQQ", program, 0, *sizes, _buffer(frame), back, repeat, 0, 0, 0, None, None
    )
    if result < 0:
        raise _failure(_TEST_RUN, result)
    _, verdict, _, size, _, _, _, nanoseconds = struct.unpack_from("=IIIIQQII", attributes)
    return Run(verdict, back.raw[:size], nanoseconds)


@dataclass(frozen=True, slots=True)
class Map:
    """A hash or array map in the kernel; keys and values are bytes."""

    descriptor: int
    key_size: int
    value_size: int
    entries: int

    def put(self, key: bytes, value: bytes) -> None:
        """Add or replace an entry; `BpfError` with E2BIG if the map is full."""
        _must(_MAP_UPDATE, "IIQQQ", self.descriptor, 0, _buffer(key), _buffer(value), 0)

    def remove(self, key: bytes) -> bool:
        """Remove an entry; False if it does not exist."""
        result, _ = _call(_MAP_DELETE, "IIQ", self.descriptor, 0, _buffer(key))
        if result not in (0, -errno.ENOENT):
            raise _failure(_MAP_DELETE, result)
        return result == 0

    def get(self, key: bytes) -> bytes | None:
        """The value of an entry, if it exists."""
        value = _buffer(bytes(self.value_size))
        result, _ = _call(_MAP_LOOKUP, "IIQQ", self.descriptor, 0, _buffer(key), value)
        if result not in (0, -errno.ENOENT):
            raise _failure(_MAP_LOOKUP, result)
        return None if result else value.raw

    def _portions(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield all entries in batches, as (concatenated keys, concatenated values).

        The kernel iterates by hash bucket, so an entry that exists throughout is returned exactly once.
        """
        keys = _buffer(bytes(self.key_size * _PORTION))
        values = _buffer(bytes(self.value_size * _PORTION))
        here = None
        result = 0
        while result == 0:
            after = _buffer(bytes(max(4, self.key_size)))
            result, attributes = _call(
                _LOOKUP_BATCH, "QQQQIIQQ", here, after, keys, values, _PORTION, self.descriptor, 0, 0
            )
            if result not in (0, -errno.ENOENT):
                raise _failure(_LOOKUP_BATCH, result)
            (count,) = struct.unpack_from("=I", attributes, 32)
            yield keys.raw[: count * self.key_size], values.raw[: count * self.value_size]
            here = after

    def items(self) -> Iterator[tuple[bytes, bytes]]:
        for keys, values in self._portions():
            for key_at, at in zip(range(0, len(keys), self.key_size), range(0, len(values), self.value_size)):
                yield keys[key_at : key_at + self.key_size], values[at : at + self.value_size]


def create_map(kind: int, key_size: int, value_size: int, entries: int, name: str) -> Map:
    """Create a map. Arrays get all their memory at once, and hash tables with each entry."""
    flags = {ARRAY: _MAPPABLE, HASH: _NOT_PREALLOCATED}.get(kind, 0)
    descriptor = _must(
        _MAP_CREATE, "IIIIIII16s", kind, key_size, value_size, entries, flags, 0, 0, name.encode()[:MAX_NAME]
    )
    return Map(descriptor, key_size, value_size, entries)


def attach(program: int, ifindex: int, hook: int = INGRESS) -> None:
    """Attach a program to a device in this network namespace, before all others (Linux 6.6).

    It stays attached, with its maps, until it is detached or the device is deleted.
    """
    result, _ = _call(_PROG_ATTACH, _ATTACHING, ifindex, program, hook, _BEFORE, 0, 0, 0)
    if result not in (0, -errno.EEXIST):
        raise _failure(_PROG_ATTACH, result)


def replace(program: int, old: int, ifindex: int, hook: int) -> None:
    """Put a program in the place of an attached one. Unlike `attach`, this waits for no RCU grace period."""
    _must(_PROG_ATTACH, _ATTACHING, ifindex, program, hook, _REPLACE, old, 0, 0)


def detach(program: int, ifindex: int, hook: int = INGRESS) -> bool:
    """Detach a program; False if it was not attached."""
    return _call(_PROG_DETACH, _ATTACHING, ifindex, program, hook, 0, 0, 0, 0)[0] == 0


_ATTACHING = "IIIIIIQ"
_REPLACE = 1 << 2
_BEFORE = 1 << 3


def attached(ifindex: int, hook: int = INGRESS) -> tuple[int, ...]:
    """The ids of the programs attached to a device."""
    ids = _buffer(bytes(4 * _MAX_PROGRAMS))
    result, attributes = _call(_PROG_QUERY, "IIIIQIIQQQ", ifindex, hook, 0, 0, ids, _MAX_PROGRAMS, 0, None, None, None)
    return () if result < 0 else struct.unpack_from(f"={struct.unpack_from('=I', attributes, 24)[0]}I", ids.raw)


def open_program(number: int) -> int:
    """A descriptor of the program with this id."""
    return _must(_PROG_BY_ID, "III", number, 0, 0)


def id_of(program: int) -> int:
    """The kernel's id of the program with this descriptor."""
    return int(struct.unpack_from("=4xI", _info(program, bytes(_INFO_SIZE)))[0])


def name_of(program: int) -> str:
    return _info(program, bytes(_INFO_SIZE))[_NAME_AT : _NAME_AT + MAX_NAME].rstrip(b"\0").decode()


def map_ids(program: int) -> tuple[int, ...]:
    """The ids of a program's maps."""
    ids = _buffer(bytes(4 * _MAX_MAPS))
    info = bytearray(_INFO_SIZE)
    struct.pack_into("=IQ", info, _MAP_COUNT_AT, _MAX_MAPS, ctypes.addressof(ids))
    (count,) = struct.unpack_from("=I", _info(program, bytes(info)), _MAP_COUNT_AT)
    return struct.unpack_from(f"={count}I", ids.raw)


def maps_of(program: int) -> dict[str, Map]:
    """The maps of a program by name."""
    found = {}
    for number in map_ids(program):
        descriptor = _must(_MAP_BY_ID, "III", number, 0, 0)
        _, _, key_size, value_size, entries, _, name = struct.unpack_from(
            "=IIIIII16s", _info(descriptor, bytes(_INFO_SIZE))
        )
        found[name.rstrip(b"\0").decode()] = Map(descriptor, key_size, value_size, entries)
    return found


_INFO_SIZE = 240
_MAP_COUNT_AT = 52
_NAME_AT = 64
_MAX_MAPS = 64
_MAX_PROGRAMS = 64


def _info(descriptor: int, asked: bytes) -> bytes:
    """Information about a program or map (struct bpf_prog_info, struct bpf_map_info)."""
    info = _buffer(asked)
    _must(_OBJ_INFO, "IIQ", descriptor, len(info), info)
    return info.raw
