"""Compares `pyovn why` with the probes that a site has recorded: `python -m tests.clouds.answers DIRECTORY`.

Prints each answer that is unknown or wrong, and the totals. The exit status is 1 if one is wrong.
"""

import gzip
import json
import sys
import tempfile
from collections import Counter
from functools import lru_cache
from io import StringIO
from pathlib import Path
from typing import NamedTuple

from pyovn.cli.client import Unreachable
from pyovn.cli.copies import scratch
from pyovn.cli.why import ask
from pyovn.cli.why.invocation import HostAccess
from pyovn.programs.client.database_copy import read_database
from pyovn.schemas import nb
from tests.clouds.site import UPLINK, UPLINK6

RIGHT, UNKNOWN, WRONG = "right", "unknown", "wrong"
_DEFERRED = "unless another availability zone drops it"


class Reply(NamedTuple):
    status: int
    text: str


@lru_cache(maxsize=8)
def _read(schema, path):
    with tempfile.NamedTemporaryFile() as file:
        file.write(gzip.decompress(Path(path).read_bytes()))
        file.flush()
        return read_database(schema, file.name).take_changes()


class _CompressedFiles(HostAccess):
    def database(self, schema, name):
        return scratch(schema, _read(schema, name))


def _refuse(target):
    raise Unreachable("", "a recording has no servers")


class Zone(NamedTuple):
    """The copies of one machine's databases. Each node of Kubernetes has its own."""

    directory: Path
    machine: str

    def file(self, database):
        return str(self.directory / f"{self.machine}-ovn{database}_db.db.gz")

    def rows(self, table):
        return [change.new for change in _read(nb, self.file("nb")) if change.table is table]

    def why(self, words):
        output, files = StringIO(), [f"--{database}={self.file(database)}" for database in ("nb", "sb")]
        status = ask.run([*files, *words.split()], {}, out=output, err=output, connect=_refuse, host=_CompressedFiles())
        return Reply(status, output.getvalue())

    def addresses_of(self, port):
        """The IP addresses of a port of this zone."""
        for row in self.rows(nb.LogicalSwitchPort):
            if row.name == port and row.type != "remote":
                return " ".join(row.addresses).split()[1:]
        return []

    def has_router_at(self, address):
        return any(network.startswith(f"{address}/") for row in self.rows(nb.LogicalRouterPort) for network in row.networks)


def zones_in(directory):
    return [Zone(directory, file.name.removesuffix("-ovnnb_db.db.gz")) for file in sorted(directory.glob("*-ovnnb_db.db.gz"))]


def question_of(probe):
    """The arguments of `pyovn why` for a probe."""
    sender, source = probe["port"], probe.get("source")
    if sender == "internet":
        sender = source or (UPLINK6 if ":" in probe["destination"] else UPLINK)
    elif source:
        sender += f"@{source}"
    return f"{sender} {probe['destination']} {probe['traffic']}"


def probes_in(directory):
    """The probes of a recording, without repetitions."""
    probes = map(json.loads, (directory / "probes.jsonl").read_text().splitlines())
    return list({(probe["databases"], question_of(probe), probe["passes"]): probe for probe in probes}.values())


def compare(directory, probe):
    """Whether the answer for a probe is right, unknown or wrong, and a description of both."""
    zones, destination = zones_in(directory / "databases" / probe["databases"]), probe["destination"]
    first = max(zones, key=lambda zone: (bool(zone.addresses_of(probe["port"])), zone.has_router_at(destination)))
    reply = first.why(f"--no-preview {question_of(probe)}")
    verdict = reply.text.partition("\n")[0]
    outcome = "passes" if probe["passes"] else "fails"
    description = f"databases/{probe['databases']}/{first.machine}: {question_of(probe)} {outcome}; {verdict}"
    if reply.status == 0 and _DEFERRED in verdict and not probe["passes"]:
        return RIGHT if _is_dropped_elsewhere(probe, first, zones) else UNKNOWN, description
    if reply.status == 2:
        return UNKNOWN, description
    return RIGHT if (reply.status == 0) == probe["passes"] else WRONG, description


def _is_dropped_elsewhere(probe, first, zones):
    """Whether another zone answers no for the sender's address."""
    for address in first.addresses_of(probe["port"]):
        if (":" in address) == (":" in probe["destination"]):
            question = f"--no-preview {address} {probe['destination']} {probe['traffic']}"
            return any(zone.why(question).status == 1 for zone in zones if zone != first)
    return False


def main(directory):
    totals = Counter()
    for probe in probes_in(directory):
        result, description = compare(directory, probe)
        totals[result] += 1
        if result != RIGHT:
            print(f"{result}: {description}", flush=True)
    print(", ".join(f"{totals[result]} {result}" for result in (RIGHT, UNKNOWN, WRONG)))
    return int(totals[WRONG] > 0)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])) if len(sys.argv) == 2 else __doc__)
