"""Adds up successive readings to totals that never fall, and never have a packet twice.

A flow's counters cannot simply be exported, because flows come and go, and a new flow starts in one of two ways:

- After the old one was deleted, or the switch has restarted, it starts at zero.
- If it directly replaces a flow with the same match and priority, it inherits that flow's counters.

A reading shows a new age in both cases, and upstream's ovn-controller uses both. Only the report of a flow monitor
tells a deletion apart. So the ledger keeps the last sample of each key, and adds the whole of a new sample only if it
knows that the flow started at zero. Otherwise it adds the difference, which can only miss packets.

For example, an ACL's flow has 100 packets. The ACL begins to log, so the flow is replaced, and has 103 at the next
reading: the total rises by 3. Then the switch restarts, and the flow has 120. No flow is older than the last reading,
so the total rises by 120.
"""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass
from math import inf

from pyovn.diagnostics.tools.traffic.reading import DropKey, FlowKey, Reading, Sample
from pyovn.diagnostics.tools.traffic.series import Amount, Count, Subject

MEMORY_S = 600.0
"""How long a flow is remembered after the first reading without it. It may have an heir whose row has not arrived."""
CLOCK_ERROR_S = 1.0
"""The switch may compute an age from a clock that it has read this much earlier."""
NOTHING = Amount()


@dataclass(slots=True)
class _Known:
    """The last sample of a key."""

    sample: Sample
    read_at: float
    deleted: bool = False
    """Whether the switch has reported a deletion since then."""
    missed_at: float = inf
    """The end of the first reading that did not find it."""


class Ledger:
    """With `from_zero`, the totals leave out the packets before the first reading.

    An exporter needs that. If it began with the flows' counters, Prometheus would take them for new packets.
    """

    def __init__(self, *, from_zero: bool) -> None:
        self.totals: dict[Subject, dict[Count, Amount]] = {}
        self._known: dict[Hashable, _Known] = {}
        self._horizon = inf if from_zero else -inf
        """The packets of an unknown flow are new only if it was created after this time."""
        self._last_ended = inf

    def note_deletion(self, key: FlowKey) -> None:
        """Record that a flow was deleted after the last reading had ended."""
        if known := self._known.get(key):
            known.deleted = True

    def add(self, reading: Reading) -> None:
        if self._has_all_flows_new(reading):
            # A port outlasts the flows. Its own age shows whether it is new.
            self._known = {key: known for key, known in self._known.items() if isinstance(key, DropKey)}
        for sample in reading.samples:
            self._add_sample(sample, reading)
        if self._horizon == inf:
            self._horizon = reading.began
        self._forget_missing(reading)
        self._last_ended = reading.ended

    def _has_all_flows_new(self, reading: Reading) -> bool:
        """Whether the switch has restarted since the last reading, or ovn-controller has deleted all flows.

        A reading includes the default flows of some tables, which nothing else replaces.
        """
        ages = (sample.age_s for sample in reading.samples if not isinstance(sample.key, DropKey))
        oldest_s = max(ages, default=inf)
        return reading.began - oldest_s > self._last_ended

    def _add_sample(self, sample: Sample, reading: Reading) -> None:
        if not sample.series and isinstance(sample.key, FlowKey):
            # The flow counts for nothing, or its row has not yet arrived. Then a later reading adds its packets.
            return
        increase = self._increase(self._known.get(sample.key), sample, reading)
        self._known[sample.key] = _Known(sample, reading.ended)
        for subject, events in sample.series:
            amounts = self.totals.setdefault(subject, {})
            total = amounts.get(events, NOTHING)
            amounts[events] = Amount(total.packets + increase.packets, total.bytes + increase.bytes)

    def _increase(self, known: _Known | None, sample: Sample, reading: Reading) -> Amount:
        """The packets of a sample that are certainly new, and belong to its series."""
        if known is None:
            return sample.amount if reading.ended - sample.age_s >= self._horizon else NOTHING
        if _has_begun_at_zero(known, sample, reading):
            return sample.amount
        before = known.sample
        if before.series != sample.series:
            # The flow has changed its owner, and nothing tells how many packets each has had since the last reading.
            return NOTHING
        return Amount(sample.amount.packets - before.amount.packets, sample.amount.bytes - before.amount.bytes)

    def _forget_missing(self, reading: Reading) -> None:
        for key in self._known.keys() - {sample.key for sample in reading.samples}:
            known = self._known[key]
            known.missed_at = min(known.missed_at, reading.ended)
            if known.missed_at < reading.began - MEMORY_S:
                del self._known[key]
                self._horizon = max(self._horizon, known.missed_at)


def _has_begun_at_zero(known: _Known, sample: Sample, reading: Reading) -> bool:
    """Whether a sample certainly has none of the packets of the last one with its key."""
    before = known.sample
    if sample.amount.packets < before.amount.packets or sample.amount.bytes < before.amount.bytes:
        return True
    if isinstance(sample.key, FlowKey):
        return known.deleted and reading.ended - sample.age_s >= known.read_at
    # A modified group keeps its age along with its counters, so a group only has to be newer.
    return reading.began - sample.age_s > known.read_at - before.age_s + CLOCK_ERROR_S
