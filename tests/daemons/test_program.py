"""A daemon's life cycle, using ovsdb-server: options, detaching, pid file, log, control socket and exit."""

from __future__ import annotations

import os
import re
import select
import signal
import socket
import stat
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.cli.version import version_text
from pyovn.core.remote import REMOTE_FORMS
from pyovn.runtime.process.daemonize import MIN_LIFE_S
from pyovn.runtime.process.descriptors import pidfd_open
from tests.runtime.processes import Place, command
from tests.waiting import PATIENCE_S, eventually


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Place]:
    made = Place(tmp_path)
    yield made
    made.end()


def test_detached_daemon_is_ready_when_its_parent_exits(place: Place) -> None:
    assert place.start("ovsdb-server", "--no-dbs", "--remote=punix:db.sock").returncode == 0
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    assert (place.folder / f"ovsdb-server.{pid}.ctl").exists()
    assert place.run("ovsdb-client", "list-dbs", f"unix:{place.folder}/db.sock").stdout == "_Server\n"
    assert place.appctl("version") == version_text("ovsdb-server")
    assert (
        (place.folder / "ovsdb-server.log")
        .read_text()
        .splitlines()[0]
        .endswith(f"|opened log file {place.folder}/ovsdb-server.log")
    )


@pytest.mark.parametrize("family", [socket.AF_UNIX, socket.AF_INET])
def test_server_answers_on_an_inherited_socket_also_after_a_crash(place: Place, family: int) -> None:
    with socket.socket(family) as listener:
        listener.bind(str(place.folder / "db.sock") if family == socket.AF_UNIX else ("127.0.0.1", 0))
        listener.listen()
        address = listener.getsockname()
        remote = f"pfd:{listener.fileno()}"
        words = ["--no-dbs", f"--remote={remote}", "--detach", "--pidfile", "--monitor"]
        subprocess.run([*command("ovsdb-server"), *words], env=place.env, pass_fds=[listener.fileno()], check=True)
        place.started.append("ovsdb-server")
    target = f"unix:{address}" if family == socket.AF_UNIX else f"tcp:127.0.0.1:{address[1]}"
    assert place.run("ovsdb-client", "list-dbs", target).stdout == "_Server\n"

    assert place.appctl("ovsdb-server/remove-remote", remote) == place.appctl("ovsdb-server/add-remote", remote) == ""
    assert "only the command line" in place.appctl("ovsdb-server/add-remote", "pfd:1")
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    watched = pidfd_open(pid)
    os.kill(pid, signal.SIGSEGV)
    wait_for_end(watched)
    assert place.run("ovsdb-client", "list-dbs", target).stdout == "_Server\n"


def test_empty_remote_from_an_unset_variable_is_ignored(place: Place) -> None:
    assert place.start("ovsdb-server", "--no-dbs", "--remote=").returncode == 0


def test_second_instance_is_refused_by_the_pid_file(place: Place) -> None:
    place.start("ovsdb-server", "--no-dbs")
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    again = place.run("ovsdb-server", "--no-dbs", "--detach", "--pidfile")
    assert again.returncode == 1
    assert (
        again.stderr.splitlines()[-1]
        == f"ovsdb-server: {place.folder}/ovsdb-server.pid: already running as pid {pid}, aborting"
    )


@pytest.mark.parametrize("how", ["exit", "SIGTERM"])
def test_daemon_removes_its_pid_file_and_sockets_on_exit(place: Place, how: str) -> None:
    place.start("ovsdb-server", "--no-dbs", "--remote=punix:db.sock")
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    watched = pidfd_open(pid)
    if how == "exit":
        place.appctl("exit")
    else:
        os.kill(pid, signal.SIGTERM)
    wait_for_end(watched)
    assert sorted(path.name for path in place.folder.iterdir()) == ["ovsdb-server.log"]
    place.started.clear()


def wait_for_end(pidfd: int) -> None:
    """Wait until the process of a pidfd has ended, and close the pidfd."""
    assert select.select([pidfd], [], [], PATIENCE_S)[0]
    os.close(pidfd)


