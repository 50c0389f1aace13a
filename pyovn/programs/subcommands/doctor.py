"""The entry point of `pyovn doctor`."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping

from pyovn.cli.doctor import run
from pyovn.command_io.lab_shell import is_directed_to_lab, refusal_in_lab
from pyovn.command_io.local_system import LocalSystem
from pyovn.core.paths import ovn_paths, ovs_paths
from pyovn.diagnostics.tools.doctor.replaced import PREFIXES
from pyovn.replacement.directories import directories_in, use_directories


def main(words: list[str]) -> int:
    """Run the command; returns the exit status."""
    if is_directed_to_lab() and not {"-h", "--help"} & set(words):
        sys.stderr.write(refusal_in_lab(["doctor", *words]))
        return 2
    return run(words, os.environ, LocalSystem, sys.stdout, sys.stderr, use_installation=_use_installation)


def _use_installation(prefix: str | None) -> bool:
    if prefix is not None:
        directories = directories_in([prefix])
    else:
        directories = directories_in([each for each in PREFIXES if _may_be_in_use(directories_in([each]))])
    use_directories(directories)
    return bool(directories)


def _may_be_in_use(directories: Mapping[str, str]) -> bool:
    """A forgotten installation in /usr/local must not hide the daemons that have the usual run directories."""
    usual = [ovs_paths(os.environ).rundir, ovn_paths(os.environ).rundir]
    own = [os.path.realpath(path) for variable, path in directories.items() if variable.endswith("_RUNDIR")]
    return not any(map(os.path.isdir, usual)) or any(os.path.realpath(path) in own for path in usual)
