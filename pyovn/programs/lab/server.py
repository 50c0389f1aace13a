"""`pyovn lab --serve=DIR`: offers a lab's sockets and its prompt to other processes, in the foreground or in the
background.
"""

from __future__ import annotations

import base64
import json
import os
import shlex
import sys
import traceback
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

from pyovn.cli.options import Options
from pyovn.command_io.ctl_client import time_of_day
from pyovn.core.lab_files import ENVIRONMENT, LOG, PROMPT_SOCKET
from pyovn.core.mistake import Mistake
from pyovn.lab.compute import Compute
from pyovn.lab.lab_file import has_private_data
from pyovn.lab.network import Network
from pyovn.lab.prompt import Prompt
from pyovn.lab.real.lab_directory import LabDirectory
from pyovn.lab.real.lab_relay import Client
from pyovn.lab.real.lab_sockets import LabSockets
from pyovn.lab.real.termination import Terminated, raise_on_termination
from pyovn.lab.unix.shell import Outcome
from pyovn.programs.lab.lines import run_line
from pyovn.programs.lab.prompt import MappedPrompt, Use, write_file
from pyovn.programs.lab.terminal import progress, refuse, say
from pyovn.runtime.io.unixsocket import MAX_NAME
from pyovn.topology.file import Topology

MAX_REQUEST = 16 * 1024 * 1024
MAX_CLOCK_LAG_S = 1.0
UNEXPECTED = 2

Start = Callable[[Use], int]
"""Builds the network that the command line names, passes it to its argument, and returns the exit status."""


class PromptClient(Client):
    """A connection of `pyovn lab --at`. A request that is cut off is never run."""

    def __init__(self, prompt: Prompt, stop: Callable[[], None]) -> None:
        super().__init__()
        self._prompt = prompt
        self._stop = stop
        self._received = bytearray()
        self._is_done = False

    @property
    def is_open(self) -> bool:
        return not self._is_done

    def hear(self, data: bytes) -> None:
        if self._is_done:
            return
        self._received += data
        self._is_done = b"\n" in data or len(self._received) > MAX_REQUEST
        if not self._is_done:
            return
        try:
            request = json.loads(self._received)
        except ValueError, RecursionError:
            request = None
        self.waiting += json.dumps(self._answer(request)).encode() + b"\n"

    def close(self) -> None:
        self._is_done = True

    def _answer(self, request: object) -> dict[str, Any]:
        match request:
            case {"request": "run", "line": str(line)}:
                return self._run(line)
            case {"request": "complete", "line": str(line)}:
                return {"words": self._prompt.complete(line)}
            case {"request": "introduction"}:
                return {"text": self._prompt.introduction()}
            case {"request": "stop"}:
                self._stop()
                return {}
        return _reply(Outcome(err="the lab does not understand this request\n", status=UNEXPECTED), {})

    def _run(self, line: str) -> dict[str, Any]:
        """Run a line. The client writes its files, because their names are relative to its directory."""
        files: dict[str, bytes] = {}
        self._prompt.write_file = files.__setitem__
        try:
            outcome = self._prompt.run(line)
        except Exception as error:
            traceback.print_exc()
            text = " ".join(f"{type(error).__name__}: {error}".split())
            outcome = Outcome(err=f"pyovn lab: unexpected error ({text})\n", status=UNEXPECTED)
        return _reply(outcome, files) | {"private": bool(files) and has_private_data(self._prompt.cloud)}


def _reply(outcome: Outcome, files: dict[str, bytes]) -> dict[str, Any]:
    encoded = {name: base64.b64encode(content).decode() for name, content in files.items()}
    return {"out": outcome.out, "err": outcome.err, "status": outcome.status, "files": encoded}


