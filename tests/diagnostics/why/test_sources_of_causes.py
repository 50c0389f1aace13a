"""Besides the trace, a *no* gets its cause from the checks of `problems`, from the removal of a row, and from the
database's log.
"""

import json

import pytest

from pyovn.diagnostics.engine.explain.on_demand import OnDemand
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.northd.problems.contents import problems_at
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.row import tables_of
from pyovn.query import Engine
from pyovn.schemas import nb
from tests.diagnostics.faulty_labs import lab_with, pings, problems
from tests.diagnostics.why.small_network import type_in
from tests.northd.differential import new_database
from tests.northd.random_rows import random_history

pytestmark = [pytest.mark.long, pytest.mark.essential]

IGNORED_POLICY = (
    "--id=@p create Logical_Router_Policy priority=10 'match=\"ip4.dst == 1.1.1.1\"' action=reroute "
    "nexthop=172.16.0.254"
)
SECOND_SUBNET = "add Logical_Router_Port r1-db networks '\"1.1.1.9/24\"'"
OTHER_ROUTER = "lr-add r2 -- lrp-add r2 r2-far 02:00:00:00:09:01 172.16.0.2/24"


def why(net, question):
    return json.loads(net.sh("node1", f"pyovn why --json {question}").out)


def test_fault_that_problems_reports_explains_a_no(net):
    type_in(
        net,
        f"lr-route-del r1 -- lr-route-add r1 0.0.0.0/0 10.0.1.99 -- {IGNORED_POLICY} "
        "-- add Logical_Router r1 policies @p",
    )
    (problem,) = (each for each in problems(net) if each["table"] == "Logical_Router_Policy")
    answer = why(net, "--no-history vm1 1.1.1.1")
    assert problem["text"] in answer["sentence"] and answer["remedy"] == [problem["fix"]], answer
    type_in(net, f"node1# {problem['fix']}")
    assert pings(net, "1.1.1.1")


def test_fault_near_the_path_does_not_replace_the_fix_that_works(net):
    unrelated = IGNORED_POLICY.replace("1.1.1.1", "9.9.9.9")
    type_in(net, f"lr-route-del r1 -- {unrelated} -- add Logical_Router r1 policies @p")
    answer = why(net, "--no-history vm1 1.1.1.1")
    assert (
        answer["remedy"] == ["ovn-nbctl lr-route-add r1 0.0.0.0/0 172.16.0.254"]
        and answer["row"]["table"] == "Logical_Router"
    ), answer
    assert answer["guesses"] == ["172.16.0.254 is a guess: it is the router's only likely next hop"]


@pytest.mark.parametrize(("port", "other"), [("vm1", "db"), ("vm2", "web")])
def test_port_in_two_switches_leaves_the_one_without_its_subnet(net, port, other):
    type_in(net, f"--id=@p get Logical_Switch_Port {port} -- add Logical_Switch {other} ports @p")
    (problem,) = (each for each in problems(net) if "duplicate logical port" in each["text"])
    assert problem["fix"].startswith(f"ovn-nbctl remove Logical_Switch {other} ports") and problem["guesses"]
    assert why(net, "--no-history vm1 vm2")["remedy"] in ([], [problem["fix"]])


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        (
            f"{OTHER_ROUTER} -- lr-route-add r1 9.0.0.0/8 172.16.0.254 r2-far",
            "its output_port r2-far is not a port of this router",
        ),
        ("lrp-add r1 r1-web2 02:00:00:00:09:01 10.0.1.1/24", "has 10.0.1.1 in 10.0.1.0/24, like r1-web"),
        ("lsp-set-type web-r1 ''", "has options:router-port, but not the type router"),
        (
            "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.2 vm2 02:00:00:00:0f:02",
            "names the port vm2, but vm1 has 10.0.1.2",
        ),
    ],
)
def test_problems_has_the_faults_that_need_no_packet(net, mistake, words):
    type_in(net, mistake)
    assert any(words in each["text"] and each["severity"] == "error" for each in problems(net)), problems(net)


def test_floating_ip_for_a_reserved_address_needs_a_virtual_port(net):
    type_in(
        net,
        "lsp-add web vip -- lsp-set-addresses vip '02:00:00:00:01:09 10.0.1.9' -- lr-nat-add r1 dnat_and_snat "
        "172.16.0.2 10.0.1.9 -- lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2 10.0.1.9'",
    )
    answer = why(net, "--no-preview 172.16.0.254 172.16.0.2")
    assert (
        "type=virtual" in answer["remedy"][0] and "virtual-parents=vm1" in answer["remedy"][0] and answer["guesses"]
    ), answer


