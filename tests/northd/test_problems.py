"""Tests that mistakes in northbound rows are reported with the row's name, and that no row raises an exception."""

from __future__ import annotations

from collections.abc import Iterable

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from pyovn.northd.problems.contents import PROBLEMS, SHOWN
from pyovn.ovsdb.row import Table
from pyovn.schemas.nb import (
    ACL,
    DHCPOptions,
    ForwardingGroup,
    LoadBalancer,
    LoadBalancerHealthCheck,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalSwitch,
    MirrorRule,
    QoS,
)
from tests.northd.compiled import engine, port, router, router_port, switch, towards
from tests.northd.remedies import can_be_typed, remedy_of
from tests.northd.router.gateways import at_a_gateway_port, at_a_gateway_router, distributed, snat
from tests.northd.stores import Pair

MAC = "00:00:00:00:00:01"


LEASE = {"server_id": "10.0.0.1", "server_mac": "00:00:00:00:00:01", "lease_time": "3600"}


@pytest.mark.parametrize(
    ("rows", "row", "fact"),
    [
        (switch(port("vm", "nonsense")), "vm", 'addresses "nonsense" is not'),
        (switch(port("vm", f"{MAC} 10.0.0.300")), "vm", "is ignored"),
        (switch(port("vm", port_security=("bad",))), "vm", 'port_security "bad" is not'),
        (
            switch(port("vm", port_security=(f"{MAC} 10.0.0.2 10.0.0.300",))),
            "vm",
            "the entry allows only",
        ),
        (
            switch(port("vm", f"{MAC} 10.0.0.2", port_security=(f"{MAC} 10.0.0.3,10.0.0.4",))),
            "vm",
            f"does not allow {MAC} 10.0.0.2",
        ),
        (
            switch(port("vm", f"{MAC} 10.0.0.2", port_security=(f"{MAC} 10.0.0.3/24",))),
            "vm",
            f"does not allow {MAC} 10.0.0.2",
        ),
        (
            switch(port("vm", f"{MAC} 10.0.0.2 fd00::2", port_security=(f"{MAC} 10.0.0.2",))),
            "vm",
            f"does not allow {MAC} fd00::2",
        ),
        ([*switch(port("vm")), LogicalSwitch("other", name="other", ports=("vm",))], "vm", "is in the switches"),
        (switch(towards("side", "missing")), "side", "there is no router port missing"),
        (switch(port("vm", parent_name="missing", tag=7)), "vm", 'parent_name "missing" names no port'),
        (
            [LoadBalancer("lb", name="lb", vips={"10.0.0.1": "10.0.0.2"}, ip_port_mappings={"10.0.0.2": "x:10.0.0.9"})],
            "lb",
            'no port "x"',
        ),
        (
            [LoadBalancerHealthCheck("hc"), LoadBalancer("lb", name="lb", protocol="sctp", health_check=("hc",))],
            "lb",
            "cannot probe SCTP",
        ),
        (switch(port("odd", type="junk")), "odd", 'type "junk" is not known'),
        (
            switch(port("vm", options={"mcast_flood": "yes"})),
            "vm",
            'options:mcast_flood "yes" is neither true nor false',
        ),
        (switch(port("vm", options={"requested_chassis": "a"})), "vm", "no effect; did you mean requested-chassis?"),
        ([LogicalSwitch("s", name="s", other_config={"mcast_snop": "true"})], "s", "did you mean mcast_snoop?"),
        (switch(port("vip", type="virtual", options={"virtual-ip": "10.0.0.9"})), "vip", "a virtual port needs"),
        (switch(port("a", type="switch", peer="b"), port("b", peer="a")), "a", 'peer "b" is not a port of type switch'),
        (switch(port("vm", options={"arp_proxy": "junk"})), "vm", 'arp_proxy "junk" is not'),
        (
            [LoadBalancer("lb", name="lb", vips={"10.0.0.1": "10.0.0.2"}, ip_port_mappings={"10.0.0.2": "vm:"})],
            "lb",
            "Invalid svc mon src",
        ),
        ([ForwardingGroup("fg", name="fg", child_port=("vm",))], "fg", 'child_port "vm" does not exist'),
        (switch(port("wire", type="localnet")), "wire", "needs options:network_name"),
        (switch(other_config={"subnet": "fd00::/64"}), "sw", "not a valid network"),
        (switch(other_config={"ipv6_prefix": "fd00::/48"}), "sw", "not a valid network"),
        (router(router_port("end", "zz")), "end", "is not a MAC"),
        (router(router_port("end", MAC, "10.0.0.0/99")), "end", "is not IP/LENGTH"),
        (at_a_gateway_router(snat(external_ip="nonsense")), "snat nonsense 10.0.0.0/24", "are not two addresses"),
        ([*router(nat=("snat",)), snat()], "snat 172.16.0.2 10.0.0.0/24", "has no effect, because no port"),
        (
            at_a_gateway_port(distributed(external_mac="zz")),
            "dnat_and_snat 172.16.0.3 10.0.0.3",
            'external_mac "zz" is not a MAC address',
        ),
        (
            at_a_gateway_port(distributed(logical_port=None)),
            "dnat_and_snat 172.16.0.3 10.0.0.3",
            "only together with logical_port",
        ),
        ([LoadBalancer("lb", name="lb", vips={"nonsense": "10.0.0.1"})], "lb", 'vips "nonsense" = "10.0.0.1" is not'),
        ([QoS("q", match="1", action={"dscp": 64})], "q", "is more than 63"),
        ([ACL("a", name="web", match="ip4.src ==")], "web", 'match "ip4.src ==" does not parse'),
        ([ACL("a", name="web", match="ip4.src == $nobody")], "web", "names $nobody, which does not exist"),
        ([ACL("a", name="web", match="inport == @nobody")], "web", "names @nobody, which does not exist"),
        ([MirrorRule("m", match="nope == 1")], "m", "does not parse"),
        ([ACL("a", name="web", match='outport == "vmx" && ip4')], "web", 'names the port "vmx", which does not exist'),
        (
            [ACL("a", name="web", direction="from-lport", match='outport == "vm"'), *switch(port("vm"))],
            "web",
            "only for to-lport",
        ),
        (
            switch(port("vm", f"{MAC} 10.0.0.2", port_security=(f"{MAC} 10.0.0.3",))),
            "vm",
            f"does not allow {MAC} 10.0.0.2",
        ),
        (
            switch(port("vm", f"{MAC} 10.0.0.2", port_security=("00:00:00:00:00:02",))),
            "vm",
            f"does not allow {MAC} 10.0.0.2",
        ),
        (
            [
                DHCPOptions("v4", cidr="10.0.0.0/24", options=LEASE),
                *switch(port("vm", f"{MAC} 10.9.0.2", dhcpv4_options="v4")),
            ],
            "vm",
            "dhcpv4_options are for 10.0.0.0/24, in which the port has no address",
        ),
        (
            [DHCPOptions("v4", cidr="10.0.0.0/24", options=LEASE | {"dns_sever": "10.0.0.1"})],
            "10.0.0.0/24",
            "did you mean dns_server?",
        ),
        (
            [DHCPOptions("v4", cidr="10.0.0.0/24", options=LEASE | {"mtu": "big"})],
            "10.0.0.0/24",
            'options:mtu "big" cannot be sent',
        ),
        (
            switch(port("a", f"{MAC} 10.0.0.1"), port("b", "00:00:00:00:00:02 10.0.0.1")),
            "b",
            "a and b both have the address 10.0.0.1",
        ),
        (
            [*router(router_port("end", MAC)), LogicalRouter("r2", name="r2", ports=("end",))],
            "end",
            "duplicate logical router port end",
        ),
        ([*router(router_port("end", MAC)), *switch(port("end"))], "end", "duplicate logical router port end"),
        ([LoadBalancer("lb", name="lb", options={"affinity_timeout": "86400"})], "lb", "counts as 65535"),
        (switch(other_config={"mcast_idle_timeout": "5"}), "sw", "counts as 15"),
        ([ACL("a", name="web", match="1", log=True, meter="m")], "web", 'meter "m" does not exist'),
        (
            [DHCPOptions("v4", cidr="10.0.0.0/24"), *switch(port("vm", dhcpv4_options="v4"))],
            "10.0.0.0/24",
            "lacks server_id, server_mac",
        ),
    ],
)
def test_invalid_northbound_row_is_reported_with_its_name_the_error_and_a_fix(
    rows: Iterable[Table], row: str, fact: str
) -> None:
    (problem,) = engine(rows).items(PROBLEMS)
    assert problem.row.name == row and fact in problem.sentence
    assert can_be_typed(remedy_of(problem))


