"""Daemon mode of the ctl programs: which command lines use it, what is sent to the daemon, and the daemon's
life cycle.
"""

from __future__ import annotations

import io
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.cli.nbctl import PROGRAM
from pyovn.cli.vsctl import PROGRAM as VSCTL
from pyovn.command_io.ctl import concerns
from pyovn.command_io.ctl_daemon import run, without_socket
from tests.runtime.processes import Place

ROOT = Path(__file__).resolve().parents[2]
NBCTL = [sys.executable, "-c", "from pyovn.programs.ovn_nbctl import main; main()"]


@pytest.mark.parametrize(
    ("words", "sent"),
    [
        (["-u", "/x", "ls-list"], ["ls-list"]),
        (["-u/x", "--wait=sb", "ls-list"], ["--wait=sb", "ls-list"]),
        (["--unixctl=/x", "--", "--if-exists", "ls-del", "-u"], ["--", "--if-exists", "ls-del", "-u"]),
        (["--timeout=3", "ls-list"], ["--timeout=3", "ls-list"]),
    ],
)
def test_command_line_is_sent_to_the_nbctl_daemon_without_the_unixctl_option(words: list[str], sent: list[str]) -> None:
    assert without_socket(words) == sent


def test_daemon_mode_is_chosen_by_options_and_environment() -> None:
    assert concerns(PROGRAM, ["ls-list"], {"OVN_NB_DAEMON": "/x"})
    assert concerns(PROGRAM, ["--detach"], {})
    assert not concerns(PROGRAM, ["ls-list"], {})
    assert not concerns(VSCTL, ["--detach"], {})


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--detach", "ls-list"], "non-option arguments not supported with --detach (use --help for help)"),
        (
            ["-u", "/nosuch", "ls-list"],
            (
                "/nosuch: could not connect to ovn-nbctl daemon (No such file or directory); "
                "unset OVN_NB_DAEMON to avoid using daemon"
            ),
        ),
    ],
)
def test_unsupported_daemon_options_are_refused(words: list[str], message: str) -> None:
    out = io.StringIO()
    err = io.StringIO()
    assert run(PROGRAM, words, {}, out=out, err=err) == 1
    assert err.getvalue() == f"ovn-nbctl: {message}\n"


def test_nbctl_daemon_waits_for_its_database_and_then_runs_the_pending_command(tmp_path: Path) -> None:
    environment = os.environ | {"OVN_RUNDIR": str(tmp_path), "OVN_NB_DB": f"unix:{tmp_path}/nosuch"}
    pidfile = tmp_path / "pid"

    def nbctl(*words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*NBCTL, *words], env=environment, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False
        )

    started = nbctl("--detach", f"--pidfile={pidfile}")
    try:
        socket = started.stdout.strip()
        assert started.returncode == 0 and Path(socket).is_socket()
        assert nbctl("-u", socket, "--timeout=1", "ls-add", "too-late").returncode != 0
        with subprocess.Popen(
            [*NBCTL, "-u", socket, "--timeout=120", "ls-add", "patient"], env=environment, cwd=ROOT
        ) as waiting:
            place = Place(tmp_path)
            place.run("ovsdb-tool", "create", "nb.db", "ovn-nb.ovsschema")
            assert place.start("ovsdb-server", "--remote=punix:nosuch", "nb.db").returncode == 0
        assert waiting.returncode == 0
        assert "(patient)" in nbctl("-u", socket, "ls-list").stdout
    finally:
        os.kill(int(pidfile.read_text()), signal.SIGTERM)
