"""The data types for a manual page, which `groff.py`, `html.py` and `reader.py` render. Text in backquotes is code."""

from __future__ import annotations

import re
from typing import NamedTuple


class Heading(NamedTuple):
    """A section heading, or with `level` 2 a subsection heading."""

    text: str
    level: int = 1


class Paragraph(NamedTuple):
    """Text; line breaks have no meaning."""

    text: str


class Entry(NamedTuple):
    """A term and its description. `note` follows the term: a type or a default."""

    name: str
    text: str
    note: str = ""
    depth: int = 0
    """The nesting level: 1 for an entry that is listed under the previous one."""


class Example(NamedTuple):
    """Lines of code or output."""

    text: str


type Part = Heading | Paragraph | Entry | Example


class Page(NamedTuple):
    """A man page, which other pages refer to as `name(section)`, such as `ovn-nb(5)`."""

    name: str
    section: int
    summary: str
    """The one-line description, as `apropos` prints it."""
    parts: tuple[Part, ...]


CODE = re.compile(r"`([^`]*)`")
REFERENCE = re.compile(r"\b(ov[ns][\w.-]*|vtep(?:-ctl)?|pyovn-\w+)\(([1-8])\)")
"""A reference to another page."""
