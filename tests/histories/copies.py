"""Histories of three gateways that copy connections, under moves, lost messages, restarts and partitions.

Twelve routers prefer the gateways in different orders. Connections open and close all the time.
The invariants:

- A connection survives, if it was old enough to be copied and the gateways had time between two faults.
- In the end, the next gateway has exactly the active one's entries, and no gateway has one of a closed connection.
"""

import sys
from random import Random

from pyovn.controller.copying.receiver import LEASE_S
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
    kinds = ["drain", "uplink", "power", "cut", "controller", "switch", "split", "lossy drain"]
    return [[random.choice(kinds), *random.sample(GATEWAYS, 2)] for _ in range(STEPS)]


def suffer(site, step):
    """Begin a fault, yield, and end it."""
    net = site.net
    kind, gateway, other = step
    pair = frozenset(net.nodes[name].address for name in (gateway, other))
    match kind:
        case "drain" | "lossy drain":
            net.cable(gateway, "loss=3%" if kind == "lossy drain" else "loss=0")
            net.sh(gateway, "pyovn drain")
            yield
            net.sh(gateway, "pyovn undrain")
            net.cable(gateway, "loss=0")
        case "uplink":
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


def play(seed, steps):
    random = Random(seed)
    site = Site(COPY, FAILOVER, hosts=("c1", *GATEWAYS), db1="c1")
    site.add_second_router(*random.sample(GATEWAYS, 3))
    site.nbctl("lr-nat-del r1 dnat_and_snat -- lr-nat-del r2 -- lr-nat-add r2 snat 172.17.0.10 10.0.3.0/24")
    add_tenants(site, random)
    traffic = Traffic(site)
    pairs = []

    def turn_over(place):
        traffic.run(SETTLING_S)
        if (lost := len(pairs) - len(traffic.survivors(pairs, 5))) > 0:
            raise Broken("connections are lost", lost, place)
        for pair in random.sample(pairs, len(pairs) // 3):
            pair.client.abort()
            pairs.remove(pair)
        pairs.extend(filter(None, (traffic.connect(*way) for way in WAYS)))
        traffic.run(SETTLING_S)

    turn_over("the start")
    for number, step in enumerate(steps):
        for _ in suffer(site, step):
            turn_over(f"step {number}, during the fault")
        turn_over(f"step {number}, after the fault")

    _check_tables(site, traffic)
    for pair in pairs:
        pair.client.abort()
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
