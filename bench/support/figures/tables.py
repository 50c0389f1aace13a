"""Each table of docs/reference/measurements.md, with the command that measures it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from support.figures import wide
from support.figures.layouts import Grid, outages

type Layout = Callable[[list[Any]], str]

KEEP_DATABASES = "--json --keep {directory}"
"""The rounds share the databases that the first one builds."""
RESULT = "result.json"


class Table(NamedTuple):
    """A table of the manual, and the benchmark that measures one round of it.

    The benchmark's result is JSON. It is the last line of the output, unless the benchmark writes `RESULT`.
    """

    command: str
    sizes: tuple[str, str]
    """The further arguments for a real run, and for a trial."""
    layout: Layout
    plumbing: str = "--json"
    """The arguments that the caption leaves out. `{directory}` is a temporary one, which all rounds share."""
    is_repeated: bool = True
    """False for a long benchmark, which runs for one round only."""
    needs_idle_machine: bool = True
    statuses: tuple[int, ...] = (0,)
    """The exit statuses of a complete run."""


def counts(command: str, sizes: tuple[str, str], layout: Layout, statuses: tuple[int, ...] = (0,)) -> Table:
    """A table that counts answers or instructions, so that the machine's load does not change it."""
    return Table(command, sizes, layout, plumbing="", is_repeated=False, needs_idle_machine=False, statuses=statuses)


