"""The API of the first release still behaves as it did. The expected bytes were encoded by the first release."""

import pkgutil
import subprocess
import sys
from importlib import import_module

import pytest
from pyovn.openflow.group_codec import sized_entries

from pyovn import forward_members
from pyovn.forwards.modules import MOVED_PACKAGES
from pyovn.lab import load, tutorial
from pyovn.lab.guest import Guest
from pyovn.openflow import (
    action_parse,
    commands,
    flow_codec,
    match10,
    message_registry,
    packet_codec,
    port_codec,
    session,
    statistics,
)
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.message_codec import decode, encode
from pyovn.openflow.wire.properties import encode_aligned
from pyovn.packet import icmp4, ipv4
from pyovn.schemas import sb

WEB = Match.of({"eth_type": 0x0800, "ip_proto": 6, "tcp_dst": 80})
SOURCE = Match.of({"eth_src": 0xFF})
PORT = session.Port(3, "eth0", 0x020000000003, current_speed_kbps=10)
PACKET = commands.PacketIn(b"frame", table=2, cookie=5, metadata=Match.of({"in_port": 3}))
ENCODED = {
    "match10": lambda: match10.encode(WEB),
    "counters": lambda: flow_codec.encode_counters(duration=(1, 2), idle=(3, 0), packets=4, size=5),
    "flow_mod": lambda: flow_codec.encode_flow_mod(
        commands.FlowMod(WEB, (action_parse.parse_action("output:2"),)), 6, 7
    ),
    "stats": lambda: flow_codec.encode_stats(statistics.FlowStats(WEB, (), packets=4), 4),
    "packet_in": lambda: packet_codec.encode_packet_in(PACKET, 1, 7, session.PacketInFormat.STANDARD),
    "packet_in2": lambda: packet_codec.encode_packet_in2(PACKET, 6),
    "port": lambda: port_codec.encode_port(PORT, 6) + port_codec.wide(3, 1) + port_codec.wide(3, 6),
    "aligned": lambda: encode_aligned(4, b"cookie"),
    "experimenter": lambda: encode(session.Experimenter(1, 2, b"data"), 4, 7),
    "part": lambda: message_registry.vendor_part_frame(19, 1, 7, b"data", more=True),
}
BYTES = {
    "match10": "0038204f000000000000000000000000000000000000080000060000000000000000000000000050",
    "counters": (
        "0000003480020008000000010000000280020208000000030000000080020808000000000000000480020a0800000000"
        "0000000500000000"
    ),
    "flow_mod": (
        "060e006000000007000000000000000000000000000000000000000000008000ffffffffffffffffffffffff00000000"
        "0001001580000a020800800014010680001c020050000000000400180000000000000010000000020000000000000000"
    ),
    "stats": (
        "004800000000000000000000800000000000000000000000000000000000000000000000000000040000000000000000"
        "0001001580000a020800800014010680001c020050000000"
    ),
    "packet_in": (
        "01040037000000070000232000000011ffffffff0005010200000000000000050006000000000000000000020003000000006672616d65"
    ),
    "packet_in2": (
        "000000096672616d65000000000000000003000502000000000400100000000000000000000000050005000501000000"
        "0006000c800000040000000300000000"
    ),
    "port": (
        "000000030048000002000000000300006574683000000000000000000000000000000000000000000000002000000000"
        "000000000000000000000000000000000000000a0000000000030000000000000000000300000000"
    ),
    "aligned": "0004000e00000000636f6f6b69650000",
    "experimenter": "0404001400000007000000010000000264617461",
    "part": "0111001c00000007ffff000100002320000000010000000064617461",
}


@pytest.mark.parametrize("name", ENCODED)
def test_openflow_encoders_of_the_first_release_api_produce_the_same_bytes(name):
    assert ENCODED[name]().hex() == BYTES[name]


def test_openflow_decoders_of_the_first_release_api_read_messages_and_refuse_bad_lengths():
    assert match10.decode(b"xx" + ENCODED["match10"](), 2) == WEB
    assert match10.can_encode(WEB) and not match10.can_encode(Match.of({"reg0": 1}))
    counters = ENCODED["counters"]()
    assert flow_codec.decode_counters(counters) == {0: (1, 2), 1: (3, 0), 4: (4,), 5: (5,)}
    assert flow_codec.counters_size(counters, 0) == len(counters)
    assert packet_codec.decode_packet_in2(ENCODED["packet_in2"]()) == PACKET
    assert port_codec.decode_ports(port_codec.encode_ports((PORT, PORT), 6), 6) == (PORT, PORT)
    assert list(sized_entries(b"\0\3a\0\4bc", 3)) == [b"\0\3a", b"\0\4bc"]
    group = commands.GroupMod(
        commands.GroupCommand.ADD, 1, commands.GroupType.SELECT, (), selection_method="hash", selection_fields=SOURCE
    )
    assert [(field.name, mask) for field, mask in decode(encode(group, 6, 7))[2].selection_fields] == [
        ("eth_src", 0xFF)
    ]
    assert action_parse.split_list("ct(commit,zone=1), drop") == ["ct(commit,zone=1)", "drop"]
    with pytest.raises(OpenFlowError) as caught:
        decode(b"short")
    assert caught.value.fault is Fault.BAD_LEN


