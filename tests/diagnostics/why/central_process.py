"""A central node as a real process, with the small network."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path

from pyovn.command_io import blocking

BIN = Path(sys.executable).parent


class Central:
    """An ovn-central process in a directory, with the small network and no hosts."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.env = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            **dict.fromkeys(("OVN_RUNDIR", "OVN_DBDIR", "OVS_RUNDIR"), str(folder)),
        }

    def start(self) -> None:
        self.daemon = subprocess.Popen([BIN / "ovn-central", "--pidfile", "-vconsole:off"], env=self.env)
        while self.sh("ovn-nbctl --wait=sb sync").returncode and self.daemon.poll() is None:
            time.sleep(0.2)

    def stop(self) -> None:
        self.daemon.terminate()
        self.daemon.wait()

    def sh(self, line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            line, shell=True, env=self.env, cwd=self.folder, capture_output=True, text=True, timeout=120, check=False
        )

    def ask(self, request: str, command: str = "pyovn/why") -> str:
        client = blocking.connect(f"unix:{self.folder}/ovn-central.{self.daemon.pid}.ctl")
        try:
            return client.call(command, [request])
        finally:
            client.close()
