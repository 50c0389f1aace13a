"""A flow that does not parse, or an option of a newer release, gives the true verdict or *unknown*.

PYOVN_SEEDS=FIRST:END chooses other random clouds.
"""

from __future__ import annotations

import os

import pytest

from pyovn.diagnostics.engine.explain import answer as answering
from pyovn.diagnostics.engine.explain.answer import decide, traffic_of
from pyovn.diagnostics.engine.explain.from_words import answer_to
from pyovn.diagnostics.engine.explain.listing import table_of
from pyovn.diagnostics.engine.explain.question import Question, kind_of
from pyovn.diagnostics.engine.explain.survey import SurveyTerms
from pyovn.diagnostics.engine.explain.verdict import NO, UNCONFIRMED, UNKNOWN, YES
from pyovn.diagnostics.model.endpoints.lookup import find_end
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.expectations import check, parse_expectations
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.row import replace
from tests.diagnostics.reach.clouds import bring_up, plan_cloud
from tests.diagnostics.reach.networks import read
from tests.diagnostics.why.small_network import type_in

SEEDS = range(*map(int, os.environ.get("PYOVN_SEEDS", "0:6").split(":")))
DAMAGES = (
    ("match", "{} && future.field == 1"),
    ("match", "future({})"),
    ("match", "({}) && future.src == $some_set"),
    ("match", "{} <=> 1"),
    ("actions", "future_action; {}"),
    ("actions", "reg0[3] = future(); {}"),
    ("actions", "next(pipeline=ingress, table=99); {}"),
)


def verdicts(network, source, target, traffic):
    """The results of `why`, a table, `must` and `never`. None stands for *unknown*."""
    question = Question(
        network, find_end(network, source), find_end(network, target), kind_of(traffic_of([traffic])[0])
    )
    answers = decide(question), table_of(network, source, target, SurveyTerms(traffic_of([traffic])))
    lines = parse_expectations("", f"must {source} {target} {traffic}\nnever {source} {target} {traffic}")
    results = (check(network, line, True).result for line in lines)
    return [
        *(each.reached if each.certain else None for each in answers),
        *(None if each == "unclear" else each for each in results),
    ]


def changed(fetch, uuid, change):
    """A database in which one row is read as `change(row)`."""

    def fetch_changed(table, conditions, columns):
        return [
            [change(row) if row.uuid == uuid else row for row in rows] for rows in fetch(table, conditions, columns)
        ]

    return fetch_changed


def of_newer_release(fetch):
    def fetch_newer(table, conditions, columns):
        return (
            [[Origin(schema_version="7.99.0", writer_version="26.09.0")]]
            if table is Origin
            else fetch(table, conditions, columns)
        )

    return fetch_newer


def traced(network, source, target, traffic):
    """The tables that the request and the reply pass."""
    seen = []
    trace_paths = answering.trace_paths

    def record(question):
        attempts = trace_paths(question)
        seen.extend(table for attempt in attempts for leg in attempt.legs for table in leg.tables if table.match)
        return attempts

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(answering, "trace_paths", record)
        decide(
            Question(network, find_end(network, source), find_end(network, target), kind_of(traffic_of([traffic])[0]))
        )
    return seen


@pytest.mark.long
@pytest.mark.parametrize("seed", [pytest.param(seed, marks=[pytest.mark.long] * (seed != SEEDS[0])) for seed in SEEDS])
def test_damaged_flow_or_unknown_option_on_the_path_gives_the_true_verdict_or_unknown(seed):
    plan = plan_cloud(seed)
    whole = read(bring_up(plan))
    random = plan.random
    doubted = 0
    north = whole.northbound.fetch
    south = whole.southbound.fetch
    for _ in range(4):
        question = (
            *random.sample([*(each.name for each in plan.machines), "internet"], 2),
            random.choice(("icmp", "tcp/80")),
        )
        truth = verdicts(whole, *question)
        tables = traced(whole, *question)
        deciding = [table for table in tables if table.actions != "next;"]
        for table in [*random.sample(deciding, min(2, len(deciding))), *tables[-1:]]:
            column, damage = random.choice(DAMAGES)
            text = {column: damage.format(getattr(table, column))}
            found = verdicts(
                ReadNetwork(north, changed(south, table.uuid, lambda row, text=text: replace(row, **text))), *question
            )
            assert all(new in (old, None) for old, new in zip(truth, found) if old is not None), (
                question,
                text,
                truth,
                found,
            )
            doubted += found != truth
        for table in tables[:1]:
            with_option = changed(
                north, table.datapath.northbound, lambda row: replace(row, other_config={"future": "1"})
            )
            found = verdicts(ReadNetwork(of_newer_release(with_option), south), *question)
            assert all(new in (old, None) for old, new in zip(truth, found)), (question, truth, found)
            # The internet's packets for a private address never get to the switch.
            assert found[3] != "ok" or question[0] == "internet", question
    assert doubted


