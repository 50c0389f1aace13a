"""Runs cases one after the other on two real hosts. The caller provides private namespaces.

`own` runs the cases of `of_real_hosts.py` with pyovn's daemons, and prints the places that each has reached. `path`
runs some cases of the lab with the daemons and commands on PATH.
"""

from __future__ import annotations

import json
import os
import sys
import tempfile
from pathlib import Path

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.remedies import places
from tests.diagnostics.remedies.cases import CASES, ON_REAL_HOSTS
from tests.diagnostics.remedies.trial import RECORDER, run
from tests.diagnostics.why.small_network import build

FOR_UPSTREAM = (
    "doctor: switch that waits for flows",
    "doctor: OpenFlow versions",
    "doctor: paused ovn-controller",
    "doctor: paused ovn-northd",
    "doctor: misspelled tunnel type",
    "doctor: no bridge mapping",
    "doctor: misspelled mapping",
    "doctor: misspelled bridge",
    "doctor: provider bridge without flows",
    "doctor: dropping OpenFlow port",
    "doctor: two devices for a port",
    "doctor: no iface-id",
    "doctor: misspelled iface-id",
    "doctor: version of an interface",
    "problems: invalid MAC address",
    "problems: invalid network",
    "problems: invalid VIP",
    "problems: reroute to an ambiguous next hop",
)


def main(daemons: str, *names: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        record = Path(folder, "places.jsonl")
        os.environ["SCRATCH"] = folder
        if daemons == "own":
            os.environ[RECORDER] = f"env -C {os.getcwd()} {sys.executable} -m {places.__name__} {record}"
        net = RealNetwork(uses_own=daemons == "own")
        topology_file.build(topology_file.read("hosts = 2"), net)
        build(net)
        for name in names or (ON_REAL_HOSTS if daemons == "own" else FOR_UPSTREAM):
            record.write_text("")
            try:
                ran = run(net, ON_REAL_HOSTS[name] if daemons == "own" else CASES[name]._replace(works=""))
            except AssertionError as error:
                print(json.dumps({"name": name, "error": str(error)}), flush=True)
                continue
            calls: places.Calls = {}
            for words, ends in map(json.loads, record.read_text().splitlines()):
                calls.setdefault(tuple(words), set()).update(ends)
            print(json.dumps({"name": name, "places": places.builders_of(ran, calls)}), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
