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


def written_of(tmp_path, lines, command=()):
    """The lines of a log file after a module has logged these (time, text) pairs."""
    log = vlog.Log("prog", patterns={"file": "%m"})
    vlog.open_log_file(log, str(tmp_path / "prog.log"))
    if command:
        offered(log).call(command[0], command[1:])
    for at, text in lines:
        fields = {"name": "reconnect", "levelno": logging.INFO, "msg": "%s", "args": (text,), "created": 1e9 + at}
        log.handlers["file"].handle(logging.makeLogRecord(fields))
    vlog.close_log_file(log)
    return (tmp_path / "prog.log").read_text().splitlines()[1:]


def test_messages_that_differ_only_in_a_uuid_are_limited_together(tmp_path):
    lines = [(at, f"row {at:08x}-0000-4000-8000-000000000000 is refused") for at in range(1000)]
    assert len(written_of(tmp_path, lines)) == 101


def test_message_that_keeps_repeating_is_logged_once_an_hour_and_hides_no_other(tmp_path):
    refusals = [(at, f"ssl:192.0.2.1:{30000 + at // 8}: refused") for at in range(0, 3 * 3600, 8)]
    other = (2 * 3600 + 9, "ssl:192.0.2.2:30000: refused")
    after_a_quiet_hour = [(5 * 3600 + at, "ssl:192.0.2.1:30000: refused") for at in range(3)]
    assert written_of(tmp_path, sorted([*refusals, other, *after_a_quiet_hour]))[99:] == [
        "ssl:192.0.2.1:30099: refused",
        "A message of reconnect repeats often, so it is written less from now on",
        "Dropped 350 log messages due to excessive rate",
        "ssl:192.0.2.1:30450: refused",
        "Dropped 449 log messages due to excessive rate",
        "ssl:192.0.2.1:30900: refused",
        other[1],
        *(f"ssl:192.0.2.1:{port}: refused" for port in range(30902, 30912)),
        "Dropped 439 log messages due to excessive rate",
        *(text for _, text in after_a_quiet_hour),
    ]


def test_new_outage_is_logged_although_an_earlier_one_has_used_up_the_limit(tmp_path):
    failure = "tcp:192.0.2.1:6642: connection attempt failed"
    first_outage = [(at, failure) for at in range(200)]
    written = written_of(tmp_path, [*first_outage, (200, "tcp:192.0.2.1:6642: connected"), (400, failure)])
    assert written[-2:] == ["tcp:192.0.2.1:6642: connected", failure]


def test_two_databases_on_one_machine_have_a_limit_each(tmp_path):
    lines = [(0, "tcp:192.0.2.1:6641: connecting...")] * 200 + [(1, "tcp:192.0.2.1:6642: connecting...")]
    assert written_of(tmp_path, lines)[-1] == lines[-1][1]


def test_messages_that_differ_are_all_logged(tmp_path):
    assert len(written_of(tmp_path, [(0, f"port {number} is up") for number in range(300)])) == 300


@pytest.mark.parametrize(("modules", "written"), [([], 150), (["reconnect"], 150), (["jsonrpc"], 101)])
def test_limit_of_repeated_messages_can_be_disabled_by_module(tmp_path, modules, written):
    assert len(written_of(tmp_path, [(0, "again")] * 150, ["vlog/disable-rate-limit", *modules])) == written
