"""Concurrent CNI ADD commands.

A second ADD runs to completion just before each transaction by which the first ADD requests, awaits or claims its
addresses.
"""

from itertools import count

import pytest

from tests.cli.containers.hosts import Faulty, addresses, cni, reaches, remains

pytestmark = pytest.mark.long

MAC = "0a:00:00:00:00:03"
FIRST_DYNAMIC = {"MAC": f"MAC={MAC}", "IPv4": "IP=10.5.0.2", "IPv6": "IP=fd05::800:ff:fe00:3"}
"""CNI_ARGS that request each of the addresses which ovn-northd would assign dynamically to the first container."""
PAIRS = [
    *((wish, wish, 1) for wish in (*FIRST_DYNAMIC.values(), "IP=10.5.0.150,fd05::150")),
    *(("", wish, 1) for wish in FIRST_DYNAMIC.values()),
    *((wish, "", 1) for wish in FIRST_DYNAMIC.values()),
    ("", "", 2),
]
"""The CNI_ARGS of both containers, and the minimum number of ADDs that must succeed."""


def is_about_addresses(name, arguments):
    """Whether a call asks for addresses, waits for them or claims them."""
    return (
        name == "call"
        and arguments[1][0] == "OVN_Northbound"
        and any(each["op"] in ("insert", "wait") for each in arguments[1][1:])
    )


@pytest.mark.parametrize(("first", "second", "at_least"), PAIRS)
def test_concurrent_adds_never_give_two_containers_the_same_address(host, first, second, at_least):
    host.sh("ovn-nbctl set Logical_Switch net0 other_config:exclude_ips=10.5.0.100..10.5.0.200")
    host.sh("ovn-nbctl --wait=sb set NB_Global . options:mac_prefix='\"0a:00:00\"'")
    for step in count():
        answers = {}
        faulty = Faulty(
            host,
            step,
            lambda answers=answers: answers.update(b=cni(host, "ADD", "b", {"CNI_ARGS": second})),
            is_about_addresses,
        )
        answers["a"] = cni(faulty, "ADD", "a", {"CNI_ARGS": first})
        if not faulty.has_struck:
            break
        added = [answer for answer in answers.values() if "code" not in answer]
        held = [address for answer in added for address in (answer["interfaces"][1]["mac"], *addresses(answer))]
        assert len(held) == len(set(held)) and len(added) >= at_least and len(remains(host)) == 3 * len(added), (
            step,
            answers,
        )
        for name, wish in (("a", first), ("b", second)):
            assert answers[name].get("code") in ((None, 100) if wish else (None,)), (step, answers)
            cni(host, "DEL", name)
    assert step >= 3


def test_the_ipv6_address_that_a_container_has_requested_is_not_assigned_to_another(host):
    ipv6 = addresses(cni(host, "ADD"))[1]
    cni(host, "DEL")
    cni(host, "ADD", "a", {"CNI_ARGS": f"IP=10.5.0.9,{ipv6}"})
    ipv4, other = addresses(cni(host, "ADD", "b"))
    assert ipv4 == "10.5.0.2" and other != ipv6
    assert reaches(host, "a", other) and reaches(host, "b", ipv6)
