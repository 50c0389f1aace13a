"""Color and folded lines for a terminal. Output to a pipe has neither."""

from __future__ import annotations

import re
from textwrap import wrap

GREEN, RED, YELLOW, BOLD = "32", "31", "33", "1"
"""Parameters of the escape sequence that selects a color."""
MIN_WIDTH = 40
_OWN = r"pyovn|ov[ns]-[\w-]*ctl|ovsdb-(?:client|tool)"
_OTHERS = r"cat|cp|ethtool|firewall-cmd|grep|incus|ip|ip6?tables|kubectl|mv|nft|openstack|snap|ss|sysctl|systemctl|tar"
_COMMAND = re.compile(rf"`[^`]*`|(?<=: )(?:{_OWN}|{_OTHERS}) .*|\b(?:{_OWN}) [^;]*")
"""A command within a sentence: in backticks, at the end after a colon, or one of OVN's up to the end of its clause."""
_FIXED_SPACE = "\0"


class Style:
    """The abilities of a terminal. The default style changes no text."""

    def __init__(self, width: int = 0, *, has_color: bool = False) -> None:
        self._width = width and max(width, MIN_WIDTH)
        self.has_color = has_color

    def paint(self, line: str, word: str, color: str) -> str:
        """Color the first occurrence of a word."""
        return line.replace(word, f"\x1b[{color}m{word}\x1b[0m", 1) if self.has_color and word else line

    def fold(self, head: str, prose: str, margin: str | None = None) -> list[str]:
        """The lines of a sentence after `head`. Further lines begin with `margin`, or below the sentence's start.

        A command in the sentence stays on one line, so that it can be copied.
        """
        if not self._width or len(head + prose) <= self._width:
            return [head + prose]
        lines = wrap(
            _COMMAND.sub(lambda command: command[0].replace(" ", _FIXED_SPACE), prose),
            self._width,
            initial_indent=head,
            subsequent_indent=" " * len(head) if margin is None else margin,
            break_long_words=False,
            break_on_hyphens=False,
        )
        return [line.replace(_FIXED_SPACE, " ") for line in lines]

    def labelled(self, head: str, prose: str, color: str, margin: str | None = None) -> list[str]:
        """Like `fold`, with `head` in a color."""
        first, *rest = self.fold(head, prose, margin)
        return [self.paint(first, head.strip(), color), *rest]


PLAIN = Style()
