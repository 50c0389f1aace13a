"""The directories that are compiled into an upstream installation's programs. Its shell libraries state them."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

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
