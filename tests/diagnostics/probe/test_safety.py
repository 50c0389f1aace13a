"""A probe is safe in production: the questions that are refused, the packets that are sent, and the state
that stays.
"""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from pyovn.diagnostics.tools.probe import session
from pyovn.diagnostics.tools.probe.headers import ARP, headers_of, tunneled
from pyovn.packet import dhcp4, tcp
from pyovn.packet.address import format_ipv4, parse_mac
from pyovn.packet.flow import ICMP, TCP
from tests.diagnostics.probe.cloud import capture, checks, filter_frames, nb, probe

ROUTER_MAC = parse_mac("02:00:ac:10:00:0a")


@contextmanager
def packets_of(net, host):
    """Collects the packets that the devices of a host and of its VMs send or receive, without their tunnel headers."""
    packets = []
    captures = [device.capture() for device in net.nodes[host].devices.guests.values()]
    yield packets
    for recording in captures:
        recording.stop()
        packets += (tunneled(each) or each for seen in recording if (each := headers_of(seen.frame)))


@pytest.fixture
def packet_outs(net, monkeypatch):
    """The packets of all packet-outs that commands on the hosts send."""
    sent = []
    for node in net.nodes.values():

        def record(words, *rest, real=node.shell.programs["ovs-ofctl"]):
            if "packet-out" in words:
                sent.append(headers_of(bytes.fromhex(words[-1].split()[1].removeprefix("packet="))))
            return real(words, *rest)

        monkeypatch.setitem(node.shell.programs, "ovs-ofctl", record)
    return sent


@pytest.mark.parametrize(
    ("question", "reason"),
    [
        ("web vm2", "one sender, one target and one port"),
        ("vm1 @db_vms", "one sender, one target and one port"),
        ("vm1 10.0.2.0/24", "one sender, one target and one port"),
        ("--from vm1 icmp", "one sender, one target and one port"),
        ("vm1 vm2,vm3", "one sender, one target and one port"),
        ("vm1 vm2 tcp/80-81", "one sender, one target and one port"),
        ("vm1 vm2 tcp", "one sender, one target and one port"),
        ("vm1 vm2 tcp/80 icmp", "one sender, one target and one port"),
        ("vm1 224.0.0.1", "not a unicast address"),
        ("vm1 255.255.255.255", "not a unicast address"),
        ("vm1 vm2 udp/123", "cannot send udp/123"),
        ("vm1@10.0.1.3 vm2", "only the VM's own addresses, and 10.0.1.3 is none"),
        ("internet vm1", "sends from the port of a VM"),
        ("vm3 vm2 icmp", "the probe has to start on n2; nothing was sent"),
        ("vm1 nobody", "there is no port, VM or address nobody"),
        ("vm1 dns 'a b'", "is not a DNS name"),
        ("--size=20 vm1 vm2", "68 to 65535 bytes"),
        ("--size=big vm1 vm2", "68 to 65535 bytes"),
        ("--size=900 vm1 dhcp", "--size does not go with dhcp"),
        ("--no-hosts vm1 vm2", "--probe does not go with --no-hosts"),
        ("--history vm1 vm2", "--probe does not go with --history"),
        ("--sb=copy.db vm1 vm2", "needs the running databases"),
    ],
)
def test_refused_question_gets_one_line_and_sends_nothing(net, packet_outs, question, reason):
    status, text = probe(net, question)
    assert (status, text.count("\n"), packet_outs) == (2, 1, []) and reason in text, text


def test_port_without_addresses_is_refused(net, packet_outs):
    nb(net, "lsp-set-addresses vm4 unknown")
    status, text = probe(net, "vm4 vm1 icmp")
    assert (status, packet_outs) == (2, []) and "the databases do not have those of vm4" in text, text


def test_nothing_is_sent_without_the_option(net, packet_outs):
    for line in ("why vm1 vm2 tcp/80", "why --size=1400 vm1 vm2 icmp", "why p1 dhcp", "doctor"):
        net.must("n1", f"pyovn {line}")
    assert packet_outs == []


def test_few_packets_go_to_the_target_and_the_router_and_complete_no_connection(net, packet_outs):
    with packets_of(net, "n2") as packets:
        assert probe(net, "vm1 vm2 tcp/80")[0] == 0
        net.wait(1)
    # One packet asks the sender's own guest for its address, and claims none.
    to_guest = packet_outs.pop(next(at for at, each in enumerate(packet_outs) if not each.source))
    assert (to_guest.protocol, format_ipv4(to_guest.destination)) == (ARP, "10.0.1.2")
    assert {format_ipv4(each.destination) for each in packet_outs} == {"10.0.1.1", "10.0.2.2"} and len(
        packet_outs
    ) <= 10
    assert {(format_ipv4(each.source), each.source_mac) for each in packet_outs} == {
        ("10.0.1.2", net.device("vm1").stack.mac)
    }
    to_server = [each for each in packets if each.protocol == TCP and each.number(2) == 80]
    assert {each.number(13, 1) for each in to_server} == {tcp.SYN, tcp.RST}


