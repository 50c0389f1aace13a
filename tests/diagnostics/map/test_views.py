"""Tests the map's views of a network that is too large for one drawing."""

from __future__ import annotations

import json
from xml.etree import ElementTree

import pytest

from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.explain.answer import answer
from pyovn.diagnostics.map.content import content
from pyovn.diagnostics.map.parts import Parts
from pyovn.diagnostics.map.search import Index
from pyovn.diagnostics.map.view import View
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.picture.picture import Element, Link, Picture, Rule, RuleSet, ShownPort
from pyovn.northd.flow import Problem
from pyovn.schemas import nb
from tests.diagnostics.picture.networks import ROUTED, Databases

NODES = 70
WRONG = Problem("Logical_Switch_Port", "pod-9-3", "it is wrong")


@pytest.fixture(scope="module")
def cluster():
    """One router with a switch for each node.

    Each node has pods of the namespace `all`, and the first two have one of `few`.
    """
    acls = RuleSet(
        "acls", "ACL", "", tuple(Rule(f"acl{port}", "to-lport 1 drop", f"tcp.dst == {port}") for port in range(50))
    )

    def pod(node, number):
        name = f"pod-{node}-{number}"
        namespace = "few" if node < 2 and not number else "all"
        return ShownPort(
            name,
            name,
            f"node{node}",
            (f"10.0.{node}.{number}",),
            "",
            "up",
            (WRONG,) * (name == "pod-9-3"),
            "",
            namespace,
        )

    nodes = [
        Element(f"s{n}", "switch", f"node{n}", (), tuple(pod(n, each) for each in range(20)), (), (acls,))
        for n in range(NODES)
    ]
    return Parts(
        Picture((Element("r", "router", "cluster"), *nodes), tuple(Link(("r", each.id)) for each in nodes), (WRONG,))
    )


def drawn(view, kind="title"):
    return [each.text for each in ElementTree.fromstring(view["picture"]).iter() if each.get("class") == kind]


def test_initial_view_of_a_cluster_lists_its_namespaces(cluster):
    view = content(cluster, {"by": ""})
    assert (view["by"], view["views"], view["picture"]) == ("namespace", ["router", "namespace", "all"], "")
    assert [(tile["title"], tile["counts"]["port"], tile["mistakes"]) for tile in view["tiles"]] == [
        ("all", 1398, 1),
        ("few", 2, 0),
    ]
    assert [problem["place"] for problem in view["problems"]] == ["s9"]


def test_a_namespace_shows_only_its_pods(cluster):
    view = content(cluster, {"by": "namespace", "group": "few"})
    assert (drawn(view), drawn(view, "note")) == (["cluster", "node0", "node1"], [f"{NODES - 2} more links"])
    assert ([port["name"] for port in view["ports"]], view["problems"], view["mistakes"]) == (
        ["pod-0-0", "pod-1-0"],
        [],
        1,
    )


@pytest.mark.parametrize(
    "query", [{"by": "router", "group": "cluster"}, {"box": "r"}, {"by": "namespace", "group": "all"}]
)
def test_oversized_group_is_shown_as_a_list_of_its_switches_with_the_faulty_ones_first(cluster, query):
    tiles = content(cluster, query)["tiles"]
    assert (len(tiles), tiles[0]["title"]) == (NODES, "node9")
    assert drawn(content(cluster, tiles[0]["view"])) == ["cluster", "node9"]


def test_path_view_shows_endpoints_and_matching_acl_when_switch_lists_are_truncated(cluster):
    view = content(cluster, {"way": "s3", "ends": "10.0.3.7\npod-5-11", "row": "acl33"})
    assert drawn(view) == ["node3", "node5"]
    assert {"pod-3-7", "pod-5-11", "49 ACLs"} < set(drawn(view, "name")) and "tcp.dst == 33" in drawn(view, "detail")


def test_search_result_links_to_a_view_that_contains_the_matching_port(cluster):
    found = Index(cluster).search("POD 10.0.42.19")
    assert (found["count"], found["places"], "namespace all" in found["owners"]) == (1, ["s42"], True)
    assert "pod-42-19" in drawn(content(cluster, found["results"][0]["view"]), "name")
    many = Index(cluster).search("", only_ports=True)
    assert (many["count"], len(many["results"])) == (20 * NODES, 200)


@pytest.mark.parametrize(
    "query", [{"by": "router", "group": "gone"}, {"by": "", "box": "gone"}, {"by": "nonsense", "group": "gone"}]
)
def test_link_to_a_deleted_object_shows_an_overview_with_a_notice(cluster, query):
    view = content(cluster, query)
    assert view["notice"] == "gone is not in the network." and view["tiles"]


@pytest.mark.parametrize("query", [{}, {"by": ""}, {"by": "host"}, {"way": "gone"}, {"box": "gone"}])
def test_an_empty_network_has_empty_views(query):
    assert content(Parts(Picture((), ())), query)["ports"] == []


def test_routers_with_the_same_name_are_different_groups():
    network = Databases(f"{ROUTED}ovn-nbctl create Logical_Router name=r1")
    view = View(network.nb, network.sb)
    tiles = [tile for tile in json.loads(view.state({"by": "router"}))["tiles"] if tile["kind"] == "router"]
    assert {tile["title"] for tile in tiles} == {
        f"r1~{row.uuid[:8]}" for row in network.nb.rows(nb.LogicalRouter).values()
    }
    assert sorted(tile["note"] for tile in tiles) == ["", "db, web: vm1, vm2, vm3"]
    groups = [json.loads(view.state(tile["view"])) for tile in tiles]
    first, second = sorted(tile["title"] for tile in tiles)
    assert sorted(map(drawn, groups)) == [["physnet", "public", first, "db", "web"], [second]]


def test_why_query_with_a_switch_as_endpoint_asks_for_one_of_its_vms():
    network = Databases(ROUTED)
    with pytest.raises(Unclear, match="web is a switch; name one of its VMs"):
        answer(fetch_in(network.nb), fetch_in(network.sb), "web", "vm3", "icmp")


def test_search_for_a_floating_ip_finds_its_router():
    network = Databases(f"{ROUTED}ovn-nbctl lr-nat-add r1 dnat_and_snat 198.51.100.77 10.0.1.2")
    found = Index(Parts(View(network.nb, network.sb).seen())).search("198.51.100.77")
    assert [each["title"] for each in found["results"]] == ["router r1"]
