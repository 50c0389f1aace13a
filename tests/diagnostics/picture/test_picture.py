"""Tests pictures of networks: their contents, their layout, and the escaping of names."""

from __future__ import annotations

from itertools import combinations
from xml.etree import ElementTree

from hypothesis import given
from hypothesis import strategies as st

from pyovn.catalogue.fault import row_fault
from pyovn.diagnostics.tools.picture.layout import draw
from pyovn.diagnostics.tools.picture.network import part, picture
from pyovn.diagnostics.tools.picture.picture import Element, Link, Picture, ShownPort, lines
from pyovn.diagnostics.tools.picture.style import PICTURE
from pyovn.diagnostics.tools.picture.svg import svg
from pyovn.diagnostics.tools.picture.text import text
from pyovn.schemas.nb import LogicalSwitch
from tests.diagnostics.picture.networks import ROUTED, Databases

SHOWN = """\
physical network physnet
└ switch public  203.0.113.0/24
  └ router r1  gateway on hv1
    ├ switch db  10.0.2.0/24
    │   vm3  10.0.2.10  disabled
    └ switch web  10.0.1.0/24
        ! Logical_Switch web: other_config:mcast_snop has no effect
        vm1  10.0.1.10  hv1
        vm2  10.0.1.11  down

host hv1  geneve 192.0.2.1
  1 port  web
host node2  geneve 192.0.2.2
"""


def test_network_is_drawn_as_text():
    databases = Databases(ROUTED)
    (web,) = databases.nb.find(LogicalSwitch, "name", "web")
    whole = picture(
        databases.nb,
        databases.sb,
        [row_fault("Logical_Switch", "web", "other_config:mcast_snop has no effect", uuid=web.uuid)],
    )
    assert text(whole) == SHOWN
    assert (
        text(part(whole, hosts=True))
        == "host hv1  geneve 192.0.2.1\n  vm1  10.0.1.10  web\nhost node2  geneve 192.0.2.2\n"
    )
    assert "vm1  10.0.1.10\n" in text(picture(databases.nb, None))


def test_picture_shows_acls_load_balancers_and_full_names():
    name = "kube-system_coredns-5d78c9869d-7x2kq-of-a-deployment-with-a-long-name"
    databases = Databases(f"""{ROUTED}ovn-nbctl lsp-add web {name} -- lb-add shop 10.9.9.9:80 10.0.1.10:8080 -- lr-lb-add r1 shop
ovn-nbctl pg-add g vm3 -- acl-add g to-lport 7 'outport == @g' drop -- acl-add web from-lport 3 udp allow""")  # noqa: E501
    whole = picture(databases.nb, databases.sb)
    assert "│ load balancer shop  10.9.9.9:80 → 10.0.1.10:8080\n" in text(whole)
    assert "disabled\n    │   ACL to-lport 7 drop  outport == @g\n" in text(whole)
    assert {name, "shop", "from-lport 3 allow"} < {
        each.text for each in ElementTree.fromstring(svg(draw(whole))).iter()
    }
    (switch,) = (place for place in whole.places if place.title == "db")
    assert [line[:2] for line in lines(switch, 0)][-1] == ("1 ACL", "port group g")


def test_names_are_escaped_in_text_and_svg():
    evil = "a\x1b[31m<script>alert(1)</script>\u202e&\"'\0"
    problems = (row_fault(evil, evil, evil),)
    place = Element(
        "x" + evil, "switch", evil, (evil,), (ShownPort(evil, evil, evil, (evil,), evil, "up", problems),), problems
    )
    other = Element(evil, "router", evil)
    whole = Picture((place, other), (Link((place.id, other.id), (evil,)),))
    shown = text(whole)
    assert "\x1b" not in shown
    assert "\u202e" not in shown
    assert "a\\x1b[31m<script>" in shown
    tree = ElementTree.fromstring(svg(draw(whole), PICTURE))
    assert {element.tag.rpartition("}")[2] for element in tree.iter()} == {
        "svg",
        "style",
        "text",
        "path",
        "title",
        "g",
        "rect",
        "circle",
    }
    assert any("<script>" in (element.text or "") for element in tree.iter())


def test_long_port_lists_are_summarized_as_counts():
    problems = (row_fault("Logical_Switch_Port", "p7", "wrong"),)
    ports = [
        ShownPort(f"p{i}", f"p{i}", "web", (), f"hv{i % 20}", "up", problems if i == 7 else ()) for i in range(2000)
    ]
    ports += [ShownPort("q", "q", "web", (), "", "down")]
    shown = lines(Element("w", "switch", "web", (), tuple(ports)), 12)
    assert [(line.title, line.detail) for line in shown] == [
        ("p7", "hv7"),
        ("1,999 ports", "on 20 hosts"),
        ("1 port", "down"),
    ]


KINDS = st.sampled_from(("physical network", "switch", "router", "host"))


@given(
    st.lists(KINDS, max_size=30).flatmap(
        lambda kinds: st.tuples(
            st.just(kinds),
            st.lists(st.tuples(*[st.integers(0, max(len(kinds) - 1, 0))] * 2), max_size=60 if kinds else 0),
        )
    )
)
def test_boxes_in_the_network_picture_never_overlap(given_network):
    kinds, pairs = given_network
    places = tuple(
        Element(str(number), kind, "n" * (number * 7 % 50), ("note",) * (number % 3))
        for number, kind in enumerate(kinds)
    )
    links = tuple(Link((str(one), str(other))) for one, other in pairs if "host" not in (kinds[one], kinds[other]))
    drawing = draw(Picture(places, links))
    assert drawing.boxes.keys() == {place.id for place in places}
    assert {frozenset(wire.link.ends) for wire in drawing.wires} == {frozenset(link.ends) for link in links}
    for box in drawing.boxes.values():
        assert box.x >= 0 and box.x + box.width <= drawing.width
        assert box.y >= 0 and box.y + box.height <= drawing.height
    for one, other in combinations(drawing.boxes.values(), 2):
        assert any(a.x + a.width <= b.x or a.y + a.height <= b.y for a, b in ((one, other), (other, one)))


def test_port_is_not_drawn_as_up_if_no_database_says_so():
    databases = Databases("ovn-nbctl ls-add web -- lsp-add web vm1")
    databases.bench.run("ovn-nbctl", "clear", "Logical_Switch_Port", "vm1", "up")
    drawn = svg(draw(picture(databases.nb, None)))
    assert 'class="port unknown' in drawn and 'class="port up' not in drawn


def test_shared_load_balancer_is_listed_once_and_a_port_shows_its_floating_ip():
    balancer = "ovn-nbctl lb-add lb 10.96.0.1:80 10.0.1.10:80 -- lr-lb-add r1 lb -- ls-lb-add web lb -- ls-lb-add db lb"
    other_tenant = "ovn-nbctl ls-add other -- lsp-add other vm9 -- lsp-set-addresses vm9 '02:00:00:00:09:01 10.0.1.10'"
    databases = Databases(
        f"{ROUTED}{balancer}\n{other_tenant}\novn-nbctl lr-nat-add r1 dnat_and_snat 203.0.113.9 10.0.1.10"
    )
    shown = text(picture(databases.nb, databases.sb))
    assert (shown.count("10.96.0.1:80"), shown.count("1 load balancer  as on router r1")) == (1, 2)
    assert [line.split()[0] for line in shown.splitlines() if "10.0.1.10  floating 203.0.113.9" in line] == ["vm1"]
