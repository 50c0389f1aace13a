"""Which faults of a host make an answer of `pyovn why` unknown."""

import json

import pytest

from pyovn.catalogue.fix import command
from pyovn.diagnostics.engine.explain.result import Answer, Hop
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.path import LocalFault, with_faults
from pyovn.diagnostics.tools.doctor.report import TUNNELS, UNDERLAY, UPLINKS
from tests.diagnostics.why.small_network import in_lab


@pytest.mark.parametrize(
    ("hosts", "tunnels", "uplinks", "doubting"),
    [
        ("h1 h1", [], "", ""),
        ("h1 h2", [("h1", "h2")], "", "tunnels underlay"),
        ("h2 h1", [("h1", "h2")], "", "tunnels underlay"),
        ("h1 h2", [], "h1 h2", "uplinks underlay"),
        ("h2 h1 h3", [("h1", "h2")], "h1 h3", "tunnels uplinks underlay"),
        ("h2 h3", [("h2", "h3")], "", ""),
    ],
)
def test_fault_of_a_link_counts_only_if_the_path_uses_that_link(hosts, tunnels, uplinks, doubting):
    way = tuple(Hop("switch", "web", host) for host in hosts.split())
    answer = Answer("a", "b", "icmp", "a reaches b", way, tunnels=tuple(tunnels), uplinks=tuple(uplinks.split()))
    finding = host_fault("problem", "evidence", command("true"))
    for name, check in {"tunnels": TUNNELS, "uplinks": UPLINKS, "underlay": UNDERLAY}.items():
        assert with_faults(answer, [LocalFault("h1", check, finding)]).certain == (name not in doubting), name


def test_answer_lists_the_tunnels_of_its_path():
    lab = in_lab()
    answers = [json.loads(lab.must("node1", f"pyovn why --json {source} vm3")) for source in ("vm1", "vm2")]
    assert [answer["tunnels"] for answer in answers] == [[["node1", "node2"]], []]
    assert any(line.startswith("the tunnel node1 – node2, which needs an MTU") for line in answers[0]["depends"])
