"""Each place that builds a fix has a case, and each case's fix removes its fault and changes nothing else."""

import json
import os
import sys
from pathlib import Path

import pytest

from tests.diagnostics.remedies import places, trial
from tests.diagnostics.remedies.cases import (
    CASES,
    ON_REAL_HOSTS,
    SCENES,
    UPSTREAM,
    places_run_by,
    results_on_real_hosts,
)
from tests.diagnostics.why.small_network import type_in
from tests.integration import needs

UPDATE = "add a case and run `python -m tests.diagnostics.remedies CASE`, or give the reason in places.txt"


def test_every_place_that_builds_a_fix_has_a_case_or_a_reason():
    listed = places.listed()
    names = {place.name for place in places.all_places()}
    assert not names - listed.keys(), UPDATE
    assert not listed.keys() - names, "places.txt lists places that are gone"
    assert not [
        case for case in listed.values() if case not in CASES | ON_REAL_HOSTS and not case.startswith(places.NOT_RUN)
    ]


@pytest.mark.essential(step=11)
@pytest.mark.long
@pytest.mark.parametrize("name", CASES)
def test_fix_removes_its_fault_and_changes_nothing_else(name):
    expected = {place for place, case in places.listed().items() if case == name and not places.is_compiled(place)}
    assert expected <= set(places_run_by(name))


@pytest.mark.parametrize(
    ("then", "complaint"),
    [
        ("lsp-set-enabled vm3 disabled", "after"),
        ("clear Logical_Switch_Port outside-physical options", "removes"),
        ("acl-add db to-lport 9 icmp drop", "closes"),
        ("""acl-add web to-lport 30001 'outport == "vm3"' allow""", "opens"),
    ],
)
def test_case_fails_if_its_fault_stays_or_something_else_changes(then, complaint):
    case = trial.Case("lsp-set-enabled vm3 disabled", "problems", "is disabled", then=then)
    with pytest.raises(AssertionError, match=complaint):
        trial.run(trial.healthy_lab(), case)


@pytest.mark.long
@pytest.mark.xfail(strict=True, reason="the fix lowers an ACL from the highest priority, whatever has the next one")
def test_exception_to_an_acl_of_the_highest_priority_makes_no_tie():
    net = trial.healthy_lab()
    type_in(net, "acl-add db to-lport 32767 tcp drop -- acl-add db to-lport 32766 tcp.dst==22 allow-related")
    for line in json.loads(net.sh("node1", "pyovn why --json vm1 vm2 tcp/80").out)["remedy"]:
        net.must("node1", line)
    assert "same priority" not in net.sh("node1", "pyovn why vm1 vm2 tcp/22").out


@pytest.mark.long
@pytest.mark.xfail(strict=True, reason="a port with the address `unknown` counts as right for any MAC address")
def test_wrong_mac_address_beside_unknown_is_found():
    net = trial.healthy_lab()
    type_in(net, "lsp-set-addresses vm3 '02:00:00:00:01:99 10.0.1.3' unknown -- lsp-set-port-security vm3")
    net.must("node2", "ovs-vsctl set Interface vm3 external_ids:attached-mac=02:00:00:00:01:03")
    assert "02:00:00:00:01:99" in net.sh("node2", "pyovn doctor").out


@pytest.mark.long
@pytest.mark.integration
@pytest.mark.reference
def test_commands_for_hosts_work_with_the_programs_of_upstream():
    needs.need("unshare", "nsenter", "ping")
    reference = os.environ["PYOVN_REFERENCE"]
    path = f"{reference}/bin:{reference}/sbin:{Path(sys.executable).parent}:{os.environ['PATH']}"
    results = results_on_real_hosts(UPSTREAM, environment=os.environ | {"PATH": path})
    assert results and not [result for result in results.values() if "error" in result]


@pytest.mark.long
@pytest.mark.integration
@pytest.mark.parametrize(
    "title", [pytest.param(title, marks=[pytest.mark.reference] * (title == "replaced programs")) for title in SCENES]
)
def test_fixes_that_need_real_hosts(title):
    needs.need("unshare", "nsenter", "ping", "openssl", "nft", "iptables")
    if title == "cluster" and not Path(needs.OVSDB_SERVER).exists():
        pytest.skip(f"needs Open vSwitch's {needs.OVSDB_SERVER}")
    results = results_on_real_hosts(title)
    assert not [result for result in results.values() if "error" in result]
    for place, case in places.listed().items():
        assert not case.startswith(f"{title}: ") or place in results[case]["places"]
