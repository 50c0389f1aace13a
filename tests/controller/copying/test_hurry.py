"""Connections that begin in the moment of a move, in the lab."""

import pytest

from pyovn.controller.copying import originals
from pyovn.controller.copying.handover import HANDOVER_S, Departures
from pyovn.controller.gateway.handovers import STABLE_S
from pyovn.controller.gateway.uplinks import SETTLING_S
from pyovn.lab.guest.tcp import State
from tests.controller.copying.traffic import Traffic
from tests.controller.gateway.site import DRAIN, Site

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    "move", ["drain", pytest.param("undrain", marks=pytest.mark.essential), "lost carrier", "carrier's return"]
)
def test_connections_to_a_load_balancer_survive_if_they_begin_during_a_move(monkeypatch, move):
    monkeypatch.setattr(originals, "HURRIED_POLL_S", originals.POLL_S)
    site = Site(db1="c1")
    traffic = Traffic(site)
    for host in site.gateways:
        site.net.cable(host, "delay=4ms")
    if move == "undrain":
        site.net.must("gw1", "pyovn drain")
    elif move == "carrier's return":
        site.link("down", "gw1")
        traffic.run(1)
        site.link("up", "gw1")
        traffic.run(SETTLING_S + STABLE_S - 0.5)
    former = site.holder()
    controller = site.net.nodes[former].ovn_controller
    # With many routers, the former gateway is busy for a while before it hands its connections over.
    begin = Departures.begin
    monkeypatch.setattr(Departures, "begin", lambda *arguments: (begin(*arguments), controller.freeze()))

    clients = traffic.chatter(0.3)
    if move == "lost carrier":
        site.link("down", "gw1")
    elif "drain" in move:
        site.set(f"ovn-gateway-drain={str(move == 'drain').lower()}", "gw1")
    clients += traffic.chatter(0.7)
    controller.freeze(frozen=False)
    traffic.run(10)
    assert site.holder() not in (former, None)
    assert [client.ends for client in clients if client.state is not State.ESTABLISHED or client.unsent] == []


def refuses_at_once(site, sender, address):
    return "refused" in site.net.sh(sender, f"nc -v -z -w 1 {address} 81").err


def test_resets_pass_again_after_the_handover():
    site = Site(db1="c1")
    for command in ("pyovn drain", "pyovn undrain"):
        site.net.must("gw1", command)
        assert refuses_at_once(site, "far", "172.16.0.1")
        assert refuses_at_once(site, "outside", "172.16.0.20")


@pytest.mark.parametrize("ending", ["time", "power failure"])
def test_only_the_moved_router_loses_resets_while_a_handover_does_not_end(monkeypatch, ending):
    site = Site(db1="c1")
    site.add_second_router("gw2", "gw1")
    monkeypatch.setattr(Departures, "finish", lambda self, zone_id: None)
    site.set(DRAIN, "gw1")
    site.net.wait(1)
    assert site.holder() == "gw2"
    assert not refuses_at_once(site, "far", "172.16.0.1")
    assert refuses_at_once(site, "vm2", "172.17.0.1")

    if ending == "power failure":
        site.net.stop("gw1")
    site.net.wait(HANDOVER_S if ending == "time" else 1)
    assert refuses_at_once(site, "far", "172.16.0.1")
