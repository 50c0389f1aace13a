"""Types the steps of a page into a simulated network."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from pyovn.lab.prompt import Prompt
from tests.docs.steps import LAB_PROMPT, OWN_MACHINE

STATUS_OF_VERDICT = {"yes": 0, "no": 1, "unknown": 2}


def on_own_machine(directory, script):
    """Run the installed programs in a directory, without any daemon."""
    own = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "OVN_RUNDIR": str(directory),
        "OVS_RUNDIR": str(directory),
    }
    return subprocess.run(["sh", "-ec", script], cwd=directory, env=own, capture_output=True, text=True, timeout=120)


class Reader:
    """Runs a step for `play`, and checks its exit status. `directory` holds the files of the reader's own machine.

    `cat FILE` creates the file that the page shows. A database that a host writes with `>NAME.db` is copied to
    `directory`.
    """

    def __init__(self, net, directory):
        self.net = net
        self.directory = directory
        self._prompt = Prompt(net, None, self._save)

    def __call__(self, step):
        status, printed = self._run(step)
        if not step.shown:
            assert status == 0, f"{step.command}\n{printed}"
        elif verdict := re.match(r"(yes|no|unknown)[:,]", printed):
            assert status == STATUS_OF_VERDICT[verdict[1]], printed
        return printed

    def _run(self, step):
        if step.host == OWN_MACHINE:
            done = on_own_machine(self.directory, step.command)
            return done.returncode, done.stderr + done.stdout
        outcome = self._prompt.run(step.command) if step.host == LAB_PROMPT else self._on_host(step)
        return outcome.status, outcome.err + outcome.out

    def _on_host(self, step):
        host = step.host or self.net.hosts()[0]
        if step.command.startswith("cat "):
            self.net.must(host, f"printf %s {shlex.quote(step.shown)} >{step.command.removeprefix('cat ')}")
        outcome = self.net.sh(host, f"set -e\n{step.command}")
        for name in re.findall(r">(\w+\.db)", step.command):
            self._save(name, self.net.read_file(host, name))
        return outcome

    def _save(self, name, data):
        (self.directory / name).write_bytes(data)
