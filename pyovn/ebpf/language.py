"""The language of eBPF programs. A function that uses neither maps nor helpers gives the same result under CPython.

- Numbers have 64 bits and a sign. `wrap` marks where they may overflow. `//` and `%` are for numbers that are not
  negative.
- A `Struct` is passed by reference, and copied when it is assigned to a field. Calling its class creates a Struct on
  the stack, in the same memory in each iteration.
- Any other object is a constant, with its attributes: maps, modules, enumerations.
- There are assignments, `if`, `for … in range(constant)`, `break`, `continue`, `return`, calls, `min` and `max`.
- A call is inlined, unless the function is `@separate`.
- Where CPython raises IndexError, a `@separate` function returns 0, and a program returns the `on_failure` of
  `compile_program`.
"""

from __future__ import annotations

import ctypes
import inspect
import platform
from collections.abc import Callable
from dataclasses import field, make_dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast, get_args, get_origin

u8 = Annotated[int, ctypes.c_uint8]
u16 = Annotated[int, ctypes.c_uint16]
u32 = Annotated[int, ctypes.c_uint32]
i64 = Annotated[int, ctypes.c_int64]
be16 = Annotated[int, ctypes.c_uint16.__ctype_be__]
be32 = Annotated[int, ctypes.c_uint32.__ctype_be__]


def _c_type(annotation: Any) -> Any:
    """The ctypes type for a field annotation: a number, a Struct, or an array such as `Annotated[list[u8], 6]`."""
    if isinstance(annotation, type):
        return annotation
    plain, detail = get_args(annotation)
    return _c_type(get_args(plain)[0]) * detail if isinstance(detail, int) else detail


if TYPE_CHECKING:
    Struct = ctypes.Structure
else:

    class _Layout(type(ctypes.Structure)):
        def __init__(cls, *arguments):
            super().__init__(*arguments)
            fields = inspect.get_annotations(cls, eval_str=True).items()
            cls._fields_ = [(name, _c_type(kind)) for name, kind in fields if get_origin(kind) is not ClassVar]

    class Struct(ctypes.Structure, metaclass=_Layout):
        """A C structure whose fields are the annotations of the class."""

        def __eq__(self, other):
            return bytes(self) == bytes(other)


class Context(Struct):
    """The argument that the kernel passes to a program."""

    kernel_name: ClassVar[str]
    """The name of the kernel's structure."""


SEPARATE: set[object] = set()
HELPERS: dict[object, int] = {}


def separate[Function: Callable[..., Any]](function: Function) -> Function:
    """Compile the function as a BPF subprogram instead of inlining it, so that the verifier checks it only once.

    It takes up to five numbers or Structs, and returns a number. Such calls nest at most eight deep, and share 512
    bytes of stack. A call is costly on CPUs with mitigations for return prediction, so code that runs for every packet
    should make few.
    """
    SEPARATE.add(function)
    return function


def helper[Function: Callable[..., Any]](number: int) -> Callable[[Function], Function]:
    """Declare the function as the kernel helper with this number (bpf-helpers(7))."""

    def register(function: Function) -> Function:
        HELPERS[function] = number
        return function

    return register


def sizeof(memory: Struct | type[Struct]) -> int:
    """The size in bytes."""
    return ctypes.sizeof(memory)


def offsetof(kind: type[Struct], name: str) -> int:
    """The offset of a field in bytes. eBPF programs cannot call this."""
    return int(getattr(kind, name).offset)


def as_dataclass[Value: Struct](kind: type[Value]) -> type[Value]:
    """A dataclass with the fields of a Struct, which CPython reads faster. eBPF programs cannot call this.

    The fields must be numbers or arrays of Structs. Unlike a Struct, the dataclass does not truncate numbers to the
    size of their fields.
    """
    return make_dataclass(kind.__name__, [(name, Any, _zero(each)) for name, each, *_ in kind._fields_], slots=True)