DAEMONS = {"ours": "pyovn", "reference": "Upstream"}
TRAFFIC = {
    "tcp": "One TCP stream (Gbit/s)",
    "udp": "64-byte UDP packets (thousands/s)",
    "connect": "New TCP connections a second",
}
NEW_TENANT = "a new tenant with a router"
TAKEOVER = "first takeover until a new port is written, s"
LEADER_LOST = "the leader loses its power: elapsed until the relays have a new port, s"
FIRST_VM = "a host's first VM, with ovn-monitor-all"
CONDITIONAL_VM = "a host's first VM, without ovn-monitor-all"
START = {"cpu": "Start (s of CPU)", "megabytes": "Memory (MB)"}
MOVES = ("Drain", "Return", "Lost carrier", "Silent next hop", "Power failure")
WAYS = ("inbound", "outbound")
TABLES = {
    "wide": Table(
        "python bench/wide.py --seed 83 --only '^(?!tools|CNI)'",
        ("--sizes 1000", "--sizes 100"),
        wide.ratios,
        plumbing=f"--json {{directory}}/{RESULT}",
        is_repeated=False,
    ),
    "one-host": Table(
        "python bench/packets.py --rounds 1 --only one-host ebpf kernel python ovs-tso tcp udp connect ping",
        ("--seconds 1", "--seconds 0.2"),
        Grid(
            "one-host|{row}|{column}|0",
            {"ebpf": "pyovn, eBPF", "kernel": "Linux", "python": "pyovn, Python", "ovs-tso": "OVS userspace"},
            TRAFFIC | {"ping": "Ping round trip (µs)"},
        ),
    ),
    "two-hosts": Table(
        "python bench/packets.py --rounds 1 --only two-hosts ebpf vxlan kernel tcp udp connect",
        ("--seconds 1", "--seconds 0.2"),
        Grid(
            "two-hosts|{row}|{column}|0",
            {"ebpf": "eBPF, Geneve", "vxlan": "eBPF, VXLAN", "kernel": "Linux, VXLAN"},
            TRAFFIC,
        ),
    ),
    "slow-path": Table(
        "python bench/busy_host.py --kernel --seconds 0 --provider-ports 0",
        ("--vms 40 --clients 1000", "--vms 40 --clients 20"),
        Grid(
            "{column}|0|{row}",
            DAEMONS,
            {
                "CPU for a later miss, µs": "A miss in a burst (µs of CPU)",
                "CPU for a single miss, µs": "A miss that comes alone (µs of CPU)",
            },
        ),
    ),
    "repeated": Table(
        "python bench/busy_host.py --kernel",
        ("--vms 240 --connections 2000", "--vms 80 --connections 20"),
        Grid(
            "{column}|0|{row}",
            DAEMONS,
            {
                "delay of a first handshake, ms": "Delay of a first handshake (ms)",
                "misses when they repeat after a minute": "Misses when the connections repeat after a minute",
                "connections every 30 s: CPU, s a minute": "They repeat every 30 seconds (s of CPU a minute)",
                "a rule for all traffic: CPU, ms": "A new rule while their megaflows are idle (ms of CPU)",
            },
        ),
    ),
    "idle-host": Table(
        "python bench/idle_host.py",
        ("", ""),
        Grid(
            "{column}|0|{row}",
            DAEMONS,
            {
                "processes, MB": "Processes (MB)",
                "eBPF maps, MB": "eBPF maps, with 24 GB of memory (MB)",
                "ovs-vsctl get, million": "`ovs-vsctl get`, without Python's start (million instructions)",
            },
        ),
    ),
    "cloud": Table(
        "python bench/cloud.py --only hosts",
        ("--hosts 10 1000", "--hosts 1 10"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                "from an empty southbound until --wait=sb returns, s": "Full compilation (s)",
                "ovn-northd's memory, MB": "Memory of `ovn-northd` (MB)",
                "the southbound server's memory, MB": "Memory of the southbound server (MB)",
                "until all hosts have their ports up, s": "Start of all hosts (s)",
                "ovn-controller's start, CPU, s": "Start of one `ovn-controller` (s of CPU)",
                "ovn-controller's memory, MB": "Memory of one `ovn-controller` (MB)",
            },
        ),
    ),
    "fleet": Table(
        "python bench/fleet.py --only one,changes,floods --real 0",
        ("500", "--times 1 12"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                "a host's download, MB": "A host's download (MB)",
                "one host reconnects after a restart, ms": "One host reconnects after a restart (ms of CPU)",
                "a port is added, ms": "A port is added (ms of CPU)",
                "a round of nb_cfg, ms": "A round of `nb_cfg` (ms of CPU)",
                "a chassis is added, ms": "A chassis is added (ms of CPU)",
                "a host gets its first VM, ms": "A host gets its first VM (ms of CPU)",
                "a tenant is added, ms": "A tenant is added (ms of CPU)",
                "a MAC binding in a flood, ms": "A MAC binding in a flood (ms of CPU)",
                "the longest silence during changes, s": "Longest latency during these changes (s of CPU)",
            },
        ),
        plumbing=KEEP_DATABASES,
    ),
    "thousand-hosts": Table(
        "python bench/fleet.py --of ours --only storm,changes --real 0",
        ("1000", "--times 1 12"),
        Grid(
            "{column}|{row}",
            {"ours": "pyovn"},
            {
                "the server restarts: CPU, s": "All hosts reconnect after a restart (s of CPU)",
                "the server restarts: MB for each host": "A host's download (MB)",
                "the server restarts: the longest silence, s": "Longest latency meanwhile (s of CPU)",
                "the server's peak memory, MB": "Peak memory (MB)",
                "all connections are cut: CPU, s": "All connections are cut, and the hosts resume (s of CPU)",
                "all connections are cut: the longest silence, s": "Longest latency meanwhile (s of CPU)",
                "a host gets its first VM, ms": "A host gets its first VM (ms of CPU)",
                "a round of nb_cfg, ms": "A round of `nb_cfg` (ms of CPU)",
                "the longest silence during changes, s": "Longest latency during changes (s of CPU)",
            },
        ),
        is_repeated=False,
    ),
    "clusters": Table(
        "python bench/clusters.py",
        ("700", "12"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                "a new port: the active ovn-northd, ms": "`ovn-northd` compiles a new port (ms of CPU)",
                f"{NEW_TENANT}: the active ovn-northd, ms": "It compiles a tenant with a router (ms of CPU)",
                f"{NEW_TENANT}: a standby, ms": "A standby follows that tenant (ms of CPU)",
                TAKEOVER: "A standby's first takeover, with a new port (s of CPU)",
                "restart of ovn-northd, s": "Restart of `ovn-northd` (s of CPU)",
                "memory of the active ovn-northd, MB": "Memory of the active `ovn-northd` (MB)",
                "memory of a standby, MB": "Memory of a standby (MB)",
                "peak memory of a relay, MB": "Peak memory of a relay (MB)",
                "a relay leaves a silent member: elapsed, s": "A relay leaves a member that has lost its power (s)",
                LEADER_LOST: "The leader loses its power, until the relays have a new port (s)",
                "datagrams lost during these failures": "Datagrams lost during these two failures",
                f"{FIRST_VM}: the members, ms": "A host's first VM without relays: all members (ms of CPU)",
                f"{FIRST_VM}: a follower, ms": "Of that, one follower",
                f"{CONDITIONAL_VM}: the members, ms": "The same without `ovn-monitor-all`: all members",
                f"{CONDITIONAL_VM}: a follower, ms": "Of that, one follower",
                "a host's download when the flows' external_ids change, kB": "A host's download when the flows' "
                "`external_ids` change (kB)",
            },
        ),
        plumbing=KEEP_DATABASES,
    ),
    "gateway": Table(
        "python bench/fleet.py --only gateway",
        ("200", "12"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                "a gateway's start: ovn-controller, s": "Start of `ovn-controller` (s of CPU)",
                "a gateway's start: ovs-vswitchd, s": "Start of the switch (s of CPU)",
            },
        ),
        plumbing=KEEP_DATABASES,
    ),
    "bfd": Table(
        "python bench/bfd.py",
        ("500", "--seconds 1 10"),
        Grid("{column}|{row}", DAEMONS, {"share of a core, %": "500 BFD sessions (% of a core)"}),
    ),
    "failover": Table(
        "python bench/failover.py --rounds 2",
        ("1 200 1000", "1 2 3"),
        Grid(
            "{column}|{row}",
            {"0": "1 router", "1": "200 routers", "2": "1,000 routers"},
            {
                **{f"pyovn: {move}, {way}": f"{move}, {way} (s)" for move in MOVES for way in WAYS},
                **{f"upstream: Power failure, {way}": f"Upstream: power failure, {way} (s)" for way in WAYS},
                "pyovn: Standby's flows": "The standby's flows",
                "upstream: Standby's flows": "Upstream: the standby's flows",
            },
        ),
        is_repeated=False,
    ),
    # Four minutes include the periodic tasks: the active gateway's scans, and the standby's renewal of its copies.
    "copies": Table(
        "python bench/copies.py",
        ("--seconds 240", "--seconds 1 --short 20 1000"),
        Grid(
            "{column}|{row}",
            {"with copies": "With copies", "without copies": "With `ovn-copy-connections=false`"},
            {
                "active gateway, % of a core": "Active gateway (% of a core)",
                "standby, % of a core": "Standby (% of a core)",
            },
        ),
        is_repeated=False,
    ),
    "controller": Table(
        "python bench/host.py --rounds 3",
        ("", "8 8 8 8"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                **START,
                "port|2": "Add a port (ms of CPU)",
                "port group|2": "Add a port to a port group (ms of CPU)",
                "policy less|2": "Delete a network policy (ms of CPU)",
            },
        ),
        plumbing=KEEP_DATABASES,
    ),
    "small-start": Table(
        "python bench/host.py --server --switch --starts 1 --alone",
        ("10 30 200 50", "8 8 8 8"),
        Grid("{column}|{row}", DAEMONS, START),
        plumbing=KEEP_DATABASES,
    ),
    "database": Table(
        "python bench/ovsdb.py",
        ("206000", "2000"),
        Grid(
            "{column}|{row}",
            DAEMONS,
            {
                "insert|wall": "Insert all flows (s)",
                "monitor|wall": "Send them to a new client (s)",
                "one by one|cpu": "A small transaction (µs of CPU)",
                "pause|wall": "Longest delay during compaction (ms)",
            },
        ),
    ),
    "commits": Table(
        "python bench/commits.py",
        ("", "--seconds 0.2"),
        Grid(
            "{column}|{row}",
            {"ours": "pyovn", "durable": "Upstream, with `durable`", "reference": "Upstream, not synced"},
            {
                "latency, ms": "Latency of a commit (ms)",
                "commits a second, 1 client": "Commits a second, with one client",
                "commits a second, 16 clients": "Commits a second, with 16 clients",
            },
        ),
    ),
    "module": counts(
        "python bench/module.py 6.1",
        ("", ""),
        Grid(
            "{column}|{row}",
            {"ours": "pyovn", "Open vSwitch": "Upstream"},
            {"a balanced TCP connection": "A TCP connection to a load balancer (instructions)"},
        ),
    ),
    "guard": counts(
        "tests/kernels/run.sh 6.12 bash -c 'modprobe -a openvswitch tun && $PYTHON -m tests.guests.cost'",
        ("", ""),
        Grid(
            "{row}|{column}",
            {"without the guard": "Without the guard (ns)", "added": "Added by the guard (ns)"},
            {
                "short, finished": "A short frame without offloads",
                "short, open checksum": "A short frame with checksum offload",
                "1,400 bytes, open checksum": "1,400 bytes with checksum offload",
                "60 KB, to be segmented": "A GSO packet of 60 KB",
            },
        ),
    ),
    "verdicts": counts(
        "python -m tests.diagnostics.reach.cloud_questions",
        ("2800:2850", "2800:2801 10"),
        Grid(
            "{row}",
            {"": "Answers"},
            {
                "compared": "Compared with packets",
                "wrong": "Contradicted by the packets",
                "unknown": "*Unknown*",
                "sometimes": "*Yes*, but not always; these are not compared",
            },
        ),
        statuses=(0, 1),
    ),
    "causes": counts(
        "env PYTHONHASHSEED=0 python -m tests.diagnostics.benchmark quick",
        ("3000:3200 32 1000", "3000:3200 2 2"),
        Grid(
            "scores|{column}|{row}",
            {"without the log": "Without the log", "with the log": "With the log"},
            {
                "mistakes": "Mistakes",
                "named, %": "The answer names the changed row, the row that contains it, or the faulty host (%)",
                "exact, %": "The printed command restores the original rows (%)",
                "passes, %": "The printed command lets the traffic pass in another way (%)",
                "blanks, %": "The printed command has blanks for you to fill in (%)",
                "guess, %": "The fix is labelled as a guess (%)",
                "harmful guesses": "Harmful fixes and removals that are labelled as guesses",
                "harmful fixes": "Harmful fixes without that label",
            },
        ),
    ),
    "stops": counts(
        "env PYTHONHASHSEED=0 python -m tests.diagnostics.benchmark.stops",
        ("0:4", "0:1 1"),
        Grid(
            "{row}",
            {"": "Answers"},
            {
                "agrees": "The frames stop at the marked hop",
                "differs": "They stop elsewhere",
                "not compared": "The answer marks no hop",
            },
        ),
    ),
    # This is a count too, but a probe waits for real packets, so a busy machine changes its answers.
    "probes": Table(
        "python -m tests.diagnostics.probe.benchmark",
        ("", "'VLAN missing on the uplink'"),
        Grid(
            "{row}",
            {"": "Cases"},
            {
                "faults": "Faults that break the traffic",
                "cause named": "The cause is named",
                "hop named": "Only the hop that loses the packet is named",
                "missed": "Neither is named",
                "yes for traffic that fails": "*Yes* for traffic that fails",
                "fixes that work": "Fixes without blanks that restore the traffic",
                "fixes without effect or with harm": "Such fixes that have no effect, or do harm",
                "healthy questions": "Questions in a healthy network",
                "healthy answers other than yes": "Their answers that are not *yes*",
            },
        ),
        plumbing="",
        is_repeated=False,
    ),
    "soak": Table(
        "python bench/outages.py",
        ("--seed 15113", "--minutes 0 --only 'uplink cut'"),
        outages,
        plumbing="",
        is_repeated=False,
    ),
}
