"""`pyovn lab --srcdir=DIR`: writes a directory that looks like a build tree of Open vSwitch and OVN to the fixtures of
other projects.
"""

from __future__ import annotations

import shlex
import sys
import sysconfig
from pathlib import Path

from pyovn.programs.lab.terminal import refuse, say
from pyovn.schemas.__main__ import FILES, write

LINKS = ("ovsdb", "utilities", "vswitchd", "northd", "controller")
"""The subdirectories in which upstream's build leaves its programs."""
VARIABLES = ("OVS_SRCDIR", "OVN_SRCDIR", "VTEP_SRCDIR")


def write_srcdir(name: str) -> int:
    """Write the schemas and links to the programs, and print the variables that name the directory.

    Returns the exit status.
    """
    directory = Path(name).absolute()
    programs = _directory_of_programs()
    if programs is None:
        return refuse("pyovn's ovsdb-server is not installed beside this program; install pyovn with pip")
    try:
        if directory.exists() and not all(map(_is_replaceable, directory.iterdir())):
            return refuse(f"{directory} has other files; choose a new or empty directory")
        write(directory)
        for link in LINKS:
            _link(directory / link, programs)
        # ovsdbapp looks for this program in the directory that has the VTEP schema.
        _link(directory / "vtep-ctl", programs / "vtep-ctl")
    except OSError as error:
        return refuse(f"{error.filename or directory}: {error.strerror}")
    say("".join(f"export {variable}={shlex.quote(str(directory))}\n" for variable in VARIABLES))
    return 0


def _directory_of_programs() -> Path | None:
    candidates = (Path(sys.argv[0]).resolve().parent, Path(sys.executable).parent, Path(sysconfig.get_path("scripts")))
    return next((each for each in candidates if (each / "ovsdb-server").is_file() and (each / "pyovn").is_file()), None)


def _is_replaceable(file: Path) -> bool:
    """Whether a file may be from an earlier run."""
    if file.is_symlink():
        return file.name in (*LINKS, "vtep-ctl")
    return file.suffix == ".ovsschema" and file.stem in FILES


def _link(link: Path, target: Path) -> None:
    link.unlink(missing_ok=True)
    link.symlink_to(target)
