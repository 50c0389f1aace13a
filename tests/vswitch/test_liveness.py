"""Tests of BFD, with two switches joined by a tunnel that can be cut, or with one switch and crafted frames."""

from __future__ import annotations

import pytest

from pyovn.openflow.action import Output
from pyovn.openflow.message import FlowMod
from pyovn.packet import bfd, ethernet, ipv4, udp
from pyovn.packet.bfd import Bfd
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config.bfd_column import read_config
from pyovn.vswitch.effects import Datagram, Transmit
from pyovn.vswitch.model.bfd_monitor import Config
from pyovn.vswitch.tunnel.encap import decode_geneve
from tests.vswitch.bfd_pair import ADDRESSES, Pair, configure, end
from tests.vswitch.board import make_board, parse_rule

UP = {
    "diagnostic": "No Diagnostic",
    "flap_count": "1",
    "forwarding": "true",
    "remote_diagnostic": "No Diagnostic",
    "remote_state": "up",
    "state": "up",
}


def test_bfd_comes_up_and_is_written_to_both_databases() -> None:
    pair = Pair()
    pair.run(5)
    assert (pair.status(0), pair.status(1)) == (UP, UP)


def test_bfd_detects_a_cut_within_three_seconds_and_recovers() -> None:
    pair = Pair()
    pair.run(5)
    pair.cut = True
    pair.run(3.1)
    wanted = {"diagnostic": "Control Detection Time Expired", "flap_count": "2", "forwarding": "false", "state": "down"}
    for number in (0, 1):
        assert pair.status(number).items() >= wanted.items()
    pair.cut = False
    pair.run(1.5)
    assert pair.status(0)["state"] == pair.status(1)["state"] == "up"
    assert pair.status(0)["flap_count"] == "3"


def test_each_change_of_a_bfd_session_is_logged_with_its_reason(caplog) -> None:
    pair = Pair()
    with caplog.at_level("INFO", "bfd"):
        pair.run(5)
        assert sum('-> (bfd.SessionState: up, bfd.LocalDiag: "No Diagnostic")' in line for line in caplog.messages) == 2
        caplog.clear()
        pair.cut = True
        pair.run(10)
    expired = (
        'g1: BFD state change: (bfd.SessionState: up, bfd.LocalDiag: "No Diagnostic") '
        '-> (bfd.SessionState: down, bfd.LocalDiag: "Control Detection Time Expired")'
    )
    assert caplog.messages == [expired, expired]


def test_disabling_bfd_empties_bfd_status_and_stops_its_packets() -> None:
    pair = Pair()
    pair.run(5)
    for board in pair.ends:
        configure(board, {})
    pair.run(0.1)
    pair.sent.clear()
    pair.run(10)
    assert (pair.status(0), pair.sent) == ({}, [])


def test_control_packet_has_the_expected_fields() -> None:
    pair = Pair()
    pair.run(0.1)
    got = decode_geneve(pair.sent[0].payload)
    frame = ethernet.parse(got.frame)
    packet = ipv4.parse(frame.payload)
    datagram = udp.parse(packet.payload)
    assert (got.key, got.options, got.oam) == (0, (), False)
    assert frame.dst == 0x002320000001
    assert (packet.src, packet.dst, packet.ttl, packet.tos) == (0xA9FE0101, 0xA9FE0100, 255, 0xC0)
    assert datagram.dst == bfd.PORT and datagram.src >= 49152
    assert bfd.parse(datagram.payload)._replace(my_discriminator=0) == Bfd(bfd.DOWN, 3, 0, 0, 1_000_000, 1_000_000)


def control(state: int = bfd.DOWN, *, port: int = bfd.PORT, mac: int = 0x002320000001, ttl: int = 255) -> bytes:
    """A frame with a BFD control packet from an arbitrary peer."""
    datagram = udp.build(udp.Udp(49152, port, bfd.build(Bfd(state, 3, 7, 0, 1_000_000, 1_000_000))), 1, 2)
    return ethernet.build(
        ethernet.Ethernet(mac, 5, ethernet.TYPE_IPV4, ipv4.build(ipv4.Ipv4(1, 2, ipv4.UDP, datagram, ttl)))
    )


TAKEN = [
    # Each case: the port's `bfd` column, a frame, and whether the BFD session consumes it.
    ({}, control(), True),
    ({}, control(port=3785), False),
    ({"bfd_remote_dst_mac": "00:23:20:00:00:01"}, control(), True),
    ({"bfd_remote_dst_mac": "00:23:20:00:00:02"}, control(), False),
    ({"enable": "false"}, control(), False),
]


