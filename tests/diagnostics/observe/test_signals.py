"""`pyovn observe`, `map` and `metrics` end without a traceback, whenever and however often a signal arrives."""

import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.long

NO_SAMPLES = json.dumps({"events": [], "left_out": 0, "began": False})
NORTHBOUND = Path(__file__).parents[2] / "ovsdb/data/first_release/ovn-nb.db"
SIGNALS = pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])


@pytest.fixture
def start(tmp_path):
    """Starts `pyovn` after running the Python statements `before`."""

    def start(*words, before="pass"):
        command = [sys.executable, "-c", f"{before}\nfrom pyovn.programs.pyovn import main; main()", *words]
        env = os.environ | {"OVS_RUNDIR": str(tmp_path), "OVN_RUNDIR": str(tmp_path)}
        process = stack.enter_context(
            subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        )
        stack.callback(process.kill)
        return process

    with ExitStack() as stack:
        yield start


class Switch:
    """The control socket of an `ovs-vswitchd` that answers only when the test says so."""

    def __init__(self, listener):
        self.listener = listener

    @contextmanager
    def asked(self, method):
        """Wait for a request, and yield the function that answers it."""
        with self.listener.accept()[0] as peer:
            request = json.loads(peer.recv(4096))
            assert request["method"] == method
            yield lambda text: peer.sendall(json.dumps({"id": request["id"], "result": text, "error": None}).encode())


@pytest.fixture
def switch(tmp_path):
    with socket.socket(socket.AF_UNIX) as listener, open(tmp_path / "ovs-vswitchd.pid", "w") as pidfile:
        print(os.getpid(), file=pidfile, flush=True)
        os.lockf(pidfile.fileno(), os.F_LOCK, 0)
        listener.bind(f"{tmp_path}/ovs-vswitchd.{os.getpid()}.ctl")
        listener.listen(0)
        listener.settimeout(PATIENCE_S)
        yield Switch(listener)


def is_asleep(process):
    return Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0] == "S"


def signal_when_asleep(process, number):
    """Python handles a signal that arrives just before a blocking read only after that read."""
    eventually(lambda: is_asleep(process))
    process.send_signal(number)


def ending(process):
    errors = process.communicate(timeout=PATIENCE_S)[1]
    return process.returncode, [line for line in errors.splitlines() if not line.startswith("watching")]


@pytest.mark.essential(step=4)
@SIGNALS
@pytest.mark.parametrize("polls", [0, 1])
def test_observe_finishes_its_clean_up_despite_a_second_signal(start, switch, number, polls):
    process = start("observe")
    for _ in range(polls):
        with switch.asked("observe/read") as answer:
            answer(NO_SAMPLES)
    with switch.asked("observe/read"):
        signal_when_asleep(process, number)
        with switch.asked("observe/stop") as answer:
            process.send_signal(number)
            answer("")
            assert ending(process) == (0, [])


def test_observe_ends_although_the_switch_accepts_no_more_connections(start, switch):
    process = start("observe", before="from pyovn.command_io import polling; polling.CLEAN_UP_S = 1")
    with switch.asked("observe/read"), socket.socket(socket.AF_UNIX) as waiting:
        waiting.connect(switch.listener.getsockname())
        signal_when_asleep(process, signal.SIGINT)
        assert ending(process) == (0, [])


def test_interrupted_metrics_prints_no_traceback(start, switch):
    process = start("metrics", "--timeout=600")
    with switch.asked("version"):
        signal_when_asleep(process, signal.SIGINT)
        assert ending(process) == (130, [])


def test_map_that_is_interrupted_while_it_reads_a_file_prints_no_traceback(start, tmp_path):
    os.mkfifo(file := tmp_path / "nb.db")
    process = start("map", "--port=0", f"--nb={file}")
    with open(file, "w"):
        signal_when_asleep(process, signal.SIGINT)
        assert ending(process) == (130, [])


@SIGNALS
@pytest.mark.parametrize("command", ["map", "metrics"])
def test_server_ends_if_signals_arrive_just_before_its_loop_starts(start, command, number):
    before = f"""
import signal
from pyovn.runtime.io.loop import Loop
catch = Loop.catch_signals
Loop.catch_signals = lambda loop: (catch(loop), signal.raise_signal({number}), signal.raise_signal({number}))"""
    assert ending(start(command, "--port=0", *[f"--nb={NORTHBOUND}"] * (command == "map"), before=before)) == (0, [])
