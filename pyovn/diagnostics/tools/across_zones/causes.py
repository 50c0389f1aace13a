"""Explains a lost packet by a remote port that is missing, or that differs from the real one."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.catalogue.fault import Row
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.model.zones.agreement import Disagreement
from pyovn.diagnostics.model.zones.join import unmarked


def with_disagreements(answer: Answer, found: Iterable[Disagreement], next_hop: str) -> Answer:
    """A *no* with the disagreements about the ports of its path, whose hops have zones. `next_hop` is that of the route
    that it blames.

    A disagreement becomes the cause if it concerns that next hop, or if no row is blamed. Otherwise it is a note.
    """
    hops = (*answer.way, *answer.back)
    passed = {unmarked(name) for hop in hops for name in (hop.inport, hop.outport)}
    for each in found:
        if each.home is None or all(hop.zone != each.zone for hop in hops):
            continue
        port = each.home.port.logical_port
        sentence = f"in zone {each.zone}, {each.table} {each.row}: {each.fact}"
        is_next_hop = each.zone == answer.zone and next_hop in map(str, addresses_in(each.home.entries))
        if is_next_hop or (port in passed and answer.row is None):
            advice = (
                f"the program that copies {port} into zone {each.zone}, such as ovnkube or ovn-ic, must correct this; "
                "is it running?"
            )
            answer = replace(
                answer, notes=(f"as a result, {answer.sentence}", *answer.notes), remedy=(), owner=(), advice=(advice,)
            )
            answer = replace(answer, sentence=sentence, row=Row(each.table, each.row, each.column), zone=each.zone)
            next_hop = ""
        elif port in passed:
            answer = replace(answer, notes=(*answer.notes, sentence))
    return answer
