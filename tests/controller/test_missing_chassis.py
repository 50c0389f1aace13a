"""A moment without the Chassis row does nothing irreversible."""

import pytest

from pyovn.controller.facts import Fact
from pyovn.controller.host.ct_zones import GRACE_S
from pyovn.controller.routing import SPEAKERS
from pyovn.openflow.message import CtFlush, CtFlushZone
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Named, Update
from pyovn.schemas import sb
from tests.controller import rows
from tests.controller.host import Host


def flushes(host):
    return [message for message in host.switch.heard if isinstance(message, CtFlush | CtFlushZone)]


def lose_chassis(host, *, restarts):
    host.switch.heard.clear()
    host.network(Delete(sb.Chassis, EVERY))
    if restarts:
        host.start()
    host.run(1)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("name", ["hv1", "host.example"])
def test_a_port_with_a_requested_chassis_keeps_its_connections(name, restarts):
    host = Host()
    port = {"logical_port": "vm", "datapath": Named("d"), "tunnel_key": 1, "options": {"requested-chassis": name}}
    host.network(Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"), Insert(sb.PortBinding, port))
    host.run()
    host.plug("tap", "vm", 1)
    host.run()
    zones = dict(host.agent.zones.of)
    lose_chassis(host, restarts=restarts)
    host.run(2 * GRACE_S)
    assert "vm" in zones and (host.agent.zones.of, flushes(host)) == (zones, [])


@pytest.fixture
def gateway():
    host = Host()
    host.run()
    port = {"logical_port": "cr", "type": "chassisredirect", "datapath": Named("d"), "tunnel_key": 1, "ha_chassis_group": Named("g")}
    balancer = {"vips": {"10.0.0.1:80": "10.0.0.2:80"}, "options": {"ct_flush": "true"}, "datapaths": (Named("d"),)}
    host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"),
        Insert(sb.HAChassis, {"chassis": next(iter(host.sb.rows(sb.Chassis)))}, uuid_name="m"),
        Insert(sb.HAChassisGroup, {"name": "g", "ha_chassis": (Named("m"),)}, uuid_name="g"),
        Insert(sb.PortBinding, port),
        Insert(sb.LoadBalancer, balancer),
    )
    host.run()
    return host


@pytest.mark.parametrize("restarts", [False, True])
def test_a_gateway_keeps_its_connections_until_it_is_in_its_group_again(gateway, restarts):
    zones = dict(gateway.agent.zones.of)
    lose_chassis(gateway, restarts=restarts)
    gateway.network(Update(sb.HAChassis, EVERY, {"chassis": next(iter(gateway.sb.rows(sb.Chassis)))}))
    gateway.run(2 * GRACE_S)
    assert zones and (gateway.agent.zones.of, flushes(gateway)) == (zones, [])


def test_a_former_gateway_releases_its_connections_in_the_end(gateway):
    lose_chassis(gateway, restarts=False)
    gateway.run(GRACE_S)
    assert not gateway.agent.zones.of and {type(message) for message in flushes(gateway)} == {CtFlush, CtFlushZone}


@pytest.mark.parametrize(("chassis", "speaks"), [("hv1", True), ("hv2", False)])
def test_without_its_chassis_a_host_exchanges_routes_for_its_own_unbound_gateways_only(chassis, speaks):
    db = rows.host()
    for number, (name, peer) in enumerate((("r-s", "s-r"), ("s-r", "r-s"))):
        options = {"peer": peer, "l3gateway-chassis": chassis, "dynamic-routing": "true"}
        rows.feed(db, sb.PortBinding, name, logical_port=name, type="l3gateway", datapath=rows.uuid(number), options=options)
    rows.feed(db, sb.PortBinding, "local", type="l2gateway", datapath=rows.uuid(0), options={"l2gateway-chassis": "hv1"})
    assert bool(SPEAKERS(db, rows.uuid(0))) is speaks
    db.feed([Fact(sb.Chassis, rows.OURS, db.get(sb.Chassis, rows.OURS), None)])
    assert bool(SPEAKERS(db, rows.uuid(0))) is speaks
