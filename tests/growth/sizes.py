"""Measures the memory that objects keep alive."""

import sys
from types import FunctionType, ModuleType

from pyovn.runtime.process.census import referents


def deep_size(roots):
    """The bytes of the objects that the roots lead to, without classes, modules and their globals."""
    seen = {id(vars(module)) for module in list(sys.modules.values()) if isinstance(module, ModuleType)}
    pending = list(roots)
    size = 0
    while pending:
        thing = pending.pop()
        if id(thing) in seen or isinstance(thing, type | ModuleType):
            continue
        seen.add(id(thing))
        size += sys.getsizeof(thing)
        pending += (thing.__closure__ or ()) if isinstance(thing, FunctionType) else referents(thing)
    return size
