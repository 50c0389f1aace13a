"""Log lines and levels."""

from __future__ import annotations

import logging
import re
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.daemons.real import log_writer
from pyovn.daemons.real import logging as vlog
from tests.waiting import PATIENCE_S


@pytest.fixture
def log(tmp_path: Path) -> Iterator[vlog.Log]:
    made = vlog.Log("prog")
    level = logging.root.level
    vlog.open_log_file(made, str(tmp_path / "prog.log"))
    yield made
    for destination in tuple(made.handlers):
        logging.root.removeHandler(handler := made.handlers.pop(destination))
        handler.close()
    logging.root.setLevel(level)


def lines(log: vlog.Log) -> list[str]:
    return Path(log.file).read_text().splitlines()


def test_log_line_has_timestamp_sequence_number_module_level_and_message(log: vlog.Log) -> None:
    logging.getLogger("pyovn.binding").warning("claimed %s", "lp1")
    last = lines(log)[-1]
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z\|00002\|binding\|WARN\|claimed lp1", last)


LEVELS = [
    (["info"], "info", True),
    (["file:err"], "warn", False),
    (["binding:file:dbg"], "dbg", True),
    (["dbg:binding"], "dbg", True),
    (["file:off"], "emer", False),
    (["console:dbg"], "dbg", False),
    (["file:dbg", "binding:file:err"], "warn", False),
    ([""], "dbg", True),
    (["jsonrpc:dbg", "file:err:stream-ssl"], "info", True),
]


@pytest.mark.parametrize(("specifications", "level", "logged"), LEVELS)
def test_log_level_specs_select_which_messages_are_logged(
    log: vlog.Log, specifications: list[str], level: str, logged: bool
) -> None:
    logger = logging.getLogger("binding")
    for specification in specifications:
        vlog.set_levels(log, specification)
    logger.log(vlog.LEVELS[level], "here")
    assert any(line.endswith("|here") for line in lines(log)) == logged


PATTERNS = [
    ("PATTERN:file:%m", "here"),
    ("pattern:ANY:%05N|%c|%p|%m", "00002|binding|WARN|here"),
    ("PATTERN:file:%A%T %-6p<%m>%%", "prog WARN  <here>%"),
    ("PATTERN:console:%m", None),
]


@pytest.mark.parametrize(("specification", "line"), PATTERNS)
def test_log_pattern_sets_the_format_of_log_lines(log: vlog.Log, specification: str, line: str | None) -> None:
    vlog.set_levels(log, specification)
    logging.getLogger("binding").warning("here")
    assert (lines(log)[-1] == line) if line else lines(log)[-1].endswith("|binding|WARN|here")


def test_pattern_for_an_unknown_destination_is_refused(log: vlog.Log) -> None:
    for specification, message in (
        ("PATTERN:nowhere:%m", 'unknown destination "nowhere"'),
        ("PATTERN", "missing destination"),
    ):
        with pytest.raises(vlog.VlogError, match=message):
            vlog.set_levels(log, specification)


def test_log_level_spec_with_an_unknown_word_is_refused(log: vlog.Log) -> None:
    with pytest.raises(vlog.VlogError, match='no destination, level, or module "nope"'):
        vlog.set_levels(log, "nope:info")


def test_log_levels_are_listed_by_module_and_destination(log: vlog.Log) -> None:
    logging.getLogger("binding")
    vlog.set_levels(log, "binding:console:dbg")
    assert vlog.list_levels(log).startswith(
        "                 console    syslog    file\n                 -------    ------    ------\n"
    )
    assert "binding            DBG       INFO       INFO\n" in vlog.list_levels(log)


def test_reopen_creates_a_new_log_file_after_a_rename(log: vlog.Log) -> None:
    old = Path(log.file)
    old.rename(old.with_suffix(".1"))
    vlog.reopen(log)
    assert "opened log file" in old.read_text()


@pytest.fixture
def receiver() -> Iterator[socket.socket]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as made:
        made.bind(("127.0.0.1", 0))
        made.settimeout(PATIENCE_S)
        yield made


def test_syslog_lines_have_upstreams_format_and_priorities(log: vlog.Log, receiver: socket.socket) -> None:
    vlog.open_syslog(log, f"udp:127.0.0.1:{receiver.getsockname()[1]}")
    logging.getLogger("acl_log").info("first\nsecond")
    vlog.set_levels(log, "FACILITY:local1")
    logging.getLogger("main").critical("third")
    assert [receiver.recv(999) for _ in range(3)] == [
        b"<29>ovs|00001|acl_log|INFO|first",
        b"<29>second",
        b"<137>ovs|00002|main|EMER|third",
    ]


def test_syslog_target_gets_rfc_5424_messages(log: vlog.Log, receiver: socket.socket) -> None:
    vlog.open_syslog(log, "null", f"127.0.0.1:{receiver.getsockname()[1]}")
    logging.getLogger("acl_log").info("text")
    assert re.fullmatch(r"<133>1 [-\d]+T[:.\d]+Z \S+ prog \d+ acl_log - \ufefftext", receiver.recv(999).decode())


def test_syslog_socket_may_appear_later_and_never_blocks(log: vlog.Log, tmp_path: Path) -> None:
    vlog.open_syslog(log, f"unix:{tmp_path}/syslog")
    logging.getLogger("main").info("lost")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
        receiver.bind(f"{tmp_path}/syslog")
        for _ in range(2000):
            logging.getLogger("main").warning("text")
        assert receiver.recv(999, socket.MSG_DONTWAIT) == b"<28>ovs|00002|main|WARN|text"


@pytest.mark.parametrize("method", ["udp:127.0.0.1:x", "udp:", "file"])
def test_invalid_syslog_method_is_logged(log: vlog.Log, method: str) -> None:
    vlog.open_syslog(log, method)
    assert "|WARN|cannot use syslog" in lines(log)[-1]


def test_log_with_a_thread_never_waits_for_the_disk_and_reports_dropped_lines(log, monkeypatch):
    monkeypatch.setattr(log_writer, "MAX_WAITING", 3)
    is_blocked = threading.Event()
    disk = threading.Event()
    has_caught_up = threading.Event()
    log.writer.start()
    log.writer.submit(lambda: (is_blocked.set(), disk.wait(PATIENCE_S)))
    assert is_blocked.wait(PATIENCE_S)
    numbers = []
    for number in range(5):
        numbers[:] = [number]
        logging.getLogger("bridge").warning("line %s", numbers)
    assert len(lines(log)) == 1
    log.writer.submit(has_caught_up.set)
    disk.set()
    assert has_caught_up.wait(PATIENCE_S)
    logging.getLogger("bridge").warning("last")
    log.writer.stop()
    dropped = "Dropped 2 log messages because the log could not be written fast enough"
    assert [line.rpartition("|")[2] for line in lines(log)[1:]] == ["line [0]", "line [1]", "line [2]", dropped, "last"]
