"""The tools, the hosts and ovn-northd with the databases that upstream's main branch has compiled. `reach/next_release.py` records them."""

import tarfile

import pytest

from pyovn.diagnostics.reach.matches import actions_of
from pyovn.logical.tables import Pipeline
from pyovn.programs.subcommands import why
from pyovn.schemas import nb, sb
from tests.diagnostics.reach.next_release import RECORDING, longer_pipeline, take_over
from tests.diagnostics.test_catalogue import lab_with
from tests.diagnostics.why.small_network import in_lab

NORTHD = "ovn-appctl -t ovn-northd"


@pytest.mark.sampled(step=3)
@pytest.mark.parametrize(
    ("question", "status", "said"),
    [
        ("vm1 internet", 0, "network physnet1"),
        ("--pipeline vm1 internet", 0, "the connection works"),
        ("--pipeline vm1 10.96.0.1 tcp/80", 0, "the connection works"),
        ("--pipeline vm1 vm3@10.0.1.3 tcp/80", 0, "the connection works"),
        ("vm1 vm2 tcp/22", 1, "passes in a test copy of the network; the copy was compiled with the rules of OVN 26.03"),
    ],
)
def test_why_answers_as_for_the_known_release(question, status, said, capsys):
    found, (out, err) = why.main([f"--nb={RECORDING}", *question.split()]), capsys.readouterr()
    assert (found, said in out, "OVN 26.03.90" in err) == (status, True, True), out + err


def test_new_action_for_evpn_parses():
    (action,), _ = actions_of("reg9[5] = chk_evpn_arp(arp.tpa);", Pipeline.INGRESS, 26)
    assert action.format() == "reg9[5] = chk_evpn_arp(arp.tpa);"


@pytest.mark.long
def test_hosts_follow_an_upgrade_and_a_downgrade_of_northd(tmp_path):
    with longer_pipeline(), tarfile.open(RECORDING) as archive:
        lab = in_lab()
        take_over(lab, {name: archive.extractfile(f"{name}.db").read() for name in ("nb", "sb")}, tmp_path)
        assert "table=128" in lab.must("node1", "ovs-ofctl -O OpenFlow15 dump-flows br-int")
        for address in ("1.1.1.1", "10.0.1.3", "10.0.2.2"):
            lab.must("node1", f"ip netns exec vm1 ping -c 1 -W 3 {address}")
        assert lab.sh("node2", "pyovn doctor").status == 0
        lab.must("node1", f"{NORTHD} resume && ovn-nbctl --wait=hv sync")
        assert max(flow.table_id for flow in lab.rows(sb.LogicalFlow)) == 33
        lab.must("node1", "ip netns exec vm1 ping -c 1 1.1.1.1")


@pytest.mark.long
def test_flow_that_does_not_parse_is_counted_and_reported_while_it_exists():
    lab = lab_with("acl-add web to-lport 9 'novelty == 1' drop")
    assert "novelty == 1" in lab.must("node1", "ovn-appctl -t ovn-controller debug/unusable-flows")
    assert "ovn-controller leaves out 1 logical flow that it cannot parse" in lab.sh("node1", "pyovn doctor").out
    lab.must("node1", "ovn-nbctl --wait=hv acl-del web")
    assert not lab.must("node1", "ovn-appctl -t ovn-controller debug/unusable-flows")


@pytest.mark.long
def test_northd_does_not_take_over_a_newer_database_with_features_that_it_lacks(caplog):
    lab = lab_with("")
    lab.must("node1", f"{NORTHD} pause")
    route = "--id=@r create Logical_Router_Static_Route ip_prefix=10.9.0.0/16 nexthop=discard options:override-connected=true"
    newer = "set NB_Global . options:northd_internal_version=26.09.0-21.11.0-82.14"
    lab.must("node1", f"ovn-nbctl {newer} -- {route} -- add Logical_Router r1 static_routes @r && {NORTHD} resume")
    lab.wait(1)
    assert "paused" in lab.must("node1", f"{NORTHD} status")
    assert "lacks: Logical_Router_Static_Route options:override-connected" in caplog.text
    assert all(row.options["northd_internal_version"].startswith("26.09") for row in lab.rows(nb.NBGlobal))
    lab.must("node1", f"ovn-nbctl lr-route-del r1 10.9.0.0/16 && {NORTHD} resume && ovn-nbctl --wait=sb sync")
