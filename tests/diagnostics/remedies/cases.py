"""All cases by name, and the way to run one on a copy of the healthy lab."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from pyovn.lab.cloud import Cloud
from tests.diagnostics.benchmark.forks import in_fork
from tests.diagnostics.remedies import (
    of_certificates,
    of_doctor,
    of_problems,
    of_real_hosts,
    of_servers,
    of_why,
    places,
)
from tests.diagnostics.remedies.trial import Case, healthy_lab, run
from tests.integration.needs import NAMESPACES

CASES: dict[str, Case] = {
    f"{tool}: {name}": case
    for tool, module in (("why", of_why), ("problems", of_problems), ("doctor", of_doctor))
    for name, case in module.CASES.items()
}
SCENES = of_real_hosts.SCENES | of_certificates.SCENES | of_servers.SCENES
ON_REAL_HOSTS = {f"{title}: {name}": case for title, scene in SCENES.items() for name, case in scene.cases.items()}
UPSTREAM = "upstream"


@cache
def _lab() -> Cloud:
    """The healthy lab, after the tools have loaded their modules, which each child would otherwise load again."""
    places.all_places()
    for name in ("why: no snat", "problems: disabled port", "doctor: misspelled bridge"):
        run(healthy_lab(), CASES[name])
    return healthy_lab()


def places_run_by(name: str) -> list[str]:
    """Run a case in a child process. Returns the places that have built the commands that it has run."""
    net = _lab()

    def in_child() -> list[str]:
        calls = places.record()
        return places.builders_of(run(net, CASES[name]), calls)

    return in_fork(in_child)


def results_on_real_hosts(title: str, *names: str, environment: Mapping[str, str] | None = None) -> dict[str, dict]:
    """The `places` or the `error` of a scene's cases, from `on_real_hosts.py` in namespaces of its own."""
    done = subprocess.run(
        [*NAMESPACES, sys.executable, "-m", "tests.diagnostics.remedies.on_real_hosts", title, *names],
        cwd=Path(__file__).parents[3],
        env=environment,
        capture_output=True,
        text=True,
        timeout=1800,
    )
    assert done.returncode == 0, done.stderr
    return {f"{title}: {result['name']}": result for result in map(json.loads, done.stdout.splitlines())}
