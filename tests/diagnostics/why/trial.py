"""Misconfigures a network, runs `pyovn why`, and applies its fixes.

As a program, it tests the named mistakes with real daemons.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Callable

from pyovn.lab import topology_file
from pyovn.lab.cloud import Cloud
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.fixes import filled
from tests.diagnostics.why.mistakes import MISTAKES, Mistake
from tests.diagnostics.why.rare_mistakes import RARE_MISTAKES
from tests.diagnostics.why.small_network import build, restore, snapshot_of, type_in

ALL_MISTAKES = MISTAKES + RARE_MISTAKES
UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f-]{27}")
MAX_REMEDIES = 9
"""The maximum number of remedies that a mistake with several parts needs."""
PATIENCE_S = 40
"""How long health checks, BFD and busy hosts may take to detect a change."""


def ask(net: Cloud, mistake: Mistake, is_final: Callable[[dict], bool]) -> dict:
    """Poll `pyovn why --json` until `is_final` accepts the answer or time runs out, and return the last answer."""
    for _ in range(PATIENCE_S):
        outcome = net.sh("node1", f"pyovn why --json --no-preview {mistake.question}")
        assert not outcome.err, outcome.err
        found = json.loads(outcome.out)
        assert outcome.status == (not found["reached"]) + (not found["certain"])
        if is_final(found):
            break
        net.wait(1)
    return found


def gist(found: dict) -> tuple[str, str]:
    return UUID.sub("UUID", found["sentence"]), UUID.sub("UUID", "; ".join(found["remedy"]))


def diagnose(net: Cloud, mistake: Mistake) -> dict:
    """Assert that the answer is no, with the expected sentence and remedy, and return it."""
    expected = mistake.sentence, mistake.remedy
    found = ask(net, mistake, lambda found: gist(found) == expected)
    assert not found["reached"] and gist(found) == expected, gist(found)
    return found


def apply_fixes(net: Cloud, mistake: Mistake, found: dict) -> None:
    """Run each suggested fix on the host that it names, until the answer is yes."""
    for _ in range(MAX_REMEDIES):
        command, _, host = filled(found["remedy"][0]).partition("  # on ")
        type_in(net, f"{host or 'node1'}# {command}")
        found = ask(
            net,
            mistake,
            lambda new, old=found: new["reached"] or (new["remedy"] != old["remedy"] and new["row"] == old["row"]),
        )
        if found["reached"]:
            return
    raise AssertionError(gist(found))


def main(names: list[str]) -> int:
    """Test the named mistakes and print a line for each. With PYOVN_DAEMONS=path, use the daemons on PATH."""
    net = RealNetwork(uses_own=os.environ.get("PYOVN_DAEMONS") != "path")
    failures = 0
    topology_file.build(topology_file.read("hosts = 2"), net)
    build(net)
    before = snapshot_of(net)
    for mistake in (each for each in ALL_MISTAKES if each.name in names or not names):
        try:
            type_in(net, mistake.commands)
            found = diagnose(net, mistake)
            if mistake.works:
                apply_fixes(net, mistake, found)
            print(f"ok: {mistake.name}", flush=True)
        except AssertionError as error:
            failures += 1
            print(f"failed: {mistake.name}: {error}", flush=True)
        type_in(net, mistake.undo)
        restore(net, before)
    return failures


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