def answer_in(network, source, target, traffic="icmp"):
    return decide(
        Question(network, find_end(network, source), find_end(network, target), kind_of(traffic_of([traffic])[0]))
    )


def as_newer(net):
    whole = read(net)
    return ReadNetwork(of_newer_release(whole.northbound.fetch), whole.southbound.fetch)


ROUTE = (
    "--id=@r create Logical_Router_Static_Route ip_prefix={} nexthop=discard options:override-connected=true"
    " -- add Logical_Router r1 static_routes @r"
)
ACL = (
    "--id=@a create ACL direction=to-lport priority=1 action=drop 'match=\"{}\"' options:future=1 "
    "-- add Logical_Switch db acls @a"
)
ALLOW = "acl-add db to-lport 9 ip allow-related"


@pytest.mark.parametrize(
    ("change", "table"),
    [
        (ROUTE.format("10.0.0.0/16"), "Logical_Router_Static_Route"),
        (ROUTE.format("10.9.0.0/16"), None),
        (f"{ALLOW} -- {ACL.format('icmp4')}", "ACL"),
        (f"{ALLOW} -- {ACL.format('tcp')}", None),
        ("set Logical_Switch_Port vm2 options:future=1", "Logical_Switch_Port"),
        ("set Logical_Router_Port r1-db options:future=1", "Logical_Router_Port"),
        ("set Logical_Router_Port r1-outside options:future=1", None),
        ("set Logical_Switch outside other_config:future=1", None),
        ("lb-add lb 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web lb -- set Load_Balancer lb options:future=1", None),
        ("set NB_Global . options:future=1", "NB_Global"),
    ],
)
def test_unknown_option_counts_only_on_the_path_and_only_in_a_newer_release(net, change, table):
    type_in(net, change)
    assert answer_in(read(net), "vm1", "vm2").verdict is YES
    answer = answer_in(as_newer(net), "vm1", "vm2")
    assert answer.verdict is (UNCONFIRMED if table else YES), answer.notes
    assert table is None or any(note.startswith(table) and "OVN 26.09.0" in note for note in answer.notes)
    assert verdicts(as_newer(net), "vm1", "vm2", "icmp")[:3] == ([None] * 3 if table else [True, True, "ok"])


def test_unknown_dhcp_option_of_a_newer_release_is_not_called_invalid(net):
    options = (
        "options:router=10.0.2.1 options:server_id=10.0.2.1 options:lease_time=3600 "
        "options:server_mac='\"02:00:00:00:00:99\"'"
    )
    type_in(
        net,
        f"--id=@d create DHCP_Options cidr=10.0.2.0/24 {options} options:future=1 "
        "-- set Logical_Switch_Port vm2 dhcpv4_options=@d",
    )
    assert [answer_to(network, ["vm2", "dhcp"], [], ()).verdict for network in (read(net), as_newer(net))] == [
        NO,
        UNKNOWN,
    ]


def test_mistyped_match_is_ignored_in_a_known_release_but_not_in_a_newer_one(net):
    type_in(net, "acl-add db to-lport 5 ip drop -- acl-add db to-lport 6 'icmp4 && future.field == 8' allow-related")
    assert verdicts(read(net), "vm1", "vm2", "icmp") == [False, False, "failed", "ok"]
    assert verdicts(as_newer(net), "vm1", "vm2", "icmp") == [None] * 4
    answer = answer_in(as_newer(net), "vm1", "vm2")
    assert (answer.verdict, answer.row.table, answer.remedy) == (UNKNOWN, "Logical_Flow", ())
    assert answer_in(as_newer(net), "vm1", "vm2", "tcp/80").verdict is NO


def test_unreadable_flow_that_only_drops_does_not_doubt_a_never_line(net):
    type_in(net, "acl-add db to-lport 5 ip drop -- acl-add db to-lport 6 'udp.dst == 8' drop")
    # A newer ovn-northd knows the field, and so passes it on.
    net.must("node1", "ovn-appctl -t ovn-northd pause")
    flow = net.must("node1", "ovn-sbctl --bare --columns=_uuid find Logical_Flow priority=1006").strip()
    net.must("node1", f"""ovn-sbctl set Logical_Flow {flow} 'match="(future.field == 8)"'""")
    assert verdicts(as_newer(net), "vm1", "vm2", "icmp") == [False, False, "failed", "ok"]
    assert answer_in(as_newer(net), "vm1", "vm2").row.table == "ACL"
    net.must("node1", "ovn-appctl -t ovn-northd resume")
