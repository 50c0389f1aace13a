"""Counts the objects of a daemon by their owners.

It runs in a fork of the daemon, because it frees and clears memory.
"""

import gc
import json
import sys
from collections import Counter, deque
from types import FunctionType, GetSetDescriptorType, MemberDescriptorType, ModuleType

from pyovn.core import caches
from tests.growth.sizes import referents

CACHES = "the caches of core/caches.py"
CONTAINERS = (dict, list, set, frozenset, tuple, deque)


def take_census(process, bounded_classes):
    """JSON with the entries and bytes of each owner, the frozen garbage by type, and the number of allocated memory
    blocks.

    An object belongs to the nearest attribute or global variable that leads to it. The caches, and instances of the
    classes named in `bounded_classes`, own all that nothing else leads to.
    """
    garbage = _frozen_garbage()
    census = Census(bounded_classes)
    census.count(process)
    text = json.dumps({"entries": census.entries, "bytes": census.bytes, "garbage": garbage})
    del census
    caches.clear_caches()
    gc.collect()
    blocks = sys.getallocatedblocks()
    return json.dumps(json.loads(text) | {"blocks": blocks})


def _frozen_garbage():
    """The unreachable objects that only `gc.unfreeze` uncovers, and that the daemon would therefore never free."""
    gc.callbacks.clear()
    gc.collect()
    gc.unfreeze()
    gc.set_debug(gc.DEBUG_SAVEALL)
    gc.collect()
    gc.set_debug(0)
    garbage = Counter(type(thing).__qualname__ for thing in gc.garbage)
    gc.garbage.clear()
    gc.collect()
    return garbage


class Census:
    """A breadth-first walk over all objects. A container counts as one entry, and one more for each element."""

    def __init__(self, bounded_classes):
        self.entries = Counter()
        self.bytes = Counter()
        self._bounded_classes = bounded_classes
        self._cache_ids = {id(clear.__self__) for clear in caches._clearers}
        self._seen = set()
        self._bounded = []

    def count(self, process):
        modules = [
            module
            for module in sys.modules.values()
            if isinstance(module, ModuleType) and module is not sys.modules[__name__]
        ]
        self._seen.update(id(vars(module)) for module in modules)
        self._seen.update(map(id, (self, vars(self), sys.modules[__name__], globals())))
        roots = [("the process", process)]
        for module in modules:
            roots += [(f"{module.__name__}.{name}", value) for name, value in vars(module).items()]
        self._walk(deque(roots))
        for owner, thing in self._bounded:
            self._walk(deque((owner, child) for child in referents(thing)), is_bounded=True)

    def _walk(self, pending, *, is_bounded=False):
        while pending:
            owner, thing = pending.popleft()
            if id(thing) in self._seen or isinstance(thing, ModuleType):
                continue
            self._seen.add(id(thing))
            if not is_bounded and (bound := self._bound_of(thing)):
                self._bounded.append((bound, thing))
                continue
            self.entries[owner] += 1 + (len(thing) if isinstance(thing, CONTAINERS) else 0)
            self.bytes[owner] += sys.getsizeof(thing)
            if not is_bounded:
                pending.extend(_named_children(thing))
            pending.extend((owner, child) for child in referents(thing))

    def _bound_of(self, thing):
        if id(thing) in self._cache_ids:
            return CACHES
        name = type(thing).__name__
        return name if name in self._bounded_classes else None


def _named_children(thing):
    """The attributes of an instance and the variables of a closure, each with a name such as `Class.attribute`."""
    if isinstance(thing, FunctionType):
        cells = zip(thing.__code__.co_freevars, thing.__closure__ or ())
        return [(f"{thing.__qualname__}.{name}", cell) for name, cell in cells]
    kind = type(thing)
    if not str(kind.__module__).startswith("pyovn") or isinstance(thing, type):
        return []
    names = [*getattr(thing, "__dict__", ()), *_slots_of(kind)]
    return [(f"{kind.__name__}.{name}", getattr(thing, name, None)) for name in names]


_SLOTS = {}


def _slots_of(kind):
    """The attributes that a class stores without a `__dict__`. mypyc lists those of a compiled class."""
    if kind not in _SLOTS:
        names = [
            name for base in kind.__mro__ for name, each in vars(base).items() if isinstance(each, MemberDescriptorType)
        ]
        compiled = getattr(kind, "__mypyc_attrs__", ())
        names += [name for name in compiled if isinstance(getattr(kind, name, None), GetSetDescriptorType)]
        _SLOTS[kind] = [name for name in names if not name.startswith("__")]
    return _SLOTS[kind]
