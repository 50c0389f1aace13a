"""Fills in the blanks of a printed fix, as a user who agrees with its comment does."""

import re

_LIKELY = re.compile(r"\b([A-Z][A-Z_]*) (?:may be|can only be) (\S+?)(?:: |;|$)")


def filled(fix: str) -> str:
    """The fix with the values that its comment proposes. Only the host remains of the comment."""
    command, _, comment = fix.partition("  # ")
    values = _LIKELY.findall(comment)
    if not values:
        return fix
    for blank, value in values:
        command = re.sub(rf"\b{blank}\b", value, command)
    host = re.match(r"on [^;]+", comment)
    return f"{command}  # {host[0]}" if host else command
