"""Measures short TCP and UDP exchanges with `exchanges.c`, which is compiled at first use.

A client and server in Python would be the bottleneck.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.integration.traffic import inside

PORTS = "8000", "4"
"""The first server port and the number of ports: enough that no two queries in one second have the same port pair."""
WARM_S, WARM_EXCHANGES, MAX_WARM_UPS = 0.1, 5000, 50
"""The limits of the warm-up, in which ovs-vswitchd installs a few dozen megaflows, because OVN's flows match parts of
both L4 ports.
"""
_FOLDER = TemporaryDirectory(prefix="exchanges")


@cache
def _program() -> str:
    path = f"{_FOLDER.name}/exchanges"
    subprocess.run(["cc", "-O2", "-o", path, Path(__file__).with_suffix(".c")], check=True)
    return path


@contextmanager
def serving(namespace: str) -> Iterator[None]:
    """Run the TCP and UDP server in a namespace during the block."""
    with inside(namespace):
        server = subprocess.Popen([_program(), "serve", *PORTS], stdout=subprocess.PIPE)
    with server:
        try:
            assert server.stdout is not None and server.stdout.readline()
            yield
        finally:
            server.kill()


def rate(
    namespace: str, protocol: str, address: str, size: int, seconds: float, *, forget: Callable[[], None]
) -> tuple[float, int]:
    """Returns the answered exchanges per second and the number of failed exchanges.

    `forget` is called between the warm-up and the measurement, to flush the conntrack tables.
    """

    def run(duration: float) -> list[int]:
        with inside(namespace):
            return [
                *map(
                    int,
                    subprocess.check_output([_program(), protocol, address, *PORTS, str(size), str(duration)]).split(),
                )
            ]

    warm = 0
    for _ in range(MAX_WARM_UPS):
        warm += run(WARM_S)[0] if warm < WARM_EXCHANGES else 0
    forget()
    began = time.monotonic()
    answered, failed = run(seconds)
    return answered / (time.monotonic() - began), failed
