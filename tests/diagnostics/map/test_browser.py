"""Tests the map in a real browser, with clicks and key presses."""

from __future__ import annotations

import inspect
import threading
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

import pytest

from pyovn.catalogue.fault import Stop
from pyovn.cli.answers.text import answer_sections
from pyovn.daemons.link import Service, listen_on
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.engine.explain.result import Answer, Hop, Row, Verdict
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.tools.map.site import Site
from pyovn.diagnostics.tools.map.view import View
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.schemas.nb import ACL
from tests.commands.running import call_of
from tests.diagnostics.map.browser import PROGRAM, Page
from tests.diagnostics.map.tenants import assert_fitted_and_readable, cloud, texts, visit
from tests.diagnostics.picture.networks import ROUTED, Databases

pytestmark = [pytest.mark.long, pytest.mark.integration, pytest.mark.skipif(not PROGRAM, reason="Chromium")]


@contextmanager
def serving(view, answer_to):
    """Run a map's server in a thread, and yield its event loop and URL."""
    loop = Loop()

    def ask(source, destination, traffic, then):
        result = answer_to(source, destination, traffic or "icmp")
        loop.post(partial(then, view.answer(result, answer_sections(result))))
        return True

    service = Service(Network(loop, "/"), Site(view, ask, str))
    listener = listen_on(service._network, "ptcp:0:127.0.0.1", service.accept)
    loop.add(service)
    thread = threading.Thread(target=loop.run)
    thread.start()
    try:
        yield loop, f"http://127.0.0.1:{listener.port}/"
    finally:
        loop.post(loop.stop)
        thread.join()


@pytest.fixture
def served():
    """A small network, and the loop and address of its map."""
    network = Databases(ROUTED)

    def answer_to(source, destination, traffic):
        way = (
            Hop("port", source, "hv1"),
            Hop("switch", "web"),
            Hop("router", "r1"),
            Hop("switch", "db"),
            Hop("port", destination),
        )
        for acl in network.nb.rows(ACL).values():
            return Answer(
                source,
                destination,
                traffic,
                "an ACL drops it",
                way[:-1],
                row=Row("ACL", "", "match", acl.uuid),
                verdict=Verdict.NO,
                stop=Stop("request", 3),
            )
        return Answer(source, destination, traffic, f"{source} reaches {destination}", way)

    with serving(View(network.nb, network.sb), answer_to) as (loop, address):
        yield network, loop, address


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    with closing(Page(tmp_path_factory.mktemp("browser"))) as made:
        yield made


def test_page_that_has_no_state_yet_does_not_suggest_that_there_are_no_problems(page):
    page.open((Path(inspect.getfile(Site)).with_name("page.html")).as_uri())
    page.wait("document.querySelector('#problems h2')")
    assert texts(page, "#problems h2") == ["Problems: not known yet"]
    page.open("about:blank")
    # Without a server, the page has logged its failed requests.
    page.messages.clear()


def test_large_network_can_be_navigated_group_by_group(page):
    network = cloud(20)
    fetches = [fetch_in(network.nb), fetch_in(network.sb)]
    with serving(View(network.nb, network.sb), partial(answer, *fetches)) as (_, address):
        assert len(list(visit(page, address, 20))) == 7
        page.open("about:blank")


@pytest.mark.parametrize("recording", ["openstack/databases/24", "kubernetes/databases/27"])
def test_real_cloud_opens_as_a_picture_and_no_view_has_text_below_11_pixels(page, recording):
    directory = Path(__file__).parents[1] / "clouds/recordings" / recording
    network = call_of("map", f"--nb={directory}").databases.network_of_bundle()
    picture, _ = network.drawn()
    with serving(View(*network.stores, is_live=False, drawn=picture), None) as (_, address):
        page.open(address)
        page.wait("document.querySelector('.cards')")
        assert sorted(texts(page, ".card > .title")) == sorted(place.title for place in picture.places)
        assert len(texts(page, ".wire")) == len(picture.links)
        assert_fitted_and_readable(page)
        has_text_outside = "card => card.getBBox().width > card.querySelector('.box').getBBox().width"
        assert not page.run(f"[...document.querySelectorAll('.card')].some({has_text_outside})")
        for by in page.run("state.views"):
            page.run(f"go({{ by: {by!r} }})")
            assert page.smallest_text() >= 11
        page.click("[data-zoom=out]")
        assert page.smallest_text() < 11
        page.open("about:blank")


