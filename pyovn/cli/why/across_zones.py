"""`pyovn why` for a directory, an archive or several zones.

A fix is for one zone, and is tested on a copy of that zone.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterator, Sequence

from pyovn.catalogue.evidence import Evidence
from pyovn.cli.why.apply_fixes import apply_fixes
from pyovn.cli.why.early_verdict import EarlyVerdict
from pyovn.cli.why.invocation import QuestionRun
from pyovn.cli.why.replies import about_groups, reply_for
from pyovn.cli.why.reply import Reply
from pyovn.cli.zones import ZoneNetwork
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.from_words import answer_to
from pyovn.diagnostics.engine.explain.result import MAX_NAMES, Answer
from pyovn.diagnostics.tools.policy.consequences import MAX_STEPS
from pyovn.diagnostics.tools.repair import COPYING
from pyovn.diagnostics.tools.repair.search import repaired
from pyovn.diagnostics.tools.repair.trial import ONLY_THIS_ZONE, Copy

SEARCH_PROBLEMS = "the rows do not show a fix; `pyovn problems` examines and compares all zones"


def reply_across_zones(call: QuestionRun, words: Sequence[str], verdict: EarlyVerdict) -> Reply:
    def ask(network: ZoneNetwork) -> None:
        if answer_to(network, words, ["no-hosts"], (), may_use_twin=False) is None:
            about_groups(network, words, ["no-hosts"])

    network = call.network(words[:2], ask)
    assert isinstance(network, ZoneNetwork)

    def announce(untested: Answer) -> None:
        verdict.announce(reply_for(network, untested, call.options).output)

    found = answer_across(network, words, call.options, announce=announce, progress=verdict.progress)
    if found is None:
        return about_groups(network, words, call.options, network.localized)
    return reply_for(network, found, call.options, last_resort=SEARCH_PROBLEMS)


def answer_across(
    network: ZoneNetwork,
    words: Sequence[str],
    options: Collection[str],
    *,
    announce: Callable[[Answer], None] = lambda untested: None,
    progress: Callable[[str], None] = lambda text: None,
) -> Answer | None:
    """The answer to a question about one packet or one service, with its fix tested. None if the question
    is broader.
    """
    found = answer_to(network, words, options, ())
    if found is None:
        return None
    zone = network.zone_of(found)
    first = network.localized(found)
    first = _with_leads_in_zone(network, found, first)
    if not first.needs_copy or "no-preview" in options:
        return first
    announce(first)
    progress(COPYING)
    copy = network.copy_of(zone)

    def ask(on_hosts: bool, *, needs_cause: bool = True) -> Answer:
        changed = network.after(zone, copy)
        again = answer_to(
            changed,
            words,
            [] if on_hosts else ["no-hosts"],
            (),
            needs_every_path=bool(copy.rows) and not on_hosts,
            needs_cause=needs_cause,
        )
        again = changed.localized(again) if again else first
        return (
            again
            if again.zone in ("", first.zone)
            else replace(again, sentence=f"in zone {again.zone}, {again.sentence}", remedy=())
        )

    max_steps = None if "preview" in options else MAX_STEPS
    max_names = sys.maxsize if "all" in options else MAX_NAMES
    tested = repaired(first, Copy(copy, ask, apply_fixes, "no-hosts" not in options, max_steps, max_names, progress))
    if not (network.joined and tested.effect):
        return tested
    return replace(
        tested,
        effect=f"{tested.effect.removesuffix(ONLY_THIS_ZONE)}; other traffic was compared only in zone {zone.name}",
    )


def _with_leads_in_zone(network: ZoneNetwork, found: Answer, localized: Answer) -> Answer:
    """The localized answer with those of its leads that are in the zone of its copy, and have the names of
    that zone.
    """
    if localized.leads is None or network.joined is None:
        return localized
    zone = network.zone_of(found)

    def in_zone(leads: tuple[Evidence, ...]) -> Iterator[Evidence]:
        for lead in leads:
            if network.joined and network.zone_of(replace(found, row=lead.row)) is zone:
                yield replace(lead, remedy=tuple(network.joined.in_zone(zone, fix) for fix in lead.remedy))

    leads = localized.leads
    return replace(
        localized,
        leads=replace(leads, alternatives=tuple(in_zone(leads.alternatives)), removals=tuple(in_zone(leads.removals))),
    )