@pytest.mark.parametrize(
    ("count", "forced", "reported"), [(17, "router_ip", True), (16, "router_ip", False), (17, "10.10.0.1", False)]
)
def test_port_with_more_networks_than_forced_snat_distinguishes_is_reported(count, forced, reported):
    out = router_port("out", MAC, *(f"10.{10 + number}.0.1/24" for number in range(count)))
    problems = engine(router(out, options={"chassis": "hv1", "lb_force_snat_ip": forced})).items(PROBLEMS)
    assert ["10.26.0.0/24" in problem.sentence and can_be_typed(remedy_of(problem)) for problem in problems] == [
        True
    ] * reported


def test_fix_for_port_security_keeps_the_addresses_that_are_allowed_already():
    (problem,) = engine(switch(port("vm", f"{MAC} 10.0.0.2 fd00::2", port_security=(f"{MAC} 10.0.0.2",)))).items(
        PROBLEMS
    )
    assert remedy_of(problem) == f"ovn-nbctl lsp-set-port-security vm '{MAC} 10.0.0.2' '{MAC} fd00::2'"


def test_policy_that_names_a_missing_port_is_listed_as_a_problem_but_not_logged():
    db = engine([LogicalRouterPolicy("p", match='inport == "later"', action="drop")])
    assert not db.items(PROBLEMS)
    assert [problem.sentence for problem in db.items(SHOWN)] == [
        'match "inport == "later"" names the port "later", which does not exist'
    ]


