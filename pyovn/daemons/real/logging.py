"""Logs in the format of Open vSwitch's vlog: `2026-01-01T00:00:00.000Z|00001|module|INFO|text`.

Programs use the standard library's `logging` with one logger per module. This module adds the format, the destinations
(console, file, syslog) and levels that can be changed while the program runs.
"""

from __future__ import annotations

import faulthandler
import logging
import logging.handlers
import os
import re
import sys
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from io import TextIOWrapper
from typing import TextIO

from pyovn.cli.ctl.vlog import LOCAL0, written
from pyovn.daemons.real.log_rate import LogRate
from pyovn.daemons.real.log_writer import Deferring, LogWriter
from pyovn.daemons.real.syslog import DAEMON_FACILITY, SYSTEM_SOCKET, TARGET_PATTERN, Receiver, Syslog
from pyovn.daemons.real.vlog_modules import MODULES
from pyovn.runtime.io.log_files import open_log

LEVELS = {
    "off": logging.CRITICAL + 10,
    "emer": logging.CRITICAL,
    "err": logging.ERROR,
    "warn": logging.WARNING,
    "info": logging.INFO,
    "dbg": logging.DEBUG,
}
WORD_OF_LEVEL = {number: word.upper() for word, number in LEVELS.items()}
DESTINATIONS = ("console", "syslog", "file")
USUAL_PATTERNS = {
    "syslog": ("<%B> %D{%h %e %T} %E %A:", "ovs|%05N|%c%T|%p|%m"),
    "console": ("none", "%D{%Y-%m-%dT%H:%M:%SZ}|%05N|%c%T|%p|%m"),
    "file": ("none", "%D{%Y-%m-%dT%H:%M:%S.###Z}|%05N|%c%T|%p|%m"),
}
"""The default (prefix, pattern) of each destination, as `vlog/list-pattern` shows them."""
EMER = logging.CRITICAL


class VlogError(Exception):
    """An invalid logging option, with its message for the user."""


class VlogFormatter(logging.Formatter):
    """Formats records like vlog and numbers the lines of a destination; `pattern` as in ovs-appctl(8)."""

    def __init__(self, program: str, *, milliseconds: bool, pattern: str | None = None) -> None:
        super().__init__()
        self._program = program
        self._milliseconds = milliseconds
        self._count = 0
        self._last: logging.LogRecord | None = None
        self.pattern = pattern
        self.facility = LOCAL0

    def format(self, record: logging.LogRecord) -> str:
        # Count each record only once: a rotating file handler formats it twice, first to learn its length.
        self._count += record is not self._last
        self._last = record
        text = self._usual(record) if self.pattern is None else self.by_pattern(record, self.pattern)
        if record.exc_info:
            text += "\n" + self.formatException(record.exc_info)
        return text

    def by_pattern(self, record: logging.LogRecord, pattern: str) -> str:
        parts = (_module(record.name), WORD_OF_LEVEL.get(record.levelno, record.levelname), record.getMessage())
        return written(
            pattern,
            self._program,
            parts,
            self._count,
            datetime.fromtimestamp(record.created, UTC),
            facility=self.facility,
        )

    def _usual(self, record: logging.LogRecord) -> str:
        stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        if self._milliseconds:
            stamp += f".{int(record.msecs):03d}"
        level = WORD_OF_LEVEL.get(record.levelno, record.levelname)
        return f"{stamp}Z|{self._count:05d}|{_module(record.name)}|{level}|{record.getMessage()}"


@dataclass(slots=True)
class Log:
    """The logging state of a process."""

    program: str
    levels: dict[str, int] = field(default_factory=lambda: dict.fromkeys(DESTINATIONS, logging.INFO))
    by_module: dict[tuple[str, str], int] = field(default_factory=dict)
    is_limited: bool = True
    limited_by_module: dict[str, bool] = field(default_factory=dict)
    """Whether the rate limit is enabled, for the modules that do not follow `is_limited`."""
    patterns: dict[str, str] = field(default_factory=dict)
    """The patterns that the user has set, by destination."""
    facility: int | None = None
    """The syslog facility that the user has set. As upstream, the default is `daemon` for syslog, and `local0` in
    patterns (`%B`).
    """
    handlers: dict[str, logging.Handler] = field(default_factory=dict)
    file: str = ""
    rotation: tuple[int, int] = (0, 0)
    """The size in bytes at which a new file is begun, 0 for never, and how many old files are kept."""
    traces: int = -1
    """The file descriptor to which the stack trace of a crash is written."""
    writer: LogWriter = field(default_factory=LogWriter)


def start_log(program: str) -> Log:
    """Start logging to the console."""
    log = Log(program)
    handler = _Console(sys.stderr)
    handler.writer = log.writer
    _install(log, "console", handler, milliseconds=False)
    return log


class _Console(Deferring, logging.StreamHandler[TextIO]):
    """Standard error, which may be a file or a pipe."""