def test_keyboard_selects_a_box_and_a_vm_in_its_details(served, page):
    network, loop, address = served
    page.open(address)
    page.wait("document.querySelector('.cards')")
    assert_fitted_and_readable(page)
    page.run("document.querySelector('nav a:last-child').focus()")
    visited = []
    for key in ("Tab", *["ArrowRight"] * 5, "ArrowDown", "ArrowUp", "ArrowLeft"):
        page.press(key)
        visited += texts(page, ":focus > :is(.title, .name)")
    assert visited == ["physnet", "public", "r1", "db", "web", "hv1", "vm1", "hv1", "web"]

    page.press("Enter")
    assert texts(page, "#place :is(h2, summary)") == ["switch web", "Ports: 2", "Links in this view: 1"]
    # Pass the form, the details' button and link, and the heading of the ports.
    for key in (*["Tab"] * 8, "Enter"):
        page.press(key)
    assert page.run("form.from.value") == "vm1"

    loop.post(lambda: network.run("ovn-nbctl acl-add web to-lport 7 udp drop"))
    page.wait("detail.textContent.includes('to-lport 7 drop')")
    assert page.run("document.activeElement.dataset.port") == "vm1"
    page.press("Escape")
    assert texts(page, "#place h2, :focus > .title") == ["web"]
    page.press("/")
    assert page.run("document.activeElement.id") == "search"
    page.open("about:blank")


def test_clicking_two_vms_in_the_map_shows_the_path_between_them(served, page):
    network, loop, address = served
    page.open(address)
    page.wait("document.querySelector('#status')?.className === 'live'")
    assert page.run("document.querySelector('#counts').textContent") == "1 router, 3 switches, 2 hosts, 3 ports"

    page.click('[data-port="vm1"]')
    page.click('[data-port="vm3"]')
    page.wait("document.querySelector('.answered')")
    sentence = "according to the configuration, vm1 reaches vm3"
    assert texts(page, ".verdict, .sentence, dt") == ["yes", sentence, "path", "scope"]
    assert texts(page, ".card > .title") == ["vm1", "web", "r1", "db", "vm3"]
    assert len(texts(page, ".wire.way[marker-end]")) == 4

    # Ask the opposite with the keyboard. The focus is still on vm3.
    for key in ("Enter", *["ArrowLeft"] * 4, "Enter"):
        page.press(key)
    page.wait("document.querySelector('.card > .title').textContent === 'vm3'")
    assert texts(page, ".sentence") == ["according to the configuration, vm3 reaches vm1"]
    assert page.run("document.activeElement.querySelector('title').textContent").startswith("vm1")

    loop.post(lambda: network.run("ovn-nbctl acl-add db to-lport 7 'tcp.dst == 5432' drop"))
    page.wait("Object.keys(state.rules).length")
    page.click("form > button")
    page.wait("document.querySelector('.stop .decides .name')?.textContent === 'ACL to-lport 7 drop'")
    assert page.run("[...document.querySelectorAll('.stop .title, .drops')].map(each => each.textContent)") == [
        "db",
        "✕ stops here",
    ]

    page.click("nav a:last-child")
    page.wait("state.by === 'all'")
    for words, found in (("5432", ["db"]), ("VM 10.0.1.", ["web"]), ("nothing", [])):
        page.run(f"search.value = {words!r}; search.oninput()")
        assert page.run("[...document.querySelectorAll('.place.found .title')].map(each => each.textContent)") == found

    page.click("nav a:first-child")
    page.wait("state.by === 'overview'")
    name = "<img src=x onerror=alert(1)>"
    loop.post(
        lambda: network.run(f"ovn-nbctl lsp-add web '{name}' -- set Logical_Switch web other_config:mcast_snop=true")
    )
    page.wait(f"[...document.querySelectorAll('.port .name')].some(each => each.textContent.startsWith({name[:8]!r}))")
    page.wait("document.querySelector('#problems li button')?.textContent.includes('mcast_snop')")
    assert page.run("document.querySelectorAll('img, script:not([src])').length") == 0
    assert page.messages == []
