"""With native tunneling, where ovs-vswitchd builds the outer packets itself, datapath actions show outer headers as in
Open vSwitch 3.7.
"""

from __future__ import annotations

from ipaddress import ip_address, ip_interface

import pytest

from pyovn.schemas import vswitch as db
from pyovn.vswitch.effects import Outgoing
from pyovn.vswitch.model.underlay import Underlay, add_address, learn_neighbor, send
from pyovn.vswitch.tunnel.encap import encode_geneve
from tests.vswitch.board import Board, bridge_operations, make_board, parse_rule, udp
from tests.vswitch.traces import ask

ENDS = "src=192.168.0.1,dst=192.168.0.2"
OUTER = (
    f"eth(dst=00:00:00:00:00:22,src=aa:bb:cc:00:00:01,dl_type=0x0800),ipv4({ENDS},proto=17,tos=0,ttl=64,frag=0x4000)"
)
PUSHED = (
    f"tnl_push(tnl_port(genev_sys_6081),header(size=50,type=5,{OUTER},udp(src=0,dst=6081,csum=0x0),geneve(vni=0x3)),"
    "out_port(br-phys)),up9"
)


@pytest.fixture
def board() -> Board:
    made = make_board("p1", "p2", ("t5", "geneve", {"remote_ip": "192.168.0.2", "key": "3"}))
    made.transact(*bridge_operations("br-phys", [("br-phys", "internal", {}), ("up9", "dummy", {})]))
    underlay = made.switch.ofproto.underlay = Underlay(macs={"br-phys": 0xAABBCC000001}, ports={6081})
    own = ip_interface("192.168.0.1/24")
    add_address(underlay, "br-phys", own.ip, own.network)
    learn_neighbor(underlay, "br-phys", ip_address("192.168.0.2"), 0x22, 0.0)
    return made


def actions(board: Board, rule: str) -> str:
    numbers = board.numbers()
    board.ask(parse_rule(f"in_port={numbers['p1']} actions={rule.format(**numbers)}"))
    lines = ask(board, "ofproto/trace", "--names", "br0", "in_port=p1,ip").splitlines()
    return lines[-1].removeprefix("Datapath actions: ")


def test_trace_shows_outer_headers_and_output_port(board: Board) -> None:
    assert actions(board, "output:{t5}") == PUSHED
    assert actions(board, "output:{t5},output:{p2}") == f"clone({PUSHED}),p2"


def test_tunnel_packet_is_not_sent_without_a_neighbor_entry(board: Board) -> None:
    assert board.switch.ofproto.underlay is not None
    board.switch.ofproto.underlay.neighbors.clear()
    assert actions(board, "output:{t5}") == "drop"


def test_tunnel_packet_is_decapsulated_only_if_it_is_for_the_bridge_address(board: Board) -> None:
    for target in ("192.168.0.1", "192.168.0.7"):
        board.send(
            "up9", udp("192.168.0.2", target, 1000, 6081, encode_geneve(3, [], udp("10.0.0.1", "10.0.0.2", 1, 2)))
        )
    dump = ask(board, "dpctl/dump-flows", "--names").splitlines()
    found = {
        line.partition("ipv4(dst=")[2].partition(",")[0]: line.partition("actions:")[2]
        for line in dump
        if "in_port(up9)" in line
    }
    assert found == {"192.168.0.1": "tnl_pop(genev_sys_6081)", "192.168.0.7": "br-phys"}


def test_outer_packets_of_native_tunnels_create_no_megaflow(board: Board) -> None:
    board.switch.receive("br-phys", Outgoing(udp("192.168.0.1", "192.168.0.2", 1000, 6081)), 0.0)
    assert [effect.interface for effect in board.switch.take()] == ["up9"]  # type: ignore[union-attr]
    assert "br-phys" not in ask(board, "dpctl/dump-flows", "--names")


@pytest.mark.parametrize("csum", ["true", "false"])
def test_outer_udp_header_follows_the_csum_option_and_the_egress_port_range(board: Board, csum: str) -> None:
    board.set(db.Interface, "t5", options={"remote_ip": "192.168.0.2", "csum": csum})
    ask(board, "tnl/egress_port_range", "4660", "4660")
    actions(board, "output:{t5}")
    _, frame = send(board.switch.ofproto.underlay, *board.send_for_udp("p1", udp("10.0.0.1", "10.0.0.2", 1, 2)), 0.0)
    assert frame[34:36] == b"\x12\x34" and any(frame[40:42]) == (csum == "true")


def test_gre_actions_follow_the_native_tunnel_setting(board: Board) -> None:
    board.set(db.Interface, "t5", type="gre")
    assert "gre((flags=0x2000,proto=0x6558),key=0x3)),out_port(br-phys)),up9" in actions(board, "output:{t5}")
    ask(board, "dpif/set-dp-features", "br0", "tnl_push_pop", "false")
    assert actions(board, "output:{t5}") == "set(tunnel(tun_id=0x3,dst=192.168.0.2,ttl=64,flags(df|key))),gre_sys"
