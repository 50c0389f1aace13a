"""Measure the outage when routers move to their standby: after each kind of failure, in a drain, and in its end.

    python bench/failover.py [--of NAME] [--rounds N] [--fault NAME] [--json] [ROUTERS...]

It needs root, and runs two gateways and a compute host in network namespaces, with default settings. If
`PYOVN_REFERENCE` names upstream's directory, a second run has upstream's daemons, which react only to a power failure.
An outage is the longest time between two answers of a UDP flow, which asks every 20 ms, through any of up to four
routers, including the first and the last. The two directions are measured separately, because outbound packets also
show the physical network where the router is now. The standby's CPU time also includes the work after the outage,
such as repeated GARPs.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import re
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, closing
from itertools import product
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from host import cpu_s
from interconnect import memory_mb

from tests.clouds.probes import Stream
from tests.clouds.site import UPLINK
from tests.integration.gateways import DRAIN, Gateways, running_gateways
from tests.integration.needs import missing
from tests.waiting import PATIENCE_S

INTERVAL_S = 0.02
VMS = 4
DAEMONS = ("ovn-controller", "ovs-vswitchd")
CALM_S = 5
"""The wait before each fault. It also keeps the losses of the carrier so far apart that the link does not count as
flapping, which would be noticed sooner.
"""
HELD_S = 6
"""The least time for which a fault lasts."""


class Fault(NamedTuple):
    name: str
    cause: Callable[[Gateways], AbstractContextManager[None]]


FAULTS = {
    "power": Fault("Power failure", lambda net: net.fabric.cut_off(net.first)),
    "carrier": Fault("Lost carrier", lambda net: net.fabric.cut_off(net.first, "public")),
    "next-hop": Fault("Silent next hop", lambda net: net.fabric.wrong_vlan(net.first, "public")),
    "drain": Fault("Drain", lambda net: net.first.configured(DRAIN, "true")),
}


def streams_of(net: Gateways, direction: str) -> list[Stream]:
    if direction == "inbound":
        return [Stream(net.outside, router.floating_ip, "udp/5000", INTERVAL_S) for router in net.vms]
    return [Stream(vm, UPLINK, "udp/5000", INTERVAL_S) for vm in net.vms.values()]


def standby_cpu_s(net: Gateways) -> float:
    return sum(cpu_s(net.standby.pid_of(daemon)) for daemon in DAEMONS)


def longest_silence_s(streams: list[Stream], since: float) -> float:
    for stream in streams:
        stream.await_answer()
    return max(stream.longest_silence_s(since) for stream in streams)


def suffer(net: Gateways, fault: Fault, direction: str) -> dict[str, float]:
    """Cause a fault, and bring the first gateway back afterwards."""
    figures = {}
    with ExitStack() as stack:
        streams = [stack.enter_context(closing(stream)) for stream in streams_of(net, direction)]
        # The fault may come at any time between two probes.
        time.sleep(CALM_S + random.random())
        began = time.monotonic()
        cpu_before_s = standby_cpu_s(net)
        with fault.cause(net):
            time.sleep(HELD_S)
            net.await_claims_by(net.standby)
            figures[f"{fault.name}, {direction}"] = longest_silence_s(streams, began)
            figures["Standby's CPU time"] = standby_cpu_s(net) - cpu_before_s
            ended = time.monotonic()
        if fault is FAULTS["drain"]:
            time.sleep(HELD_S)
            net.await_claims_by(net.first)
            figures[f"Return, {direction}"] = longest_silence_s(streams, ended)
    net.bring_back()
    return figures


def size_of_standby(net: Gateways) -> dict[str, float]:
    flows = re.search(r"flow_count=(\d+)", net.standby.sh("ovs-ofctl dump-aggregate br-int"))
    assert flows is not None
    megabytes = sum(memory_mb(net.standby.pid_of(daemon)) for daemon in DAEMONS)
    return {"Standby's flows": int(flows[1]), "Standby's memory, MB": megabytes}


def measure(upstream: Path | None, count: int, rounds: int, faults: list[Fault]) -> dict[str, list[float]]:
    figures = defaultdict(list)
    with running_gateways(upstream) as net:
        routers = net.add_routers(count)
        for number in sorted({step * (count - 1) // (VMS - 1) for step in range(VMS)}):
            net.boot(routers[number])
        net.central.sh("ovn-nbctl --wait=hv sync", PATIENCE_S + count)
        net.await_sessions()
        net.await_service_by(net.first)
        for title, size in size_of_standby(net).items():
            figures[title].append(size)
        for _, direction, fault in product(range(rounds), ("inbound", "outbound"), faults):
            for title, seconds in suffer(net, fault, direction).items():
                figures[title].append(seconds)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("routers", type=int, nargs="*", default=[1])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--of", choices=("pyovn", "upstream"), help="measure only among these daemons")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="measure only this; may be repeated")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if reason := missing("ip", "ethtool"):
        print(f"skipped: this benchmark {reason}")
        return

    installations: dict[str, Path | None] = {"pyovn": None}
    if reference := os.environ.get("PYOVN_REFERENCE"):
        installations["upstream"] = Path(reference)
    elif options.of == "upstream":
        parser.error("PYOVN_REFERENCE is not set")
    medians = defaultdict(dict)
    for count, (name, upstream) in product(options.routers, installations.items()):
        if options.of not in (None, name):
            continue
        faults = [FAULTS["power"]] if upstream else [FAULTS[each] for each in options.fault or FAULTS]
        figures = measure(upstream, count, options.rounds, faults)
        for title, values in figures.items():
            medians[f"routers={count}"][f"{name}: {title}"] = statistics.median(values)
        if not options.json:
            print(f"Routers: {count}. Among {name}'s daemons, as median and range, with times in seconds:")
            for title, values in sorted(figures.items()):
                print(f"  {title:28}{statistics.median(values):5.2f} ({min(values):.2f}-{max(values):.2f})", flush=True)
    if options.json:
        print(json.dumps(medians))


if __name__ == "__main__":
    main()
