"""Asks one question in the present network and in its earlier states, and describes the transaction that broke it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import count
from typing import NamedTuple

from pyovn.catalogue.kinds import Kind
from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.from_words import SERVICES, answer_to
from pyovn.diagnostics.engine.explain.result import Answer, Leads
from pyovn.diagnostics.model.database.fetch import Fetch, with_sessions
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.endpoints.groups import is_name, single_end
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, unknown_name
from pyovn.diagnostics.model.network.addresses import parse_address
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.liveness import sessions
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.history.reactions import INTERCONNECTION, NORTHD, daemon_of, trigger_of
from pyovn.diagnostics.tools.history.request import Request
from pyovn.diagnostics.tools.history.result import History, edit_lines, row_of, time_of, transaction_of
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.search import Finding, Search
from pyovn.diagnostics.tools.history.suspects import Suspects
from pyovn.diagnostics.tools.history.timeline import Log, former_names
from pyovn.diagnostics.tools.history.trial import Grade, Outcome, Trial, outcome_of, unless_same_path
from pyovn.diagnostics.tools.history.undo_fix import with_fix, with_untested_fix
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.diagnostics.tools.repair.side_effects import ALSO_RESTORES
from pyovn.ovsdb.change import Change
from pyovn.schemas import nb, sb, vswitch

ONE_PACKET = "--history needs two single endpoints and one kind of packet"
PASSES = "the traffic passes now, so no earlier state was searched"
RECENT = 3
ORIGINS = {
    NORTHD: "check the BFD peer, and the way to it",
    INTERCONNECTION: "search the history of the other availability zone",
}


class Unseen(NamedTuple):
    """A part of the path that the databases do not show."""

    sentence: str
    advice: str


class SeveralPackets(Unclear):
    """The question has no single answer whose states could be compared."""


OTHER_ZONE = Unseen("the traffic passes as far as this availability zone shows", "search the other zone too")


class Inquiry:
    """One question, in the present network and in its earlier states."""

    def __init__(
        self,
        request: Request,
        words: Sequence[str],
        log: Log,
        positions: Sequence[int] = (),
        leads: Leads | None = None,
    ) -> None:
        """A short search has the `positions` to begin with, and the `leads` of the present answer."""
        self._positions = positions
        self._leads = leads
        self.request = request
        self.log = log
        self._tests = count(1)
        self._holders: dict[str, str] = {}
        self._interfaces: Sequence[vswitch.Interface] = ()
        # Without traffic, each answer would also list all traffic that passes.
        self.words = words if words[2:] or words[1] in SERVICES else [*words, "icmp"]
        self.backup = request.backup()

    def answer(
        self, network: ReadNetwork, options: Collection[str], interfaces: Sequence[vswitch.Interface] = ()
    ) -> Answer:
        found = answer_to(network, self.words, options, interfaces)
        if found is None:
            unknown = [
                word for word in self.words[:2] if single_end(network, word) is None and not _is_group(network, word)
            ]
            raise unknown_name(network, unknown[0]) if unknown else SeveralPackets(ONE_PACKET)
        return self.request.shown(network, found)

    def search(self, southbound: Sequence[Change] = (), server: Sessions | None = None) -> tuple[Search, Trial]:
        """Begin a search in the logical network, or with the hosts that a southbound database and its server's sessions
        show.
        """
        self.request.progress("compiling the present network")
        present = self.log.timeline.present
        outside = self.request.outside()

        def ask(north: Fetch, south: Fetch) -> Answer:
            network = ReadNetwork(north, south if server is None else with_sessions(south, server), outside=outside)
            return self.answer(network, ["no-hosts"]) if server is None else self.answer(network, [], self._interfaces)

        def test(rows: Rows) -> Outcome:
            self.request.progress(
                f"searching {counted(self.log.timeline.end, 'transaction')}: test {next(self._tests)}"
            )
            outcome = trial.outcome(rows)
            if self._leads and outcome.answer and self._leads.misses_target(outcome.answer):
                return outcome._replace(grade=Grade.NO)
            return outcome

        northbound = scratch(nb, (Change(*key, None, row) for key, row in present.items()))
        preview = Preview(northbound, scratch(sb, southbound), outside=outside)
        trial = Trial(preview, present, ask, self._holders, former_names(self.log.commits))
        return Search(self.log.timeline, test, self.words[:2], self._positions), trial

    def history(self, search: Search, result: str, *notes: str) -> History:
        log = self.log
        return History(
            log.file, log.begins_ms, log.timeline.end, len(search.outcomes), result, notes=(*notes, *log.notes)
        )

    def found(self, search: Search, trial: Trial, finding: Finding, now: Outcome) -> History:
        after = search.now if finding.position is None else search.outcomes[finding.position + 1]
        _require_upstream_features((finding.before, after))
        later = range(0 if finding.position is None else finding.position + 1, search.timeline.end + 1)
        untested = sum(position not in search.outcomes for position in later)
        notes = []
        if untested:
            notes.append(
                f"{untested:,} of the {len(later):,} later states were not tested; "
                "the traffic may have passed again for a while"
            )
        if not all(cause.difference.is_smallest for cause in finding.causes):
            notes.append("many changes are needed together, so the list may include some that do not matter")
        if search.wanted < Grade.PARTLY:
            notes.append("no tested state has a yes; this transaction made the answer worse")
        if finding.causes[0].is_repaired:
            notes.append("the first cause no longer matters, but the connection has stayed broken")
        causes = tuple(transaction_of(cause.commit, edit_lines(cause.difference)) for cause in finding.causes)
        history = replace(self.history(search, "found", *notes), causes=causes, is_latest=not untested)
        lasting = next(cause for cause in finding.causes if not cause.is_repaired)
        history = replace(history, row=row_of(lasting.difference) if lasting.difference.edits else None)
        history = replace(
            history,
            before=self.request.headline(finding.before),
            after=self.request.headline(after) if after.differs(now) else "",
        )
        if daemon := daemon_of(finding.causes[0]):
            return self._with_trigger(history, finding, daemon)
        self.request.progress("testing the fix")
        return with_fix(
            history,
            self.request,
            self.log,
            [cause for cause in finding.causes if not cause.is_repaired],
            search,
            trial=trial,
        )

    def _with_trigger(self, history: History, finding: Finding, daemon: str) -> History:
        """Put the user's transaction before the change that a daemon has made in response. The daemon would repeat an
        undone change.
        """
        timeline = self.log.timeline
        suspects = Suspects(timeline, self.words[:2], finding.before.answer)
        trigger = None if finding.position is None else trigger_of(timeline, finding.position, suspects)
        if trigger is None:
            return replace(history, advice=(f"{daemon} has made this change; {ORIGINS[daemon]}",))
        note = (
            f"{daemon} made the second change just after the first, the latest one near the path; "
            "no copy can show that they are related"
        )
        causes = (transaction_of(trigger.commit, edit_lines(trigger.difference)), *history.causes)
        history = replace(history, causes=causes, notes=(note, *history.notes))
        return with_untested_fix(history, self.request, self.log, trigger)

    def unseen_part(self, now: Outcome) -> Unseen | None:
        """The reason why a *yes* holds only for a part of the path."""
        if now.answer and now.answer.arrival and (name := now.answer.arrival.forwarder):
            return Unseen(f"the traffic passes only if {name} forwards it", f"check {name} too")
        return OTHER_ZONE if self._leaves_zone(now) else None

    def _leaves_zone(self, now: Outcome) -> bool:
        """Whether an end of the traffic may be in another availability zone."""
        is_outside = (
            now.answer is not None
            and any(hop.kind == "outside" for hop in now.answer.way)
            and INTERNET.key not in self.words[:2]
        )
        rows = self.log.timeline.present.values()
        return is_outside and any(isinstance(row, nb.LogicalSwitchPort) and row.type == "remote" for row in rows)

    def rerouted(self, logical: Search, unseen: Unseen) -> History:
        """The history of traffic that passes as far as these databases show: the latest transaction that changed how it
        passes.
        """
        search = Search(
            logical.timeline, lambda rows: unless_same_path(logical.test(rows), logical.now), self.words[:2]
        )
        finding = search.find(None) if logical.now.grade >= Grade.PARTLY else None
        if finding is None:
            return self.history(
                search, "passes", f"{unseen.sentence}, and no tested state has another path; {unseen.advice}"
            )
        cause = finding.causes[0]
        history = self.history(
            search,
            "rerouted",
            f"{unseen.sentence}; this is the latest change of its path, or of a row on which it depends",
        )
        history = replace(
            history,
            causes=(transaction_of(cause.commit, edit_lines(cause.difference)),),
            before=self.request.headline(finding.before),
        )
        daemon = daemon_of(cause)
        return (
            self._with_trigger(history, finding, daemon)
            if daemon
            else with_untested_fix(history, self.request, self.log, cause)
        )

    def not_found(self, search: Search) -> History:
        _require_upstream_features((search.now, *search.outcomes.values()))
        states = search.timeline.end + 1
        tested = len(search.outcomes)
        places = []
        if self.log.file:
            places.append("any state of the log" if tested == states else f"{tested} of the log's {states:,} states")
        if self.backup is None:
            advice = "to look further back, name a backup by --backup=FILE"
        else:
            places.append("the backup")
            advice = "try an older one, or --history=FILE for the log of a copied file"
        return self.history(search, "not found", f"the answer is no better in {' or '.join(places)}; {advice}")

    def on_hosts(self, logical: Search, now: Outcome, server: Sessions) -> History:
        """The history of traffic whose present answer depends on the hosts."""
        search, trial = self.search(self.request.southbound(), server)
        is_allowed = logical.now.grade >= Grade.UNCONFIRMED
        # If the northbound database allows the traffic, an earlier *unknown* may only hide the fault of a host.
        if finding := search.find(self.backup, least=Grade.UNCONFIRMED if is_allowed else Grade.UNKNOWN):
            history = self.found(search, trial, finding, now)
            history = replace(history, effect=f"{history.effect}; {ALSO_RESTORES}") if history.remedy else history
            return replace(history, notes=("earlier states were tested with the hosts as they are now", *history.notes))
        if not is_allowed:
            return self.not_found(search)
        notes = [
            (
                "the northbound database allows the traffic, and no tested state helps with the present hosts; "
                "run `pyovn doctor` there"
            )
        ]
        recent = tuple(transaction_of(each.commit, edit_lines(each.difference)) for each in logical.suspects(RECENT))
        if recent:
            notes.append(
                "these are the latest transactions near the path; "
                "a host may have reacted to one, which no copy can show"
            )
        return replace(self.history(search, "depends on hosts", *notes), suspects=recent)

    def live(
        self, network: ReadNetwork, interfaces: Sequence[vswitch.Interface], amend: Callable[[Answer], Answer]
    ) -> tuple[Outcome, Sessions]:
        """The present outcome with the hosts, and their sessions."""
        self._interfaces = interfaces
        virtual = network.southbound.where(sb.PortBinding, "type", "virtual")
        self._holders = {row.logical_port: row.virtual_parent for row in virtual if row.virtual_parent}
        return outcome_of(lambda: amend(self.answer(network, self.request.options, interfaces))), sessions(network)


def _require_upstream_features(outcomes: Iterable[Outcome]) -> None:
    """Raise `Unclear` if one of the outcomes on which a result rests depends on a patch of a fork. No file can help
    with past states.
    """
    for outcome in outcomes:
        answer = outcome.answer
        if answer and not answer.certain and (patch := answer.evidence_of(Kind.PATCH_OF_FORK)):
            raise Unclear(f"--history cannot compare the states of the log: {patch.evidence}")


def _is_group(network: ReadNetwork, word: str) -> bool:
    return word == "any" or "," in word or ("/" in word and parse_address(word) is not None) or is_name(network, word)


def examined(inquiry: Inquiry, live: tuple[Outcome, Sessions] | None) -> tuple[Outcome, History]:
    """The present outcome, and its history. The logical network is searched first, because the log has no states of the
    hosts. `live` is the result of `Inquiry.live`, or None if the hosts are not examined.
    """
    log = inquiry.log
    if live and live[0].grade is Grade.YES and not inquiry.unseen_part(live[0]):
        return live[0], History(log.file, log.begins_ms, log.timeline.end, 1, "passes", notes=(PASSES, *log.notes))
    search, trial = inquiry.search()
    now = live[0] if live else search.now
    if now.refusal is SeveralPackets:
        raise SeveralPackets(ONE_PACKET)
    if now.grade is Grade.YES:
        unseen = inquiry.unseen_part(now)
        return now, inquiry.rerouted(search, unseen) if unseen else inquiry.history(search, "passes", PASSES)
    if finding := search.find(inquiry.backup):
        return now, inquiry.found(search, trial, finding, now)
    if all(outcome.answer is None for outcome in (now, *search.outcomes.values())):
        since = f" since {time_of(log.begins_ms)}" if log.begins_ms else ""
        raise Unclear(f"{now.sentence} (the same in all tested states{since}; --backup=FILE looks further back)")
    return now, inquiry.on_hosts(search, *live) if live else inquiry.not_found(search)
