"""Controls strongSwan with swanctl, and reads the kernel's IPsec state with `ip xfrm`.

The IKE daemon runs as a separate service.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

from pyovn.runtime.io.whole_files import write_whole

FOLDERS = ("conf.d", "private", "x509", "x509ca")


class StrongSwanError(Exception):
    """A failure, with its message for the user."""


class StrongSwan:
    """Manages strongSwan's files and connections whose names begin with `prefix`, and leaves the operator's own
    unchanged.
    """

    def __init__(self, root: str, prefix: str, timeout_s: float) -> None:
        self._folder = Path(f"{root}/etc/swanctl")
        self._socket = f"unix://{root}/var/run/charon.vici"
        self._prefix = prefix
        self._timeout_s = timeout_s

    def write(self, files: Mapping[str, str]) -> None:
        """Write these files (by relative path), readable only by their owner, and delete the other files that have the
        prefix.
        """
        try:
            for name, text in files.items():
                path = self._folder / name
                path.parent.mkdir(parents=True, exist_ok=True)
                write_whole(path, text, is_private=True)
            for path in [path for directory in FOLDERS for path in (self._folder / directory).glob(f"{self._prefix}*")]:
                if str(path.relative_to(self._folder)) not in files:
                    path.unlink()
        except OSError as error:
            raise StrongSwanError(f"{error.filename}: {error.strerror}") from None

    def load(self) -> None:
        """Make the IKE daemon load the files, and drop the keys of deleted connections."""
        self._swanctl("--load-all", "--noprompt")
        for name in sorted(self.active().keys() - self.loaded()):
            self._swanctl("--terminate", "--ike", name, "--force")

    def loaded(self) -> set[str]:
        """The names of the connections with the prefix that the IKE daemon has loaded."""
        return set(re.findall(rf"^({self._prefix}\w+):", self._swanctl("--list-conns"), re.MULTILINE))

    def active(self) -> dict[str, list[str]]:
        """A line for each security association, by connection."""
        by_connection: dict[str, list[str]] = {}
        for line, name in re.findall(
            rf"^ *(({self._prefix}\w+)[\w-]*: #.*)", self._swanctl("--list-sas"), re.MULTILINE
        ):
            by_connection.setdefault(name, []).append(line)
        return by_connection

    def selectors(self, what: str) -> list[str]:
        """The selectors of the kernel's `policy` or `state`, without any keys."""
        start = "src " if what == "policy" else "\tsel src "
        return [line.strip() for line in self._run("ip", "xfrm", what).splitlines() if line.startswith(start)]

    def _swanctl(self, *words: str) -> str:
        return self._run("swanctl", *words, "--uri", self._socket)

    def _run(self, name: str, *words: str) -> str:
        program = shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")
        if program is None:
            raise StrongSwanError(f"{name} is missing")
        env = {**os.environ, "SWANCTL_DIR": str(self._folder)}
        try:
            done = subprocess.run(
                [program, *words],
                capture_output=True,
                text=True,
                errors="replace",
                env=env,
                timeout=self._timeout_s,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise StrongSwanError(f"{name} {words[0]}: {error}") from None
        if done.returncode:
            lines = [line for line in done.stderr.splitlines() if "failed" in line and not line.startswith("plugin")]
            raise StrongSwanError(f"{name} {words[0]}: {lines[0] if lines else f'status {done.returncode}'}")
        return done.stdout
