"""Builds the bundle: an archive of /opt/pyovn, which has an installation with its own Python.

    bundle.py FOLDER [WHEEL]

Without WHEEL, it compiles the checkout, unless PYOVN_COMPILED=0. Each build has a directory of its own in the archive,
and the link `current` comes last. So unpacking an upgrade changes no file of a running daemon, and an interrupted one
has no effect.
"""

import re
import shutil
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from installation import GLIBC, MACHINE, install, machine_code, run

from pyovn import __version__  # isort: skip  (`installation` puts the checkout on the path)

PREFIX = Path("/opt/pyovn/current")


def check_glibc(build: Path) -> None:
    for file in machine_code(build):
        for major, minor in re.findall(r"GLIBC_(\d+)\.(\d+)", run("objdump", "--private-headers", file)):
            if (int(major), int(minor)) > GLIBC:
                sys.exit(f"make bundle: {file.name} needs glibc {major}.{minor}; build on Debian 12")


def owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Let every user read a file, because daemons load modules after they have changed their user."""
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    member.mode = 0o755 if member.mode & 0o100 else 0o644
    return member


def pack(build: Path, file: Path) -> None:
    top = build.parent
    (top / "current").symlink_to(build.name)
    # Only this command is public, because the others would hide upstream's on a PATH.
    (top / "bin").mkdir()
    (top / "bin/pyovn").symlink_to("../current/bin/pyovn")
    with tarfile.open(file, "w:gz", compresslevel=6, format=tarfile.GNU_FORMAT) as archive:
        archive.add(top, "pyovn", recursive=False, filter=owned_by_root)
        for name in (build.name, "bin", "current"):
            archive.add(top / name, f"pyovn/{name}", filter=owned_by_root)


def main(folder: Path, project: Path = Path()) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as work:
        build = Path(work, "pyovn", f"{__version__}-{time.strftime('%Y%m%d.%H%M%S', time.gmtime())}")
        install(build, PREFIX, project)
        check_glibc(build)

        name = f"pyovn-bundle-{__version__}"
        archive = Path(work, f"{name}-{MACHINE}.tar.gz")
        pack(build, archive)
        for old in folder.glob("pyovn-bundle-*"):
            old.unlink()
        shutil.copy(build / "COMPONENTS", folder / f"{name}-components.txt")
        print(shutil.move(archive, folder))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
