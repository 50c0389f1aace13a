"""Prepares answers for people: shows the names of a cloud's rows instead of their ids.

Commands and JSON keep the ids.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Answer, Hop
from pyovn.diagnostics.model.endpoints.directory import directory_for, directory_of
from pyovn.diagnostics.model.endpoints.prose import renamed, words_in
from pyovn.diagnostics.model.endpoints.shown import has_cloud_port
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.data.types import is_uuid

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.explain.listing import TrafficTable
    from pyovn.diagnostics.tools.policy.expectations import CheckResult

MAX_CHANGES = 6
_SENTENCES = ("source", "destination", "sentence", "effect")
_LISTS = ("owner", "advice", "opens", "closes", "depends", "notes", "pipeline")
"""The fields of an `Answer` that have prose."""


def _shortened(lines: tuple[str, ...]) -> tuple[str, ...]:
    rest = len(lines) - MAX_CHANGES
    return (*lines[:MAX_CHANGES], f"… and {counted(rest, 'more line')}; --all shows them") if rest > 0 else lines


def readable_answer(network: ReadNetwork, answer: Answer, *, everything: bool = False) -> Answer:
    if not everything:
        answer = replace(answer, opens=_shortened(answer.opens), closes=_shortened(answer.closes))
    passed = [name for hop in answer.way for name in (hop.inport, hop.outport) if name]
    if not answer.owner and not has_cloud_port(network, [*passed, *answer.ports_briefly]):
        return answer
    sentences = {field: getattr(answer, field) for field in _SENTENCES}
    lists = {field: getattr(answer, field) for field in _LISTS}
    texts = [*sentences.values(), *(text for lines in lists.values() for text in lines)]
    if answer.reason:
        texts.append(answer.reason.sentence)
    if answer.arrival:
        texts.append(answer.arrival.forwarder)
    hops = [hop.name for hop in (*answer.way, *answer.back)]
    words = {*words_in(texts), *hops}
    names = directory_for(network, [*passed, *answer.ports_briefly, *filter(is_uuid, words)]).replacements(words)
    sentences = {field: renamed(text, names) for field, text in sentences.items()}
    lists = {field: tuple(renamed(text, names) for text in lines) for field, lines in lists.items()}
    if answer.reason:
        answer = replace(answer, reason=replace(answer.reason, sentence=renamed(answer.reason.sentence, names)))
    if arrival := answer.arrival:
        arrival = replace(arrival, target=renamed(arrival.target, names), forwarder=renamed(arrival.forwarder, names))
        answer = replace(answer, arrival=arrival)
    return replace(
        answer, way=_renamed_hops(answer.way, names), back=_renamed_hops(answer.back, names), **sentences, **lists
    )


def _renamed_hops(way: Sequence[Hop], names: Mapping[str, str]) -> tuple[Hop, ...]:
    return tuple(replace(hop, name=names.get(hop.name, hop.name)) for hop in way)


def readable_sentences(network: ReadNetwork, texts: Sequence[str]) -> tuple[str, ...]:
    words = words_in(texts)
    names = directory_of(network).replacements(words) if words else {}
    return tuple(renamed(text, names) for text in texts)


def readable_table(network: ReadNetwork, table: TrafficTable) -> TrafficTable:
    """The same for a table of `pyovn why`. Its groups also say for how many of their endpoints the traffic passes."""
    example = table.example and readable_answer(network, table.example)
    table = replace(table, example=example, on_no_host=readable_sentences(network, table.on_no_host))
    passing = [*table.passes, *table.sometimes]
    if not table.reached or not passing:
        return table
    every = [*passing, *table.one_way, *table.unknown, *table.nothing]
    source = _share(network, table.source, [line.senders for line in passing], [line.senders for line in every])
    destination = _share(
        network, table.destination, [line.targets for line in passing], [line.targets for line in every]
    )
    return replace(table, source=source, destination=destination)


def _share(network: ReadNetwork, group: str, passing: Iterable[Sequence[str]], every: Iterable[Sequence[str]]) -> str:
    some = _count(network, passing)
    total = _count(network, every)
    return group if some == total else f"{some:,} of {total:,} endpoints in {group}"


def _count(network: ReadNetwork, sides: Iterable[Sequence[str]]) -> int:
    """The number of endpoints on one side of some lines. A VM counts once, also if it appears with its VIPs and NAT
    addresses.
    """
    keys = {key for side in sides for key in side}
    return len({key.rpartition("@")[0] if "@" in key and not network.port(key) else key for key in keys})


def readable_result(network: ReadNetwork, result: CheckResult) -> CheckResult:
    """The same for a result of `pyovn check`."""
    return replace(result, example=result.example and readable_answer(network, result.example))
