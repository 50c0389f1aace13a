"""Measure a busy hypervisor's slow path, with our ovs-vswitchd and, if `PYOVN_REFERENCE` names its directory, with Open
vSwitch's.

    python bench/busy_host.py [--vms 100] [--clients 10000] [--seconds 30] [--provider-ports 300] [--rounds 1]
                              [--of ours|reference] [--kernel] [--json]
    python bench/busy_host.py --kernel --vms 240 --connections 2000
        # instead: TCP connections that repeat, and idle megaflows

`--connections` waits for two and a half minutes with each switch, mostly until megaflows are idle.

The host has VMs of 20 tenants, each with a router, a security group, floating IPs and a load balancer, on one provider
network. It is the gateway, with BFD to two standby hosts. All other programs are ours in both runs.

By default the devices are dummies. Then ovs-vswitchd also forwards megaflow hits, which adds to its CPU time. With
`--kernel`, as root, they are veth pairs in a network namespace of the benchmark, and there are no standby hosts. Both
switches then use Linux's openvswitch module if it is loaded; `tests/kernels/guest.sh` has a kernel with it. Otherwise
ours uses eBPF, and Open vSwitch its userspace datapath.
"""

from __future__ import annotations

import argparse
import ctypes
import json
import os
import re
import resource
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from random import Random
from statistics import median
from tempfile import TemporaryDirectory

from host import OURS
from support.hypervisor.connections import repeated_connections
from support.hypervisor.network import TENANTS, Packets, between_vms, from_clients, provider_port, vm_commands
from support.hypervisor.site import BATCH, Site, running
from support.reference import resident_megabytes

CLIENTS_PER_S, PAIRS_PER_S = 100, 100
"""The rates of the steady state: new external clients of each address family per second, and new exchanges between VMs
per second.
"""
SINGLE_CLIENTS = 100
REPEATS = 3
"""How often the later and the single misses are measured in one round."""
TAGGED_OR_TUNNELLED = re.compile(r"vlan|tunnel\(|tnl_")
UNCHANGED_FLOWS = 4000
CLONE_NEWNET = 0x40000000


class Usage:
    """The CPU seconds that ovs-vswitchd used, and the number of datapath misses, during a `with` block."""

    cpu_s = misses = 0


@contextmanager
def measured(site: Site) -> Iterator[Usage]:
    """Measure ovs-vswitchd during the block and afterwards until it is idle."""
    usage = Usage()
    misses = site.misses()
    began = site.cpu_s()
    yield usage
    site.await_idle()
    usage.cpu_s, usage.misses = site.cpu_s() - began, site.misses() - misses


def masks(megaflows: Iterable[str]) -> int:
    """The number of distinct masks among the lines of `dpctl/dump-flows`."""
    flags = (re.sub(r"[+-](?=[a-z]{3})", "?", line.partition(", packets:")[0]) for line in megaflows)
    return len({re.sub(r"(?<=[=(])[^,()/=?]+(?=[,)/])", "", key) for key in flags})


def first_packets(site: Site, asked: argparse.Namespace) -> dict[str, float]:
    """Measure the cost of a miss: in the first traffic, in the same traffic after all megaflows were deleted, and for
    single packets.
    """
    keys = site.tunnel_keys()
    source_ports = count(40000)

    def traffic(clients: int = asked.clients) -> Packets:
        port = next(source_ports)
        return [*between_vms(asked.vms, port, keys), *from_clients(asked.vms, range(clients), port, keys)]

    def microseconds(cold: Usage, warm: Usage) -> float:
        return 1e6 * (cold.cpu_s - warm.cpu_s) / (cold.misses - warm.misses)

    def send(packets: Packets, batch: int = BATCH) -> Usage:
        with measured(site) as usage:
            site.send(packets, batch)
        return usage

    packets, before = traffic(), site.transmitted()
    cold = send(packets)
    megaflows = site.megaflows()
    delivered = (site.transmitted() - before) / len(packets)
    assert delivered > 0.99, (
        f"only {delivered:.0%} of the packets were delivered, so the switches would not do the same work"
    )
    # New connections that the megaflows cover show the cost of everything but the misses.
    figures = {
        "packets delivered, %": 100 * delivered,
        "megaflows": len(megaflows),
        "megaflows with a VLAN or a tunnel, %": 100
        * sum(bool(TAGGED_OR_TUNNELLED.search(line)) for line in megaflows)
        / len(megaflows),
        "masks": masks(megaflows),
        "misses": cold.misses,
        "CPU for a first miss, µs": microseconds(cold, send(traffic())),
    }
    singles = []
    bursts = []
    whole = []
    few = min(asked.clients, SINGLE_CLIENTS)
    for _ in range(REPEATS):
        site.purge()
        singles.append(microseconds(send(traffic(few), 1), send(traffic(few), 1)))
        site.purge()
        later = send(traffic())
        bursts.append(microseconds(later, send(traffic())))
        whole.append(1e3 * later.cpu_s)
    print(f"single misses: {singles}; later misses: {bursts}", file=sys.stderr, flush=True)
    return figures | {
        "CPU for a later miss, µs": median(bursts),
        "CPU for a single miss, µs": median(singles),
        "CPU for all later traffic, ms": median(whole),
    }


def unrelated_port(site: Site) -> dict[str, float]:
    """Measure the megaflows lost and the CPU time used when a VM starts in a network without traffic."""
    site.nbctl("ls-add other", "lsp-add other first", "lsp-add other second")
    site.plug(["first"])
    before = set(map(_key, site.megaflows()))
    with measured(site) as usage:
        site.plug(["second"])
    return {
        "megaflows lost to an unrelated port": len(before - set(map(_key, site.megaflows()))),
        "CPU for that port, ms": 1e3 * usage.cpu_s,
    }


