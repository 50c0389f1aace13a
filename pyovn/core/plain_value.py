"""Replacements for msgspec's `Struct` and for `enum` that are quick to import and to declare.

`value.py` exports them in a lean process.
"""

from __future__ import annotations

from _operator import attrgetter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any


FEW = 20
_set = object.__setattr__


class ValueKind(type):
    """The metaclass of value classes: the annotated names are the fields, in the order of the constructor's
    parameters.
    """

    __struct_fields__: tuple[str, ...]
    __struct_defaults__: dict[str, Any]
    __made__: int
    """The number of instances created, counted until the class gets its own constructor."""

    def __new__(kind, name: str, bases: tuple[type, ...], space: dict[str, Any], **options: bool) -> ValueKind:
        """Declare a class; the options are those of msgspec's `Struct`."""
        names = tuple(space.get("__annotations__", ())) if bases else ()
        inherited = getattr(bases[0], "__struct_fields__", ()) if bases else ()
        defaults = {field: space.pop(field) for field in names if field in space}
        space["__struct_defaults__"] = vars(bases[0])["__struct_defaults__"] | defaults if inherited else defaults
        space["__slots__"] = names
        if bases:
            # Do not inherit `__init__`: the base class may later get a generated one, which fits only itself.
            space["__init__"] = Value.__init__
        space["__match_args__"] = space["__struct_fields__"] = inherited + names
        if bases and not options.get("frozen", bases[0] is not Value):
            raise TypeError(f"the value class {name} must be declared with frozen=True")
        if not options.get("eq", True):
            space["__eq__"] = object.__eq__
            space["__hash__"] = object.__hash__
        space["__contents__"] = staticmethod(attrgetter(*inherited, *names) if inherited or names else lambda value: ())
        space["__made__"] = 0
        return super().__new__(kind, name, bases, space)

    def __init__(cls, name: str, bases: tuple[type, ...], space: dict[str, Any], **options: bool) -> None:
        super().__init__(name, bases, space)


class Value(metaclass=ValueKind):
    """The base of value classes."""

    __struct_fields__: tuple[str, ...]
    __contents__: Any

    def __init__(self, *values: Any, **named: Any) -> None:
        """Set the fields.

        After `FEW` instances, a class gets a generated constructor, which is faster but takes time to compile.
        """
        cls = type(self)
        cls.__made__ += 1
        if cls.__made__ > FEW:
            cls.__init__ = constructor(cls)  # type: ignore[method-assign]
            cls.__init__(self, *values, **named)
            return
        names = cls.__struct_fields__
        if len(values) > len(names) or not named.keys() <= set(names[len(values) :]):
            raise TypeError(f"unexpected arguments for {cls.__name__}; its fields are {', '.join(names)}")
        defaults = cls.__struct_defaults__
        for name, value in zip(names, values):
            _set(self, name, value)
        for name in names[len(values) :]:
            if name not in named and name not in defaults:
                raise TypeError(f"{cls.__name__} needs a value for {name}")
            _set(self, name, named[name] if name in named else defaults[name])

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(f"immutable type: {type(self).__name__!r}")

    def __delattr__(self, name: str) -> None:
        raise AttributeError(f"immutable type: {type(self).__name__!r}")

    def __reduce__(self) -> tuple[type, tuple[Any, ...]]:
        """Let `copy` and `pickle` call the constructor, because they cannot set the fields."""
        return type(self), tuple(getattr(self, field) for field in self.__struct_fields__)

    def __eq__(self, other: object) -> bool:
        if type(self) is not type(other):
            return NotImplemented
        return bool(contents(self) == contents(other))

    def __hash__(self) -> int:
        return hash((type(self), contents(self)))

    def __repr__(self) -> str:
        fields = (f"{field}={getattr(self, field)!r}" for field in self.__struct_fields__)
        return f"{type(self).__name__}({', '.join(fields)})"


def constructor(cls: type[Value]) -> Any:
    """Generate the `__init__` for a class's fields."""
    defaults = cls.__struct_defaults__
    parameters = "".join(
        f", {field}=defaults[{field!r}]" if field in defaults else f", {field}" for field in cls.__struct_fields__
    )
    # Plain assignments are the fastest way to fill slots. So the instance belongs to a writable subclass meanwhile.
    space = {"__slots__": (), "__setattr__": _set, "__delattr__": object.__delattr__}
    writable = type.__new__(ValueKind, cls.__name__, (cls,), space)
    names = {"defaults": defaults, "_set": _set, "_frozen": cls, "_writable": writable}
    assignments = "".join(f"self.{field} = {field}; " for field in cls.__struct_fields__)
    body = f"_set(self, '__class__', _writable); {assignments}self.__class__ = _frozen"
    made: dict[str, Any] = {}
    exec(f"def __init__(self{parameters}): {body}", names, made)
    return made["__init__"]


