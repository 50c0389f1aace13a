"""ovs-vswitchd applies the database's bridges and ports, and writes back port numbers, errors and datapath ids."""

from __future__ import annotations

import pytest

from pyovn.openflow.message import (
    FlowStatsReply,
    FlowStatsRequest,
    PortConfig,
    PortDescReply,
    PortDescRequest,
    PortMod,
    PortState,
)
from pyovn.ovsdb.operation import EVERY, Condition, Delete, Mutate, Mutation, Named, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.effects import (
    CloseBridge,
    CloseDevice,
    Connect,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DevicesChanged,
    DeviceSet,
    OpenBridge,
    OpenDevice,
    OpenUdp,
    SetDevice,
)
from tests.vswitch.board import Board, PortSpec, bridge_operations, ethernet, make_board, udp
from tests.vswitch.interface_rows import interface


def top(board: Board) -> db.OpenvSwitch:
    return next(iter(board.store.rows(db.OpenvSwitch).values()))


def named(name: str) -> list[Condition]:
    return [Condition("name", "==", name)]


def test_interface_state_and_supported_types_are_written_to_the_database() -> None:
    board = make_board("p1", "p2", ("br0", "internal", {}))
    row = interface(board, "p1")
    assert (row.ofport, row.error, row.admin_state, row.link_state, row.mtu, row.ifindex) == (
        1,
        None,
        "up",
        "up",
        1500,
        7,
    )
    assert interface(board, "br0").ofport == 65534
    assert top(board).cur_cfg == top(board).next_cfg == 1
    assert "geneve" in top(board).iface_types and "netdev" in top(board).datapath_types


ERRORS: list[tuple[PortSpec, int, str | None]] = [
    (("x", "patch", {}), -1, "x: patch type requires valid 'peer' argument"),
    (("x", "patch", {"peer": "y"}), 1, "No usable peer 'y' exists in 'system' datapath."),
    (("x", "geneve", {}), -1, "x: geneve type requires valid 'remote_ip' argument"),
    (("x", "geneve", {"remote_ip": "here"}), -1, "x: geneve type requires valid 'remote_ip' argument"),
    (("x", "vxlan", {"remote_ip": "224.0.0.1"}), -1, "x: multicast remote_ip=224.0.0.1 not allowed"),
    (
        ("x", "geneve", {"remote_ip": "192.0.2.1", "local_ip": "::1"}),
        -1,
        "x: remote_ip=192.0.2.1 and local_ip=::1 are not of the same address family",
    ),
    (("x", "geneve", {"remote_ip": "192.0.2.1", "local_ip": "flow"}), -1, "x: local_ip=flow needs remote_ip=flow"),
    (
        ("x", "geneve", {"remote_ip": "192.0.2.1", "key": "red"}),
        -1,
        "x: key=red is neither flow nor a number of at most 24 bits",
    ),
    (
        ("x", "vxlan", {"remote_ip": "flow", "in_key": "16777216"}),
        -1,
        "x: in_key=16777216 is neither flow nor a number of at most 24 bits",
    ),
    (("x", "gre", {"remote_ip": "192.0.2.1", "key": "0x1000000"}), 1, None),
    (("x", "vxlan", {"remote_ip": "192.0.2.1", "dst_port": "65536"}), -1, "x: dst_port=65536 is no UDP port"),
    (("x", "nonsense", {}), -1, "could not open network device x (Address family not supported by protocol)"),
    (("x", "geneve", {"remote_ip": "192.0.2.1"}), 1, None),
    (("x", "vxlan", {"remote_ip": "2001:db8::1", "key": "5"}), 1, None),
]


@pytest.mark.parametrize(("port", "number", "error"), ERRORS)
def test_invalid_interface_gets_an_error_in_its_database_row(port: PortSpec, number: int, error: str | None) -> None:
    row = interface(make_board(port), "x")
    assert (row.ofport, row.error) == (number, error)


def test_port_appears_when_its_options_are_corrected():
    board = make_board("p1", ("x", "patch", {}), ("y", "geneve", {}))
    board.transact(
        Update(db.Interface, named("x"), {"options": {"peer": "z"}}),
        Update(db.Interface, named("y"), {"options": REMOTE}),
    )
    assert (interface(board, "x").ofport, interface(board, "y").ofport, interface(board, "y").error) == (2, 3, None)


