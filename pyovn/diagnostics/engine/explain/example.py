"""The example packet of a line of traffic."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.model.endpoints.lookup import End


class Example(NamedTuple):
    """A packet that arrives. The last three fields are those of `TrafficLine`."""

    sender: End
    target: End
    packet: str
    how: str = ""
    source: str = ""
