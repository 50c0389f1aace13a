"""The CPU time to build a simulated network and to ping in it."""

from __future__ import annotations

import time
from collections.abc import Callable
from statistics import median

from pyovn.lab import load
from pyovn.lab.topology_file import SMALL

ROUNDS = 7


def measure(what: str, work: Callable[[], object]) -> None:
    times = []
    for _ in range(ROUNDS):
        start = time.process_time()
        work()
        times.append(time.process_time() - start)
    print(f"{what}: {median(times) * 1000:.0f} ms")


def main() -> None:
    measure("two hosts", lambda: load("hosts = 2"))
    measure("two hosts, a router with a gateway, four VMs", lambda: load(SMALL))
    vms = load(SMALL).vms
    measure("a ping through the router", lambda: vms["vm1"].ping(vms["db2"]))


if __name__ == "__main__":
    main()