def test_valid_northbound_rows_are_not_reported_as_problems() -> None:
    # A floating IP without `external_mac` is valid: the gateway chassis translates it.
    assert not engine(at_a_gateway_port(distributed(external_mac=None))).items(PROBLEMS)
    # A switch port of type `router` may exist before its router port is created.
    assert not engine(switch(port("side", type="router"))).items(PROBLEMS)
    rows = [
        DHCPOptions(
            "v4",
            cidr="10.0.0.0/24",
            options=LEASE | {"domain_name": '"example.org"', "dns_server": "{10.0.0.1, 10.0.0.2}"},
        ),
        *switch(
            port("safe", f"{MAC} 10.0.0.3 fd00::3", port_security=(f"{MAC} 10.0.0.0/24 fd00::3",), dhcpv4_options="v4")
        ),
        *switch(
            port("vm", f"{MAC} 10.0.0.2", "unknown"),
            port("any", "dynamic"),
            port("mine", f"{MAC} dynamic"),
            towards("side", "end"),
        ),
        *router(router_port("end", MAC, "10.0.0.1/24")),
    ]
    assert not engine(rows).items(PROBLEMS)


WORDS = [
    "",
    "junk",
    "10.0.0.1",
    "10.0.0.1/24",
    "fd00::1/64",
    MAC,
    f"{MAC} 10.0.0.2",
    f"{MAC} dynamic",
    "dynamic",
    "unknown",
    "router",
    "²",
]
KEYS = [
    "arp_proxy", "virtual-ip", "virtual-parents", "subnet", "exclude_ips", "ipv6_prefix", "mac_only", "router-port",
    "requested-tnl-key", "nat-addresses", "mcast_idle_timeout",
]  # fmt: skip
junk = st.sampled_from(WORDS)
option = st.sampled_from([*KEYS, "chassis"])
options = st.dictionaries(option, junk | st.just("end"), max_size=4)
kind = st.sampled_from(["", "router", "localnet", "external", "virtual", "localport", "junk"])


@pytest.mark.long
@settings(max_examples=60, deadline=None)
@example([("", {"dynamic"}, {})], {"ipv6_prefix": "fd00::/64"}, {}, "", set())
@given(st.lists(st.tuples(kind, st.sets(junk), options), max_size=4), options, options, junk, st.sets(junk))
def test_random_northbound_rows_raise_no_exception(
    ports: list[tuple[str, set[str], dict[str, str]]],
    config: dict[str, str],
    router_options: dict[str, str],
    mac: str,
    networks: set[str],
) -> None:
    made = [
        port(f"p{number}", *words, type=type_, options=given_) for number, (type_, words, given_) in enumerate(ports)
    ]
    pair = Pair()
    pair.load(
        [*switch(*made, other_config=config), *router(router_port("end", mac, *networks), options=router_options)]
    )
    assert isinstance(pair.northd.problems, list)


def test_switch_loop_is_reported_at_each_of_its_ports() -> None:
    names = (("a1", "b1"), ("b2", "c1"), ("c2", "a2"), ("c3", "d1"))
    ends = [port(name, type="switch", peer=other) for one, two in names for name, other in ((one, two), (two, one))]
    switches = [
        LogicalSwitch(letter, name=letter, ports=tuple(sorted(end.name for end in ends if end.name[0] == letter)))
        for letter in "abcd"
    ]
    problems = engine([*switches, *ends]).items(PROBLEMS)
    assert sorted(problem.row.name for problem in problems) == ["a1", "a2", "b1", "b2", "c1", "c2"]
    assert all("packets loop" in problem.sentence for problem in problems)
