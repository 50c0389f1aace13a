"""Tests the map as a user meets it: the real commands serve it, and a real browser shows it."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.diagnostics.map.browser import PROGRAM, Page
from tests.diagnostics.map.tenants import texts

pytestmark = [pytest.mark.long, pytest.mark.integration, pytest.mark.skipif(not PROGRAM, reason="Chromium")]
PYOVN = Path(sys.executable).parent / "pyovn"
WIDE = (1440, 900)
PHONE = (390, 844)


@contextmanager
def running(*words):
    with subprocess.Popen([PYOVN, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


class Lab:
    """A lab at its prompt, with its map."""

    def __init__(self, process):
        self.process = process
        self.address = self.type("map").strip()

    def type(self, line):
        print(line, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())["out"]


@pytest.fixture
def lab():
    with running("lab", "--json") as process:
        yield Lab(process)


@pytest.fixture(scope="module")
def broken_cloud():
    with running("map", "--port=0", "--sample=broken-openstack") as process:
        yield process.stdout.readline().strip()


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    with closing(Page(tmp_path_factory.mktemp("browser"))) as made:
        yield made


@pytest.fixture
def page(browser):
    browser.resize(*WIDE)
    yield browser
    browser.open("about:blank")
    assert not [message for message in browser.messages if "exceptionDetails" in message]


def visit(page, address, selector):
    page.open("about:blank")
    page.open(address)
    page.wait(f"document.querySelector({selector!r})")


def wait_for_text(page, selector, text):
    page.wait(f"document.querySelector({selector!r})?.textContent.includes({text!r})")


def wait_until_in_view(page, selector):
    """Wait until the middle of an element is neither scrolled away nor covered."""
    page.wait(f"""(item => {{
        const {{ x, y, width, height }} = item.getBoundingClientRect();
        return item.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    }})(document.querySelector({selector!r}))""")


@pytest.mark.parametrize("size", [WIDE, (1024, 700), PHONE])
def test_request_that_no_host_takes_stops_at_the_physical_network_and_has_no_reply(page, broken_cloud, size):
    page.resize(*size)
    visit(page, f"{broken_cloud}?from=internet&to=172.24.4.148&traffic=tcp/80", ".stop")
    assert texts(page, ".stop > .title") == ["public"]
    assert texts(page, ".unreached > .title") == ["public-flat", "shop", "front", "web3"]
    assert texts(page, ".heading") == []
    assert "pubilc" in texts(page, "#problems li")[0]
    wait_until_in_view(page, ".stop > .title")
    assert page.smallest_text() >= 11


@pytest.mark.parametrize("size", [(1024, 700), PHONE])
def test_drop_at_the_end_of_a_long_path_is_in_view(page, broken_cloud, size):
    page.resize(*size)
    visit(page, f"{broken_cloud}?from=web3&to=internet&traffic=tcp/443", ".stop")
    assert texts(page, ".stop > .title") == ["public-flat"]
    wait_until_in_view(page, ".stop > .drops")


def test_phone_opens_at_the_first_box_and_shows_the_results_of_a_search(page, broken_cloud):
    page.resize(*PHONE)
    visit(page, broken_cloud, ".cards")
    wait_until_in_view(page, ".card > .title")
    page.run("search.value = 'web'; search.oninput()")
    wait_until_in_view(page, "#found li:last-child")


@pytest.mark.parametrize(
    ("question", "text", "field"),
    [
        ("from=web1&to=webb3", "To: there is no port, VM or address webb3; did you mean web3", ["to"]),
        ("from=wbe&to=web3", "From: there is no port, VM or address wbe", ["from"]),
        ("from=web1&to=web3&traffic=tpc/4", "Traffic: tpc/4", ["traffic"]),
        ("from=web1&to=web1", "the source and the destination are both web1", []),
        ("from=web1&to=web3&traffic=tcp/22,80", "lets tcp/22,80 pass from web1 to web3", []),
        ("from=web1&to=any&traffic=all", "icmp tcp/22,5201,5432 udp/5000", []),
        ("from=web1&to=dhcp", "web1 gets 10.0.0.161 by DHCP", []),
    ],
)
def test_form_takes_what_the_command_takes(page, broken_cloud, question, text, field):
    visit(page, f"{broken_cloud}?{question}", "#answer")
    wait_for_text(page, "#answer", text)
    assert page.run("[...document.querySelectorAll('[aria-invalid]')].map(each => each.name)") == field


def test_details_have_the_repair_and_are_in_the_address(page, broken_cloud):
    visit(page, broken_cloud, ".host.wrong")
    page.click(".host.wrong > .title")
    (command,) = texts(page, "#place pre")
    assert command.startswith("ovs-vsctl set Open_vSwitch . external_ids:") and "#" not in command
    heading = texts(page, "#place h2")
    visit(page, page.run("location.href"), "#place h2")
    assert texts(page, "#place h2") == heading


def test_question_ends_a_search_and_back_empties_the_form(page, broken_cloud):
    visit(page, broken_cloud, ".cards")
    page.run("search.value = 'db1'; search.oninput()")
    page.run("form.from.value = 'web1'; form.to.value = 'db1'; form.requestSubmit()")
    page.wait("document.querySelector('.answered')")
    assert page.run("[search.value, document.querySelector('.searched')]") == ["", None]
    page.run("history.back()")
    page.wait("state.by === 'overview'")
    assert page.run("[form.from.value, form.to.value, answer.textContent]") == ["", "", ""]


def test_enter_on_a_tile_moves_the_focus_into_its_picture(page, broken_cloud):
    visit(page, f"{broken_cloud}?by=router", "#tiles a")
    page.run("document.querySelector('#tiles a').focus()")
    page.press("Enter")
    page.wait("area.contains(document.activeElement)")


def test_service_is_suggested_and_found(page):
    with running("map", "--port=0", "--sample=kubernetes") as process:
        visit(page, process.stdout.readline().strip(), "#views a")
        page.run("form.to.value = 'service/shop'; form.to.oninput()")
        service = page.run("byId('ports').options[0].value")
        assert service.startswith("service/shop/")
        page.run(f"search.value = {service!r}; search.oninput()")
        assert texts(page, "#found button")[0] == service
        page.run(f"go({{ from: 'shop/client-n1', to: {service!r}, traffic: 'tcp/80' }})")
        assert texts(page, ".verdict")


def test_answer_follows_the_network(page, lab):
    visit(page, f"{lab.address}?from=vm1&to=db1", ".answered.yes")
    lab.type("ovn-nbctl --wait=hv lr-policy-add r1 9 ip4 drop")
    wait_for_text(page, ".stop > .title", "r1")
    assert texts(page, ".verdict") == ["no"]

    lab.type("ovn-nbctl --wait=hv lr-policy-del r1")
    page.wait("document.querySelector('.answered.yes')")
    lab.type("stop db1")
    wait_for_text(page, ".stop > .title", "db")
    assert texts(page, ".unreached > .title, .heading") == ["db1"]
    lab.type("stop vm1")
    wait_for_text(page, ".stop > .title", "vm1")
    page.wait("!document.querySelector('.outdated')")


def test_live_is_shown_only_while_the_server_and_the_databases_answer(page, lab):
    visit(page, f"{lab.address}?from=vm1&to=db1", ".answered.yes")
    assert texts(page, "#status") == ["live"]
    lab.process.send_signal(signal.SIGSTOP)
    wait_for_text(page, "#status", "the server does not answer")
    assert texts(page, ".outdated #age") == ["This answer may be outdated."]
    lab.process.send_signal(signal.SIGCONT)
    page.wait("byId('status').textContent === 'live' && !document.querySelector('.outdated')")

    lab.type("stop node1")
    wait_for_text(page, "#status", "no connection to a database")
    assert texts(page, ".outdated #age") == ["This answer may be outdated."]

    lab.process.kill()
    wait_for_text(page, "#status", "the server does not answer")
    page.run("go({ by: 'host' })")
    assert "the server does not answer" in texts(page, "#status")[0]


def test_question_is_answered_while_many_windows_are_open(page, lab):
    windows = [page.open_window(lab.address) for _ in range(7)]
    visit(page, f"{lab.address}?from=vm1&to=db1", ".answered.yes")
    for window in windows:
        page.close_window(window)


@pytest.mark.parametrize("name", ["本番\u3000web", "نامه\u200cها"])
def test_name_with_a_space_or_joiner_of_its_script_is_drawn_and_can_be_picked(page, lab, name):
    lab.type(f"ovn-nbctl lsp-add web '{name}'")
    visit(page, lab.address, ".cards")
    assert name in texts(page, ".port .name")
    page.click(f'[data-port="{name}"]')
    assert page.run("form.from.value") == name
