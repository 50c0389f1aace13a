"""The `vlog/…` management commands of a running daemon."""

from __future__ import annotations

import logging
import weakref
from pathlib import Path

import pytest

from pyovn.core.management import CommandError, Commands
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.vlog_commands import offer_log_commands
from pyovn.ovsdb.bulk import gc_paused


def offered(log: vlog.Log) -> Commands:
    commands = Commands()
    offer_log_commands(commands, log)
    return commands


def test_vlog_close_and_reopen_close_and_reopen_the_log_file(tmp_path: Path) -> None:
    log = vlog.Log("prog")
    commands = offered(log)
    with pytest.raises(CommandError, match="not configured"):
        commands.call("vlog/reopen", [])
    vlog.open_log_file(log, str(tmp_path / "prog.log"))
    commands.call("vlog/close", [])
    assert "file" not in log.handlers
    commands.call("vlog/reopen", [])
    assert "file" in log.handlers
    commands.call("vlog/close", [])


def test_closed_log_file_is_freed_without_the_garbage_collector(tmp_path):
    log = vlog.Log("prog")
    with gc_paused():
        vlog.open_log_file(log, str(tmp_path / "prog.log"))
        handler = weakref.ref(log.handlers["file"])
        vlog.close_log_file(log)
        assert handler() is None


@pytest.mark.parametrize(
    ("words", "refused"),
    [
        (["vlog/set", "jsonrpc:dbg", "info"], ""),
        (["vlog/set", "nope"], "no destination, level, or module"),
        (["vlog/set", "FACILITY:local0"], ""),
        (["vlog/set", "FACILITY:nope"], "invalid facility"),
        (["vlog/disable-rate-limit"], ""),
        (["vlog/enable-rate-limit", "jsonrpc"], ""),
        (["vlog/disable-rate-limit", "nope"], "unknown module"),
    ],
)
def test_vlog_commands_accept_valid_arguments_and_refuse_invalid_ones(words: list[str], refused: str) -> None:
    commands = offered(vlog.Log("prog"))
    if not refused:
        assert commands.call(words[0], words[1:]) == ""
        return
    with pytest.raises(CommandError, match=refused):
        commands.call(words[0], words[1:])


def test_vlog_list_pattern_shows_the_pattern_of_each_destination() -> None:
    commands = offered(vlog.Log("prog"))
    commands.call("vlog/set", ["PATTERN:console:%m"])
    listed = str(commands.call("vlog/list-pattern", [])).splitlines()
    assert [line.split()[0] for line in listed[2:]] == ["SYSLOG", "CONSOLE", "FILE"]
    assert listed[3].split() == ["CONSOLE", "none", "%m"] and listed[4].endswith("|%05N|%c%T|%p|%m")


def test_vlog_list_shows_a_closed_console_as_off() -> None:
    log = vlog.Log("prog")
    vlog.close_console(log)
    assert vlog.list_levels(log).splitlines()[2].split()[1:] == ["OFF", "INFO", "INFO"]


def test_syslog_priority_includes_the_facility(tmp_path: Path) -> None:
    log = vlog.Log("prog")
    commands = offered(log)
    commands.call("vlog/set", ["PATTERN:file:<%B>%m"])
    vlog.open_log_file(log, str(tmp_path / "prog.log"))
    commands.call("vlog/set", ["FACILITY:daemon"])
    logging.getLogger("vlog").warning("a")
    commands.call("vlog/close", [])
    lines = (tmp_path / "prog.log").read_text().splitlines()
    assert [line.partition(">")[0] for line in lines] == ["<133", "<28"]


@pytest.mark.parametrize(
    ("module", "word", "written"), [("pinctrl", "enable", 100), ("pinctrl", "disable", 150), ("acl_log", "enable", 150)]
)
def test_rate_limit_applies_only_to_limited_modules_and_can_be_disabled(
    tmp_path: Path, module: str, word: str, written: int
) -> None:
    log = vlog.Log("prog", patterns={"file": "%m"})
    vlog.open_log_file(log, str(tmp_path / "prog.log"))
    offered(log).call(f"vlog/{word}-rate-limit", [])
    for at, text in [(100, "flood")] * 150 + [(159, "other"), (160, "flood")]:
        log.handlers["file"].handle(
            logging.makeLogRecord({"name": module, "levelno": logging.INFO, "msg": text, "created": at})
        )
    vlog.close_log_file(log)
    note = ["Dropped 50 log messages due to excessive rate"] * (written < 150)
    assert (tmp_path / "prog.log").read_text().splitlines()[1:] == [*["flood"] * written, "other", *note, "flood"]
