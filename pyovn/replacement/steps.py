"""Chooses the steps of a command, judges them, and takes them."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from pyovn.core.paths import ovs_paths
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.replacement import ReplacementError, packages
from pyovn.replacement.checks import check_ownership, conflicts, run_checks, run_upgrade_checks
from pyovn.replacement.contents import schema_for, script_for
from pyovn.replacement.downgrade import Downgrade
from pyovn.replacement.files import State
from pyovn.replacement.installation import DATABASES, Installation
from pyovn.replacement.lock import locked
from pyovn.replacement.processes import Running
from pyovn.replacement.restarts import is_outdated, restart_commands
from pyovn.replacement.results import Concern, Step
from pyovn.replacement.writing import write_file
from pyovn.vswitch.host.departure import clean_kernel

ORDER = ("ovn-controller", "ovs-vswitchd", "ovsdb-server", SCHEMAS, "ovn-northd")
"""Hosts come first, because a controller understands older logical flows, but not newer ones."""
READY = "ready"
BLOCKED = "blocked"
NOT_CHECKED = "not checked"
DONE = "done"


def chosen(installation: Installation, named: Sequence[str], *, to_pyovn: bool) -> list[str]:
    """The named programs in their order, or all that are installed. ovn-northd brings its schemas with it."""
    installed = [program for program in ORDER if installation.files(program)]
    missing = [program for program in named if program not in installed]
    if missing or not installed:
        what = missing[0] if missing else "daemon"
        places = " or ".join(installation.prefixes)
        raise ReplacementError(f"found no {what} of upstream in {places}; --prefix names another place")
    wanted = set(named or installed)
    if "ovn-northd" in wanted:
        wanted.add(SCHEMAS)
    programs = [program for program in installed if program in wanted]
    return programs if to_pyovn else programs[::-1]


def _whose(process: Running) -> str:
    if process.is_pyovn:
        return "pyovn"
    return "upstream" if process.is_upstream else "unknown"


def described(installation: Installation, program: str) -> Step:
    paths = [str(file.path) for file in installation.files(program)]
    running = [] if program == SCHEMAS else sorted(set(map(_whose, installation.running(program))))
    return Step(program, paths, installation.state(program), running)


def judged(installation: Installation, programs: Sequence[str], *, to_pyovn: bool, keeps_changes: bool) -> list[Step]:
    replaced = {program for program in ORDER if installation.state(program) is State.REPLACED}
    afterwards = replaced.union(programs) if to_pyovn else replaced.difference(programs)
    return [_judged(installation, program, afterwards, keeps_changes=keeps_changes) for program in programs]


def _judged(installation: Installation, program: str, afterwards: Collection[str], *, keeps_changes: bool) -> Step:
    """`afterwards` has the programs that are replaced when the command has ended."""
    to_pyovn = program in afterwards
    step = described(installation, program)
    is_in_place = step.state is (State.REPLACED if to_pyovn else State.ORIGINAL)
    if program == SCHEMAS:
        if to_pyovn and not installation.needs_schemas:
            step.warnings.append(Concern("upstream's schemas stay, because they are not older than pyovn's"))
            is_in_place = True
        is_running = False
    else:
        # The way back to the program that still runs needs no check.
        is_running = step.running == ["pyovn" if to_pyovn else "upstream"]
        is_running &= all(file.original.exists() for file in installation.files(program))

    is_done = is_in_place and not _outdated(installation, program)
    if program == SCHEMAS and is_done:
        is_done = not (Downgrade(installation).is_needed if keeps_changes else _awaits_conversion(installation))
    if not is_done:
        if not is_running:
            run_checks(installation, step, to_pyovn=to_pyovn, keeps_changes=keeps_changes)
        elif to_pyovn:
            run_upgrade_checks(installation, step)
        step.obstacles = step.obstacles or list(conflicts(installation, program, afterwards))
    if to_pyovn and (program != SCHEMAS or installation.needs_schemas):
        check_ownership(installation, step)

    if step.obstacles:
        step.verdict = BLOCKED
    elif is_done:
        step.verdict = DONE
    else:
        step.verdict = NOT_CHECKED if step.not_checked else READY
    return step


def _outdated(installation: Installation, program: str) -> list[Running]:
    """The processes that have not restarted since a step."""
    state = installation.state(program)
    processes = installation.running(program)
    if state is State.UNDONE:
        return []
    if program != SCHEMAS:
        return [each for each in processes if is_outdated(each, to_pyovn=state is State.REPLACED)]
    return processes if _awaits_conversion(installation) else []


def _awaits_conversion(installation: Installation) -> bool:
    with suppress(CannotCheck):
        return installation.state(SCHEMAS) is State.REPLACED and bool(installation.unconverted)
    return False


def pending_restarts(installation: Installation, programs: Sequence[str]) -> list[str]:
    processes = [each for program in programs for each in _outdated(installation, program)]
    return list(dict.fromkeys(restart_commands(installation, processes)))


@contextmanager
def exclusive(installation: Installation, programs: Sequence[str]) -> Iterator[None]:
    """Make sure that this process may change the files, and that no other does."""
    files = [file for program in programs for file in installation.files(program)]
    with ExitStack() as locks:
        for prefix in sorted({file.prefix for file in files}):
            if not os.access(prefix, os.W_OK):
                raise ReplacementError(f"{prefix} is not writable; run this as root, or when the image is built")
            locks.enter_context(locked(prefix))
        # Daemons of other users must reach the originals.
        locks.callback(os.umask, os.umask(0o022))
        yield


def replace(installation: Installation, programs: Sequence[str]) -> list[str]:
    """Returns the paths of the backups. Whatever is likely to fail happens before the first file changes."""
    contents = {}
    for program in programs:
        for file in installation.files(program):
            file.require_replaceable()
            if program != SCHEMAS:
                contents[file] = script_for(file, installation.directories)
            elif installation.needs_schemas:
                contents[file] = schema_for(file)

    schemas = [file for file in installation.files(SCHEMAS) if file in contents]
    databases = "".join(f"{each.path}\n" for each in installation.databases) if schemas else ""
    backups = [str(each.back_up()) for each in installation.unconverted if each.lacks_backup] if schemas else []
    if of_rpm := [file.path for file in schemas if packages.is_of_rpm(file.path)]:
        packages.hide_from_rpm(of_rpm)

    for file, content in contents.items():
        file.replace(content)
        if file in schemas:
            write_file(file.record / DATABASES, os.fsencode(databases))
    return backups


def restore(installation: Installation, programs: Sequence[str], *, keeps_changes: bool) -> list[str]:
    """Returns the paths of the backups. The databases come first, because the older schema files could empty them."""
    backups = Downgrade(installation).run() if keeps_changes else []
    for program in programs:
        for file in installation.files(program):
            file.restore()
    if "ovs-vswitchd" in programs:
        _clean_kernel(installation)
    return backups


def _clean_kernel(installation: Installation) -> None:
    """Remove what upstream's switch would never remove. A running switch of pyovn keeps it until it ends."""
    try:
        installation.host.system.ask("ovs-vswitchd", "dpif/remove-guard-at-exit")
    except CannotCheck:
        clean_kernel(ovs_paths(os.environ).rundir)
