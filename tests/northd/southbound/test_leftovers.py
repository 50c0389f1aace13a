"""Tests that rows learned by chassis are deleted together with their port or datapath."""

from __future__ import annotations

from pyovn.ovsdb.operation import Insert
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, router, router_port, switch
from tests.northd.stores import Pair

MAC = "00:00:00:00:00:01"


def test_fdb_entry_is_kept_only_if_its_port_and_datapath_exist() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *switch(port("any", "unknown"))])
    (datapath,) = pair.southbound(sb.DatapathBinding)
    (binding,) = pair.southbound(sb.PortBinding)
    pair.commit_sb(
        Insert(sb.FDB, {"mac": MAC, "dp_key": datapath.tunnel_key, "port_key": binding.tunnel_key}),
        Insert(sb.FDB, {"mac": "00:00:00:00:00:02", "dp_key": datapath.tunnel_key, "port_key": 99}),
        Insert(sb.FDB, {"mac": MAC, "dp_key": 99, "port_key": binding.tunnel_key}),
    )
    assert [(row.mac, row.dp_key) for row in pair.southbound(sb.FDB)] == [(MAC, datapath.tunnel_key)]


def test_mac_bindings_and_dynamic_routes_are_deleted_with_their_router() -> None:
    pair = Pair()
    out = router_port("out", MAC, "10.0.0.1/24")
    options = {"dynamic-routing": "true", "dynamic-routing-redistribute": "connected"}
    pair.load([nb.NBGlobal("global"), *router(out, options=options)])
    (datapath,) = pair.southbound(sb.DatapathBinding)
    (binding,) = pair.southbound(sb.PortBinding)
    at_port = {"datapath": datapath.uuid, "logical_port": binding.uuid}
    pair.commit_sb(
        Insert(sb.MACBinding, {"logical_port": "out", "ip": "10.0.0.2", "mac": MAC, "datapath": datapath.uuid}),
        Insert(sb.LearnedRoute, {**at_port, "ip_prefix": "10.9.0.0/24", "nexthop": "10.0.0.9"}),
    )
    assert [len(pair.southbound(table)) for table in (sb.MACBinding, sb.LearnedRoute, sb.AdvertisedRoute)] == [1, 1, 1]
    replacement = nb.LogicalRouterPort("out2", name="out", mac=MAC, networks=("10.0.0.1/24",))
    # Replace the router by another one that has a port with the same name.
    pair.load([nb.LogicalRouter("lr2", name="lr", ports=("out2",)), replacement])
    assert [row.nb_uuid for row in pair.southbound(sb.DatapathBinding)] == ["lr2"]
    assert [len(pair.southbound(table)) for table in (sb.MACBinding, sb.LearnedRoute, sb.AdvertisedRoute)] == [0, 0, 0]


def test_learned_mac_is_not_inherited_when_tunnel_keys_are_reused() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *switch(port("old", "unknown"))])
    pair.commit_sb(Insert(sb.FDB, {"mac": MAC, "dp_key": 1, "port_key": 1}))
    assert pair.southbound(sb.FDB)
    pair.load([nb.LogicalSwitch("next", ports=("new",)), port("new", "unknown")])
    assert [row.tunnel_key for table in (sb.DatapathBinding, sb.PortBinding) for row in pair.southbound(table)] == [
        1,
        1,
    ]
    assert not pair.southbound(sb.FDB)


def test_duplicate_datapath_binding_is_deleted_with_the_rows_that_refer_to_it() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *router(router_port("out", MAC, "10.0.0.1/24"))])
    before = pair.southbound(sb.DatapathBinding)
    neighbor = Insert(sb.MACBinding, {"logical_port": "out", "ip": "10.0.0.2", "mac": MAC, "datapath": "twin"})
    pair.commit_sb(Insert(sb.DatapathBinding, {"nb_uuid": "lr", "tunnel_key": 9}, uuid="twin"), neighbor)
    assert pair.southbound(sb.DatapathBinding) == before