@pytest.mark.parametrize(("column", "frame", "taken"), TAKEN)
def test_bfd_consumes_only_its_own_control_packets_and_other_frames_are_forwarded(
    column: dict[str, str], frame: bytes, taken: bool
) -> None:
    board = make_board("p1", "p2")
    board.ask(FlowMod(actions=(Output(2),)))
    configure(board, {"enable": "true", **column}, "p1")
    board.switch.take()
    assert ([port for port, _ in board.send("p1", frame)] == ["p2"]) is not taken


@pytest.mark.parametrize(("ttl", "state"), [(255, "init"), (254, "down"), (1, "down")])
def test_bfd_accepts_only_packets_from_a_direct_neighbor(ttl: int, state: str) -> None:
    board = make_board("p1")
    configure(board, {"enable": "true"}, "p1")
    assert board.send("p1", control(ttl=ttl)) == []
    board.settle()
    (row,) = (row for row in board.store.rows(db.Interface).values() if row.name == "p1")
    assert row.bfd_status["state"] == state


@pytest.mark.parametrize("cut_at", range(14, len(control())))
def test_truncated_bfd_frames_raise_no_exception(cut_at: int) -> None:
    board = make_board("p1")
    configure(board, {"enable": "true"}, "p1")
    board.switch.receive("p1", control()[:cut_at], 1.0)
    board.switch.tick(1.0)


CONFIGS = [
    ({}, None),
    ({"enable": "false"}, None),
    ({"enable": "true"}, Config()),
    (
        {"enable": "true", "min_tx": "500", "min_rx": "300", "mult": "5"},
        Config(min_tx_us=500_000, min_rx_us=300_000, multiplier=5),
    ),
    ({"enable": "true", "min_tx": "soon", "mult": "1000", "bfd_src_ip": "nowhere"}, Config()),
    ({"enable": "true", "decay_min_rx": "10"}, Config()),
    (
        {"enable": "true", "decay_min_rx": "2000", "cpath_down": "true"},
        Config(decay_min_rx_us=2_000_000, path_down=True),
    ),
    ({"enable": "true", "oam": "true", "bfd_local_src_mac": "00:00:00:00:00:05"}, Config(oam=True, local_src_mac=5)),
]


@pytest.mark.parametrize(("column", "config"), CONFIGS)
def test_bfd_settings_are_parsed(column: dict[str, str], config: Config | None) -> None:
    assert read_config(column) == config


def test_cpath_down_stops_the_peer_from_forwarding() -> None:
    pair = Pair((end(0), end(1, cpath_down="true")))
    pair.run(5)
    assert (
        pair.status(0).items()
        >= {"state": "up", "forwarding": "false", "remote_diagnostic": "Concatenated Path Down"}.items()
    )


def test_forwarding_if_rx_keeps_a_tunnel_forwarding_while_data_arrives_without_bfd_packets() -> None:
    pair = Pair((end(0, forwarding_if_rx="true", check_tnl_key="true"), end(1)))
    pair.run(5)
    pair.cut = True
    data = Datagram(ADDRESSES[1], ADDRESSES[0], 4, 6081, bytes.fromhex("0000655800000900") + control(port=9))
    for _ in range(20):
        pair.ends[0].switch.receive(None, data, pair.now)
        pair.run(0.5)
    assert pair.status(0).items() >= {"state": "down", "forwarding": "true"}.items()
    pair.run(3)
    assert pair.status(0)["forwarding"] == "false"


def test_decay_slows_bfd_on_an_idle_tunnel() -> None:
    pair = Pair((end(0, decay_min_rx="4000"), end(1)))
    pair.run(30)
    pair.sent.clear()
    pair.run(40)
    assert sum(datagram.remote == ADDRESSES[0] for datagram in pair.sent) <= 14
    assert pair.status(0)["state"] == "up"


def test_bfd_runs_on_a_device_port() -> None:
    board = make_board("p1")
    configure(board, {"enable": "true"}, "p1")
    assert any(isinstance(effect, Transmit) and effect.interface == "p1" for effect in board.other_effects)


def test_traffic_fails_over_to_the_next_live_port() -> None:
    pair = Pair()
    board = pair.ends[0]
    numbers = board.numbers()
    members = f"{numbers['g1']},{numbers['p1']}"
    board.ask(
        parse_rule(f"table=0,in_port={numbers['p2']} actions=bundle(eth_src,0,active_backup,ofport,members:{members})")
    )

    def ways() -> list[str]:
        board.switch.receive("p2", control(port=9), pair.now)
        effects = board.switch.take()
        return [type(effect).__name__ for effect in effects]

    assert ways() == ["Transmit"]  # BFD is not up yet, so the backup port is used.
    pair.run(5)
    assert ways() == ["Udp"]
    pair.cut = True
    pair.run(3.1)
    assert ways() == ["Transmit"]
