"""The logical flows of the QoS rules that limit a rate.

Each has an OpenFlow meter of its own, which counts the packets that pass the flow, and those that it drops.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.diagnostics.tools.traffic.rows import QOS_STAGES, Rows, hint_of, stage_of
from pyovn.diagnostics.tools.traffic.series import Count, Kind, Labels, QosRule, Series, Subject
from pyovn.logical.user_rules import original_match
from pyovn.schemas import sb

_METER = re.compile(r"set_meter\((\d+)")


def _is_limit(row: sb.LogicalFlow) -> bool:
    return stage_of(row) in QOS_STAGES and bool(hint_of(row) and _METER.search(row.actions))


class RateLimits:
    def __init__(self, rows: Rows) -> None:
        self._rows = rows
        self._by_hint = {hint_of(row): row for row in rows.of(sb.LogicalFlow) if _is_limit(row)}

    def counted_on(self, datapath: str) -> Iterator[tuple[sb.LogicalFlow, tuple[Series, ...]]]:
        """The logical flows of a datapath that have a rate limit, each with its series."""
        for row in filter(_is_limit, self._rows.flows_on(datapath)):
            yield row, (Series(Subject(Kind.QOS_RULE, (QosRule(hint_of(row)),)), Count.PACKETS),)

    def labels(self, owner: QosRule) -> Labels | None:
        row = self._by_hint.get(owner.ident)
        if row is None:
            return None
        return {
            "qos": owner.ident,
            "rate_kbps": _METER.findall(row.actions)[0],
            "direction": "from-lport" if stage_of(row).startswith("ls_in_") else "to-lport",
            "priority": str(row.priority),
            "match": original_match(row.match, row.tags),
        }
