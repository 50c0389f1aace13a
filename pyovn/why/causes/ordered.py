"""Why a packet does not arrive: everything that keeps it from arriving, in the order in which it would meet that."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.pipeline import Stage
from pyovn.reach.values import OUTPORT
from pyovn.why.causes.balancing import bypassed, hairpin, misunderstood
from pyovn.why.causes.dropped import dropped
from pyovn.why.causes.hosts import on_way
from pyovn.why.causes.machines import absent
from pyovn.why.causes.outside import unanswerable, unknown_outside, unmasked, untranslated
from pyovn.why.causes.permissions import unclaimable
from pyovn.why.endpoints import INTERNET
from pyovn.why.question import Question
from pyovn.why.result import Cause, Row
from pyovn.why.words import nbctl


def causes(question: Question) -> Iterator[Cause]:
    """All causes; the first one decides."""
    yield from absent(question, question.start.port)
    yield from strangers(question)
    yield from unknown_outside(question)
    there, back = question.there, question.back
    if there is not None:
        yield from bypassed(question, there)
        yield from on_way(question, there)
        if not there.arrived:
            # What is wrong with the receiver explains why its switch cannot deliver.
            is_undelivered = there.tables and there.tables[-1].stage in (Stage.LS_IN_L2_LKUP, Stage.LS_IN_L2_UNKNOWN)
            is_unanswered = not there.resolved and there.next_hop == there.destination
            yield from absent(question, question.goal.port or question.receiver(there)) if is_undelivered or is_unanswered else ()
            yield from unclaimable(question, there) if is_unanswered or there.resolved else ()
            yield from untranslated(question, there)
            yield dropped(question, there)
        elif back is None:
            yield from misunderstood(question, there)
        elif there.seen_source == there.seen_destination:
            yield hairpin(question, there)
            return
        yield from unanswerable(question, there)
        yield from unmasked(question, there)
    yield from absent(question, there.departed if there and there.arrived else question.goal.port)
    if back is not None:
        yield from on_way(question, back)
        # Stateful ACLs drop a reply from another address at the last port; without them the machine does.
        is_home = back.resolved and question.network.port_at(back.tables[-1].packet[OUTPORT]) is question.entry
        if back.arrived or (is_home and back.tables[-1].stage in (Stage.LS_OUT_ACL_EVAL, Stage.LS_OUT_ACL_ACTION)):
            yield from misunderstood(question, back)
        yield from () if back.arrived else [dropped(question, back)]
    if question.later is not None and not question.later.arrived:
        yield dropped(question, question.later)


def strangers(question: Question) -> Iterator[Cause]:
    """Two ends that cannot speak to each other at all."""
    start, goal = question.start, question.goal
    if question.entry is None:
        outside = "" if start == INTERNET else f"{start.name} is not a VM of this network, and "
        yield Cause(f"{outside}no physical network leads to {goal.name}: no connected switch has a port of type localnet")
    elif not start.addresses or not goal.addresses:
        yield Cause(f"{(goal if start.addresses else start).name} has no IP address")
    elif not question.families:
        kinds = ["IPv6" if ":" in end.addresses[0] else "IPv4" for end in (start, goal)]
        fact = f"{start.name} has only an {kinds[0]} address, and {goal.name} only an {kinds[1]} one"
        port, missing = (goal.port, kinds[0]) if goal.port else (start.port, kinds[1])
        remedy = (nbctl("lsp-set-addresses", port.name, f"{port.addresses[0]} {missing.upper()}"),) if port and port.addresses else ()
        yield Cause(fact, Row("Logical_Switch_Port", port.name, "addresses") if port else None, remedy)
