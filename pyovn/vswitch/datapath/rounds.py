"""The revalidator's rounds: they read the datapath's statistics, which feed counters and learning, and remove idle
megaflows.

A round begins about once a second, less often with many megaflows, and works for one share of each event loop
iteration. Code that needs current counters asks for a round with `request`, and waits for it.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from pyovn.core.budget import Steps, finish
from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.vswitch.datapath.actions import ids_in
from pyovn.vswitch.datapath.counters import credit_all, credit_flows, settle
from pyovn.vswitch.datapath.idle import is_expired, remove_idle
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.revalidator import BATCH, credit, revalidate
from pyovn.vswitch.model.classifier import drain
from pyovn.vswitch.model.ofproto import Ofproto, forget_id, has_few_megaflows

ROUND_S, MEGAFLOWS_PER_S = 1.0, 5000
"""The interval between rounds is `ROUND_S`, plus one second for every `MEGAFLOWS_PER_S` megaflows that are not idle."""
MAX_ROUND_S, MIN_LIMIT = 5.0, 10_000
"""If a round takes longer than `MAX_ROUND_S`, the megaflow limit is lowered, but not below `MIN_LIMIT`. It rises again
after shorter rounds.
"""
UNUSED_ID_S = 60.0
"""A recirculation or userdata id that no megaflow uses is kept for about this long. Its packets may be in flight, or
paused.
"""
SPARE_IDS = 10_000
"""If there are far more unused ids than this, only the newest are kept."""
FEW_IDS = 100
"""This many new ids do not justify a search for unused ones."""

LIMIT_GREW = counter("upcall_flow_limit_grew")
LIMIT_SCALED = counter("upcall_flow_limit_scaled")


def tick(ofproto: Ofproto, now: float) -> None:
    """Continue a round, if one is due."""
    if now >= ofproto.rounds.at:
        _advance(ofproto, now)


def _advance(ofproto: Ofproto, now: float) -> None:
    rounds = ofproto.rounds
    if rounds.steps is None:
        rounds.number += 1
        rounds.steps = _round(ofproto, now)
        rounds.began = now
    if ofproto.budget.run(rounds.steps):
        _end_round(ofproto, now)


def request(ofproto: Ofproto, now: float, *, pause_s: float = 0.0) -> int:
    """Ask for a new revalidator round. Counters are up to date once `Rounds.counted` has reached the returned number.

    The round waits at least as long as the previous round took, so that requests cannot use more than half of the time
    of ovs-vswitchd.
    """
    rounds = ofproto.rounds
    rounds.requested = rounds.number + 1
    rounds.schedule(max(now, rounds.ended + max(pause_s, rounds.duration_s)))
    return rounds.requested


def refresh(ofproto: Ofproto, now: float) -> None:
    """Bring all counters and megaflows up to date without a pause."""
    if ofproto.rounds.steps is not None:
        finish(ofproto.rounds.steps)
    finish(_count(ofproto, now))
    credit_all(ofproto)
    revalidate(ofproto)


def refresh_if_cheap(ofproto: Ofproto, now: float) -> None:
    """Like `refresh`, but only if there are few megaflows.

    Otherwise the counters keep their values from the last round.
    """
    if has_few_megaflows(ofproto):
        refresh(ofproto, now)


def refresh_in_steps(ofproto: Ofproto, now: float) -> Steps:
    """Bring all counters up to date. With few megaflows, this is `refresh`."""
    refresh_if_cheap(ofproto, now)
    number = 0 if has_few_megaflows(ofproto) else request(ofproto, now)
    while ofproto.rounds.counted < number:
        _advance(ofproto, now)
        yield


def in_effect(ofproto: Ofproto, now: float) -> Iterator[Megaflow | None]:
    """The datapath's megaflows, with a None for each that is omitted, so that the caller can pause after every item.

    If there are few, their counters are updated first, and expired megaflows are omitted.
    """
    refresh_if_cheap(ofproto, now)
    every = ofproto.changes.every
    is_counted = has_few_megaflows(ofproto)
    for megaflow in drain(list(every)):
        is_omitted = (
            megaflow not in every or megaflow.point.is_packet_out or (is_counted and is_expired(ofproto, megaflow, now))
        )
        yield None if is_omitted else megaflow


def _round(ofproto: Ofproto, now: float) -> Steps:
    rounds = ofproto.rounds
    yield from _count(ofproto, now)
    if rounds.requested >= rounds.number:
        yield from _credit_flows(ofproto)
        rounds.counted = rounds.number
        rounds.counted_at = now
    yield from remove_idle(ofproto, now)
    yield from _forget_ids(ofproto, now)


def _count(ofproto: Ofproto, now: float) -> Steps:
    for usage in ofproto.datapath.dump(now):
        if usage is not None:
            credit(ofproto, (usage,))
        if len(ofproto.unsettled) >= BATCH:
            settle(ofproto)
        yield
    settle(ofproto)


def _credit_flows(ofproto: Ofproto) -> Steps:
    uncredited = list(ofproto.uncredited)
    while uncredited:
        credit_flows(ofproto, uncredited[-BATCH:])
        del uncredited[-BATCH:]
        yield


def _end_round(ofproto: Ofproto, now: float) -> None:
    rounds = ofproto.rounds
    megaflows = len(ofproto.changes.every)
    rounds.steps, rounds.ended, rounds.duration_s, rounds.new_megaflows = None, now, max(0.0, now - rounds.began), None
    rounds.most = max(rounds.most, megaflows)
    rounds.average = (rounds.average + megaflows) // 2
    rounds.interval_s = ROUND_S + max(0, megaflows - rounds.idle_count) / MEGAFLOWS_PER_S
    rounds.at = now + rounds.interval_s if megaflows else NEVER
    if rounds.requested > rounds.counted:
        rounds.schedule(now + min(rounds.duration_s, MAX_ROUND_S))
    limit = rounds.limit
    if rounds.duration_s > MAX_ROUND_S:
        rounds.bearable = max(MIN_LIMIT, rounds.limit // 2, int(megaflows * MAX_ROUND_S / rounds.duration_s))
    elif 2 * rounds.duration_s < MAX_ROUND_S:
        rounds.bearable = min(rounds.bearable * 5 // 4, 1 << 32)
    LIMIT_GREW.count += rounds.limit > limit
    LIMIT_SCALED.count += rounds.limit < limit


def _forget_ids(ofproto: Ofproto, now: float) -> Steps:
    """Drop the recirculation and userdata ids that two searches in a row find unused, or the oldest unused ones if
    there are too many.

    Megaflows that are created during this work may reuse any id, so they are tracked in `Rounds.new_megaflows`.
    """
    by_id = ofproto.by_id
    every = ofproto.changes.every
    rounds = ofproto.rounds
    has_too_many = len(by_id) >= 2 * (SPARE_IDS + len(every))
    has_grown = len(by_id) > rounds.used_id_count * 5 // 4 + FEW_IDS
    if not (has_too_many or (has_grown and now >= rounds.ids_searched_at + UNUSED_ID_S)):
        return
    old = list(islice(by_id, len(by_id) - SPARE_IDS if has_too_many else None))
    megaflows = list(every)
    used = set[int]()
    new = rounds.new_megaflows = []
    for megaflow in drain(megaflows):
        used.update(_ids_of(megaflow))
        yield
    for number in old:
        while new:
            used.update(_ids_of(new.pop()))
            yield
        if number in used or number not in by_id:
            rounds.unused_ids.discard(number)
        elif has_too_many or number in rounds.unused_ids:
            forget_id(ofproto, number)
        else:
            rounds.unused_ids.add(number)
        yield
    rounds.used_id_count = len(used)
    rounds.ids_searched_at = now


def _ids_of(megaflow: Megaflow) -> tuple[int, ...]:
    return megaflow.point.recirc_id, *ids_in(megaflow.actions)
