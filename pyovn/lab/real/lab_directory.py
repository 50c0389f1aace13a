"""The private directory in which a lab has its sockets."""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from pyovn.core.lab_files import ENVIRONMENT, HOSTS, LOG, PID_FILE, PROMPT_SOCKET
from pyovn.core.mistake import Mistake

OWN_FILES = (ENVIRONMENT, PROMPT_SOCKET, "ovnnb_db.sock", "ovnsb_db.sock", "ovn_ic_nb_db.sock", "ovn_ic_sb_db.sock")
KEEPER = """
import fcntl, os, sys
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
os.write(file, b"%d\\n" % os.getpid())
print(flush=True)
sys.stdin.read()
"""
"""A program that holds a pid file until its parent ends."""
LONGEST_PARENT = 30
"""A longer directory for temporary files would leave too little of the 107 bytes that the path of a socket may have."""


class LabDirectory:
    """A directory that one lab holds until `close`. Without `path`, it is a new temporary one.

    The directory must be missing, empty, or left over from a lab that has died. Otherwise the constructor raises
    `Mistake`.

    A process loses its lock of a pid file as soon as it closes that file anywhere. So with `shares_process`, which says
    that other code may read the daemons' pid files, a child process has the lock and the pid in them.
    """

    def __init__(self, path: str | os.PathLike[str] | None = None, *, shares_process: bool = False) -> None:
        self._keeper: subprocess.Popen[bytes] | None = None
        self._descriptors: list[int] = []
        self._is_temporary = path is None
        self.path = _temporary_directory() if path is None else Path(path).absolute()
        self._is_new = path is None or not self.path.exists()
        try:
            self._claim()
            self._daemons_pid_file = self._start_keeper() if shares_process else self.path / PID_FILE
        except OSError as error:
            self._release()
            raise Mistake(f"{self.path}: {error.strerror}") from None
        except Mistake:
            self._release()
            raise

    def _claim(self) -> None:
        with suppress(FileExistsError):
            self.path.mkdir(0o700, parents=True)
        directory = self._open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        if os.fstat(directory).st_uid != os.geteuid():
            raise Mistake(f"{self.path} belongs to another user; choose another directory")
        try:
            fcntl.flock(directory, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Mistake(
                f"a lab is running in {self.path} already; `pyovn lab --at={self.path} --stop` ends it"
            ) from None
        names = set(os.listdir(directory)) - {LOG}
        if names and PID_FILE not in names:
            raise Mistake(f"{self.path} is not empty; choose a new or empty directory")
        os.fchmod(directory, 0o700)
        self._clear()
        # `ovs-appctl` believes a pid file only if that process has locked it.
        self._pid_file = self._open(self.path / PID_FILE, os.O_RDWR | os.O_CREAT | os.O_EXCL)
        fcntl.lockf(self._pid_file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.write(self._pid_file, f"{os.getpid()}\n".encode())

    def _start_keeper(self) -> Path:
        file = self.path / HOSTS / ".pid"
        self.prepare(file)
        self._keeper = subprocess.Popen(
            [sys.executable, "-IS", "-c", KEEPER, file],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        assert self._keeper.stdout is not None
        if not self._keeper.stdout.readline():
            raise Mistake(f"{file}: cannot lock it")
        return file

    @property
    def pids(self) -> list[int]:
        """The process ids in the names of the daemons' control sockets."""
        return [os.getpid(), *([self._keeper.pid] if self._keeper else [])]

    def _open(self, path: Path, flags: int) -> int:
        self._descriptors.append(os.open(path, flags, 0o600))
        return self._descriptors[-1]

    @property
    def is_intact(self) -> bool:
        """False once somebody has removed the directory."""
        try:
            return os.path.samestat(os.fstat(self._pid_file), os.stat(self.path / PID_FILE))
        except OSError:
            return False

    def of_host(self, name: str) -> Path:
        """The directory for a host's files. The names in a copy of a cloud come from its rows, so they are escaped."""
        escaped = quote(name, safe="")
        if escaped.startswith("."):
            escaped = f"%2E{escaped[1:]}"
        return self.path / HOSTS / escaped

    def prepare(self, file: Path) -> None:
        """Create the directory of a host's file."""
        for directory in (self.path / HOSTS, file.parent):
            directory.mkdir(0o700, exist_ok=True)

    def add_pid_file(self, file: Path) -> None:
        """Give the lab's locked pid file a further name."""
        self.prepare(file)
        os.link(self._daemons_pid_file, file)

    def write(self, file: Path, text: str) -> None:
        """Replace a file at once, so that no reader sees half of it."""
        self.prepare(file)
        unfinished = self.path / HOSTS / ".new"
        unfinished.write_text(text, errors="surrogateescape")
        unfinished.replace(file)

    def close(self) -> None:
        """Remove the lab's files, and the directory if the lab has made it. Other files stay."""
        if self._descriptors and self.is_intact:
            self._clear()
            if self._is_temporary:
                shutil.rmtree(self.path, ignore_errors=True)
            elif self._is_new:
                with suppress(OSError):
                    self.path.rmdir()
        self._release()

    def _clear(self) -> None:
        shutil.rmtree(self.path / HOSTS, ignore_errors=True)
        with suppress(FileNotFoundError):
            if not (self.path / LOG).stat().st_size:
                (self.path / LOG).unlink()
        for name in (*OWN_FILES, PID_FILE):
            (self.path / name).unlink(missing_ok=True)

    def _release(self) -> None:
        if self._keeper is not None:
            with self._keeper:
                self._keeper.kill()
            self._keeper = None
        while self._descriptors:
            os.close(self._descriptors.pop())


def _temporary_directory() -> Path:
    parent = tempfile.gettempdir()
    if len(parent) > LONGEST_PARENT and os.access("/tmp", os.W_OK):
        parent = "/tmp"
    return Path(tempfile.mkdtemp(prefix="pyovn-", dir=parent))
