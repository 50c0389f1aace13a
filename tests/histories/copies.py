"""Histories of three gateways that copy connections, under moves, faults, full tables and reused zone numbers.

Twelve routers prefer the gateways in different orders. Connections open and close all the time.
The invariants:

- A connection survives, if the gateways had time between two faults. Unless a gateway dies, its age does not matter.
- A new connection succeeds, also if copies would fill a table.
- In the end, the next gateway has exactly the active one's entries, and no gateway has one of a closed connection.
"""

import json
import sys
from random import Random

from pyovn.controller.copying.receiver import FILL, LEASE_S
from tests.controller.copying.traffic import COPY, VIP, Traffic
from tests.controller.gateway.site import FAILOVER, Site
from tests.histories.seeds import Broken, Histories

GATEWAYS = ("gw1", "gw2", "gw3")
STEPS = 10
SETTLING_S = 15
TENANTS = range(3, 13)
"""The numbers of the routers beside r1 and r2. Each has one VM behind SNAT."""
ROUTERS = {"r2": "cr-r2-pub"} | {f"r{number}": f"cr-r{number}-outside" for number in (1, *TENANTS)}
WAYS = (
    ("far", "172.16.0.1"),
    ("db1", "172.16.0.1"),
    ("outside", VIP),
    ("vm2", "172.17.0.1"),
    *((f"vm{number}", "172.16.0.1") for number in TENANTS),
)


def draw(random):
    kinds = ["drain", "uplink", "power", "cut", "controller", "switch", "split", "lossy drain", "full", "zones"]
    return [[random.choice(kinds), *random.sample(GATEWAYS, 2)] for _ in range(STEPS)]


def shrink_table(net, gateway):
    """Leave room for the gateway's own connections and the next new ones, but for hardly any copies."""
    copies = json.loads(net.must(gateway, "ovn-appctl -t ovn-controller gateway-status"))["copying"]["copies"]
    own = len(net.must(gateway, "ovs-appctl dpctl/dump-conntrack").splitlines()) - copies
    net.must(gateway, f"ovs-appctl dpctl/ct-set-maxconns {int((own + len(WAYS)) / FILL) + 1}")


def renumber_zones(site, numbers):
    """Give some tenants' routers each other's zone numbers. A zone is named after its router."""
    site.nbctl("--wait=hv " + " -- ".join(f"set Logical_Router r{number} name=old{number}" for number in numbers))
    for number in numbers:
        site.nbctl(f"--wait=hv set Logical_Router old{number} name=r{number}")


def suffer(site, step, clients):
    """Begin a fault, yield, and end it."""
    net = site.net
    kind, gateway, other = step
    pair = frozenset(net.nodes[name].address for name in (gateway, other))
    match kind:
        case "drain" | "lossy drain":
            net.cable(gateway, "loss=3%" if kind == "lossy drain" else "loss=0")
            if kind == "drain":
                clients.open()
            net.sh(gateway, "pyovn drain")
            yield
            if kind == "drain":
                clients.open()
            net.sh(gateway, "pyovn undrain")
            net.cable(gateway, "loss=0")
        case "full":
            shrink_table(net, gateway)
            yield
            net.must(gateway, "ovs-appctl dpctl/ct-set-maxconns 100000")
        case "zones":
            numbers = clients.random.sample(TENANTS, 3)
            renumber_zones(site, numbers)
            clients.close([pair for pair, sender in clients.senders if sender in [f"vm{each}" for each in numbers]])
            yield
        case "uplink":
            clients.open()
            site.link("down", gateway)
            yield
            site.link("up", gateway)
            net.wait(30)
        case "power":
            net.stop(gateway)
            yield
            net.start(gateway)
        case "cut":
            net.cable(gateway, "down")
            yield
            net.cable(gateway, "up")
        case "controller" | "switch":
            daemon = {"controller": "ovn-controller", "switch": "ovs-vswitchd"}[kind]
            net.stop(gateway, daemon)
            net.wait(1 if kind == "controller" else 5)
            net.start(gateway, daemon)
            yield
        case "split":
            # Both gateways may be active for a while. No connection opens or closes meanwhile.
            net.underlay.cut.add(pair)
            net.wait(SETTLING_S)
            net.underlay.cut.discard(pair)
            yield


def add_tenants(site, random):
    net = site.net
    for number in TENANTS:
        switch = net.switch(f"net{number}", "10.0.9.0/24")
        net.vm(f"vm{number}", switch, host="c1")
        net.router(f"r{number}", switch, outside=f"172.16.0.{100 + number}/24", gateway="gw1")
        site.prefer(f"r{number}-outside", *random.sample(GATEWAYS, 3))
    site.settle()


class Clients:
    """The open connections."""

    def __init__(self, traffic, random):
        self.traffic = traffic
        self.random = random
        self.senders = []
        """Each connection, with the name of its client."""

    @property
    def pairs(self):
        return [pair for pair, _ in self.senders]

    def open(self):
        """Open a connection on each way; returns the number of failures."""
        opened = [(self.traffic.connect(sender, address), sender) for sender, address in WAYS]
        self.senders += [(pair, sender) for pair, sender in opened if pair]
        return sum(pair is None for pair, _ in opened)

    def close(self, pairs):
        for pair in pairs:
            pair.client.abort()
        self.senders = [(pair, sender) for pair, sender in self.senders if pair not in pairs]

    def turn_over(self, place, *, must_connect=False):
        self.traffic.run(SETTLING_S)
        pairs = self.pairs
        if (lost := len(pairs) - len(self.traffic.survivors(pairs, 5))) > 0:
            raise Broken("connections are lost", lost, place)
        self.close(self.random.sample(pairs, len(pairs) // 3))
        if (failed := self.open()) and must_connect:
            raise Broken("new connections fail", failed, place)
        self.traffic.run(SETTLING_S)


def play(seed, steps):
    random = Random(seed)
    site = Site(COPY, FAILOVER, hosts=("c1", *GATEWAYS), db1="c1")
    site.add_second_router(*random.sample(GATEWAYS, 3))
    site.nbctl("lr-nat-del r1 dnat_and_snat -- lr-nat-del r2 -- lr-nat-add r2 snat 172.17.0.10 10.0.3.0/24")
    add_tenants(site, random)
    traffic = Traffic(site)
    clients = Clients(traffic, random)
    clients.turn_over("the start")
    for number, step in enumerate(steps):
        for _ in suffer(site, step, clients):
            clients.turn_over(f"step {number}, during the fault", must_connect=step[0] == "full")
        clients.turn_over(f"step {number}, after the fault")

    _check_tables(site, traffic)
    clients.close(clients.pairs)
    traffic.run(LEASE_S + SETTLING_S)
    for gateway in GATEWAYS:
        for router in ROUTERS:
            if stale := traffic.established(gateway, router):
                raise Broken("stale entries remain", gateway, sorted(stale))


def _check_tables(site, traffic):
    for router, port in ROUTERS.items():
        active = site.holder(port)
        originals = traffic.established(active, router)
        standbys = [traffic.established(gateway, router) for gateway in GATEWAYS if gateway != active]
        if not originals or originals not in standbys:
            raise Broken("no standby has the same entries", router)


HISTORIES = Histories("tests.histories.copies", draw, play)

if __name__ == "__main__":
    sys.exit(HISTORIES.main())
