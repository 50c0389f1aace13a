"""Builds routers with gateways and NAT rules, for the gateway and NAT tests."""

from __future__ import annotations

from pyovn.ovsdb.row import Table
from pyovn.schemas.nb import NAT, GatewayChassis
from tests.northd.compiled import port, router, router_port, switch, towards

MAC = "00:00:00:00:ff:01"
HERE = 'is_chassis_resident("cr-out")'


def at_a_gateway_router(*rules: NAT, options: dict[str, str] | None = None) -> list[Table]:
    """A gateway router with these NAT rules. Its port `out` has the address 172.16.0.1."""
    placed = {"chassis": "hv1", **(options or {})}
    nat = tuple(sorted(rule.uuid for rule in rules))
    return [*router(router_port("out", MAC, "172.16.0.1/24"), options=placed, nat=nat), *rules]


def at_a_gateway_port(*rules: NAT, **columns: object) -> list[Table]:
    """A router with these NAT rules.

    Its gateway port `out`, 172.16.0.1, connects to a physical network through `sw-out`.
    """
    out = router_port("out", MAC, "172.16.0.1/24", **{"gateway_chassis": ("gc",), **columns})
    nat = tuple(sorted(rule.uuid for rule in rules))
    wire = port("wire", "unknown", type="localnet", options={"network_name": "outside"})
    around = switch(towards("sw-out", "out"), wire)
    return [
        *router(out, nat=nat),
        *around,
        GatewayChassis("gc", name="out-hv1", chassis_name="hv1", priority=1),
        *rules,
    ]


def snat(**columns: object) -> NAT:
    """An SNAT rule from 10.0.0.0/24 to 172.16.0.2."""
    return NAT("snat", **{"type": "snat", "logical_ip": "10.0.0.0/24", "external_ip": "172.16.0.2", **columns})


def floating(**columns: object) -> NAT:
    """A `dnat_and_snat` rule between 10.0.0.3 and the external address 172.16.0.3."""
    return NAT(
        "floating", **{"type": "dnat_and_snat", "logical_ip": "10.0.0.3", "external_ip": "172.16.0.3", **columns}
    )


def distributed(**columns: object) -> NAT:
    """The rule of `floating`, made distributed by the logical port `vm` and an external MAC address."""
    return floating(**{"logical_port": "vm", "external_mac": "00:00:00:00:00:99", **columns})
