"""Puts readable names into sentences whose authors know only the `name` column of a row, such as the checks of
ovn-northd.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

_WORD = re.compile(
    r"`[^`]*`"  # anything in backquotes
    r'|"[^"\s]*"'  # a quoted name in a match
    r"|\b(?:ovn-[ns]bctl|ovs-vsctl|openstack) [^;`]*"  # a command, to the end of its clause
    r'|(?:iface-id |[="]*)[\w.-]*[\w-]'  # a plain word, or a setting's value with its prefix
)
"""A word. A command is one word, and the value of a setting or in a match includes its prefix, so that they keep their
ids.
"""


def words_in(texts: Iterable[str]) -> set[str]:
    """The words that `renamed` would look up."""
    return {word for text in texts for word in _WORD.findall(text)}


def renamed(text: str, names: Mapping[str, str]) -> str:
    """Replace whole words, except in commands, settings and matches."""
    if not names:
        return text
    return _WORD.sub(lambda word: names.get(word[0], word[0]), text)
