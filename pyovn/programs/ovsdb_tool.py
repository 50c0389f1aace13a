"""`ovsdb-tool` as a process, on the files of this machine."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from pyovn import schemas
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import listing, parse_options
from pyovn.cli.ovsdb_tool import OPTIONS, PROGRAM, Invocation, may_log, run
from pyovn.cli.version import version_text
from pyovn.command_io.ending import entry_point
from pyovn.core import paths
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.io.private_files import permissions_of
from pyovn.runtime.io.storage import disk_world


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    """Entry point: takes the arguments without the program's name, returns the exit status."""
    try:
        given = parse_options(sys.argv[1:] if argv is None else argv, OPTIONS)
        if "verbose" in given or may_log(given.operands):
            _start_log(given.all("verbose"))
    except OptionError as error:
        sys.stderr.write(f"{PROGRAM}: {error}\n")
        return 1
    if "version" in given or "option" in given:
        sys.stdout.write(version_text(PROGRAM) if "version" in given else listing(OPTIONS))
        return 0
    folders = paths.ovs_paths(os.environ)
    data = os.environ.get("OVS_PKGDATADIR") or "/usr/share/openvswitch"
    if [*given.operands] == ["create"]:
        make_folders(folders.dbdir)
    default_db = f"{folders.dbdir}/conf.db"
    default_schema = f"{data}/vswitch.ovsschema"
    invocation = Invocation(
        disk_world(schemas.classes_for),
        sys.stdout,
        default_db,
        default_schema,
        schemas.schema_of_file,
        len(given.all("more")),
        given.last("cid", ""),
        given.last("rbac-role", ""),
        given.last("election-timer", ""),
    )
    with _no_wider_than(given.operands[1:]):
        status = run(["help"] if "help" in given else given.operands, invocation, sys.stderr)
    if argv is None:
        # The process ends now. Its last garbage collections would take a tenth of a short command's time.
        gc.freeze()
    return status


def _start_log(levels: Sequence[str]) -> None:
    from pyovn.daemons.real import logging as vlog

    try:
        vlog.set_all_levels(vlog.start_log(PROGRAM), levels)
    except vlog.VlogError as error:
        raise OptionError(str(error)) from None


@contextmanager
def _no_wider_than(paths: Sequence[str]) -> Iterator[None]:
    """Give new files no permissions for other users that one of these files lacks, because they may be its copies."""
    usual = os.umask(0o077)
    mask = usual
    for path in filter(os.path.isfile, paths):
        mask |= 0o077 & ~permissions_of(path)
    os.umask(mask)
    try:
        yield
    finally:
        os.umask(usual)


if __name__ == "__main__":
    sys.exit(main())
