"""The management command `memory/census`, which says what a daemon's memory holds.

Resident memory cannot tell a leak from a cache that is filling, or from free space in the heap. A census separates
them, and gives each object to an *owner*: the nearest attribute or global variable that leads to it, such as
`Engine._cells`. It runs in a fork of the daemon, because it frees memory and clears the caches.
"""

from __future__ import annotations

import ctypes
import gc
import os
import re
import sys
from collections import Counter, deque
from collections.abc import Collection, Iterable
from functools import cache
from types import FunctionType, GetSetDescriptorType, MemberDescriptorType, ModuleType

from msgspec import Struct

from pyovn.core import caches
from pyovn.runtime.libc import libc
from pyovn.runtime.process.descriptors import memfd_create

CACHES = "the caches of core/caches.py"
GARBAGE = "frozen cycles of "
"""The beginning of the owner of unreachable objects that the daemon would never free. Their type follows."""
_CONTAINERS = (dict, list, set, frozenset, tuple, deque)


def take_census(process: object, classes: Collection[str]) -> str:
    """The totals, and a table of the owners with the largest first.

    The caches, and the instances of the named `classes`, own all objects that nothing else leads to.
    """
    resident = _resident_bytes()
    in_use = _bytes_in_use()
    table = _table_of_owners(process, classes)
    # The walk has left objects of its own, so only the difference that the clearing makes is of use.
    gc.collect()
    with_caches = _bytes_in_use()
    caches.clear_caches()
    gc.collect()
    without_caches = in_use - (with_caches - _bytes_in_use())
    return (
        f"resident bytes: {resident}\n"
        f"bytes in use: {in_use}\n"
        f"bytes in use without caches: {without_caches}\n"
        f"blocks without caches: {sys.getallocatedblocks()}\n"
        f"\n{table}"
    )


def _table_of_owners(process: object, classes: Collection[str]) -> str:
    census = _Census(classes)
    census.count_frozen_garbage()
    census.count_reachable(process)
    lines = [f"{'bytes':>10} {'entries':>9}  owner\n"]
    for owner, size in census.bytes.most_common():
        lines.append(f"{size:10} {census.entries[owner]:9}  {owner}\n")
    return "".join(lines)


def _resident_bytes() -> int:
    """The resident memory that no file backs."""
    with open("/proc/self/status", encoding="utf-8", errors="replace") as file:
        status = dict(line.partition(":")[::2] for line in file)
    return 1024 * int(status["RssAnon"].split()[0])


def _bytes_in_use() -> int:
    return _small_object_bytes() + _malloc_bytes()


def _small_object_bytes() -> int:
    """The bytes that Python's own allocator has given out. It reports them only on the standard error."""
    with open(memfd_create("statistics"), encoding="ascii") as report:
        os.dup2(report.fileno(), 2)
        sys._debugmallocstats()
        report.seek(0)
        found = re.search(r"# bytes in allocated blocks *= *([\d,]+)", report.read())
    return int(found[1].replace(",", "")) if found else 0


class _MallocInfo(ctypes.Structure):
    """glibc's `struct mallinfo2`, which has ten numbers."""

    _fields_ = (
        ("before", ctypes.c_size_t * 4),
        ("hblkhd", ctypes.c_size_t),
        ("between", ctypes.c_size_t * 2),
        ("uordblks", ctypes.c_size_t),
        ("after", ctypes.c_size_t * 2),
    )


def _malloc_bytes() -> int:
    """The bytes that `malloc` has given out, to Python and to libraries such as OpenSSL; 0 before glibc 2.33."""
    mallinfo = getattr(libc(), "mallinfo2", None)
    if mallinfo is None:
        return 0
    mallinfo.restype = _MallocInfo
    info = mallinfo()
    return int(info.uordblks + info.hblkhd)


