"""The rules for names in topology files, and suggestions for misspelled ones."""

from __future__ import annotations

import re
from collections.abc import Collection
from difflib import get_close_matches

from pyovn.core.listing import some_of
from pyovn.core.mistake import Mistake

OUTSIDE = "outside"
"""The name of the physical network that routers with an `outside` address connect to by default, of its switch, and of
the lab's external machine on it.
"""
MAX_LISTED = 20
"""The number of names that an error message offers."""

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_./-]*")
_NUMBERS = re.compile(r"[0-9./]+")


def is_name(name: str) -> bool:
    """Whether a word can be a name. One that could be a number or an address cannot."""
    return bool(_NAME.fullmatch(name)) and not _NUMBERS.fullmatch(name)


def why_no_name(word: str) -> str:
    if _NUMBERS.fullmatch(word):
        return "looks like a number or an address"
    return 'must begin with a letter or digit, and have only those, "-", "_", "." and "/"'


def check_name(name: str) -> None:
    if not is_name(name):
        raise Mistake(f'"{name}" cannot be a name here; use letters, digits, "-", "_", "." and "/"')


def unknown(kind: str, name: str, known: Collection[str], plural: str = "") -> Mistake:
    """The error for a name that is not among the known ones."""
    near = get_close_matches(name, known, 1)
    guess = f"; did you mean {near[0]}?" if near else ""
    listed = some_of(list(known), MAX_LISTED)
    return Mistake(f"there is no {kind} {name}; the {plural or kind + 's'} are {listed}{guess}")
