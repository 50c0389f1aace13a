"""The errors for a question that cannot be understood, and for a host that cannot be examined."""

from __future__ import annotations


class Unclear(Exception):
    """The question is invalid: a name matches nothing or is ambiguous, or the traffic does not parse.

    The message says how to fix it.
    """


class Ambiguous(Unclear):
    """A name or an address has several meanings."""


class CannotCheck(Exception):
    """Some input of a check is missing; the text says why."""