def test_monitor_restarts_a_daemon_that_crashed(place: Place) -> None:
    place.start("ovsdb-server", "--no-dbs", "--monitor", "--remote=punix:db.sock")
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    watched = pidfd_open(pid)
    os.kill(pid, signal.SIGSEGV)
    wait_for_end(watched)
    eventually(
        lambda: place.run("ovsdb-client", "wait", f"unix:{place.folder}/db.sock", "_Server", "added").returncode == 0
    )
    assert int((place.folder / "ovsdb-server.pid").read_text()) != pid
    logged = (place.folder / "ovsdb-server.log").read_text()
    assert "|backtrace(monitor)|WARN|SIGSEGV detected, backtrace:\n" in logged and "program.py" in logged
    assert f"|daemon_unix(monitor)|ERR|1 crashes: pid {pid} died, killed (Segmentation fault), restarting\n" in logged


@pytest.mark.long
@pytest.mark.essential
def test_monitor_pauses_before_it_restarts_a_daemon_that_keeps_crashing(place: Place) -> None:
    def crash_and_await_restart() -> None:
        pid = int((place.folder / "ovsdb-server.pid").read_text())
        watched = pidfd_open(pid)
        os.kill(pid, signal.SIGSEGV)
        wait_for_end(watched)
        eventually(lambda: place.appctl("version").startswith("ovsdb-server"))

    place.start("ovsdb-server", "--no-dbs", "--monitor")
    began = time.monotonic()
    crash_and_await_restart()
    crash_and_await_restart()
    assert time.monotonic() - began >= MIN_LIFE_S


def test_monitor_and_restarted_daemon_write_to_the_new_log_after_a_rotation(place: Place) -> None:
    place.start("ovsdb-server", "--no-dbs", "--monitor")
    log = place.folder / "ovsdb-server.log"
    old = log.rename(log.with_suffix(".1"))
    place.appctl("vlog/reopen")
    before = old.read_text()
    os.kill(int((place.folder / "ovsdb-server.pid").read_text()), signal.SIGSEGV)
    eventually(lambda: place.appctl("version").startswith("ovsdb-server"))
    assert "1 crashes" in log.read_text() and old.read_text() == before


def test_other_users_cannot_read_the_log_even_if_it_was_there_before_or_is_rotated(place: Place) -> None:
    log = place.folder / "ovsdb-server.log"
    log.touch()
    log.chmod(0o644)
    place.start("ovsdb-server", "--no-dbs")
    old = log.rename(log.with_suffix(".1"))
    place.appctl("vlog/reopen")
    assert [stat.filemode(file.stat().st_mode)[-3:] for file in (old, log)] == ["---", "---"]


