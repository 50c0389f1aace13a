"""The checks of each step, and those that all daemons share."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

from pyovn.catalogue.releases import OWN_RELEASE
from pyovn.cli.getopt import OptionError
from pyovn.daemons.real.program import options_of
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck, failure_of
from pyovn.programs import ovn_controller, ovn_northd, ovs_vswitchd, ovsdb_server
from pyovn.replacement import central_checks, host_checks
from pyovn.replacement.installation import Installation
from pyovn.replacement.ownership import first_exposure, own_code
from pyovn.replacement.results import Concern, Obstacle, Step, Unsafe

Check = Callable[[Installation], Iterator[Concern]]

_TO_PYOVN: dict[str, dict[str, Check]] = {
    "ovn-controller": {
        "releases": host_checks.releases,
        "version pin": host_checks.version_pin,
        "settings": host_checks.controller_settings,
        "logical flows": host_checks.logical_flows,
    },
    "ovs-vswitchd": {"datapath": host_checks.datapath, "settings": host_checks.switch_settings},
    "ovsdb-server": {"database files": central_checks.served_files},
    SCHEMAS: {"conversion": central_checks.conversion, "packages": central_checks.schema_protection},
    "ovn-northd": {
        "hosts": central_checks.hosts,
        "features": central_checks.northbound_features,
        "southbound schema": central_checks.southbound_schema,
        "backups": central_checks.earlier_backups,
    },
}
_TO_UPSTREAM: dict[str, dict[str, Check]] = {
    "ovn-controller": {"releases": host_checks.original_controller},
    "ovs-vswitchd": {"datapath": host_checks.datapath},
    "ovsdb-server": {},
    SCHEMAS: {"conversion": central_checks.original_schemas},
    "ovn-northd": {"releases": central_checks.original_northd},
}
_PROGRAMS = {
    each.name: each
    for each in (ovn_controller.PROGRAM, ovs_vswitchd.program(), ovsdb_server.PROGRAM, ovn_northd.PROGRAM)
}


def run_checks(installation: Installation, step: Step, *, to_pyovn: bool) -> None:
    """Add the results to the step."""
    reasons: dict[str, list[str]] = {}
    for name, check in _checks_of(step.program, to_pyovn=to_pyovn).items():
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
        step.obstacles.append(Unsafe(problem, "let only root write there; unpack the bundle anew in /opt, as root"))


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


def _checks_of(program: str, *, to_pyovn: bool) -> dict[str, Check]:
    own = (_TO_PYOVN if to_pyovn else _TO_UPSTREAM)[program]
    if program == SCHEMAS:
        return own
    if to_pyovn:
        return own | {"command line": partial(_command_line, program), "privileges": partial(_privileges, program)}
    return own | {"original": partial(_original, program)}


def _command_line(program: str, installation: Installation) -> Iterator[Concern]:
    if not installation.running(program):
        raise CannotCheck(f"found no running {program}")
    for process in installation.running(program):
        if process.is_cluster_member:
            continue
        try:
            options = options_of(_PROGRAMS[program], process.arguments)
        except OptionError as error:
            yield Obstacle(f"pyovn refuses the command line of {process.instance}: {error}", "remove that option")
            continue
        closed = [folder for folder in Path(__file__).resolve().parents if not folder.stat().st_mode & 0o001]
        user = options.last("user", "root").partition(":")[0]
        if user != "root" and closed:
            problem = f"{process.instance} runs as {user}, but pyovn is in {closed[-1]}, which is closed to others"
            yield Obstacle(problem, "unpack the bundle in /opt, as root")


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
