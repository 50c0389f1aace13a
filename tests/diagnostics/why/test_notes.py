"""Tests for the notes that accompany a verdict."""

from __future__ import annotations

import json

import pytest

from pyovn.diagnostics.engine.explain.answer import explain
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, find_end
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import vswitch
from tests.diagnostics.reach.networks import read
from tests.diagnostics.why.small_network import in_lab, type_in


def with_tunnel(net, **columns):
    """The answer on node1, with `columns` set in the Interface row of its tunnel."""
    plain = {
        "external_ids": {},
        "error": [],
        "mtu": 1500,
        "options": {},
        "status": {"tunnel_egress_iface": "ens3"},
        "bfd_status": {},
        "ingress_policing_rate": 0,
        "ingress_policing_kpkts_rate": 0,
    }
    interfaces = [
        plain | {"external_ids": {"iface-id": "vm1"}},
        plain | {"options": {"remote_ip": "192.168.0.2"}} | columns,
    ]
    network = read(net)
    return explain(
        Question(
            network,
            find_end(network, "vm1"),
            find_end(network, "vm2"),
            PacketKind(),
            interfaces=typed_rows(vswitch.Interface, interfaces),
        )
    )


def test_small_underlay_mtu_gets_a_note(net):
    assert with_tunnel(net).notes == (
        "packets above 1442 bytes do not fit through the tunnels: the tunnel adds 58 bytes, and ens3 of node1 has the "
        "MTU 1500; set the MTU 1442 in the VMs",
    )
    assert with_tunnel(net, mtu=1558).notes == ()


def test_bfd_state_is_read_from_the_local_tunnel_interface(net):
    assert with_tunnel(net, bfd_status={"state": "down"}).sentence.startswith("BFD is down on the tunnel between node1")


def test_why_reports_a_missing_provider_bridge_on_the_local_host(net):
    network = read(net)
    interfaces = [{"name": "vm1", "external_ids": {"iface-id": "vm1"}}]
    found = explain(
        Question(
            network,
            find_end(network, "vm1"),
            INTERNET,
            PacketKind(),
            interfaces=typed_rows(vswitch.Interface, interfaces),
        )
    )
    assert found.sentence == "node1 has no bridge br-ex for the physical network physnet1"


def test_why_notes_that_gateway_mtu_limits_the_packet_size(net):
    type_in(net, "set Logical_Router_Port r1-outside options:gateway_mtu=1400")
    assert "above 1400 bytes do not fit through the router's gateway_mtu: its port r1-outside has" in net.must(
        "node1", "pyovn why vm1 internet"
    )


def test_why_notes_a_host_that_has_not_applied_the_latest_changes(net):
    net.stop("node2", "ovn-controller")
    net.sh("node1", "ovn-nbctl --wait=hv --timeout=2 sync")
    output = net.sh("node1", "pyovn why vm1 vm2").out
    net.start("node2", "ovn-controller")
    assert "node2 has not applied the latest changes; is ovn-controller running there?" in output


@pytest.mark.long
def test_drop_on_a_host_that_is_behind_is_unknown(net):
    type_in(net, "acl-add web from-lport 1 udp drop")
    net.stop("node2", "ovn-controller")
    net.sh("node1", "ovn-nbctl --wait=hv --timeout=2 acl-add db to-lport 1 icmp drop")
    ping, behind, current = (
        net.sh("node1", line)
        for line in ("ip netns exec vm1 ping -c 2 -W 1 10.0.2.2", "pyovn why vm1 vm2", "pyovn why vm1 vm2 udp/53")
    )
    tables = [net.sh("node1", f"pyovn why --from vm1 --to {target} icmp").out for target in ("any", "vm2,vm3")]
    questions = "vm1,vm3 vm2 icmp", "vm1 vm2,vm3 udp/53"
    on_late, on_current = (json.loads(net.sh("node1", f"pyovn why --json {words}").out) for words in questions)
    net.start("node2", "ovn-controller")
    assert all("the table may not hold yet: node2 has not applied" in table for table in tables), tables
    assert [(bool(each["unknown"]), bool(each["nothing"]), each["certain"]) for each in (on_late, on_current)] == [
        (True, False, False),
        (False, True, True),
    ]
    assert (ping.status, behind.status, current.status) == (0, 2, 1), behind.out
    assert behind.out.startswith("unknown: ACL to-lport 1") and "node2 has not applied the latest changes" in behind.out


def test_packet_that_leaves_through_a_host_that_is_behind_is_not_doubted(net):
    type_in(net, "lr-route-add r1 10.0.2.2/32 172.16.0.254")
    expected = net.sh("node1", "pyovn why --no-preview vm1 vm2")
    net.stop("node1", "ovn-controller")
    net.sh("node1", "ovn-nbctl --wait=hv --timeout=2 sync")
    outcome = net.sh("node1", "pyovn why --no-preview vm1 vm2")
    net.start("node1", "ovn-controller")
    assert (outcome.status, expected.status) == (1, 1), outcome.out


def test_host_whose_controller_has_exited_may_still_forward_without_tunnels():
    net = in_lab()
    type_in(net, "lsp-set-options vm2 requested-chassis=node2 -- lsp-set-options vm3 requested-chassis=node2")
    net.must("node2", "ovn-appctl -t ovn-controller exit")
    for (source, host), status in {("vm3", "node2"): 2, ("vm1", "node1"): 1}.items():
        outcome = net.sh("node1", f"pyovn why {source} vm2")
        ping = net.sh(host, f"ip netns exec {source} ping -c 2 -W 1 10.0.2.2")
        assert (outcome.status, ping.status == 0) == (status, status == 2), outcome.out
        assert "or whose ovn-controller has been stopped" in outcome.out and "ovn-ctl start_controller" in outcome.out
        assert "rejects the fix" not in outcome.out


def test_floating_ip_on_a_host_whose_controller_has_exited_is_unknown():
    net = in_lab()
    type_in(
        net,
        "lsp-set-options vm2 requested-chassis=node2 -- lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2 vm2 "
        "02:00:00:00:03:09",
    )
    net.must("node2", "ovn-appctl -t ovn-controller exit")
    outcome = net.sh("node1", "pyovn why internet 172.16.0.9")
    assert net.must("outside", "ping -c 2 -W 1 172.16.0.9") and outcome.out.startswith(
        "unknown: vm2 may only be on host node2"
    ), outcome.out


def test_port_without_an_ip_address_gets_a_note(net):
    type_in(net, "lsp-set-addresses vm3 02:00:00:00:01:03")
    assert "so 10.0.1.254 is assumed; give its address as vm3@ADDRESS" in net.must("node1", "pyovn why vm2 vm3")
