"""Formats the answers of `pyovn why` and `pyovn check` as text or JSON."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from pyovn.catalogue.fault import Row, Stop, Strength
from pyovn.catalogue.fix import Fix, line_of, northbound_changes
from pyovn.cli.answers.scope import Section, scope_section, table_scope_section
from pyovn.core.listing import counted, some_of
from pyovn.core.printable import printable
from pyovn.diagnostics.engine.explain.result import MAX_NAMES, OTHER_ZONE, Answer, Hop, Verdict, notes_besides

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.explain.listing import TrafficTable
    from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine
    from pyovn.diagnostics.tools.policy.expectations import CheckResult

MAX_LINES = 12
WIDEST_COLUMN = 48
HEADING = "LINE  RESULT   EXPECTATION"
NOT_TRIED = "not tested; the fix may be incomplete, or may allow other traffic too"
_INTERNAL_FIELDS = ("arrival", "awaits_twin", "evidence", "is_for_one_family", "leads", "reason")
_PASSES = {True: "it passes", False: "it passes only sometimes", None: "it passes at least sometimes"}
"""The words for each value of `Answer.always`."""
_VERDICTS = {
    Verdict.YES: "yes",
    Verdict.UNCONFIRMED: "unknown",
    Verdict.UNKNOWN: "unknown",
    Verdict.NO: "no",
}


def as_text(lines: Iterable[str]) -> str:
    """Join lines, and escape the control characters in user-supplied text."""
    return "".join(f"{printable(line.rstrip(' '))}\n" for line in lines)


def as_json(answer: object, indent: int | None = 2) -> str:
    """Format an answer as JSON."""
    return json.dumps(answer, indent=indent, default=_in_json) + "\n"


def _in_json(value: object) -> object:
    return line_of(value) if isinstance(value, Fix) else fields_of(value)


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
        elif name == "sentence":
            fields[name] = printable(field)
        elif is_in_json(name):
            fields[name] = field
    if isinstance(value, Answer):
        fields |= {"guesses": value.guesses, "blanks": value.blanks, "run_on": value.run_on}
    if isinstance(value, Answer) and value.owner:
        # Scripts read the cloud's command from this key, and the keys of the JSON are stable.
        fields["owner"] = (*value.owner, *northbound_changes(value.remedy))
    return fields


def answer_lines(answer: Answer) -> Iterator[str]:
    """The output lines of an answer about one packet."""
    yield f"{_VERDICTS[answer.verdict]}: {_headline(answer)}"
    yield ""
    yield from _labelled([*_details(answer, has_headline=True), scope_section(answer)])


def _headline(answer: Answer) -> str:
    """The text after the verdict. People ask because traffic fails, so it names a fault or the limit of a *yes*."""
    if answer.verdict is Verdict.UNCONFIRMED and answer.reason:
        return answer.reason.sentence
    is_observed = answer.reason is not None and answer.reason.strength is Strength.REPLY
    if not answer.reached or is_observed:
        return answer.sentence
    arrival = answer.arrival
    if arrival is None:
        return f"according to the configuration, {answer.sentence}"
    claim = f"the configuration lets {answer.source} reach {arrival.phrase}"
    return f"{claim}, if {arrival.forwarder} passes the packets on" if arrival.forwarder else claim


def answer_sections(answer: Answer) -> Iterator[Section]:
    """The same for the map, which has its own layout. The first label is the verdict."""
    yield _VERDICTS[answer.verdict], [_headline(answer)]
    yield from _without_empty_lines([*_details(answer, has_headline=True), scope_section(answer)])


def example_lines(answer: Answer) -> Iterator[str]:
    """The lines of an answer for one example packet of a set."""
    result = _PASSES[answer.always] if answer.reached else answer.sentence
    yield f"{answer.source} → {answer.destination}, {answer.traffic}: {result}"
    yield from _labelled(_details(answer))


def _details(answer: Answer, *, has_headline: bool = False) -> Iterator[Section]:
    yield from _paths(answer)
    yield "hosts", answer.pipeline
    if answer.row and (answer.advice or not answer.owner):
        yield "row", [_row_line(answer.row)]
    yield "zone", [answer.zone]
    yield "packet", [answer.packet]
    yield "owner", answer.owner
    yield "passes", [answer.passes]

    yield "fix", list(map(line_of, answer.remedy))
    yield "guess", answer.guesses
    yield "change", answer.advice
    if answer.effect:
        yield "effect", [answer.effect]
    elif any(map(_is_command, answer.remedy)):
        yield "effect", [NOT_TRIED]
    yield "opens", answer.opens
    yield "closes", answer.closes

    missing_facts = [f"{fact} (see `pyovn outside`)" for fact in answer.missing]
    yield "missing", missing_facts
    yield "depends", answer.depends
    notes = [f"the path is incomplete: {gap}" for gap in answer.incomplete]
    notes += [note for note in answer.notes if note not in answer.incomplete]
    if has_headline and answer.verdict is Verdict.UNCONFIRMED and answer.reason:
        notes = [f"according to the databases, {answer.sentence}", *notes_besides(answer.reason, notes)]
    yield "note", notes

    if removal := answer.suggestion:
        yield "guess", [removal.sentence]
        yield "try", list(map(line_of, removal.commands))
        yield "effect", [removal.effect]
        yield "opens", removal.opens
        yield "closes", removal.closes


def _labelled(sections: Iterable[Section]) -> Iterator[str]:
    """Indent the lines of each section, with its label before the first."""
    for label, lines in _without_empty_lines(sections):
        prefix = f"{label}:"
        for line in lines:
            yield f"  {prefix:8} {line}"
            prefix = ""


def _without_empty_lines(sections: Iterable[Section]) -> Iterator[Section]:
    for label, lines in sections:
        if any(lines):
            yield label, [line for line in lines if line]


def _paths(answer: Answer) -> Iterator[Section]:
    """The path of the request, and that of the reply if it stops or differs. A request that stops has no reply."""
    hop = answer.stop.hop if answer.stop and answer.verdict is Verdict.NO else None
    if answer.stop is None or hop is None:
        yield "path", [_path(answer.way)]
        if not _returns_by_same_path(answer):
            yield "back", [_path(answer.back)]
    elif hop < len(answer.way):
        yield "path", [_stopping_path(answer.way, hop, answer.stop)]
    else:
        yield "path", [_path(answer.way)]
        yield "back", [_stopping_path(answer.back, hop - len(answer.way), answer.stop)]


def _stopping_path(hops: tuple[Hop, ...], last: int, stop: Stop) -> str:
    """A path with a mark after the last hop that the traffic reaches."""
    passed = _path(hops[: last + 1])
    if stop.is_after_handshake:
        return f"{passed} (the connection opens, but its later packets stop here)"
    mark = "stops here" if stop.direction == "request" else "the reply stops here"
    if unreached := _path(hops[last + 1 :]):
        return f"{passed} ({mark}; not reached: {unreached})"
    return f"{passed} ({mark})"


def _returns_by_same_path(answer: Answer) -> bool:
    request = [(hop.kind, hop.name) for hop in answer.way]
    reply = [(hop.kind, hop.name) for hop in answer.back]
    return reply == request[::-1]


def _row_line(row: Row) -> str:
    return f"{row.table} {row.name}, column {row.column}" if row.column else f"{row.table} {row.name}"


def _path(hops: tuple[Hop, ...]) -> str:
    """A path names each further zone that it enters. A switch that leads there is named once."""
    places = list(map(_place, hops[:1]))
    for before, hop in pairwise(hops):
        if before.zone and hop.zone and before.zone != hop.zone:
            places += [f"zone {hop.zone}"] if before.name == hop.name else [f"zone {hop.zone}", _place(hop)]
        else:
            places.append(_place(hop))
    return " → ".join(places)


def _is_command(fix: Fix) -> bool:
    """Whether a fix changes a database, and so could have an effect on other traffic."""
    return fix.details.is_northbound or fix.program in ("ovn-nbctl", "ovn-sbctl", "ovs-vsctl")


def _place(hop: Hop) -> str:
    on_host = f" on {hop.host}" if hop.host else ""
    if hop.kind == "port":
        return f"{hop.name}{on_host}"
    if hop.kind == "outside":
        return f"network {hop.name}{on_host}"
    return f"{hop.kind} {hop.name}"


def _table_headline(table: TrafficTable) -> str:
    traffic = "traffic" if table.traffic == "all" else table.traffic
    claim = f"{traffic} passes from {table.source} to {table.destination}"
    if table.reached:
        condition = OTHER_ZONE if table.incomplete and not table.unknown else ""
        return f"yes: the configuration lets {traffic} pass from {table.source} to {table.destination}{condition}"
    if table.certain:
        return f"no: no {claim}"
    return f"unknown: whether {claim}"


def table_lines(table: TrafficTable, *, everything: bool, packets: bool) -> Iterator[str]:
    """The table of senders and the targets that they reach."""
    yield _table_headline(table)
    yield ""
    kinds = {
        "passes": table.passes,
        "IPv4 only": table.only_ipv4,
        "IPv6 only": table.only_ipv6,
        "sometimes": table.sometimes,
        "no replies": table.one_way,
        "unknown": table.unknown,
        "blocked": table.nothing,
    }
    yield from traffic_lines(kinds, "" if everything else "--all", packets=packets)

    if table.on_no_host:
        yield ""
        yield f"not bound to a host: {some_of(table.on_no_host)}; --no-hosts shows what would pass"
    for note in table.notes:
        yield ""
        yield f"the table may not hold yet: {note}"
    yield from _zone_lines("the paths are incomplete", table.incomplete, everything=everything)
    yield from _zone_lines("the VMs of other zones are left out", table.missing_zones, everything=everything)
    if table.example is not None:
        yield ""
        yield from example_lines(table.example)
    if table.reached:
        yield ""
        yield from _labelled([table_scope_section(table)])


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
    """Format several kinds of traffic in columns.

    `more` names the option that shows everything. If it is not empty, long lists are truncated.
    """
    limit = MAX_LINES if more else None
    rows_by_kind = {}
    for kind, lines in kinds.items():
        rows_by_kind[kind] = [_cells(kind, line, more) for line in lines[:limit]]
    all_rows = [row for rows in rows_by_kind.values() for row in rows]
    widths = [min(max(map(len, column)), WIDEST_COLUMN) for column in zip(*all_rows)]

    for kind, lines in kinds.items():
        rows = rows_by_kind[kind]
        for row, line in zip(rows, lines):
            yield "  " + "  ".join(cell.ljust(width) for cell, width in zip(row, widths))
            if packets and line.packet:
                yield f"    {line.packet}"
        if hidden_lines := lines[len(rows) :]:
            hidden_pairs = sum(line.pairs for line in hidden_lines)
            yield f"  {kind:{widths[0]}}  … and {counted(hidden_pairs, 'more pair')}; {more} shows them"


def _cells(kind: str, line: TrafficLine, more: str) -> list[str]:
    def name_list(names: Sequence[str]) -> str:
        limit = MAX_NAMES if more else len(names)
        return printable(some_of(names, limit))

    traffic = f"{line.traffic}, such as {line.how}" if line.how else line.traffic
    return [kind, name_list(line.senders_briefly), f"→ {name_list(line.targets_briefly)}", traffic]


def result_lines(answer: CheckResult, more: str) -> Iterator[str]:
    """Whether an expectation holds, and the traffic that violates it."""
    result = answer.result if answer.result == "ok" else answer.result.upper()
    yield f"{answer.line:4}  {result:7}  {answer.expectation}"

    violation = "missing" if answer.expectation.startswith("must") else "arrives"
    kinds = {
        violation: answer.against,
        "unknown": answer.unknown,
        "IPv4 only": answer.only_ipv4,
        "IPv6 only": answer.only_ipv6,
    }
    for line in traffic_lines(kinds, more):
        yield f"      {line}"
    if answer.example:
        for line in example_lines(answer.example):
            yield f"        {line}"
    elif answer.error:
        yield f"        {answer.error}"
