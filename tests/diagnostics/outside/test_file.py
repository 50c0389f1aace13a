"""The reader of the outside file: its messages, the short forms that it accepts, and its warnings."""

import json

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.outside.file import format_outside, parse_outside
from pyovn.lab import load
from pyovn.lab.topology_file import SMALL

ROUTER = '[[router]]\nname = "uplink"\ninterfaces = [{ address = "172.16.0.1/24", network = "outside" }]\n'
HEADINGS = (
    '[[router]]\n[[router.interfaces]]\naddress = "10.0.0.1/8"\nnetwork = "a"\n[[router.interfaces]]\nnetwork = "b"\n'
)


def with_routes(*routes):
    return (
        ROUTER
        + "routes = [\n"
        + "".join(f'  {{ prefix = "{prefix}", via = "{via}" }},\n' for prefix, via in routes)
        + "]\n"
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('# router = 1\n\n[router]\nname = "a"', "line 3: router is a list; write [[router]]"),
        (ROUTER + "[[routers]]", "line 4: unknown key routers; did you mean router?"),
        (ROUTER + ROUTER + "compleet = true", "line 7: unknown key compleet; did you mean complete?"),
        ("[[segment]]\nx = 1", "line 2: unknown key x; the keys are networks, complete"),
        ('[[segment]]\nnetworks = "a"', "line 2: networks is a list; write networks = […]"),
        ('[[guest]]\nport = "a"\nlistens = [80, 0]', "line 3: listens = 0 is out of range; use 1 to 65535"),
        (
            '[[guest]]\nport = "a"\nroutes = ["default"]',
            "line 3: each entry of routes is a table in braces; the keys are prefix, via",
        ),
        (HEADINGS, "line 5: this entry of interfaces lacks address; the keys are address, network, vlan, mac"),
        (
            '[[router]]\ninterfaces = [{ address = "1.1.1.1/8", network = "a", mac = "x" }]',
            'line 2: mac = "x" is not a MAC address',
        ),
        (
            with_routes(("default", "172.16.0.2"), ("10.0.0.300", "172.16.0.2")),
            'line 6: prefix = "10.0.0.300" is not an IP prefix',
        ),
        ('[[zone]]\nport = "a"\n' * 2, "line 4: a has two entries; merge them"),
        ('[[gateway_bridge]]\nmode = "x"', 'line 2: mode must be "shared" or "local"'),
        ('{"guest": [{"port": "a"}, {"port": 1}]}', "guest 2 port: port must be text in quotes"),
    ],
)
def test_mistake_gets_its_line_and_a_remedy(text, message):
    with pytest.raises(Unclear) as refusal:
        parse_outside("file", text)
    assert str(refusal.value) == f"file: {message}"


def test_short_forms_mean_the_same_as_the_long_ones():
    short = with_routes(("default", "172.16.0.2"), ("10.0.0.1", "172.16.0.2")).replace('name = "uplink"', "")
    full = with_routes(("0.0.0.0/0", "172.16.0.2"), ("10.0.0.1/32", "172.16.0.2")).replace("uplink", "172.16.0.1")
    assert parse_outside("", short) == parse_outside("", full)
    (guest,) = parse_outside("", '[[guest]]\nport = "a"\nroutes = [{ prefix = "default", via = "fd00::1" }]').guest
    assert guest.routes[0].prefix == "::/0"


def test_json_and_toml_read_back():
    outside = parse_outside("", with_routes(("10.0.1.0/24", "172.16.0.10")))
    assert (
        parse_outside("", msgspec.json.encode(outside).decode())
        == parse_outside("", format_outside(outside))
        == outside
    )


KEYS = st.sampled_from(
    ["router", "guest", "interfaces", "routes", "prefix", "via", "address", "network", "port", "vlan", "mode"]
)
SCALARS = st.sampled_from([None, True, 1, 1.5, "", "default", "10.0.0.1", "10.0.0.1/8", "::1"])


@given(
    st.dictionaries(
        KEYS,
        st.recursive(SCALARS, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=3)),
    )
)
def test_any_content_is_read_or_refused_with_one_line(content):
    try:
        outside = parse_outside("", json.dumps(content))
    except Unclear as refusal:
        assert "\n" not in str(refusal)
    else:
        assert parse_outside("", format_outside(outside)) == outside


@pytest.fixture(scope="module")
def lab():
    return load(SMALL)


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        (
            '[[segment]]\nnetworks = ["outside", "outsid"]',
            "nothing is on the network outsid of a segment; did you mean outside?",
        ),
        (with_routes(("10.0.1.0/24", "172.16.0.1")), "to 10.0.1.0/24 leads to 172.16.0.1, which is its own address"),
        (
            with_routes(("10.0.0.0/8", "172.16.0.99")),
            "leads to 172.16.0.99, which no port, router or machine on outside has",
        ),
        (with_routes(("10.0.1.2", "172.16.0.99")), "to 10.0.1.2/32 leads to 172.16.0.99, which no port"),
        (with_routes(("10.0.1.0/24", "172.16.0.10"), ("default", "172.16.0.99"), ("192.0.2.0/24", "172.16.0.99")), ""),
        (with_routes(("10.0.1.0/24", "172.16.0.99")) + '[[machine]]\naddress = "172.16.0.99"\nnetwork = "outside"', ""),
    ],
)
def test_entry_that_leads_nowhere_gets_a_warning(lab, text, warning):
    lab.nodes["node1"].shell.files.write("/outside.toml", text)
    done = lab.sh("node1", "pyovn outside --outside=/outside.toml")
    assert (done.status, done.err.count("\n"), warning in done.err) == (0, bool(warning), True), done.err
