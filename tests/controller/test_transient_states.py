"""Tests that a temporarily missing Chassis row or datapath has no irreversible effect, such as a conntrack flush."""

import pytest

from pyovn.controller.binding.ports import is_here
from pyovn.controller.facts import Fact
from pyovn.controller.host.grace import GRACE_S
from pyovn.controller.registration import chassis_status
from pyovn.controller.routing import SPEAKERS
from pyovn.core.management import CHASSIS_FAILED, CHASSIS_READY
from pyovn.openflow.message import CtFlush, CtFlushZone
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller import rows
from tests.controller.host import Host
from tests.controller.remote_host import Far, binding_of, commit, stall, unanswered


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


COMPILED = Update(sb.SBGlobal, EVERY, {"options": {"northd_internal_version": "any"}})


@pytest.fixture
def gateway():
    host = Host()
    host.run()
    port = {
        "logical_port": "cr",
        "type": "chassisredirect",
        "datapath": Named("d"),
        "tunnel_key": 1,
        "ha_chassis_group": Named("g"),
    }
    balancer = {"vips": {"10.0.0.1:80": "10.0.0.2:80"}, "options": {"ct_flush": "true"}, "datapaths": (Named("d"),)}
    host.network(
        COMPILED,
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"),
        Insert(sb.HAChassis, {"chassis": next(iter(host.sb.rows(sb.Chassis)))}, uuid_name="m"),
        Insert(sb.HAChassisGroup, {"name": "g", "ha_chassis": (Named("m"),)}, uuid_name="g"),
        Insert(sb.PortBinding, port),
        Insert(sb.LoadBalancer, balancer),
    )
    host.run()
    return host


@pytest.mark.parametrize("restarts", [False, True])
def test_gateway_keeps_its_conntrack_zones_until_its_recreated_chassis_rejoins_the_ha_group(gateway, restarts):
    zones = dict(gateway.agent.zones.of)
    lose_chassis(gateway, restarts=restarts)
    gateway.network(Update(sb.HAChassis, EVERY, {"chassis": next(iter(gateway.sb.rows(sb.Chassis)))}))
    gateway.run(2 * GRACE_S)
    assert zones and (gateway.agent.zones.of, flushes(gateway)) == (zones, [])


@pytest.mark.parametrize(
    "evidence",
    [
        Update(sb.HAChassis, EVERY, {"external_ids": {"chassis-name": "hv1"}}),
        Update(sb.SBGlobal, EVERY, {"options": {}}),
    ],
    ids=["member", "empty"],
)
@pytest.mark.parametrize("restarts", [False, True])
def test_gateway_keeps_its_connections_while_ovn_northd_is_down(gateway, evidence, restarts):
    gateway.network(evidence)
    lose_chassis(gateway, restarts=False)
    if restarts:
        gateway.start()
    gateway.run(5 * GRACE_S)
    assert gateway.agent.zones.of and not flushes(gateway)
    gateway.network(Update(sb.HAChassis, EVERY, {"external_ids": {}}), COMPILED)
    gateway.run(GRACE_S)
    assert not gateway.agent.zones.of


def test_former_gateway_eventually_flushes_its_connections(gateway):
    lose_chassis(gateway, restarts=False)
    gateway.run(GRACE_S)
    assert not gateway.agent.zones.of and {type(message) for message in flushes(gateway)} == {CtFlush, CtFlushZone}


def switch(key):
    """The operations that create a switch with a load balancer that has `ct_flush`."""
    balancer = {"vips": {"10.0.0.1:80": "10.0.0.2:80"}, "options": {"ct_flush": "true"}, "datapaths": (Named("d"),)}
    return Insert(sb.DatapathBinding, {"tunnel_key": key, "external_ids": {"name": "s"}}, uuid_name="d"), Insert(
        sb.LoadBalancer, balancer
    )


PORT = Insert(sb.PortBinding, {"logical_port": "vm", "datapath": Named("d"), "tunnel_key": 1})


@pytest.fixture
def far():
    far = Far()
    far.run()
    commit(far, COMPILED, *switch(3), PORT)
    far.near.plug("tap", "vm", 1)
    far.run()
    far.switch.heard.clear()
    return far


def removal(far):
    port = binding_of(far, "vm")
    return (
        Delete(sb.LoadBalancer, EVERY),
        Delete(sb.PortBinding, by_uuid(port.uuid)),
        Delete(sb.DatapathBinding, by_uuid(port.datapath)),
    )


def test_connections_survive_the_replacement_of_their_datapath(far):
    """A restore of the northbound database gives all datapaths new uuids."""
    zones = dict(far.agent.zones.of)
    commit(far, *removal(far), *switch(4), PORT)
    far.run()
    assert binding_of(far, "vm").up and (far.agent.zones.of, flushes(far)) == (zones, [])


