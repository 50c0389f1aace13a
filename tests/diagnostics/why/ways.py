"""The ways in which `pyovn why` can get at the databases of a lab whose central node is node1."""

from __future__ import annotations

import json
import shlex

from pyovn.command_io.ctl import connect
from pyovn.commands.host import Host
from tests.commands.running import run_with


class _WithNorthd(Host):
    def __init__(self, lab):
        self._lab = lab
        self.has_answered = False

    def ask_northd(self, command, request, *, is_long=False):
        if is_long:
            return None
        reply = self._lab.must("node1", f"ovn-appctl -t ovn-northd pyovn/why {shlex.quote(request)}").strip()
        self.has_answered = bool(reply)
        return reply


def through_northd(lab, words, output, *, may_decline=False):
    """Ask the lab's ovn-northd, as the command on a real central node does.

    It declines questions that need the twin.
    """
    host = _WithNorthd(lab)
    with lab.lock:
        status = run_with("why", words, {}, out=output, err=output, connect=lab.nodes["node1"].connect, host=host)
    assert host.has_answered or may_decline
    return status


def through_sockets(sockets, words, output):
    """Ask through real Unix sockets, which `lab_sockets.serving` has opened."""
    return run_with(
        "why",
        [f"--nb={sockets.northbound}", f"--sb={sockets.southbound}", *words],
        {},
        out=output,
        err=output,
        connect=connect,
    )


def in_lab(lab, words):
    outcome = lab.sh("node1", shlex.join(["pyovn", "why", "--json", "--no-preview", *words]))
    assert outcome.out, (words, outcome.err)
    return json.loads(outcome.out)