def contents(value: Value) -> Any:
    """The fields' values; for a class with a single field, just that value."""
    return value.__contents__(value)


def replace(value: Any, /, **changes: Any) -> Any:
    """A copy with some fields changed."""
    return type(value)(**{field: getattr(value, field) for field in value.__struct_fields__} | changes)


class EnumKind(type):
    """The metaclass of enumerations."""

    __members__: dict[str, Any]
    by_value: dict[Any, Any]

    def __new__(kind, name: str, bases: tuple[type, ...], space: dict[str, Any]) -> EnumKind:
        """Declare an enumeration: each public int, str or tuple attribute in the class body becomes a member."""
        enumeration = super().__new__(kind, name, bases, space)
        enumeration.__members__ = {}
        enumeration.by_value = {}
        members = enumeration.__members__
        by_value = enumeration.by_value
        for member_name, value in space.items():
            if member_name[0] != "_" and type(value) in (int, str, tuple):
                members[member_name] = by_value[value] = by_value.get(value) or enumeration.member(member_name, value)
        # Setting a class attribute invalidates Python's attribute cache for the class, so the members are set last.
        for member_name, member in members.items():
            setattr(enumeration, member_name, member)
        return enumeration

    def member(cls, name: str | None, value: Any) -> Any:
        """Create a member. `name` is None for a combination of flags."""
        made: Any = int.__new__(cls, value) if issubclass(cls, int) else object.__new__(cls)
        made.name = name
        made.value = value
        return made

    def __call__(cls, value: Any) -> Any:
        """The member with this value; ValueError if there is none."""
        member = cls.by_value.get(value)
        if member is None and issubclass(cls, IntFlag):
            return cls.member(None, value)
        if member is None:
            raise ValueError(f"{value!r} is not a valid {cls.__name__}")
        return member

    def __getitem__(cls, name: str) -> Any:
        return cls.__members__[name]

    def __iter__(cls) -> Iterator[Any]:
        return iter(cls.by_value.values())

    def __len__(cls) -> int:
        return len(cls.by_value)

    def __bool__(cls) -> bool:
        return True


class Enum(metaclass=EnumKind):
    """An enumeration."""

    name: str
    value: Any

    def __repr__(self) -> str:
        return f"<{type(self).__name__}.{self.name}: {self.value!r}>"

    def __str__(self) -> str:
        return f"{type(self).__name__}.{self.name}"

    def __reduce_ex__(self, protocol: object) -> tuple[type, tuple[Any]]:
        """Make a copy of a member the member itself."""
        return type(self), (self.value,)


class IntEnum(int, Enum):
    """An enumeration of numbers. A member prints as its number."""

    __repr__ = Enum.__repr__
    __str__ = int.__repr__
    __reduce_ex__ = Enum.__reduce_ex__


class IntFlag(IntEnum):
    """An enumeration of bits. A combination of bits belongs to the class too."""

    def __or__(self, other: int) -> Any:
        return type(self)(self.value | int(other))

    def __and__(self, other: int) -> Any:
        return type(self)(self.value & int(other))

    def __xor__(self, other: int) -> Any:
        return type(self)(self.value ^ int(other))

    __ror__ = __or__
    __rand__ = __and__
    __rxor__ = __xor__

    def __invert__(self) -> Any:
        """The other bits, up to the highest one that has a name."""
        width = max(type(self).by_value).bit_length()
        return self ^ ((1 << width) - 1)

    def __contains__(self, other: IntFlag) -> bool:
        return bool(self.value & other.value == other.value)

    def __iter__(self) -> Iterator[Any]:
        return (member for member in type(self) if member.value & self.value)

    def __repr__(self) -> str:
        names = [member.name for member in self]
        if not names:
            return f"<{type(self).__name__}: {self.value}>"
        if unnamed := self.value & ~sum(type(self).by_value):
            names.append(str(unnamed))
        return f"<{type(self).__name__}.{'|'.join(names)}: {self.value}>"
