"""`pyovn traffic` in the lab, its guide, and the limit of series."""

import json
import socket

import pytest

from pyovn.cli.traffic_session import TrafficSession
from pyovn.command_io.bounded_switch import open_switch
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.monitoring.traffic import FAMILIES, MAX_SERIES, traffic_metrics
from pyovn.diagnostics.tools.traffic.series import Amount, Count, Entry, Kind
from pyovn.diagnostics.tools.web.prometheus import exposition
from pyovn.lab import load
from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, read
from pyovn.manual.topics import page_named
from tests.diagnostics.traffic.network import PINGS, parse, ping, simulated
from tests.docs.pages import ROOT
from tests.docs.steps import play

PAGE = "docs/guides/monitoring.md"


@pytest.fixture(scope="module")
def net():
    network = simulated()
    network.sh("db1", ping("10.0.2.3"))
    network.sh("vm1", "ping -c 1 10.0.1.3")
    return network


def test_guide_can_be_typed_into_the_lab():
    prompt = Prompt(load(SMALL), read(SMALL), lambda name, data: None)
    play(lambda step: prompt.run(step.command).out, PAGE, "Count traffic")


def test_man_page_has_each_metric_and_the_guide_has_the_limit():
    text = repr(page_named("pyovn-traffic"))
    assert [family.name for families in FAMILIES.values() for family in families if family.name not in text] == []
    assert f"{MAX_SERIES:,}" in (ROOT / PAGE).read_text()


def test_json_and_table_have_the_busiest_first(net):
    found = json.loads(net.must("node1", "pyovn traffic --json"))
    assert list(found) == ["ports", "gateway_ports", "floating_ips", "vips", "backends", "acls", "qos_rules"]
    busiest = found["ports"][0]
    assert busiest["labels"] == {"port": "db1"} and busiest["packets_in"] >= PINGS and busiest["dropped_in"] is None
    numbers = [str(busiest[key]) for key in ("packets_in", "bytes_in", "packets_out", "bytes_out")]
    assert net.must("node1", "pyovn traffic").splitlines()[1].split() == ["db1", *numbers, "-", "-", "-"]


def test_reading_changes_no_flow(net):
    flows = net.must("node2", "ovs-ofctl dump-flows --no-stats br-int")
    net.must("node2", "pyovn traffic")
    assert net.must("node2", "ovs-ofctl dump-flows --no-stats br-int") == flows


def test_control_characters_in_a_name_are_not_printed(net):
    net.must("node1", r"""ovn-nbctl --wait=hv set ACL unused 'name="a\u001b[2J"'""")
    table = net.must("node1", "pyovn traffic")
    assert "[2J" in table and "\x1b" not in table


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("vm1", "unexpected argument vm1"),
        ("--timeout=0", "the timeout must be 1 to 3600 seconds"),
        ("--sb=unix:/missing", "unix:/missing"),
        ("--nb=unix:/missing", "unix:/missing"),
    ],
)
def test_bad_command_line_gets_one_line(net, words, message):
    outcome = net.sh("node2", f"pyovn traffic {words}")
    assert (outcome.status, outcome.out, outcome.err.count("\n")) == (1, "", 1) and message in outcome.err


def test_stopped_switch_gets_one_line(net):
    net.stop("node2", "ovs-vswitchd")
    outcome = net.sh("node2", "pyovn traffic")
    net.start("node2", "ovs-vswitchd")
    assert (outcome.status, outcome.out, outcome.err.count("\n")) == (1, "", 1) and "br-int.mgmt" in outcome.err


def test_silent_switch_ends_the_reading(tmp_path):
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "mgmt"))
        listener.listen()
        with pytest.raises(CannotCheck, match="took more than 1 s"):
            TrafficSession(lambda remote: open_switch(1, remote), f"unix:{tmp_path}/mgmt")


def test_limit_leaves_out_idle_rows_first_and_counts_their_series():
    entries = [
        Entry(Kind.PORT, {"port": name}, {Count.IN: Amount(packets, packets), Count.OUT: Amount()})
        for name, packets in (("idle", 0), ("busy", 5), ("idle2", 0), ("busy2", 1))
    ]
    *counters, omitted = parse(exposition(traffic_metrics(entries, limit=10)))
    assert len(counters) == 8 and {each.labels["port"] for each in counters} == {"busy", "busy2"}
    assert (omitted.metric, omitted.value) == ("ovn_traffic_omitted_series", 8)
