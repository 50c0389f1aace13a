"""The ACLs and load balancers of switches and routers, whether attached directly or through shared groups."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.model.clouds.known import service_name
from pyovn.diagnostics.model.endpoints.directory import Directory
from pyovn.diagnostics.tools.picture.picture import Rule, RuleKind, RuleSet
from pyovn.ovsdb.row import Ref
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb


class Rules:
    """Finds the ACLs and load balancers of each switch and router. `faults` maps a row's UUID to its problems."""

    def __init__(self, store: Store, faults: Mapping[str, Sequence[Fault]], names: Directory) -> None:
        self._store = store
        self._faults = faults
        self._names = names
        groups = store.rows(nb.LoadBalancerGroup).values()
        self._shared = {row.uuid: self._balancers(row.uuid, f"group {row.name}", row.load_balancer) for row in groups}
        self._by_switch = defaultdict[str, list[RuleSet]](list)
        switches = {port: row.uuid for row in store.rows(nb.LogicalSwitch).values() for port in row.ports}
        for group in sorted((row for row in store.rows(nb.PortGroup).values() if row.acls), key=lambda row: row.name):
            acls = self._acls(group.uuid, f"port group {group.name}", group.acls)
            for switch in {switches[port] for port in group.ports if port in switches}:
                self._by_switch[switch].append(acls)

    def of(self, row: nb.LogicalSwitch | nb.LogicalRouter) -> tuple[RuleSet, ...]:
        """The rule sets that apply to a switch or router."""
        acls = self._acls(row.uuid, "", getattr(row, "acls", ())), *self._by_switch.get(row.uuid, ())
        balancers = (
            self._balancers(row.uuid, "", row.load_balancer),
            *filter(None, map(self._shared.get, row.load_balancer_group)),
        )
        return tuple(each for each in (*balancers, *acls) if each.rules)

    def _acls(self, holder: str, title: str, refs: Iterable[Ref[nb.ACL]]) -> RuleSet:
        rows = list(filter(None, map(self._store.rows(nb.ACL).get, refs)))
        rows.sort(key=lambda row: (row.direction, row.tier, -row.priority, row.match))
        rules = (self._rule(row.uuid, f"{row.direction} {row.priority} {row.action}", row.match) for row in rows)
        return _rule_set(f"{holder} acls", "ACL", title, tuple(rules))

    def _balancers(self, holder: str, title: str, refs: Iterable[Ref[nb.LoadBalancer]]) -> RuleSet:
        rows = list(filter(None, map(self._store.rows(nb.LoadBalancer).get, refs)))
        details = (
            "; ".join(f"{vip} → {backends or 'no backends'}" for vip, backends in row.vips.items()) for row in rows
        )
        rules = (
            self._rule(row.uuid, self._names.shown(nb.LoadBalancer, row.uuid), detail, service_name(row.external_ids))
            for row, detail in zip(rows, details)
        )
        return _rule_set(
            f"{holder} load balancers", "load balancer", title, tuple(sorted(rules, key=lambda rule: rule.title))
        )

    def _rule(self, uuid: str, title: str, detail: str, service: str = "") -> Rule:
        return Rule(uuid, title, detail, tuple(self._faults.get(uuid, ())), service)


def _rule_set(ref: str, kind: RuleKind, title: str, rules: tuple[Rule, ...]) -> RuleSet:
    return RuleSet(ref, kind, title, rules, tuple(problem for rule in rules for problem in rule.problems))
