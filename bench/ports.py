"""Measure how long ovs-vswitchd takes to add and to delete many veth ports, each in one `ovs-vsctl` command. Needs
root.

    unshare --net python bench/ports.py [--ports 300] [--rounds 3] [--provider ebpf|python|module] [DIRECTORY...]

Each DIRECTORY has an installation whose ovs-vswitchd is measured; the default is pyovn's and, if set,
`PYOVN_REFERENCE`. The server and the tool are always those of the last one. Open vSwitch uses its userspace datapath
unless the provider is `module`.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from host import OURS
from startup import find_program
from support.tenants import Host

from pyovn.schemas import vswitch


def ip(lines: list[str]) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def measure(programs: Path, tools: Path, provider: str, ports: list[str]) -> Iterator[float]:
    """Yield the elapsed time and the CPU time of ovs-vswitchd for adding the ports, and then both for deleting them."""
    with TemporaryDirectory(prefix="ports") as work, closing(Host(Path(work) / "host", tools)) as host:
        host.create("db", vswitch)
        host.serve("db")
        host.client("db").close()
        host.vsctl("--no-wait", "init", "--", "set", "Open_vSwitch", ".", f"other_config:datapath-provider={provider}")
        switch = find_program(programs, "ovs-vswitchd")
        host.start("switch", switch, f"--unixctl={host.path}/switch.ctl", host.remote("db"))
        is_userspace = provider != "module" and Path(switch).read_bytes().startswith(b"\x7fELF")
        host.vsctl(
            "add-br", "br0", "--", "set", "Bridge", "br0", "fail_mode=secure", *["datapath_type=netdev"] * is_userspace
        )
        for command in ("add-port", "del-port"):
            time.sleep(1)
            began = time.monotonic()
            cpu_s = host.cpu_s("switch")
            host.vsctl(*(word for port in ports for word in ("--", command, "br0", port)))
            yield from (time.monotonic() - began, host.cpu_s("switch") - cpu_s)
        host.run("ovs-appctl", "-t", host.path / "switch.ctl", "exit", "--cleanup")
        host.running["switch"].wait(60)


def main() -> None:
    """Measure each ovs-vswitchd, and print the medians."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ports", type=int, default=300)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--provider", choices=("ebpf", "python", "module"), default="ebpf")
    parser.add_argument("directories", nargs="*", type=Path)
    asked = parser.parse_args()
    reference = [Path(os.environ["PYOVN_REFERENCE"])] if "PYOVN_REFERENCE" in os.environ else []
    found: dict[Path, list[list[float]]] = {programs: [] for programs in asked.directories or [OURS, *reference]}
    ports = [f"p{number}" for number in range(asked.ports)]
    ip([f"link add {port} up type veth peer name {port}-peer" for port in ports])
    for _ in range(asked.rounds):
        for programs, rounds in found.items():
            rounds.append(list(measure(programs, list(found)[-1], asked.provider, ports)))
    print(
        "".join(f"{title:>22}" for title in ("add: elapsed, s", "add: CPU, s", "delete: elapsed, s", "delete: CPU, s"))
    )
    for programs, rounds in found.items():
        cells = (f"{median(values):.2f} ({min(values):.2f} to {max(values):.2f})" for values in zip(*rounds))
        print("".join(f"{cell:>22}" for cell in cells), programs)


if __name__ == "__main__":
    main()