def _zero(kind: Any) -> Any:
    if issubclass(kind, ctypes.Array):
        element = as_dataclass(cast("Any", kind._type_))
        places = range(cast("int", kind._length_))
        return field(default_factory=lambda: [element() for _ in places])
    return field(default=0)


def wrap(number: int) -> int:
    """Truncate a number to a signed 64-bit integer."""
    return ctypes.c_int64(number).value


def swap16(number: int) -> int:
    """Swap the two low bytes of a number."""
    return (number & 0xFF) << 8 | number >> 8 & 0xFF


def below(number: int, limit: int) -> int:
    """Return `number` after a bounds check that proves to the verifier that it is in `range(limit)`.

    Raises IndexError otherwise.
    """
    if not 0 <= number < limit:
        raise IndexError(number)
    return number


def view[Value: Struct](memory: Struct, kind: type[Value]) -> Value:
    """Reinterpret the memory as another Struct, without copying."""
    return kind.from_buffer(memory)


def clear(memory: Struct) -> None:
    """Fill a Struct with zeros."""
    ctypes.memset(ctypes.byref(memory), 0, ctypes.sizeof(memory))


@helper(5)
def monotonic_ns() -> int:
    """The time of CLOCK_MONOTONIC, in nanoseconds."""
    raise NotImplementedError


@helper(160)
def coarse_ns() -> int:
    """CLOCK_MONOTONIC as of the last timer tick, in nanoseconds. Faster to read than `monotonic_ns`."""
    raise NotImplementedError


@helper(7)
def random32() -> int:
    """A pseudo-random 32-bit number."""
    raise NotImplementedError


@helper(8)
def cpu() -> int:
    """The index of the CPU that runs the program."""
    raise NotImplementedError


KEEPS_ORDER = platform.machine() == "x86_64"
"""Whether the CPU never reorders loads with loads, or stores with stores. Arm orders only loads with an address
dependency.
"""


class Atomic(Struct):
    """A number that several CPUs update. `fetch_add` and a successful `compare_exchange` are full memory barriers.

    Under CPython, the methods are not atomic.
    """

    value: i64

    def add(self, amount: int) -> None:
        self.value += amount

    def fetch_add(self, amount: int) -> int:
        """Add to the number; returns its previous value."""
        self.value += amount
        return self.value - amount

    def acquire(self) -> int:
        """Load the number with acquire semantics: later loads see every store made before the `change` that set this
        value.
        """
        return self.value if KEEPS_ORDER else self.fetch_add(0)

    def release(self) -> None:
        """Change the number from 1 to 0 with release semantics: the CPU that changes it next sees all
        earlier stores.
        """
        if KEEPS_ORDER:
            self.value = 0
        else:
            self.change(1, 0)

    def compare_exchange(self, old: int, new: int) -> int:
        """Store `new` if the number is `old`; returns its previous value."""
        found = self.value
        if found == old:
            self.value = new
        return found

    def change(self, old: int, new: int) -> bool:
        """Like `compare_exchange`, but return whether the new value was stored."""
        return self.compare_exchange(old, new) == old


class Map[Value: Struct]:
    """The declaration of an eBPF map: memory that persists between runs of a program. The loader creates the map."""

    def __init__(self, name: str, value: type[Value], length: int) -> None:
        self.name = name
        self.value = value
        self.length = length


class Array[Value: Struct](Map[Value]):
    """An array map. The user space process that loads the program can access it through mmap."""

    def __getitem__(self, index: int) -> Value:
        raise NotImplementedError


class PerCpu[Value: Struct](Array[Value]):
    """An array with a separate copy for each CPU."""


class Hash[Key: Struct, Value: Struct](Map[Value]):
    """A hash map, filled from user space.

    The kernel reuses a removed value's memory at once, even while an eBPF program reads it.
    """

    def __init__(self, name: str, key: type[Key], value: type[Value], length: int) -> None:
        super().__init__(name, value, length)
        self.key = key

    @helper(1)
    def get(self, key: Key) -> Value | None:
        """The value for `key`, or None."""
        raise NotImplementedError
