"""Tests the connection limits of conntrack zones."""

from __future__ import annotations

from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host


def running(limit_of_switch):
    """A host with the port p1 of a switch that has these `external_ids`.

    Also returns the UUIDs of the switch and the port.
    """
    host = Host()
    host.run()
    ids = {"name": "ls", "logical-switch": "x", **limit_of_switch}
    done = host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 7, "external_ids": ids}, uuid_name="d"),
        Insert(sb.PortBinding, {"logical_port": "p1", "datapath": Named("d"), "tunnel_key": 1}),
    )
    host.plug("tap1", "p1", 5)
    host.run()
    return host, [result.uuid for result in done.results]


def limits(host):
    """The connection limits in the integration bridge's Datapath row, keyed by the zone's port or datapath, or by the
    zone number if it has none.
    """
    (switch,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    datapath = host.ovs.rows(vswitch.Datapath)[switch.datapaths["system"]]
    zones = {number: name for name, number in host.agent.zones.of.items()}
    return {
        zones.get(number, number): host.ovs.rows(vswitch.CTZone)[ref].limit for number, ref in datapath.ct_zones.items()
    }


def test_port_uses_its_own_ct_zone_limit_or_else_that_of_its_switch():
    host, (datapath, port) = running({"ct-zone-limit": "10"})
    assert limits(host) == {"ls_dnat": 10, "ls_snat": 10, "p1": 10}
    host.network(Update(sb.PortBinding, by_uuid(port), {"options": {"ct-zone-limit": "5"}}))
    host.run()
    assert limits(host) == {"ls_dnat": 10, "ls_snat": 10, "p1": 5}
    host.network(Update(sb.DatapathBinding, by_uuid(datapath), {"external_ids": {"name": "ls", "logical-switch": "x"}}))
    host.run()
    assert limits(host) == {"p1": 5}
    host.unplug("tap1")
    host.run()
    assert limits(host) == {}


def test_ct_zone_rows_of_an_administrator_are_kept():
    host, _ = running({})
    (switch,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    ours = host.agent.zones.of["p1"]
    host.configure(
        Insert(vswitch.CTTimeoutPolicy, {"timeouts": {"udp_first": 5}}, uuid_name="t"),
        Insert(vswitch.CTZone, {"timeout_policy": Named("t"), "limit": 9}, uuid_name="ours"),
        Insert(vswitch.CTZone, {"limit": 9}, uuid_name="theirs"),
        Mutate(
            vswitch.Datapath,
            by_uuid(switch.datapaths["system"]),
            [Mutation("ct_zones", "insert", {ours: Named("ours"), 77: Named("theirs")})],
        ),
    )
    host.run()
    assert limits(host) == {"p1": None, 77: 9}
