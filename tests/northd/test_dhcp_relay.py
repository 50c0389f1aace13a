"""Tests of DHCP relay from a switch's clients through its router to a server."""

from __future__ import annotations

import pytest

from pyovn.northd.pipeline import Stage
from pyovn.northd.problems.contents import PROBLEMS
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas.nb import DHCPRelay
from tests.northd.compiled import check, check_among, engine, flows, port, router, router_port, switch, towards

MAC = "00:00:00:00:ff:01"
CLIENT = "00:00:00:00:00:01"
BROADCAST = "ip4.src == {0.0.0.0, 10.0.0.0/24} && ip4.dst == 255.255.255.255 && udp.src == 68 && udp.dst == 67"
"""The match for a broadcast from a client that has no lease or is rebinding."""


def rows(servers: str | None = "172.16.0.1", relaying: str | None = "side") -> list[Table]:
    """A client on a switch whose router relays."""
    relay = DHCPRelay("relay", name="relay", servers=servers)
    config = {"dhcp_relay_port": relaying} if relaying else {}
    around = switch(towards("side", "lrp"), port("vm", f"{CLIENT} 10.0.0.2"), other_config=config)
    return [*router(router_port("lrp", MAC, "10.0.0.1/24", dhcp_relay="relay")), *around, relay]


def test_client_requests_are_sent_to_the_relaying_router() -> None:
    asks = f'inport == "vm" && eth.src == {CLIENT} && {BROADCAST}'
    onwards = f'eth.dst = {MAC}; outport = "side"; next; /* DHCP_RELAY_REQ */'
    check_among(rows(), Stage.LS_IN_L2_LKUP, f"100 {asks} -> {onwards}")


def test_router_relays_checked_requests_and_replies() -> None:
    asks = f'inport == "lrp" && {BROADCAST} && reg9[7]'
    check(
        rows(),
        Stage.LR_IN_DHCP_RELAY_REQ,
        f"100 {asks} -> ip4.src = 10.0.0.1; ip4.dst = 172.16.0.1; udp.src = 67; next; /* DHCP_RELAY_REQ */",
        f"1 {asks} == 0 -> drop; /* DHCP_RELAY_REQ */",
    )
    replied = "ip4.src == 172.16.0.1 && reg2 == 10.0.0.1 && udp.src == 67 && udp.dst == 67 && reg9[8]"
    check(
        rows(),
        Stage.LR_IN_DHCP_RELAY_RESP,
        f'100 {replied} -> ip4.src = 10.0.0.1; udp.dst = 68; outport = "lrp"; output; /* DHCP_RELAY_RESP */',
        f"1 {replied} == 0 -> drop; /* DHCP_RELAY_RESP */",
    )


@pytest.mark.parametrize("idle", [rows(servers=None), rows(servers="nonsense"), rows(relaying=None)])
def test_dhcp_relay_without_a_valid_server_or_the_switch_option_has_no_flows(idle: list[Table]) -> None:
    check(idle, Stage.LR_IN_DHCP_RELAY_REQ)


def with_two_subnets(**options: str) -> list[Table]:
    return [
        replace(row, networks=("10.0.0.1/24", "9.0.0.1/24"), options=options) if row.uuid == "lrp" else row
        for row in rows()
    ]


def relay_flows(found: list[Table]) -> set[str]:
    return {f"{flow.match} -> {flow.actions}" for flow in flows(found) if "DHCP_RELAY" in flow.actions}


def test_primary_address_chooses_the_subnet_for_which_a_port_relays() -> None:
    usual = relay_flows(rows())
    assert len(usual) == 8 and relay_flows(with_two_subnets()) == usual
    assert relay_flows(with_two_subnets(dhcpv4_primary_ip="9.0.0.1")) == {
        flow.replace("10.0.0.", "9.0.0.") for flow in usual
    }


@pytest.mark.parametrize("primary", ["9.0.0.2", "nonsense"])
def test_port_that_lacks_its_primary_address_relays_nothing_and_is_reported(primary: str) -> None:
    found = with_two_subnets(dhcpv4_primary_ip=primary)
    (problem,) = engine(found).items(PROBLEMS)
    assert not relay_flows(found) and "is not an IPv4 address of the port" in problem.sentence
