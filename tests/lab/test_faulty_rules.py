"""A mistake in a rule or in port security never opens the network, and the tools agree with the packets."""

from __future__ import annotations

import json
import os
import random
import shlex
from itertools import permutations
from typing import NamedTuple

import pytest

from pyovn.lab import Network, load

TOPOLOGY = """
hosts: 2
switch:
  web: {subnet: 10.0.1.0/24}
  db: {subnet: 10.0.2.0/24}
vm:
  a1: {switch: web, host: node1, address: 10.0.1.2, mac: "02:00:00:00:01:02"}
  a2: {switch: web, host: node2, address: 10.0.1.3, mac: "02:00:00:00:01:03"}
  b1: {switch: web, host: node2, address: 10.0.1.4, mac: "02:00:00:00:01:04"}
  db1: {switch: db, host: node1, address: 10.0.2.2, mac: "02:00:00:00:02:02"}
router:
  r1: {switches: [web, db]}
"""
ADDRESSES = {"a1": "10.0.1.2", "a2": "10.0.1.3", "b1": "10.0.1.4", "db1": "10.0.2.2"}
PAIRS = list(permutations(ADDRESSES, 2))
SEEDS = int(os.environ.get("PYOVN_SEEDS", "12"))
"""`PYOVN_SEEDS=500 pytest tests/lab/test_faulty_rules.py` tries more random policies."""


@pytest.fixture
def net() -> Network:
    network = load(TOPOLOGY)
    network.nbctl("pg-add", "a", "a1", "a2", "--", "pg-add", "b", "b1", "--", "pg-add", "d", "db1")
    return network


def transact(net: Network, *operations: dict[str, object]) -> None:
    """Write rows as a cloud's software does, without the checks of ovn-nbctl."""
    request = shlex.quote(json.dumps(["OVN_Northbound", *operations]))
    assert '"error"' not in net.must("node1", f"ovsdb-client transact unix:/var/run/ovn/ovnnb_db.sock {request}")
    net.catch_up()


def add_rule(net: Network, holder: str, match: str, action: str = "drop", **columns: object) -> None:
    """Add a policy to the router r1, or an ACL to a switch or port group."""
    row = {"priority": 900, "match": match, "action": action, **columns}
    if holder == "r1":
        table, holders, column = "Logical_Router_Policy", "Logical_Router", "policies"
    else:
        table, holders, column = "ACL", "Logical_Switch" if holder in ("web", "db") else "Port_Group", "acls"
        row.setdefault("direction", "to-lport")
    mutation = [column, "insert", ["named-uuid", "new"]]
    transact(
        net,
        {"op": "insert", "table": table, "uuid-name": "new", "row": row},
        {"op": "mutate", "table": holders, "where": [["name", "==", holder]], "mutations": [mutation]},
    )


def add_set(net: Network, name: str, *members: str) -> None:
    transact(net, {"op": "insert", "table": "Address_Set", "row": {"name": name, "addresses": ["set", members]}})


def arrives(net: Network, sender: str, target: str, port: int = 80) -> bool:
    with net.vms[target].capture(f"udp.dst == {port} && ip4.src == {ADDRESSES[sender]}") as frames:
        net.vms[sender].send(f"udp.dst == {port}", to=net.vms[target])
    return any(frames)


def lost(net: Network, port: int = 80) -> set[str]:
    return {f"{sender}>{target}" for sender, target in PAIRS if not arrives(net, sender, target, port)}


def problems(net: Network) -> str:
    result = net.sh("node1", "pyovn problems --fail-on-error")
    assert result.status == 1
    return result.out


def why(net: Network, sender: str, target: str) -> str:
    return net.sh("node1", f"pyovn why {sender} {target} udp/80").out


TO_A = "a2>a1 b1>a1 db1>a1 a1>a2 b1>a2 db1>a2"


class Case(NamedTuple):
    holder: str
    match: str
    lost: str
    problem: str


