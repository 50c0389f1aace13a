"""Tests of Port_Binding rows."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.ovsdb.operation import Insert, Named
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, router, router_port, switch, towards
from tests.northd.stores import Pair

MAC = "00:00:00:00:00:01"


def bindings(rows: Iterable[Table]) -> dict[str, sb.PortBinding]:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *rows])
    return {row.logical_port: row for row in pair.southbound(sb.PortBinding)}


def test_vm_port_binding_gets_addresses_port_security_and_neutron_name() -> None:
    row = bindings(
        switch(port("vm", f"{MAC} 10.0.0.2", port_security=(MAC,), external_ids={"neutron:port_name": "blue"}))
    )["vm"]
    assert (row.type, row.mac, row.port_security, row.up, row.tunnel_key) == (
        "",
        (f"{MAC} 10.0.0.2",),
        (MAC,),
        False,
        1,
    )
    assert row.external_ids == {"name": "blue", "neutron:port_name": "blue"}


def test_connected_router_and_switch_ports_become_patch_ports_that_name_each_other() -> None:
    rows = bindings([*switch(towards("side", "end")), *router(router_port("end", MAC, "10.0.0.1/24"))])
    assert (rows["side"].type, rows["side"].options) == ("patch", {"peer": "end"})
    assert (rows["end"].type, rows["end"].options, rows["end"].mac) == (
        "patch",
        {"peer": "side"},
        (f"{MAC} 10.0.0.1/24",),
    )


def test_router_port_addresses_are_normalized_in_the_port_binding() -> None:
    networks = ("2001:dba::", "10.0.0.1", "FD00:0:0::1/64", "10.5.0.1/255.255.255.0")
    end = router_port("end", "00:00:00:00:00:AB", *networks, gateway_chassis=("gc",))
    gateway = nb.GatewayChassis("gc", name="end-hv1", chassis_name="hv1", priority=1)
    rows = bindings([*switch(towards("side", "end")), *router(end), gateway])
    wanted = "00:00:00:00:00:ab 10.0.0.1/32 10.5.0.1/24 2001:dba::/128 fd00::1/64"
    assert rows["end"].mac == rows["cr-end"].mac == (wanted,)


def test_gateway_router_ports_are_bound_to_its_chassis() -> None:
    wire = port("wire", "unknown", type="localnet", options={"network_name": "net"})
    rows = bindings(
        [
            *switch(towards("side", "end"), wire),
            *router(router_port("end", MAC, "10.0.0.1/24"), options={"chassis": "gw"}),
        ]
    )
    assert rows["side"].type == rows["end"].type == "l3gateway"
    assert rows["side"].options == {"l3gateway-chassis": "gw", "peer": "end"}
    assert rows["side"].nat_addresses == (f"{MAC} 10.0.0.1",), "the address is announced on the physical network"


def test_router_port_without_a_peer_has_no_peer_option() -> None:
    assert bindings(router(router_port("end", MAC)))["end"].options == {}


def test_requested_chassis_matches_name_or_hostname() -> None:
    pair = Pair()
    for name in ("hv1", "hv2"):
        encap = Insert(sb.Encap, {"type": "geneve", "ip": name, "chassis_name": name}, uuid_name="encap")
        pair.commit_sb(
            encap, Insert(sb.Chassis, {"name": name, "hostname": f"{name}.example", "encaps": (Named("encap"),)})
        )
    pair.load([nb.NBGlobal("global"), *switch(port("vm", options={"requested-chassis": "hv1.example,hv2"}))])
    (row,) = pair.southbound(sb.PortBinding)
    names = {chassis.uuid: chassis.name for chassis in pair.southbound(sb.Chassis)}
    assert row.requested_chassis is not None
    assert names[row.requested_chassis] == "hv1"
    assert [names[uuid] for uuid in row.requested_additional_chassis] == ["hv2"]


def test_chassisredirect_binding_copies_parent_and_tag() -> None:
    side = port("side", "router", type="router", options={"router-port": "end"}, parent_name="vm", tag_request=5)
    end = router_port("end", MAC, "10.0.0.1/24", gateway_chassis=("gc",))
    rows = bindings(
        [*switch(side), *router(end), nb.GatewayChassis("gc", name="end-hv1", chassis_name="hv1", priority=1)]
    )
    assert {(rows[name].parent_port, rows[name].tag) for name in ("side", "cr-side")} == {("vm", 5)}
