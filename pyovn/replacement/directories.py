"""The directories that are compiled into an upstream installation's programs. Its shell libraries state them."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from pyovn.core.paths import ovn_paths, ovs_paths
from pyovn.diagnostics.tools.doctor.replaced import PREFIXES

_LIBRARIES = {"OVS": "share/openvswitch/scripts/ovs-lib", "OVN": "share/ovn/scripts/ovn-lib"}


def directories_in(prefixes: Sequence[str]) -> dict[str, str]:
    """The default directories, as environment variables. An earlier prefix takes precedence."""
    found = {}
    for prefix in reversed(prefixes):
        for project, library in _LIBRARIES.items():
            file = Path(prefix, library)
            text = file.read_text(errors="replace") if os.access(file, os.R_OK) else ""
            if database_directory := re.search(r"dbdir='(/.*?)'", text):
                found[f"{project}_DBDIR"] = database_directory[1]
            found.update(re.findall(rf"\$\{{({project}_(?:RUN|LOG|SYSCONF)DIR)-'(/.*?)'\}}", text))
    return found


def overriding(variable: str) -> tuple[str, ...]:
    """The variables that take precedence over a default directory."""
    if variable.endswith("_DBDIR"):
        return variable, variable.replace("_DBDIR", "_SYSCONFDIR")
    return (variable,)


def use_directories(directories: Mapping[str, str]) -> None:
    """Put directories into this process's environment, unless that already names others."""
    given = dict(os.environ)
    for variable, directory in directories.items():
        if not any(map(given.get, overriding(variable))):
            os.environ[variable] = directory


def directories_in_use() -> dict[str, str]:
    """The directories of the first usual installation that the running daemons may belong to."""
    return directories_in([prefix for prefix in PREFIXES if _may_be_in_use(directories_in([prefix]))])


def _may_be_in_use(directories: Mapping[str, str]) -> bool:
    """A forgotten installation in /usr/local must not hide the daemons that have the usual run directories."""
    usual = [ovs_paths(os.environ).rundir, ovn_paths(os.environ).rundir]
    own = [os.path.realpath(path) for variable, path in directories.items() if variable.endswith("_RUNDIR")]
    return not any(map(os.path.isdir, usual)) or any(os.path.realpath(path) in own for path in usual)
