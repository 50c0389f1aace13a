"""STP and RSTP never form a loop, converge to a spanning tree, and report it to the database, controllers
and commands.
"""

from contextlib import closing

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.core.machine import NEVER
from pyovn.openflow.message import PortState
from pyovn.ovsdb.operation import EVERY, Update
from pyovn.packet import bpdu
from pyovn.packet.bpdu import Bpdu, PriorityVector, Times
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.sessions.descriptions import describe_port
from pyovn.vswitch.spanning_tree.rstp import Rstp
from pyovn.vswitch.spanning_tree.stp import Stp
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, PortSettings, Send
from tests.vswitch.board import bridge_operations
from tests.vswitch.fabric import Fabric, Mixed
from tests.vswitch.multicast import GROUP, join, query
from tests.vswitch.reference import reference
from tests.vswitch.spanning_trees import PROTOCOLS, add_bridge, frame
from tests.vswitch.topologies import KINDS, history

pytestmark = pytest.mark.long

SETTLED_S = {"stp": 31, "rstp": 6}


def ring(protocol):
    """The bridges A, B and C with the hosts a, b and c. A is the root, so C blocks its cable to B."""
    fabric = Fabric()
    fabric.join(("ab", "ba"), ("bc", "cb"), ("ca", "ac"))
    for name, ports in (("A", "a ab ac"), ("B", "b ba bc"), ("C", "c ca cb")):
        add_bridge(fabric, name, protocol, *ports.split())
    return fabric


def blocked(fabric):
    return sorted(
        name for name, ingress in fabric.board.switch.ofproto.ingress_ports.items() if ingress.port.is_blocked
    )


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("kind", KINDS)
def test_random_topologies_stay_free_of_loops(kind, seed):
    history(kind, seed)


@pytest.mark.parametrize("seed", [12, 20, 56, 536, 653])
def test_rstp_makes_no_loop_while_a_lost_root_ages_out(seed):
    history("rstp", seed)


@pytest.mark.essential
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_ring_is_loop_free_and_reconverges_after_a_link_failure(protocol):
    fabric = ring(protocol)
    assert fabric.send("a", frame(2)) == []
    fabric.wait(SETTLED_S[protocol] + 40)
    assert (blocked(fabric), fabric.send("b", frame(4)), fabric.send("c", frame(6, 4))) == (["cb"], ["a", "c"], ["b"])
    fabric.link(False, "ab", "ba")
    # RSTP needs no timer. With STP, C's port waits until B's old BPDU ages out. C must forget that b was behind A.
    fabric.wait(51 if protocol == "stp" else 0)
    assert (blocked(fabric), fabric.send("c", frame(6, 4)).count("b")) == (["ab", "ba"], 1)
    fabric.wait(5)
    fabric.link(True, "ab", "ba")
    fabric.wait(33 if protocol == "stp" else 0)
    assert (blocked(fabric), fabric.send("b", frame(4))) == (["cb"], ["a", "c"])


def test_stp_topology_change_makes_every_bridge_forget_its_multicast_groups_and_routers():
    fabric = ring("stp")
    fabric.board.transact(Update(db.Bridge, EVERY, {"mcast_snooping_enable": True}))

    def learn():
        fabric.send("a", query())
        fabric.send("c", join(GROUP))

    def entries():
        return [len(fabric.ask("mdb/show", name).splitlines()) - 1 for name in "ABC"]

    fabric.wait(SETTLED_S["stp"] + 40)
    learn()
    assert entries() == [2, 1, 2]
    fabric.link(False, "ab", "ba")
    fabric.wait(55)
    assert entries() == [0, 0, 0]
    # What is learned while the change is still being announced stays.
    learn()
    fabric.wait(20)
    assert entries() == [2, 1, 2]


