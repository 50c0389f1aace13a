"""The command line of ovn-trace."""

from __future__ import annotations

import io
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.cli.trace import default_remote, parse, run
from pyovn.command_io.blocking import CallError, connect
from pyovn.command_io.trace_service import serve
from tests.diagnostics.trace.recorded import Recorded
from tests.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]

PACKET = 'inport=="vm1"'
FAULTS = [
    ([], "ovn-trace: one or two non-option arguments are required (use --help for help)\n"),
    (["a", "b", "c"], "ovn-trace: one or two non-option arguments are required (use --help for help)\n"),
    (["--nosuch"], "ovn-trace: unrecognized option '--nosuch'\n"),
    (["--ct=new,odd", PACKET], "ovn-trace: odd: unknown connection tracking state flag\n"),
    (["--lb-dst=nowhere", PACKET], "ovn-trace: nowhere: bad address\n"),
    (["--select-id=x", PACKET], "ovn-trace: x: bad select-id\n"),
    (["--timeout=x", PACKET], "ovn-trace: value x on -t or --timeout is invalid\n"),
]


@pytest.mark.parametrize(("argv", "message"), FAULTS)
def test_invalid_ovn_trace_arguments_get_an_error(argv: list[str], message: str) -> None:
    out = io.StringIO()
    err = io.StringIO()
    assert run(argv, {}, out=out, err=err, connect=Recorded().connect) == 1
    assert (out.getvalue(), err.getvalue()) == ("", message)


def test_options_may_follow_the_microflow() -> None:
    outputs = []
    for argv in (["--minimal", "ls1", PACKET], ["ls1", PACKET, "--minimal"]):
        out = io.StringIO()
        run(argv, {}, out=out, err=io.StringIO(), connect=Recorded().connect)
        outputs.append(out.getvalue())
    assert outputs[0] == outputs[1] and outputs[0].startswith("# reg14=0x2")


def test_ovn_trace_reports_an_unknown_inport() -> None:
    out = io.StringIO()
    err = io.StringIO()
    assert run(["ls1", 'inport=="nosuch"'], {}, out=out, err=err, connect=Recorded().connect) == 0
    assert out.getvalue() == "microflow does not specify ingress port"
    assert err.getvalue() == "ovn-trace: nosuch: unknown logical port\n"


def test_default_remote_follows_the_run_directory() -> None:
    assert default_remote({"OVN_SB_DB": "tcp:1.2.3.4:6642"}) == "tcp:1.2.3.4:6642"
    assert default_remote({"OVN_RUNDIR": "/tmp/x"}) == "unix:/tmp/x/ovnsb_db.sock"


def test_daemon_answers_trace_requests_and_exits(tmp_path: Path) -> None:
    """No database runs, so a valid request reports the connection failure.

    A request with other than output options is refused.
    """
    socket = tmp_path / "trace.ctl"
    pidfile = tmp_path / "pid"
    daemon = [
        sys.executable,
        "-m",
        "pyovn.programs.ovn_trace",
        "--detach",
        f"--unixctl={socket}",
        f"--pidfile={pidfile}",
    ]
    environment = os.environ | {"OVN_RUNDIR": str(tmp_path), "OVN_LOGDIR": str(tmp_path)}
    assert (
        subprocess.run(
            [*daemon, f"--db=unix:{tmp_path}/none"], env=environment, cwd=ROOT, timeout=120, check=False
        ).returncode
        == 0
    )
    for words, message in (
        ([PACKET], f"unix:{tmp_path}/none: database connection failed (No such file or directory)"),
        (["--ct=new", PACKET], "unknown option"),
        (["a", "b", "c"], "one or two non-option arguments are required"),
    ):
        with pytest.raises(CallError, match=re.escape(message)):
            connect(f"unix:{socket}").call("trace", words)
    assert connect(f"unix:{socket}").call("exit", []) == ""
    eventually(lambda: not pidfile.exists())


def test_detach_refuses_a_microflow_argument(capsys) -> None:
    words = ["--detach", PACKET]
    assert serve(parse(words), words, {}) == 1
    assert (
        capsys.readouterr().err == "ovn-trace: non-option arguments not supported with --detach (use --help for help)\n"
    )