DROPPING = {
    "mistyped field": Case("web", 'outport == "b1" && udp.dts == 80', "a1>b1 a2>b1 db1>b1", '"outport == "b1""'),
    "negated protocol": Case("db", "ip4.src == 10.0.1.2 && !tcp", "a1>db1", 'matches "ip4.src == 10.0.1.2"'),
    "no valid condition": Case("a", "outprot == @a", TO_A, 'drops all that matches "outport == @a"'),
    "group of the sender": Case("b", 'inport == @b && outport == "a2" && ip4.dts', "b1>a2", "does not parse"),
    "missing parentheses": Case("db", "udp && ip4.src == 10.0.1.2 || ip4.src == 10.0.1.3", "a1>db1 a2>db1", "||"),
    "policy": Case("r1", "ip4.src == 10.0.1.4 && udp.dts == 80", "b1>db1", "drops all that matches"),
    "IPv6 member": Case("db", "ip4.src == $mixed", "a1>db1", "member fd00::66 does not fit"),
    "IPv6 member, negated": Case("db", "ip4.src != $mixed && outport == @d", "a2>db1 b1>db1", "does not fit"),
    "IPv6 member in a policy": Case("r1", "ip4.src == $mixed", "a1>db1", "does not fit"),
    "missing set in a list": Case("db", "ip4.src == {$gone, 10.0.1.3}", "a2>db1", "$gone, which does not exist"),
    "missing set, negated": Case(
        "db", "ip4.src != $gone && outport == @d", "a1>db1 a2>db1 b1>db1", "exempts no address"
    ),
    "missing set alone": Case("db", "udp && ip4.src == $gone", "", "it has no effect"),
    "missing group": Case("web", "udp && outport == {@gone, @a}", TO_A, "@gone, which does not exist"),
    "order of an empty set": Case("db", "ip4.src == 10.0.1.2 && udp.dst > $gone", "a1>db1", "does not parse"),
}


@pytest.mark.parametrize("case", DROPPING.values(), ids=DROPPING)
def test_faulty_rule_drops_what_its_valid_conditions_select(net: Network, case: Case) -> None:
    add_set(net, "mixed", "10.0.1.2", "fd00::66")
    add_rule(net, case.holder, case.match)
    assert lost(net) == set(case.lost.split())
    assert case.problem in problems(net)
    for pair in case.lost.split()[:1]:
        answer = why(net, *pair.split(">"))
        assert answer.startswith("no: ") and case.problem in answer


def test_rule_of_a_group_whose_name_does_not_parse_stays_within_the_group(net: Network) -> None:
    net.nbctl("pg-add", "my-group", "b1")
    add_rule(net, "my-group", "outport == @my-group && udp")
    assert lost(net) == {"a1>b1", "a2>b1", "db1>b1"}


@pytest.mark.parametrize(
    "columns", [{"match": "outport == @d // closed"}, {"match": "outport == @d", "log": True, "name": 'a "b"'}]
)
def test_text_of_a_valid_rule_does_not_spoil_its_flow(net: Network, columns: dict[str, object]) -> None:
    add_rule(net, "db", **columns)
    assert lost(net) == {"a1>db1", "a2>db1", "b1>db1"}


@pytest.mark.parametrize(
    ("match", "allowed"),
    [
        ("ip4.src == $mixed", {"a1"}),
        ("ip4.src == {$gone, 10.0.1.3}", {"a2"}),
        ("ip4.src != $mixed", set()),
        ("ip4.src != $gone", set()),
        ("!(ip4.src == $gone) || ip4.src == 10.0.1.3", set()),
        ("udp || ip6.src != $ipv4", set()),
        ("inport != @gone", set()),
        ("udp.dts == 80", set()),
    ],
)
def test_faulty_rule_allows_only_the_members_that_it_names(net: Network, match: str, allowed: set[str]) -> None:
    add_set(net, "mixed", "10.0.1.2", "fd00::66")
    add_set(net, "ipv4", "10.0.1.2")
    add_rule(net, "db", "udp", priority=1)
    add_rule(net, "db", match, "allow")
    assert {sender for sender in ("a1", "a2", "b1") if arrives(net, sender, "db1")} == allowed
    assert "ACL" in problems(net)


def test_rule_has_its_own_match_again_when_its_set_is_corrected(net: Network) -> None:
    def southbound() -> str:
        net.catch_up()
        return net.must("node1", "ovn-sbctl --columns=name list Address_Set; ovn-sbctl lflow-list db")

    add_set(net, "blocked", "10.0.1.2")
    add_rule(net, "db", "ip4.src == $blocked")
    before = southbound()
    net.nbctl("add", "Address_Set", "blocked", "addresses", '"fd00::66"', "10.0.1.3")
    assert lost(net) == {"a1>db1", "a2>db1"}
    net.nbctl("remove", "Address_Set", "blocked", "addresses", '"fd00::66"')
    assert lost(net) == {"a1>db1", "a2>db1"}
    assert southbound() == before


