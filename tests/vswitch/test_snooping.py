"""Multicast snooping by NORMAL: the ports that get queries, reports and the packets of groups."""

from ipaddress import ip_address
from random import Random

import pytest

from pyovn.packet import igmp, mld
from pyovn.schemas import vswitch as db
from tests.vswitch import board as frames
from tests.vswitch.board import make_board
from tests.vswitch.management import ask
from tests.vswitch.multicast import GROUP, join, multicast, number, of_igmp, of_mld, query
from tests.vswitch.reference import reference

GROUP6 = "ff05::1:3"
TO_INCLUDE = 3
TO_EXCLUDE = 4
ALLOW = 5
BLOCK = 6


def data(group):
    udp = bytes.fromhex("0001 0002 0008 ffff")
    return multicast(
        (frames.ipv6("fe80::1", group, 17, udp) if ":" in group else frames.ipv4("10.0.0.1", group, 17, udp)), group
    )


def leave(group):
    if ":" in group:
        return of_mld("ff02::2", mld.DONE, 0, ip_address(group).packed)
    return of_igmp("224.0.0.2", igmp.Igmp(igmp.LEAVE, 0, number(group)))


def record(group, kind, *sources):
    if ":" in group:
        return of_mld("ff02::16", mld.REPORT_V2, 1, mld.build_report((mld.Record(kind, number(group), sources),)))
    return of_igmp("224.0.0.22", igmp.Igmp(igmp.REPORT_V3, 0, 0, (igmp.Record(kind, number(group), sources),)))


def snooping_board(ports=4, **settings):
    board = make_board(*(f"p{each}" for each in range(1, ports + 1)), fail_mode=None)
    other = {f"mcast-snooping-{key.replace('_', '-')}": value for key, value in settings.items()}
    board.set(db.Bridge, "br0", mcast_snooping_enable=True, other_config=other)
    return board


def receivers(board, port, frame):
    return " ".join(sorted(name for name, _ in board.send(port, frame)))


@pytest.mark.parametrize("group", [GROUP, GROUP6])
@pytest.mark.parametrize(
    "messages", [(join, leave), (lambda group: record(group, TO_EXCLUDE), lambda group: record(group, TO_INCLUDE))]
)
def test_group_reaches_its_listeners_and_the_routers(group, messages):
    board = snooping_board()
    joining, leaving = messages
    assert receivers(board, "p1", data(group)) == "p2 p3 p4"
    assert receivers(board, "p2", joining(group)) == ""
    assert receivers(board, "p1", data(group)) == "p2"
    assert receivers(board, "p4", query()) == "p1 p2 p3"
    assert receivers(board, "p1", data(group)) == "p2 p4"
    assert receivers(board, "p2", leaving(group)) == "p4"
    assert receivers(board, "p1", data(group)) == "p2 p3 p4"


def test_query_of_a_switch_for_one_group_is_flooded_and_finds_no_router():
    board = snooping_board()
    assert receivers(board, "p4", query(GROUP, source="0.0.0.0")) == "p1 p2 p3"
    assert receivers(board, "p2", join(GROUP)) == ""


def test_listener_of_one_source_stays_when_it_blocks_another():
    board = snooping_board()
    for kind in (ALLOW, BLOCK):
        board.send("p2", record(GROUP, kind, kind))
        assert receivers(board, "p1", data(GROUP)) == "p2"


def test_without_flooding_only_link_local_groups_reach_every_port():
    board = snooping_board(disable_flood_unregistered="true")
    assert [receivers(board, "p1", data(group)) for group in (GROUP, "224.0.0.18", "ff02::1")] == [
        "",
        "p2 p3 p4",
        "p2 p3 p4",
    ]


def test_ports_can_ask_for_all_groups_or_all_reports():
    board = snooping_board()
    board.set(db.Port, "p3", other_config={"mcast-snooping-flood": "true"})
    board.set(db.Port, "p4", other_config={"mcast-snooping-flood-reports": "true"})
    assert receivers(board, "p3", join(GROUP)) == receivers(board, "p2", join(GROUP)) == "p4"
    assert receivers(board, "p1", data(GROUP)) == "p2 p3"


def test_flood_setting_of_a_port_keeps_its_groups():
    board = snooping_board(disable_flood_unregistered="true")
    board.send("p2", join(GROUP))
    board.set(db.Port, "p2", other_config={"mcast-snooping-flood-reports": "true"})
    assert receivers(board, "p1", data(GROUP)) == "p2"


