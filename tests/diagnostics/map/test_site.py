"""Tests the map's HTTP server: its responses, and the requests that it refuses."""

from __future__ import annotations

import gzip
import json

import pytest

from pyovn.core.machine import NEVER, Close
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.tools.map.metrics import metrics
from pyovn.diagnostics.tools.map.site import Site
from pyovn.diagnostics.tools.map.view import View
from pyovn.diagnostics.tools.web.server import IDLE_S
from tests.diagnostics.map.http_client import Browser
from tests.diagnostics.picture.networks import ROUTED, Databases


@pytest.fixture
def network():
    return Databases(ROUTED)


@pytest.fixture
def site(network):
    view = View(network.nb, network.sb)
    fetches = [fetch_in(network.nb), fetch_in(network.sb)]

    def ask(source, destination, traffic, then):
        then(view.answer(answer(*fetches, source, destination, traffic or "icmp")))
        return True

    return Site(
        view,
        ask,
        lambda: metrics({"OVN_Northbound": network.nb, "OVN_Southbound": network.sb}, view.seen()),
        ["ovn.example.org"],
    )


def test_map_page_and_its_static_files_are_served(site):
    browser = Browser(site)
    status, page = browser.get("/")
    assert status == 200
    for name in ("page.js", "page.css", "picture.css", "icon.svg"):
        assert name.encode() in page
        assert browser.get(f"/{name}")[0] == 200
    assert browser.get("/other")[0] == 404


def test_state_endpoint_reflects_database_changes(site, network):
    browser = Browser(site)
    state = json.loads(browser.get("/state")[1])
    assert {port["title"]: port["state"] for port in state["ports"]} == {"vm1": "up", "vm2": "down", "vm3": "disabled"}
    assert state["problems"] == []
    network.run("ovn-nbctl set Logical_Switch web other_config:mcast_snop=true")
    again = json.loads(gzip.decompress(browser.get("/state", Accept_Encoding="gzip, br")[1]))
    assert again["number"] > state["number"]
    (problem,) = again["problems"]
    web = next(port["places"][0] for port in state["ports"] if port["title"] == "vm1")
    assert problem["place"] == web
    assert problem["text"].startswith("Logical_Switch web: other_config:mcast_snop has no effect")


def test_why_endpoint_returns_a_verdict_or_asks_for_a_source_and_a_destination(site, network):
    found = json.loads(Browser(site).get("/why?from=vm1&to=vm2&traffic=icmp")[1])
    assert not found["reached"]
    assert "vm2" in found["sentence"]
    assert json.loads(Browser(site, 2).get("/why?from=vm1")[1]) == {"refused": "Choose a source and a destination."}


@pytest.mark.parametrize(
    ("fields", "status"),
    [
        ({}, 200),
        ({"Host": "127.0.0.1:8642"}, 200),
        ({"Host": "[::1]:8642"}, 200),
        ({"Host": "OVN.example.org"}, 200),
        ({"Host": "evil.example"}, 403),
        ({"Host": "localhost.evil.example:8642"}, 403),
        ({"Host": ""}, 400),
        ({"Sec_Fetch_Site": "same-origin"}, 200),
        ({"Sec_Fetch_Site": "none"}, 200),
        ({"Sec_Fetch_Site": "cross-site"}, 403),
        ({"Sec_Fetch_Site": "same-site"}, 403),
        ({"Origin": "http://localhost:8642"}, 200),
        ({"Origin": "http://evil.example"}, 403),
        ({"Origin": "null"}, 403),
    ],
)
def test_request_with_a_foreign_host_or_origin_header_gets_no_data(site, fields, status):
    for path in ("/", "/state", "/metrics", "/why?from=vm1&to=vm2", "/none", "/status"):
        found, body = Browser(site).get(path, **fields)
        assert found == (404 if status == 200 and path == "/none" else status)
        assert status == 200 or b"vm1" not in body


@pytest.mark.parametrize(
    ("text", "status"),
    [
        ("POST /state HTTP/1.1\r\nHost: localhost\r\n\r\n", b"405"),
        ("GET /state HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nhello", b"400"),
        ("GET ftp://localhost/ HTTP/1.1\r\nHost: localhost\r\n\r\n", b"400"),
        ("GET /\r\n\r\n", b"400"),
        ("GET / HTTP/1.1\r\nHost localhost\r\n\r\n", b"400"),
        ("GET / HTTP/1.1\r\nHost: localhost\r\nX: " + "a" * 20_000, b"431"),
        ("\0" * 50 + "\r\n\r\n", b"400"),
    ],
)
def test_bad_http_request_gets_an_error_status_and_closes_the_connection(site, text, status):
    response, end = Browser(site).send(text)
    assert response.split()[1] == status
    assert isinstance(end, Close)


@pytest.mark.parametrize(
    ("start", "statuses"),
    [
        ("GET http://localhost:8642/metrics", [b"200"]),
        ("GET HTTP://localhost", [b"200"]),
        ("GET http://evil.example/", [b"403"]),
        ("\r\n\r\nGET /", [b"200"]),
        ("HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\n\r\nGET /other", [b"200", b"404"]),
    ],
)
def test_absolute_request_target_and_leading_empty_lines_are_accepted(site, start, statuses):
    assert [
        response.split()[1] for response in Browser(site).send(f"{start} HTTP/1.1\r\nHost: localhost\r\n\r\n")
    ] == statuses


def test_head_requests_are_answered_and_oversized_requests_close_the_connection(site):
    (head,) = Browser(site).send("HEAD /page.js HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert head.endswith(b"\r\n\r\n") and b"Content-Length: " in head
    for text in (
        "GET / HTTP/1.0\r\nHost: localhost\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
    ):
        response, end = Browser(site, 2).send(text)
        assert response.split()[1] == b"200" and isinstance(end, Close)
    waiting = Browser(Site(None, lambda *question: True, str))
    waiting.send("GET /why?from=vm1&to=vm2 HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert isinstance(waiting.send("x" * 70_000)[-1], Close)


def test_fragmented_and_pipelined_requests_are_answered(site):
    browser = Browser(site)
    request = "GET /icon.svg HTTP/1.1\r\nHost: localhost\r\n\r\n"
    assert browser.send(request[:20]) == []
    answers = browser.send(request[20:] + request + request[:5])
    assert [data.split()[1] for data in answers] == [b"200", b"200"]


def test_status_shows_changes_of_the_picture_and_of_rows_that_are_not_drawn(site, network):
    def status():
        return json.loads(Browser(site).get("/status")[1])

    first = status()
    assert first["connected"] and status() == first
    network.run("ovn-nbctl ls-add new")
    second = status()
    assert second["number"] > first["number"]
    network.run("ovn-nbctl lr-route-add r1 10.9.0.0/16 10.0.1.2")
    third = status()
    assert third["number"] == second["number"] and third["revision"] > second["revision"]


def test_idle_connections_are_closed(site):
    silent = Browser(site)
    site.tick(IDLE_S)
    assert [(number, type(effect)) for number, effect in site.take()] == [(silent.number, Close)]
    assert site.due() == NEVER


def test_metrics_have_the_prometheus_format(site, network):
    text = Browser(site).get("/metrics")[1].decode()
    assert 'ovn_chassis_ports{chassis="hv1"} 1\n' in text
    assert 'ovn_ports{state="up"} 1\n' in text
    assert 'ovn_problems{table="",kind=""} 0\n' in text
    for line in text.splitlines():
        name, _, value = line.rpartition(" ")
        assert line.startswith(("# HELP ", "# TYPE ")) or (name and float(value) >= 0)