class _Census:
    """A breadth-first walk over all objects. A container counts as one entry, and one more for each element."""

    def __init__(self, classes: Collection[str]) -> None:
        self.entries: Counter[str] = Counter()
        self.bytes: Counter[str] = Counter()
        self._classes = classes
        self._cache_ids = set(map(id, caches.all_caches()))
        self._seen: set[int] = set()
        self._last_owners: list[tuple[str, object]] = []
        """The caches and the instances of `classes`. They are walked after all other objects."""

    def count_frozen_garbage(self) -> None:
        """Count and free the unreachable objects that only `gc.unfreeze` uncovers."""
        gc.callbacks.clear()
        gc.collect()
        gc.unfreeze()
        gc.set_debug(gc.DEBUG_SAVEALL)
        gc.collect()
        gc.set_debug(0)
        for thing in gc.garbage:
            owner = GARBAGE + type(thing).__qualname__
            self.entries[owner] += 1
            self.bytes[owner] += sys.getsizeof(thing)
        gc.garbage.clear()
        gc.collect()

    def count_reachable(self, process: object) -> None:
        self._seen.update(map(id, (self, vars(self), globals())))
        roots = [("the process", process)]
        for module in list(sys.modules.values()):
            if isinstance(module, ModuleType) and module.__name__ != __name__:
                self._seen.add(id(vars(module)))
                roots += [(f"{module.__name__}.{name}", value) for name, value in vars(module).items()]
        self._walk(roots)
        for owner, thing in self._last_owners:
            self._walk([(owner, child) for child in referents(thing)], keeps_owner=True)

    def _walk(self, roots: Iterable[tuple[str, object]], *, keeps_owner: bool = False) -> None:
        pending = deque(roots)
        while pending:
            owner, thing = pending.popleft()
            if id(thing) in self._seen or isinstance(thing, ModuleType):
                continue
            self._seen.add(id(thing))
            if not keeps_owner and (name := self._name_as_last_owner(thing)):
                self._last_owners.append((name, thing))
                continue
            self.entries[owner] += 1 + (len(thing) if isinstance(thing, _CONTAINERS) else 0)
            self.bytes[owner] += sys.getsizeof(thing)
            if not keeps_owner:
                pending.extend(_named_children(thing))
            pending.extend((owner, child) for child in referents(thing))

    def _name_as_last_owner(self, thing: object) -> str:
        if id(thing) in self._cache_ids:
            return CACHES
        name = type(thing).__name__
        return name if name in self._classes else ""


def referents(thing: object) -> list[object]:
    """The objects that `thing` refers to, including those that the garbage collector does not look at."""
    if isinstance(thing, dict):
        return [*thing, *thing.values()]
    if isinstance(thing, Struct):
        return [getattr(thing, name) for name in type(thing).__struct_fields__]
    return gc.get_referents(thing)


def _named_children(thing: object) -> list[tuple[str, object]]:
    """The attributes of an instance and the variables of a closure, each with a name such as `Class.attribute`."""
    if isinstance(thing, FunctionType):
        cells = zip(thing.__code__.co_freevars, thing.__closure__ or ())
        return [(f"{thing.__qualname__}.{name}", cell) for name, cell in cells]
    kind: type = type(thing)
    if not str(kind.__module__).startswith("pyovn") or isinstance(thing, type):
        return []
    names = [*getattr(thing, "__dict__", ()), *_slots_of(kind)]
    return [(f"{kind.__name__}.{name}", getattr(thing, name, None)) for name in names]


@cache
def _slots_of(kind: type) -> list[str]:
    """The attributes that a class stores without a `__dict__`. mypyc lists those of a compiled class."""
    names = []
    for base in kind.__mro__:
        names += [name for name, member in vars(base).items() if isinstance(member, MemberDescriptorType)]
    for name in getattr(kind, "__mypyc_attrs__", ()):
        if isinstance(getattr(kind, name, None), GetSetDescriptorType):
            names.append(name)
    return [name for name in names if not name.startswith("__")]
