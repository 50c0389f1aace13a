"""Fast JSON for command lines: uses the C scanner and encoder of the standard library without importing `json`, whose
regular expressions would take a third of a short command's time.

They are private to CPython; if one is missing or different, the public module is used.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

COMPACT = (":", ",")
SPACED = (": ", ", ")


class _ScannerSettings:
    """The scanner's settings for numbers and objects, as in `json.loads`."""

    strict = True
    array_hook = None
    object_hook = None
    object_pairs_hook = None
    parse_float = float
    parse_int = int
    parse_constant = float


def _scanner() -> Callable[[str, int], tuple[Any, int]]:
    try:
        from _json import make_scanner

        scan: Callable[[str, int], tuple[Any, int]] = make_scanner(_ScannerSettings)  # type: ignore[arg-type]
        scan("[0]", 0)
    except ImportError, AttributeError, TypeError:
        from json import JSONDecoder

        return JSONDecoder().raw_decode
    return scan


def _encoder(separators: tuple[str, str], sort_keys: bool) -> Callable[[Any, int], Any]:
    try:
        from _json import encode_basestring, make_encoder

        encode: Callable[[Any, int], Any] = make_encoder(
            None, _refuse, encode_basestring, None, *separators, sort_keys, False, True
        )
        encode([0], 0)
    except ImportError, TypeError:
        from json import JSONEncoder

        encoder = JSONEncoder(ensure_ascii=False, sort_keys=sort_keys, separators=(separators[1], separators[0]))
        return lambda value, _: encoder.encode(value)
    return encode


def _refuse(value: object) -> object:
    raise TypeError(f"{type(value).__name__} is not a JSON value")


_scan = _scanner()
_compact = _encoder(COMPACT, False)


def text_of(value: Any, *, spaced: bool = False, sort_keys: bool = False) -> str:
    """A value as JSON in one line; characters beyond ASCII are not escaped."""
    encode = _compact
    if spaced or sort_keys:
        separators = SPACED if spaced else COMPACT
        encode = _encoder(separators, sort_keys)
    return "".join(encode(value, 0))


def value_at(text: str, start: int = 0) -> tuple[Any, int]:
    """Parse the JSON value that begins exactly at `start`.

    Returns the value and its end offset; `ValueError` if it is missing or incomplete.
    """
    try:
        return _scan(text, start)
    except StopIteration as end:
        raise ValueError(f"no JSON value at {end.value}") from None
    except SystemError:
        # The C scanner raises SystemError instead of JSONDecodeError when the `json` module has not been imported.
        raise ValueError(f"invalid JSON in the value that begins at {start}") from None
    except RecursionError:
        raise ValueError("JSON nested too deep") from None


def value_of(text: str) -> Any:
    """Parse a text that consists of one JSON value and optional white space; `ValueError` for any other text."""
    stripped = text.strip(" \t\n\r")
    value, end = value_at(stripped)
    if end != len(stripped):
        raise ValueError(f"unexpected text after the JSON value, at offset {end}")
    return value
