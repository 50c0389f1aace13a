"""Prepares answers for people: replaces the names that a cloud has generated for ports. Commands and JSON keep the identifiers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, TypeVar

from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.endpoints.names import readable_names, renamed
from pyovn.diagnostics.explain.result import Answer, Hop
from pyovn.diagnostics.network.view import ReadNetwork

if TYPE_CHECKING:
    from pyovn.diagnostics.explain.listing import TrafficLine, TrafficTable
    from pyovn.diagnostics.policy.difference import TrafficChange
    from pyovn.diagnostics.policy.expectations import CheckResult

Listing = TypeVar("Listing", "TrafficTable", "CheckResult")
MAX_CHANGES = 6
_SECTIONS = ("passes", "only_ipv4", "only_ipv6", "sometimes", "one_way", "unknown", "nothing", "against")


def _shortened(lines: tuple[str, ...]) -> tuple[str, ...]:
    rest = len(lines) - MAX_CHANGES
    return (*lines[:MAX_CHANGES], f"… and {counted(rest, 'more line')}; --all shows them") if rest > 0 else lines


def readable_answer(network: ReadNetwork, answer: Answer, *, everything: bool = False) -> Answer:
    if not everything:
        answer = replace(answer, opens=_shortened(answer.opens), closes=_shortened(answer.closes))
    passed = [name for hop in answer.way if hop.kind == "switch" for name in (hop.inport, hop.outport) if name]
    names = readable_names(network, [*passed, *answer.ports_briefly])
    if not names:
        return answer

    def hops(way: tuple[Hop, ...]) -> tuple[Hop, ...]:
        return tuple(replace(hop, name=names.get(hop.name, hop.name)) for hop in way)

    texts = {field: renamed([getattr(answer, field)], names)[0] for field in ("source", "destination", "sentence", "effect")}
    lists = {
        field: renamed(getattr(answer, field), names) for field in ("owner", "advice", "opens", "closes", "depends", "notes", "pipeline")
    }
    return replace(answer, way=hops(answer.way), back=hops(answer.back), **texts, **lists)


def _shown_ports(lines: Iterable[TrafficLine]) -> set[str]:
    ports = set()
    for line in lines:
        ports |= {*line.senders_briefly, *line.targets_briefly} & {*line.senders, *line.targets}
    return ports


def _renamed_line(line: TrafficLine, names: Mapping[str, str]) -> TrafficLine:
    return replace(line, senders_briefly=renamed(line.senders_briefly, names), targets_briefly=renamed(line.targets_briefly, names))


def readable_changes(network: ReadNetwork, changes: tuple[TrafficChange, ...]) -> tuple[TrafficChange, ...]:
    names = readable_names(network, _shown_ports(each.line for each in changes))
    return tuple(replace(each, line=_renamed_line(each.line, names)) for each in changes)


def readable_table(network: ReadNetwork, table: Listing) -> Listing:
    """The same for a table of `pyovn why`, or a result of `pyovn check`."""
    sections: dict[str, tuple[TrafficLine, ...]] = {field: getattr(table, field) for field in _SECTIONS if hasattr(table, field)}
    lists = {"on_no_host": table.on_no_host} if hasattr(table, "on_no_host") else {}
    ports = set(lists.get("on_no_host", ()))
    for lines in sections.values():
        ports |= _shown_ports(lines)
    names = readable_names(network, ports)
    sections = {field: tuple(_renamed_line(line, names) for line in lines) for field, lines in sections.items()}
    lists = {field: renamed(texts, names) for field, texts in lists.items()}
    return replace(table, example=table.example and readable_answer(network, table.example), **lists, **sections)
