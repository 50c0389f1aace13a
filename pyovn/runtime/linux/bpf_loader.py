"""Loads the programs that `pyovn.ebpf` has compiled, and gives access to their maps."""

from __future__ import annotations

import mmap
import os
import re
import threading
from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.ebpf.language import KEEPS_ORDER, Array, Hash, Map, PerCpu, Struct, sizeof
from pyovn.ebpf.linking import Image
from pyovn.runtime.linux import bpf

_LOCK = threading.Lock()


def fence() -> None:
    """A memory barrier: eBPF programs see this process's earlier writes to shared arrays no later than its following
    writes.

    Python has no barrier, but releasing a lock and acquiring it again acts as one. On Arm, earlier accesses stay before
    the release, later accesses stay after the acquisition, and the release stays before the acquisition. x86 needs
    none, because it keeps the order of writes.
    """
    if KEEPS_ORDER:
        return
    for _ in range(2):
        with _LOCK:
            pass


class SharedArray[Value: Struct]:
    """An eBPF array map, memory-mapped into this process."""

    def __init__(self, kernel: bpf.Map, value: type[Value]) -> None:
        self.value = value
        self.length = kernel.entries
        self.stride = sizeof(value) + 7 & ~7
        self.memory = mmap.mmap(kernel.descriptor, self.length * self.stride)
        self.words = memoryview(self.memory).cast("q")
        """The array as 64-bit words. eBPF programs see a write to one word atomically."""

    def __getitem__(self, index: int) -> Value:
        return self.value.from_buffer(self.memory, index * self.stride)

    def __setitem__(self, index: int, value: Value | bytes) -> None:
        content = bytes(value)
        at = index * self.stride
        self.memory[at : at + len(content)] = content


class SharedHash[Key: Struct, Value: Struct]:
    """An eBPF hash map, with typed keys and values."""

    def __init__(self, kernel: bpf.Map, declared: Hash[Key, Value]) -> None:
        self._kernel = kernel
        self._declared = declared

    def put(self, key: Key, value: Value) -> None:
        """Add or replace an entry; `BpfError` if there is no room."""
        self._kernel.put(bytes(key), bytes(value))

    def get(self, key: Key) -> Value | None:
        """A copy of an entry's value, if it exists."""
        value = self._kernel.get(bytes(key))
        return None if value is None else self._declared.value.from_buffer_copy(value)

    def remove(self, key: Key) -> None:
        """Remove an entry, if it exists."""
        self._kernel.remove(bytes(key))

    def items(self) -> Iterator[tuple[Key, Value]]:
        """Copies of all entries."""
        for key, value in self._kernel.items():
            yield self._declared.key.from_buffer_copy(key), self._declared.value.from_buffer_copy(value)


class Maps:
    """The kernel's eBPF maps for a set of programs: one for each declared map, created on first use."""

    def __init__(
        self, prefix: str, inherited: Mapping[str, bpf.Map] = {}, lengths: Mapping[Map[Any], int] = {}
    ) -> None:
        """A map's name in the kernel is `prefix` plus its declared name.

        A map in `inherited` with that name is reused instead of created, and `close` closes it too. `lengths` overrides
        the declared sizes.
        """
        self._prefix = prefix
        self._lengths = dict(lengths)
        self._open = dict(inherited)

    def _name_of(self, declared: Map[Any]) -> str:
        return (self._prefix + declared.name)[: bpf.MAX_NAME]

    def replace(self, lengths: Mapping[Map[Any], int]) -> None:
        """Use new, empty maps of these lengths from now on.

        Loaded programs and existing `SharedArray`s keep the old ones.
        """
        self._lengths |= lengths
        for declared in lengths:
            if (old := self._open.pop(self._name_of(declared), None)) is not None:
                os.close(old.descriptor)

    def _kernel_map(self, declared: Map[Any]) -> bpf.Map:
        name = self._name_of(declared)
        if name not in self._open:
            if isinstance(declared, Hash):
                kind = bpf.HASH
            elif isinstance(declared, PerCpu):
                kind = bpf.PER_CPU_ARRAY
            else:
                kind = bpf.ARRAY
            key_size = sizeof(declared.key) if isinstance(declared, Hash) else 4
            self._open[name] = bpf.create_map(
                kind, key_size, sizeof(declared.value), self._lengths.get(declared, declared.length), name
            )
        return self._open[name]

    def array[Value: Struct](self, declared: Array[Value]) -> SharedArray[Value]:
        """Map a declared array into this process."""
        return SharedArray(self._kernel_map(declared), declared.value)

    def hash[Key: Struct, Value: Struct](self, declared: Hash[Key, Value]) -> SharedHash[Key, Value]:
        """Open a declared hash table."""
        return SharedHash(self._kernel_map(declared), declared)

    def load(self, image: Image) -> int:
        """Load a tc program that uses these maps; returns its descriptor.

        If the verifier rejects it, the error begins with the source line.
        """
        code = image.relocated(lambda declared: self._kernel_map(declared).descriptor)
        try:
            return bpf.load_program(code, self._prefix + image.name, image.btf, image.functions)
        except bpf.BpfError as error:
            visited = re.findall(r"^(\d+): \(", str(error.strerror), re.MULTILINE)
            if not visited or not image.places:
                raise
            raise bpf.BpfError(error.errno, f"{image.places[int(visited[-1])]}: {error.strerror}") from None

    def close(self) -> None:
        """Close the descriptors. The maps exist as long as a program uses them."""
        while self._open:
            os.close(self._open.popitem()[1].descriptor)
