"""Two equal switches, with and without the exact-match cache, and their state in a form that can be compared."""

from pyovn.openflow.message import FlowStatsRequest
from pyovn.vswitch.conntrack.entry import connections
from pyovn.vswitch.datapath.rounds import refresh
from tests.vswitch.board import Board, make_board

PORTS = ("p1", "p2", "p3")
ACK = 0x10
FIREWALL = (
    "table=0,priority=1,ip actions=ct(zone=NXM_OF_IN_PORT[],table=1)",
    "table=0,priority=1,ipv6 actions=ct(zone=NXM_OF_IN_PORT[],table=1)",
    "table=1,priority=9,ct_state=+inv+trk actions=drop",
    "table=1,priority=7,ct_state=+est+trk,ct_mark=0x1/0x1 actions=drop",
    "table=1,priority=1,ct_state=+trk actions=ct(commit,zone=NXM_OF_IN_PORT[]),resubmit(,2)",
    "table=2,priority=1,in_port=1 actions=ct(zone=2,table=3)",
    "table=2,priority=1,in_port=2 actions=ct(zone=1,table=3)",
    "table=3,priority=9,ct_state=+inv+trk actions=drop",
    "table=3,priority=5,ct_state=+est+trk actions=resubmit(,4)",
    "table=4,priority=1,in_port=1 actions=dec_ttl,mod_dl_src:02:00:00:00:00:99,output:2",
    "table=4,priority=1,in_port=2 actions=dec_ttl,output:1",
)
"""Two stateful firewalls in a row, each with its own zone, as between two VMs on one host."""


def make_pair() -> tuple[Board, Board]:
    """Two equal switches, of which the second has no exact-match cache."""
    pair = make_board(*PORTS), make_board(*PORTS)
    pair[1].switch.userspace.cache.is_enabled = False
    return pair


def counters(board: Board) -> list[tuple[int, int, int]]:
    """The packet and byte counters of all flows, with their table, priority and match."""
    (reply,) = board.ask(FlowStatsRequest())
    return sorted((flow.table, flow.priority, str(flow.match), flow.packets, flow.bytes) for flow in reply.flows)


def beginning(commit: str = "") -> tuple[str, str]:
    """The flows by which the second firewall commits new connections, with extra `ct` arguments from `commit`."""
    return (
        f"table=3,priority=4,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=2{commit}),resubmit(,4)",
        f"table=3,priority=4,ct_state=+new+trk,in_port=2 actions=ct(commit,zone=1{commit}),resubmit(,4)",
    )


def tracked(board: Board) -> list[tuple[object, ...]]:
    """The state of all connections, in a form that can be compared between switches."""
    refresh(board.switch.ofproto, board.now)
    found = connections(board.switch.userspace.conntrack)
    return sorted(
        (each.original, each.reply, each.replied, each.mark, each.label, each.expires, each.state) for each in found
    )