def test_router_without_a_way_out_gets_no_route(net):
    type_in(net, "lr-route-del r1 -- lr-nat-del r1 -- lrp-del r1-outside -- lsp-del outside-r1")
    answer = why(net, "--no-preview vm1 internet")
    assert "no port to a physical network or to another router" in answer["sentence"]
    assert "lr-route-add" not in answer["remedy"][0] and "SWITCH can only be outside" in answer["remedy"][0]


def test_removal_finds_a_subnet_that_hides_a_route(net):
    type_in(net, SECOND_SUBNET)
    answer = why(net, "--no-history vm1 1.1.1.1")
    assert "the subnet 1.1.1.9/24 of r1-db wins over its route 0.0.0.0/0" in answer["sentence"]
    assert not answer["remedy"] and answer["suggestion"]["row"]["name"] == "r1-db", answer
    (command,) = answer["suggestion"]["commands"]
    assert f"try:     {command}" in net.sh("node1", "pyovn why --no-history vm1 1.1.1.1").out
    type_in(net, f"node1# {command}")
    assert pings(net, "1.1.1.1")


def test_removal_does_not_take_the_target_away(net):
    """Without its rule, the floating IP would pass for a machine outside."""
    type_in(net, "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.77")
    answer = why(net, "--no-history vm1 172.16.0.2")
    assert not answer["reached"] and answer["suggestion"] is None, answer


@pytest.mark.parametrize(
    "protection",
    ["acl-add db to-lport 1 ip drop", "lr-policy-add r1 5 ip drop", "lsp-set-port-security vm2 02:00:00:00:09:09"],
)
def test_neither_a_removal_nor_the_log_takes_a_protection_away(net, protection):
    type_in(net, protection)
    answer = why(net, "vm1 vm2")
    assert answer["suggestion"] is None and "history" not in answer and answer["remedy"], answer


def test_deleted_row_comes_from_the_log_unless_that_is_turned_off():
    lab = lab_with("lrp-del r1-db\nls-add unrelated")
    without_log = why(lab, "--no-history vm1 vm2")
    assert without_log["blanks"] == ["ROUTER", "MAC", "IP/LENGTH"] and "history" not in without_log
    answer = why(lab, "vm1 vm2")
    assert (answer["row"]["name"], answer["row"]["column"]) == ("r1", "ports") and not answer["blanks"]
    assert (
        answer["sentence"] == without_log["sentence"] and "lrp-del r1-db" in answer["history"]["causes"][0]["comment"]
    )
    type_in(lab, f"node1# {answer['remedy'][0]}")
    assert pings(lab, "10.0.2.2")


@pytest.mark.parametrize("seed", range(6))
def test_checks_find_the_same_on_demand_as_in_the_whole_database(seed):
    database = new_database(nb)
    random_history(seed, 60, database)
    store = Local(database)
    rows = [(table, uuid) for table in tables_of(nb).values() for uuid in store.rows(table)]
    whole = Engine()
    whole.feed(Change(table, uuid, None, store.rows(table)[uuid]) for table, uuid in rows)
    found = 0
    for row in rows:
        on_demand = OnDemand(dict.fromkeys(tables_of(nb).values(), fetch_in(store)))
        expected = list(whole.answer(problems_at, row))
        assert on_demand.run(problems_at, [row]) == expected, row
        found += len(expected)
    assert found


TENANT = (
    "lr-add r2 -- lrp-add r2 r2-outside 02:00:00:00:09:02 172.16.0.9/24 -- lsp-add-router-port outside outside-r2 "
    "r2-outside -- lrp-set-gateway-chassis r2-outside node1 -- lr-route-add r2 0.0.0.0/0 172.16.0.254 -- lr-nat-add r2 "
    "snat 172.16.0.9 10.9.0.0/24 -- ls-add shop -- lrp-add r2 r2-shop 02:00:00:00:09:01 10.9.0.1/24 "
    "-- lsp-add-router-port shop shop-r2 r2-shop -- lsp-add shop other "
    "-- lsp-set-addresses other '02:00:00:00:09:05 10.9.0.5'"
)


def test_route_to_another_tenant_has_a_blank(net):
    type_in(net, TENANT)
    answer = why(net, "--no-hosts --no-preview other vm2")
    assert answer["blanks"] == ["NEXTHOP"] and not answer["guesses"], answer


def test_load_balancer_of_another_tenant_gets_no_fix(net):
    type_in(net, f"{TENANT} -- lb-add lb 10.96.0.5:80 10.0.2.2:80 -- ls-lb-add web lb")
    answer = why(net, "--no-hosts --no-history other 10.96.0.5 tcp/80")
    assert not answer["remedy"] and "not linked to this one" in answer["sentence"], answer
