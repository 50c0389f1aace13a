"""Tests of dynamic addresses: the lowest free one is assigned, a port keeps its address, and none is assigned twice."""

from __future__ import annotations

from collections.abc import Iterable

import pytest
from hypothesis import given as examples
from hypothesis import settings
from hypothesis import strategies as st

from pyovn.northd.addresses import parse_addresses
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Update, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from tests.northd.compiled import port, router, router_port, switch, towards
from tests.northd.stores import Pair, restart_differences

MAC = "00:00:00:00:00:01"
GLOBAL = nb.NBGlobal("global", options={"mac_prefix": "0a:00:00"})


def given_out(rows: Iterable[Table]) -> dict[str, str | None]:
    pair = Pair()
    pair.load([GLOBAL, *rows])
    return {row.name: row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)}


def check(config: dict[str, str], ports: dict[str, str], expected: dict[str, str | None]) -> None:
    """Assert the `dynamic_addresses` of ports with the `addresses` in `ports`, on a switch whose `other_config` is
    `config`.
    """
    rows = switch(*(port(name, text) for name, text in ports.items()), other_config=config)
    assert given_out(rows) == expected


def test_first_address_is_reserved_for_the_router() -> None:
    check({"subnet": "10.0.0.0/24"}, {"a": f"{MAC} dynamic"}, {"a": f"{MAC} 10.0.0.2"})


def test_excluded_and_static_addresses_are_not_assigned() -> None:
    config = {"subnet": "10.0.0.0/24", "exclude_ips": "10.0.0.1..10.0.0.9 10.0.0.11"}
    check(config, {"a": f"{MAC} dynamic", "b": "00:00:00:00:00:02 10.0.0.10"}, {"a": f"{MAC} 10.0.0.12", "b": None})


def test_dynamic_mac_is_derived_from_the_ipv4_address() -> None:
    check({"subnet": "10.0.0.0/24"}, {"a": "dynamic"}, {"a": "0a:00:00:00:00:03 10.0.0.2"})
    check({"mac_only": "true"}, {"a": "dynamic"}, {"a": "0a:00:00:00:00:01"})


@pytest.mark.parametrize("prefix", ["0a:00:00:00:00:00", "0A:00:00", "a:0:0"])
def test_only_the_first_three_octets_of_mac_prefix_are_used(prefix: str) -> None:
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global", options={"mac_prefix": prefix}),
            *switch(port("a", "dynamic"), other_config={"mac_only": "true"}),
        ]
    )
    assert [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)] == ["0a:00:00:00:00:01"]


@pytest.mark.parametrize("prefix", ["00:00:00", "00:00:00:00:00:00", "0a:00", ""])
def test_zero_or_invalid_mac_prefix_is_replaced_by_a_generated_one(prefix: str) -> None:
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global", options={"mac_prefix": prefix}),
            *switch(port("a", "dynamic"), other_config={"mac_only": "true"}),
        ]
    )
    (generated,) = (row.options["mac_prefix"] for row in pair.northbound(nb.NBGlobal))
    assert generated != prefix
    assert [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)] == [f"{generated}:00:00:01"]


def test_ipv6_address_is_derived_from_the_mac() -> None:
    check({"ipv6_prefix": "fd05::"}, {"a": f"{MAC} dynamic"}, {"a": f"{MAC} fd05::200:ff:fe00:1"})


def test_requested_ip_address_is_reserved_before_other_dynamic_addresses_are_assigned() -> None:
    ports = {"a": f"{MAC} dynamic", "b": "dynamic 10.0.0.2"}
    check({"subnet": "10.0.0.0/24"}, ports, {"a": f"{MAC} 10.0.0.3", "b": "0a:00:00:00:00:03 10.0.0.2"})


def test_requested_address_without_a_subnet_gets_only_a_mac() -> None:
    check({"mac_only": "true"}, {"a": "dynamic 10.0.0.9"}, {"a": "0a:00:00:00:00:0a"})


def test_unavailable_requested_address_is_replaced_by_a_free_one() -> None:
    config = {"subnet": "10.0.0.0/24", "exclude_ips": "10.0.0.9"}
    check(config, {"a": f"{MAC} dynamic 10.0.1.9"}, {"a": f"{MAC} 10.0.0.2"})
    check(config, {"a": "dynamic 10.0.0.9"}, {"a": "0a:00:00:00:00:0a 10.0.0.2"})


def test_mac_only_option_is_ignored_if_the_switch_has_a_subnet() -> None:
    check({"mac_only": "true", "subnet": "10.0.0.0/24"}, {"a": f"{MAC} dynamic"}, {"a": f"{MAC} 10.0.0.2"})


