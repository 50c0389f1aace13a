"""The same question has one answer, however it is asked. PYOVN_SEEDS=FIRST:END chooses other random clouds."""

from __future__ import annotations

import json
import os
import shlex
from io import StringIO
from ipaddress import ip_address
from typing import NamedTuple

import pytest

from pyovn.lab.real.lab_sockets import serving
from pyovn.schemas import nb
from tests.diagnostics.reach.clouds import bring_up, plan_cloud
from tests.diagnostics.why.ways import in_lab, through_northd, through_sockets

SEEDS = range(*map(int, os.environ.get("PYOVN_SEEDS", "0:6").split(":")))
QUESTIONS = 8
TRAFFIC = ("icmp", "tcp/80", "tcp/22", "udp/53")
NAMED = nb.LogicalSwitch, nb.LogicalRouter, nb.LoadBalancer
OTHER_TENANT = (
    "ls-add other -- lr-add other-r -- lrp-add other-r other-p 02:00:00:77:00:01 10.77.0.1/24 -- lsp-add-router-port "
    "other other-q other-p -- lsp-add other stranger -- lsp-set-addresses stranger '02:00:00:77:00:02 10.77.0.2' "
    "-- acl-add other to-lport 9 ip drop"
)


class Party(NamedTuple):
    """The words for a VM or the internet. `whole` mean all its addresses, and `single` only its IPv4 address."""

    whole: tuple[str, ...]
    single: tuple[str, ...]
    prefix: str


INTERNET = Party(("internet",), ("1.1.1.1",), "1.1.1.1/32")


def instance_id(machine):
    return f"{machine.mac & 0xFFFF:08x}-0000-4000-8000-000000000000"


def party_of(machine):
    address = str(ip_address(machine.v4))
    return Party((machine.name, instance_id(machine)), (f"{machine.name}@{address}", address), f"{address}/32")


def gist(answer, uuids=()):
    """The verdict and the row. `uuids` identifies the rows that may be renamed, by their table and name."""
    row = answer["row"] or dict.fromkeys(("table", "name", "column", "uuid"), "")
    identity = row["uuid"] or dict(uuids).get((row["table"], row["name"]), row["name"])
    return answer["reached"], answer["certain"], answer["always"], row["table"], identity, row["column"]


@pytest.fixture(
    scope="module", params=[pytest.param(seed, marks=[pytest.mark.long] * (seed != SEEDS[0])) for seed in SEEDS]
)
def cloud(request):
    """A lab whose ports have Neutron's marks, and random questions about it."""
    plan = plan_cloud(request.param)
    lab = bring_up(plan)
    marks = (
        f"set Logical_Switch_Port {each.name} 'external_ids:\"neutron:device_id\"={instance_id(each)}'"
        for each in plan.machines
    )
    lab.must("node1", f"ovn-nbctl --wait=hv {' -- '.join(marks)}")
    lab.wait(10)
    parties = list(map(party_of, plan.machines))
    pairs = [plan.random.sample(parties, 2) for _ in range(QUESTIONS - 3)]
    pairs += [(INTERNET, each) for each in plan.random.sample(parties, 2)] + [(plan.random.choice(parties), INTERNET)]
    return lab, [(sender, target, plan.random.choice(TRAFFIC)) for sender, target in pairs]


def test_sockets_files_the_lab_and_ovn_northd_agree(cloud, tmp_path):
    lab, questions = cloud
    for name in ("nb", "sb"):
        lab.must("node1", f"ovsdb-client backup unix:/var/run/ovn/ovn{name}_db.sock >{name}.db")
    with serving(lab, tmp_path) as sockets:
        for sender, target, traffic in questions:
            words = [sender.whole[0], target.whole[0], traffic]
            by_northd = StringIO()
            by_sockets = StringIO()
            through_northd(lab, ["--json", "--no-preview", *words], by_northd, may_decline=True)
            through_sockets(sockets, ["--json", "--no-preview", *words], by_sockets)
            answers = [
                in_lab(lab, ["--nb=nb.db", "--sb=sb.db", *words]),
                json.loads(by_northd.getvalue()),
                json.loads(by_sockets.getvalue()),
            ]
            assert list(map(gist, answers)) == [gist(in_lab(lab, words))] * 3, words


