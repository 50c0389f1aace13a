"""Time `pyovn apply` and `pyovn export` on a large file, with pyovn's servers and ovn-northd.

    python bench/apply.py [VMS [SWITCHES]]

All VMs have both IP versions, DHCP, DNS names, port security and a security group. The CPU time is that of the command.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from support.reference import Central

from pyovn.topology.formats import written

PROGRAMS = Path(sys.executable).parent
EDITS = 5


def content(vms: int, switches: int) -> dict[str, Any]:
    names = {f"s{number}": [f"vm{each}" for each in range(number, vms, switches)] for number in range(switches)}
    services = {"dhcp": True, "ipv6": "slaac", "port_security": True}
    return {
        "switch": {
            name: {"subnet": [f"10.{number}.0.0/16", f"fd00:{number}::/64"], "vms": own, "domain": name, **services}
            for number, (name, own) in enumerate(names.items())
        },
        "router": {"r": {"switches": list(names)}},
        "group": {f"g_{name}": {"vms": list(own), "allow_in": ["icmp", "tcp/22"]} for name, own in names.items()},
    }


def timed(work: Path, *words: str) -> tuple[float, float]:
    """The elapsed and the CPU seconds of a command of pyovn."""
    environment = os.environ | {"OVN_NB_DB": f"unix:{work}/nb.sock", "OVN_RUNDIR": str(work)}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    start = time.perf_counter()
    subprocess.run([PROGRAMS / "pyovn", *words], cwd=work, env=environment, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.perf_counter() - start, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def report(title: str, runs: list[tuple[float, float]]) -> None:
    elapsed, cpu = map(statistics.median, zip(*runs))
    print(f"{title}: {elapsed:.2f} s, CPU {cpu:.2f} s")


def main(vms: int = 1000, switches: int = 10) -> None:
    network = content(vms, switches)
    with TemporaryDirectory() as directory:
        work = Path(directory)
        central = Central(PROGRAMS, work)

        def apply() -> tuple[float, float]:
            (work / "net.toml").write_text(written(network, as_yaml=False))
            times = timed(work, "apply", "--yes", "net.toml")
            central.commit_and_wait([])
            return times

        try:
            central.compile()
            report("first application", [apply()])
            edits = []
            for number in range(EDITS):
                network["switch"]["s0"]["vms"].insert(0, f"new{number}")
                edits.append(apply())
            report("one more VM", edits)
            report("export", [timed(work, "export")])
        finally:
            central.stop()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