def test_source_port_is_that_of_no_tracked_connection(net, packet_outs, monkeypatch):
    monkeypatch.setattr(session, "SOURCE_PORTS", range(50001, 50005))
    net.vms["vm1"].send(
        "tcp && tcp.flags == 2 && tcp.src == 50001 && tcp.dst == 82 && ip4.dst == 10.0.1.4 "
        "&& eth.dst == 02:00:0a:00:01:04"
    )
    net.wait(0.1)
    assert probe(net, "--size=100 vm1 vm4 tcp/80")[0] == 0
    source_ports = {each.number(0) for each in packet_outs if each.protocol == TCP}
    ping_ids = {each.number(4) for each in packet_outs if each.protocol == ICMP}
    assert source_ports | ping_ids == {50002, 50003, 50004}
    assert "use all source ports" in probe(net, "vm1 vm4 tcp/80")[1]


def test_routers_mac_address_is_used_only_on_the_host_that_holds_its_port(net, undo, packet_outs):
    undo(filter_frames(net, "outside", "eth0", lambda frame: False))
    probe(net, "vm3 1.1.1.1 icmp", "n2")
    checks(net, "n2")
    assert packet_outs and all(each.source_mac != ROUTER_MAC for each in packet_outs)
    probe(net, "vm1 1.1.1.1 icmp")
    assert {each.protocol for each in packet_outs if each.source_mac == ROUTER_MAC} == {ARP}


@pytest.mark.long
def test_routers_mac_address_is_not_used_after_its_port_has_moved(net, undo, packet_outs, monkeypatch):
    undo(filter_frames(net, "outside", "eth0", lambda frame: False))
    run = session.Session.run

    def move_first(*arguments):
        monkeypatch.setattr(session.Session, "run", run)
        nb(net, "lrp-del-gateway-chassis r1-outside n1 -- lrp-set-gateway-chassis r1-outside n2")
        return run(*arguments)

    monkeypatch.setattr(session.Session, "run", move_first)
    probe(net, "vm1 1.1.1.1 icmp")
    assert packet_outs and all(each.source_mac != ROUTER_MAC for each in packet_outs)


@pytest.mark.long
def test_interface_of_a_port_that_another_host_has_sends_nothing(net, undo, packet_outs):
    nb(net, "lsp-set-options vm3 requested-chassis=n2")
    undo("n1", "ovs-vsctl del-port twin")
    net.must("n1", "ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3")
    net.sync()
    assert probe(net, "vm3 vm2 icmp")[0] == 2 and packet_outs == []


def test_dhcp_probe_is_a_discovery(net, packet_outs):
    status, text = probe(net, "p1 dhcp")
    assert status == 0 and "a DHCP discovery got an offer of 172.16.1.11" in text, text
    discovery, conflict_check = packet_outs
    assert dhcp4.parse(discovery.body[8:]).message_type == dhcp4.DISCOVER
    assert (conflict_check.protocol, conflict_check.source) == (ARP, 0)


def test_probes_change_no_flow_and_no_row(net):
    def state():
        flows = [sorted(net.must(host, "ovs-ofctl --no-stats dump-flows br-int").splitlines()) for host in net.hosts()]
        return (
            flows,
            net.must("n1", "ovn-sbctl list MAC_Binding -- list FDB -- list Port_Binding"),
            net.must("n1", "ovn-nbctl show"),
        )

    before = state()
    assert probe(net, "vm1 vm2 tcp/80")[0] == 0
    net.wait(1)
    assert state() == before


def test_question_without_the_option_loads_no_probes():
    modules = "pyovn.commands.why.replies, pyovn.diagnostics.tools.doctor.report, pyovn.command_io.local_system"
    loaded = subprocess.check_output(
        [sys.executable, "-c", f"import sys, {modules}; print(*sys.modules)"], text=True
    ).split()
    assert {name for name in loaded if name.startswith("pyovn.diagnostics.tools.probe.")} == set()


def test_capture_sends_nothing_even_to_locate_a_loss(net, undo, packet_outs):
    net.must("vm1", "ping -c 1 1.1.1.1")
    undo(filter_frames(net, "n1", "eth1", lambda frame: False))
    status, text = capture(net, "vm1 1.1.1.1", "ping -c 1 -W 1 1.1.1.1")
    assert (status, packet_outs) == (2, []), text


def test_router_does_not_ask_from_an_address_that_another_machine_has(net, undo, packet_outs):
    undo("outside", "ip addr del 172.16.0.10/32 dev eth0")
    net.must("outside", "ip addr add 172.16.0.10/32 dev eth0")
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert status == 1, text
    assert text.startswith("no: another machine on the physical network outside has the address 172.16.0.10")
    assert ROUTER_MAC not in [each.source_mac for each in packet_outs]


@pytest.mark.long
def test_probe_takes_no_address_from_the_router_of_another_tenant(net, packet_outs):
    nb(
        net,
        "lr-add r2 -- ls-add ext2 -- lrp-add r2 r2-ext2 02:00:00:00:99:99 172.16.0.10/24 "
        "-- lsp-add-router-port ext2 ext2-r2 r2-ext2 -- lsp-add-localnet-port ext2 ext2-wire outside "
        "-- lrp-set-gateway-chassis r2-ext2 n2",
    )
    net.wait(5)
    status, text = probe(net, "vm1 1.1.1.1 icmp")
    assert status != 0, text
    assert "both have the address 172.16.0.10" in text.splitlines()[0]
    assert ROUTER_MAC not in [each.source_mac for each in packet_outs]