def test_names_ids_and_addresses_agree(cloud):
    lab, questions = cloud
    for sender, target, traffic in questions:
        by_name = [(sender.whole[at], target.whole[at]) for at in (0, -1)]
        by_address = [
            (sender.single[0], target.single[0]),
            (sender.single[-1], target.single[0]),
            (sender.whole[0], target.single[0]),
        ]
        by_address += [] if sender is INTERNET else [(sender.single[0], target.single[-1])]
        for pairs in (by_name, by_address):
            assert len({gist(in_lab(lab, [*pair, traffic])) for pair in pairs}) == 1, (pairs, traffic)


def verdict_in_table(table):
    """The verdict for the target itself. The table may have further lines for its VIPs and floating IPs."""
    own = table["destination"].removesuffix("/32")
    for section, verdict in (("passes", "yes"), ("sometimes", "sometimes"), ("unknown", "unknown")):
        targets = {target for line in table[section] for target in line["targets"]}
        if any(target.rpartition("@")[2] == own.rpartition("@")[2] or "@" not in target for target in targets):
            return verdict
    return "no"


def results_of(lab, *lines):
    lab.must("node1", f"printf '%s\\n' {shlex.join(lines)} >lines")
    return [
        each["result"] for each in json.loads(lab.sh("node1", "pyovn check --json --well-behaved lines").out)["results"]
    ]


def test_single_answers_tables_and_expectations_agree(cloud):
    lab, questions = cloud
    for sender, target, traffic in questions:
        forms = [(sender.single[0], target.single[0]), (sender.prefix, target.single[0])]
        nevers = results_of(lab, *(f"never {start} {goal} {traffic}" for start, goal in forms))
        assert len(set(nevers)) == 1, (forms, traffic)
        if sender is INTERNET:
            # A sender outside uses the floating IP, which a table lists as a target of its own.
            assert (
                len(
                    set(
                        results_of(
                            lab, *(f"must {start} {target.single[0]} {traffic}" for start in ("internet", "1.1.1.1"))
                        )
                    )
                )
                == 1
            )
            continue
        answer = in_lab(lab, [*forms[0], traffic])
        if answer["always"] is None:
            continue
        verdict = (
            "unknown"
            if not answer["certain"]
            else "no"
            if not answer["reached"]
            else "yes"
            if answer["always"]
            else "sometimes"
        )
        assert {verdict_in_table(in_lab(lab, ["--packets", *form, traffic])) for form in forms} == {verdict}, (
            forms,
            traffic,
        )
        musts = results_of(lab, *(f"must {start} {goal} {traffic}" for start, goal in forms))
        assert set(musts) == {{"yes": "ok", "unknown": "unclear"}.get(verdict, "failed")}, (forms, traffic)
        assert nevers[0] != "ok" or not answer["reached"], (forms, traffic)


def test_renaming_another_tenant_and_removing_marks_change_nothing(cloud):
    lab, questions = cloud

    def gists():
        uuids = {(row.__table__, row.name): row.uuid for table in NAMED for row in lab.rows(table)}
        return [
            gist(in_lab(lab, [sender.whole[0], target.whole[0], traffic]), uuids)
            for sender, target, traffic in questions
        ]

    before = gists()
    named = [row for table in NAMED for row in lab.rows(table)]
    renaming = " -- ".join(f"set {row.__table__} {row.uuid} name=row{number}" for number, row in enumerate(named))
    unmarking = " -- ".join(
        f"clear Logical_Switch_Port {row.uuid} external_ids" for row in lab.rows(nb.LogicalSwitchPort)
    )
    for change in (OTHER_TENANT, unmarking, renaming):
        lab.must("node1", f"ovn-nbctl --wait=hv {change}")
        assert gists() == before, change
