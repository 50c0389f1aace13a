"""`Bridge.sflow` and `Bridge.ipfix`. Wireshark's decoders read the datagrams."""

import shutil
import socket
import subprocess
from contextlib import closing
from struct import pack

import pytest

from pyovn.openflow.message import IpfixBridgeRequest
from pyovn.ovsdb.operation import EVERY, Insert, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config.collectors import pending_exports
from pyovn.vswitch.effects import AgentAddress, Export
from pyovn.vswitch.host.collectors import Collectors
from pyovn.vswitch.model.ofproto import count_lost
from pyovn.vswitch.sampling.sflow import datagram_start
from tests.vswitch.board import ipv4, make_board, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1000, 53, bytes(200))
TUNNEL = ("t1", "geneve", {"remote_ip": "192.0.2.7", "key": "456"})


def sampling_board(table, actions, **columns):
    board = make_board("p1", "p2", "p3", TUNNEL)
    for ifindex, (_, port) in enumerate(
        sorted(board.switch.ofproto.by_device.values(), key=lambda each: each[1].name), 101
    ):
        port.ifindex = ifindex
    board.add(f"actions={actions.format(**board.numbers())}", "table=1,actions=drop")
    row = Insert(table, {"targets": ("192.0.2.9",), "sampling": 1, **columns}, "row")
    board.transact(row, Update(db.Bridge, EVERY, {table.__name__.lower(): Named("row")}))
    return board


def exports_after(board, frames, seconds=1.5):
    for frame in frames:
        board.switch.receive("p1", frame, board.now)
    board.now += seconds
    return [effect for effect in board.settle() if isinstance(effect, Export)]


def decoded(exports, *fields):
    """The values of these fields in each datagram, followed by any complaint of the decoder."""
    if not shutil.which("tshark"):
        pytest.skip("tshark is not installed")
    capture = pack("=IHHIIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 1)
    for export in exports:
        payload = (datagram_start("192.0.2.1") if export.agent else b"") + export.payload
        frame = ipv4("192.0.2.1", export.address, 17, pack(">4H", 5000, export.port, 8 + len(payload), 0) + payload)
        capture += pack("=4I", 0, 0, len(frame), len(frame)) + frame
    command = ["tshark", "-n", "-r", "-", "-T", "fields", *(f"-e{field}" for field in fields), "-e_ws.malformed"]
    lines = subprocess.run(command, input=capture, check=True, capture_output=True).stdout.decode().splitlines()
    return [line.split() for line in lines]


@pytest.mark.long
def test_sflow_sample_has_the_header_the_vlans_and_the_interfaces():
    board = sampling_board(db.sFlow, "mod_vlan_vid:7,{p2}", polling=0, header=64)
    fields = (
        "sflow_245.agent",
        "sflow.flow_sample.sample_pool",
        "sflow_245.header.frame_length",
        "sflow_245.header.sampled_header_length",
    )
    more = (
        "sflow.flow_sample.input_interface",
        "sflow.flow_sample.output_interface_value",
        "sflow_245.vlan.out",
        "udp.dstport",
    )
    assert decoded(exports_after(board, [FRAME, FRAME]), *fields, *more) == [
        ["192.0.2.1", "1,2", "246,246", "64,64", "101,101", "102,102", "7,7", "6343,53,53"]
    ]


@pytest.mark.long
@pytest.mark.parametrize(
    ("actions", "output"),
    [("drop", "0x40000100"), ("{p2},{p3}", "0x80000002"), ("{t1}", "0x80000001"), ("resubmit(,2)", "0x00000000")],
)
def test_sflow_output_tells_drops_floods_and_unknown_ports_apart(actions, output):
    board = sampling_board(db.sFlow, actions, polling=0)
    board.add("table=2,ip,actions=ct(table=1)")
    assert decoded(exports_after(board, [FRAME]), "sflow.flow_sample.output_interface") == [[output]]


@pytest.mark.long
def test_sflow_polls_the_counters_of_each_device():
    board = sampling_board(db.sFlow, "{p2}", polling=10, sampling=0)
    exports = exports_after(board, 3 * [FRAME]) + exports_after(board, [])
    fields = "sflow_245.ifindex", "sflow_245.ifinpkt", "sflow_245.ifoutoct"
    assert decoded(exports, *fields) == [["101,102,103", "3,0,0", f"0,{3 * len(FRAME)},0"]]
    assert exports_after(board, [], 5) == []


def test_sflow_samples_about_one_in_n_packets_into_datagrams_that_need_no_fragments():
    board = sampling_board(db.sFlow, "{p2}", polling=0, sampling=10)
    exports = exports_after(board, 2000 * [FRAME])
    assert 150 < sum(int.from_bytes(export.payload[12:16]) for export in exports) < 250
    assert max(len(export.payload) for export in exports) < 1400
    board.transact(Update(db.Bridge, EVERY, {"sflow": None}))
    assert exports_after(board, 200 * [FRAME]) == []


@pytest.mark.parametrize("configured", ["", "lo", "127.0.0.1", "no-such-device"])
def test_sflow_agent_address_comes_from_its_setting_or_the_route(configured):
    with socket.socket(type=socket.SOCK_DGRAM) as collector, closing(Collectors()) as sender:
        collector.bind(("127.0.0.1", 0))
        collector.settimeout(10)
        sender.send(Export(*collector.getsockname(), b"rest", AgentAddress(configured, "127.0.0.1")))
        assert collector.recv(100) == datagram_start("127.0.0.1") + b"rest"


@pytest.mark.long
@pytest.mark.parametrize(("disabled", "directions"), [("", "01"), ("input", "1"), ("output", "0")])
def test_ipfix_of_a_bridge_reports_input_and_output(disabled, directions):
    settings = {
        "obs_domain_id": 5,
        "obs_point_id": 6,
        "other_config": {f"enable-{disabled}-sampling": "false"} if disabled else {},
    }
    board = sampling_board(db.IPFIX, "{p2}", **settings)
    fields = "od_id", "observation_point_id", "direction", "dstport", "packets", "inputint", "outputint"
    assert decoded(exports_after(board, [FRAME]), *(f"cflow.{field}" for field in fields)) == [
        ["5", "6", direction, "53", "1", "101", *["102"] * int(direction)] for direction in directions
    ]
    assert board.ask(IpfixBridgeRequest())[0].exporter.counters[2] == len(directions)


@pytest.mark.long
def test_sflow_sample_counts_the_upcalls_that_the_datapath_has_lost():
    board = sampling_board(db.sFlow, "{p2}", polling=0)
    count_lost(board.switch.ofproto, "p1", 7)
    assert decoded(exports_after(board, [FRAME]), "sflow.flow_sample.dropped_packets") == [["7"]]


def test_ipfix_sequence_numbers_continue_after_a_change_of_a_setting():
    board = sampling_board(db.IPFIX, "drop")
    exports = exports_after(board, [FRAME])
    board.transact(Update(db.IPFIX, EVERY, {"template_interval": 60}))
    exports += exports_after(board, [FRAME])
    assert [int.from_bytes(export.payload[8:12]) for export in exports] == [0, 1]


def test_cached_ipfix_records_can_be_sent_before_an_exit():
    board = sampling_board(db.IPFIX, "drop", cache_active_timeout=60, cache_max_flows=10)
    assert exports_after(board, [FRAME]) == []
    assert len(list(pending_exports(board.switch.ofproto, board.now))) == 1
