"""The shell that runs a tutorial page on a real host.

It is the lab's simulated shell, so packages, files, services and reboots are simulated. Only the programs of OVN and
Open vSwitch and the network tools are real. They see a copy of the simulated files.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial

from pyovn.lab.ovn_tools.programs import MAINS
from pyovn.lab.page.places import DATABASES
from pyovn.lab.real.namespaces import KernelHost, Launched
from pyovn.lab.unix.net.http_server import server_arguments
from pyovn.lab.unix.net.ping import USUAL_COUNT
from pyovn.lab.unix.net.programs import TOOLS
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.shell.jobs import Job
from pyovn.lab.unix.system.programs import host_shell

REAL = (*MAINS, *TOOLS, "ip", "ovs-pki", "ovs-tcpdump")
COPY = "/run/page"
STARTING_S, PATIENCE_S = 1.0, 20.0
"""After `STARTING_S`, a server is left running in the background; after `PATIENCE_S`, any other program is
interrupted.
"""
_SERVER = re.compile(r"python|tcpdump|(?:nc|ncat|netcat) .*-\w*l|iperf3? .*-s|ovsdb-client monitor")


class RealShell:
    """The shell of one real host.

    Commands such as `ovn-nbctl`, which need the OVN databases, run on the host `central`.
    """

    def __init__(self, name: str, host: KernelHost, environment: Mapping[str, str]) -> None:
        self.host = self.central = host
        self._environment = environment
        self._copied: dict[str, str] = {}
        self.shell = host_shell(name, time.sleep, time.monotonic)
        self.shell.programs |= {program: partial(self._program, program) for program in REAL}

    def _program(self, name: str, words: list[str], namespace: str, stdin: str) -> Outcome:
        if name == "ip" and words[3:] and words[0].startswith("net") and "exec".startswith(words[1]):
            return self.shell.call(words[3:], words[2], stdin)
        try:
            command = self._command(name, words)
        except ToolError as error:
            return Outcome("", f"{name}: {error}\n", error.status, error.absent)
        host = self.central if DATABASES.match(name) else self.host
        within = ["ip", "netns", "exec", namespace] if namespace else []
        remotes = {key: value for key, value in self.shell.environment.items() if key.endswith("_DB")}
        self._copy_files()
        directory = COPY + self.shell.files.here if host is self.host else "/run"
        launched = Launched(
            host.inside("env", "-C", directory, *within, *command), {**self._environment, **remotes}, stdin
        )
        line = " ".join([name, *words])
        jobs = self.shell.jobs
        is_server = jobs.in_background or bool(jobs.limit_s or _SERVER.match(line))
        if _ends(launched, STARTING_S if is_server else PATIENCE_S):
            outcome = launched.outcome()
            return (
                replace(outcome, answered=outcome.status == 0) if name.startswith("ping") and outcome.out else outcome
            )
        if not is_server:
            return _interrupted(launched) + Outcome(
                err=f"{name}: stopped: it did not end within {PATIENCE_S:.0f} s\n", status=1
            )
        finish = partial(_ends, launched, PATIENCE_S if " -c" in line else 0)
        jobs.add(Job(line, partial(_interrupted, launched), finish, partial(_ends, launched, 0)))
        return Outcome()

    def _command(self, name: str, words: list[str]) -> list[str]:
        """Translate a command of the page into the real command line: add a count to an endless ping, and map paths to
        the copied files.
        """
        files = self.shell.files
        if name.startswith("python"):
            port, directory, bind = server_arguments(words)
            options = ["--directory", COPY + files.path(directory), *(["--bind", bind] if bind else [])]
            return [sys.executable, "-I", "-m", "http.server", str(port), *options]
        if shutil.which(name, path=self._environment["PATH"]) is None:
            raise ToolError("command not found", 127, absent=f"this machine has no {name}")
        if name == "sysctl" and not all(word.startswith("net.") or word in ("-w", "-q", "-n", "-a") for word in words):
            raise ToolError("permission denied", absent="only settings that begin with net. belong to a namespace")
        is_endless = name.startswith("ping") and not any(re.match(r"-\w*[cw]", word) for word in words)
        count = (
            [f"-c{USUAL_COUNT}"]
            if is_endless and not (self.shell.jobs.in_background or self.shell.jobs.limit_s)
            else []
        )
        return [
            name,
            *count,
            *(COPY + word if word in files.texts or word.startswith(("/tmp/", "/root/")) else word for word in words),
        ]

    def _copy_files(self) -> None:
        """Copy the simulated shell's files to the real host.

        They are written from inside the host's namespaces, so that a symbolic link that the page created cannot
        redirect a write to this machine.
        """
        files = self.shell.files
        wanted = {**dict.fromkeys((f"{files.here}/.here", "/tmp/.here"), ""), **files.texts}
        for path, text in wanted.items() - self._copied.items():
            Launched(
                self.host.inside("sh", "-c", 'mkdir -p "${1%/*}" && cat > "$1"', "sh", COPY + path), stdin=text
            ).outcome()
        self._copied = wanted


def _ends(launched: Launched, seconds: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        launched.process.wait(seconds)
    return launched.process.returncode is not None


def _interrupted(launched: Launched) -> Outcome:
    """Interrupt a program as Ctrl-C does, give it time to print its summary, and then kill it."""
    if launched.process.poll() is not None:
        return launched.outcome()
    os.killpg(launched.process.pid, signal.SIGINT)
    time.sleep(STARTING_S / 2)
    os.killpg(launched.process.pid, signal.SIGKILL)
    return replace(launched.outcome(), status=0)
