"""The work of deciding to yield does not grow with the number of routers, and a move is spread over many turns."""

from collections import Counter

import pytest

from pyovn.controller.gateway.uplinks import BLIP_S
from tests.controller.gateway.site import DRAIN, FAILOVER, PROBE, Site

pytestmark = pytest.mark.long


def add_routers(site, numbers):
    commands = []
    for number in numbers:
        high, low = divmod(number, 256)
        port = f"t{number}-out"
        preferred, standby = ("gw1", "gw2") if number % 2 else ("gw2", "gw1")
        commands += [
            f"lr-add t{number}",
            f"lrp-add t{number} {port} 0a:00:00:01:{high:02x}:{low:02x} 172.16.{1 + high}.{low}/16",
            f"lsp-add-router-port outside outside-t{number} {port}",
            f"lrp-set-gateway-chassis {port} {preferred} 20",
            f"lrp-set-gateway-chassis {port} {standby} 10",
        ]
    site.nbctl("--wait=hv " + " -- ".join(commands))
    site.net.wait(20)


def queries_run(site, action):
    """How many queries of the package `gateway` gw1 runs during an action."""
    names = []
    db = site.net.nodes["gw1"].agent.db
    db.on_run = lambda function, _: names.append(function.__module__)
    action()
    db.on_run = None
    return sum(name.startswith(("pyovn.controller.gateway", "pyovn.controller.binding.duties")) for name in names)


def costs(routers):
    site = Site(FAILOVER, PROBE)
    add_routers(site, range(routers))

    def blip():
        site.link("down", "gw1")
        site.net.wait(BLIP_S / 2)
        site.link("up", "gw1")
        site.net.wait(5)

    found = {"blip": queries_run(site, blip)}
    site.link("down", "gw1")
    site.net.wait(20)
    assert site.holder("cr-t1-out") == "gw2"
    found["a minute of yielding"] = queries_run(site, lambda: site.net.wait(60))
    found["a new router"] = queries_run(site, lambda: add_routers(site, [routers + 1]))
    return found


@pytest.mark.essential
def test_work_is_the_same_with_four_times_the_routers():
    small = costs(4)
    assert small["blip"] > 0
    assert small["a minute of yielding"] == 0
    assert costs(16) == small


def test_no_turn_follows_a_drain_for_all_ports(monkeypatch):
    routers = 16
    site = Site(FAILOVER)
    add_routers(site, range(routers))
    monkeypatch.setattr("pyovn.controller.controller.CHANGES_A_TURN", 4)
    agent = site.net.nodes["gw1"].agent
    turns = []
    tick = agent.tick

    def counted_tick(now):
        turns.append(Counter())
        tick(now)

    monkeypatch.setattr(agent, "tick", counted_tick)
    agent.db.on_run = lambda function, _: turns[-1].update([function.__name__])
    site.set(DRAIN, "gw1")
    site.net.wait(2)
    elections = [turn["is_here"] for turn in turns]
    assert sum(elections) >= routers
    assert max(elections) <= routers // 2
