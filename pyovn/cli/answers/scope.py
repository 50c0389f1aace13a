"""The lines of `pyovn why` that say how much was examined: the configuration alone, or also the path of a probe."""

from __future__ import annotations

from collections.abc import Sequence
from shlex import join
from typing import TYPE_CHECKING

from pyovn.diagnostics.engine.explain.result import Answer, Verdict

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.explain.listing import TrafficTable

Section = tuple[str, Sequence[str]]
"""A label of an answer, such as `fix`, and its lines."""

_ONLY_CONFIGURATION = "only the configuration was examined"
_ON_EACH_HOST = f"{_ONLY_CONFIGURATION}; `pyovn doctor --probe` on each host sends real packets"


def scope_section(answer: Answer) -> Section:
    """The last lines of an answer about one packet."""
    if answer.probe:
        return "probe", answer.probe.steps
    if answer.verdict is not Verdict.YES:
        return "scope", ()
    return "scope", (_scope(answer), answer.unchecked)


def table_scope_section(table: TrafficTable) -> Section:
    """The last lines of a table in which some traffic passes."""
    scope = f"{_ONLY_CONFIGURATION}; `pyovn why --probe` sends a real packet for one pair, on its sender's host"
    return "scope", (scope, table.unchecked)


def _scope(answer: Answer) -> str:
    can_be_sent = answer.traffic in ("icmp", "udp/53", "dhcp") or answer.traffic.startswith("tcp/")
    can_be_watched = answer.traffic.startswith(("icmp", "tcp/", "udp/", "sctp/"))
    hosts = [hop.host for hop in answer.way if hop.host]
    if not can_be_sent or len(answer.way) < 2 or answer.way[0].kind != "port":
        if not can_be_watched or not hosts:
            return _ON_EACH_HOST
        return f"{_ONLY_CONFIGURATION}; to watch your own packets, add --capture on {hosts[0]}"
    host = answer.way[0].host or "the sender's host"
    return (
        f"{_ONLY_CONFIGURATION}; "
        f"to send a real packet, run on {host}: {join(['pyovn', 'why', '--probe', *_words(answer)])}"
    )


def _words(answer: Answer) -> list[str]:
    """The arguments that ask an answer's question again. A name with spaces is only for display, so its port replaces
    it.
    """
    source = answer.way[1].inport if " " in answer.source else answer.source
    if answer.traffic == "dhcp":
        return [source, "dhcp"]
    if answer.destination == "metadata" or answer.way[-1].kind == "switch":
        # The switch's own host answers.
        return [source, "metadata" if answer.destination == "metadata" else "dns"]
    destination = answer.destination.removeprefix("the ")
    if " " in destination:
        destination = answer.way[-2].outport
    return [source, destination] if answer.traffic == "icmp" else [source, destination, answer.traffic]
