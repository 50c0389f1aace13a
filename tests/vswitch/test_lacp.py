"""LACP: a link carries traffic only while both ends agree, and `balance-tcp` divides connections by a few megaflows."""

from contextlib import closing

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.core.machine import NEVER
from pyovn.ovsdb.operation import EVERY, Condition, Insert, Named, Update
from pyovn.packet import lacp
from pyovn.packet.lacp import Lacpdu, Marker, PortInfo
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.lacp.aggregator import Aggregator, LacpConfig, LinkConfig
from tests.vswitch.board import ethernet, udp
from tests.vswitch.fabric import Fabric, Mixed
from tests.vswitch.reference import reference

FAST = {"lacp-time": "fast"}
OURS = ("a1", "a2", "a3")
THEIRS = ("b1", "b2", "b3")
BROADCAST = ethernet(2, 0xFFFFFFFFFFFF, 0x88B5, bytes(46))


def two_bridges(far="active", mode="balance-tcp", near="active", **other):
    """Two bridges A and B, joined by a bond of three cables, with the edge ports x on A and y on B."""
    fabric = Fabric()
    fabric.bridge("A", "x", other_config={"hwaddr": "02:00:00:00:00:0a"})
    fabric.bridge("B", "y", other_config={"hwaddr": "02:00:00:00:00:0b"})
    fabric.join(*zip(OURS, THEIRS))
    fabric.bond("A", "a", *OURS, lacp=near, bond_mode=mode, other_config=FAST | other)
    fabric.bond("B", "b", *THEIRS, lacp=far, bond_mode=mode if far else "active-backup", other_config=FAST)
    fabric.wait(2)
    return fabric


def enabled(fabric, bond="a"):
    return [line.split()[1][:-1] for line in fabric.ask("bond/show", bond).splitlines() if line.endswith(": enabled")]


def spread(fabric, connections=120):
    """Send connections from x, check that each arrives exactly once, and return how many each cable carried."""
    fabric.carried.clear()
    for port in range(1, connections + 1):
        assert fabric.send("x", udp("10.0.0.1", "10.0.0.2", port, 53)) == ["y"]
    return {name: fabric.carried[name] for name in OURS if fabric.carried[name]}


@pytest.mark.parametrize("far", ["active", "passive"])
@pytest.mark.parametrize("mode", ["balance-tcp", "balance-slb", "active-backup"])
def test_negotiated_bond_acts_as_one_link(far, mode):
    fabric = two_bridges(far, mode)
    assert (enabled(fabric), enabled(fabric, "b")) == (list(OURS), list(THEIRS))
    assert "lacp_status: negotiated" in fabric.ask("bond/show", "a")
    assert [fabric.row(db.Interface, name).lacp_current for name in ("a1", "b3", "x")] == [True, True, None]
    assert (fabric.send("x", BROADCAST), fabric.send("y", ethernet(4, 2, 0x88B5, bytes(46)))) == (["y"], ["x"])
    assert not fabric.outside["x"] and not fabric.outside["y"] and fabric.row(db.Interface, "a1").error is None


def test_balance_tcp_spreads_connections_with_few_megaflows():
    fabric = two_bridges()
    before = fabric.board.switch.ofproto.misses
    shares = spread(fabric, 600)
    assert shares.keys() == set(OURS) and min(shares.values()) > 150
    assert fabric.board.switch.ofproto.misses - before < 25
    trace = fabric.ask("ofproto/trace", "A", "in_port=x,udp")
    assert "select a member of bond a by dp_hash" in trace and "bundle(dp_hash" in trace


def test_vlan_tags_and_mirrors_treat_a_bond_as_one_port():
    fabric = two_bridges()
    fabric.bond("A", "watcher", "watcher")
    mirror = Insert(
        db.Mirror,
        {"select_dst_port": (fabric.row(db.Port, "a").uuid,), "output_port": fabric.row(db.Port, "watcher").uuid},
        "m",
    )
    fabric.board.transact(mirror, Update(db.Bridge, [Condition("name", "==", "A")], {"mirrors": (Named("m"),)}))
    assert fabric.send("x", BROADCAST) == ["watcher", "y"]
    fabric.board.transact(Update(db.Bridge, EVERY, {"mirrors": ()}))
    for name, tag in (("x", 5), ("y", 5), ("watcher", 6)):
        fabric.board.set(db.Port, name, tag=tag)
    assert len(spread(fabric)) == 3


