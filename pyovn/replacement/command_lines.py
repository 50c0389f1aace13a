"""Checks that pyovn's daemon would accept and obey the command line of a running upstream daemon."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from pyovn.daemons.real.program import options_of
from pyovn.daemons.real.refusals import refusals
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.programs import ovn_controller, ovn_northd, ovs_vswitchd, ovsdb_server
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Concern, Obstacle

_PROGRAMS = {
    each.name: each
    for each in (ovn_controller.PROGRAM, ovs_vswitchd.program(), ovsdb_server.PROGRAM, ovn_northd.PROGRAM)
}


def command_line(name: str, installation: Installation) -> Iterator[Concern]:
    if not installation.running(name):
        raise CannotCheck(f"found no running {name}")
    for process in installation.running(name):
        if process.is_cluster_member:
            continue
        try:
            reasons = list(refusals(_PROGRAMS[name], process.arguments, process.inherited))
        except OSError as error:
            raise CannotCheck(f"{error.filename}: {error.strerror}") from None
        for reason in reasons:
            problem = f"pyovn refuses the command line of {process.instance}: {reason}"
            yield Obstacle(problem, "change or remove that option")
        if reasons:
            continue
        options = options_of(_PROGRAMS[name], process.arguments)
        closed = [folder for folder in Path(__file__).resolve().parents if not folder.stat().st_mode & 0o001]
        user = options.last("user", "root").partition(":")[0]
        if user != "root" and closed:
            problem = f"{process.instance} runs as {user}, but pyovn is in {closed[-1]}, which is closed to others"
            yield Obstacle(problem, "unpack the bundle in /opt, as root")
