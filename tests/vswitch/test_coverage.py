"""The coverage counters that have Open vSwitch's names count exactly the corresponding events."""

from contextlib import contextmanager

import pytest

from pyovn.core.coverage import ALL
from pyovn.openflow.message import Band, MeterFlag, MeterMod
from pyovn.ovsdb.operation import EVERY, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from tests.vswitch.board import ethernet, make_board, tcp, udp
from tests.vswitch.management import ask

DATAGRAM = udp("10.0.0.1", "10.0.0.2", 1000, 53)


@contextmanager
def counting(*prefixes, **expected):
    """Assert that, among the counters with these prefixes or names, exactly the expected ones increase, by the expected
    amounts.
    """
    before = {name: each.total for name, each in ALL.items() if name.startswith(prefixes) or name in expected}
    yield
    risen = {name: ALL[name].total - total for name, total in before.items()}
    assert {name: count for name, count in risen.items() if count} == expected


def wait(board, seconds):
    board.now += seconds
    board.settle()


def test_tunnels_share_a_datapath_port():
    tunnels = [(name, "geneve", {"remote_ip": address}) for name, address in (("t1", "192.0.2.1"), ("t2", "192.0.2.2"))]
    with counting("dpif_port", dpif_port_add=2):
        board = make_board("p1", *tunnels)
    with counting("dpif_port", dpif_port_del=2):
        board.transact(Update(db.Bridge, EVERY, {"ports": ()}))


def test_megaflow_installs_deletions_and_revalidations_are_counted():
    board = make_board("p1", "p2", "p3")
    with counting("dpif_flow", "rev_", dpif_flow_put=1):
        board.add("actions=output:2")
        board.send("p1", DATAGRAM)
        board.send("p1", DATAGRAM)
    with counting("dpif_flow", "rev_", dpif_flow_put=1, rev_flow_table=1):
        board.add("actions=output:3")
    with counting("dpif_flow", "rev_", dpif_flow_del=1):
        wait(board, 60)


DROPS = [
    ("drop", DATAGRAM, {"drop_action_of_pipeline": 3}),
    ("output:2", DATAGRAM, {}),
    ("resubmit(,0)", DATAGRAM, {"drop_action_recursion_too_deep": 3}),
    ("ct(table=0)", DATAGRAM, {"datapath_drop_recirc_error": 3}),
    ("output:2", DATAGRAM[:10], {"datapath_drop_rx_invalid_packet": 3}),
    ("ct(commit),output:2", DATAGRAM[:-1] + b"?", {"conntrack_l4csum_err": 3}),
    ("ct(commit),output:2", tcp("10.0.0.1", "10.0.0.2", 1, 2, 0x03), {"conntrack_invalid_tcp_flags": 3}),
    ("controller(id=7)", DATAGRAM, {"connmgr_async_unsent": 3}),
    ("meter:1,output:2", DATAGRAM, {"datapath_drop_meter": 2}),
]


@pytest.mark.parametrize(("actions", "frame", "expected"), DROPS, ids=["".join(case[2]) for case in DROPS])
def test_drops_are_counted_by_cause(actions, frame, expected):
    board = make_board("p1", "p2")
    with counting("dpif_meter", dpif_meter_set=1):
        assert board.ask(MeterMod(0, 1, MeterFlag.PKTPS | MeterFlag.BURST, (Band(1, 1),))) == []
    board.add(f"ip actions={actions}")
    with counting("drop_action", "datapath_drop", "conntrack_l4", "conntrack_invalid", "connmgr", **expected):
        for _ in range(3):
            board.send("p1", frame)
        wait(board, 2)


def test_mac_learning_events_are_counted():
    board = make_board("p1", "p2")
    frame = ethernet(2, 4, 0x88B5, bytes(46))
    board.add("actions=NORMAL")
    with counting("mac_learning", mac_learning_learned=1):
        board.send("p1", frame)
        board.settle()
    with counting("mac_learning", "rev_", mac_learning_moved=1, mac_learning_learned=1, rev_mac_learning=1):
        board.send("p2", frame)
        board.send("p1", ethernet(4, 2, 0x88B5, bytes(46)))
        board.settle()
    with counting("mac_learning", mac_learning_expired=2):
        wait(board, 400)


def test_expiry_counter_counts_only_flows_that_time_out():
    board = make_board("p1")
    board.add("ip,hard_timeout=5 actions=drop", "arp actions=drop")
    with counting(ofproto_dpif_expired=1):
        wait(board, 10)


PMD_COMMANDS = {
    "pmd-rxq-show": ["Displaying last 60 seconds pmd usage %"],
    "pmd-rxq-show -secs 11": ["Displaying last 15 seconds pmd usage %"],
    "pmd-rxq-show -pmd 1": [],
    "pmd-perf-show": [],
    "pmd-sleep-show": ["Default max sleep:    0 us"],
}


@pytest.mark.parametrize(("line", "output"), PMD_COMMANDS.items())
def test_pmd_commands_print_no_threads_and_need_a_datapath(line, output):
    board = make_board("p1")
    words = f"dpif-netdev/{line}".split()
    assert ask(board, *words) == output
    board.transact(Update(db.OpenvSwitch, EVERY, {"bridges": ()}))
    with pytest.raises(CommandRefused, match="please specify an existing datapath"):
        ask(board, *words)
