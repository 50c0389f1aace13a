"""Compares `pyovn why` with the probes that a site has recorded: `python -m tests.clouds.answers DIRECTORY`.

Prints each answer that is not right, and the totals. The exit status is 1 if one is wrong, or follows only half of a
path between zones.
"""

import json
import sys
from collections import Counter
from io import StringIO
from pathlib import Path

from pyovn.cli.client import Unreachable
from pyovn.programs.this_host import ThisHost
from tests.clouds.site import UPLINK, UPLINK6
from tests.commands.running import run_with

RIGHT, UNKNOWN, WRONG, HALF = RESULTS = "right", "unknown", "wrong", "half a path"


def refuse(target):
    raise Unreachable("", "a recording has no servers")


def question_of(probe):
    """The arguments of `pyovn why` for a probe."""
    sender = probe["port"]
    source = probe.get("source")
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
    """One of `RESULTS` for the answer to a probe, and a description of both."""
    output = StringIO()
    words = [f"--nb={directory}/databases/{probe['databases']}", "--no-preview", *question_of(probe).split()]
    status = run_with("why", words, {}, out=output, err=output, connect=refuse, host=ThisHost())
    verdict = output.getvalue().partition("\n")[0]
    description = (
        f"databases/{probe['databases']}: {question_of(probe)} {'passes' if probe['passes'] else 'fails'}; {verdict}"
    )
    if any(phrase in output.getvalue() for phrase in ("availability zone", "the path is incomplete")):
        return HALF, description
    return UNKNOWN if status == 2 else RIGHT if (status == 0) == probe["passes"] else WRONG, description


def main(directory):
    totals = Counter()
    for probe in probes_in(directory):
        result, description = compare(directory, probe)
        totals[result] += 1
        if result != RIGHT:
            print(f"{result}: {description}", flush=True)
    print(f"{totals.total()} probes: " + ", ".join(f"{totals[result]} {result}" for result in RESULTS))
    return int(totals[WRONG] + totals[HALF] > 0)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])) if len(sys.argv) == 2 else __doc__)
