"""Runs two_hosts.sh with a chosen mix of pyovn's programs and upstream's."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from pyovn.schemas.__main__ import write
from tests.integration.needs import SYSTEM_PATH

HERE = Path(__file__).parent
OURS = Path(sys.executable).parent
LIMIT_S = 1800
"""The time limit. The script takes about 40 s, so reaching this means that it hangs."""


def run_script(directory: Path, programs: Path = OURS, **settings: str) -> str:
    """Run two_hosts.sh with `programs` first in PATH, and return its output."""
    write(directory / "schemas")
    environment = {
        "PATH": f"{programs}:{SYSTEM_PATH}",
        "HOME": str(directory),
        "SCHEMAS": str(directory / "schemas"),
        "LEASE_SCRIPT": str(HERE / "lease.sh"),
        "AFTER": str(HERE / "restart.sh"),
        **settings,
    }
    command = ["sh", str(HERE / "two_hosts.sh"), f"pyovn{os.getpid()}", str(directory / "run")]
    done = subprocess.run(
        command, env=environment, text=True, timeout=LIMIT_S, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    assert done.returncode == 0, done.stdout + logs(directory)
    return done.stdout


def mixed(directory: Path, ours: tuple[str, ...]) -> Path:
    """A directory of links to upstream's programs, except that those named in `ours` are pyovn's."""
    folders = [Path(os.environ["PYOVN_REFERENCE"], place) for place in ("", "bin", "sbin")]
    theirs = [program for folder in folders if folder.is_dir() for program in folder.glob("ov*") if program.is_file()]
    links = directory / "programs"
    links.mkdir()
    for program in theirs:
        (links / program.name).symlink_to(OURS / program.name if program.name in ours else program)
    return links


def logs(directory: Path) -> str:
    """The last lines of every log, for the message of a failed assertion."""
    files = sorted((directory / "run").glob("*/*.log"))
    return "".join(
        f"\n--- {file.parent.name}/{file.name}\n" + "\n".join(file.read_text().splitlines()[-15:]) for file in files
    )