def test_monitor_is_a_bare_interpreter_and_logs_that_its_daemon_was_killed(place: Place) -> None:
    place.start("ovsdb-server", "--no-dbs", "--monitor")
    pid = int((place.folder / "ovsdb-server.pid").read_text())
    monitor = Path("/proc", re.findall(r"PPid:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0])
    eventually(lambda: (monitor / "cmdline").read_text().rstrip("\0") == f"ovsdb-server: monitoring pid {pid}")
    assert "msgspec" not in (monitor / "maps").read_text()
    watched = pidfd_open(int(monitor.name))
    os.kill(pid, signal.SIGKILL)
    wait_for_end(watched)
    assert f"pid {pid} died, killed (Killed), exiting" in (place.folder / "ovsdb-server.log").read_text()


FAILING = """
import sys
from pyovn.daemons.real.program import Program, run_program
def setup(process):
    process.commands.register("fail", lambda _: process.loop.post(lambda: 1 / 0) or "")
    assert not process.options.operands
sys.exit(run_program(Program("failing", "", setup, max_operands=1)))
"""


def test_monitor_restarts_a_daemon_after_an_exception_but_not_after_a_failed_start(place: Place) -> None:
    command = [sys.executable, "-c", FAILING, "--detach", "--monitor", "--pidfile", "--log-file"]
    assert place.program([*command, "at-once"]).returncode == 1
    assert place.program(command).returncode == 0
    pid = (place.folder / "failing.pid").read_text().strip()
    place.appctl("fail", target="failing")
    eventually(lambda: f"pid {pid} died, exit status 70, restarting" in (place.folder / "failing.log").read_text())
    eventually(lambda: place.appctl("exit", target="failing") == "")
    assert "ZeroDivisionError" in (place.folder / "failing.log").read_text()


REFUSED = [
    (["--bogus"], "unrecognized option '--bogus'"),
    (["--remote"], "option '--remote' requires an argument"),
    (["--detach=1"], "option '--detach' doesn't allow an argument"),
    (["nothing.db"], "I/O error: nothing.db: open failed (No such file or directory)"),
    (["--no-dbs", "--remote=db:x"], '"db:x": invalid syntax'),
    (["--no-dbs", "--remote=db:x,y,z"], '"db:x,y,z": no database named x'),
    *(
        (["--no-dbs", f"--remote={remote}"], f"{remote} is not a valid remote; {REMOTE_FORMS}")
        for remote in ("pvsock:3", "ptcp:99999", "pfd:x", "db.sock")
    ),
    *(
        (["--no-dbs", f"--remote=pfd:{number}"], f"cannot listen on pfd:{number}: Bad file descriptor")
        # The server's own control socket has one of these numbers.
        for number in range(3, 10)
    ),
    (["--no-dbs", "--remote=pfd:1"], "cannot listen on pfd:1: Socket operation on non-socket"),
    (["--no-dbs", "-vnope:info"], 'processing "nope:info": no destination, level, or module "nope"'),
    (["--no-dbs", "--user=nobody-of-that-name"], "user nobody-of-that-name not found, aborting."),
]


@pytest.mark.parametrize(("words", "line"), REFUSED)
def test_startup_error_prints_one_line(place: Place, words: list[str], line: str) -> None:
    done = place.run("ovsdb-server", "-vconsole:off", *words)
    assert (done.returncode, done.stderr.splitlines()) == (1, [f"ovsdb-server: {line}"])


def test_detached_daemon_reports_a_startup_error_on_stderr_and_leaves_no_pid_file(place: Place) -> None:
    done = place.start("ovsdb-server", "nothing.db")
    assert done.returncode == 1
    assert (
        done.stderr.splitlines()[-1] == "ovsdb-server: I/O error: nothing.db: open failed (No such file or directory)"
    )
    assert not (place.folder / "ovsdb-server.pid").exists()


@pytest.mark.parametrize(("command", "status"), [("exit 0", 0), ("exit 3", 1), ("kill -9 $$", 1)])
def test_server_with_run_option_exits_when_the_command_ends(place: Place, command: str, status: int) -> None:
    done = place.run("ovsdb-server", "--no-dbs", f"--run={command}")
    assert done.returncode == status


def test_help_and_version_are_printed(place: Place) -> None:
    assert "--remote=REMOTE" in place.run("ovsdb-server", "--help").stdout
    assert place.run("ovsdb-server", "-V").stdout.startswith("ovsdb-server (Open vSwitch) 3.7.0")


def test_ovsdb_server_without_its_database_file_suggests_ovsdb_tool_create(tmp_path):
    done = Place(tmp_path).run("ovsdb-server")
    assert done.returncode == 1
    assert done.stderr == f"ovsdb-server: {tmp_path}/conf.db does not exist; `ovsdb-tool create` makes it\n"


@pytest.mark.parametrize("daemon", ["ovn-northd", "ovn-ic", "ovn-controller-vtep"])
def test_stray_operand_and_short_options_are_accepted_as_by_upstream(place: Place, daemon: str) -> None:
    control = f"{place.folder}/own.ctl"
    done = place.start(daemon, "--pidfile", "stray.pid", "-u", control, "-d", "unix:a.sock", "-D", "unix:b.sock")
    assert done.returncode == 0, done.stderr
    place.stop(control)
    assert "ignoring the argument 'stray.pid'" in (place.folder / f"{daemon}.log").read_text()


def test_server_names_the_ways_on_for_a_clustered_file(place: Place) -> None:
    place.run("ovsdb-tool", "create-cluster", "member.db", "vtep.ovsschema", "unix:raft.sock")
    refusal = place.run("ovsdb-server", "member.db").stderr
    assert "only upstream's ovsdb-server can serve" in refusal
    assert place.run(*refusal.split("`")[1].split()).returncode == 0
    assert place.start("ovsdb-server", "NEW_FILE").returncode == 0
