"""Settings: the keys of map columns such as `options` and `other_config`, each declared once with its kind, default and
meaning.

A setting is a string equal to its key, so it can index the column's map. Calling it with the map returns the parsed
value:

    class SwitchConfig(Settings, of="Logical_Switch.other_config"):
        mcast_snoop = Flag("mcast_snoop")
        \"\"\"Learn which ports want which multicast group.\"\"\"

    SwitchConfig.mcast_snoop(switch.other_config)        # True or False

`Setting.fault` says what is wrong with an invalid value, and `Setting.effect` what it counts as.
"""

from __future__ import annotations

from pyovn.core.number import MAX_DIGITS

# Commands that write a setting import this module, and `typing` or `re` would add half to their run time.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from types import ModuleType
    from typing import ClassVar, Generic, TypeVar

    T = TypeVar("T")
else:
    T = None

    class Generic:
        def __class_getitem__(cls, item):
            return cls


COMPILER = "ovn-northd"
AGENT = "ovn-controller"
ZONES = "ovn-ic"
SWITCH = "ovs-vswitchd"
CLIENT = "ovn-nbctl"
IPSEC = "ovs-monitor-ipsec"
"""The program names that a setting's `readers` can list."""


class Setting(str, Generic[T]):
    """A setting; `default` is the value if it is not set."""

    default: T
    readers: tuple[str, ...]
    only_here: bool
    """Whether the setting is a pyovn extension that upstream lacks."""

    def __new__(
        cls, key: str, default: T, *, readers: tuple[str, ...] = (COMPILER,), only_here: bool = False
    ) -> Setting[T]:
        made = super().__new__(cls, key)
        made.default = default
        made.readers = readers
        made.only_here = only_here
        return made

    @property
    def kind(self) -> str:
        """A description of the allowed values, for the manual."""
        raise NotImplementedError

    def fault(self, text: str) -> str:
        """Describe what is wrong with the value `text`, or return "" if it is valid."""
        raise NotImplementedError

    def effect(self, text: str) -> str:
        """What the invalid value `text` counts as."""
        return "not set"

    @property
    def examples(self) -> tuple[str, ...]:
        """Values to offer in shell completion."""
        return ()


class Flag(Setting[bool]):
    """`true` or `false`, in upper or lower case."""

    def __new__(cls, key: str, default: bool = False, **rest: object) -> Flag:
        return super().__new__(cls, key, default, **rest)  # type: ignore[arg-type, return-value]

    def __call__(self, given: Mapping[str, str]) -> bool:
        """Read the flag from the column's map, or return the default."""
        text = given.get(self)
        if text is None:
            return self.default
        return text.lower() != "false" if self.default else text.lower() == "true"

    @property
    def kind(self) -> str:
        return "true or false"

    def fault(self, text: str) -> str:
        return "" if text.lower() in ("true", "false") else "is neither true nor false"

    @property
    def examples(self) -> tuple[str, ...]:
        return ("false", "true") if self.default else ("true", "false")


class Number(Setting[int]):
    """A whole number from `low` to `high`."""

    low: int
    high: int

    def __new__(cls, key: str, low: int, high: int, default: int = 0, **rest: object) -> Number:
        """Declare a key; values out of range count as not set."""
        made = super().__new__(cls, key, default, **rest)  # type: ignore[arg-type]
        assert isinstance(made, Number)
        made.low = low
        made.high = high
        return made

    def __call__(self, given: Mapping[str, str]) -> int:
        """Read the number from the column's map. Returns the default if it is missing, malformed or out of range."""
        number = whole(given.get(self, ""))
        return number if number is not None and self.low <= number <= self.high else self.default

    @property
    def kind(self) -> str:
        return f"a number from {self.low} to {self.high}"

    def fault(self, text: str) -> str:
        number = whole(text)
        if number is None:
            return "is not a whole number"
        return "" if self.low <= number <= self.high else f"is not from {self.low} to {self.high}"


class ClampedNumber(Number):
    """A number that counts as `low` or `high` if it is beyond that."""

    def __call__(self, given: Mapping[str, str]) -> int:
        number = self._clamped(given.get(self, ""))
        return self.default if number is None else number

    def effect(self, text: str) -> str:
        number = self._clamped(text)
        return super().effect(text) if number is None else str(number)

    def _clamped(self, text: str) -> int | None:
        number = whole(text)
        return None if number is None or number < 0 else max(self.low, min(number, self.high))


