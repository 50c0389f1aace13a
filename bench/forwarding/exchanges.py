"""Short exchanges by `exchanges.c`, which is compiled at the first use: with Python at both ends, the load would be the limit."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.integration.traffic import inside

PORTS = "8000", "64"
"""The first one and their number: with so many, few exchanges of a second have the same ports."""
WARM_S = 0.15
_FOLDER = TemporaryDirectory(prefix="exchanges")


@cache
def _program() -> str:
    path = f"{_FOLDER.name}/exchanges"
    subprocess.run(["cc", "-O2", "-o", path, Path(__file__).with_suffix(".c")], check=True)
    return path


@contextmanager
def serving(namespace: str) -> Iterator[None]:
    """A server for both protocols."""
    with inside(namespace):
        server = subprocess.Popen([_program(), "serve", *PORTS], stdout=subprocess.PIPE)
    with server:
        try:
            assert server.stdout is not None and server.stdout.readline()
            yield
        finally:
            server.kill()


def rate(namespace: str, protocol: str, address: str, size: int, seconds: float) -> tuple[float, int]:
    """Answered exchanges a second, and the number of those that failed."""
    for duration in (WARM_S, seconds):
        began = time.monotonic()
        with inside(namespace):
            printed = subprocess.check_output([_program(), protocol, address, *PORTS, str(size), str(duration)])
    answered, failed = map(int, printed.split())
    return answered / (time.monotonic() - began), failed
