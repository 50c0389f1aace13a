"""The checks of each step, and those that all daemons share."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

from pyovn.catalogue.releases import OWN_RELEASE, REPLACED_OVN, REPLACED_SWITCH
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck, failure_of
from pyovn.replacement import central_checks, host_checks, ipsec, packages, rule_checks
from pyovn.replacement.command_lines import command_line
from pyovn.replacement.downgrade import concerns_of_downgrade
from pyovn.replacement.installation import Installation
from pyovn.replacement.ownership import first_exposure, own_code
from pyovn.replacement.results import Concern, Obstacle, StandingObstacle, Step

Check = Callable[[Installation], Iterator[Concern]]

_TO_PYOVN: dict[str, dict[str, Check]] = {
    "ovn-controller": {
        "releases": host_checks.releases,
        "switch": host_checks.switch_release,
        "version pin": host_checks.version_pin,
        "settings": host_checks.controller_settings,
        "logical flows": host_checks.logical_flows,
        "port security": rule_checks.ports_for_own_controller,
    },
    "ovs-vswitchd": {
        "datapath": host_checks.datapath,
        "settings": host_checks.switch_settings,
        "IPsec": ipsec.unencrypted_tunnels,
    },
    "ovsdb-server": {"database files": central_checks.served_files},
    SCHEMAS: {
        "conversion": central_checks.conversion,
        "disk space": central_checks.disk_space,
        "upstream's release": central_checks.converted_release,
        "packages": central_checks.schema_protection,
    },
    "ovn-northd": {
        "hosts": central_checks.hosts,
        "features": central_checks.northbound_features,
        "faulty rules": rule_checks.rows_for_own_northd,
        "southbound schema": central_checks.southbound_schema,
        "backups": central_checks.earlier_backups,
    },
}
_TO_NEWER_BUILD: dict[str, dict[str, Check]] = {"ovs-vswitchd": {"IPsec": ipsec.unencrypted_tunnels}}
_TO_UPSTREAM: dict[str, dict[str, Check]] = {
    "ovn-controller": {"releases": host_checks.original_controller},
    "ovs-vswitchd": {"datapath": host_checks.datapath},
    "ovsdb-server": {},
    SCHEMAS: {"conversion": central_checks.original_schemas, "options": central_checks.leftover_override},
    "ovn-northd": {"releases": central_checks.original_northd, "faulty rules": rule_checks.rows_for_original_northd},
}
_KEEPING_CHANGES: dict[str, dict[str, Check]] = {SCHEMAS: {"conversion": concerns_of_downgrade}, "ovn-northd": {}}
"""These take the place of the checks in `_TO_UPSTREAM`, if the databases are converted to the older schemas."""


def run_checks(installation: Installation, step: Step, *, to_pyovn: bool, keeps_changes: bool) -> None:
    """Add the results to the step."""
    _run(_checks_of(step.program, to_pyovn=to_pyovn, keeps_changes=keeps_changes), installation, step)


def run_upgrade_checks(installation: Installation, step: Step) -> None:
    """Like `run_checks`, for a daemon that runs an earlier build of pyovn."""
    _run(_TO_NEWER_BUILD.get(step.program, {}), installation, step)


def _run(checks: Mapping[str, Check], installation: Installation, step: Step) -> None:
    reasons: dict[str, list[str]] = {}
    for name, check in checks.items():
        try:
            for concern in check(installation):
                (step.obstacles if isinstance(concern, Obstacle) else step.warnings).append(concern)
        except CannotCheck as error:
            # In an image build, the errors would only list the sockets that do not exist.
            is_absent = installation.is_stopped and step.program != SCHEMAS
            reason = f"found no running {step.program}" if is_absent else str(error)
            reasons.setdefault(reason, []).append(name)
    step.not_checked = [f"{', '.join(names)}: {reason}" for reason, names in reasons.items()]


def check_ownership(installation: Installation, step: Step) -> None:
    """Add an obstacle if another user could change pyovn's daemon, or the original that runs in its absence."""
    files = installation.files(step.program)
    paths = [file.record for file in files]
    if step.program != SCHEMAS:
        paths += own_code()
    try:
        # The owner of the installation can change its programs anyway.
        exposure = first_exposure(paths, os.stat(files[0].prefix).st_uid)
    except OSError as error:
        step.not_checked.append(f"ownership: {error.filename}: {error.strerror}")
        return
    if exposure:
        problem = f"{exposure.users} can change {exposure.path}, and so decide what root runs"
        step.obstacles.append(
            StandingObstacle(problem, "let only root write there; unpack the bundle anew in /opt, as root")
        )


