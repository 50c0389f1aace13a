"""The tools, the hosts and ovn-northd with the databases that upstream's main branch has compiled.

`reach/next_release.py` records them.
"""

import tarfile

import pytest

from pyovn.diagnostics.engine.reach.matches import actions_of
from pyovn.logical.tables import Pipeline
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.faulty_labs import lab_with
from tests.diagnostics.observe.watching import seen
from tests.diagnostics.reach.next_release import RECORDING, longer_pipeline, take_over
from tests.diagnostics.why.small_network import in_lab

NORTHD = "ovn-appctl -t ovn-northd"
SSH = "ip4.src == 10.0.1.3 && ip4.dst == 10.0.2.2 && ip.ttl == 9 && tcp.flags == 2 && tcp.dst == 22"


@pytest.mark.parametrize(
    ("question", "status", "said"),
    [
        ("vm1 internet", 0, "network physnet1"),
        ("--pipeline vm1 internet", 0, "the connection works"),
        ("--pipeline vm1 10.96.0.1 tcp/80", 0, "the connection works"),
        ("--pipeline vm1 vm3@10.0.1.3 tcp/80", 0, "the connection works"),
        (
            "vm1 vm2 tcp/22",
            1,
            "passes in a test copy of the network; the copy was compiled with the rules of OVN 26.03",
        ),
    ],
)
def test_why_answers_as_for_the_known_release(question, status, said, capsys):
    found = run_pyovn("why", [f"--nb={RECORDING}", *question.split()])
    out, err = capsys.readouterr()
    assert (found, said in out, "OVN 26.03.90" in err) == (status, True, True), out + err


def test_new_action_for_evpn_parses():
    (action,), _ = actions_of("reg9[5] = chk_evpn_arp(arp.tpa);", Pipeline.INGRESS, 26)
    assert action.format() == "reg9[5] = chk_evpn_arp(arp.tpa);"


def upgraded_lab(folder):
    """The small network with the recorded databases. It needs `longer_pipeline`."""
    lab = in_lab()
    with tarfile.open(RECORDING) as archive:
        take_over(lab, {name: archive.extractfile(f"{name}.db").read() for name in ("nb", "sb")}, folder)
    return lab


@pytest.mark.long
def test_hosts_follow_an_upgrade_and_a_downgrade_of_northd(tmp_path):
    with longer_pipeline():
        lab = upgraded_lab(tmp_path)
        assert "table=128" in lab.must("node1", "ovs-ofctl -O OpenFlow15 dump-flows br-int")
        for address in ("1.1.1.1", "10.0.1.3", "10.0.2.2"):
            lab.must("node1", f"ip netns exec vm1 ping -c 1 -W 3 {address}")
        assert lab.sh("node2", "pyovn doctor").status == 0
        lab.must("node1", f"{NORTHD} resume && ovn-nbctl --wait=hv sync")
        assert max(flow.table_id for flow in lab.rows(sb.LogicalFlow)) == 33
        lab.must("node1", "ip netns exec vm1 ping -c 1 1.1.1.1")


@pytest.mark.long
@pytest.mark.parametrize(
    ("sender", "mac", "said"),
    [
        ('inport == "vm3" && eth.src == 02:00:00:00:01:03', "02:00:00:00:01:01", "ACL to-lport 1000 of switch db"),
        ('inport == "vm2" && eth.src == 02:00:00:00:02:02', "02:00:00:00:02:99", "02:00:00:00:02:99"),
    ],
    ids=["ACL", "new last table"],
)
def test_observe_names_the_cause_of_a_drop_under_the_next_release(sender, mac, said, tmp_path):
    with longer_pipeline():
        lab = upgraded_lab(tmp_path)
        flow = f"{sender} && eth.dst == {mac} && {SSH}"
        lines = seen(lab, lambda: lab.must("node2", f"ovn-appctl -t ovn-controller inject-pkt '{flow}'"), host="node2")
        assert any("dropped" in line and said in line for line in lines), lines


def lengthened(lab, last):
    """Let the last table of the switches' ingress pipeline have this number."""
    lab.must("node1", f"{NORTHD} pause")
    flows = [row for row in lab.rows(sb.LogicalFlow) if row.external_ids.get("stage-name") == "ls_in_l2_unknown"]
    commands = [f"set Logical_Flow {row.uuid} table_id={last}" for row in flows]
    for switch in (row for row in lab.rows(sb.DatapathBinding) if "logical-switch" in row.external_ids):
        jump = f"match=1 actions='\"next({last});\"' external_ids:stage-name=ls_in_new"
        commands.append(f"create Logical_Flow logical_datapath={switch.uuid} pipeline=ingress table_id=33 {jump}")
    lab.must("node1", f"ovn-sbctl {' -- '.join(commands)}")
    lab.wait(1)
    return lab


@pytest.mark.long
def test_hosts_run_the_longest_pipeline_for_which_openflow_has_room():
    with longer_pipeline():
        lab = lengthened(in_lab(), 97)
        lab.must("node1", "ip netns exec vm1 ping -c 1 -W 3 1.1.1.1")
        assert "the connection works" in lab.must("node1", "pyovn why --pipeline vm1 internet")
        assert not lab.must("node1", "ovn-appctl -t ovn-controller debug/unusable-flows")


@pytest.mark.long
def test_longer_pipeline_is_reported_by_the_hosts_and_followed_by_the_tools():
    with longer_pipeline():
        lab = lengthened(in_lab(), 98)
        assert "room for only 98 tables of the ingress pipeline" in lab.sh("node1", "pyovn doctor").out
        assert lab.sh("node1", "pyovn why --no-hosts vm1 internet").status == 0
        assert lab.sh("node1", "ip netns exec vm1 ping -c 1 -W 3 1.1.1.1").status != 0
        for options in ("", "--pipeline"):
            answer = lab.sh("node1", f"pyovn why {options} vm1 internet")
            assert answer.status != 0, answer.out


@pytest.mark.long
def test_flow_that_does_not_parse_is_counted_and_reported_while_it_exists():
    lab = lab_with("acl-add web to-lport 9 'novelty == 1' allow")
    assert "novelty == 1" in lab.must("node1", "ovn-appctl -t ovn-controller debug/unusable-flows")
    assert "ovn-controller leaves out 1 logical flow that it cannot parse" in lab.sh("node1", "pyovn doctor").out
    lab.must("node1", "ovn-nbctl --wait=hv acl-del web")
    assert not lab.must("node1", "ovn-appctl -t ovn-controller debug/unusable-flows")


@pytest.mark.long
def test_northd_does_not_take_over_a_newer_database_with_features_that_it_lacks(caplog):
    lab = lab_with("")
    lab.must("node1", f"{NORTHD} pause")
    route = (
        "--id=@r create Logical_Router_Static_Route ip_prefix=10.9.0.0/16 nexthop=discard "
        "options:override-connected=true"
    )
    newer = "set NB_Global . options:northd_internal_version=26.09.0-21.11.0-82.14"
    lab.must("node1", f"ovn-nbctl {newer} -- {route} -- add Logical_Router r1 static_routes @r && {NORTHD} resume")
    lab.wait(1)
    assert "paused" in lab.must("node1", f"{NORTHD} status")
    assert "lacks: Logical_Router_Static_Route options:override-connected" in caplog.text
    assert all(row.options["northd_internal_version"].startswith("26.09") for row in lab.rows(nb.NBGlobal))
    lab.must("node1", f"ovn-nbctl lr-route-del r1 10.9.0.0/16 && {NORTHD} resume && ovn-nbctl --wait=sb sync")