def serve(start: Start, options: Options) -> int:
    """Start a lab and serve it. Returns the exit status when it ends or, with `--detach`, when it is ready."""
    if "detach" not in options:
        return _serve(start, options, lambda directory: None)
    sys.stdout.flush()
    sys.stderr.flush()
    inherited = _open_descriptors()
    reading, writing = os.pipe()
    pid = os.fork()
    if not pid:
        os.close(reading)
        _serve_in_background(start, options, partial(_detach, writing, inherited))
    os.close(writing)
    with open(reading, "rb") as pipe:
        # The read ends when the lab is ready, or when its process ends.
        if pipe.read(1):
            return 0
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return status if status > 0 else refuse("the lab was ended while it was starting")


def _serve_in_background(start: Start, options: Options, on_ready: Callable[[Path], None]) -> NoReturn:
    status = UNEXPECTED
    try:
        status = _serve(start, options, on_ready)
    except Exception:
        traceback.print_exc()
    finally:
        with suppress(OSError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(status)


def _open_descriptors() -> list[int]:
    """The descriptors beyond the standard three that the caller has passed down."""
    found = []
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        with suppress(OSError):
            if descriptor > 2 and os.get_inheritable(descriptor):
                found.append(descriptor)
    return found


def _detach(pipe: int, inherited: list[int], directory: Path) -> None:
    """Leave the caller's terminal, directory and pipes, and then let the caller go on."""
    sys.stdout.flush()
    sys.stderr.flush()
    os.setsid()
    os.chdir("/")
    with open(os.devnull, "rb") as nothing, open(directory / LOG, "wb") as log:
        for descriptor in (0, *inherited):
            os.dup2(nothing.fileno(), descriptor)
        os.dup2(log.fileno(), 1)
        os.dup2(log.fileno(), 2)
    os.write(pipe, b"!")
    os.close(pipe)


def _serve(start: Start, options: Options, on_ready: Callable[[Path], None]) -> int:
    raise_on_termination()
    try:
        with closing(LabDirectory(options.last("serve", ""))) as directory:
            return start(partial(_offer, directory, on_ready))
    except Mistake as error:
        return refuse(str(error))
    except Terminated:
        return 0


def _offer(
    directory: LabDirectory,
    on_ready: Callable[[Path], None],
    cloud: Compute,
    topology: Topology | None,
    options: Options,
) -> int:
    assert isinstance(cloud, Network)
    progress()
    cloud.time_of_day = time_of_day()
    # The hosts' heartbeats still have the earlier date.
    cloud.sync()
    with closing(MappedPrompt(cloud, topology, partial(write_file, cloud))) as prompt:
        for line in options.all("command"):
            if status := run_line(prompt, line, options):
                return status
        with closing(LabSockets(cloud, directory, tcp="tcp" in options)) as served:
            served.listen(directory.path / PROMPT_SOCKET, partial(PromptClient, prompt, served.relay.stop))
            _announce(served, options)
            on_ready(directory.path)
            # Nobody could reach or stop a lab whose directory has been removed.
            served.relay.run(lambda: directory.is_intact, partial(_keep_up_with_the_date, cloud))
    return 0


def _keep_up_with_the_date(network: Network) -> None:
    """Simulated time stands still while no client is connected, but the next client compares it with its own clock."""
    now = time_of_day()
    if network.time_of_day < now - MAX_CLOCK_LAG_S:
        network.time_of_day = now


def _announce(served: LabSockets, options: Options) -> None:
    sockets = served.sockets
    if served.longest_path > MAX_NAME:
        warning = (
            f"some sockets have paths of more than {MAX_NAME} bytes, which not every program can use; "
            "choose a shorter directory"
        )
        sys.stderr.write(f"pyovn lab: warning: {warning}\n")
    if "json" in options:
        described = {
            "directory": str(sockets.directory),
            "pid": os.getpid(),
            "northbound": sockets.northbound,
            "southbound": sockets.southbound,
            "hosts": sockets.hosts,
        }
        say(json.dumps(described) + "\n")
    elif "quiet" not in options:
        directory = shlex.quote(str(sockets.directory))
        say(f"The lab is ready. `. {directory}/{ENVIRONMENT}` directs the usual commands to it.\n")
        say(f"`pyovn lab --at={directory}` opens its prompt, and with --stop ends it.\n")
