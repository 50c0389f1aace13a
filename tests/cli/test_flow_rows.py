"""From an OpenFlow flow to its logical flow, its generator, all its northbound rows, and the command that
removes them.
"""

import re
from pathlib import Path

import pytest

import pyovn.northd
from pyovn.lab import load

TOPOLOGY = """
hosts = 1
switch.web = {subnet = "10.0.1.0/24", vms = ["vm1"]}
switch.db = {subnet = "10.0.2.0/24", vms = ["db1"]}
router.r1 = {switches = ["web", "db"]}
"""


@pytest.fixture
def sh():
    net = load(TOPOLOGY)
    return lambda line: net.must("node1", line)


def trace(sh, address):
    sh("ovn-nbctl --wait=hv sync")
    mac, own = sh("ovn-nbctl lsp-get-addresses vm1").split()
    router = sh("ovn-nbctl --bare --columns=mac find Logical_Router_Port networks=10.0.1.1/24").strip()
    packet = (
        f'inport == "vm1" && eth.src == {mac} && eth.dst == {router} && ip4.src == {own} && ip4.dst == {address} '
        "&& ip.ttl == 9"
    )
    return sh(f"ovn-trace --rows '{packet}'")


def test_trace_with_rows_option_names_only_the_acls_that_apply_to_the_traced_switch(sh):
    sh("ovn-nbctl pg-add servers vm1")
    for holder in ("web", "db", "servers"):
        sh(f"ovn-nbctl acl-add {holder} from-lport 7 ip4 drop")
    commands = re.findall(r"to remove it: (.*) \*/", trace(sh, "10.0.2.9"))
    assert sorted(command.split()[3] for command in commands) == ["servers", "web"]
    explained = sh("ovs-ofctl dump-flows br-int | grep priority=1007 | ovn-detrace --rows")
    assert set(re.findall(r"ovn-nbctl remove \w+ (\w+)", explained)) == {"servers", "web", "db"}
    assert "made by acl.py:" in explained
    for command in commands:
        sh(command)
    assert 'dp="r1"' in trace(sh, "10.0.2.9")


def test_trace_with_rows_option_names_all_routes_of_an_ecmp_group(sh):
    for prefix in ("10.9.0.0/16", "10.8.0.0/16"):
        sh(f"ovn-nbctl --wait=sb --ecmp lr-route-add r1 {prefix} 10.0.2.8 -- --ecmp lr-route-add r1 {prefix} 10.0.2.9")
    step = trace(sh, "10.8.0.1").split("lr_in_ip_routing (")[1].split("lr_in_")[0]
    assert sorted(re.findall(r'ip_prefix="(.*?)".*nexthop="(.*?)"', step)) == [
        ("10.8.0.0/16", "10.0.2.8"),
        ("10.8.0.0/16", "10.0.2.9"),
    ]


@pytest.mark.long
def test_detrace_with_rows_option_names_the_northbound_rows_and_source_line_of_every_flow(sh):
    sh(
        "ovn-nbctl lr-add r2 -- lrp-add r2 r2-web 02:00:00:00:09:09 10.0.1.99/24 "
        "-- lsp-add-router-port web web-r2 r2-web"
    )
    sh("ovn-nbctl --wait=hv lb-add lb 10.0.9.9:80 10.0.2.9:80 -- ls-lb-add web lb")
    explained = sh("ovs-ofctl dump-flows br-int | ovn-detrace --rows")
    assert "no northbound row" not in explained
    sources = set(re.findall(r"made by (.*):(\d+)", explained))
    assert len(sources) > 50
    for name, line in sources:
        files = Path(pyovn.northd.__file__).parent.rglob(name)
        assert any("Flow(" in "".join(file.read_text().splitlines()[int(line) - 1 : int(line)]) for file in files)
