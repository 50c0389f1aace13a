"""Tests of the datapath groups of southbound Load_Balancer rows."""

from __future__ import annotations

from pyovn.ovsdb.operation import Insert, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.stores import Pair

SERVICES = tuple(f"lb-{number}" for number in range(3))


def grouped(*others: nb.LogicalSwitch) -> Pair:
    """A switch with a group of three load balancers, and the switches in `others`."""
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global"),
            *(
                nb.LoadBalancer(name, name=name, vips={f"172.16.0.{number}:80": "10.0.0.2:80"})
                for number, name in enumerate(SERVICES)
            ),
            nb.LoadBalancerGroup("lbg", name="lbg", load_balancer=SERVICES),
            nb.LogicalSwitch("ls", name="ls", load_balancer_group=("lbg",)),
            *others,
        ]
    )
    return pair


def groups(pair: Pair) -> set[str | None]:
    """The distinct `ls_datapath_group` values of the load balancers."""
    return {row.ls_datapath_group for row in pair.southbound(sb.LoadBalancer)}


def test_new_switch_with_a_load_balancer_group_rewrites_no_load_balancer_row() -> None:
    pair = grouped()
    (before,) = groups(pair)
    pair.sb.take_changes()
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "more", "load_balancer_group": ("lbg",)}))
    assert groups(pair) == {before}
    assert [len(row.datapaths) for row in pair.southbound(sb.LogicalDPGroup) if row.uuid == before] == [2]
    assert sb.LoadBalancer not in {change.table for change in pair.sb.take_changes()}


def test_load_balancers_on_the_same_switches_share_one_datapath_group() -> None:
    other = nb.LogicalSwitch("other", name="other", load_balancer=SERVICES[:1], load_balancer_group=("lbg",))
    pair = grouped(other)
    assert len(groups(pair)) == 1
    pair.commit_nb(Update(nb.LogicalSwitch, by_uuid("other"), {"load_balancer_group": ()}))
    assert len(groups(pair)) == 2


def test_datapath_group_of_another_northd_is_reused() -> None:
    pair = grouped()
    (made,) = groups(pair)
    (group,) = (row for row in pair.southbound(sb.LogicalDPGroup) if row.uuid == made)
    theirs = Insert(sb.LogicalDPGroup, {"datapaths": group.datapaths}, uuid="theirs")
    pair.northd.paused = True
    pair.commit_sb(
        theirs, *(Update(sb.LoadBalancer, by_uuid(name), {"ls_datapath_group": "theirs"}) for name in SERVICES)
    )
    pair.northd = pair.another_northd()
    pair.sb.take_changes()
    pair.northd.tick(1.0)
    assert not pair.sb.take_changes()
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "more", "load_balancer_group": ("lbg",)}))
    assert groups(pair) == {"theirs"}


def test_load_balancer_that_changes_its_datapaths_leaves_the_shared_group_intact() -> None:
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global"),
            *(nb.LoadBalancer(name, name=name, vips={"172.16.0.1:80": "10.0.0.2:80"}) for name in SERVICES[:2]),
            nb.LoadBalancerGroup("lbg", name="lbg", load_balancer=SERVICES[:1]),
            nb.LogicalSwitch("ls", name="ls", load_balancer=SERVICES[:1], load_balancer_group=("lbg",)),
        ]
    )
    for alone in ((), SERVICES[:1], ()):
        pair.commit_nb(Update(nb.LogicalSwitch, by_uuid("ls"), {"load_balancer": alone}))
        assert len(groups(pair)) == 1
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "more", "load_balancer_group": ("lbg",)}))
    pair.commit_nb(Update(nb.LogicalSwitch, by_uuid("ls"), {"load_balancer": SERVICES[1:2]}))
    members = {str(row.uuid): len(row.datapaths) for row in pair.southbound(sb.LogicalDPGroup)}
    assert {row.name: members[row.ls_datapath_group or ""] for row in pair.southbound(sb.LoadBalancer)} == {
        "lb-0": 2,
        "lb-1": 1,
    }
