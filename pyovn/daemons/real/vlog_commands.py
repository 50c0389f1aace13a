"""The commands `vlog/…` (ovs-appctl(8), LOGGING COMMANDS)."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from pyovn.core.management import MANY, CommandError, Commands
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.log_rate import LIMITED_MODULES


def offer_log_commands(commands: Commands, log: vlog.Log) -> None:
    """Register the `vlog/…` management commands."""
    register = commands.register
    register("vlog/set", lambda words: _set_levels(log, words), min_args=1, max_args=MANY, usage="{spec | PATTERN:destination:pattern}")
    register("vlog/list", lambda _: vlog.list_levels(log))
    register("vlog/list-pattern", lambda _: vlog.list_patterns(log))
    register("vlog/reopen", lambda _: _reopen(log))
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


def _reopen(log: vlog.Log) -> str:
    if not log.file:
        raise CommandError("Logging to file not configured")
    try:
        vlog.reopen(log)
    except OSError as error:
        raise CommandError(error.strerror or str(error)) from None
    return ""


def _close(log: vlog.Log) -> str:
    vlog.close_log_file(log)
    return ""


def _limit(log: vlog.Log, is_enabled: bool, words: Sequence[str]) -> str:
    if not all(vlog.is_module(word) for word in words):
        raise CommandError("unknown module")
    named = LIMITED_MODULES.intersection(words or LIMITED_MODULES)
    log.limited = log.limited | named if is_enabled else log.limited - named
    return ""
