"""`pyovn lab --serve`, `--at` and `--srcdir`."""

from __future__ import annotations

import json
import os
import pty
import select
import signal
import socket
import subprocess
import time

import pytest

from pyovn.command_io.remote_prompt import RemotePrompt
from pyovn.core.lab_files import PID_FILE, PROMPT_SOCKET
from pyovn.runtime.io.unixsocket import connect_unix
from tests.commands.running import run_pyovn
from tests.lab.served import PYOVN, detached, is_running, lab
from tests.waiting import PATIENCE_S, eventually

TOPOLOGY = 'hosts = 2\n[switch.web]\nsubnet = "10.0.0.0/24"\nvms = ["a", "b"]\n'


@pytest.fixture(scope="module")
def topology(tmp_path_factory):
    file = tmp_path_factory.mktemp("topology") / "web.toml"
    file.write_text(TOPOLOGY)
    return file


@pytest.fixture(scope="module")
def served(tmp_path_factory, topology):
    directory = tmp_path_factory.mktemp("served")
    with detached(directory, topology):
        yield directory


@pytest.mark.long
def test_lines_run_in_the_same_lab_with_their_status(served):
    at = f"--at={served}"
    assert lab(at, "-c", "ovn-nbctl lsp-add web p -- lsp-set-addresses p '02:00:00:00:00:09 10.0.0.9'").returncode == 0
    assert lab(at, "-c", "vm c port=p host=node2").stdout == "c runs on node2, with 10.0.0.9\n"
    done = lab(at, "--json", "-c", "a ping -c 1 c", "-c", "links c down", "-c", "wait 60", "-c", "a ping -c 1 c")
    assert [json.loads(line)["status"] for line in done.stdout.splitlines()] == [0, 0, 0, 1]
    assert done.returncode == 1


@pytest.mark.long
def test_terminal_completes_names_and_exit_leaves_the_lab_running(served, tmp_path):
    terminal, far = pty.openpty()
    env = {**os.environ, "HOME": str(tmp_path), "TERM": "dumb"}
    seen = bytearray()

    def expect(text):
        while text not in seen:
            assert select.select([terminal], [], [], PATIENCE_S)[0], seen
            seen.extend(os.read(terminal, 4096))
        del seen[: seen.index(text) + len(text)]

    with subprocess.Popen([PYOVN, "lab", f"--at={served}"], stdin=far, stdout=far, stderr=far, env=env) as client:
        try:
            expect(b"lab> ")
            os.write(terminal, b"pinga\ta b\n")
            expect(b"2 of 2 pairs reach each other")
            expect(b"lab> ")
            os.write(terminal, b"exit\n")
            assert client.wait(PATIENCE_S) == 0
        finally:
            client.kill()
            os.close(terminal)
            os.close(far)
    assert lab(f"--at={served}", "-c", "show").returncode == 0


@pytest.mark.long
def test_files_are_written_in_the_directory_of_the_client(served, tmp_path):
    done = lab(
        f"--at={served}", "-c", "copy node2:/var/log/ovn/ovn-controller.log", "-c", "save missing/x.lab", cwd=tmp_path
    )
    assert "Claiming lport" in (tmp_path / "ovn-controller.log").read_text()
    assert (done.returncode, done.stderr) == (1, "missing/x.lab: No such file or directory\n")
    assert "resumes" not in done.stdout


@pytest.mark.long
def test_saved_lab_and_copy_of_a_cloud_can_be_served(served, tmp_path):
    backups = [
        f"node1 ovsdb-client backup unix:/var/run/ovn/ovn{name}_db.sock > /tmp/{name}.db" for name in ("nb", "sb")
    ]
    lines = ["save x.lab", *backups, "copy node1:/tmp/nb.db", "copy node1:/tmp/sb.db"]
    assert lab(f"--at={served}", *(f"--command={line}" for line in lines), cwd=tmp_path).returncode == 0
    for source in ([tmp_path / "x.lab"], [f"--nb={tmp_path}/nb.db", f"--sb={tmp_path}/sb.db"]):
        directory = tmp_path / "lab"
        with detached(directory, *source):
            assert lab(f"--at={directory}", "-c", "a ping -c 1 b").returncode == 0
            assert (directory / "hosts/node2/br-int.mgmt").is_socket()
            assert lab(f"--at={directory}", "--stop").returncode == 0
            assert not directory.exists()


@pytest.mark.long
def test_occupied_directory_gives_one_line(served):
    done = lab(f"--serve={served}", "--detach")
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "a lab is running in" in done.stderr
    assert lab(f"--at={served}", "-c", "show").returncode == 0


@pytest.mark.long
def test_clients_that_vanish_or_stall_do_no_harm(served):
    cut_off = b'{"request": "run", "line": "stop node2"}'
    with socket.socket(socket.AF_UNIX) as stalled:
        connect_unix(stalled, str(served / PROMPT_SOCKET))
        for data in (cut_off, b"\xff\n", b"[]\n", b'{"request": "run", "line": "help"}\n'):
            with socket.socket(socket.AF_UNIX) as client:
                connect_unix(client, str(served / PROMPT_SOCKET))
                client.sendall(data)
        assert "host node2: " in RemotePrompt(str(served), PATIENCE_S).run("show").out


