"""Keeps ovn-northd paused while its logical flows would stop the traffic of an older cloud.

The result follows from the rows, so a standby or restarted instance agrees with the active one, and the pause ends by
itself. The first transaction of ovn-northd writes its own version to SB_Global. From then on no host causes a pause,
because one old host must not stop the changes of all others.

The guard remembers only the old hosts whose rows have disappeared. An ordinary restart of ovn-controller deletes its
row for a moment, and a takeover cannot be undone.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from pyovn.catalogue.fix import Fix, command, line_of, nbctl, setting_fix
from pyovn.catalogue.releases import (
    OLDEST_NORTHD,
    OWN_RELEASE,
    UNPIN_ADVICE,
    ControllerAge,
    Release,
    controller_age,
    frozen_by_takeover,
    hosts_of_age,
    northd_release,
    outdated_controllers,
    outdated_schema,
    upgrade_fix,
)
from pyovn.core.listing import some_of
from pyovn.core.machine import NEVER
from pyovn.core.management import PauseReason
from pyovn.core.printable import printable
from pyovn.northd.northd import LOCK, Northd
from pyovn.ovsdb.client.replica import Replica
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions
from pyovn.schemas.vswitch_settings import HostIds

log = logging.getLogger("ovn_northd")

MAX_NAMED = 20
RETURN_S = 600
"""How long an old host without a Chassis row still counts. That is enough for a reboot."""
_OVERRIDE = nbctl("set", "NB_Global", ".", f"options:{GlobalOptions.ignore_old_chassis}=true")


class UpgradeGuard:
    """Maintains the `pause_reasons` of an ovn-northd, in the order in which the operator must remove them.

    `want_lock` requests the southbound lock, or releases it if given None.
    """

    def __init__(self, machine: Northd, want_lock: Callable[[str | None], None]) -> None:
        self._machine = machine
        self._want_lock = want_lock
        self._northbound = machine.nb
        self._southbound = machine.sb
        self._old_chassis: set[str] = set()
        self._absent_until: dict[str, float] = {}
        """The names of the old chassis whose rows have disappeared, each with the end of the wait for it."""
        self._examined: tuple[object, ...] = ()
        self._warnings: list[str] = []

    def due(self) -> float:
        return min(self._absent_until.values(), default=NEVER)

    def turn(self, now: float) -> bool:
        """Examine the databases if they have changed. Returns whether the reasons have changed."""
        self._absent_until = {name: end for name, end in self._absent_until.items() if now < end}
        southbound = self._southbound
        if not southbound.connected or not self._northbound.connected:
            return False
        schema_version = (southbound.schema and southbound.schema.version) or ""
        state = (
            schema_version,
            len(self._absent_until),
            bool(southbound.rows(sb.LogicalFlow)),
            southbound.version(sb.SBGlobal),
            southbound.version(sb.Chassis),
            self._northbound.version(nb.NBGlobal),
        )
        if state == self._examined:
            return False
        self._examined = state

        reasons = self._reasons_of_hosts(now)
        if problem := outdated_schema(schema_version):
            reasons.append(PauseReason(problem, line_of(self._conversion())))
        if not reasons:
            self._warn()
        if reasons == self._machine.pause_reasons:
            return False
        self._set_reasons(reasons)
        return True

    def _older_release(self) -> Release | None:
        """The release that has compiled the present flows, if it is an older one."""
        release = northd_release(self._southbound.rows(sb.SBGlobal).values())
        has_flows = bool(self._southbound.rows(sb.LogicalFlow))
        return release if release and release < OWN_RELEASE and has_flows else None

    def _reasons_of_hosts(self, now: float) -> list[PauseReason]:
        release = self._older_release()
        if release is None or self._ignores_old_hosts():
            self._old_chassis.clear()
            self._absent_until.clear()
            return []

        present = {row.name: row for row in self._southbound.rows(sb.Chassis).values()}
        ends = self._absent_until | dict.fromkeys(self._old_chassis, now + RETURN_S)
        self._absent_until = {name: end for name, end in ends.items() if name not in present}
        self._old_chassis = {name for name, row in present.items() if controller_age(row) is ControllerAge.TOO_OLD}

        reasons = []
        if self._old_chassis:
            reasons.append(_old_hosts_reason(hosts_of_age(ControllerAge.TOO_OLD, present.values()), release))
        if self._absent_until:
            reasons.append(_absent_hosts_reason(sorted(self._absent_until)))
        return reasons

    def _ignores_old_hosts(self) -> bool:
        roots = self._northbound.rows(nb.NBGlobal).values()
        return any(GlobalOptions.ignore_old_chassis(root.options) for root in roots)

    def _conversion(self) -> Fix:
        assert isinstance(self._southbound, Replica), "a database in this process has been converted at its start"
        advice = (
            f"this is an upgrade to {OWN_RELEASE}, so back up both databases first; if upstream's ovn-ctl starts "
            "them, also run `pyovn replace schemas` there, or its next start may empty them"
        )
        return command("ovsdb-client", "convert", self._southbound.reconnect.remote, _schema_file(), advice=advice)

    def _set_reasons(self, reasons: list[PauseReason]) -> None:
        for reason in reasons:
            if reason not in self._machine.pause_reasons:
                log.warning("This instance pauses, because %s. To go on: %s", reason.problem, reason.fix)
        if not reasons:
            log.info("This instance no longer waits for an upgrade.")
        self._machine.pause_reasons = reasons
        # An instance of the older release can have the lock meanwhile, and go on compiling.
        self._want_lock(None if reasons or self._machine.paused else LOCK)

    def _warn(self) -> None:
        """Name the hosts whose traffic may stop when this instance takes over."""
        all_chassis = list(self._southbound.rows(sb.Chassis).values()) if self._older_release() else []
        warnings = []
        if old_hosts := hosts_of_age(ControllerAge.TOO_OLD, all_chassis):
            problem = outdated_controllers(_listed(old_hosts))
            warnings.append(f"{problem}. This instance goes on, because {GlobalOptions.ignore_old_chassis} is set.")
        if unknown_hosts := hosts_of_age(ControllerAge.UNKNOWN, all_chassis):
            warnings.append(
                f"ovn-controller on {_listed(unknown_hosts)} may be of OVN {ControllerAge.UNKNOWN.value}. "
                "This instance goes on, because the Chassis rows of these releases look the same."
            )
        roots = self._southbound.rows(sb.SBGlobal).values()
        if problem := frozen_by_takeover(roots, self._southbound.rows(sb.Chassis).values()):
            warnings.append(f"{problem}. To prevent that, {UNPIN_ADVICE}.")
        for warning in warnings:
            if warning not in self._warnings:
                log.warning("%s", warning)
        self._warnings = warnings


def _schema_file() -> str:
    """The southbound schema of this installation. A checkout has none, but its ovsdb-client needs only the name."""
    prefix, is_installed, _ = __file__.rpartition("/lib/python3")
    return f"{prefix}/share/ovn/ovn-sb.ovsschema" if is_installed else "ovn-sb.ovsschema"


def _listed(hosts: list[str]) -> str:
    return printable(some_of(hosts, MAX_NAMED))


def _old_hosts_reason(old_hosts: list[str], northd: Release) -> PauseReason:
    hosts = _listed(old_hosts)
    pin = HostIds.ovn_match_northd_version
    if northd < OLDEST_NORTHD:
        advice = f"then run `{line_of(_OVERRIDE)}`, and upgrade these hosts afterwards"
        fix = setting_fix(hosts, pin, "true", advice=advice)
    else:
        fix = upgrade_fix(hosts)
        advice = (
            f"{fix.details.advice}; remove {pin} there, or the upgrade does not show; "
            f"only if all these hosts are dead or pinned, run `{line_of(_OVERRIDE)}` instead"
        )
        fix = fix.but(advice=advice)
    return PauseReason(outdated_controllers(hosts), line_of(fix), hosts)


def _absent_hosts_reason(names: list[str]) -> PauseReason:
    hosts = _listed(names)
    problem = f"the old ovn-controller of chassis {hosts} has left, and gets {RETURN_S // 60} minutes to return"
    fix = upgrade_fix(hosts).but(advice=f"if no old host remains, `{line_of(_OVERRIDE)}` ends the wait")
    return PauseReason(problem, line_of(fix), hosts)