def test_host_without_a_template_variable_drops_within_the_port_group(net: Network) -> None:
    net.nbctl("create", "Chassis_Template_Var", "chassis=node1", "variables:blocked=10.0.1.3")
    add_rule(net, "a", "udp && ip4.src == ^blocked")
    assert lost(net) == {"a2>a1", "a1>a2", "b1>a2", "db1>a2"}
    assert "node2 has no template variable blocked" in why(net, "b1", "a2")
    assert why(net, "b1", "a1").startswith("yes")

    net.nbctl("create", "Chassis_Template_Var", "chassis=node2", "variables:blocked=10.0.1.2")
    assert lost(net) == {"a2>a1", "a1>a2", "a1>b1"}


def test_load_balancer_without_its_template_variable_drops_nothing(net: Network) -> None:
    net.nbctl("--template", "lb-add", "lb", "^vip:80", "^backends", "udp", "ipv4", "--", "ls-lb-add", "web", "lb")
    net.nbctl("set", "Load_Balancer", "lb", 'vips={"^vip:80"=""}', "options:reject=true")
    assert not lost(net)


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("acl-add web to-lport 1 'ip4 && udp.dts == 80' drop", "is invalid at `udp.dts == 80': Syntax error"),
        ("acl-add web to-lport 1 'ip4 && !tcp' reject", "is invalid at `!tcp': Nominal predicate"),
        ("acl-add web to-lport 1 'ip4 &&' drop", "is invalid where a condition is missing"),
        ("lr-policy-add r1 1 'ip4.src == 10.0.1.300' drop", "is invalid at `ip4.src == 10.0.1.300'"),
        ("set ACL open action=drop", "is invalid at `bad'"),
    ],
)
def test_nbctl_refuses_a_dropping_rule_that_does_not_parse(net: Network, command: str, message: str) -> None:
    net.nbctl("--name=open", "acl-add", "db", "to-lport", "1", "bad", "allow")
    before = net.must("node1", "ovn-nbctl list ACL -- list Logical_Router_Policy")
    result = net.sh("node1", f"ovn-nbctl {command}")
    assert result.status == 1 and message in result.err
    assert net.must("node1", "ovn-nbctl list ACL -- list Logical_Router_Policy") == before


def test_nbctl_names_the_missing_sets(net: Network) -> None:
    match = "outport == {@a, @gone} && ip4.src == {$a_ip4, $lost, $made, ^variable}"
    result = net.sh("node1", f"ovn-nbctl acl-add web to-lport 1 '{match}' drop -- create Address_Set name=made")
    assert result.status == 0
    assert [line.partition("ACL: ")[2] for line in result.err.splitlines()] == [
        "port group gone does not exist, so it counts as empty",
        "address set lost does not exist, so it counts as empty",
    ]


def test_preview_shows_what_a_deleted_set_closes(net: Network) -> None:
    add_set(net, "admins", "10.0.1.2")
    add_rule(net, "db", "udp && ip4.src != $admins")
    preview = net.sh("node1", "pyovn preview destroy Address_Set admins").out
    assert {"a1", "a2", "db1"} & set(preview.split()) == {"a1", "db1"}


# Port security


def forges(net: Network) -> bool:
    with net.vms["a2"].capture("udp") as frames:
        net.vms["a1"].send("ip4.src == 10.0.1.77 && udp.dst == 80", to=net.vms["a2"])
    return any(frames)


MAC = "02:00:00:00:01:02"


@pytest.mark.parametrize(
    ("entries", "works", "problem"),
    [
        ([f"{MAC} 10.0.1.300 10.0.1.2"], True, f'the entry allows only "{MAC} 10.0.1.2"'),
        ([f"{MAC} 10.0.1.2", f"{MAC} 10.0.1"], True, "the entry allows nothing"),
        ([f"{MAC} 10.0.1.2/"], False, "all of its packets are dropped"),
        (["02:00:00:00:01 10.0.1.2"], False, "all of its packets are dropped"),
        ([f"VRRPv3 {MAC} 00:00:5e:00:01:00"], False, "all of its packets are dropped"),
    ],
)
def test_invalid_port_security_allows_only_its_valid_addresses(
    net: Network, entries: list[str], works: bool, problem: str
) -> None:
    assert forges(net)
    net.nbctl("lsp-set-port-security", "a1", *entries)
    assert not forges(net)
    assert arrives(net, "a1", "a2") == arrives(net, "a2", "a1") == works
    assert problem in problems(net)
    answer = why(net, "a1", "a2")
    assert answer.startswith("yes") if works else answer.startswith("no: ") and problem in answer


def test_blank_port_security_restricts_nothing(net: Network) -> None:
    net.nbctl("lsp-set-port-security", "a1", "")
    assert forges(net)


# The MAC address of the health checks


