"""Runs `pyovn lab` as a process, also in the background."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.waiting import PATIENCE_S

PYOVN = Path(sys.executable).with_name("pyovn")


def lab(*words, cwd=None):
    return subprocess.run(
        [PYOVN, "lab", *words],
        cwd=cwd,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE_S,
    )


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


@contextmanager
def detached(directory, *words):
    """Start a lab in the background, and give its description."""
    done = lab(f"--serve={directory}", "--detach", "--json", *words)
    assert done.returncode == 0, done.stderr
    described = json.loads(done.stdout.splitlines()[-1])
    try:
        yield described
    finally:
        if is_running(described["pid"]):
            with suppress(ProcessLookupError):
                os.kill(described["pid"], signal.SIGKILL)
