"""`pyovn why --history`: names the northbound transaction that broke a connection."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from pyovn.catalogue.fix import Fix, command, is_certain, is_testable, notes_of
from pyovn.cli.answers.readable import readable_answer
from pyovn.cli.answers.text import answer_lines, as_json, as_text, fields_of
from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.copies import without_flows
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.why.history_log import default_file, find_log, usual_log
from pyovn.commands.why.history_text import history_lines
from pyovn.commands.why.replies import exit_status
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import is_one_kind, traffic_of
from pyovn.diagnostics.engine.explain.from_words import pair_answer
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.model.database.scratch import rows_without_flows
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.history import undo_plan
from pyovn.diagnostics.tools.history.inquiry import ONE_PACKET, Inquiry, examined
from pyovn.diagnostics.tools.history.result import History, WithHistory
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.suspects import Suspects
from pyovn.diagnostics.tools.history.timeline import Log, state_in
from pyovn.diagnostics.tools.history.trial import Outcome
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import nb, sb, vswitch

MAX_RECENT_STATES = 8
"""The number of earlier states that `pyovn why` tests without `--history`."""


class _Request:
    """The `Request` of a command line."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self.options = call.options

    def outside(self) -> Outside:
        return self._call.databases.outside()

    def backup(self) -> Rows | None:
        if "backup" not in self.options:
            return None
        database, _ = self._call.host.records(nb.SCHEMA, self.options["backup"])
        return state_in(database)

    def southbound(self) -> Sequence[Change]:
        call = self._call
        if call.databases.is_file(SOUTHBOUND):
            return rows_without_flows(call.databases.file(SOUTHBOUND))
        return without_flows(call.databases.open(SOUTHBOUND).client, sb)

    def progress(self, text: str) -> None:
        self._call.host.progress(text)

    def shown(self, network: ReadNetwork, answer: Answer) -> Answer:
        return answer if "json" in self.options else readable_answer(network, answer)

    def headline(self, outcome: Outcome) -> str:
        return _headline(outcome)

    def undo_command(self, log: Log, names: Sequence[str]) -> Fix:
        call = self._call
        # `pyovn undo` cannot read a file in an archive. The server's own file has the same transactions.
        is_collected = call.databases.northbound_source is not None
        options = [] if is_collected or log.file == default_file(call) else [f"--file={log.file}"]
        if call.databases.given(NORTHBOUND) and not call.databases.is_file(NORTHBOUND):
            options.append(f"--db={call.databases.remote(NORTHBOUND)}")
        options += (f"--{name}={value}" for name, value in call.databases.tls.items())
        return command(*undo_plan.NAME.split(), *options, *names)


def run(
    call: Call,
    words: Sequence[str],
    interfaces: Sequence[Mapping[str, object]],
    amend: Callable[[Answer], Answer],
) -> int:
    """Answer the question, and search for the cause unless the answer is *yes*. `amend` adds this machine's faults to
    an answer.
    """
    if not is_one_kind(traffic_of(words[2:] or ["icmp"])) or "packets" in call.options:
        raise CommandError(ONE_PACKET)
    try:
        now, history = _examined(
            call, Inquiry(_Request(call), words, find_log(call)), typed_rows(vswitch.Interface, interfaces), amend
        )
    finally:
        call.host.progress("")
    answer = now.answer or Answer(words[0], words[1], " ".join(words[2:]) or "icmp", now.sentence, verdict=Verdict.NO)
    if history.causes:
        answer = replace(answer, remedy=(), advice=())
    if "json" in call.options:
        call.out.write(as_json(fields_of(answer) | fields_of(WithHistory(history))))
    else:
        head = [_headline(now), ""] if history.causes else answer_lines(answer)
        call.out.write(as_text([*head, *history_lines(history, everything="all" in call.options)]))
    return exit_status(answer.verdict, answer.always)


def from_log(
    call: Call,
    words: Sequence[str],
    local_rows: Sequence[Mapping[str, object]],
    amend: Callable[[Answer], Answer],
) -> str:
    """The output for a negative answer, with the row and the fix of the recent transaction that has caused it. Empty if
    there is no log, or if a short search finds nothing.
    """
    # A server may have closed an idle connection while the fix was tested.
    call.databases.close()
    try:
        return _from_log(call, words, typed_rows(vswitch.Interface, local_rows), amend)
    except Unclear, Unreachable:
        return ""


def _from_log(
    call: Call, words: Sequence[str], interfaces: Sequence[vswitch.Interface], amend: Callable[[Answer], Answer]
) -> str:
    log = usual_log(call)
    if log is None or not log.timeline.end:
        return ""
    network = call.databases.network()
    answer = pair_answer(network, words, call.options, interfaces)
    if answer is None or answer.leads is None:
        return ""
    positions = Suspects(log.timeline, words[:2], answer).recent_positions(log.timeline.commits, MAX_RECENT_STATES)
    if not positions:
        return ""
    shown = amend(answer if "json" in call.options else readable_answer(network, answer))
    _, history = _examined(call, Inquiry(_Request(call), words, log, positions, answer.leads), interfaces, amend)
    # A command that rests on a guess is still of more use than advice.
    if history.result != "found" or (is_testable(answer.remedy) and not is_certain(history.remedy)):
        return ""
    return _with_logged_cause(shown, history, call.options)


def _with_logged_cause(answer: Answer, history: History, options: Collection[str]) -> str:
    """The output for an answer whose row and fix come from its history."""
    notes = tuple(note for note in answer.notes if note not in notes_of(answer.remedy))
    answer = replace(answer, row=history.row or answer.row, notes=notes, remedy=(), advice=(), owner=())
    if "json" not in options:
        return as_text([*answer_lines(answer), *history_lines(history, everything="all" in options)])
    answer = replace(answer, remedy=history.remedy, advice=history.advice, owner=history.owner)
    answer = replace(answer, effect=history.effect, opens=history.opens, closes=history.closes)
    return as_json(fields_of(answer) | fields_of(WithHistory(history)))


def _examined(
    call: Call, inquiry: Inquiry, interfaces: Sequence[vswitch.Interface], amend: Callable[[Answer], Answer]
) -> tuple[Outcome, History]:
    """The present outcome and its history, with the hosts if their database answers."""
    if "no-hosts" in call.options:
        return examined(inquiry, None)
    try:
        live = inquiry.live(call.databases.network(), interfaces, amend)
    except Unreachable as error:
        note = f"the hosts were not examined, because {error.remote} does not answer"
        inquiry.log = inquiry.log._replace(notes=(*inquiry.log.notes, note))
        live = None
    finally:
        # A server would close an idle connection during a long search.
        call.databases.close()
    return examined(inquiry, live)


def _headline(outcome: Outcome) -> str:
    return next(answer_lines(outcome.answer)) if outcome.answer else f"no: {outcome.sentence}"
