"""The commands `vlog/…` (ovs-appctl(8), LOGGING COMMANDS)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from operator import call

from pyovn.core.management import MANY, CommandError, Commands, Later
from pyovn.daemons.real import logging as vlog


def offer_log_commands(commands: Commands, log: vlog.Log, post: Callable[[Callable[[], None]], None] = call) -> None:
    """Register the `vlog/…` management commands.

    A log with a thread needs `post`, which passes a call to the event loop.
    """
    register = commands.register
    register(
        "vlog/set",
        lambda words: _set_levels(log, words),
        min_args=1,
        max_args=MANY,
        usage="{spec | PATTERN:destination:pattern}",
    )
    register("vlog/list", lambda _: vlog.list_levels(log))
    register("vlog/list-pattern", lambda _: vlog.list_patterns(log))
    register("vlog/reopen", lambda _: _reopen(log, post))
    register("vlog/close", lambda _: _close(log))
    for word in ("enable", "disable"):
        register(f"vlog/{word}-rate-limit", partial(_limit, log, word == "enable"), max_args=MANY, usage="[module]...")


def _set_levels(log: vlog.Log, words: Sequence[str]) -> str:
    try:
        for word in words:
            vlog.set_levels(log, word)
    except vlog.VlogError as error:
        raise CommandError(str(error)) from None
    return ""


def _reopen(log: vlog.Log, post: Callable[[Callable[[], None]], None]) -> str | Later:
    if not log.file:
        raise CommandError("Logging to file not configured")
    if log.writer.has_thread:
        return _reopen_in_thread(log, post)
    try:
        vlog.reopen(log)
    except OSError as error:
        raise CommandError(error.strerror or str(error)) from None
    return ""


def _reopen_in_thread(log: vlog.Log, post: Callable[[Callable[[], None]], None]) -> Later:
    """Let the log's thread open the file. The answer waits until the old file is complete."""
    later = Later()

    def open_file() -> None:
        try:
            post(partial(use, vlog.LogFile(log, log.file)))
        except OSError as error:
            post(partial(later.finish, error.strerror or str(error)))

    def use(handler: vlog.LogFile) -> None:
        vlog.use_log_file(log, log.file, handler)
        log.writer.submit(partial(post, later.finish))

    log.writer.submit(open_file)
    return later


def _close(log: vlog.Log) -> str:
    vlog.close_log_file(log)
    return ""


def _limit(log: vlog.Log, is_enabled: bool, words: Sequence[str]) -> str:
    if not all(vlog.is_module(word) for word in words):
        raise CommandError("unknown module")
    if words:
        log.limited_by_module |= {word.replace("-", "_"): is_enabled for word in words}
    else:
        log.is_limited = is_enabled
        log.limited_by_module.clear()
    return ""
