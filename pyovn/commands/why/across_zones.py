"""`pyovn why` for a directory, an archive or several zones."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.cli.answers.apply_fixes import apply_fixes
from pyovn.commands.call import Call
from pyovn.commands.why.early_verdict import EarlyVerdict
from pyovn.commands.why.replies import about_groups, reply_for
from pyovn.commands.why.reply import Reply
from pyovn.diagnostics.engine.explain.from_words import answer_to
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.tools.across_zones.answer import answer_across
from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork

SEARCH_PROBLEMS = "no fix was found; `pyovn problems` examines and compares all zones"


def reply_across_zones(call: Call, words: Sequence[str], verdict: EarlyVerdict) -> Reply:
    def ask(network: ZoneNetwork) -> None:
        if answer_to(network, words, ["no-hosts"], (), may_use_twin=False) is None:
            about_groups(network, words, ["no-hosts"])

    network = call.databases.network(words[:2], ask)
    assert isinstance(network, ZoneNetwork)

    def announce(untested: Answer) -> None:
        verdict.announce(reply_for(network, untested, call.options).output)

    found = answer_across(network, words, call.options, apply_fixes, announce=announce, progress=verdict.progress)
    if found is None:
        return about_groups(network, words, call.options, network.localized)
    return reply_for(network, found, call.options, last_resort=SEARCH_PROBLEMS)