REMOTE = {"remote_ip": "192.0.2.1", "key": "5"}


def test_duplicate_tunnel_is_refused():
    board = make_board(
        ("x", "geneve", REMOTE),
        ("y", "geneve", REMOTE),
        ("z", "geneve", {**REMOTE, "key": "6"}),
        ("v", "vxlan", REMOTE),
    )
    refused = (-1, "could not add network device y to ofproto (File exists): x is the same tunnel")
    assert (interface(board, "y").ofport, interface(board, "y").error) == refused
    assert all(interface(board, name).error is None for name in "xzv")
    # The refused port is created once the other tunnel changes, and is refused again when it becomes a duplicate.
    board.transact(Update(db.Interface, named("x"), {"options": {**REMOTE, "key": "7"}}))
    assert interface(board, "y").error is None
    board.transact(Update(db.Interface, named("y"), {"options": {**REMOTE, "key": "7"}}))
    assert (interface(board, "y").ofport, interface(board, "y").error) == refused


def test_missing_device_is_opened_when_it_appears() -> None:
    board = make_board()
    pending = board.store.transact(bridge_operations("br1", [("eth9", "system", {})]))
    assert pending.error is None
    board.switch.tick(0.0)
    assert OpenDevice("eth9", "system", 0) in board.switch.take()
    board.switch.receive("eth9", DeviceFailed("No such device"), 0.0)
    board.settle()
    assert (interface(board, "eth9").ofport, interface(board, "eth9").error) == (
        -1,
        "could not open network device eth9 (No such device)",
    )
    board.switch.receive(None, DevicesChanged(still_absent={"eth9"}), 1.0)
    board.switch.tick(1.0)
    assert OpenDevice("eth9", "system", 0) not in board.switch.take()
    board.switch.receive(None, DevicesChanged(), 1.0)
    board.settle()
    assert (interface(board, "eth9").ofport, interface(board, "eth9").error) == (1, None)


def test_cur_cfg_is_updated_only_after_new_devices_are_opened() -> None:
    board = make_board()
    board.store.transact(bridge_operations("br1", [("t1", "internal", {})]))
    board.switch.tick(0.0)
    board.switch.tick(0.0)
    assert top(board).cur_cfg == top(board).next_cfg - 1
    board.switch.receive("t1", DeviceOpened(2, 1500, 3, False, False), 0.0)
    board.settle()
    assert top(board).cur_cfg == top(board).next_cfg
    assert interface(board, "t1").link_state == "down"


def test_port_numbers_are_stable_and_ofport_request_is_honored() -> None:
    board = make_board("p1", "p2", "p3")
    board.transact(Update(db.Interface, named("p3"), {"ofport_request": 42}))
    assert board.numbers() == {"p1": 1, "p2": 2, "p3": 42}
    port = next(row for row in board.store.rows(db.Port).values() if row.name == "p1")
    board.transact(Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (port.uuid,))]), Delete(db.Port, named("p1")))
    assert CloseDevice("p1") in board.other_effects
    assert board.send("p1", udp("10.0.0.1", "10.0.0.2", 1, 2)) == []


IDS = [
    ({"datapath-id": "00000000000000aa"}, "00000000000000aa"),
    ({"datapath-id": "0xaa"}, "00000000000000aa"),
    ({"hwaddr": "02:00:00:00:00:07"}, "0000020000000007"),
    ({"datapath-id": "nonsense", "hwaddr": "02:00:00:00:00:07"}, "0000020000000007"),
]


@pytest.mark.parametrize(("other_config", "expected"), IDS)
def test_datapath_id_is_taken_from_other_config(other_config: dict[str, str], expected: str) -> None:
    board = make_board("p1")
    board.transact(Update(db.Bridge, EVERY, {"other_config": other_config}))
    assert datapath_id(board) == expected


def datapath_id(board: Board) -> str | None:
    return next(iter(board.store.rows(db.Bridge).values())).datapath_id


def test_datapath_id_is_the_lowest_vendor_assigned_mac() -> None:
    board = make_board("p1", "p2")
    made_up = datapath_id(board)
    assert made_up is not None and int(made_up, 16) >> 40 & 3 == 2
    mac = mac_number("00:11:22:33:44:55")
    board.switch.receive("p2", DeviceChanged(mac, 1500, 7, True, True), 0.0)
    board.settle()
    assert datapath_id(board) == "0000001122334455"


