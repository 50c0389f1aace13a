"""Tests the fix that `pyovn why` suggests on copies of the databases. Reports whether it works, which further commands are needed, and
which other traffic it allows.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from io import StringIO
from typing import Any

from pyovn.cli import nbctl
from pyovn.cli.client import ServerError
from pyovn.cli.copies import ReadOnlyClient
from pyovn.cli.why.preview import MAX_STEPS
from pyovn.cli.why.text import MAX_NAMES
from pyovn.core.value import replace
from pyovn.diagnostics.explain.answer import answer
from pyovn.diagnostics.explain.notes import NOT_COMPILED
from pyovn.diagnostics.explain.result import NOT_ALWAYS, Answer
from pyovn.diagnostics.explain.sample_address import NOTES, with_sample_address
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.words import counted, is_complete, some_of
from pyovn.diagnostics.policy.consequences import consequences
from pyovn.diagnostics.policy.difference import TrafficChange
from pyovn.diagnostics.policy.preview import Preview
from pyovn.schemas import vswitch

MAX_COMMANDS, MAX_LINES = 12, 6
UNTESTED = "the fix may also allow packets that were not tested: --preview tests low source ports, forged packets and fragments"
UNTESTED_IN_PREVIEW = "the fix may also allow packets that were not tested, such as replies to forged packets"
"""No test covers all packets (see `consequences.NOT_EXAMINED`), so the effect never says that a fix allows nothing else."""


class _PreviewClient(ReadOnlyClient):
    """A `Client` that commits its transactions to a `Preview` instead of a server."""

    def __init__(self, preview: Preview) -> None:
        super().__init__(preview.stores[0].database, "the copy")
        self._preview = preview

    def call(self, method: str, params: list[Any], /) -> Any:
        if method != "transact" or all(operation["op"] == "select" for operation in params[1:]):
            return super().call(method, params)
        if (error := self._preview.transact(params[1:])) is not None:
            raise ServerError(error)
        return [{"uuid": ["uuid", ""]} for _ in params[1:]]


def tried(
    original: Answer,
    preview: Preview,
    source: str,
    destination: str,
    *,
    thoroughly: bool = False,
    on_hosts: bool = True,
    interfaces: Sequence[vswitch.Interface] = (),
) -> Answer:
    """Test the fix (`remedy`) of a negative answer on a copy; the fix must satisfy `is_complete`.

    Returns the answer with any further commands that are needed, and with the fix's effect on other traffic. Only ordinary packets
    are considered, unless `thoroughly` is set; then the analysis is that of `ovn-nbctl --preview`.
    """
    # If the traffic already passes in the copy, no fix is needed: the copy's logical flows include changes that the real ovn-northd
    # has not processed yet.
    if answer(*preview.fetches, source, destination, original.traffic, on_hosts=on_hosts, interfaces=interfaces).reached:
        sentence = f"the northbound database allows it, but {NOT_COMPILED}"
        notes = (f"at present, {original.sentence}", *(note for note in original.notes if note != NOT_COMPILED))
        return replace(original, sentence=sentence, row=None, remedy=(), owner=(), notes=notes)
    commands, after, output = list[str](), original, StringIO()
    notes = original.notes
    while not after.reached and is_complete(after.remedy) and after.remedy[0] not in commands and len(commands) < MAX_COMMANDS:
        commands.append(after.remedy[0])
        notes = (*(note for note in after.notes if note in NOTES.values() and note not in notes), *notes)
        words = shlex.split(with_sample_address(commands[-1]), comments=True)[1:]
        if nbctl.run(words, {}, out=output, err=output, connect=lambda target: _PreviewClient(preview)):
            effect = f"a copy of the database rejects the fix: {output.getvalue().splitlines()[-1]}"
            return replace(original, remedy=tuple(commands), effect=effect, notes=notes)
        try:
            after = answer(*preview.fetches, source, destination, original.traffic, on_hosts=False)
        except Unclear as error:
            after = replace(original, sentence=str(error), remedy=())
    changes = consequences(preview, None, MAX_STEPS if thoroughly else MAX_STEPS // 10, unusual=thoroughly)
    others = [each for each in changes.reachability if not _is_asked(each, original, after)]
    is_opening = {each: not each.change.startswith(("lost", "only")) for each in others}
    opens, closes = (tuple(_lines([each for each in others if is_opening[each] == wanted])) for wanted in (True, False))
    is_enough = after.reached and not any(note.startswith(NOT_ALWAYS) for note in after.notes)
    sample = "with one sample address for CIDR, " if any(with_sample_address(each) != each for each in commands) else ""
    effect = f"{sample}the traffic passes in a test copy of the network" if is_enough else f"not enough; in a test copy, {after.sentence}"
    # The copy has no ovn-controller, so report a fix as not verified if hosts would have to act on it.
    if after.reached and on_hosts and not (hosted := answer(*preview.fetches, source, destination, original.traffic)).reached:
        effect = (
            f"not verified; the logical network of a test copy allows the traffic, but with the hosts as they are now, {hosted.sentence}"
        )
    effect = "; ".join((effect, UNTESTED_IN_PREVIEW if thoroughly else UNTESTED, *changes.left_out))
    needs = tuple(f"{each.table} {each.row}: {each.sentence}" for each in changes.dependencies)
    return replace(original, remedy=tuple(commands), effect=effect, opens=opens, closes=closes, depends=needs, notes=notes)


def _is_asked(change: TrafficChange, before: Answer, after: Answer) -> bool:
    """Whether a change affects only the traffic that the question is about."""
    line, targets = change.line, {before.destination, after.destination.rpartition("@")[2]}
    is_pair = line.senders_briefly == (before.source,) and line.pairs == 1 and line.targets_briefly[0] in targets
    return change.change == "gained" and is_pair and line.traffic == before.traffic


def _lines(changes: Sequence[TrafficChange]) -> Iterator[str]:
    for each in changes[:MAX_LINES]:
        line, marks = each.line, [word for word in ("one way", "sometimes") if word in each.change] + ["IPv6"] * each.ipv6
        ends = " → ".join(some_of(names, MAX_NAMES) for names in (line.senders_briefly, line.targets_briefly))
        yield f"{ends}  {', '.join([line.traffic, *marks, *[f'such as {line.how}'] * bool(line.how)])}"
    if rest := changes[MAX_LINES:]:
        yield f"… and {counted(sum(each.line.pairs for each in rest), 'more pair')}; pyovn preview --all shows them"