def test_stp_port_goes_through_listening_learning_and_forwarding():
    fabric = ring("stp")
    port = fabric.board.switch.ofproto.ingress_ports["a"].port
    seen = []
    for _ in range(3):
        fabric.wait(14)
        arrived = fabric.send("a", frame(2))
        told = describe_port(port).state
        learned = "00:00:00:00:00:02" in fabric.ask("fdb/show", "A")
        seen.append(
            (fabric.row(db.Port, "a").status["stp_state"], told >> 8, bool(told & PortState.BLOCKED), learned, arrived)
        )
    assert seen == [
        ("listening", 0, True, False, []),
        ("learning", 1, True, True, []),
        ("forwarding", 2, False, True, ["b", "c"]),
    ]
    assert describe_port(fabric.board.switch.ofproto.ingress_ports["cb"].port).state >> 8 == 3


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_flows_cannot_use_a_blocked_port(protocol):
    fabric = ring(protocol)
    fabric.wait(SETTLED_S[protocol])
    fabric.board.add(f"actions={fabric.board.numbers()['cb']}", bridge="C")
    assert f"{protocol.upper()} not in forwarding state, skipping output" in fabric.ask(
        "ofproto/trace", "C", "in_port=c"
    )
    assert fabric.send("c", frame(6)) == []


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_spanning_tree_includes_patch_ports_but_not_bonds_or_disabled_ports(protocol):
    fabric = Fabric()
    for name, far in ("AB", "BA"):
        patches = [(f"{name}{n}", "patch", {"peer": f"{far}{n}"}) for n in (1, 2)]
        fabric.board.transact(
            *bridge_operations(name, [(name.lower(), "dummy", {}), *patches], **{f"{protocol}_enable": True})
        )
    fabric.bond("A", "bond", "m1", "m2")
    fabric.board.set(db.Port, "a", other_config={f"{protocol}-enable": "false"})
    assert fabric.send("a", frame(2)) == ["m1"]
    fabric.wait(0)
    fabric.outside.clear()
    fabric.wait(SETTLED_S[protocol])
    assert (blocked(fabric), fabric.send("a", frame(2))) == (["B2"], ["b", "m1"])
    assert not fabric.outside.get("a") and not fabric.outside["m1"]


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_bridge_priority_and_path_cost_change_which_port_is_blocked(protocol):
    fabric = ring(protocol)
    fabric.board.set(db.Bridge, "C", other_config={f"{protocol}-priority": "4096"})
    fabric.wait(55)
    assert blocked(fabric) == ["ba"]
    fabric.board.set(db.Port, "ac", other_config={f"{protocol}-path-cost": "60000"})
    fabric.wait(55)
    assert blocked(fabric) == ["ac"] and "  root-port       ab\n" in fabric.ask(f"{protocol}/show", "A")


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_tcn_command_flushes_the_mac_tables(protocol):
    fabric = ring(protocol)
    fabric.wait(80)
    fabric.send("a", frame(2))
    fabric.wait(20)
    assert "00:00:00:00:00:02" in fabric.ask("fdb/show", "C")
    assert fabric.ask(f"{protocol}/tcn", "C") == "OK"
    fabric.wait(4)
    assert "00:00:00:00:00:02" not in fabric.ask("fdb/show", "C")


def test_edge_ports_forward_without_an_agreement():
    fabric = ring("rstp")
    fabric.board.set(db.Port, "a", other_config={"rstp-port-admin-edge": "true"})
    fabric.board.set(db.Port, "c", other_config={"rstp-port-auto-edge": "false"})
    fabric.wait(0)
    assert blocked(fabric) == ["b", "c", "cb"]
    fabric.wait(4)
    assert blocked(fabric) == ["c", "cb"]
    fabric.wait(20)
    assert blocked(fabric) == ["cb"]


def test_rstp_blocks_a_unidirectional_link():
    fabric = ring("rstp")
    fabric.wait(5)
    del fabric.cables["bc"]
    fabric.wait(15)
    for _ in range(20):
        fabric.wait(1)
        assert "bc" in blocked(fabric) and fabric.send("c", frame(6)).count("b") == 1


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_disabling_stp_or_rstp_unblocks_the_ports_and_clears_the_status_columns(protocol):
    fabric = ring(protocol)
    fabric.wait(1)
    fabric.link(False, "cb", "bc")
    del fabric.cables["cb"], fabric.cables["bc"]
    fabric.board.transact(Update(db.Bridge, EVERY, {f"{protocol}_enable": False}))
    assert blocked(fabric) == [] and fabric.board.switch.applied.links_at == NEVER
    bridge = fabric.row(db.Bridge, "A")
    port = fabric.row(db.Port, "ab")
    assert not any(
        (bridge.status, bridge.rstp_status, port.status, port.statistics, port.rstp_status, port.rstp_statistics)
    )
    with pytest.raises(CommandRefused, match=r"[nN]o such \w+ object"):
        fabric.ask(f"{protocol}/show", "A")


def test_bpdu_counters_are_written_to_the_database_without_a_reconfiguration():
    fabric = ring("stp")
    fabric.send("a", bpdu.build(Bpdu(bpdu.CONFIGURATION), 2)[:30])
    fabric.wait(6)
    wanted = fabric.board.switch.applied.bridges["A"].ports["a"].wanted
    fabric.wait(20)
    counts = fabric.row(db.Port, "a").statistics
    assert (counts["stp_error_count"], counts["stp_rx_count"]) == (1, 0) and 12 <= counts["stp_tx_count"] <= 14
    assert fabric.board.switch.applied.bridges["A"].ports["a"].wanted is wanted


def sized(bits):
    return st.sampled_from((0, 1, 5, (1 << bits) - 1))


