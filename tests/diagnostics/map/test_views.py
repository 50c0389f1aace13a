"""Tests the map's views: the overview, tiles, groups and paths."""

from __future__ import annotations

import json
from xml.etree import ElementTree

import pytest

from pyovn.catalogue.fault import row_fault
from pyovn.cli.answers.text import answer_sections
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.tools.map.content import content
from pyovn.diagnostics.tools.map.parts import Parts
from pyovn.diagnostics.tools.map.search import Index
from pyovn.diagnostics.tools.map.view import View
from pyovn.diagnostics.tools.picture.picture import Element, Link, Picture, Rule, RuleSet, ShownPort
from pyovn.schemas import nb
from tests.diagnostics.picture.networks import ROUTED, Databases

NODES = 70
WRONG = row_fault("Logical_Switch_Port", "pod-9-3", "it is wrong")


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


def test_path_view_shows_only_the_endpoints_the_passed_boxes_and_the_deciding_acl(cluster):
    view = content(cluster, {"way": "s3", "ends": "10.0.3.7\npod-5-11", "row": "acl33", "stop": "no request 1"})
    assert drawn(view) == ["pod-3-7", "node3", "pod-5-11"]
    assert (drawn(view, "name"), drawn(view, "match")) == (["ACL to-lport 1 drop"], ["tcp.dst == 33"])
    assert drawn(view, "drops") == ["✕ stops here"]
    assert (len(drawn(view, "wire way")), len(drawn(view, "wire far"))) == (1, 1)
    assert "pod-5-11" in [port["name"] for port in view["ports"]]


@pytest.mark.parametrize(
    ("back", "stop", "reply"),
    [
        ("s5\nr\ns3", "", []),
        ("s5\nr\ns3", "no request 1", []),
        ("s5\nr\ns3", "no reply 3", ["internet", "node5", "cluster", "node3", "pod-3-7"]),
        ("s5", "unknown reply 1", ["internet", "node5", "pod-3-7"]),
        ("s5\ns3", "", ["internet", "node5", "node3", "pod-3-7"]),
    ],
)
def test_reply_is_drawn_if_it_is_lost_or_takes_another_path(cluster, back, stop, reply):
    query = {"way": "s3\nr\ns5", "back": back, "ends": "pod-3-7\ninternet", "row": "acl1", "stop": stop}
    view = content(cluster, query)
    assert drawn(view) == ["pod-3-7", "node3", "cluster", "node5", "internet", *reply]
    assert len(drawn(view, "drops")) == bool(stop)
    assert drawn(view, "match") == ["tcp.dst == 1"]


def overview_of(commands):
    network = Databases(commands)
    return json.loads(View(network.nb, network.sb).state({"by": ""}))


def test_overview_has_names_subnets_counts_links_and_problems_but_no_rules():
    view = overview_of(f"{ROUTED}ovn-nbctl acl-add web to-lport 1 'tcp.dts == 1' allow")
    assert (view["by"], view["tiles"]) == ("overview", [])
    assert drawn(view) == ["physnet", "public", "r1", "db", "web", "hv1", "node2"]
    assert drawn(view, "note")[:4] == ["203.0.113.0/24", "gateway on hv1", "10.0.2.0/24", "10.0.1.0/24"]
    assert drawn(view, "count") == ["1 port · 1 disabled", "2 ports · 1 down", "1 ACL"]
    assert (len(drawn(view, "wire")), drawn(view, "problem")) == (4, ["1 problem"])
    assert "tcp.dts" not in view["picture"]


def test_switch_without_a_router_shows_the_subnet_of_its_dhcp_options():
    dhcp = "--id=@d create DHCP_Options cidr=10.7.0.0/24 -- set Logical_Switch_Port vm dhcpv4_options=@d"
    assert drawn(overview_of(f"ovn-nbctl ls-add web -- lsp-add web vm -- {dhcp}"), "note") == ["10.7.0.0/24"]


def test_switch_counts_1000_ports_and_their_host_names_as_many_as_fit():
    ports = tuple(ShownPort(f"p{number}", f"vm{number}", "web", (), "hv1", "up") for number in range(1000))
    parts = Parts(Picture((Element("s", "switch", "web", (), ports), Element("h", "host", "hv1", (), ports)), ()))
    view = content(parts, {"by": ""})
    names = drawn(view, "name")
    assert names[:3] == ["vm0", "vm1", "vm2"]
    assert drawn(view, "count") == ["1,000 ports", f"and {1000 - len(names)} more"]
    (tile,) = content(parts, {"by": "host"})["tiles"]
    assert tile["names"] == "vm0, vm1, vm2, …"
    assert len(drawn(content(parts, tile["view"]), "name")) > 200


def test_answer_has_the_labels_of_pyovn_why():
    result = Answer("a", "b", "icmp", "a reaches b: twice", depends=("rule 1", "fix: rule 2"), notes=("a\nb",))
    sections = dict(json.loads(View(Databases().nb, None).answer(result, answer_sections(result)))["sections"])
    assert sections.pop("scope")
    claim = f"according to the configuration, {result.sentence}"
    assert sections == {"yes": [claim], "depends": ["rule 1", "fix: rule 2"], "note": ["a\\nb"]}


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


@pytest.mark.parametrize(
    "query", [{}, {"by": ""}, {"by": "host"}, {"way": "gone", "ends": "a\nb", "stop": "no reply 9"}, {"box": "gone"}]
)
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