class LogFile(Deferring, logging.handlers.RotatingFileHandler):
    """A rotating log file. When a new file is opened, the descriptor for crash traces is redirected to it."""

    def __init__(self, log: Log, file: str) -> None:
        self._log = log
        self.writer = log.writer
        super().__init__(file, "a", *log.rotation, encoding="utf-8")

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        """Silently drop a log line that cannot be written, as on a full disk."""
        if not isinstance(sys.exception(), OSError):
            super().handleError(record)

    def _open(self) -> TextIOWrapper:
        stream = open_log(self.baseFilename)
        if self._log.traces >= 0:
            os.dup2(stream.fileno(), self._log.traces, inheritable=False)
        return stream


def trace_crashes(log: Log) -> None:
    """Write the stack trace to the log file, if there is one, when a signal such as a watchdog's SIGABRT ends the
    process.
    """
    handler = log.handlers.get("file")
    if isinstance(handler, LogFile) and handler.stream:
        log.traces = os.dup(handler.stream.fileno())
        faulthandler.enable(log.traces)


def open_log_file(log: Log, file: str) -> None:
    """Log to `file`, too, or reopen it; `OSError` if it cannot be opened."""
    use_log_file(log, file, LogFile(log, file))


def use_log_file(log: Log, file: str, handler: LogFile) -> None:
    """Log to a file that has been opened."""
    _remove(log, "file")
    log.file = file
    _install(log, "file", handler, milliseconds=True)
    logging.getLogger("vlog").info("opened log file %s", file)


def rotation_of(text: str) -> tuple[int, int]:
    """Parse the argument of `--rotate`; `VlogError` if it is invalid."""
    found = re.fullmatch(r"([1-9][0-9]{0,11})([KMG]?)(?:,([1-9][0-9]{0,2}))?", text.upper() or "10M")
    if found is None:
        raise VlogError(
            f"--rotate={text}: expected a size and optionally a number of files from 1 to 999, such as 10M,5"
        )
    return int(found[1]) << 10 * ("", "K", "M", "G").index(found[2]), int(found[3] or 5)


def open_syslog(log: Log, method: str, target: str = "") -> None:
    """Log to syslog, too, as `--syslog-method` and `--syslog-target` specify.

    An unusable value is logged and ignored.
    """

    def for_target(record: logging.LogRecord) -> str:
        formatter = VlogFormatter(log.program, milliseconds=False)
        formatter.facility = LOCAL0 if log.facility is None else log.facility
        return formatter.by_pattern(record, TARGET_PATTERN)

    handler = Syslog(log.program, WORD_OF_LEVEL, for_target)
    if method != "null" and (method != "libc" or os.path.exists(SYSTEM_SOCKET)):
        handler.receiver = _receiver(method)
    if target:
        handler.target = _receiver(f"udp:{target}")
    if handler.receiver or handler.target:
        _install(log, "syslog", handler, milliseconds=False)


def _receiver(method: str) -> Receiver | None:
    try:
        return Receiver(method)
    except (OSError, ValueError) as error:
        logging.getLogger("vlog").warning("cannot use syslog at %s: %s", method, error)
        return None


def close_console(log: Log) -> None:
    """Stop logging to the console."""
    set_levels(log, "console:off")
    _remove(log, "console")


def close_log_file(log: Log) -> None:
    """Stop logging to the file until it is opened again."""
    _remove(log, "file")


def reopen(log: Log) -> None:
    """Reopen the log file, for example after logrotate has renamed it."""
    if log.file:
        open_log_file(log, log.file)


def follow_rotation(log: Log) -> bool:
    """Reopen the log file if it has been renamed or deleted; returns whether it did."""
    handler = log.handlers.get("file")
    if not isinstance(handler, LogFile) or not handler.stream:
        return False
    with suppress(OSError):
        if not os.path.exists(log.file) or not os.path.samestat(os.stat(log.file), os.fstat(handler.stream.fileno())):
            reopen(log)
            return True
    return False


def set_levels(log: Log, specification: str) -> None:
    """Apply `[MODULE][:DESTINATION][:LEVEL]` in any order, or `PATTERN:DESTINATION:PATTERN` (ovs-appctl(8), vlog/set).

    `VlogError` for an invalid word.
    """
    kind, _, rest = specification.partition(":")
    if kind.upper() == "PATTERN":
        _set_pattern(log, *rest.partition(":")[::2])
    if kind.upper() == "FACILITY":
        _set_facility(log, rest.lower())
    if kind.upper() in ("PATTERN", "FACILITY"):
        return
    level = logging.DEBUG
    destination = ""
    module = ""
    for word in filter(None, specification.replace(",", ":").replace(" ", ":").split(":")):
        lower = word.lower()
        if lower in LEVELS:
            level = LEVELS[lower]
        elif lower in DESTINATIONS:
            destination = lower
        elif lower != "any":
            module = _check_module(word)
    for chosen in (destination,) if destination else DESTINATIONS:
        _set_level(log, chosen, module, level)


