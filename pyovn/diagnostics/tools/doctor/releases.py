"""Checks that each ovn-controller understands the logical flows of ovn-northd's release."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.catalogue import releases
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import setting_fix
from pyovn.catalogue.hosts import Host, runs_pyovn
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import GlobalOptions


def own_release(node: Node) -> Fault | None:
    """Ask this host's controller for its release, which its Chassis row shows only roughly, or not at all if pinned."""
    version = node.reply("ovn-controller", "version")
    running = releases.release_of(version.removeprefix("ovn-controller "))
    if running is None:
        return None
    try:
        roots = node.rows(sb.SBGlobal, "options")
        pin = releases.pin_of(node.settings)
    except CannotCheck:
        # Another check reports the database that does not answer.
        return None
    northd = releases.northd_release(roots)
    if northd is None:
        return None

    is_pyovn = "pyovn" in version
    evidence = f"ovn-controller is of OVN {running}, and ovn-northd {northd} has compiled the logical flows"
    if northd == running:
        # A pin of upstream's controller also tells the corrections of one release apart.
        own_number = version.removeprefix("ovn-controller ").split()[0]
        northd_number = GlobalOptions.northd_internal_version(roots[0].options).partition("-")[0]
        if is_pyovn or own_number == northd_number:
            return None
        evidence = f"ovn-controller has the version {own_number}, and ovn-northd {northd_number}"
    if is_pyovn and (problem := releases.unsupported_northd(northd)):
        return host_fault(problem, evidence, releases.NORTHD_UPGRADE_FIX)
    if running < northd and not is_pyovn:
        consequence = f"it applies no changes, because {pin} is set" if pin else "it may drop traffic"
        return host_fault(f"ovn-controller is older than ovn-northd; {consequence}", evidence, releases.upgrade_fix(""))
    if pin:
        return host_fault(
            f"ovn-controller applies no changes, because {pin} is set", evidence, setting_fix("", pin, "")
        )
    return None


def mixed_releases(node: Node, hosts: Iterable[Host]) -> Iterator[Fault]:
    """Check that the controllers of these hosts are neither too old nor too new."""
    northd = releases.northd_release(node.rows(sb.SBGlobal, "options"))
    if releases.needs_current_controllers(northd):
        old = [host.name for host in hosts if releases.controller_age(host) is releases.ControllerAge.TOO_OLD]
        if old:
            titles = node.titles(old)
            evidence = f"ovn-northd {northd} has compiled the flows, and Chassis.other_config lacks the newer keys"
            fix = releases.upgrade_fix(node.machines(titles))
            yield host_fault(releases.outdated_controllers(titles), evidence, fix)
    elif problem := releases.unsupported_northd(northd):
        ours = [host.name for host in hosts if runs_pyovn(host)]
        if ours:
            yield host_fault(
                problem, f"pyovn's ovn-controller runs on {node.titles(ours)}", releases.NORTHD_UPGRADE_FIX
            )