def test_unidirectional_link_is_disabled_by_both_ends():
    fabric = two_bridges()
    del fabric.cables["b2"]
    fabric.wait(3.1)
    assert (enabled(fabric), enabled(fabric, "b")) == (["a1", "a3"], ["b1", "b3"])
    assert (
        "member: a2: expired attached" in fabric.ask("lacp/show", "a")
        and fabric.row(db.Interface, "a2").lacp_current is False
    )
    assert spread(fabric).keys() == {"a1", "a3"}
    fabric.wait(3)
    assert "member: a2: defaulted detached" in fabric.ask("lacp/show", "a")
    assert "  Link Expired: 1\n  Link Defaulted: 1\n" in fabric.ask("lacp/show-stats", "a")
    fabric.join(("a2", "b2"))
    fabric.wait(2)
    assert len(spread(fabric)) == 3


def test_failed_link_is_disabled_at_once_and_other_links_keep_forwarding():
    fabric = two_bridges()
    fabric.link(False, "a1", "b1")
    assert spread(fabric).keys() == {"a2", "a3"}
    fabric.link(True, "a1", "b1")
    fabric.wait(1)
    assert len(spread(fabric)) == 3 and "Carrier Status Changed: 2" in fabric.ask("lacp/show-stats", "a")


@pytest.mark.parametrize(("time", "pdus"), [("fast", 120), ("slow", 4)])
def test_partner_sends_lacpdus_at_the_requested_rate(time, pdus):
    fabric = two_bridges()
    fabric.board.set(db.Port, "a", other_config={"lacp-time": time})
    fabric.wait(2)
    fabric.carried.clear()
    fabric.wait(120)
    assert abs(fabric.carried["b1"] - pdus) <= 1 and "Link Expired: 1" not in fabric.ask("lacp/show-stats")


def test_links_to_another_system_or_looped_back_are_disabled():
    fabric = two_bridges()
    fabric.bridge("C", "z", other_config={"hwaddr": "02:00:00:00:00:0c"})
    fabric.bond("C", "c", "c1", "c2", lacp="active")
    del fabric.cables["b3"]
    fabric.join(("a3", "c1"))
    fabric.wait(7)
    assert (enabled(fabric), enabled(fabric, "c"), fabric.send("x", BROADCAST)) == (["a1", "a2"], [], ["y"])
    fabric.board.set(db.Interface, "a3", other_config={"lacp-port-priority": "1"})
    fabric.wait(2)
    assert (enabled(fabric), fabric.send("x", BROADCAST)) == (["a3"], ["z"])
    fabric.cables.clear()
    fabric.join(("a1", "a2"))
    fabric.wait(7)
    assert enabled(fabric) == []


@pytest.mark.parametrize(("near", "far"), [("active", None), ("passive", "passive")])
def test_bond_without_an_lacp_partner_forwards_only_with_lacp_fallback_ab(near, far):
    fabric = two_bridges(far, near=near)
    fabric.wait(2)
    assert (enabled(fabric), fabric.send("x", BROADCAST), fabric.send("y", BROADCAST)) == ([], [], [])
    assert bool(fabric.carried["a1"]) == (near == "active") and "lacp_status: configured" in fabric.ask(
        "bond/show", "a"
    )
    for bond in "ab":
        fabric.board.set(db.Port, bond, other_config=FAST | {"lacp-fallback-ab": "true"})
    assert spread(fabric).keys() == {"a1"}
    fabric.link(False, "a3")
    fabric.link(True, "a3")
    assert spread(fabric).keys() == {"a1"}
    fabric.board.set(db.Port, "b", lacp="active")
    fabric.wait(2)
    assert len(spread(fabric)) == 3


