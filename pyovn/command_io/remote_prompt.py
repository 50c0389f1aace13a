"""The connection to the prompt of a served lab.

Requests and replies are lines of JSON; `programs/lab/server.py` has the other end.
"""

from __future__ import annotations

import base64
import fcntl
import json
import os
import signal
import socket
import struct
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import Any, NamedTuple

from pyovn.core.lab_files import LOG, PID_FILE, PROMPT_SOCKET
from pyovn.runtime.io.private_files import write_copy
from pyovn.runtime.io.unixsocket import connect_unix

STOPPING_S = 5.0
"""How long `--stop` waits for the lab's answer, before it interrupts the lab with a signal."""
POLL_S = 0.02
READ_SIZE = 256 * 1024


class LabGone(Exception):
    """The lab cannot be reached, or does not answer."""


class Answer(NamedTuple):
    """The output and exit status of a line."""

    out: str
    err: str
    status: int


class RemotePrompt:
    """The prompt of the lab in a directory. Its methods raise `LabGone`."""

    def __init__(self, directory: str, timeout_s: float, write_file: Callable[..., None] = write_copy) -> None:
        self._directory = directory
        self._write_file = write_file
        self._timeout_s = timeout_s

    def introduction(self) -> str:
        greeting = self.ask({"request": "introduction"})["text"]
        return f"{greeting}Here, `exit` leaves the lab running.\n"

    def complete(self, line: str) -> list[str]:
        return list(self.ask({"request": "complete", "line": line})["words"])

    def run(self, line: str) -> Answer:
        reply = self.ask({"request": "run", "line": line})
        for name, content in reply["files"].items():
            try:
                self._write_file(name, base64.b64decode(content), is_private=reply["private"])
            except OSError as error:
                return Answer("", f"{name}: {error.strerror}\n", 1)
        return Answer(reply["out"], reply["err"], reply["status"])

    def ask(self, request: dict[str, str]) -> Any:
        """Each request has its own connection, so that the reply to an interrupted one cannot be taken for that of the
        next.
        """
        with self.connect() as sock:
            return self._exchange(sock, request, self._timeout_s)

    def connect(self) -> socket.socket:
        sock = socket.socket(socket.AF_UNIX)
        sock.settimeout(self._timeout_s)
        try:
            connect_unix(sock, os.path.join(self._directory, PROMPT_SOCKET))
        except OSError as error:
            sock.close()
            raise LabGone(self._why_not(error)) from None
        return sock

    def _why_not(self, error: OSError) -> str:
        directory = self._directory
        if not isinstance(error, FileNotFoundError | ConnectionRefusedError):
            return f"{directory}: {error.strerror or error}"
        if _is_held(directory):
            return f"the lab in {directory} offers no prompt; it is still starting, or belongs to a Python program"
        if os.path.exists(os.path.join(directory, PID_FILE)):
            return f"the lab in {directory} has died; `pyovn lab --serve={directory}` starts a new one"
        return f"no lab is running in {directory}; `pyovn lab --serve={directory}` starts one"

    def _exchange(self, sock: socket.socket, request: dict[str, str], timeout_s: float) -> Any:
        received = bytearray()
        sock.settimeout(timeout_s)
        try:
            sock.sendall(json.dumps(request).encode() + b"\n", socket.MSG_NOSIGNAL)
            while not received.endswith(b"\n"):
                data = sock.recv(READ_SIZE)
                if not data:
                    raise ConnectionResetError
                received += data
        except TimeoutError:
            raise LabGone(
                f"the lab in {self._directory} has not answered within {timeout_s:g} s; --timeout allows more"
            ) from None
        except OSError:
            log = os.path.join(self._directory, LOG)
            advice = f"; see {log}" if os.path.exists(log) and os.path.getsize(log) else ""
            raise LabGone(f"the lab in {self._directory} has ended{advice}") from None
        return json.loads(received)

    def stop(self) -> None:
        """End the lab, and wait until it has removed its files and released its directory."""
        with self.connect() as sock, ExitStack() as opened:
            directory = os.open(self._directory, os.O_RDONLY | os.O_DIRECTORY)
            opened.callback(os.close, directory)
            credentials = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
            pid = struct.unpack("3i", credentials)[0]
            try:
                self._exchange(sock, {"request": "stop"}, min(STOPPING_S, self._timeout_s))
            except LabGone:
                # A lab in another PID namespace has no pid here.
                if pid > 0 and _is_held(self._directory):
                    with suppress(OSError):
                        os.kill(pid, signal.SIGTERM)
            deadline = time.monotonic() + self._timeout_s
            while not _is_released(directory):
                if time.monotonic() > deadline:
                    raise LabGone(
                        f"the lab in {self._directory} has not ended within {self._timeout_s:g} s; its process is {pid}"
                    )
                time.sleep(POLL_S)


def _is_released(directory: int) -> bool:
    try:
        fcntl.flock(directory, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _is_held(directory: str) -> bool:
    """Whether a lab has locked its pid file in this directory."""
    try:
        with open(os.path.join(directory, PID_FILE), "rb") as file:
            fcntl.lockf(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError, PermissionError:
        return True
    except OSError:
        return False
    return False
