"""Tests that traces of random packets in many networks equal upstream's exactly."""

from __future__ import annotations

import io
import os
import re
import subprocess
from itertools import zip_longest
from pathlib import Path
from random import Random

import pytest

from pyovn.cli.client import Target
from pyovn.cli.served_database import ServedDatabase
from pyovn.cli.trace import DATABASE, run
from pyovn.command_io.ctl import connect, open_switch
from pyovn.diagnostics.engine.trace.engine import SIMULATIONS
from pyovn.diagnostics.engine.trace.output import OMITTED
from pyovn.logical.actions.balance import FwdGroup
from tests.controller import networks as of_hosts
from tests.controller.reference import deployment
from tests.diagnostics.trace.microflows import random_line, words_of
from tests.diagnostics.trace.recorded import Recorded, cases
from tests.northd.networks import NETWORKS as OF_THE_COMPILER
from tests.northd.reference import Central, central, program

PACKETS = int(os.environ.get("PYOVN_TRACED_PACKETS", "20"))
NETWORKS = {**OF_THE_COMPILER, **{f"{network.name} of hosts": network.commands for network in of_hosts.NETWORKS}}
FORMS = ("--all", "--detailed", "--summary", "--minimal")
TRIES = 6
"""Upstream chooses a backend at random, so it is run up to this many times until it chooses the same one as pyovn."""


def ours(argv: list[str]) -> str:
    """The output of pyovn's ovn-trace."""
    out = io.StringIO()
    run(argv, {}, out=out, err=io.StringIO(), connect=connect, open_switch=open_switch)
    return out.getvalue()


def theirs(node: Central, argv: list[str]) -> str | None:
    """The output of upstream's ovn-trace; None if it crashes."""
    path = program("ovn-trace")
    assert path
    done = subprocess.run([path, *argv], env=node.environment, capture_output=True, text=True, timeout=60, check=False)
    return done.stdout if done.returncode >= 0 else None


def is_settled(node: Central, argv: list[str]) -> bool:
    """Whether the first difference between the two traces is a known and intended one.

    - The two may choose different flows among matching flows of the same priority.
    - Upstream's trace lets packets through that its ovn-controller's port security drops, and obeys entries that its
      ovn-controller ignores.
    - Its traced packets keep their registers between datapaths, so a packet can return through a port where a real
      switch drops it.
    """
    detailed = [word for word in argv if word not in FORMS]
    for _ in range(TRIES):
        pairs = zip_longest(
            *(text.splitlines() for text in (ours(detailed), theirs(node, detailed) or "")), fillvalue=""
        )
        first = next(((mine, other) for mine, other in pairs if mine != other), None)
        if first is None:
            return False
        if "apply_port_sec" in "".join(first) or OMITTED in first[0] or _place(first[0]) == _place(first[1]) != "":
            return True
    return False


def _place(line: str) -> str:
    """Table and priority of the flow that a line of a trace is about."""
    found = re.match(r" *(\d+)\. .*, priority (\d+), uuid ", line)
    return f"{found[1]} {found[2]}" if found else ""


def differences(node: Central, seed: int, packets: int) -> list[str]:
    """A report for each random command line whose outputs differ, with both outputs."""
    client = connect(Target(node.remote("sb"), "OVN_Southbound"))
    random = Random(seed)
    words = words_of(ServedDatabase(client, DATABASE).fetch)
    client.close()
    found = []
    for _ in range(packets if words.ports else 0):
        argv = [f"--db={node.remote('sb')}", *random_line(random, words)]
        mine = ours(argv)
        if all(theirs(node, argv) not in (mine, None) for _ in range(TRIES)) and not is_settled(node, argv):
            found.append("\n".join((repr(argv[1:]), "OURS", mine, "THEIRS", str(theirs(node, argv)))))
    return found


def remove_one_sided_peers(node: Central) -> None:
    """Unlink the ports whose peer has another peer, because upstream's trace follows them or not by the order of their
    UUIDs.
    """
    peers = {
        row["logical_port"]: dict(row["options"][1]).get("peer") for row in node.dump("sb")["Port_Binding"].values()
    }
    for port, peer in peers.items():
        if peers.get(peer, port) != port:
            node.run("ovn-appctl", "-t", f"{node.folder}/northd.ctl", "pause")
            node.shell(f"ovn-sbctl remove Port_Binding {port} options peer")


@pytest.mark.reference
@pytest.mark.parametrize("name", NETWORKS)
def test_traces_match_upstream(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # Upstream's trace ends at a forwarding group. test_actions.py tests the rest of ours.
    monkeypatch.delitem(SIMULATIONS, FwdGroup)
    with central() as node:
        # ovn-sbctl may need rows that ovn-northd has yet to write.
        node.shell(NETWORKS[name].replace("\novn-sbctl", "\novn-nbctl --wait=sb sync\novn-sbctl"))
        node.settle()
        remove_one_sided_peers(node)
        found = differences(node, len(name), PACKETS)
    assert not found, f"{len(found)} of {PACKETS} differ\n" + "\n".join(found[:3])


@pytest.mark.reference
@pytest.mark.parametrize("form", FORMS)
def test_ovs_option_shows_the_same_openflow_flows_as_upstream(form: str) -> None:
    network = of_hosts.POLICY
    with deployment() as made:
        made.node.shell(network.commands)
        for host, port in network.plugged:
            made.plug(host, port)
        made.settle()
        bridge = f"--ovs=unix:{made.node.folder}/hv1/br-int.mgmt"
        packet = (
            'inport == "a" && eth.src == 00:00:00:00:00:0a && eth.dst == 00:00:00:00:00:0b && ip4.src == 10.0.0.10 '
            "&& ip.ttl == 64"
        )
        argv = [f"--db={made.node.remote('sb')}", form, bridge, "sw", packet]
        outputs = [
            re.sub(r"(duration|idle_age)=[\d.]+", r"\1=N", text) for text in (ours(argv), theirs(made.node, argv) or "")
        ]
    assert outputs[0] == outputs[1]
    assert "cookie=" in outputs[0] or form == "--minimal"


def test_unreachable_ovs_bridge_is_reported_and_the_trace_continues(tmp_path: Path) -> None:
    out = io.StringIO()
    err = io.StringIO()
    argv = [f"--ovs=unix:{tmp_path}/none.mgmt", *cases()[0].argv]
    assert run(argv, {}, out=out, err=err, connect=Recorded().connect, open_switch=open_switch) == 0
    assert (out.getvalue(), err.getvalue()) == (
        cases()[0].output,
        f"ovn-trace: unix:{tmp_path}/none.mgmt: connection failed (No such file or directory)\n",
    )
