"""The logical flows that count the packets of ACLs.

These are the flows of the evaluation stages that have an ACL's priority. On a switch that tracks connections, an ACL
has one flow for packets that may open a connection, and one for later packets. Replies are allowed before any ACL is
evaluated, so no flow counts them for an ACL.

Equal ACLs share their flows, even on different switches. Only the northbound database can tell which ACLs those are.
Without it, their packets count for the one that the flow's hint names.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

from pyovn.diagnostics.model.clouds import known
from pyovn.diagnostics.tools.traffic.rows import ACL_STAGES, Rows, grouped, hint_of, stage_of
from pyovn.diagnostics.tools.traffic.series import Acl, Count, Kind, Labels, Series, subject_of
from pyovn.logical.user_rules import original_match
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import ACLOptions

_FROM_LPORT, _AFTER_LB, _TO_LPORT = ACL_STAGES
_PRIORITIES = range(1000, 1000 + 32768)
"""The priorities of the flows for the ACL priorities 0 to 32767."""
_MATCH = re.compile(r"(?:reg8\[30\.\.31\] == (\d) && )?(?:reg0\[(\d+)\] == 1 && )?\((.*)\)", re.DOTALL)
"""The tier, the register bit for the state of the connection, and the ACL's own match."""
_MAY_OPEN_CONNECTION = "7"
_VERDICT = re.compile(r"reg8\[(1[678])\] = 1;")
_ACTIONS = {"16": "allow", "17": "drop", "18": "reject"}
_LOG = re.compile(r'log\(name="(.*)", severity=')


class _Rule(NamedTuple):
    """The columns of an ACL that decide which packets its flows take, and their fate."""

    stage: str
    tier: int
    priority: int
    match: str
    action: str


def _rule_of_acl(row: nb.ACL) -> _Rule:
    if row.direction == "to-lport":
        stage = _TO_LPORT
    elif ACLOptions.apply_after_lb(row.options):
        stage = _AFTER_LB
    else:
        stage = _FROM_LPORT
    return _Rule(stage, row.tier, row.priority, row.match, row.action.partition("-")[0])


def _is_of_acl(row: sb.LogicalFlow) -> bool:
    return row.priority in _PRIORITIES and stage_of(row) in ACL_STAGES and bool(hint_of(row))


def _rule_of_flow(row: sb.LogicalFlow) -> _Rule:
    written = original_match(row.match, row.tags)
    parts = _MATCH.fullmatch(written)
    tier, _, match = parts.groups("") if parts else ("", "", written)
    verdict = _VERDICT.search(row.actions)
    action = _ACTIONS[verdict[1]] if verdict else "pass"
    return _Rule(stage_of(row), int(tier or 0), row.priority - _PRIORITIES.start, match, action)


def _opens_connections(row: sb.LogicalFlow) -> bool:
    parts = _MATCH.fullmatch(row.match)
    return parts is not None and parts[2] == _MAY_OPEN_CONNECTION


class Acls:
    def __init__(self, rows: Rows) -> None:
        self._rows = rows
        self._by_rule = grouped(rows.of(nb.ACL), _rule_of_acl)
        self._by_ident = {row.uuid[:8]: row for row in rows.of(nb.ACL)}
        self._switches: dict[str, set[str]] = defaultdict(set)
        for switch in rows.of(nb.LogicalSwitch):
            for acl in switch.acls:
                self._switches[acl].add(switch.uuid)

    def counted_on(self, datapath: str) -> Iterator[tuple[sb.LogicalFlow, tuple[Series, ...]]]:
        """The logical flows of a datapath that count for ACLs, each with its series."""
        switch = self._rows.ids_of(datapath).get("logical-switch", "")
        for row in filter(_is_of_acl, self._rows.flows_on(datapath)):
            rule = _rule_of_flow(row)
            idents = self._idents_of(rule, switch) or [hint_of(row)]
            subject = subject_of(Kind.ACL, (Acl(ident, rule.action) for ident in idents))
            series = [Series(subject, Count.PACKETS)]
            if _opens_connections(row):
                series.append(Series(subject, Count.NEW_PACKETS))
            yield row, tuple(series)

    def _idents_of(self, rule: _Rule, switch: str) -> list[str]:
        """The ACLs with this rule that may apply on a switch. Those of port groups may apply on any."""
        rows = self._by_rule.get(rule, [])
        if len(rows) > 1:
            rows = [row for row in rows if switch in self._switches.get(row.uuid, (switch,))]
        return [row.uuid[:8] for row in rows]

    @cached_property
    def _flows_by_hint(self) -> Mapping[str, sb.LogicalFlow]:
        return {hint_of(row): row for row in self._rows.of(sb.LogicalFlow) if _is_of_acl(row)}

    def labels(self, owner: Acl) -> Labels | None:
        """An ACL's labels. Without its northbound row, it has a name only if it logs."""
        if row := self._by_ident.get(owner.ident):
            rule = _rule_of_acl(row)
            name = row.name or ""
            description = known.describe(nb.ACL, name, row.external_ids)
        elif flow := self._flows_by_hint.get(owner.ident):
            rule = _rule_of_flow(flow)
            logged = _LOG.match(flow.actions)
            name = logged[1] if logged else ""
            description = ""
        else:
            return None
        return {
            "acl": owner.ident,
            "name": name,
            "owner": description,
            "direction": "to-lport" if rule.stage == _TO_LPORT else "from-lport",
            "priority": str(rule.priority),
            "match": rule.match,
            "action": owner.action,
        }