@pytest.mark.parametrize("returns", [False, True])
def test_connections_are_kept_if_rows_missing_after_a_reconnection_return_in_time(far, returns):
    """This imitates a southbound database that has been restored from a backup, and that ovn-northd has yet
    to correct.
    """
    far.wire.cut()
    commit(far, *removal(far))
    far.run(50)
    assert "vm" in far.agent.zones.of and not flushes(far)
    if returns:
        commit(far, *switch(4), PORT)
    far.run()
    far.wire.run(GRACE_S)
    far.run()
    assert {type(message) for message in flushes(far)} == (set() if returns else {CtFlush, CtFlushZone})


def test_connections_are_flushed_at_once_if_rows_are_deleted_well_after_a_reconnection(far):
    far.wire.cut()
    far.run(50)
    commit(far, *removal(far))
    far.run(5)
    assert {type(message) for message in flushes(far)} == {CtFlush, CtFlushZone}


def test_unused_conntrack_zone_is_released_after_the_grace_period_even_while_datapaths_load(far):
    with unanswered():
        far.near.plug("tap2", "vm-a", 2)
        stall(far, *removal(far))
        assert "vm" in far.agent.zones.of
        far.wire.run(GRACE_S)
        far.run(3)
        assert not far.agent.zones.of


def test_zone_in_its_grace_period_does_not_delay_other_flushes(far):
    far.near.plug("tap2", "vm-a", 2)
    far.run()
    far.wire.cut()
    commit(far, Delete(sb.PortBinding, by_uuid(binding_of(far, "vm-a").uuid)))
    far.run(50)
    far.switch.heard.clear()
    commit(far, Delete(sb.LoadBalancer, EVERY))
    far.run(5)
    assert "vm-a" in far.agent.zones.of and [type(message) for message in flushes(far)] == [CtFlush]


@pytest.mark.parametrize(("chassis", "speaks"), [("hv1", True), ("hv2", False)])
def test_host_exchanges_routes_only_for_its_own_gateways_even_without_a_chassis_row(chassis, speaks):
    db = rows.host()
    for number, (name, peer) in enumerate((("r-s", "s-r"), ("s-r", "r-s"))):
        options = {"peer": peer, "l3gateway-chassis": chassis, "dynamic-routing": "true"}
        rows.feed(
            db, sb.PortBinding, name, logical_port=name, type="l3gateway", datapath=rows.uuid(number), options=options
        )
    rows.feed(
        db, sb.PortBinding, "local", type="l2gateway", datapath=rows.uuid(0), options={"l2gateway-chassis": "hv1"}
    )
    assert bool(SPEAKERS(db, rows.uuid(0))) is speaks
    db.feed([Fact(sb.Chassis, rows.OURS, db.get(sb.Chassis, rows.OURS), None)])
    assert bool(SPEAKERS(db, rows.uuid(0))) is speaks


@pytest.mark.parametrize("deleted", [(sb.Chassis, sb.IGMPGroup), (sb.IGMPGroup,)], ids=["with the chassis", "alone"])
def test_deleted_igmp_group_rows_are_written_again(deleted):
    host = Host()
    host.network(*switch(1), PORT, Insert(sb.IPMulticast, {"datapath": Named("d"), "enabled": True}))
    host.run()
    host.plug("tap", "vm", 1)
    host.run(1)
    (before,) = host.sb.rows(sb.IGMPGroup).values()
    host.network(*(Delete(table, EVERY) for table in deleted))
    host.run(1)
    assert [(row.address, row.chassis) for row in host.sb.rows(sb.IGMPGroup).values()] == [
        (before.address, *host.sb.rows(sb.Chassis))
    ]


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    "keys", [("system-id",), ("ovn-encap-ip",), ("ovn-encap-type",), ("system-id", "ovn-encap-ip", "ovn-encap-type")]
)
def test_gateway_keeps_its_tunnels_and_connections_while_its_name_or_tunnel_endpoint_is_missing(
    gateway, keys, restarts
):
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv2"}, uuid_name="e")
    gateway.network(Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}), encap)
    gateway.run()
    ports = set(gateway.ovs.rows(vswitch.Port))
    zones = dict(gateway.agent.zones.of)
    (settings,) = (row.external_ids for row in gateway.ovs.rows(vswitch.OpenvSwitch).values())
    gateway.switch.heard.clear()
    for ids, status in (
        ({key: settings[key] for key in settings.keys() - keys}, CHASSIS_FAILED),
        (settings, CHASSIS_READY),
    ):
        gateway.configure(Update(vswitch.OpenvSwitch, EVERY, {"external_ids": ids}))
        is_waiting = restarts and status == CHASSIS_FAILED
        if is_waiting:
            gateway.start()
        gateway.run(2 * GRACE_S)
        assert (set(gateway.ovs.rows(vswitch.Port)), flushes(gateway)) == (ports, [])
        assert is_waiting or gateway.agent.zones.of == zones
        assert is_waiting or all(is_here(gateway.agent.db, ref) for ref in gateway.sb.rows(sb.PortBinding))
        assert chassis_status(gateway.agent, is_connected=True).startswith(status)
