"""Colors the text of flows for a terminal."""

from __future__ import annotations

import re

from pyovn.openflow.text.match_text import PROTOCOLS

_USUAL = {"ac": "1;31", "dr": "34", "le": "31", "pm": "36", "pr": "35", "sp": "33", "vl": "32"}
"""The default colors of actions, drop, learn, parameters, parentheses, special words and values, keyed as in
OVS_COLORS.
"""
_SPECIAL = ("table", "priority", "output", "load", "move", "set_field", "resubmit", "group", "->", "exit")
_VALUES = (
    *PROTOCOLS, "commit", "force", "hash", "random", "persistent", "pause", "ct_clear", "clear_actions", "pop_queue",
    "pop_vlan", "strip_vlan", "dec_mpls_ttl", "debug_recirc", "debug_slow",
)  # fmt: skip
_KINDS = {
    "actions": "ac",
    "drop": "dr",
    "learn": "le",
    "dec_ttl": "pr",
    "nat": "pr",
    "CONTROLLER": "",
    **dict.fromkeys(_SPECIAL, "sp"),
    **dict.fromkeys(_VALUES, "vl"),
}
_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|(->)|(?:(?<=[ ,(])|(?<=actions=))([A-Za-z]\w*)([=:(]?)|([()])')


def colored(text: str, setting: str = "") -> str:
    """Add ANSI color codes to printed flows. `setting` overrides the default colors, as in `ac=01;31:dr=34`."""
    colors = _USUAL | dict(re.findall(r"(\w\w)=([\d;]+)", setting))
    opened: list[str] = []

    def paint(token: re.Match[str]) -> str:
        word = token[1] or token[2] or ""
        mark = token[3] or token[4]
        kind = _KINDS.get(word, "pm" if mark else "")
        if mark == "(":
            if word == "learn":
                kind = "le"
            else:
                kind = "pr" if word else ""
            opened.append(kind)
        elif mark == ")":
            kind = opened.pop() if opened else ""
        return f"\33[{colors[kind]}m\33[K{token[0]}\33[m\33[K" if kind else token[0]

    return _TOKEN.sub(paint, text)