@pytest.mark.parametrize(("field", "direction"), [("eth.src", "to-lport"), ("eth.dst", "from-lport")])
def test_mac_address_of_health_checks_passes_no_acl(net: Network, field: str, direction: str) -> None:
    mac = "02:00:00:00:77:77"
    net.nbctl("set", "NB_Global", ".", f'options:svc_monitor_mac="{mac}"')
    net.nbctl("lsp-set-addresses", "a2", "02:00:00:00:01:03 10.0.1.3", "unknown")
    add_rule(net, "web", "udp", direction=direction)
    with net.vms["a2"].capture("udp") as frames:
        net.vms["a1"].send(f"{field} == {mac} && udp.dst == 80", to=net.vms["a2"])
    assert not frames


# Random policies


def random_conditions(rng: random.Random, group: str) -> list[str]:
    address = rng.choice(list(ADDRESSES.values()))
    choices = [
        f"ip4.src == {address}",
        f"ip4.src != {address}",
        "ip4.src == $some",
        "ip4.src != $some",
        "!(ip4.src == $some || udp.dst == 53)",
        f"(ip4.src == {address} || udp.dst == 53)",
        "udp.dst == 80",
    ]
    return [f"outport == @{group}", "udp", *rng.sample(choices, rng.randint(1, 2))]


def damaged(rng: random.Random, conditions: list[str]) -> list[str]:
    at = rng.randrange(len(conditions))
    mistakes = [("ip4.", "ipv4."), ("==", "="), ("udp", "udq"), ("10.0.", "10.0.0."), ("outport", "out_port")]
    fitting = [(right, wrong) for right, wrong in mistakes if right in conditions[at]]
    right, wrong = rng.choice(fitting)
    return [*conditions[:at], conditions[at].replace(right, wrong, 1), *conditions[at + 1 :]]


@pytest.mark.sampled(step=4)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_one_mistake_lets_nothing_more_pass_and_affects_only_its_own_group(net: Network, seed: int) -> None:
    rng = random.Random(seed)
    add_set(net, "some", *rng.sample(list(ADDRESSES.values()), rng.randint(1, 3)))
    victim = random_conditions(rng, "a")
    priorities = rng.sample(range(100), 5)
    add_rule(net, "a", " && ".join(victim), rng.choice(["drop", "reject"]), priority=priorities.pop(), name="victim")
    for priority in priorities:
        group = rng.choice("ab")
        match = " && ".join(random_conditions(rng, group))
        # The rules of the other group must not share the set that becomes faulty.
        match = match if group == "a" else match.replace("$some", "$a_ip4")
        add_rule(net, group, match, rng.choice(["drop", "allow"]), priority=priority)
    before = {port: lost(net, port) for port in (53, 80)}

    if rng.random() < 0.3:
        net.nbctl("add", "Address_Set", "some", "addresses", rng.choice(['"fd00::1"', '"::/0"', f'"{MAC}"']))
    else:
        row = {"match": " && ".join(damaged(rng, victim))}
        transact(net, {"op": "update", "table": "ACL", "where": [["name", "==", "victim"]], "row": row})

    after = {port: lost(net, port) for port in before}
    for port, dropped in before.items():
        assert dropped <= after[port]
        assert {pair.partition(">")[2] for pair in after[port] - dropped} <= {"a1", "a2"}
    for sender, target in rng.sample(PAIRS, 2):
        is_lost = f"{sender}>{target}" in after[80]
        assert why(net, sender, target).startswith("no: ") or not is_lost


@pytest.mark.parametrize(
    ("member", "counts"), [("10.0.1.2 # spam", True), ("10.0.1.2-10.0.1.9", True), ("10.0.1.02", False)]
)
def test_invalid_member_opens_nothing_and_the_tools_agree(net: Network, member: str, counts: bool) -> None:
    add_set(net, "blocked", member, "10.0.1.4")
    add_rule(net, "db", "ip4.src == $blocked")
    assert arrives(net, "a1", "db1") != counts
    assert why(net, "a1", "db1").startswith("no: " if counts else "yes: ")
    assert member in problems(net)

    add_rule(net, "b", "outport == @b && ip4.src != $blocked", "allow", priority=1000)
    add_rule(net, "b", "outport == @b && ip")
    assert not arrives(net, "a1", "b1") and not arrives(net, "a2", "b1")
    assert "negates $blocked, which has an invalid member" in problems(net)


def test_why_doubts_a_tunnel_that_its_host_cannot_encrypt(net: Network) -> None:
    net.nbctl("--wait=hv", "set", "NB_Global", ".", "ipsec=true")
    assert "blocks unencrypted tunnels" in why(net, "a1", "a2")
    assert "unencrypted" not in why(net, "a2", "b1")
