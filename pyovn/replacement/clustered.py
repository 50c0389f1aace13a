"""Lets a replaced `ovsdb-server` pass clustered files on to the original, because pyovn has no Raft."""

from __future__ import annotations

import json
import logging
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise

from pyovn.cli.getopt import OptionError
from pyovn.core.paths import ovs_paths
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.program import Program, configure_log, options_of
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC


def _begins_with(path: str, *magic: bytes) -> bool:
    # Opening a pipe would block.
    if not os.path.isfile(path):
        return False
    with suppress(OSError), open(path, "rb") as file:
        return file.read(len(CLUSTER_MAGIC)).startswith(magic)
    return False


def is_clustered(path: str) -> bool:
    return _begins_with(path, CLUSTER_MAGIC)


def database_files(arguments: Sequence[str]) -> list[str]:
    """The database files that a server's command line names, directly or by `--config-file`.

    The line is not parsed, because it may have options that only upstream's server knows.
    """
    names = list(arguments)
    for word, following in pairwise([*arguments, ""]):
        option, _, value = word.partition("=")
        if option.startswith("--co") and "--config-file".startswith(option):
            names += _configured(value or following)
    return [name for name in names if _begins_with(name, MAGIC, CLUSTER_MAGIC)]


def _configured(path: str) -> list[str]:
    """The databases in a configuration file. If it is damaged, the server reports that."""
    if os.path.isfile(path):
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError), open(path, "rb") as file:
            return list(json.load(file)["databases"].keys())
    return []


def hand_over(program: Program, original: str, arguments: Sequence[str]) -> None:
    """Become upstream's server if one of the files is clustered. Otherwise return."""
    clustered = next(filter(is_clustered, database_files(arguments)), None)
    if clustered is None:
        return
    log = vlog.start_log(program.name)
    with suppress(OptionError, ProgramError):
        configure_log(log, options_of(program, arguments), ovs_paths(os.environ))
    logging.getLogger("ovsdb_server").info("%s is clustered, so pyovn executes upstream's %s", clustered, original)
    try:
        os.execv(original, [program.name, *arguments])
    except OSError as error:
        sys.exit(f"{program.name}: {clustered} is clustered, and needs upstream's {original}: {error.strerror}")
