"""Opens and closes TCP connections through a host with veth ports, and measures those that repeat after a pause."""

from __future__ import annotations

import socket
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from random import Random
from struct import pack, unpack

from support.hypervisor.network import TENANTS, is_remote, segment_to_vm, vm_commands
from support.hypervisor.site import Site

SYN = 2
ACK = 16
FIN = 1
SO_TIMESTAMPNS = 35
ETH_P_ALL = 3
PERIOD_S = 30
PAUSE_S = 60
HANDSHAKES = 25
IDLE_AFTER_S = 12
"""The default `max-idle`, and time for the revalidator to notice it."""
Pair = tuple[int, int]
"""The numbers of a client VM and a server VM."""


class Caller:
    """Opens and closes connections between VMs, one segment at a time."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._keys = site.tunnel_keys()
        self._port = 0
        self._listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        self._listener.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self._listener.settimeout(30)

    def connect(self, client: int, server: int) -> float:
        """Open and close a connection. Returns the total delay of the three segments of its handshake, in seconds."""
        self._port = port = 10000 + (self._port + 7919) % 50000
        base = port << 8

        def forth(flags: int, sent: int, received: int) -> float:
            return self._deliver(client, server, (port, 80, base + sent, base + received, flags))

        def back(flags: int, sent: int, received: int) -> float:
            return self._deliver(server, client, (80, port, base + sent, base + received, flags))

        handshake_s = forth(SYN, 0, 0) + back(SYN | ACK, 100, 1) + forth(ACK, 1, 101)
        forth(FIN | ACK, 1, 101)
        back(FIN | ACK, 101, 2)
        forth(ACK, 2, 102)
        return handshake_s

    def _deliver(self, vm: int, peer: int, header: tuple[int, int, int, int, int]) -> float:
        """Send a segment, and wait until it leaves the switch. Returns its delay, by the kernel's time of arrival."""
        port, frame = segment_to_vm(vm, peer, header, self._keys)
        began = time.time_ns()
        self._site.send_now(port, frame)
        while True:
            data, control, _, (device, _, kind, *_) = self._listener.recvmsg(2000, 64)
            if kind != socket.PACKET_OUTGOING and device.endswith("-in") and data[-20:-8] == pack(">HHII", *header[:4]):
                seconds, nanoseconds = unpack("qq", control[0][2])
                return (seconds * 10**9 + nanoseconds - began) / 1e9

    def connect_all(self, pairs: Sequence[Pair], seconds: float = 0) -> None:
        """Make one connection for each pair, spread evenly over some time."""
        began = time.monotonic()
        for number, pair in enumerate(pairs, 1):
            self.connect(*pair)
            time.sleep(max(0.0, began + seconds * number / len(pairs) - time.monotonic()))


def repeated_connections(site: Site, vms: int, count: int) -> dict[str, float]:
    """Measure connections that repeat with the default `max-idle`, changes while their megaflows are idle, and first
    handshakes.
    """
    caller = Caller(site)
    possible = [(vm, peer) for vm in range(vms) for peer in range(vm % TENANTS, vms, TENANTS) if vm != peer]
    pairs = Random(1).sample([pair for pair in possible if not all(map(is_remote, pair))], count)
    figures = {"delay of a first handshake, ms": 1e3 * _first_handshake_s(site, caller)}
    # Open vSwitch needs a long `max-idle` to have idle megaflows at all, whereas ours must not have one.
    if site.is_ours:
        site.host.vsctl("remove", "Open_vSwitch", ".", "other_config", "max-idle")
    figures |= _changes(site, vms, partial(caller.connect_all, pairs))
    site.host.vsctl("remove", "Open_vSwitch", ".", "other_config", "max-idle")
    caller.connect_all(pairs)
    print(f"waiting for {PAUSE_S} s, and then repeating the connections for {PERIOD_S} s", file=sys.stderr, flush=True)
    time.sleep(PAUSE_S)
    # One period gives both figures: with its defaults, neither switch tells a pause of `PERIOD_S` from one of
    # `PAUSE_S`.
    misses = site.misses()
    began = site.cpu_s()
    caller.connect_all(pairs, PERIOD_S)
    figures[f"connections every {PERIOD_S} s: CPU, s a minute"] = (site.cpu_s() - began) * 60 / PERIOD_S
    return figures | {"misses when they repeat after a minute": site.misses() - misses}


def _first_handshake_s(site: Site, caller: Caller) -> float:
    """The shortest delay of a routed handshake between two local VMs without megaflows, minus that with them."""
    first = []
    later = []
    for _ in range(HANDSHAKES):
        site.purge()
        first.append(caller.connect(0, 3 * TENANTS))
        later.append(caller.connect(0, 3 * TENANTS))
    return min(first) - min(later)


def _changes(site: Site, vms: int, fill: Callable[[], None]) -> dict[str, float]:
    """The CPU time for some changes of all tenants, each while all megaflows are idle."""
    tenants = range(TENANTS)
    changes = {
        "a VM joins each group": [command for tenant in tenants for command in vm_commands(vms + tenant, joins=True)],
        "a rule for another port": [
            f"acl-add group{each} to-lport 1003 outport==@group{each}&&tcp.dst==999 drop" for each in tenants
        ],
        "a rule for all traffic": [
            f"acl-add group{each} from-lport 1003 inport==@group{each}&&ip4 allow-related" for each in tenants
        ],
    }
    figures = {}
    for title, commands in changes.items():
        print(f"measuring {title}", file=sys.stderr, flush=True)
        fill()
        time.sleep(IDLE_AFTER_S)
        figures["idle megaflows"] = len(site.megaflows())
        began = site.cpu_s()
        site.nbctl(*commands)
        site.nbctl()
        site.await_idle()
        figures[f"{title}: CPU, ms"] = 1e3 * (site.cpu_s() - began)
    return figures
