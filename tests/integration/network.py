"""A network of real daemons in network namespaces, controlled by sending lines to a shell."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

from pyovn.schemas.__main__ import write
from tests.integration.needs import SYSTEM_PATH

HERE = Path(__file__).parent
OURS = Path(sys.executable).parent

NUMBERS = count()
"""A counter for the networks of one process, so that their namespaces have different names."""

DONE = "-- done --"
LOOP = f'. "$HERE/hosts.sh"; while IFS= read -r line; do eval "$line" </dev/null; echo "{DONE}"; done'
"""The shell's main loop. When its stdin closes, for whatever reason, the shell exits and removes the network."""


class NetworkError(RuntimeError):
    """A command failed, and the network was removed. The message has the command's output and the end of every log."""


class Network:
    """A shell with the functions of `hosts.sh`, and the namespaces that it creates."""

    def __init__(self, folder: Path, programs: Path = OURS, **settings: str) -> None:
        self.id = f"pyovn{os.getpid()}n{next(NUMBERS)}"
        self.folder = folder
        write(folder / "schemas")
        environment = {
            "PATH": f"{programs}:{SYSTEM_PATH}",
            "HOME": str(folder),
            "HERE": str(HERE),
            "ID": self.id,
            "DIR": str(folder / "run"),
            "SCHEMAS": str(folder / "schemas"),
            **settings,
        }
        self.shell = subprocess.Popen(
            ["sh", "-c", LOOP],
            env=environment,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )

    def run(self, *lines: str) -> str:
        """Run shell lines in order, and return their output. Raises `NetworkError` if one fails."""
        return "".join(printed for line in lines for printed in self._run_line(line))

    def _run_line(self, line: str) -> Iterator[str]:
        assert self.shell.stdin is not None and self.shell.stdout is not None
        self.shell.stdin.write(line + "\n")
        self.shell.stdin.flush()
        output = []
        while (printed := self.shell.stdout.readline()) != f"{DONE}\n":
            if not printed:
                raise NetworkError(f"{line}\n{''.join(output)}{self.logs()}")
            output.append(printed)
        yield from output

    def namespace(self, name: str) -> str:
        """The network namespace of a node or machine."""
        return f"{self.id}-{name}"

    def pid(self, node: str, program: str) -> int:
        """A daemon's process id, from its pidfile."""
        return int((self.folder / "run" / node / f"{program}.pid").read_text())

    def logs(self) -> str:
        """The end of every log."""
        files = sorted((self.folder / "run").glob("*/*.log"))
        return "".join(
            f"\n--- {file.parent.name}/{file.name}\n" + "\n".join(file.read_text().splitlines()[-15:]) for file in files
        )

    def close(self) -> None:
        """End all daemons and remove all namespaces."""
        with suppress(BrokenPipeError):
            self.shell.communicate("exit\n")
        self.shell.wait()


@contextmanager
def network(folder: Path, programs: Path = OURS, **settings: str) -> Iterator[Network]:
    """A network that exists during the block. `settings` are variables for `hosts.sh`."""
    made = Network(folder, programs, **settings)
    try:
        yield made
    finally:
        made.close()
