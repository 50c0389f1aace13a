"""The forwarding measurements. Each sends traffic between two VMs of one network and returns figures by row name."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import socket
import struct
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from pyovn.runtime.linux.netlink import Netlink
from support.forwarding import exchanges
from support.forwarding.peers import put_first
from support.reference import resident_megabytes
from tests.integration import traffic
from tests.integration.network import Network
from tests.integration.traffic import Going, during, inside, working

WARM_S = 0.2
LIMITED, LOGGED = 7001, 7002
"""The L4 ports of traffic that has a rate limit (too high to take effect) and of traffic that hits a logged ACL."""
VIP = "172.18.0.100"
OUTSIDE = "192.0.2.50"
MANY = 1_000_000
SLOTS = 1_200_000
ZONES = ",".join(map(str, range(40)))

SWITCH = "ovs-vswitchd"
SMALL = 64
PACED = 10_000
FLOOD = 3_000
OVERFLOW = 30_000
BACK_S = 20.0
"""The seconds within which traffic must resume after ovs-vswitchd is killed and restarted."""


@dataclass(frozen=True)
class Way:
    """The path from vm1 to a VM behind the router."""

    network: Network
    machine: str
    address: str

    @property
    def ends(self) -> tuple[str, str, str]:
        """The client's namespace, the server's namespace and the server's address."""
        return self.network.namespace("vm1"), self.network.namespace(self.machine), self.address


Found = dict[str, float]


def busy_s() -> float:
    """The busy time of all CPUs since boot, in seconds."""
    user, nice, system, _, _, interrupts, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + interrupts + soft) / os.sysconf("SC_CLK_TCK")


Measure = Callable[[], tuple[float, float]]


@contextlib.contextmanager
def streaming(way: Way, seconds: float, streams: int, port: int = 0) -> Iterator[Measure]:
    """Run TCP streams during the block. Yields a function that measures their Gbit/s and the CPU seconds per Gbit."""
    with traffic.connections(*way.ends, streams, port) as ends:
        near, far = zip(*ends)

        def measure() -> tuple[float, float]:
            traffic.drain(far, during(WARM_S))
            began = time.monotonic()
            worked = busy_s()
            gigabits = traffic.drain(far, during(seconds)) * 8 / 1e9
            return gigabits / (time.monotonic() - began), (busy_s() - worked) / max(gigabits, 1e-9)

        with working(partial(traffic.pour, near)):
            yield measure


def bulk(way: Way, seconds: float, streams: int, port: int = 0) -> tuple[float, float]:
    """Gbit/s and CPU seconds per Gbit of `streams` TCP streams."""
    with streaming(way, seconds, streams, port) as measure:
        return measure()


def tcp(way: Way, seconds: float) -> Found:
    """The throughput and CPU cost of one TCP stream."""
    rate, cost = bulk(way, seconds, 1)
    return {"tcp": rate, "cpu": cost}


def tcp4(way: Way, seconds: float) -> Found:
    """The throughput of four TCP streams."""
    return {"tcp4": bulk(way, seconds, 4)[0]}


def udp(way: Way, seconds: float, port: int = 0) -> Found:
    """Thousands of small datagrams received per second under overload, and the CPU µs per datagram of the first host's
    ovs-vswitchd.
    """
    with traffic.datagrams(*way.ends, port) as (near, far), working(partial(traffic.shoot, near, SMALL)):
        traffic.catch(far, during(WARM_S))
        began = time.monotonic()
        worked = switch_s(way.network)
        count = traffic.catch(far, during(seconds))
        found = {"udp": count / (time.monotonic() - began) / 1000}
        return found | ({"switch": (switch_s(way.network) - worked) / count * 1e6} if worked else {})