BPDUS = st.builds(
    Bpdu,
    st.sampled_from((bpdu.CONFIGURATION, bpdu.RST, bpdu.TCN)),
    st.integers(0, 255),
    st.builds(PriorityVector, sized(64), sized(32), sized(64), sized(16)),
    st.builds(Times, *[sized(8)] * 4),
)


@pytest.mark.parametrize("kind", [Stp, Rstp])
@given(st.lists(st.tuples(st.sampled_from("ab"), BPDUS), max_size=12))
def test_stp_and_rstp_state_machines_settle_after_arbitrary_bpdus(kind, arrivals):
    tree = kind(BridgeSettings(5), 0.0)
    tree.configure(tree.settings, {"a": PortSettings(1, 4), "b": PortSettings(5, 4)}, 0.0)
    for now, (port, message) in enumerate(arrivals):
        tree.receive(port, message, now)
        for _ in range(3):
            tree.tick(now)
        assert tree.due() > now
        assert all(len(bpdu.build(effect.bpdu, 2)) == 60 for effect in tree.take() if isinstance(effect, Send))


@pytest.fixture
def theirs(tmp_path_factory):
    yield from reference(tmp_path_factory.mktemp("ovs"))


QUICK = {"stp-max-age": "6", "stp-forward-delay": "4", "rstp-max-age": "6", "rstp-forward-delay": "4"}


def their_bridge(mixed, name, protocol, *ports):
    other = " ".join(
        f"other_config:{key}={value}" for key, value in (QUICK | {"hwaddr": f"02:00:00:00:00:0{name.lower()}"}).items()
    )
    mixed.vsctl(f"add-br {name} -- set bridge {name} datapath_type=dummy {protocol}_enable=true {other}")
    for number, port in enumerate(ports, 1):
        settings = f"other_config:{protocol}-port-num={number} other_config:{protocol}-path-cost=4"
        mixed.vsctl(f"add-port {name} {port} {settings} -- set interface {port} type=dummy")


@pytest.mark.parametrize(("ours", "other"), [("stp", "stp"), ("rstp", "rstp"), ("rstp", "stp"), ("stp", "rstp")])
def test_ring_with_open_vswitch_blocks_one_port(theirs, ours, other):
    """A and C run on pyovn, and B on upstream's ovs-vswitchd.

    First C blocks a port; then B does, after it gets the worst priority; after a cable is cut, only that cable's port
    is blocked.
    """
    fabric = Fabric()
    fabric.join(("ca", "ac"))
    add_bridge(fabric, "A", ours, "ab", "ac", **QUICK)
    add_bridge(fabric, "C", ours, "ca", "cb", **QUICK)
    fabric.board.transact(Update(db.Port, EVERY, {"other_config": {f"{ours}-path-cost": "4"}}))
    with closing(Mixed(fabric, theirs)) as mixed:
        their_bridge(mixed, "B", other, "ba", "bc")
        mixed.join("ab", "ba")
        mixed.join("cb", "bc")

        def is_blocked(*names):
            states = (
                mixed.vsctl("--format=csv --no-headings --columns=name,status,rstp_status list port")
                .lower()
                .splitlines()
            )
            there = [line[:2] for line in states if line.startswith(("ba", "bc")) and "state=forwarding" not in line]
            return blocked(fabric) + there == list(names)

        mixed.until(lambda: is_blocked("cb"), 100)
        mixed.vsctl(f"set bridge B other_config:{other}-priority=61440")
        mixed.until(lambda: is_blocked("bc"), 100)
        fabric.link(False, "ab")
        mixed.cut("ab")
        mixed.until(lambda: is_blocked("ab"), 100)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_show_command_and_status_columns_match_open_vswitch(theirs, protocol):
    fabric = Fabric()
    add_bridge(fabric, "A", protocol, "a1", **QUICK)
    fabric.board.transact(Update(db.Port, EVERY, {"other_config": {f"{protocol}-path-cost": "4"}}))
    with closing(Mixed(fabric, theirs)) as mixed:
        their_bridge(mixed, "A", protocol, "a1")
        theirs.appctl("netdev-dummy/set-admin-state", "up")
        mixed.until(
            lambda: "state=forwarding" in mixed.vsctl("get port a1 status rstp_status").lower() and not blocked(fabric),
            100,
        )
        assert fabric.ask(f"{protocol}/show") == theirs.appctl(f"{protocol}/show")
        for table, name in ((db.Bridge, "A"), (db.Port, "a1")):
            column = "status" if protocol == "stp" else "rstp_status"
            said = mixed.vsctl(f"--bare --columns={column} list {table.__table__} {name}").split()
            found = [f"{key}={value}" for key, value in getattr(fabric.row(table, name), column).items()]
            assert [each for each in found if "sec_in" not in each] == [each for each in said if "sec_in" not in each]
