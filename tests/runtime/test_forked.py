"""`Forked`: its result, its failures, and its isolation from the daemon.

Each case runs in its own process, without pytest's threads.
"""

import subprocess
import sys
import textwrap

import pytest

from tests.waiting import PATIENCE_S

START = """
import os, signal, socket
from pyovn.core.machine import NEVER
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.process.forked import Forked

loop = Loop()

def ended(later):
    class Waiter:
        def turn(self, now):
            if later.done:
                loop.stop()
            return False
        def due(self):
            return NEVER
    loop.add(Waiter())
    loop.run()
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        return later.text, later.problem
"""
CASES = {
    "it has the memory, and changes only its own": """
        rows = ["é" * 1_000_000]
        assert ended(Forked(loop, "fork", rows.pop).later) == (rows[0], "")
    """,
    "an exception ends only the fork": """
        assert ended(Forked(loop, "fork", lambda: 1 / 0).later) == ("", "its process has ended with status 1")
    """,
    "a signal ends only the fork": """
        later = Forked(loop, "fork", lambda: os.kill(os.getpid(), signal.SIGTERM) or signal.pause()).later
        assert ended(later) == ("", "its process has ended with status -15")
    """,
    "it holds no socket open, and is killed when nobody waits": """
        ours, peers = socket.socketpair()
        later = Forked(loop, "fork", signal.pause).later
        ours.close()
        assert peers.recv(1) == b""
        later.is_abandoned = True
        assert ended(later) == ("", "its process has ended with status -9")
    """,
    "it ends with the daemon": """
        import os.path, tempfile, time
        with tempfile.TemporaryDirectory() as folder:
            Forked(loop, "fork", lambda: os.mkdir(f"{folder}/begun") or signal.pause())
            while not os.path.exists(f"{folder}/begun"):
                time.sleep(0.01)
    """,
}


@pytest.mark.parametrize("case", CASES)
def test_forked_worker_returns_its_result_or_failure_without_affecting_the_daemon(case):
    # `run` returns only when the fork has exited too, because the fork shares the output pipes.
    done = subprocess.run(
        [sys.executable, "-c", START + textwrap.dedent(CASES[case])],
        capture_output=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, b"")
