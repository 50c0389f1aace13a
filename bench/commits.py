"""Measure what it costs that the northbound server syncs each change to disk before it replies.

    python bench/commits.py [--json] [--seconds N]

Each client inserts one switch, waits for the reply, and repeats that. Upstream's server runs too if `PYOVN_REFERENCE`
names its directory. It syncs only if a transaction asks for it, so it is measured both ways. The files are in `TMPDIR`,
whose disk decides the result.
"""

from __future__ import annotations

import argparse
import json
import os
import selectors
import socket
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from support.reference import Central, print_round

from pyovn.ovsdb.storage.sync_rules import OPT_OUT

INSERT = {"op": "insert", "table": "Logical_Switch", "row": {"name": "switch"}}
DURABLE = {"op": "commit", "durable": True}


def commits_a_second(path: Path, request: bytes, clients: int, seconds: float) -> float:
    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for _ in range(clients):
            client = stack.enter_context(socket.socket(socket.AF_UNIX))
            client.connect(str(path))
            client.sendall(request)
            selector.register(client, selectors.EVENT_READ, client)

        commits = 0
        start = time.perf_counter()
        while time.perf_counter() - start < seconds:
            for key, _ in selector.select(seconds):
                reply = json.loads(key.data.recv(4096))
                assert not any("error" in result for result in reply["result"]), reply
                commits += 1
                key.data.sendall(request)
        return commits / (time.perf_counter() - start)


def measure(programs: Path, seconds: float, *operations: dict[str, object]) -> list[tuple[str, float]]:
    request = json.dumps({"id": 1, "method": "transact", "params": ["OVN_Northbound", *operations]}).encode()
    with TemporaryDirectory() as folder:
        central = Central(programs, Path(folder))
        try:
            alone, together = (commits_a_second(Path(folder, "nb.sock"), request, count, seconds) for count in (1, 16))
        finally:
            central.stop()
    return [
        ("latency, ms", 1000 / alone),
        ("commits a second, 1 client", alone),
        ("commits a second, 16 clients", together),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--seconds", type=float, default=2.0)
    arguments = parser.parse_args()
    os.environ.pop(OPT_OUT, None)
    results = {"ours": measure(Path(sys.executable).parent, arguments.seconds, INSERT)}
    if reference := os.environ.get("PYOVN_REFERENCE"):
        results["durable"] = measure(Path(reference), arguments.seconds, INSERT, DURABLE)
        results["reference"] = measure(Path(reference), arguments.seconds, INSERT)
    print_round("northbound commits", results, as_json=arguments.json)


if __name__ == "__main__":
    main()