@pytest.mark.parametrize(
    "config",
    [
        {}, {"subnet": "nonsense"}, {"subnet": "10.0.0.0"}, {"subnet": "10.0.0.0/32"}, {"subnet": "10.0.0.0/-69"},
        {"subnet": "fd05::/64"}, {"ipv6_prefix": "fd05g::"}, {"ipv6_prefix": "fd05::/900"},
        {"ipv6_prefix": "fd05::/32"}, {"ipv6_prefix": "fd05::/128"},
    ],
    ids=str,
)  # fmt: skip
def test_switch_without_a_subnet_assigns_nothing(config: dict[str, str]) -> None:
    check(config, {"a": "dynamic"}, {"a": None})


@pytest.mark.parametrize(
    ("subnet", "excluded", "given"),
    [
        ("10.0.0.0/29", "", "2 3 4 5 6"),
        ("10.0.0.0/29", "10.0.0.3", "2 4 5 6"),
        ("10.0.0.0/29", "10.0.0.3 10.0.0.5", "2 4 6"),
        ("10.0.0.0/29", "10.0.0.3..10.0.0.5", "2 6"),
        ("10.0.0.0/29", "10.0.0.9 10.0.1.3..10.0.1.5", "2 3 4 5 6"),
        ("10.0.0.0/29", "10.0.0.5..10.0.0.11", "2 3 4"),
        ("10.0.0.8/29", "10.0.0.5..10.0.0.11", "12 13 14"),
        ("10.0.0.8/29", "10.0.0.5..10.0.0.18", ""),
        ("10.0.0.0/29", "10.0.0.5..10.0.0.2", "2 3 4 5 6"),
        ("10.0.0.0/29", "10.0.0.2 junk 10.0.0.3", "3 4 5 6"),
        ("10.0.0.0/29", "10.0.0.2..junk 10.0.0.3", "2 3 4 5 6"),
        ("10.0.0.0/29", "10.0.0.3,10.0.0.5, 10.0.0.6", "2 4"),
        ("10.0.0.0/29", "10.0.0.3 .. 10.0.0.5", "2 6"),
        ("10.0.0.0/29", "10.0.0.2..10.0.0.5 10.0.0.3..10.0.0.4", "6"),
        ("10.0.0.0/31", "", ""),
    ],
)
def test_only_host_addresses_of_the_subnet_that_are_not_excluded_are_assigned(
    subnet: str, excluded: str, given: str
) -> None:
    ports = {str(number): f"00:00:00:00:00:0{number} dynamic" for number in range(6)}
    config = {"subnet": subnet, "exclude_ips": excluded}
    rest = [f" 10.0.0.{number}" for number in given.split()] + [""] * 6
    check(config, ports, {name: f"00:00:00:00:00:0{name}{address}" for name, address in zip(ports, rest)})


def test_ipv6_prefix_is_truncated_to_64_bits() -> None:
    for text in ("fd05::", "fd05::/64", "fd05::2323", "fd05::2323/64"):
        check({"ipv6_prefix": text}, {"a": f"{MAC} dynamic"}, {"a": f"{MAC} fd05::200:ff:fe00:1"})


def test_port_in_a_full_subnet_gets_only_its_mac_until_an_ip_address_is_free() -> None:
    pair = Pair()
    pair.load(
        [GLOBAL, *switch(port("a", "dynamic"), port("b", f"{MAC} dynamic"), other_config={"subnet": "10.0.0.0/30"})]
    )
    given = {row.name: row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)}
    assert given == {"a": "0a:00:00:00:00:03 10.0.0.2", "b": MAC}
    assert [problem.row.name for problem in pair.northd.problems] == ["b"]
    pair.commit_nb(Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "delete", ("a",))]))
    assert [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)] == [f"{MAC} 10.0.0.2"]
    assert not pair.northd.problems


def test_static_mac_is_replaced_when_the_addresses_become_fully_dynamic() -> None:
    pair = Pair()
    pair.load([GLOBAL, *switch(port("a", f"{MAC} dynamic"), other_config={"subnet": "10.0.0.0/24"})])
    pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("a"), {"addresses": ("dynamic",)}))
    assert [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)] == ["0a:00:00:00:00:03 10.0.0.2"]


def test_dynamic_addresses_survive_a_northd_restart() -> None:
    pair = Pair()
    pair.load([GLOBAL, *switch(port("a", "dynamic"), port("b", "dynamic"), other_config={"subnet": "10.0.0.0/24"})])
    pair.commit_nb(Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "delete", ("a",))]))
    before = [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)]
    pair.hand_over(pair.another_northd())
    assert [row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)] == before


def ipv4_of(pair: Pair) -> dict[str, str]:
    return {
        row.name: "".join((row.dynamic_addresses or "").split()[1:2]) for row in pair.northbound(nb.LogicalSwitchPort)
    }


def with_ports(subnet: str, *names: str) -> Pair:
    """A switch whose ports have requested dynamic addresses one at a time, in the given order."""
    pair = Pair()
    pair.load([GLOBAL, *switch(*map(port, names), other_config={"subnet": subnet})])
    for name in names:
        ask(pair, **{name: "dynamic"})
    return pair


