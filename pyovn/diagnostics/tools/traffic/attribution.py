"""The series of each flow and the labels of each subject, for one state of the databases."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.tools.traffic.acls import Acls
from pyovn.diagnostics.tools.traffic.balancers import Balancers
from pyovn.diagnostics.tools.traffic.floating_ips import FloatingIps
from pyovn.diagnostics.tools.traffic.ports import Ports
from pyovn.diagnostics.tools.traffic.rate_limits import RateLimits
from pyovn.diagnostics.tools.traffic.rows import Rows, Tables, cookie_of
from pyovn.diagnostics.tools.traffic.series import Acl, FloatingIp, Kind, Labels, Owner, QosRule, Series, Subject, Vip


class FlowOrigin(NamedTuple):
    """The properties by which an OpenFlow flow is traced to a logical flow. Cookies alone can collide."""

    cookie: int
    priority: int


class Attribution:
    """Computes its results on first use, and keeps them."""

    def __init__(self, tables: Tables) -> None:
        self._rows = Rows(tables)
        self.ports = Ports(self._rows)
        self._floating_ips = FloatingIps(self._rows)
        self._balancers = Balancers(self._rows)
        self.most_backends = self._balancers.most_backends
        self._acls = Acls(self._rows)
        self._rate_limits = RateLimits(self._rows)
        self._counted: dict[int, dict[FlowOrigin, tuple[Series, ...]]] = {}
        self._labels: dict[Subject, Labels | None] = {}

    def counted_on(self, datapath_key: int) -> dict[FlowOrigin, tuple[Series, ...]]:
        """The series of a datapath's logical flows."""
        if datapath_key not in self._counted:
            counted = self._counted[datapath_key] = {}
            datapath = self._rows.datapath_by_key.get(datapath_key, "")
            for source in (self._floating_ips, self._balancers, self._acls, self._rate_limits):
                for row, series in source.counted_on(datapath):
                    counted[FlowOrigin(cookie_of(row), row.priority)] = series
        return self._counted[datapath_key]

    def labels(self, subject: Subject) -> Labels | None:
        """The labels that have a value; None if one of the subject's rows has been deleted."""
        if subject not in self._labels:
            found = [self._labels_of(subject.kind, owner) for owner in subject.owners]
            existing = [labels for labels in found if labels is not None]
            self._labels[subject] = _joined(existing) if len(existing) == len(found) else None
        return self._labels[subject]

    def _labels_of(self, kind: Kind, owner: Owner) -> Labels | None:
        match owner:
            case FloatingIp():
                return self._floating_ips.labels(owner)
            case Vip():
                return self._balancers.labels(owner)
            case Acl():
                return self._acls.labels(owner)
            case QosRule():
                return self._rate_limits.labels(owner)
        return self.ports.port_labels(owner) if kind is Kind.PORT else self.ports.gateway_labels(owner)


def _joined(several: list[Labels]) -> Labels:
    """The labels of a subject. Where its owners differ, a label lists their values in the same order."""
    joined = {}
    for name in dict.fromkeys(name for labels in several for name in labels):
        values = [labels.get(name, "") for labels in several]
        if any(values):
            joined[name] = values[0] if len(set(values)) == 1 else ",".join(values)
    if len(several) > 1:
        joined["shared"] = "true"
    return joined