@pytest.mark.long
def test_frozen_and_dead_labs_give_one_line_and_the_directory_can_be_used_again(tmp_path, topology):
    at = f"--at={tmp_path}"
    with detached(tmp_path, topology) as described:
        os.kill(described["pid"], signal.SIGSTOP)
        done = lab(at, "--timeout=0.2", "-c", "show")
        assert (done.returncode, done.stderr) == (
            2,
            f"pyovn lab: the lab in {tmp_path} has not answered within 0.2 s; --timeout allows more\n",
        )
    eventually(lambda: not is_running(described["pid"]))
    done = lab(at, "-c", "show")
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "has died" in done.stderr
    with detached(tmp_path, topology, "--tcp") as described:
        assert described["northbound"].startswith("tcp:127.0.0.1:")
        assert described["northbound"] in (tmp_path / "env").read_text()
        assert lab(at, "-c", "a ping -c 1 b", "--stop").returncode == 0
        assert os.listdir(tmp_path) == []


@pytest.mark.long
@pytest.mark.parametrize("end", ["signal", "removal"])
def test_lab_in_the_foreground_ends(tmp_path, topology, end):
    with subprocess.Popen([PYOVN, "lab", f"--serve={tmp_path}", topology], stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout.readline().startswith("The lab is ready")
            assert server.stdout.readline()
            if end == "signal":
                server.terminate()
            else:
                (tmp_path / PID_FILE).unlink()
            assert server.wait(PATIENCE_S) == 0
        finally:
            server.kill()
    assert end == "removal" or os.listdir(tmp_path) == []


@pytest.mark.long
def test_lab_that_fails_to_start_leaves_nothing(tmp_path, topology):
    done = lab(f"--serve={tmp_path}/lab", "--detach", tmp_path / "missing.toml")
    assert (done.returncode, done.stderr) == (2, f"pyovn lab: {tmp_path}/missing.toml: No such file or directory\n")
    assert lab(f"--serve={tmp_path}/lab", "--detach", topology, "-c", "a false").returncode == 1
    assert os.listdir(tmp_path) == []


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--detach"], "--detach needs --serve"),
        (["--stop"], "--stop needs --at"),
        (["--serve=x", "--real"], "--serve does not go with --real"),
        (["--serve="], "--serve needs the name of a directory"),
        (["--at=x", "x.toml"], "--at does not go with a file"),
        (["--at=x", "--timeout=nan"], "--timeout takes a positive number"),
        (["--at=x", "-c", "show"], "no lab is running in x"),
        (["--at=x", "--stop"], "no lab is running in x"),
        (["--srcdir=."], "has other files"),
    ],
)
def test_bad_command_line_gives_one_line(words, message, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine").touch()
    assert run_pyovn("lab", words) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert message in line
    assert os.listdir(tmp_path) == ["mine"]


def test_srcdir_has_schemas_and_programs_and_can_be_written_again(tmp_path, capsys):
    for _ in range(2):
        assert run_pyovn("lab", [f"--srcdir={tmp_path}"]) == 0
    assert f"export OVN_SRCDIR={tmp_path}\n" in capsys.readouterr().out
    assert json.loads((tmp_path / "ovn-nb.ovsschema").read_text())["name"] == "OVN_Northbound"
    for program in (
        "ovsdb/ovsdb-server",
        "utilities/ovn-nbctl",
        "vswitchd/ovs-vswitchd",
        "northd/ovn-northd",
        "controller/ovn-controller",
    ):
        assert os.access(tmp_path / program, os.X_OK)


@pytest.mark.long
def test_served_lab_has_the_real_date_and_tools_beside_it_leave_this_machine_alone(tmp_path):
    (tmp_path / "net.toml").write_text(TOPOLOGY)
    began = time.time()

    def beside(line):
        environment = {**os.environ, "PATH": f"{PYOVN.parent}:{os.environ['PATH']}"}
        command = ["sh", "-c", f". lab/env; {line}"]
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)

    with detached(tmp_path / "lab", str(tmp_path / "net.toml")):
        assert int(beside("ovn-sbctl get Chassis_Private node2 nb_cfg_timestamp").stdout) / 1000 > began
        # No client is connected, so simulated time stands still.
        eventually(lambda: int(beside("pyovn lab --at=lab -c 'node1 date +%s'").stdout) > began + 4)
        assert beside("pyovn why a b").stdout.startswith("yes: ")
        for words in ("doctor", "why --probe a b"):
            assert f"-c 'node1 pyovn {words}'" in beside(f"pyovn {words}").stderr
        metrics = beside("pyovn metrics").stdout
        assert "ovn_controller_ready 1" in metrics
        for name in ("ovn_tunnel_endpoint_usable", "ovn_underlay_up", "free_bytes"):
            assert name not in metrics
        for verb in ("replace", "restore"):
            assert "simulated host" in beside(f"pyovn {verb} --check --prefix=.").stderr
