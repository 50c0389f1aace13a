"""Tests the dispatcher of packet-ins: the effect of each opcode, and that invalid packets are dropped."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.facts import Fact
from pyovn.controller.pinctrl.dispatch import Dispatcher
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn, PacketOut, Resume
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.row import defaults_of, make
from pyovn.query import Engine
from pyovn.schemas import sb
from tests.controller.pinctrl.frames import dhcp, solicit6, udp4
from tests.controller.pinctrl.packet_ins import OFFER, packet
from tests.controller.rows import feed, host, uuid

DATAPATH = "d" * 8 + "-0000-4000-8000-000000000001"
PORT = "e" * 8 + "-0000-4000-8000-000000000001"


GATEWAY_PORT = "e" * 8 + "-0000-4000-8000-000000000002"


def network() -> Engine:
    """A datapath with one router port and its chassisredirect port."""
    db = host()
    redirect = {"logical_port": "cr-r-ls", "type": "chassisredirect", "options": {"distributed-port": "r-ls"}}
    for table, ref, columns in (
        (sb.DatapathBinding, DATAPATH, {"tunnel_key": 3}),
        (sb.PortBinding, PORT, {"logical_port": "r-ls", "datapath": DATAPATH, "tunnel_key": 1, "type": "patch"}),
        (sb.PortBinding, GATEWAY_PORT, {**redirect, "datapath": DATAPATH, "tunnel_key": 2}),
    ):
        db.feed([Fact(table, ref, None, make(table, ref, {**defaults_of(table), **columns}.values()))])
    return db


def test_learned_neighbor_is_written_as_a_mac_binding() -> None:
    dispatcher = Dispatcher(network())
    dispatcher.take(packet(Opcode.PUT_ARP, udp4()), 0.0)
    (operation,) = dispatcher.operations(5)
    assert isinstance(operation, Insert)
    assert operation.row == {
        "logical_port": "r-ls",
        "ip": "10.0.0.1",
        "mac": "c0:ff:ee:00:00:11",
        "datapath": DATAPATH,
        "timestamp": 5,
    }
    assert dispatcher.operations(6) == []


@pytest.mark.parametrize("outport", [1, 2])
def test_packet_is_buffered_until_its_next_hop_is_resolved(outport: int) -> None:
    db = network()
    dispatcher = Dispatcher(db)
    metadata = Match.of({"metadata": 3, "reg14": 1, "reg15": outport, "reg0": 0x0A000001})
    dispatcher.take(packet(Opcode.ARP, udp4(), continuation=b"later", metadata=metadata), 0.0)
    (request,) = dispatcher.messages()
    assert isinstance(request, PacketOut)
    assert request.data[12:14] == b"\x08\x06"
    dispatcher.tick(1.0)
    assert dispatcher.messages() == []
    columns = {"logical_port": "r-ls", "ip": "10.0.0.1", "mac": "0a:0b:0c:0d:0e:0f", "datapath": DATAPATH}
    uuid = "f" * 8 + "-0000-4000-8000-000000000001"
    db.feed(
        [Fact(sb.MACBinding, uuid, None, make(sb.MACBinding, uuid, {**defaults_of(sb.MACBinding), **columns}.values()))]
    )
    dispatcher.tick(2.0)
    (resumed,) = dispatcher.messages()
    assert isinstance(resumed, Resume)
    assert resumed.packet.data[:6].hex() == "0a0b0c0d0e0f"
    assert resumed.packet.continuation == b"later"


def test_buffered_packets_expire() -> None:
    dispatcher = Dispatcher(network())
    dispatcher.take(packet(Opcode.ARP, udp4(), continuation=b"later"), 0.0)
    assert dispatcher.due() == 10.0
    dispatcher.tick(10.0)
    assert dispatcher.due() == float("inf")


def test_put_dhcp_opts_resumes_the_packet_with_its_result_bit_set_only_on_success() -> None:
    dispatcher = Dispatcher(network())
    for frame, bit in ((dhcp(1), 1), (dhcp(7), 0), (udp4(), 0)):
        dispatcher.take(packet(Opcode.PUT_DHCP_OPTS, frame, OFFER, b"later"), 0.0)
        (resumed,) = dispatcher.messages()
        assert isinstance(resumed, Resume)
        assert resumed.packet.metadata.get(FIELDS["xxreg0"])[0] >> 0x63 & 1 == bit
        assert (resumed.packet.data == frame) is not bit


def test_packet_in_with_an_unknown_opcode_is_counted_and_dropped() -> None:
    dispatcher = Dispatcher(network())
    dispatcher.take(packet(99, udp4()), 0.0)
    dispatcher.take(PacketIn(udp4()), 0.0)
    assert dispatcher.counters.dropped["UNKNOWN"] == 2
    assert dispatcher.messages() == []


@given(st.integers(0, 40), st.binary(max_size=90), st.binary(max_size=60))
def test_dispatcher_raises_no_exception_for_arbitrary_packet_ins(opcode: int, frame: bytes, payload: bytes) -> None:
    dispatcher = Dispatcher(network())
    dispatcher.take(packet(opcode, frame, payload), 0.0)
    dispatcher.take(packet(opcode, solicit6()[: len(frame)], payload), 0.0)
    dispatcher.tick(1.0)
    dispatcher.operations(0)


def test_packet_ins_are_logged_at_debug_level(caplog: pytest.LogCaptureFixture) -> None:
    """The expected line is the one that OVN 26.03 logs."""
    caplog.set_level("DEBUG", "pinctrl")
    Dispatcher(network()).take(packet(Opcode.BIND_VPORT, udp4()), 0.0)
    (line,) = caplog.messages
    head = "pinctrl received  packet-in | opcode=BIND_VPORT| OF_Table_ID=0| OF_Cookie_ID=0x0| "
    assert line == head + "src-mac=c0:ff:ee:00:00:11, dst-mac=c0:ff:ee:00:00:01| src-ip=10.0.0.11, dst-ip=10.0.0.1"


def test_dhcp_is_served_and_other_packets_are_queued_until_rows_are_loaded() -> None:
    dispatcher = Dispatcher(network())
    dispatcher.take_all(
        [*[packet(Opcode.PUT_ARP, udp4())] * 1001, packet(Opcode.PUT_DHCP_OPTS, dhcp(1), OFFER, b"later")],
        0.0,
        has_rows=False,
    )
    assert dispatcher.counters.served == {"PUT_DHCP_OPTS": 1}
    dispatcher.take_all([], 1.0, has_rows=True)
    while dispatcher.is_behind:
        dispatcher.take_all([], 1.0, has_rows=True)
    assert dispatcher.counters.served == {"PUT_DHCP_OPTS": 1, "PUT_ARP": 1000}


@pytest.mark.parametrize(("old", "new", "moves"), [("", "localnet", False), ("localnet", "", True), ("", "", True)])
def test_fdb_entry_does_not_move_from_a_vm_port_to_a_localnet_port(old: str, new: str, moves: bool) -> None:
    db = network()
    for key, kind in ((5, old), (6, new)):
        feed(db, sb.PortBinding, uuid(0x50 + key), logical_port=f"p{key}", type=kind, datapath=DATAPATH, tunnel_key=key)
    feed(db, sb.FDB, uuid(0x60), mac="c0:ff:ee:00:00:11", dp_key=3, port_key=5)
    dispatcher = Dispatcher(db)
    dispatcher.take(packet(Opcode.PUT_FDB, udp4(), metadata=Match.of({"metadata": 3, "reg14": 6})), 0.0)
    assert [operation.row for operation in dispatcher.operations(7)] == [{"port_key": 6, "timestamp": 7}] * moves


def test_packet_in_flood_from_one_port_neither_delays_nor_drops_those_of_other_ports(caplog) -> None:
    dispatcher = Dispatcher(network())
    flood = [packet(Opcode.PUT_DHCP_OPTS, dhcp(1), OFFER, b"flood")] * 3000
    quiet = packet(Opcode.PUT_DHCP_OPTS, dhcp(1), OFFER, b"quiet", Match.of({"metadata": 3, "reg14": 7}))
    dispatcher.take_all([*flood, quiet, *flood, packet(Opcode.BFD_MSG, udp4())], 0.0, has_rows=True)
    assert [message.packet.continuation for message in dispatcher.messages()][:3] == [b"flood", b"quiet", b"flood"]
    assert dispatcher.counters.dropped["BFD_MSG"] == 1
    assert dispatcher.is_behind
    (warning,) = caplog.messages
    assert warning.endswith("from logical port r-ls")