def test_standalone_bridge_learns_and_secure_bridge_does_not() -> None:
    alone = make_board("p1", "p2", "p3", fail_mode=None)
    secure = make_board("p1", "p2", "p3")
    there = ethernet(2, 4, 0x88CC, bytes(50))
    back = ethernet(4, 2, 0x88CC, bytes(50))
    assert alone.send("p1", there) == [("p2", there), ("p3", there)]
    assert alone.send("p3", back) == [("p1", back)]
    assert alone.send("p1", there) == [("p3", there)]
    assert secure.send("p1", there) == []


def test_access_and_trunk_ports_tag_frames() -> None:
    board = make_board("p1", "p2", "p3", fail_mode="standalone")
    board.transact(Update(db.Port, named("p1"), {"tag": 5}), Update(db.Port, named("p2"), {"tag": 6}))
    bare = ethernet(2, 0xFFFFFFFFFFFF, 0x88CC, bytes(50))
    tagged = bare[:12] + b"\x81\0\0\5" + bare[12:]
    assert board.send("p1", bare) == [("p3", tagged)]
    assert board.send("p3", tagged) == [("p1", bare)]
    assert board.send("p1", tagged) == []


def test_patch_ports_join_bridges() -> None:
    board = make_board("p1", ("to1", "patch", {"peer": "to0"}), fail_mode="standalone")
    board.transact(*bridge_operations("br1", [("q1", "dummy", {}), ("to0", "patch", {"peer": "to1"})]))
    assert interface(board, "to1").error is None
    frame = ethernet(2, 4, 0x88CC, bytes(50))
    assert board.send("p1", frame) == [("q1", frame)]
    assert board.send("q1", ethernet(4, 2, 0x88CC, bytes(50))) == [("p1", ethernet(4, 2, 0x88CC, bytes(50)))]


def test_bridges_are_added_and_removed() -> None:
    board = make_board("p1", ("g1", "geneve", {"remote_ip": "192.0.2.1"}))
    assert OpenBridge("br0") in board.other_effects and OpenUdp(6081) in board.other_effects
    board.transact(Update(db.OpenvSwitch, EVERY, {"bridges": ()}))
    assert CloseBridge("br0") in board.other_effects and CloseDevice("p1") in board.other_effects
    assert not board.switch.ofproto.bridges and not board.switch.ofproto.tunnels


def test_bridge_connects_to_the_controller_configured_in_the_database() -> None:
    from pyovn.ovsdb.operation import Insert

    board = make_board("p1", fail_mode="standalone")
    board.transact(
        Insert(db.Controller, {"target": "tcp:127.0.0.1:6653"}, "c"),
        Update(db.Bridge, EVERY, {"controller": (Named("c"),)}),
    )
    assert Connect("br0", "tcp:127.0.0.1:6653", 5000) in board.other_effects
    (reply,) = board.ask(FlowStatsRequest())
    assert isinstance(reply, FlowStatsReply) and reply.flows == ()


def test_flows_stay_when_the_controller_disconnects() -> None:
    from pyovn.openflow.action import Output
    from pyovn.openflow.message import FlowMod

    board = make_board("p1", "p2")
    board.ask(FlowMod(actions=(Output(2),)))
    board.switch.detach(board.switch.agent.sessions[0])
    frame = udp("10.0.0.1", "10.0.0.2", 1, 2)
    assert board.send("p1", frame) == [("p2", frame)]


def test_port_is_removed_with_its_device_and_returns_with_it():
    board = make_board("p1", "p2")
    board.switch.receive("p2", DeviceFailed("No such device"), 0.0)
    board.switch.tick(0.0)
    row = interface(board, "p2")
    assert (row.ofport, row.error) == (-1, "could not open network device p2 (No such device)")
    board.switch.receive(None, DevicesChanged(), 1.0)
    board.settle()
    assert (interface(board, "p2").ofport, interface(board, "p2").error) == (2, None)