def test_groups_belong_to_one_vlan_and_end_when_their_port_changes_it():
    board = snooping_board(disable_flood_unregistered="true")
    for port, tag in (("p1", 5), ("p2", 5), ("p3", 6)):
        board.set(db.Port, port, tag=tag)
        board.send(port, join(GROUP))
    assert receivers(board, "p1", data(GROUP)) == "p2"
    board.set(db.Port, "p3", tag=5)
    assert receivers(board, "p1", data(GROUP)) == "p2"


def test_entries_expire_and_can_be_listed_and_flushed():
    board = snooping_board(aging_time="200")
    board.send("p2", join(GROUP))
    board.send("p4", query())
    numbers = board.numbers()
    assert ask(board, "mdb/show", "br0")[1:] == [
        f"{numbers['p2']:5}     0  IGMPv2    239.1.1.1           0",
        f"{numbers['p4']:5}     0  UNKNOWN   querier               0",
    ]
    for board.now, expected in ((179, "p2 p4"), (181, "p2"), (201, "p2 p3 p4")):
        board.settle()
        assert receivers(board, "p1", data(GROUP)) == expected
    board.send("p2", join(GROUP))
    assert receivers(board, "p1", data(GROUP)) == "p2"
    ask(board, "mdb/flush")
    assert receivers(board, "p1", data(GROUP)) == "p2 p3 p4"


def test_port_that_joins_too_many_groups_loses_only_its_own():
    board = snooping_board(table_size="10")
    board.send("p2", join(GROUP))
    for low in range(50):
        board.send("p3", join(f"239.2.2.{low}"))
    assert len(ask(board, "mdb/show", "br0")) == 1 + 1 + 10
    assert receivers(board, "p1", data(GROUP)) == "p2"


def test_repeated_report_makes_a_group_the_last_to_be_displaced():
    board = snooping_board(table_size="10", disable_flood_unregistered="true")
    for low in (*range(10), 0, 10):
        board.send("p2", join(f"239.2.2.{low}"))
    assert [receivers(board, "p1", data(f"239.2.2.{low}")) for low in range(3)] == ["p2", "", "p2"]


def test_repeated_report_does_not_delay_the_expiry_of_other_groups():
    board = snooping_board(aging_time="200", disable_flood_unregistered="true")
    for board.now, group in ((0, GROUP), (10, GROUP6), (100, GROUP)):
        board.send("p2", join(group))
    board.now = 211
    board.settle()
    assert [receivers(board, "p1", data(group)) for group in (GROUP, GROUP6)] == ["p2", ""]


@pytest.mark.parametrize("frame", [join(GROUP), record(GROUP, TO_EXCLUDE), join(GROUP6), record(GROUP6, TO_EXCLUDE)])
def test_damaged_report_joins_nothing(frame):
    board = snooping_board()
    for damaged in (frame[:-1] + bytes((frame[-1] ^ 1,)), *(frame[:length] for length in range(14, len(frame)))):
        board.send("p2", damaged)
    assert ask(board, "mdb/show", "br0")[1:] == []


def test_trace_of_a_report_names_the_router_port():
    board = snooping_board()
    board.send("p4", query())
    assert "     -> forwarding to mcast router port" in ask(
        board, "ofproto/trace", "br0", "in_port=p2", join(GROUP).hex()
    )
    assert receivers(board, "p1", data(GROUP)) == "p2 p4"


@pytest.fixture(scope="module")
def peer(tmp_path_factory):
    yield from reference(tmp_path_factory.mktemp("reference"))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(4))
def test_random_messages_reach_the_same_ports_as_in_open_vswitch(peer, seed):
    """The two differences that the manual lists cannot occur: the router's port joins nothing, and where groups are
    left, unregistered ones are not flooded.
    """
    random = Random(seed)
    is_strict = "true" if seed % 2 else "false"
    reports = [join, lambda group: record(group, TO_EXCLUDE)] + [leave, lambda group: record(group, TO_INCLUDE)] * (
        seed % 2
    )
    arrivals = []
    for _ in range(30):
        port = random.randint(1, 3)
        group = random.choice((GROUP, GROUP6, "239.1.1.2", "239.1.1.3"))
        arrivals.append((port, data(group) if port == 3 or random.random() < 0.5 else random.choice(reports)(group)))
    arrivals.insert(15, (3, query()))
    setting = f"other_config:mcast-snooping-disable-flood-unregistered={is_strict}"
    theirs = peer.course(
        ["actions=NORMAL"], arrivals, ["set", "Bridge", "{bridge}", "mcast_snooping_enable=true", setting]
    )
    board = snooping_board(3, disable_flood_unregistered=is_strict)
    ours = [sorted((int(name[1:]), sent) for name, sent in board.send(f"p{port}", frame)) for port, frame in arrivals]
    assert ours == theirs
