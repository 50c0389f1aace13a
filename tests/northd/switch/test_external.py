"""Tests of external ports: hosts on a physical network that one chassis serves."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check, port, router, router_port, switch, towards

MAC = "00:00:00:00:00:01"
ROUTER_MAC = "00:00:00:00:ff:01"
ROWS = [
    *switch(port("afar", MAC, type="external"), port("wire", "unknown", type="localnet"), towards("sw-lr", "lr-sw")),
    *router(router_port("lr-sw", ROUTER_MAC, "10.0.0.1/24")),
]


def test_external_port_reaches_the_router_only_on_its_chassis() -> None:
    sender = f'inport == "wire" && eth.src == {MAC}'
    elsewhere = '!is_chassis_resident("afar")'
    lla = "fe80::200:ff:fe00:ff01"
    check(
        ROWS,
        Stage.LS_IN_EXTERNAL_PORT,
        f"100 {sender} && {elsewhere} && arp.tpa == 10.0.0.1 && arp.op == 1 -> drop;",
        f"100 {sender} && {elsewhere} && nd_ns && ip6.dst == {{{lla}, ff02::1:ff00:ff01}} "
        f"&& nd.target == {lla} -> drop;",
        f"100 {sender} && eth.dst == {ROUTER_MAC} && {elsewhere} -> drop;",
    )


def test_external_port_gets_no_flows_without_a_localnet_port() -> None:
    check(switch(port("afar", MAC, type="external")), Stage.LS_IN_EXTERNAL_PORT)
