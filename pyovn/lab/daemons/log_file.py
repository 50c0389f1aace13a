"""The log files of simulated daemons.

The daemons log through the standard library, with one logger for each module, and all of them share this process. So
the running daemon is kept in a context variable, and each of these loggers copies its records to that daemon's file.
The levels and handlers that the lab's user has configured stay in effect for everything else.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from posixpath import basename, dirname
from typing import NamedTuple

from pyovn.lab.files import Files

MODULES = (
    "acl_log(ovn_pinctrl0)", "bfd", "binding", "bond", "bridge", "chassis", "connmgr", "ct_zone", "dpif_netdev",
    "encaps", "evpn_binding", "exchange", "fail_open", "failure", "gateway", "jsonrpc", "lacp", "lflow", "mac_cache",
    "main", "neighbor", "netdev", "netdev_vport", "northd", "ofctrl", "ofp_flow", "ofproto_dpif", "ofproto_dpif_upcall",
    "ofproto_dpif_xlate", "ovn_ic", "ovn_northd", "ovsdb_idl", "ovsdb_jsonrpc_server", "ovsdb_server", "patch",
    "physical", "pinctrl", "rconn", "reconnect", "replication", "sflow", "tunnel", "unixctl", "vconn",
)  # fmt: skip
"""The loggers of the code that runs in the lab."""
LEVEL_WORDS = {logging.INFO: "INFO", logging.WARNING: "WARN", logging.ERROR: "ERR", logging.CRITICAL: "EMER"}
MAX_CHARACTERS = 400_000
"""A log file that grows beyond this size loses its older half."""
KEPT_WARNINGS = 20
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Warned(NamedTuple):
    """A warning or an error in a log."""

    wall_ms: int
    daemon: str
    text: str


class LogFile:
    """A process's log, in the format of Open vSwitch. Its warnings and errors are also appended to `warnings`."""

    def __init__(self, files: Files, path: str, wall_ms: Callable[[], int], warnings: deque[Warned]) -> None:
        self._files = files
        self._path = path
        self._wall_ms = wall_ms
        self._warnings = warnings
        self._count = 0
        _tap_loggers()
        self.write("vlog", logging.INFO, f"opened log file {path}")

    def write(self, module: str, level: int, message: str) -> None:
        self._count += 1
        wall_ms = self._wall_ms()
        text = f"{module}|{LEVEL_WORDS.get(level, 'INFO')}|{message}"
        if level >= logging.WARNING:
            self._warnings.append(Warned(wall_ms, basename(self._path).removesuffix(".log"), text))
        if dirname(self._path) not in self._files.folders:
            return
        content = f"{self._files.texts.get(self._path, '')}{timestamp(wall_ms)}|{self._count:05d}|{text}\n"
        if len(content) > MAX_CHARACTERS:
            content = content[-MAX_CHARACTERS // 2 :].partition("\n")[2]
        self._files.texts[self._path] = content


ACTIVE_LOG: ContextVar[LogFile | None] = ContextVar("active_log", default=None)
"""The log of the simulated process whose code is running."""


def timestamp(wall_ms: int) -> str:
    moment = EPOCH + timedelta(milliseconds=wall_ms)
    return f"{moment:%Y-%m-%dT%H:%M:%S}.{wall_ms % 1000:03d}Z"


@cache
def _tap_loggers() -> None:
    for module in MODULES:
        logger = logging.getLogger(module)
        # Lowering the logger's level instead would send every line of information to the user's own handlers too.
        vars(logger)["isEnabledFor"] = partial(_is_wanted, logger)
        logger.addFilter(partial(_copy, logger))


def _is_wanted(logger: logging.Logger, level: int) -> bool:
    if level >= logging.INFO and ACTIVE_LOG.get() is not None:
        return True
    return logging.Logger.isEnabledFor(logger, level)


def _copy(logger: logging.Logger, record: logging.LogRecord) -> bool:
    """Copy a record to the active log. Returns whether the user's handlers get it too."""
    log = ACTIVE_LOG.get()
    if log is None or record.levelno < logging.INFO:
        return True
    log.write(record.name, record.levelno, record.getMessage())
    return logging.Logger.isEnabledFor(logger, record.levelno)
