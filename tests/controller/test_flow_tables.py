"""Tests the prefix settings of the integration bridge's flow tables."""

from __future__ import annotations

from pyovn.controller.facts import HOST_DATABASE, Fact, HostDatabase
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import vswitch
from tests.controller.host import Host


def tables(host):
    """The Flow_Table row that tables 0 to 254 share."""
    (bridge,) = host.ovs.find(vswitch.Bridge, "name", "br-int")
    assert sorted(bridge.flow_tables) == list(range(255))
    (ref,) = set(bridge.flow_tables.values())
    return host.ovs.rows(vswitch.FlowTable)[ref]


def test_ipv4_and_ipv6_prefixes_are_set_and_restored_in_the_flow_tables():
    host = Host()
    host.run()
    settings = tables(host)
    assert settings.prefixes == ("ip_dst", "ip_src", "ipv6_dst", "ipv6_src")
    host.configure(Update(vswitch.FlowTable, by_uuid(settings.uuid), {"prefixes": ()}))
    host.run()
    assert (tables(host).uuid, tables(host).prefixes) == (settings.uuid, settings.prefixes)


def test_flow_table_gets_only_three_prefixes_if_the_ovs_schema_allows_no_more():
    host = Host()
    host.run()
    known = host.agent.db.get(HostDatabase, HOST_DATABASE)
    host.agent.db.feed([Fact(HostDatabase, HOST_DATABASE, known, HostDatabase(3))])
    host.run()
    assert tables(host).prefixes == ("ip_dst", "ip_src", "ipv6_src")