def ask(pair: Pair, **wishes: str) -> None:
    pair.commit_nb(
        *(Update(nb.LogicalSwitchPort, by_uuid(name), {"addresses": (wish,)}) for name, wish in wishes.items())
    )


def test_ports_waiting_for_an_address_do_not_take_one_from_another_port() -> None:
    pair = with_ports("10.0.0.0/29", *"gfedcba")
    before = ipv4_of(pair)
    assert [name for name, address in sorted(before.items()) if not address] == ["a", "b"]
    assert not restart_differences(pair)
    pair.commit_nb(Update(nb.LogicalSwitch, by_uuid("sw"), {"other_config": {"subnet": "10.0.0.0/28"}}))
    assert ipv4_of(pair) == before | {"a": "10.0.0.7", "b": "10.0.0.8"}


def test_requested_address_is_not_taken_from_its_current_holder() -> None:
    pair = with_ports("10.0.0.0/24", "z", "a")
    ask(pair, a="dynamic 10.0.0.2")
    assert ipv4_of(pair) == {"z": "10.0.0.2", "a": "10.0.0.3"}
    assert [problem.sentence for problem in pair.northd.problems] == [
        "addresses: another port has 10.0.0.2; 10.0.0.3 is used instead"
    ]
    assert not restart_differences(pair)
    ask(pair, z="unknown")
    assert ipv4_of(pair) == {"z": "", "a": "10.0.0.2"}
    assert not pair.northd.problems


def test_two_ports_can_swap_their_addresses() -> None:
    pair = with_ports("10.0.0.0/24", "a", "b")
    ask(pair, a="dynamic 10.0.0.3", b="dynamic 10.0.0.2")
    assert ipv4_of(pair) == {"a": "10.0.0.3", "b": "10.0.0.2"}


def test_a_static_address_displaces_a_dynamic_one() -> None:
    pair = with_ports("10.0.0.0/24", "a", "b", "c")
    ask(pair, c="0a:00:00:00:00:04 10.0.0.2")
    given = {row.name: row.dynamic_addresses for row in pair.northbound(nb.LogicalSwitchPort)}
    assert given == {"a": "0a:00:00:00:00:03 10.0.0.4", "b": "0a:00:00:00:00:05 10.0.0.3", "c": None}


def test_a_routers_address_displaces_a_dynamic_one() -> None:
    pair = Pair()
    pair.load([GLOBAL, *switch(port("a", "dynamic"), towards("side", "end"), other_config={"subnet": "10.0.0.0/24"})])
    pair.load(router(router_port("end", MAC, "10.0.0.2/24")))
    assert ipv4_of(pair)["a"] == "10.0.0.3"


@pytest.mark.parametrize(
    ("chosen", "kept"), [("10.0.0.77", "10.0.0.77"), ("10.0.0.3", "10.0.0.2"), ("10.9.9.9", "10.0.0.2")]
)
def test_dynamic_address_written_by_a_client_is_kept_if_valid(chosen: str, kept: str) -> None:
    pair = with_ports("10.0.0.0/24", "a", "b")
    pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("a"), {"dynamic_addresses": f"0a:00:00:00:00:03 {chosen}"}))
    assert ipv4_of(pair) == {"a": kept, "b": "10.0.0.3"}


wishes = st.sampled_from(["dynamic", f"{MAC} dynamic", "gone", "", "dynamic 10.0.0.3"])
steps = st.lists(st.tuples(st.sampled_from("abcdef"), wishes), max_size=15)


@pytest.mark.long
@settings(max_examples=40, deadline=None)
@examples(steps)
def test_no_address_is_assigned_twice(history: list[tuple[str, str]]) -> None:
    pair = Pair()
    pair.load([GLOBAL, *switch(other_config={"subnet": "10.0.0.0/29"})])
    for name, wish in history:
        there = {row.name: row.uuid for row in pair.northbound(nb.LogicalSwitchPort)}
        addresses = (wish,) if wish else ()
        if wish == "gone":
            pair.commit_nb(
                Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "delete", tuple(there.values()))]),
                Delete(nb.DNS, []),
            )
        elif name in there:
            pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid(there[name]), {"addresses": addresses}))
        else:
            uuid = f"00000000-0000-4000-8000-00000000000{name}"
            new = Insert(nb.LogicalSwitchPort, {"name": name, "addresses": addresses}, uuid=uuid)
            pair.commit_nb(new, Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "insert", (uuid,))]))
    given_now = [parse_addresses(row.dynamic_addresses or "") for row in pair.northbound(nb.LogicalSwitchPort)]
    addresses_now = [network.address for found in given_now if found for network in found.ipv4]
    assert len(addresses_now) == len(set(addresses_now))
