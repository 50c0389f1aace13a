"""`ovn-nbctl --preview`."""

from __future__ import annotations

import pytest

from pyovn.cli.why.preview import NOT_EXAMINED
from pyovn.why import difference
from tests.why.small_network import rows_of, type_in


def reachability(text):
    lines = text.partition("Reachability: ")[2].splitlines()
    assert lines[-5:] == ["Not examined:", *(f"  {limit}" for limit in NOT_EXAMINED), "Nothing was committed."]
    lines = lines[:-5]
    return [" ".join(line.split()) for line in lines]


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        ("acl-add db to-lport 9 'ip4.src == 10.0.1.2 && tcp.dst == 22' drop", ["lost for 1 pair", "lost vm1 → vm2 tcp/22"]),
        ("lr-route-del r1", ["lost for 3 pairs", "lost vm1, vm2, vm3 → the internet all"]),
        ("lb-add l 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web l", ["gained for 2 pairs", "gained vm1, vm3 → 10.0.9.9 tcp/80"]),
        ("lsp-del vm3 -- lsp-add db vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.2.3'", ["no change found"]),
        ("set Logical_Switch db external_ids:owner=me", ["no change found"]),
    ],
)
def test_it_tells_what_changes_and_commits_nothing(net, commands, expected):
    before = rows_of(net)
    assert reachability(net.must("node1", f"ovn-nbctl --wait=hv --preview {commands}")) == expected
    assert rows_of(net) == before


def test_rows_and_flows(net):
    assert net.must("node1", "ovn-nbctl --preview lsp-set-enabled vm2 disabled").splitlines()[:2] == [
        "Rows: 1",
        "  ~ Logical_Switch_Port vm2  enabled=false (was [])",
    ]
    said = net.must("node1", "ovn-nbctl --preview lr-policy-add r1 7 udp drop")
    assert "Logical flows: 1 gained, 0 lost\n  + router r1: lr_in_policy 7  udp  ⇒ drop;\n" in said


def test_an_address_set_changes_no_flow(net):
    type_in(net, "create Address_Set name=banned -- acl-add db to-lport 3 'ip4.src == $banned && udp.dst == 53' drop")
    said = net.must("node1", "ovn-nbctl --preview add Address_Set banned addresses 10.0.1.3")
    assert "0 gained, 0 lost" in said and reachability(said)[1:] == ["lost vm3 → vm2 udp/53"]


def test_mistakes_show(net):
    assert "New problems: 1\n" in net.must("node1", "ovn-nbctl --preview acl-add db to-lport 3 'tcp.dts == 22' drop")
    assert net.must("node1", "ovn-nbctl --preview --may-exist ls-add db") == "Nothing would change.\n"
    refused = net.sh("node1", "ovn-nbctl --preview set Logical_Switch_Port vm1 name=vm2")
    assert (refused.status, refused.out) == (1, "") and "constraint violation" in refused.err


def test_it_says_when_it_has_not_followed_everything(net, monkeypatch):
    monkeypatch.setattr(difference, "MAX_STEPS", 1)
    assert "nearest to the change were followed" in net.must("node1", "ovn-nbctl --preview lr-route-del r1")
    assert reachability(net.must("node1", "ovn-nbctl --preview=all lr-route-del r1"))[0] == "lost for 3 pairs"
