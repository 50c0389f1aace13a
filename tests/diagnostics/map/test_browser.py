"""Tests the map in a real browser, with clicks and key presses."""

from __future__ import annotations

import threading
from contextlib import closing, contextmanager
from functools import partial

import pytest

from pyovn.daemons.link import Service, listen_on
from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.explain.answer import answer
from pyovn.diagnostics.explain.result import Answer, Hop, Row, Verdict
from pyovn.diagnostics.map.site import Site
from pyovn.diagnostics.map.view import View
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.schemas.nb import ACL
from tests.diagnostics.map.browser import PROGRAM, Page
from tests.diagnostics.map.tenants import cloud, visit
from tests.diagnostics.picture.networks import ROUTED, Databases

pytestmark = [pytest.mark.long, pytest.mark.integration, pytest.mark.skipif(not PROGRAM, reason="Chromium")]


@contextmanager
def serving(view, answer_to):
    """Run a map's server in a thread, and yield its event loop and URL."""
    loop = Loop()

    def ask(source, destination, traffic, then):
        loop.post(lambda: then(view.answer(answer_to(source, destination, traffic))))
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
            )
        return Answer(source, destination, traffic, f"{source} reaches {destination}", way)

    with serving(View(network.nb, network.sb), answer_to) as (loop, address):
        yield network, loop, address


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    with closing(Page(tmp_path_factory.mktemp("browser"))) as made:
        yield made


def test_large_network_can_be_navigated_group_by_group(page):
    network = cloud(6)
    fetches = [fetch_in(network.nb), fetch_in(network.sb)]
    with serving(View(network.nb, network.sb), partial(answer, *fetches)) as (_, address):
        assert len(list(visit(page, address, 6))) == 7
        page.open("about:blank")


def test_clicking_two_vms_in_the_map_shows_the_path_between_them(served, page):
    network, loop, address = served
    page.open(address)
    page.wait("document.querySelector('#status')?.className === 'live'")
    assert page.run("document.querySelector('#counts').textContent") == "1 router, 3 switches, 2 hosts, 3 ports"

    page.click('[data-port="vm1"]')
    page.click('[data-port="vm3"]')
    page.wait("document.querySelector('.answered')")
    assert page.run("document.querySelector('.verdict').textContent") == "Yes. vm1 reaches vm3"
    assert page.run("[...document.querySelectorAll('.place.way .title')].map(each => each.textContent).sort()") == [
        "db",
        "r1",
        "web",
    ]
    assert page.run("document.querySelectorAll('.wire.way').length") == 2

    # Do the same with the keyboard: go from vm3 to the next selectable port.
    page.run("focusOn(document.querySelector('[data-port=vm3]'))")
    for key in ("Enter", "ArrowRight", "ArrowDown", "Enter"):
        page.press(key)
    page.wait("document.querySelector('.verdict')?.textContent === 'Yes. vm3 reaches vm1'")
    assert page.run("document.activeElement.querySelector('title').textContent").startswith("vm1")

    loop.post(lambda: network.run("ovn-nbctl acl-add db to-lport 7 'tcp.dst == 5432' drop"))
    page.wait("document.querySelector('.rule')")
    page.click("form > button")
    page.wait("document.querySelector('.stop .decides .name')?.textContent === 'to-lport 7 drop'")
    assert page.run("[...document.querySelectorAll('.stop .title, .drops')].map(each => each.textContent)") == [
        "db",
        "✕ dropped here",
    ]

    page.click("nav a:last-child")
    page.wait("state.by === 'all'")
    for words, found in (("5432", ["db"]), ("VM 10.0.1.", ["web"]), ("nothing", [])):
        page.run(f"search.value = {words!r}; search.oninput()")
        assert page.run("[...document.querySelectorAll('.place.found .title')].map(each => each.textContent)") == found

    name = "<img src=x onerror=alert(1)>"
    loop.post(
        lambda: network.run(f"ovn-nbctl lsp-add web '{name}' -- set Logical_Switch web other_config:mcast_snop=true")
    )
    page.wait(f"[...document.querySelectorAll('.port .name')].some(each => each.textContent.startsWith({name[:8]!r}))")
    page.wait("document.querySelector('#problems li button')?.textContent.includes('mcast_snop')")
    assert page.run("document.querySelectorAll('img, script:not([src])').length") == 0
    assert page.messages == []
