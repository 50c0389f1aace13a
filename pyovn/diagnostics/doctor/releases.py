"""Checks that each ovn-controller understands the logical flows of ovn-northd's release."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.catalogue import releases
from pyovn.catalogue.hosts import Host
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import Finding, failure_of
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig


def own_release(node: Node) -> Iterator[Finding]:
    """Check this host. Other checks report it if the southbound database is unreachable, or lacks the host."""
    if not failure_of(lambda: node.chassis):
        yield from mixed_releases(node, [node.chassis])


def mixed_releases(node: Node, hosts: Iterable[Host]) -> Iterator[Finding]:
    """Check that the controllers of these hosts are neither too old nor too new."""
    northd = releases.northd_release(node.rows(sb.SBGlobal, "options"))
    if releases.needs_current_controllers(northd):
        old = [host.name for host in hosts if releases.controller_age(host) is releases.ControllerAge.TOO_OLD]
        if old:
            titles = node.titles(old)
            evidence = f"ovn-northd {northd} has compiled the flows, and Chassis.other_config lacks the newer keys"
            yield Finding(releases.outdated_controllers(titles), evidence, releases.upgrade_fix(titles))
    elif problem := releases.unsupported_northd(northd):
        ours = [host.name for host in hosts if ChassisConfig.is_pyovn(host.other_config)]
        if ours:
            yield Finding(problem, f"pyovn's ovn-controller runs on {node.titles(ours)}", releases.NORTHD_UPGRADE_FIX)
