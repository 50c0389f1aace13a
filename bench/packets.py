"""Measure traffic between two VMs through our ovs-vswitchd, through Open vSwitch's userspace datapath, and through the
kernel alone.

    sudo .venv/bin/python bench/packets.py [--only NAME ...] [--seconds S] [--rounds N] [--internal]
        [--baseline PROGRAM] [--json]

The VMs are on two logical switches with stateful ACLs and a router between them. They run first on one host, and then
on two hosts with a tunnel over a link with an MTU of 1,500. The benchmark needs root and a C compiler. Everything runs
in network namespaces that are removed when this program exits.

`--only` takes names of figures, names of implementations, and `one-host` or `two-hosts`: `--only python tcp one-host`
gives one figure. `PYOVN_REFERENCE` selects an Open vSwitch other than Debian's, which `make system` unpacks.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from support.forwarding.figures import FIGURES, Way, has_switch
from support.forwarding.peers import networks, peers, put_first, with_baselines
from support.forwarding.report import Measured, table

from tests.integration.needs import missing
from tests.integration.network import Network, NetworkError

PLACES = {"one-host": 1, "two-hosts": 2}
TARGETS = {1: ("vm2", "172.18.200.20"), 2: ("vm3", "172.18.200.30")}
"""The name and address of the VM that vm1 talks to, by the number of hosts."""


def print_progress(text: str) -> None:
    """Print a progress message to stderr."""
    print(text, file=sys.stderr, flush=True)


def chosen(all_of: dict[str, object], only: list[str]) -> list[str]:
    """The keys that `only` names, or all keys if it names none."""
    return [name for name in all_of if name in only] or list(all_of)


def measure(nets: dict[str, Network], figures: list[str], hosts: int, options: argparse.Namespace) -> Measured:
    """Measure each figure in several rounds.

    The networks take turns within a round, so that drift affects all alike.
    """
    measured: Measured = {}
    for figure, turn, (name, network) in itertools.product(figures, range(options.rounds), nets.items()):
        if (figure == "restart" and not has_switch(network)) or (
            figure in ("observed", "million") and (name, hosts) != ("ebpf", 1)
        ):
            continue
        values = attempt(figure, Way(network, *TARGETS[hosts]), options.seconds)
        summary = ", ".join(f"{row} {value:.4g}" for row, value in values.items())
        print_progress(f"  round {turn + 1}, {name}: {summary or f'{figure} failed'}")
        for row, value in values.items():
            measured.setdefault(row, {}).setdefault(name, []).append(value)
    return measured


def attempt(figure: str, way: Way, seconds: float) -> dict[str, float]:
    """The values of one measurement, or an empty dict if it failed."""
    try:
        return FIGURES[figure](way, seconds)
    except (OSError, ArithmeticError, LookupError, AssertionError, NetworkError) as error:
        print_progress(f"  {figure}: {type(error).__name__}: {error}")
        return {}


def main() -> None:
    available = peers()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    names = [*FIGURES, *available, *PLACES]
    parser.add_argument("--only", nargs="+", default=[], choices=names, metavar="NAME", help=", ".join(names))
    parser.add_argument("--seconds", type=float, default=1.0, help="how long each measurement takes (default: 1)")
    parser.add_argument(
        "--rounds",
        type=int,
        default=5,
        help="how often each measurement is repeated; the table shows the median (default: 5)",
    )
    parser.add_argument(
        "--internal", action="store_true", help="attach the VMs through ports of type internal instead of veth pairs"
    )
    parser.add_argument(
        "--baseline", type=Path, metavar="PROGRAM", help="compare with the ovs-vswitchd of another version of pyovn"
    )
    parser.add_argument("--json", action="store_true", help="print every value of every round")
    options = parser.parse_args()
    if reason := missing("ping", "ethtool", "nft", "cc"):
        print_progress(f"packets: {reason}")
        return
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    os.nice(-20)
    put_first()
    results = {}
    for place in chosen(PLACES, options.only):
        hosts = PLACES[place]
        wanted = {name: available[name] for name in chosen(available, options.only) if hosts in available[name].hosts}
        if options.baseline:
            wanted = with_baselines(wanted, options.baseline)
        print_progress(f"{place}: {', '.join(wanted)}")
        figures = chosen(FIGURES, options.only)
        if options.internal and "restart" not in options.only:
            # Skip this figure, because a VM can lose an internal port's device when ovs-vswitchd restarts.
            figures.remove("restart")
        with networks(wanted, hosts, "internal" if options.internal else "veth") as nets:
            results[place] = measure(nets, figures, hosts, options)
        if not options.json:
            titles = {name: peer.title for name, peer in wanted.items()}
            print("\n".join(table(results[place], hosts, titles)), end="\n\n", flush=True)
    if options.json:
        print(json.dumps(results))


if __name__ == "__main__":
    main()
