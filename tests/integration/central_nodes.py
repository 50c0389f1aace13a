"""Options of ovn-ctl for clusters, and the faults that `pyovn doctor` finds on a central node."""

import json
import sys
from pathlib import Path

import pytest

from tests.integration.needs import OVSDB_SERVER

SLOW_ELECTIONS = "start_ovsdb --db-nb-election-timer=4000 --db-sb-election-timer=4000"
"""A longer RAFT election timer. With the default of one second, a leader that is waiting for a CPU could be replaced in
the middle of a write.
"""
PYOVN = str(Path(sys.executable).with_name("pyovn"))


def member(name):
    """The ovn-ctl options that start the database `name` as a one-member RAFT cluster on a Unix socket."""
    if not Path(OVSDB_SERVER).exists():
        pytest.skip(f"needs Open vSwitch's {OVSDB_SERVER}")
    return [
        f"--cluster-server={OVSDB_SERVER}",
        f"--db-{name}-cluster-local-proto=unix",
        f"--db-{name}-cluster-local-addr=raft",
    ]


def faults(place, check):
    """The faults that one check of `pyovn doctor` finds. The check must have run."""
    done = place.program([PYOVN, "doctor", "--json", "--timeout=60"])
    (result,) = (each for each in json.loads(done.stdout)["checks"] if each["name"] == check)
    assert not result["not_checked"]
    return result["faults"]