def set_all_levels(log: Log, specifications: Iterable[str]) -> None:
    """Apply the `--verbose` options; `VlogError` names the invalid one."""
    for specification in specifications:
        try:
            set_levels(log, specification)
        except VlogError as error:
            raise VlogError(f'processing "{specification}": {error}') from None


def _set_pattern(log: Log, destination: str, pattern: str) -> None:
    named = destination.lower()
    if named not in (*DESTINATIONS, "any"):
        raise VlogError(f'unknown destination "{destination}"' if destination else "missing destination")
    for chosen in DESTINATIONS if named == "any" else (named,):
        log.patterns[chosen] = pattern
        handler = log.handlers.get(chosen)
        if handler is not None and isinstance(handler.formatter, VlogFormatter):
            handler.formatter.pattern = pattern


def _set_facility(log: Log, name: str) -> None:
    if name not in logging.handlers.SysLogHandler.facility_names:
        raise VlogError("invalid facility")
    log.facility = logging.handlers.SysLogHandler.facility_names[name]
    for handler in log.handlers.values():
        _apply_facility(log, handler)


def _apply_facility(log: Log, handler: logging.Handler) -> None:
    if isinstance(handler.formatter, VlogFormatter):
        handler.formatter.facility = LOCAL0 if log.facility is None else log.facility
    if isinstance(handler, Syslog):
        handler.facility = DAEMON_FACILITY if log.facility is None else log.facility


def list_levels(log: Log) -> str:
    """The output of `vlog/list`."""
    lines = ["                 console    syslog    file", "                 -------    ------    ------"]
    for module in sorted(known_modules() | {name for _, name in log.by_module}):
        words = [
            WORD_OF_LEVEL[log.by_module.get((destination, module), log.levels[destination])]
            for destination in DESTINATIONS
        ]
        lines.append(f"{module:<16}  {words[0]:>4}       {words[1]:>4}       {words[2]:>4}")
    return "\n".join(lines) + "\n"


def list_patterns(log: Log) -> str:
    """The output of `vlog/list-pattern`."""
    lines = [f"{'':<9}{'prefix':<34}format", f"{'':<9}{'------':<34}------"]
    for destination in ("syslog", "console", "file"):
        prefix, pattern = USUAL_PATTERNS[destination]
        lines.append(f"{destination.upper():<9}{prefix:<34}{log.patterns.get(destination, pattern)}")
    return "\n".join(lines) + "\n"


def known_modules() -> set[str]:
    """The names of this process's loggers, in the form that vlog commands use."""
    ours = (
        name for name in logging.root.manager.loggerDict if not name.startswith(("pyroute2", "asyncio", "concurrent"))
    )
    return {"vlog", *map(_module, ours)}


def _module(logger: str) -> str:
    return logger.rpartition(".")[2]


def is_module(word: str) -> bool:
    """Whether this program, or OVN's or Open vSwitch's, has a log module with this name."""
    module = word.replace("-", "_")
    return module in MODULES or module in known_modules()


def _check_module(word: str) -> str:
    if not is_module(word):
        raise VlogError(f'no destination, level, or module "{word}"')
    return word.replace("-", "_")


def _set_level(log: Log, destination: str, module: str, level: int) -> None:
    if module:
        log.by_module[destination, module] = level
    else:
        log.levels[destination] = level
        log.by_module = {key: value for key, value in log.by_module.items() if key[0] != destination}
    everything = [*log.levels.values(), *log.by_module.values()]
    logging.root.setLevel(min(everything))


def _install(log: Log, destination: str, handler: logging.Handler, *, milliseconds: bool) -> None:
    rate = LogRate(handler)

    def allowed(record: logging.LogRecord) -> bool:
        module = _module(record.name)
        is_wanted = record.levelno >= log.by_module.get((destination, module), log.levels[destination])
        is_limited = log.limited_by_module.get(module, log.is_limited)
        return is_wanted and (not is_limited or rate.admits(module, record))

    pattern = log.patterns.get(destination, USUAL_PATTERNS["syslog"][1] if destination == "syslog" else None)
    handler.setFormatter(VlogFormatter(log.program, milliseconds=milliseconds, pattern=pattern))
    _apply_facility(log, handler)
    handler.addFilter(allowed)
    log.handlers[destination] = handler
    logging.root.addHandler(handler)
    logging.root.setLevel(min([*log.levels.values(), *log.by_module.values()]))


def _remove(log: Log, destination: str) -> None:
    handler = log.handlers.pop(destination, None)
    if handler is not None:
        logging.root.removeHandler(handler)
        # The filter refers to its handler, and a daemon never frees a cycle that it has frozen.
        handler.filters.clear()
        log.writer.submit(handler.close)
