"""The table that turns evidence into a verdict, and the evidence that the twin gives."""

from __future__ import annotations

import json
from itertools import permutations

import pytest

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import nbctl
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.verdict import NO, UNCONFIRMED, UNKNOWN, YES, is_always, judged, verdict_after
from pyovn.lab import load

PASSES = Answer("a", "b", "icmp", "a reaches b")
DROP = Fault("an ACL drops it", Row("ACL", "web", "match"), (nbctl("acl-del", "web"),))
DOUBTS = (Fate.AT_RISK, Fate.UNKNOWN, Fate.UNMODELLED)


@pytest.mark.parametrize(
    ("fates", "verdict"),
    [
        ("", YES),
        ("LOST", NO),
        ("LOST PERHAPS_LOST", NO),
        ("PERHAPS_LOST LOST", UNKNOWN),
        ("AT_RISK", UNCONFIRMED),
        ("LOST AT_RISK", NO),
        ("LOST UNKNOWN", UNKNOWN),
        ("LOST UNMODELLED", UNKNOWN),
        ("LOST ARRIVES", YES),
        ("LOST ARRIVES AT_RISK", UNCONFIRMED),
        ("PERHAPS_LOST ARRIVES", UNKNOWN),
    ],
)
def test_verdict_after_evidence(fates, verdict):
    assert verdict_after(Fault("", fate=Fate[name]) for name in fates.split()) is verdict


def test_no_evidence_makes_an_unknown_answer_certain():
    for verdict in (UNCONFIRMED, UNKNOWN):
        assert not any(verdict_after([Fault("", fate=fate)], verdict).certain for fate in Fate)


@pytest.mark.parametrize("verdict", [YES, UNCONFIRMED, UNKNOWN, NO])
def test_order_of_the_doubts_does_not_matter(verdict):
    for pair in permutations(Fault("", fate=fate) for fate in DOUBTS):
        assert verdict_after(pair, verdict) is verdict_after(reversed(pair), verdict)


def test_deciding_evidence_gives_the_row_and_the_fix_and_a_doubt_takes_them_away():
    no = judged(PASSES, [DROP, Fault("the port is disabled")])
    assert (no.verdict, no.sentence, no.row, no.remedy, no.notes) == (
        NO,
        DROP.sentence,
        DROP.row,
        DROP.remedy,
        ("the port is disabled",),
    )
    unknown = judged(no, [Fault("a router may forward it", fate=Fate.UNKNOWN, missing="its routes")])
    assert (unknown.verdict, unknown.row, unknown.remedy, unknown.missing) == (UNKNOWN, None, (), ("its routes",))
    assert unknown.notes[0] == "according to the logical flows: an ACL drops it"


def test_yes_holds_always_only_if_every_path_is_known_to_work():
    assert [is_always([YES, other]) for other in (YES, UNKNOWN, NO)] == [True, None, False]


VLAN_WITHOUT_CHASSIS_MACS = """
hosts = 3
switch = { web = { subnet = "10.0.1.0/24" }, db = { subnet = "10.0.2.0/24" } }
vm = { w3 = { switch = "web", host = "node3" }, d2 = { switch = "db", host = "node2" } }
router = { r1 = { switches = ["web", "db"], outside = "172.16.0.10/24", gateway = "node1" } }
"""


def test_no_of_the_twin_has_a_row_and_a_fix_that_works():
    net = load(VLAN_WITHOUT_CHASSIS_MACS)
    net.must(
        "node1",
        "ovn-nbctl --wait=hv lsp-add-localnet-port db vlan outside -- set Logical_Switch_Port vlan tag_request=12"
        " -- set Logical_Router_Port r1-db options:reside-on-redirect-chassis=true",
    )
    net.vms["d2"].serve(80)
    net.wait(2)
    answer = json.loads(net.sh("node1", "pyovn why --json w3 d2 tcp/80").out)
    assert (answer["reached"], answer["certain"], answer["row"]["name"], answer["row"]["column"]) == (
        False,
        True,
        "r1-db",
        "options",
    )
    command, _, hosts = answer["remedy"][0].partition("  # on ")
    for number, host in enumerate(hosts.partition(";")[0].split(", ")):
        net.must(host, command.replace("MAC", f"02:00:00:00:77:0{number}"))
    net.wait(2)
    assert net.sh("node1", "pyovn why w3 d2 tcp/80").status == 0
    assert net.vms["w3"].ping(net.vms["d2"]).received