def test_refused_device_setting_is_reported_and_the_port_stays():
    board = make_board("p1")
    board.transact(Update(db.Interface, named("p1"), {"mtu_request": 9000}))
    assert board.other_effects[-1] == SetDevice("p1", mtu=9000)
    for error in ("could not set network device p1 to MTU 9000 (Invalid argument)", ""):
        board.switch.receive("p1", DeviceSet(error), 0.0)
        board.settle()
        assert (interface(board, "p1").ofport, interface(board, "p1").error) == (1, error or None)


def test_mtu_error_clears_when_the_request_is_removed():
    board = make_board("p1")
    board.transact(Update(db.Interface, named("p1"), {"mtu_request": 70000}))
    board.switch.receive("p1", DeviceSet("could not set network device p1 to MTU 70000 (Invalid argument)"), 0.0)
    board.settle()
    assert interface(board, "p1").error
    board.transact(Update(db.Interface, named("p1"), {"mtu_request": None}))
    assert interface(board, "p1").error is None


def test_internal_ports_follow_the_lowest_mtu_of_the_other_ports():
    board = make_board(("br0", "internal", {}), "p1", ("i1", "internal", {}))
    mtus = {}

    def carry_out():
        """Apply the requested MTU changes until none is left, and return the MTUs of the internal ports."""
        for wanted in (effect for effect in board.other_effects if isinstance(effect, SetDevice)):
            mtus[wanted.interface] = wanted.mtu
            board.switch.receive(wanted.interface, DeviceChanged(2, wanted.mtu, 7, True, True), 0.0)
        board.other_effects = board.settle()
        return carry_out() if board.other_effects else {name: mtus.get(name, 1500) for name in ("br0", "i1")}

    for name, asked, br0, i1 in (
        ("p1", 9000, 9000, 9000),
        ("br0", 1700, 1700, 1700),
        ("p1", 1400, 1700, 1400),
        ("br0", None, 1400, 1400),
        ("i1", 1300, 1300, 1300),
    ):
        board.transact(Update(db.Interface, named(name), {"mtu_request": asked}))
        assert carry_out() == {"br0": br0, "i1": i1}
    # ovs-vswitchd does not revert a lower MTU that an administrator has set.
    board.switch.receive("br0", DeviceChanged(2, 1250, 7, True, True), 0.0)
    assert board.settle() == []
    port = next(row for row in board.store.rows(db.Port).values() if row.name == "p1")
    board.transact(Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (port.uuid,))]))
    board.transact(Update(db.Interface, named("i1"), {"mtu_request": None}))
    assert carry_out() == {"br0": 1500, "i1": 1500}


def test_port_mod_down_sets_the_device_down():
    board = make_board("p1")
    for config in (PortConfig.DOWN, PortConfig(0)):
        board.other_effects.clear()
        board.ask(PortMod(1, 0, config, PortConfig.DOWN))
        assert board.other_effects == [SetDevice("p1", up=not config, may_fail=True)]


def port_flags(board, name):
    (reply,) = (each for each in board.ask(PortDescRequest()) if isinstance(each, PortDescReply))
    return next((port.config, port.state) for port in reply.ports if port.name == name)


def test_port_down_follows_the_device():
    board = make_board("p1", "p2", fail_mode="standalone")
    frame = ethernet(2, 4, 0x88CC, bytes(50))
    board.ask(PortMod(1, 0, PortConfig.DOWN | PortConfig.NO_FLOOD, PortConfig.DOWN | PortConfig.NO_FLOOD))
    assert port_flags(board, "p1") == (PortConfig.DOWN | PortConfig.NO_FLOOD, 0)
    for is_up in (False, True):
        board.switch.receive("p1", DeviceChanged(2, 1500, 7, is_up, is_up), 0.0)
    assert port_flags(board, "p1") == (PortConfig.NO_FLOOD, PortState.LIVE)
    assert board.send("p1", frame) == [("p2", frame)]


@pytest.mark.parametrize("port", [("x", "patch", {"peer": "y"}), ("x", "geneve", REMOTE)], ids=["patch", "tunnel"])
def test_port_without_a_device_ignores_port_down(port):
    board = make_board(port)
    board.ask(PortMod(1, 0, PortConfig.DOWN | PortConfig.NO_FLOOD, PortConfig.DOWN | PortConfig.NO_FLOOD))
    assert port_flags(board, "x") == (PortConfig.NO_FLOOD, PortState.LIVE)
