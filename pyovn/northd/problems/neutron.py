"""Runs the checks of `catalogue/neutron.py` on Neutron's ports and floating IPs. ovn-northd does not run these."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue import neutron
from pyovn.catalogue.fault import Fault
from pyovn.northd.problems.hosts import by_chassis_name
from pyovn.query import Engine, some
from pyovn.schemas.nb import NAT, LogicalSwitchPort, PortGroup


def security_groups(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port that is missing from the port group of one of its security groups."""
    port = db.get(LogicalSwitchPort, ref)
    if port is None:
        return
    holders = db.referrers(PortGroup, "ports", ref)
    for name in neutron.expected_groups(port):
        for group_ref in db.find(PortGroup, "name", name):
            if group_ref not in holders and (group := db.get(PortGroup, group_ref)):
                yield by_chassis_name(db, neutron.missing_member(port, group))


def floating_ip(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a floating IP that does not lead to its port."""
    rule = db.get(NAT, ref)
    if rule is None or neutron.FLOATING_IP_PORT not in rule.external_ids:
        return
    for port_ref in db.find(LogicalSwitchPort, "name", rule.external_ids[neutron.FLOATING_IP_PORT]):
        port = db.get(LogicalSwitchPort, port_ref)
        if port and (fault := neutron.misdirected_floating_ip(rule, port)):
            yield by_chassis_name(db, fault)


PARTS = (
    (some(LogicalSwitchPort, lambda row: neutron.SECURITY_GROUPS in row.external_ids), security_groups),
    (some(NAT, lambda row: neutron.FLOATING_IP_PORT in row.external_ids), floating_ip),
)
"""The checks of this module, each with the collection whose items it checks."""
