"""`ovsdb-tool` as a process, on the files of this machine."""

from __future__ import annotations

import posix
import sys
lazy import os

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import listing, parse_options
from pyovn.cli.ovsdb_tool import OPTIONS, PROGRAM, Invocation, run, uses_engine
from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.environment import environment
from pyovn.core import paths
from pyovn.core.role import reach_packages
from pyovn.schemas import classes_for, schema_of_file
lazy from pyovn.cli.version import version_text
lazy from pyovn.daemons.real import logging as vlog
lazy from pyovn.runtime.io.folders import make_folders
lazy from pyovn.runtime.io.private_files import permissions_of
lazy from pyovn.runtime.io.storage import disk_world

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    """Entry point: takes the arguments without the program's name, returns the exit status."""
    try:
        given = parse_options(sys.argv[1:] if argv is None else argv, OPTIONS)
        if "verbose" in given or uses_engine(given.operands):
            _start_log(given.all("verbose"))
    except OptionError as error:
        sys.stderr.write(f"{PROGRAM}: {error}\n")
        return 1
    if "version" in given or "option" in given:
        sys.stdout.write(version_text(PROGRAM) if "version" in given else listing(OPTIONS))
        return 0
    env = environment()
    folders = paths.ovs_paths(env)
    data = env.get("OVS_PKGDATADIR") or "/usr/share/openvswitch"
    if [*given.operands] == ["create"]:
        make_folders(folders.dbdir)
    default_db = f"{folders.dbdir}/conf.db"
    default_schema = f"{data}/vswitch.ovsschema"
    invocation = Invocation(
        lambda: disk_world(classes_for),
        lambda path: open(path, "rb"),  # noqa: SIM115
        sys.stdout,
        default_db,
        default_schema,
        schema_of_file,
        len(given.all("more")),
        given.last("cid", ""),
        given.last("rbac-role", ""),
        given.last("election-timer", ""),
    )
    usual_mask = posix.umask(0o077)
    posix.umask(usual_mask | (_withheld_by(given.operands[1:]) if uses_engine(given.operands) else 0))
    try:
        status = run(["help"] if "help" in given else given.operands, invocation, sys.stderr)
    finally:
        posix.umask(usual_mask)
    if argv is None:
        end(status)
    return status


def _start_log(levels: Sequence[str]) -> None:
    reach_packages()
    try:
        vlog.set_all_levels(vlog.start_log(PROGRAM), levels)
    except vlog.VlogError as error:
        raise OptionError(str(error)) from None


def _withheld_by(paths: Sequence[str]) -> int:
    """The permissions for other users that one of these files lacks. New files may be its copies, so they get none of
    them.
    """
    mask = 0
    for path in filter(os.path.isfile, paths):
        mask |= 0o077 & ~permissions_of(path)
    return mask


if __name__ == "__main__":
    sys.exit(main())