def test_library_user_can_register_a_custom_openflow_message(monkeypatch):
    class Note(bytes):
        pass

    monkeypatch.setitem(message_registry._by_header, ("", 0xABCDEF, 1), [])
    message_registry.encodes(Note)(
        lambda note, version, xid: message_registry.vendor_frame(1, version, xid, note, 0xABCDEF)
    )
    message_registry.decodes_vendor(1, 0xABCDEF)(lambda body, version: Note(body))
    assert decode(encode(Note(b"hello"), 4, 7)) == (4, 7, b"hello")


def test_guests_and_nodes_keep_the_attributes_of_earlier_releases():
    net = load('[switch.s]\nsubnet = "10.0.0.0/24"\nvms = ["a", "b"]\ndhcp = true')
    a = net.vms["a"].guest
    b = net.vms["b"].guest
    node = net.nodes["node1"]
    here = int(a.address)
    there = int(b.address)
    assert a.dhcp.lease.interface == a.dhcp() and not node.uplink.dhcp
    a.add_route("10.9.0.0/16", b.address)
    assert (str(a.routes[0][0]), a.next_hop(0x0A090001), a.next_hop(there)) == ("10.9.0.0/16", there, there)
    with net.vms["a"].capture("icmp4.type == 0") as replies:
        a.send(ipv4.Ipv4(here, there, ipv4.ICMP, icmp4.build(icmp4.echo(icmp4.ECHO_REQUEST, 1, 1, b""))), net.now)
        net.wait(1)
    assert (len(replies), a.neighbors.mac(there)) == (1, b.mac_number)
    net.vms["b"].serve(80)
    connection = a.start_tcp(there, 80, net.now)
    node.agent_bell()
    node.switch_bell()
    net.wait(1)
    assert connection.connected and list(b.tcp.servers) == [80]
    assert "a" in {row.logical_port for row in node.sb.rows(sb.PortBinding).values()}
    assert a.start_dhcp(net.now + 1).started == net.now + 1


def test_guests_exchange_frames_through_the_api_of_the_first_release():
    a = Guest("a", 0x020000000001, "left")
    b = Guest("b", 0x020000000002, namespace="right")
    for guest, address in ((a, "10.0.0.1/24"), (b, "10.0.0.2/24")):
        guest.up = True
        guest.add_address(address)
    connection = a.start_tcp(int(b.address), 80, 0.0)
    a.tick(0.0)
    for sender, receiver in [(a, b), (b, a)] * 2:
        for frame in sender.take():
            receiver.receive(None, frame, 0.0)
    assert (a.namespace, b.namespace, connection.state.name) == ("left", "right", "REFUSED")


def test_old_tutorial_module_parses_and_runs_a_page():
    steps = tutorial.parse("```console\nnode1# echo a \\\n  b\na …\nnode1# false\n```\n")
    assert steps == [tutorial.Step("node1", "echo a b", ("a …",), 2), tutorial.Step("node1", "false", (), 5)]
    assert [each.as_written for each in tutorial.play(steps, load("hosts = 1").sh)] == [True, False]


@pytest.mark.parametrize(("old", "new"), MOVED_PACKAGES.items())
def test_the_modules_of_a_moved_package_keep_their_old_names(old, new):
    for found in pkgutil.walk_packages(import_module(new).__path__, f"{new}."):
        if not found.name.endswith("__main__"):
            module = import_module(found.name)
            earlier = import_module(old + found.name.removeprefix(new))
            assert earlier.__file__ == module.__file__ and (found.ispkg or earlier is module)
    with pytest.raises(ModuleNotFoundError):
        import_module(f"{old}.missing")


@pytest.mark.long
def test_python_m_pyovn_manual_still_writes_the_man_pages(tmp_path):
    subprocess.run([sys.executable, "-m", "pyovn.manual", tmp_path], check=True, capture_output=True, timeout=300)
    assert list(tmp_path.rglob("ovn-nbctl.8"))


@pytest.mark.parametrize("package", ["pyovn", "pyovn.diagnostics"])
def test_modules_of_the_diagnostics_keep_their_old_names(package):
    for old, new in {
        "why.answer": "engine.explain.answer",
        "why.gate": "tools.policy.gate",
        "reach.network": "model.network.view",
        "doctor.node": "tools.doctor.node",
        "map.server": "tools.web.server",
    }.items():
        assert import_module(f"{package}.{old}") is import_module(f"pyovn.diagnostics.{new}")


def test_renamed_methods_and_attributes_work_under_their_old_names():
    class Counter:
        __slots__ = ("total",)

        def add(self, amount):
            self.total += amount

    class DoubleCounter(Counter):
        def add(self, amount):
            self.total += 2 * amount

    forward_members(Counter, bump="add", count="total")
    counter = DoubleCounter()
    counter.count = 1
    counter.bump(amount=10)
    assert counter.total == counter.count == 21
    assert Counter.bump is Counter.add