def _key(megaflow: str) -> str:
    return megaflow.partition(", packets:")[0]


def steady_state(site: Site, asked: argparse.Namespace) -> dict[str, float]:
    """Measure a constant stream of new connections, with the default megaflow idle time, while a VM starts or stops
    each second.
    """
    site.host.vsctl("remove", "Open_vSwitch", ".", "other_config", "max-idle")
    site.purge()
    random = Random(1)
    memory = []
    keys = site.tunnel_keys()
    with measured(site) as usage:
        began = time.monotonic()
        for second in range(asked.seconds):
            vm = asked.vms + second // 2 % TENANTS
            if second % 2:
                site.unplug(f"vm{vm}")
                site.nbctl(f"lsp-del vm{vm}")
            else:
                site.nbctl(*vm_commands(vm, joins=True))
                site.plug([f"vm{vm}"])
            clients = range(asked.clients + second * CLIENTS_PER_S, asked.clients + (second + 1) * CLIENTS_PER_S)
            pairs = random.choices(between_vms(asked.vms, 41000 + second, keys), k=PAIRS_PER_S)
            site.send([*pairs, *from_clients(asked.vms, clients, 41000, keys)])
            memory.append(resident_megabytes(site.pid))
            time.sleep(max(0.0, began + second + 1 - time.monotonic()))
    return {
        "steady state: CPU, s": usage.cpu_s,
        "steady state: misses": usage.misses,
        "memory halfway, MB": memory[len(memory) // 2],
        "memory at its end, MB": memory[-1],
    }


def provider_ports(site: Site, ports: int) -> dict[str, float]:
    """Measure ovs-vswitchd's CPU time while `ports` ports on the provider network come up at once and ovn-controller
    sends their GARPs.
    """
    site.nbctl(*map(provider_port, range(ports)))
    site.nbctl()
    with measured(site) as usage:
        site.plug([f"public{number}" for number in range(ports)])
        # Wait for all GARPs, which ovn-controller sends after 0, 1, 3, 7 and 15 seconds.
        time.sleep(17)
    return {"provider ports come up: CPU, s": usage.cpu_s}


def unchanged_flows(site: Site) -> dict[str, float]:
    """Measure an `ovs-ofctl replace-flows` that changes nothing: the CPU time of ovs-vswitchd plus that of the same
    implementation's ovs-ofctl.
    """
    path = site.host.path / "flows"
    flow = (
        "cookie={0},priority=110,tcp,in_port=1,nw_dst=172.30.{1}.{2},tp_dst=80,actions=ct(commit,zone=9,"
        "nat(dst=10.1.{1}.{2}),table=6)\n"
    )
    path.write_text("".join(flow.format(number, *divmod(number, 256)) for number in range(UNCHANGED_FLOWS)))
    site.add_bridge(site.host, "br-flows")
    words = "-O", "OpenFlow13", "--bundle", "replace-flows", "br-flows", path
    site.ofctl(*words)
    with measured(site) as usage:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        site.ofctl(*words)
        client_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    return {"unchanged replace-flows: CPU, ms": 1e3 * (usage.cpu_s + client_s)}


def results(programs: Path, asked: argparse.Namespace) -> dict[str, float]:
    """Run every measurement on the ovs-vswitchd in `programs`."""
    if asked.kernel and ctypes.CDLL(None).unshare(CLONE_NEWNET):
        raise SystemExit("--kernel needs root")
    with (
        TemporaryDirectory(prefix="busy") as work,
        running(Path(work), programs, asked.vms, is_dummy=not asked.kernel) as site,
    ):
        if asked.connections:
            return repeated_connections(site, asked.vms, asked.connections)
        figures = first_packets(site, asked) | unrelated_port(site)
        figures |= steady_state(site, asked) if asked.seconds else {}
        figures |= provider_ports(site, asked.provider_ports) if asked.provider_ports else {}
        return figures | unchanged_flows(site) | {"BFD flaps": site.bfd_flaps()}


def table(found: dict[str, list[dict[str, float]]]) -> Iterator[str]:
    """The lines of the result table: for each figure and implementation, the median and range of the rounds."""
    yield f"{'':40}" + "".join(f"{name:>32}" for name in found) + f"{'ratio':>8}" * (len(found) == 2)
    for row in next(iter(found.values()))[0]:
        columns = [[each[row] for each in rounds] for rounds in found.values()]
        medians = [median(values) for values in columns]
        cells = (
            f"{median(values):,.1f}" + f" ({min(values):,.1f} to {max(values):,.1f})" * (len(values) > 1)
            for values in columns
        )
        ratio = f"{medians[0] / medians[1]:8.2f}" if len(medians) == 2 and medians[1] else ""
        yield f"{row:40}" + "".join(f"{cell:>32}" for cell in cells) + ratio


def main() -> None:
    """Measure each ovs-vswitchd, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (
        ("vms", 100),
        ("clients", 10_000),
        ("seconds", 30),
        ("provider-ports", 300),
        ("rounds", 1),
        ("connections", 0),
    ):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--of", choices=("ours", "reference"))
    parser.add_argument("--kernel", action="store_true")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    switches = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    figures: dict[str, list[dict[str, float]]] = {name: [] for name in switches if options.of in (None, name)}
    for _ in range(options.rounds):
        for name, rounds in figures.items():
            rounds.append(results(switches[name], options))
            print(f"round {len(rounds)} of {name}: {json.dumps(rounds[-1])}", file=sys.stderr, flush=True)
    print(json.dumps(figures) if options.json else "\n".join(table(figures)))


if __name__ == "__main__":
    main()
