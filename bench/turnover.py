"""Measure whether the daemons' memory levels off while tenants come and go. It needs root.

    python bench/turnover.py [TENANTS]

The host of idle_host.py has ten VMs. In each round they move to ten new tenants with new names and addresses, and the
previous tenants are deleted, so the network's size stays constant. The VMs send no packets.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from idle_host import UNSHARE, VMS, Machine
from startup import OURS

DAEMONS = {
    "ovn-northd": "ovn-northd",
    "southbound": "ovnsb_db.db",
    "ovn-controller": "ovn-controller",
    "ovs-vswitchd": "ovs-vswitchd",
}
"""For each column, a word of the daemon's command line."""
SAMPLES = 10


def creation(tenant: int) -> list[str]:
    name = f"t{tenant}"
    mac = f"02:00:{tenant >> 8:02x}:{tenant & 255:02x}:00"
    subnet = f"10.{tenant >> 8}.{tenant & 255}"
    return [
        f"ls-add {name}s -- lr-add {name}r -- lrp-add {name}r {name}rs {mac}:01 {subnet}.1/24",
        f"lsp-add-router-port {name}s {name}sr {name}rs",
        f"lsp-add {name}s {name}vm -- lsp-set-addresses {name}vm {mac}:02 -- lsp-set-port-security {name}vm {mac}:02",
        f"lb-add {name}lb {subnet}.100:80 {subnet}.2:80 -- ls-lb-add {name}s {name}lb",
        f"acl-add {name}s to-lport 1 ip4.src=={subnet}.0/24 allow-related",
    ]


def replace_tenants(machine: Machine, first: int) -> None:
    """Create the tenants from the number `first`, move the VMs there, and delete the tenants before them."""
    commands = [command for vm in range(VMS) for command in creation(first + vm)]
    for old in range(max(0, first - VMS), first):
        commands.append(f"ls-del t{old}s -- lr-del t{old}r -- lb-del t{old}lb")
    moves = [f"set Interface vm{vm} external_ids:iface-id=t{first + vm}vm" for vm in range(VMS)]
    machine.run(f"ovs-vsctl --timeout=120 {' -- '.join(moves)}")
    machine.run(f"ovn-nbctl {' -- '.join(commands)}")
    machine.run(f"ovn-nbctl --timeout=120 --wait=hv wait-until Logical_Switch_Port t{first + VMS - 1}vm up=true")


def megabytes(word: str) -> float:
    """The anonymous memory of the largest process with this word in its command line.

    Monitors and other children are smaller.
    """
    processes = [each for each in Path("/proc").glob("[0-9]*") if word.encode() in (each / "cmdline").read_bytes()]
    return max(int(re.findall(r"RssAnon:\s*(\d+)", (each / "status").read_text())[0]) for each in processes) / 1000


def measure(tenants: int) -> None:
    """Run this as the first process of new namespaces, whose end stops the daemons."""
    rounds = max(1, tenants // VMS // SAMPLES)
    print(f"| Tenants | {' | '.join(f'{name} (MB)' for name in DAEMONS)} |\n|{' --- |' * (len(DAEMONS) + 1)}")
    with TemporaryDirectory(prefix="turnover") as work:
        machine = Machine(OURS, work)
        machine.start_central()
        machine.start_host()
        for done in range(1, rounds * SAMPLES + 1):
            replace_tenants(machine, (done - 1) * VMS)
            if done % rounds == 0:
                print(
                    f"| {done * VMS} | {' | '.join(f'{megabytes(word):.1f}' for word in DAEMONS.values())} |",
                    flush=True,
                )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tenants", nargs="?", type=int, default=3000)
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        measure(options.tenants)
    else:
        subprocess.run([*UNSHARE, sys.executable, __file__, "--inside", str(options.tenants)], check=True)


if __name__ == "__main__":
    main()
