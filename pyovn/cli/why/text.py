"""Formats the answers of `pyovn why` and `pyovn check` as text or JSON."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from pyovn.catalogue.evidence import Row
from pyovn.catalogue.fix import Fix, northbound_changes
from pyovn.cli.why.scope import scope_lines, table_scope_lines
from pyovn.core.listing import counted, some_of
from pyovn.core.printable import printable
from pyovn.diagnostics.explain.result import OTHER_ZONE, Answer, Hop, Verdict

if TYPE_CHECKING:
    from pyovn.diagnostics.explain.listing import TrafficLine, TrafficTable
    from pyovn.diagnostics.policy.expectations import CheckResult

MAX_NAMES = 4
MAX_LINES = 12
WIDEST_COLUMN = 48
HEADING = "LINE  RESULT   EXPECTATION"
NOT_TRIED = "not tested; it may need further commands, and allow other traffic"
TESTING = "testing the fix"
COPYING = f"{TESTING}: compiling a copy of the network"
_INTERNAL_FIELDS = ("awaits_twin", "leads", "is_for_one_family", "leaves_zone", "target_kind", "fork_doubt")
_VERDICTS = {
    Verdict.YES: "yes",
    Verdict.UNCONFIRMED: "unknown, but according to the databases",
    Verdict.UNKNOWN: "unknown",
    Verdict.NO: "no",
}


def as_text(lines: Iterable[str]) -> str:
    """Join lines, and escape the control characters in user-supplied text."""
    return "".join(f"{printable(line.rstrip(' '))}\n" for line in lines)


def as_json(answer: object, indent: int | None = 2) -> str:
    """Format an answer as JSON."""
    return json.dumps(answer, indent=indent, default=fields_of) + "\n"


def is_in_json(field: str) -> bool:
    """False for the abbreviated `*_briefly` fields, and for the internal ones."""
    return not field.endswith("_briefly") and field not in _INTERNAL_FIELDS


def fields_of(value: Any) -> dict[str, Any]:
    """The fields of an answer that appear in its JSON."""
    fields: dict[str, Any] = {}
    for name in value.__struct_fields__:
        field = getattr(value, name)
        if isinstance(field, Verdict):
            fields |= {"reached": field.reached, "certain": field.certain}
        elif is_in_json(name):
            fields[name] = field
    if isinstance(value, Answer):
        fields |= {"guesses": value.guesses, "blanks": value.blanks}
    if isinstance(value, Answer) and value.owner:
        # Scripts for earlier releases read the cloud's command from this key.
        fields["owner"] = (*value.owner, *northbound_changes(value.remedy))
    return fields


def answer_lines(answer: Answer) -> Iterator[str]:
    """The output lines of an answer about one packet."""
    yield f"{_VERDICTS[answer.verdict]}: {answer.sentence}"
    yield ""
    yield from _details(answer)
    yield from scope_lines(answer)


def example_lines(answer: Answer) -> Iterator[str]:
    """The lines of an answer for one example packet of a set."""
    passes = {True: "it passes", False: "it passes only sometimes", None: "it passes at least sometimes"}[answer.always]
    yield f"{answer.source} → {answer.destination}, {answer.traffic}: {passes if answer.reached else answer.sentence}"
    yield from _details(answer)


def _details(answer: Answer) -> Iterator[str]:
    is_mirrored = [(hop.kind, hop.name) for hop in answer.back] == [
        (hop.kind, hop.name) for hop in reversed(answer.way)
    ]
    notes = (note for note in answer.notes if note not in answer.incomplete)
    parts = {
        "path": [_path(answer.way)],
        "back": [] if is_mirrored else [_path(answer.back)],
        "hosts": answer.pipeline,
        "row": [_row_line(answer.row)] if answer.row and (answer.advice or not answer.owner) else [],
        "zone": [answer.zone],
        "packet": [answer.packet],
        "owner": answer.owner,
        "passes": [answer.passes],
        "fix": answer.remedy,
        "guess": answer.guesses,
        "change": answer.advice,
        "effect": [answer.effect or (NOT_TRIED if any(map(_is_command, answer.remedy)) else "")],
        "opens": answer.opens,
        "closes": answer.closes,
        "missing": [f"{fact} (see `pyovn outside`)" for fact in answer.missing],
        "depends": answer.depends,
        "note": [*(f"the path is incomplete: {gap}" for gap in answer.incomplete), *notes],
    }
    yield from _titled(parts)
    if removal := answer.suggestion:
        yield from _titled({"guess": [removal.sentence], "try": removal.commands, "effect": [removal.effect]})
        yield from _titled({"opens": removal.opens, "closes": removal.closes})


def _row_line(row: Row) -> str:
    return f"{row.table} {row.name}, column {row.column}" if row.column else f"{row.table} {row.name}"


def _titled(parts: Mapping[str, Sequence[str]]) -> Iterator[str]:
    for title, lines in parts.items():
        yield from (f"  {'' if number else f'{title}:':8} {line}" for number, line in enumerate(lines) if line)


def _path(hops: tuple[Hop, ...]) -> str:
    """A path names each further zone that it enters. A switch that leads there is named once."""
    places = list(map(_place, hops[:1]))
    for before, hop in pairwise(hops):
        if before.zone and hop.zone and before.zone != hop.zone:
            places += [f"zone {hop.zone}"] if before.name == hop.name else [f"zone {hop.zone}", _place(hop)]
        else:
            places.append(_place(hop))
    return " → ".join(places)


def _is_command(line: str) -> bool:
    """Whether a fix changes a database, and so could have an effect on other traffic."""
    return isinstance(line, Fix) and (
        line.details.is_northbound or line.words[0] in ("ovn-nbctl", "ovn-sbctl", "ovs-vsctl")
    )


def _place(hop: Hop) -> str:
    name = hop.name if hop.kind == "port" else f"{'network' if hop.kind == 'outside' else hop.kind} {hop.name}"
    return f"{name} on {hop.host}" if hop.host and hop.kind in ("port", "outside") else name


def table_lines(answer: TrafficTable, *, everything: bool, packets: bool) -> Iterator[str]:
    """The table of senders and the targets that they reach."""
    traffic = "traffic" if answer.traffic == "all" else answer.traffic
    verdict = "yes:" if answer.reached else "no: no" if answer.certain else "unknown: whether"
    condition = OTHER_ZONE if answer.reached and answer.incomplete and not answer.unknown else ""
    yield f"{verdict} {traffic} passes from {answer.source} to {answer.destination}{condition}"
    yield ""
    kinds = {
        "passes": answer.passes,
        "IPv4 only": answer.only_ipv4,
        "IPv6 only": answer.only_ipv6,
        "sometimes": answer.sometimes,
    }
    kinds |= {"no replies": answer.one_way, "unknown": answer.unknown, "blocked": answer.nothing}
    yield from traffic_lines(kinds, "" if everything else "--all", packets=packets)
    if answer.on_no_host:
        yield from ("", f"not bound to a host: {some_of(answer.on_no_host)}; --no-hosts shows what would pass")
    yield from (line for note in answer.notes for line in ("", f"the table may not hold yet: {note}"))
    yield from _zone_lines("the paths are incomplete", answer.incomplete, everything=everything)
    yield from _zone_lines("the VMs of other zones are left out", answer.missing_zones, everything=everything)
    if answer.example is not None:
        yield ""
        yield from example_lines(answer.example)
    if answer.reached:
        yield from ("", *table_scope_lines(answer))


def _zone_lines(title: str, gaps: Sequence[str], *, everything: bool) -> Iterator[str]:
    shown = gaps if everything else gaps[:MAX_NAMES]
    if shown:
        yield from ("", *limit_lines(title, shown))
    if rest := len(gaps) - len(shown):
        yield f"  … and {rest:,} more; --all shows them"


def limit_lines(title: str, limits: Collection[str]) -> list[str]:
    """The lines about the cases that an answer does not cover."""
    return [f"{title}:", *(f"  {limit}" for limit in limits)] if limits else []


def traffic_lines(kinds: Mapping[str, Sequence[TrafficLine]], more: str, *, packets: bool = False) -> Iterator[str]:
    """Format several kinds of traffic in columns. `more` names the option that shows everything; if it is not empty,
    long lists are truncated.
    """
    cells = {
        kind: [_cells(kind, line, more) for line in lines[: MAX_LINES if more else None]]
        for kind, lines in kinds.items()
    }
    widths = [
        min(max(map(len, column)), WIDEST_COLUMN) for column in zip(*(row for rows in cells.values() for row in rows))
    ]
    for kind, rows in cells.items():
        for row, line in zip(rows, kinds[kind]):
            yield "  " + "  ".join(cell.ljust(width) for cell, width in zip(row, widths))
            yield from [f"    {line.packet}"] if packets and line.packet else []
        if rest := kinds[kind][len(rows) :]:
            yield (
                f"  {kind:{widths[0]}}  … and {counted(sum(line.pairs for line in rest), 'more pair')}; "
                f"{more} shows them"
            )


def _cells(kind: str, line: TrafficLine, more: str) -> list[str]:
    sides = (
        some_of(names, MAX_NAMES if more else len(names)) for names in (line.senders_briefly, line.targets_briefly)
    )
    senders, targets = map(printable, sides)
    return [kind, senders, f"→ {targets}", f"{line.traffic}, such as {line.how}" if line.how else line.traffic]


def result_lines(answer: CheckResult, more: str) -> Iterator[str]:
    """Whether an expectation holds, and the traffic that violates it."""
    yield (
        f"{answer.line:4}  {answer.result if answer.result == 'ok' else answer.result.upper():7}  {answer.expectation}"
    )
    kind = "missing" if answer.expectation.startswith("must") else "arrives"
    kinds = {
        kind: answer.against,
        "unknown": answer.unknown,
        "IPv4 only": answer.only_ipv4,
        "IPv6 only": answer.only_ipv6,
    }
    yield from (f"      {line}" for line in traffic_lines(kinds, more))
    yield from (
        f"        {line}"
        for line in (example_lines(answer.example) if answer.example else filter(None, [answer.error]))
    )