def conflicts(installation: Installation, program: str, afterwards: Collection[str]) -> Iterator[Concern]:
    """Check a step against this machine's other files. The databases show those only after a restart."""
    if "ovn-northd" not in afterwards:
        return
    if program == SCHEMAS and program not in afterwards:
        problem = "ovn-northd stays pyovn's, which would pause under an older schema"
        yield Obstacle(problem, "`pyovn restore ovn-northd` restores both")
    if program in ("ovn-controller", "ovn-northd") and "ovn-controller" not in afterwards:
        if _returns_to_older_controller(installation):
            problem = "after their next restarts, this machine's ovn-controller would be too old for its ovn-northd"
            yield Obstacle(problem, "keep ovn-controller replaced as long as ovn-northd is")


def _returns_to_older_controller(installation: Installation) -> bool:
    if installation.files("ovn-controller") and any(each.is_pyovn for each in installation.running("ovn-controller")):
        with suppress(CannotCheck):
            return installation.original_release("ovn-controller") < OWN_RELEASE
    return False


def _checks_of(program: str, *, to_pyovn: bool, keeps_changes: bool) -> dict[str, Check]:
    if to_pyovn:
        own = _TO_PYOVN[program]
        of_daemons = {
            "upstream's release": _tested_release,
            "command line": command_line,
            "privileges": _privileges,
            "packages": _package_upgrades,
        }
    else:
        own = (_TO_UPSTREAM | _KEEPING_CHANGES if keeps_changes else _TO_UPSTREAM)[program]
        of_daemons = {"original": _original}
    if program == SCHEMAS:
        return own
    return own | {name: partial(check, program) for name, check in of_daemons.items()}


def _tested_release(program: str, installation: Installation) -> Iterator[Concern]:
    """The scripts and units of another release may expect something of the daemon that no check knows about."""
    tested = REPLACED_OVN if program.startswith("ovn-") else REPLACED_SWITCH
    try:
        version = installation.original_version(program)
    except CannotCheck:
        version = ""
    if problem := tested.problem_with(version):
        yield Concern(problem, "rehearse this step on a test machine")


def _package_upgrades(program: str, installation: Installation) -> Iterator[Concern]:
    (file,) = installation.files(program)
    if packages.is_of_rpm(file.path):
        problem = f"an upgrade by rpm puts upstream's {program} back and restarts it, before you can replace it again"
        yield Concern(problem, "exclude its package from upgrades")


def _privileges(program: str, installation: Installation) -> Iterator[Concern]:
    (file,) = installation.files(program)
    with suppress(OSError):
        if "security.capability" in os.listxattr(file.original):
            problem = f"{file.path} has file capabilities, which pyovn's program would not get"
            yield Obstacle(problem, "start it as root or with ambient capabilities, and use --force")
    with suppress(OSError):
        if Path("/sys/fs/selinux/enforce").read_text() == "1":
            yield Concern("SELinux is enforcing, and pyovn has not been tested with its policy", "try one host first")


def _original(program: str, installation: Installation) -> Iterator[Concern]:
    if failure := failure_of(partial(installation.original_version, program)):
        advice = "reinstall its package; if you have removed that on purpose, use --force"
        yield Obstacle(f"upstream's {program} does not start: {failure}", advice)
