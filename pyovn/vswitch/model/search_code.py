"""Generates the code that searches a list of subtables, for table partitions with many lookups.

The generated code does the same as `classifier.lookup` and `Subtable.probe`, with the loops over subtables, stages and
terms unrolled. It takes less than half of the time. The source text depends only on masks and priorities, so logical
datapaths with similar flows share it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from types import CodeType
from typing import Any

from pyovn.vswitch.model.bits import SHIFTS, WIDTHS, Terms, is_pipeline
from pyovn.vswitch.model.subtable import Stage, Subtable

_CHOOSE = """\
for rule in found:
    if rule.priority <= floor:
        break
    if rule.visibility.is_visible:
        if not rule.conjunctions:
            best, floor = rule, rule.priority
            break
        clauses += (rule,)""".splitlines()


def search_function(subtables: Sequence[Subtable], with_conjunctions: Callable[..., Any]) -> Any:
    """Generate a function that searches these subtables for a packet.

    It is valid until their order or highest priorities change.
    """
    names: dict[str, Any] = {"with_conjunctions": with_conjunctions}
    for number, subtable in enumerate(subtables):
        names[f"rules{number}"] = subtable.rules
        names |= {f"stage{number}_{place}": keys for place, keys in enumerate(subtable.stage_keys)}
        for at, prefixes in subtable.prefixes.items():
            names[f"values{number}_{at}"] = prefixes.counts
            names[f"prefix{number}_{at}"] = prefixes.distinguishing_bits
    # `exec` is safe here, because the source contains only this module's own text and numbers.
    exec(_code(tuple((subtable.stages, subtable.max_priority) for subtable in subtables)), names)
    search = names.pop("search")
    # Copy the code object, because CPython specializes it for one set of globals.
    search.__code__ = search.__code__.replace()
    return search


@lru_cache(maxsize=1024)
def _code(subtables: tuple[tuple[tuple[Stage, ...], int], ...]) -> CodeType:
    probes: list[str] = []
    for number, (stages, priority) in enumerate(subtables):
        if number:
            probes += [f"if floor >= {priority}:", "    break"]
        probes += _probe(number, stages)
    body = [
        "best, floor, bits, clauses = None, -1, 0, ()",
        "while True:",
        *_indented((*probes, "break")),
        "return with_conjunctions(partition, flow, clauses, best, bits) if clauses else (best, bits)",
    ]
    return compile("\n".join(("def search(partition, flow):", *_indented(body))), "<search>", "exec")


def _probe(number: int, stages: Sequence[Stage]) -> Iterator[str]:
    """Generate one `if`/`elif` chain for a subtable.

    Each condition rules the packet out, and `else` handles the matching flows.
    """
    keyword = "if"
    bits = 0
    terms: Terms = ()
    for place, stage in enumerate(stages):
        for at, mask in stage.tracked:
            yield f"{keyword} {_value(at, mask)} not in values{number}_{at}:"
            yield f"    bits |= {bits:#x} | prefix{number}_{at}({_value(at, mask)}) << {SHIFTS[at]}"
            keyword = "elif"
        terms = terms + stage.terms
        bits = stage.bits
        key = f"({''.join(_value(at, mask) + ', ' for at, mask in terms)})"
        is_last = place == len(stages) - 1
        yield (
            f"{keyword} (found := rules{number}.get({key})) is None:"
            if is_last
            else f"{keyword} {key} not in stage{number}_{place}:"
        )
        yield f"    bits |= {bits:#x}" if bits else "    pass"
        keyword = "elif"
    yield "else:"
    if bits:
        yield f"    bits |= {bits:#x}"
    yield from _indented(_CHOOSE)


def _value(at: int, mask: int) -> str:
    return f"flow[{at}]" if mask == WIDTHS[at] and is_pipeline(at) else f"flow[{at}] & {mask:#x}"


def _indented(lines: Iterable[str]) -> Iterator[str]:
    return ("    " + line for line in lines)
