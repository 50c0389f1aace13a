"""`pyovn doctor` compares the flows of the integration bridge with those that ovn-controller wants."""

import json

import pytest

from pyovn.core.management import COMPARE_FLOWS, COMPARISON_S, FLOW_DIFFERENCES
from pyovn.lab.daemons.bridge_session import BridgeSession
from pyovn.openflow.channel import LocalChannel
from pyovn.openflow.message import FlowStatsReply
from tests.diagnostics.faulty_labs import lab_with, pings

OFCTL = "ovs-ofctl -O OpenFlow15"
APPCTL = "ovn-appctl -t ovn-controller"


def check(lab, host="node2"):
    return next(
        each for each in json.loads(lab.sh(host, "pyovn doctor --json").out)["checks"] if each["name"] == "flows"
    )


def is_clean(result):
    return result["status"] == "passed" and not result["notes"]


@pytest.mark.parametrize(
    ("change", "fault", "is_added"),
    [
        ("mod-flows br-int table=0,in_port=vm3,actions=drop", "br-int has 1 modified flow", False),
        (
            f"del-flows br-int table=0,in_port=vm3 && {OFCTL} add-flow br-int in_port=vm3,actions=drop",
            "br-int lacks 1 flow",
            True,
        ),
        ("add-flow br-int in_port=vm3,actions=drop", "", True),
    ],
    ids=["modified", "replaced", "added"],
)
def test_changed_flow_is_named_and_the_fixes_work(change, fault, is_added):
    lab = lab_with(f"node2# {OFCTL} {change}")
    result = check(lab)
    port = lab.must("node2", "ovs-vsctl get Interface vm3 ofport").strip()
    assert not pings(lab, "10.0.1.3")
    assert [each["problem"].startswith(fault) for each in result["faults"]] == [True] * bool(fault) and len(
        result["notes"]
    ) == is_added
    for each in (*result["faults"], *result["notes"]):
        assert f"in_port={port} " in each["evidence"]
        lab.must("node2", each["fix"])
    assert is_clean(check(lab)) and pings(lab, "10.0.1.3")


def test_flows_that_were_saved_and_restored_as_text_are_not_modified():
    """Upstream's `ovs-ctl restart` does this."""
    lab = lab_with("lb-add lb 10.0.9.9:53 10.0.1.3:53 udp -- ls-lb-add web lb -- lr-lb-add r1 lb")
    dump = f"{OFCTL} dump-flows --no-names --no-stats br-int"
    assert "dec_ttl()" in lab.must("node2", dump)
    lab.must("node2", f"{dump} >flows && {OFCTL} --bundle replace-flows br-int flows")
    assert "dec_ttl()" not in lab.must("node2", dump)
    assert is_clean(check(lab))


def test_learned_flows_are_expected():
    lab = lab_with(
        "lb-add lb 10.0.9.9:53 10.0.1.3:53 udp -- ls-lb-add web lb -- set Load_Balancer lb options:affinity_timeout=600"
    )
    lab.sh("node1", "echo hello | ip netns exec vm1 nc -u -w 1 10.0.9.9 53")
    assert "idle_timeout=600" in lab.must("node1", f"{OFCTL} dump-flows br-int table=78") and is_clean(
        check(lab, "node1")
    )


def test_updates_go_on_during_a_comparison_and_are_no_difference(monkeypatch):
    lab = lab_with("acl-add web to-lport 9 udp drop")
    held = []
    send = LocalChannel.send

    def hold_dump(channel, message, xid=None):
        return (
            held.append((channel, message, xid)) if isinstance(message, FlowStatsReply) else send(channel, message, xid)
        )

    monkeypatch.setattr(LocalChannel, "send", hold_dump)
    lab.must("node2", f"{APPCTL} {COMPARE_FLOWS}")
    lab.must("node1", "ovn-nbctl --wait=hv acl-del web -- acl-add web to-lport 9 icmp drop")
    assert held and not pings(lab, "10.0.1.3") and not lab.must("node2", f"{APPCTL} {FLOW_DIFFERENCES}").strip()
    for arguments in held:
        send(*arguments)
    lab.must("node2", f"{APPCTL} version")
    assert lab.must("node2", f"{APPCTL} {FLOW_DIFFERENCES}") == "{}\n"


def test_comparison_that_gets_no_flows_ends_as_not_checked(monkeypatch):
    lab = lab_with("")
    with monkeypatch.context() as patch:
        patch.setattr(BridgeSession, "turn", lambda *_: False)
        lab.must("node2", f"{APPCTL} {COMPARE_FLOWS}")
        lab.wait(COMPARISON_S - 1)
        assert check(lab)["not_checked"] == f"the switch has not sent all flows within {COMPARISON_S} s"
    assert is_clean(check(lab))
