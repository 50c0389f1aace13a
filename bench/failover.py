"""Measure the outage when a gateway yields its routers: after a lost carrier, after a silent next hop, and in a drain.

    python bench/failover.py [--of NAME] [--rounds N] [ROUTERS]

It needs root, and runs two gateways and a compute host in network namespaces, with BFD's default timing. If
`PYOVN_REFERENCE` names upstream's directory, a second run has upstream's daemons, apart from the gateways'
ovn-controller. An outage is the longest time between two answers of a UDP flow, which asks every 20 ms, through any of
up to four routers. The two directions are measured separately, because outbound packets also show the physical network
where the router is now. The standby's CPU time also includes the work after the outage, such as repeated GARPs.
"""

from __future__ import annotations

import argparse
import os
import random
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, closing
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from host import cpu_s

from tests.clouds.probes import Stream
from tests.clouds.site import UPLINK
from tests.integration.gateways import DRAIN, FAILOVER, PROBE, Gateways, next_hop, replace_controller, running_gateways
from tests.integration.needs import missing

INTERVAL_S = 0.02
VMS = 4
CALM_S = 5
"""The wait before each fault. It also keeps the losses of the carrier so far apart that the link does not count as
flapping, which would be noticed sooner.
"""
HELD_S = 6
"""The least time for which a fault lasts."""


class Fault(NamedTuple):
    name: str
    settings: dict[str, str]
    cause: Callable[[Gateways], AbstractContextManager[None]]


class Move(NamedTuple):
    outage_s: float
    standby_cpu_s: float


FAULTS = (
    Fault("Lost carrier", {FAILOVER: "true"}, lambda net: net.fabric.cut_off(net.first, "public")),
    Fault("Silent next hop", {PROBE: next_hop(4)}, lambda net: net.fabric.wrong_vlan(net.first, "public")),
    Fault("Drain", {}, lambda net: net.first.configured(DRAIN, "true")),
)


def streams_of(net: Gateways, direction: str) -> list[Stream]:
    if direction == "inbound":
        return [Stream(net.outside, router.floating_ip, "udp/5000", INTERVAL_S) for router in net.vms]
    return [Stream(vm, UPLINK, "udp/5000", INTERVAL_S) for vm in net.vms.values()]


def standby_cpu_s(net: Gateways) -> float:
    return sum(cpu_s(net.standby.pid_of(daemon)) for daemon in ("ovn-controller", "ovs-vswitchd"))


def suffer(net: Gateways, fault: Fault, direction: str) -> Move:
    """Cause a fault, and bring the first gateway back afterwards."""
    for key, value in fault.settings.items():
        net.configure(key, value)
    with ExitStack() as stack:
        streams = [stack.enter_context(closing(stream)) for stream in streams_of(net, direction)]
        # The fault may come at any time between two probes.
        time.sleep(CALM_S + random.random())
        began = time.monotonic()
        cpu_before_s = standby_cpu_s(net)
        with fault.cause(net):
            time.sleep(HELD_S)
            net.await_claims_by(net.standby)
            for stream in streams:
                stream.await_answer()
            outage_s = max(stream.longest_silence_s(began) for stream in streams)
            move = Move(outage_s, standby_cpu_s(net) - cpu_before_s)

    # Without its settings, the gateway returns at once.
    for key in fault.settings:
        net.configure(key, None)
    net.await_service_by(net.first)
    return move


def measure(upstream: Path | None, count: int, rounds: int) -> dict[str, list[float]]:
    figures = defaultdict(list)
    with running_gateways(upstream) as net:
        for gateway in net.gateways if upstream else ():
            replace_controller(gateway)
        routers = net.add_routers(count)
        for number in sorted({step * (count - 1) // (VMS - 1) for step in range(VMS)}):
            net.boot(routers[number])
        net.central.sync()
        net.await_sessions()
        net.await_service_by(net.first)
        for _ in range(rounds):
            for direction in ("inbound", "outbound"):
                for fault in FAULTS:
                    move = suffer(net, fault, direction)
                    figures[f"{fault.name}, {direction}"].append(move.outage_s)
                    figures["Standby's CPU time"].append(move.standby_cpu_s)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("routers", type=int, nargs="?", default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--of", choices=("pyovn", "upstream"), help="measure only among these daemons")
    options = parser.parse_args()
    if reason := missing("ip", "ethtool"):
        print(f"skipped: this benchmark {reason}")
        return

    installations: dict[str, Path | None] = {"pyovn": None}
    if reference := os.environ.get("PYOVN_REFERENCE"):
        installations["upstream"] = Path(reference)
    elif options.of == "upstream":
        parser.error("PYOVN_REFERENCE is not set")
    for name, upstream in installations.items():
        if options.of not in (None, name):
            continue
        print(f"Routers: {options.routers}. Seconds among {name}'s daemons, as median and range:", flush=True)
        for title, seconds in sorted(measure(upstream, options.routers, options.rounds).items()):
            print(f"  {title:28}{statistics.median(seconds):5.2f} ({min(seconds):.2f}-{max(seconds):.2f})", flush=True)


if __name__ == "__main__":
    main()
