"""The counters of one host over time."""

from __future__ import annotations

from collections.abc import Callable

from pyovn.diagnostics.tools.traffic.attribution import Attribution
from pyovn.diagnostics.tools.traffic.ledger import Ledger
from pyovn.diagnostics.tools.traffic.reading import FlowKey, Switch, read
from pyovn.diagnostics.tools.traffic.series import Amount, Entry, Labels, Subject


class Meter:
    """`clock` returns seconds, and never goes back. `Ledger` explains `from_zero`."""

    def __init__(self, clock: Callable[[], float], *, from_zero: bool) -> None:
        self._clock = clock
        self._ledger = Ledger(from_zero=from_zero)
        self._latest: dict[Subject, Entry] = {}
        self._deleted_while_reading: list[FlowKey] | None = None

    def note_deletion(self, key: FlowKey) -> None:
        """Take the switch's report of a deleted flow."""
        if self._deleted_while_reading is None:
            self._ledger.note_deletion(key)
        else:
            self._deleted_while_reading.append(key)

    def entries(self, switch: Switch, attribution: Attribution) -> list[Entry]:
        """Read the switch, and return the totals. Raises `CannotCheck` without having changed them.

        A subject stays until its row is deleted, even if it has moved to another host. So the sum over all hosts does
        not fall.
        """
        self._read(switch, attribution)
        entries = {}
        for subject, amounts in list(self._ledger.totals.items()):
            labels = attribution.labels(subject)
            if labels is None:
                del self._ledger.totals[subject]
                continue
            before = self._latest.get(subject)
            if before is not None and before.labels != labels:
                self._begin_new_series(subject, before, labels)
            entries[subject] = Entry(subject.kind, labels, dict(amounts))
        self._latest = entries
        return list(entries.values())

    def _begin_new_series(self, subject: Subject, before: Entry, labels: Labels) -> None:
        """Take out the packets that were exported under other labels.

        If the tenant has changed, the packets since then go too, because nothing tells whose they were.
        """
        amounts = self._ledger.totals[subject]
        has_same_tenant = labels.get("tenant") == before.labels.get("tenant")
        for events, total in amounts.items():
            old = before.amounts.get(events, Amount()) if has_same_tenant else total
            amounts[events] = Amount(total.packets - old.packets, total.bytes - old.bytes)

    def _read(self, switch: Switch, attribution: Attribution) -> None:
        """Add a reading to the ledger.

        A flow that is deleted during the reading may have been read before or after that. So the report is used only if
        the reading has no flow in its place.
        """
        switch.catch_up()
        deleted = self._deleted_while_reading = []
        try:
            reading = read(switch, attribution, self._clock)
            switch.catch_up()
        finally:
            self._deleted_while_reading = None
        self._ledger.add(reading)
        for key in set(deleted).difference(sample.key for sample in reading.samples):
            self._ledger.note_deletion(key)