def test_disabling_lacp_clears_its_state():
    fabric = two_bridges()
    fabric.board.transact(Update(db.Port, EVERY, {"lacp": "off"}))
    assert fabric.send("x", BROADCAST) == ["y"] and fabric.board.switch.applied.links_at == NEVER
    assert (
        fabric.row(db.Interface, "a1").lacp_current is None
        and "balance-tcp without LACP" in fabric.row(db.Interface, "a1").error
    )
    with pytest.raises(CommandRefused, match="no such lacp object"):
        fabric.ask("lacp/show", "a")


def test_lacp_marker_pdus_are_answered_and_malformed_pdus_are_counted():
    fabric = two_bridges()
    del fabric.cables["a1"]
    for frame in (lacp.build(Marker(b"twelve bytes"), 2), lacp.build(Lacpdu(PortInfo(), PortInfo()), 2)[:60]):
        assert fabric.send("a1", frame) == []
    fabric.wait(0)
    assert [lacp.parse(frame) for frame in fabric.outside["a1"]] == [Marker(b"twelve bytes", is_response=True)]
    assert "  RX Bad PDUs: 1\n  RX Marker Request PDUs: 1\n" in fabric.ask("lacp/show-stats", "a")


@given(st.lists(st.binary(min_size=60, max_size=60), max_size=30))
def test_at_most_three_lacpdus_are_sent_per_second(bodies):
    aggregator = Aggregator(LacpConfig(2, 1))
    aggregator.configure(aggregator.config, {"a": LinkConfig(1, 1)}, 0.0)
    for number, body in enumerate(bodies):
        aggregator.receive("a", ethernet(4, lacp.ADDRESS, lacp.TYPE, b"\1" + body + bytes(49)), number / 40)
        aggregator.tick(number / 40)
        assert aggregator.due() > number / 40
    assert len(aggregator.take()) <= 3


@pytest.fixture
def theirs(tmp_path_factory):
    yield from reference(tmp_path_factory.mktemp("ovs"))


@pytest.mark.parametrize("far", ["active", "passive"])
def test_lacp_negotiates_with_open_vswitch(theirs, far):
    fabric = Fabric()
    fabric.bridge("A", "x", other_config={"hwaddr": "02:00:00:00:00:0a"})
    fabric.bond("A", "a", "a1", "a2", lacp="active", bond_mode="balance-tcp", other_config=FAST)
    with closing(Mixed(fabric, theirs)) as mixed:
        mixed.vsctl("add-br B -- set bridge B datapath_type=dummy other_config:hwaddr=02:00:00:00:00:0b")
        dummies = " ".join(f"-- set interface {name} type=dummy" for name in ("b1", "b2", "y"))
        mixed.vsctl(
            f"add-bond B b b1 b2 lacp={far} bond_mode=balance-tcp other_config:lacp-time=fast -- add-port B y {dummies}"
        )
        mixed.join("a1", "b1")
        mixed.join("a2", "b2")

        def is_enabled(*names):
            shown = theirs.appctl("bond/show")
            return enabled(fabric) == [f"a{n}" for n in names] and all(
                (f"b{n}: enabled" in shown) == (n in names) for n in (1, 2)
            )

        def ends(shown, who):
            return [line.removeprefix(f"  {who}") for line in shown.splitlines() if line.startswith(f"  {who}")]

        def know_each_other():
            near = fabric.ask("lacp/show")
            there = theirs.appctl("lacp/show")
            return (ends(near, "actor"), ends(near, "partner")) == (ends(there, "partner"), ends(there, "actor"))

        mixed.until(lambda: is_enabled(1, 2) and know_each_other(), 60)
        for port in range(1, 21):
            fabric.board.switch.receive("x", udp("10.0.0.1", "10.0.0.2", port, 53), fabric.board.now)
        mixed.until(lambda: "tx pkts=20," in theirs.run("ovs-ofctl", "dump-ports", "B", "y"), 60)
        mixed.cut("a1")
        mixed.until(lambda: is_enabled(2), 60)
