"""The figures: what one network does for two of its machines, or to them."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from reference import resident_megabytes

from forwarding.peers import put_first
from tests.integration import traffic
from tests.integration.network import Network
from tests.integration.traffic import during, inside, working

WARM_S, SETTLE_S = 0.2, 1.0
CLIENTS = 4
"""So many at once open connections, so that the time one of them waits is not what is measured."""

SWITCH = "ovs-vswitchd"
SMALL = 64
PACED = 10_000
FLOOD = 3_000
BACK_S = 20.0
"""How long a killed switch has to come back."""


@dataclass(frozen=True)
class Way:
    """From the first machine to one behind the router."""

    network: Network
    machine: str
    address: str

    @property
    def ends(self) -> tuple[str, str, str]:
        """The namespaces of both, and the address of the second."""
        return self.network.namespace("vm1"), self.network.namespace(self.machine), self.address


Found = dict[str, float]


def busy_s() -> float:
    """Seconds that all processors have worked."""
    user, nice, system, _, _, interrupts, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + interrupts + soft) / os.sysconf("SC_CLK_TCK")


Measure = Callable[[], tuple[float, float]]


@contextlib.contextmanager
def streaming(way: Way, seconds: float, streams: int) -> Iterator[Measure]:
    """So many streams; whoever asks is told their Gbit/s from then on, and the seconds of all processors for each Gbit."""
    with traffic.connections(*way.ends, streams) as ends:
        near, far = zip(*ends)

        def measure() -> tuple[float, float]:
            traffic.drain(far, during(WARM_S))
            began, worked = time.monotonic(), busy_s()
            gigabits = traffic.drain(far, during(seconds)) * 8 / 1e9
            return gigabits / (time.monotonic() - began), (busy_s() - worked) / max(gigabits, 1e-9)

        with working(partial(traffic.pour, near)):
            yield measure


def bulk(way: Way, seconds: float, streams: int) -> tuple[float, float]:
    """What `streaming` measures, once."""
    with streaming(way, seconds, streams) as measure:
        return measure()


def tcp(way: Way, seconds: float) -> Found:
    """One stream, and what it costs."""
    rate, cost = bulk(way, seconds, 1)
    return {"tcp": rate, "cpu": cost}


def tcp4(way: Way, seconds: float) -> Found:
    """Four streams."""
    return {"tcp4": bulk(way, seconds, 4)[0]}


def udp(way: Way, seconds: float) -> Found:
    """Small datagrams that arrive, thousands a second, while more are sent than can arrive; what each costs the first host's switch."""
    with traffic.datagrams(*way.ends) as (near, far), working(partial(traffic.shoot, near, SMALL)):
        traffic.catch(far, during(WARM_S))
        began, worked = time.monotonic(), switch_s(way.network)
        count = traffic.catch(far, during(seconds))
        found = {"udp": count / (time.monotonic() - began) / 1000}
        return found | ({"switch": (switch_s(way.network) - worked) / count * 1e6} if worked else {})


def ping(way: Way, seconds: float) -> Found:
    """Median and 99th percentile of the round trip."""
    client, _, address = way.ends
    times = traffic.ping(client, address, seconds)
    return {"ping": times[len(times) // 2], "ping99": times[len(times) * 99 // 100]}


def connection_rate(client: str, server: str, address: str, seconds: float) -> float:
    """Connections a second that are opened, used for a byte each way, and closed."""
    with traffic.listening(server, address) as listener, inside(client):
        clients = [partial(traffic.connect, listener.getsockname())] * CLIENTS
        with working(partial(traffic.answer, listener), *clients) as (_, *workers):
            began = time.monotonic()
            time.sleep(seconds)
            took = time.monotonic() - began
            return sum(each.stop() for each in workers) / took


def connect(way: Way, seconds: float) -> Found:
    """New connections a second."""
    return {"connect": connection_rate(*way.ends, seconds)}


def connect_beside(way: Way, seconds: float) -> Found:
    """New connections a second from another machine, while one stream runs."""
    _, server, address = way.ends
    with traffic.connections(*way.ends) as ((near, far),), working(partial(traffic.pour, [near]), partial(traffic.drain, [far])):
        time.sleep(SETTLE_S)
        return {"connect-beside": connection_rate(way.network.namespace("vm4"), server, address, seconds)}


def restart(way: Way, _: float) -> Found:
    """Datagrams of an established exchange that are lost while the switch is killed and started again."""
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
    """What is left of an established stream, in percent, while another machine begins thousands of connections a second.

    And what the switch grows by."""

    def measure(way: Way, seconds: float) -> Found:
        before = switch_megabytes(way.network)
        with streaming(way, seconds, 1) as measure:
            alone, _ = measure()
            with inside(way.network.namespace("vm4")), working(partial(traffic.knock, addresses, FLOOD)):
                disturbed, _ = measure()
        return {name: 100 * disturbed / alone, f"{name}-memory": switch_megabytes(way.network) - before}

    return measure


def switch_megabytes(network: Network) -> int:
    """The memory of the first host's switch; the kernel's is not counted."""
    return resident_megabytes(network.pid("hv1", SWITCH)) if has_switch(network) else 0


def switch_s(network: Network) -> float:
    """Seconds that the first host's switch has worked; the kernel's are not counted."""
    if not has_switch(network):
        return 0
    ticks = Path(f"/proc/{network.pid('hv1', SWITCH)}/stat").read_text().rpartition(")")[2].split()[11:13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def has_switch(network: Network) -> bool:
    """Whether a daemon carries the packets."""
    return (network.folder / "run/hv1" / f"{SWITCH}.pid").exists()


FIGURES: dict[str, Callable[[Way, float], Found]] = {
    "tcp": tcp,
    "tcp4": tcp4,
    "udp": udp,
    "ping": ping,
    "connect": connect,
    "connect-beside": connect_beside,
    "flood": beside(["172.18.200.20"], "flood"),
    "scan": beside([f"172.18.200.{host}" for host in range(2, 255)], "scan"),
    "restart": restart,
}
"""In the order in which they are taken: what disturbs most comes last."""