class Text(Setting[str]):
    """A text setting. `check` returns the error in a value, or ""."""

    check: Callable[[str], str] | None
    form: str

    def __new__(
        cls,
        key: str,
        form: str = "text",
        *,
        default: str = "",
        check: Callable[[str], str] | None = None,
        **rest: object,
    ) -> Text:
        """Declare a key; `form` describes its values."""
        made = super().__new__(cls, key, default, **rest)  # type: ignore[arg-type]
        assert isinstance(made, Text)
        made.form = form
        made.check = check
        return made

    def __call__(self, given: Mapping[str, str]) -> str:
        """Read the text from the column's map, or return the default."""
        return given.get(self, self.default)

    @property
    def kind(self) -> str:
        return self.form

    def fault(self, text: str) -> str:
        return "" if self.check is None else self.check(text)


class Choice(Setting[str]):
    """A setting whose value is one of several keywords or, with `many`, a comma-separated list of them."""

    words: tuple[str, ...]
    many: bool

    def __new__(cls, key: str, *words: str, default: str = "", many: bool = False, **rest: object) -> Choice:
        made = super().__new__(cls, key, default, **rest)  # type: ignore[arg-type]
        assert isinstance(made, Choice)
        made.words = words
        made.many = many
        return made

    def __call__(self, given: Mapping[str, str]) -> str:
        """Read the chosen keywords from the column's map, or return the default. The text is not validated."""
        return given.get(self, self.default)

    @property
    def kind(self) -> str:
        return f"{'any' if self.many else 'one'} of {', '.join(self.words)}"

    def fault(self, text: str) -> str:
        given_words = text.split(",") if self.many else [text]
        unknown = [word for word in given_words if word.strip().lower() not in {known.lower() for known in self.words}]
        return f"is not {self.kind}" if unknown else ""

    @property
    def examples(self) -> tuple[str, ...]:
        return self.words


def whole(text: str) -> int | None:
    """A decimal number with an optional sign; None for other text."""
    text = text.strip()
    digits = text[1:] if text.startswith(("+", "-")) else text
    return int(text) if digits.isascii() and digits.isdigit() and len(text) <= MAX_DIGITS else None


class Settings:
    """The settings of one map column, as attributes."""

    column: ClassVar[str]
    every: ClassVar[dict[str, Setting[object]]]
    """The settings by key."""

    def __init_subclass__(cls, of: str) -> None:
        """`of` is the column, as `Table.column`."""
        cls.column = of
        cls.every = {setting: setting for name in dir(cls) if isinstance(setting := getattr(cls, name), Setting)}


def settings_of(module: ModuleType) -> dict[str, type[Settings]]:
    """The settings that a module declares, by column."""
    found = (
        item
        for item in vars(module).values()
        if isinstance(item, type) and issubclass(item, Settings) and item is not Settings
    )
    return {settings.column: settings for settings in found}


def setting_docs(settings: type[Settings]) -> dict[str, str]:
    """The description of each setting by key: the string literal after it in the source."""
    # Imported here, so that programs that do not need the docstrings start faster.
    from pyovn.ovsdb.manual import attribute_docs

    found = [
        (declared, attribute_docs(declared)) for declared in settings.__mro__ if declared not in (Settings, object)
    ]
    return {getattr(declared, name): sentence for declared, docs in found for name, sentence in docs.items()}


def fault(settings: type[Settings], key: str, value: str) -> str:
    """Describe what is wrong with a key and value in the column of `settings`. Returns "" if the pair is valid, or if
    the key is unknown and does not look like a misspelling.
    """
    name = settings.column.partition(".")[2]
    setting = settings.every.get(key)
    if setting is None:
        meant = nearest(settings, key) if key else None
        return f"{name}:{key} has no effect; did you mean {meant}?" if meant else ""
    wrong = setting.fault(value) if value else ""
    return f'{name}:{key} "{value}" {wrong}, and counts as {setting.effect(value)}' if wrong else ""


def nearest(settings: type[Settings], key: str) -> Setting[object] | None:
    """The setting that a misspelled key probably means: one letter is wrong, missing, added, or swapped with its
    neighbor.
    """
    return next((setting for known, setting in settings.every.items() if known != key and _is_slip(known, key)), None)


def _is_slip(known: str, typed: str) -> bool:
    """Whether two words differ by one typing error. `-` and `_` count as equal."""
    known = known.replace("-", "_").lower()
    typed = typed.replace("-", "_").lower()
    if known == typed:
        return True
    if abs(len(known) - len(typed)) > 1:
        return False
    start = next((at for at, (one, other) in enumerate(zip(known, typed)) if one != other), min(len(known), len(typed)))
    rest = known[start:]
    other = typed[start:]
    return (
        rest[1:] == other[1:]
        or rest[1:] == other
        or rest == other[1:]
        or (rest[:2] == other[1::-1] and rest[2:] == other[2:])
    )
