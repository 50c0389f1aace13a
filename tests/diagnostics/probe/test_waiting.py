"""`pyovn why --probe` on another host of the path, while the sender's host runs the same command."""

import pytest

from pyovn.vswitch.tunnel.unknown_source import UNKNOWN_SOURCE
from tests.diagnostics.probe.cloud import filter_frames, probe, translate_source, while_waiting


def both(net, question, waiter="n2", sender="n1"):
    done = while_waiting(net, f"pyovn why --probe {question}", waiter=waiter, sender=sender)
    return done.status, done.out + done.err


def test_waiting_host_tells_that_the_probe_arrived_went_on_and_was_answered(net):
    status, text = both(net, "vm1 vm2 tcp/80")
    assert status == 2 and "only n1 shows whether that returns" in text and "now run the same command on n1" in text, (
        text
    )
    assert (
        "a TCP SYN arrived through the tunnel from 192.168.0.1, was delivered to the device of vm2, and was answered"
        in text
    )
    assert "a TCP SYN of 1500 bytes arrived" in text


def test_nat_between_the_hosts_is_named_and_the_switch_logs_its_address(net, undo, caplog):
    undo(translate_source(net, "192.168.0.1", "192.168.0.77"))
    before = UNKNOWN_SOURCE.count
    status, text = both(net, "vm1 vm2 icmp")
    assert UNKNOWN_SOURCE.count >= before + 3
    assert status == 1 and "from 192.168.0.1 arrive on n2 with the source 192.168.0.77" in text, text
    assert caplog.text.count("no tunnel has the remote_ip 192.168.0.77") == 1


@pytest.mark.long
def test_nat_on_the_way_back_is_named_by_the_sender(net, undo):
    undo(translate_source(net, "192.168.0.2", "192.168.0.77"))
    status, text = probe(net, "vm1 vm2 icmp")
    assert status == 1 and "from 192.168.0.2 arrive on n1 with the source 192.168.0.77" in text, text


@pytest.mark.long
def test_waiting_host_shows_a_guest_that_does_not_answer(net, undo):
    undo("vm2", "ip addr add 10.0.2.2/24 dev vm2; ip route replace default via 10.0.2.1")
    net.must("vm2", "ip addr del 10.0.2.2/24 dev vm2")
    status, text = both(net, "vm1 10.0.2.2 icmp")
    assert (status, text.splitlines()[0]) == (
        1,
        "no: vm2 does not answer for its address 10.0.2.2: the guest is down, or has another address",
    )


@pytest.mark.long
def test_waiting_gateway_probes_its_next_hop(net, undo):
    net.must("vm3", "ping -c 1 1.1.1.1")
    undo(filter_frames(net, "n1", "eth1", lambda frame: False))
    status, text = both(net, "vm3 1.1.1.1 icmp", waiter="n1", sender="n2")
    assert (status, text.splitlines()[0]) == (1, "no: the next hop 172.16.0.1 of r1-outside does not answer"), text


@pytest.mark.long
def test_waiting_ends_without_a_probe_and_ignores_other_traffic(net):
    net.must("vm1", "ping -c 20 10.0.2.2 &")
    status, text = probe(net, "vm1 vm2 icmp", "n2")
    assert status == 2 and "no probe has arrived on n2" in text, text


def test_host_that_is_cut_off_says_so_instead_of_waiting(net, undo):
    undo(net.underlay.filtered.clear)
    net.underlay.filtered.add((net.nodes["n2"].address, 6642))
    status, text = probe(net, "vm1 vm2 icmp", "n2")
    assert status == 2 and text.startswith(
        "pyovn why: cannot probe without the southbound database: tcp:192.168.0.1:6642"
    ), text