def ping(way: Way, seconds: float) -> Found:
    """Median and 99th percentile of the round trip."""
    client, _, address = way.ends
    times = traffic.ping(client, address, seconds)
    return {"ping": times[len(times) // 2], "ping99": times[len(times) * 99 // 100]}


def metered(name: str, port: int) -> Callable[[Way, float], Found]:
    """A measurement of TCP throughput and of the UDP packet rate to one L4 port."""
    return lambda way, seconds: {
        f"tcp-{name}": bulk(way, seconds, 1, port)[0],
        f"udp-{name}": udp(way, seconds, port)["udp"],
    }


def forget_connections(network: Network) -> None:
    """Flush the hosts' conntrack tables, which a few seconds of short exchanges would fill."""
    for host in network.folder.glob("run/hv*"):
        if has_switch(network):
            network.run(f"on {host.name} ovs-appctl dpctl/flush-conntrack")
            continue
        with inside(network.namespace(host.name)), contextlib.closing(Netlink(12)) as netfilter:
            netfilter.request(0x102, bytes(4))  # IPCTNL_MSG_CT_DELETE


def short(name: str, protocol: str, target: str = "", size: int = 1) -> Callable[[Way, float], Found]:
    """A measurement of new TCP connections or UDP queries per second.

    If `name` ends in `beside`, a TCP stream runs meanwhile.
    """

    def measure(way: Way, seconds: float) -> Found:
        network = way.network
        forget = partial(forget_connections, way.network)
        with contextlib.ExitStack() as stack:
            stack.enter_context(exchanges.serving(network.namespace("vm5" if target == OUTSIDE else way.machine)))
            if name.endswith("beside"):
                ((near, far),) = stack.enter_context(traffic.connections(*way.ends))
                stack.enter_context(working(partial(traffic.pour, [near]), partial(traffic.drain, [far])))
            rate, failed = exchanges.rate(
                network.namespace("vm4"), protocol, target or way.address, size, seconds, forget=forget
            )
        return {name: rate, "failed": failed}

    return measure


def observed(way: Way, seconds: float) -> Found:
    """The percentage of TCP throughput and of the connection rate that remains while `pyovn observe` runs.

    The baseline is the mean of a run before and a run after, because the machine's speed drifts.
    """
    network = way.network
    connect = short("connect", "tcp")

    def measure() -> Found:
        return {"observed-tcp": bulk(way, seconds, 1)[0], "observed-connect": connect(way, seconds)["connect"]}

    before = measure()
    network.run('on hv1 sh -c \'echo $$ >"$OVS_RUNDIR/observe.pid"; exec pyovn observe\' >"$DIR/observed" 2>&1 &')
    try:
        network.run(
            f"""eventually sh -c "ip netns exec $ID-vm4 ping -c 1 {way.address}; grep -q vm4 '$DIR/observed'" """
        )
        watched = measure()
    finally:
        network.run(f'kill {network.pid("hv1", "observe")}; wait; rm "$DIR/hv1/observe.pid"')
    after = measure()
    return {row: 200 * watched[row] / (before[row] + after[row]) for row in watched}


def million(way: Way, seconds: float) -> Found:
    """With a million conntrack entries: the query rate relative to an empty table, kernel memory per entry, and the
    daemon's CPU share.
    """
    network = way.network
    client, _, address = way.ends
    network.run(f"on hv1 ovs-appctl dpctl/ct-set-maxconns {SLOTS}")
    empty = short("query", "udp")(way, seconds / 2)["query"]
    forget_connections(network)
    # Each datagram creates a connection in two zones. The first, sparse pass installs the megaflows.
    with inside(client), socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_UDP) as sender:
        for step in (2000, 1):
            for target, source in itertools.product(
                range(9000, 9000 + MANY // 2 // 50_000), range(10_000, 60_000, step)
            ):
                sender.sendto(struct.pack(">4H", source, target, 8, 0), (address, 0))
            time.sleep(1)
    assert (
        sum(map(int, re.findall(r"count=(\d+)", network.run(f"on hv1 ovs-appctl dpctl/ct-get-limits zone={ZONES}"))))
        > 0.99 * MANY
    )
    began = time.monotonic()
    worked = switch_s(network)
    time.sleep(3 * seconds)
    share = 100 * (switch_s(network) - worked) / (time.monotonic() - began)
    with exchanges.serving(network.namespace(way.machine)):
        rate, failed = exchanges.rate(network.namespace("vm4"), "udp", address, 1, seconds / 2, forget=lambda: None)
    descriptors = [file.read_text() for file in Path(f"/proc/{network.pid('hv1', SWITCH)}/fdinfo").iterdir()]
    maps = {found for text in descriptors for found in re.findall(r"memlock:\s*(\d+)\nmap_id:\s*(\d+)", text)}
    memory = sum(int(size) for size, _ in maps) / MANY
    return {"million": 100 * rate / empty, "million-memory": memory, "million-daemon": share, "failed": failed}


def overflow(address: str, going: Going, *, count: int = 0) -> None:
    """Send UDP datagrams that get no reply, each with a different port pair: `count` of them as fast as possible, or,
    without `count`, `OVERFLOW` per second.
    """
    ports = itertools.cycle(
        itertools.product(range(9000 + 20 * bool(count), 9020 + 20 * bool(count)), range(10_000, 60_000))
    )
    began = time.monotonic()
    sent = 0
    with socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_UDP) as sender:
        while going() and not 0 < count <= sent:
            for target, source in itertools.islice(ports, 100):
                sender.sendto(struct.pack(">4H", source, target, 8, 0), (address, 0))
            sent += 100
            time.sleep(0 if count else max(began + sent / OVERFLOW - time.monotonic(), 0))


def full(way: Way, seconds: float) -> Found:
    """New TCP connections per second, while another VM keeps the conntrack table full."""
    network = way.network
    client, _, address = way.ends
    limit = Path("/proc/sys/net/netfilter/nf_conntrack_max").read_text()
    table = int(network.run("on hv1 ovs-appctl dpctl/ct-get-maxconns") if has_switch(network) else limit)
    if table > MANY:
        return {}
    with exchanges.serving(network.namespace(way.machine)), contextlib.ExitStack() as stack:

        def fill() -> None:
            forget_connections(network)
            with inside(client):
                stack.enter_context(working(partial(overflow, address)))
                overflow(address, during(BACK_S), count=table)

        rate, failed = exchanges.rate(network.namespace("vm4"), "tcp", address, 1, seconds, forget=fill)
    forget_connections(network)
    return {"full": rate, "failed": failed}


def restart(way: Way, _: float) -> Found:
    """The number of datagrams of an established UDP flow that are lost while ovs-vswitchd is killed and restarted."""
    network = way.network
    with contextlib.ExitStack() as stack:
        near, far = stack.enter_context(traffic.datagrams(*way.ends))
        probe = stack.enter_context(traffic.datagrams(*way.ends))
        receiver, sender = stack.enter_context(working(partial(traffic.catch, far), partial(traffic.pace, near, PACED)))
        time.sleep(WARM_S)
        network.run(f"kill -9 {network.pid('hv1', SWITCH)}", "start_switch hv1")
        put_first(network)
        traffic.answered(*probe, BACK_S)
        time.sleep(WARM_S)
        sent = sender.stop()
        time.sleep(WARM_S)
        return {"restart": sent - receiver.stop()}


def beside(addresses: list[str], name: str) -> Callable[[Way, float], Found]:
    """A measurement of the percentage of a TCP stream's throughput that remains, and of ovs-vswitchd's memory growth,
    while another VM opens thousands of connections a second.
    """

    def measure(way: Way, seconds: float) -> Found:
        before = switch_megabytes(way.network)
        with streaming(way, seconds, 1) as measure:
            alone, _ = measure()
            with inside(way.network.namespace("vm4")), working(partial(traffic.knock, addresses, FLOOD)):
                disturbed, _ = measure()
        return {name: 100 * disturbed / alone, f"{name}-memory": switch_megabytes(way.network) - before}

    return measure


def switch_megabytes(network: Network) -> int:
    """The resident memory of the first host's ovs-vswitchd, without kernel memory."""
    return resident_megabytes(network.pid("hv1", SWITCH)) if has_switch(network) else 0


def switch_s(network: Network) -> float:
    """The CPU seconds of the first host's ovs-vswitchd, without the kernel datapath."""
    if not has_switch(network):
        return 0
    ticks = Path(f"/proc/{network.pid('hv1', SWITCH)}/stat").read_text().rpartition(")")[2].split()[11:13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def has_switch(network: Network) -> bool:
    """Whether the network runs ovs-vswitchd, rather than the kernel's forwarding alone."""
    return (network.folder / "run/hv1" / f"{SWITCH}.pid").exists()


FIGURES: dict[str, Callable[[Way, float], Found]] = {
    "tcp": tcp,
    "tcp4": tcp4,
    "udp": udp,
    "ping": ping,
    "limited": metered("limited", LIMITED),
    "logged": metered("logged", LOGGED),
    **{
        name + suffix: short(name + suffix, protocol, target)
        for name, protocol in (("connect", "tcp"), ("query", "udp"))
        for suffix, target in (("", ""), ("-balanced", VIP), ("-snat", OUTSIDE), ("-beside", VIP))
    },
    "fragments": short("fragments", "udp", size=3000),
    "observed": observed,
    "flood": beside(["172.18.200.20"], "flood"),
    "scan": beside([f"172.18.200.{host}" for host in range(2, 255)], "scan"),
    "full": full,
    "restart": restart,
    "million": million,
}
"""The measurements in running order: the most disruptive come last."""
