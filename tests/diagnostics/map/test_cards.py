"""Tests the layout of the map's pictures, and the escaping of names in them."""

from itertools import combinations
from xml.etree import ElementTree

from hypothesis import given
from hypothesis import strategies as st

from pyovn.catalogue.fault import row_fault
from pyovn.diagnostics.tools.map.canvas import ROOM
from pyovn.diagnostics.tools.map.lettering import elided, width_of
from pyovn.diagnostics.tools.map.path import Leg, Mark, draw_path
from pyovn.diagnostics.tools.map.topology import draw_topology
from pyovn.diagnostics.tools.picture.picture import Element, Link, Picture, Rule, RuleSet, ShownPort


def box(number, kind="switch"):
    return Element(str(number), kind, "n" * (number * 7 % 50), tuple(f"note {each}" for each in range(number % 9)))


@st.composite
def pictures(draw):
    kinds = draw(st.lists(st.sampled_from(("physical network", "switch", "router", "host")), max_size=30))
    places = [box(number, kind) for number, kind in enumerate(["router", *kinds])]
    ids = st.sampled_from([place.id for place in places if place.kind != "host"])
    return Picture(tuple(places), tuple(map(Link, draw(st.lists(st.tuples(ids, ids), max_size=60)))))


def assert_apart(canvas):
    assert all(card.x >= 0 and card.y >= 0 for card in canvas.cards)
    for one, other in combinations(canvas.cards, 2):
        assert one.right < other.x or other.right < one.x or one.bottom < other.y or other.bottom < one.y


@given(pictures())
def test_every_box_and_link_is_drawn_and_no_cards_overlap(picture):
    canvas = draw_topology(picture)
    assert_apart(canvas)
    image = ElementTree.fromstring(canvas.svg())
    assert {each.get("data-id") for each in image.findall("*[@data-id]")} == {place.id for place in picture.places}
    wires = {frozenset(each.get("data-ends").split("|")) for each in image.findall("*[@data-ends]")}
    assert wires == {frozenset(link.ends) for link in picture.links}


def test_many_switches_and_long_paths_continue_in_further_rows():
    switches = [box(number) for number in range(1, 30)]
    star = Picture((box(0, "router"), *switches), tuple(Link(("0", each.id)) for each in switches))
    for canvas in (draw_topology(star), draw_path(Leg("a", switches, "b"), [], "", "")):
        assert_apart(canvas)
        assert canvas.width <= ROOM


def test_long_name_keeps_its_start_and_its_end():
    shown = elided(f"shop/{'frontend-' * 20}7x2kq", 200)
    assert shown.startswith("shop/") and shown.endswith("7x2kq")
    assert width_of(shown) <= 200


def test_names_stay_text():
    name = "<b>\x1b&\"'\0"
    problems = (row_fault(name, name, name),)
    port = ShownPort(name, name, name, (name,), name, "up", problems, floating=(name,))
    rules = (RuleSet(name, "ACL", name, (Rule(name, name, name),)),)
    switch = Element(name, "switch", name, (name,), (port,), problems, rules)
    host = Element("host", "host", name, (name,), (port,))
    picture = Picture((switch, box(1, "router"), host), (Link((name, "1"), (name,)),), pinned=frozenset([name]))
    for canvas in (draw_topology(picture), draw_path(Leg(port, [switch], name), [], name, Mark("no", False, 1))):
        image = ElementTree.fromstring(canvas.svg())
        assert not image.findall(".//{*}b")
        assert "<b>\\x1b&" in "".join(image.itertext())
