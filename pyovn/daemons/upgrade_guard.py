"""Keeps ovn-northd paused while its logical flows would stop the traffic of an older cloud.

The guard keeps no history. Its result follows from the present rows, so a standby or restarted instance agrees with the
active one, and the pause ends by itself. The first transaction of ovn-northd writes its own version to SB_Global. From
then on no host causes a pause, because one old host must not stop the changes of all others.
"""

from __future__ import annotations

import logging

from pyovn.catalogue.fix import command, nbctl
from pyovn.catalogue.releases import (
    OWN_RELEASE,
    ControllerAge,
    hosts_of_age,
    northd_release,
    outdated_controllers,
    outdated_schema,
    upgrade_fix,
)
from pyovn.core.listing import some_of
from pyovn.core.management import PauseReason
from pyovn.core.printable import printable
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions

log = logging.getLogger("ovn_northd")

MAX_NAMED = 20


class UpgradeGuard:
    """Finds the reasons for a pause in the two databases."""

    def __init__(self, northbound: Store, southbound: Store) -> None:
        self.reasons: list[PauseReason] = []
        """The reasons for a pause, in the order in which to remove them."""
        self._northbound = northbound
        self._southbound = southbound
        self._examined: tuple[object, ...] = ()
        self._warnings: list[str] = []

    def follow(self) -> None:
        """Examine the databases if they have changed, and log any change of the result."""
        southbound = self._southbound
        if not southbound.connected or not self._northbound.connected:
            return
        schema_version = (southbound.schema and southbound.schema.version) or ""
        state = (
            schema_version,
            bool(southbound.rows(sb.LogicalFlow)),
            southbound.version(sb.SBGlobal),
            southbound.version(sb.Chassis),
            self._northbound.version(nb.NBGlobal),
        )
        if state != self._examined:
            self._examined = state
            self._examine(schema_version)

    def _examine(self, schema_version: str) -> None:
        all_chassis = list(self._southbound.rows(sb.Chassis).values()) if self._has_older_flows() else []
        old_hosts = hosts_of_age(ControllerAge.TOO_OLD, all_chassis)

        reasons = []
        if old_hosts and not self._ignores_old_hosts():
            reasons.append(_old_hosts_reason(old_hosts))
        if problem := outdated_schema(schema_version):
            reasons.append(PauseReason(problem, self._conversion()))
        self._set_reasons(reasons)

        if not reasons:
            self._warn(old_hosts, hosts_of_age(ControllerAge.UNKNOWN, all_chassis))

    def _has_older_flows(self) -> bool:
        release = northd_release(self._southbound.rows(sb.SBGlobal).values())
        return release is not None and release < OWN_RELEASE and bool(self._southbound.rows(sb.LogicalFlow))

    def _ignores_old_hosts(self) -> bool:
        roots = self._northbound.rows(nb.NBGlobal).values()
        return any(GlobalOptions.ignore_old_chassis(root.options) for root in roots)

    def _conversion(self) -> str:
        assert isinstance(self._southbound, Replica), "a database in this process has been converted at its start"
        advice = (
            f"this is an upgrade to {OWN_RELEASE}, so back up both databases first; if upstream's ovn-ctl starts "
            "them, also run `pyovn replace schemas` there, or its next start may empty them"
        )
        return command("ovsdb-client", "convert", self._southbound.reconnect.remote, _schema_file(), advice=advice)

    def _set_reasons(self, reasons: list[PauseReason]) -> None:
        for reason in reasons:
            if reason not in self.reasons:
                log.warning("This instance pauses, because %s. To go on: %s", reason.problem, reason.fix)
        if self.reasons and not reasons:
            log.info("This instance no longer waits for an upgrade.")
        self.reasons = reasons

    def _warn(self, old_hosts: list[str], unknown_hosts: list[str]) -> None:
        """Name the hosts whose traffic may stop when this instance takes over."""
        warnings = []
        if old_hosts:
            problem = outdated_controllers(_listed(old_hosts))
            warnings.append(f"{problem}. This instance goes on, because {GlobalOptions.ignore_old_chassis} is set.")
        if unknown_hosts:
            warnings.append(
                f"ovn-controller on {_listed(unknown_hosts)} may be of OVN {ControllerAge.UNKNOWN.value}. "
                "This instance goes on, because the Chassis rows of these releases look the same."
            )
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


def _old_hosts_reason(old_hosts: list[str]) -> PauseReason:
    hosts = _listed(old_hosts)
    fix = upgrade_fix(hosts)
    override = nbctl("set", "NB_Global", ".", f"options:{GlobalOptions.ignore_old_chassis}=true")
    advice = f"{fix.details.advice}; only if all these hosts are dead or pinned, run `{override}` instead"
    return PauseReason(outdated_controllers(hosts), fix.but(advice=advice))
