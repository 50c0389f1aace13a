"""The types that ovn-northd's generators yield: logical flows, and configuration problems in northbound rows."""

from __future__ import annotations

from sys import _getframe
from typing import NamedTuple

from pyovn.northd.pipeline import Stage

NEXT = "next;"
DROP = "drop;"
OUTPUT = "output;"
UNTRACK = "flags.pkt_sampled = 0; ct_clear; next;"
ALWAYS = "1"

Tags = tuple[tuple[str, str], ...]
"""The keys and values of a flow's `tags`, sorted."""
TRACKED: Tags = (("acl_ct_translation", "true"),)
"""The match takes L4 ports from conntrack, so that it also applies to later fragments."""


class _FlowFields(NamedTuple):
    stage: Stage
    priority: int
    match: str
    actions: str
    meter: str | None
    """The meter for packets that the flow sends to `ovn-controller`."""
    port: str | None
    """The logical port that the match requires, if any. A chassis without that port skips the flow."""
    desc: str | None
    """The flow's `flow_desc`: why it drops packets."""
    tags: Tags
    """The flow's `tags`, apart from the one for `port`."""
    hint: str
    """The UUID of the northbound row that produces the flow; `external_ids:stage-hint` has its first eight digits."""
    source: str
    """The file and line that made the flow, as in `external_ids:source`: `arp_responder.py:58`."""


_SOURCES: dict[tuple[int, int], str] = {}
"""A cache of `source` strings by calling function and instruction, because finding the line costs as much as creating
the flow.
"""


class Flow(_FlowFields):
    """One logical flow of one datapath: in `stage`, packets that `match` get `actions`; the highest `priority` wins."""

    __slots__ = ()

    def __new__(
        cls,
        stage: Stage,
        priority: int,
        match: str,
        actions: str,
        hint: str = "",
        *,
        meter: str | None = None,
        port: str | None = None,
        desc: str | None = None,
        tags: Tags = (),
    ) -> Flow:
        """A flow whose `source` is the line of this call."""
        caller = _getframe(1)
        call = id(caller.f_code), caller.f_lasti
        source = _SOURCES.get(call) or _SOURCES.setdefault(
            call, f"{caller.f_code.co_filename.rpartition('/')[2]}:{caller.f_lineno}"
        )
        return tuple.__new__(cls, (stage, priority, match, actions, meter, port, desc, tags, hint, source))


def quoted(name: str) -> str:
    """Quote a string for use in a match or action."""
    is_plain = name.isprintable() and '"' not in name and "\\" not in name
    return f'"{name if is_plain else name.translate(_ESCAPES)}"'


_ESCAPES = str.maketrans(
    {
        '"': '\\"',
        "\\": "\\\\",
        "\n": "\\n",
        "\t": "\\t",
        "\r": "\\r",
        "\b": "\\b",
        "\f": "\\f",
        **{chr(code): f"\\u{code:04x}" for code in range(32) if chr(code) not in "\n\t\r\b\f"},
    }
)
