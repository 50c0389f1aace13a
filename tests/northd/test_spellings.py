"""Tests that ovn-nbctl and ovn-northd read the spellings of addresses as upstream's do.

`PYOVN_SEEDS=20` compares more spellings with a running upstream.
"""

from __future__ import annotations

import json
import os

import pytest

from pyovn.logical.actions.read import parse_actions
from pyovn.logical.parser import parse
from pyovn.northd.northd import Northd
from pyovn.northd.problems.contents import PROBLEMS
from pyovn.ovsdb.client.local import Local
from pyovn.schemas import sb
from tests.cli.beside import Bench, Result
from tests.northd.spellings import (
    COLUMNS,
    NETWORK,
    RECORDED_SEED,
    RECORDING,
    REFUSED,
    Spelling,
    nbctl_readings,
    northd_readings,
    spellings,
    upstream_readings,
)

SEEDS = int(os.environ.get("PYOVN_SEEDS", "2"))

ONLY_UPSTREAM_ACCEPTS = {"octet out of range", "sign", "inner space", "numeric zone"}
"""Upstream reads `10.0.0.300` as `10.0.0.44`, for example, or writes a flow that no host can parse."""
ONLY_UPSTREAM_ACCEPTS_IN_NAT_ROWS = {"wildcard mask", "mask with a gap"}
COPIED_BY_UPSTREAM = {("ovn-nbctl", "NAT external"), ("ovn-northd", "SNAT logical"), ("ovn-northd", "backend")}
"""The places where upstream keeps the given text, and pyovn writes the usual spelling."""


class Ours:
    """pyovn's ovn-nbctl, ovn-sbctl and ovn-northd on in-process databases."""

    def __init__(self) -> None:
        self.bench = Bench()
        databases = self.bench.client.databases
        self.northd = Northd(Local(databases["OVN_Northbound"]), Local(databases["OVN_Southbound"]))
        self.run("ovn-nbctl", *NETWORK.split())

    def run(self, program: str, *words: str) -> Result:
        result = self.bench.run(program, *(word for word in words if word != "--wait=sb"))
        self.northd.tick(0.0)
        return result

    def check_flows_parse(self) -> None:
        """Parse the flows of the stages that the spellings reach, as ovn-controller would."""
        stages = {column.stage for column in COLUMNS.values()}
        for row in self.northd.sb.rows(sb.LogicalFlow).values():
            if row.external_ids["stage-name"] in stages:
                parse(row.match)
                parse_actions(row.actions)


def agrees(program: str, place: str, spelling: Spelling, ours: str, theirs: str) -> bool:
    is_nat_row = (program, place) == ("ovn-northd", "SNAT logical")
    if spelling.form in ONLY_UPSTREAM_ACCEPTS or (is_nat_row and spelling.form in ONLY_UPSTREAM_ACCEPTS_IN_NAT_ROWS):
        return ours == REFUSED
    if (program, place) in COPIED_BY_UPSTREAM:
        return (ours == REFUSED) == (theirs == REFUSED)
    return ours == theirs


def check_nbctl(seed: int, upstream: dict) -> None:
    for place, readings in nbctl_readings(Ours().run, seed).items():
        assert set(readings.values()) != {REFUSED}
        for spelling in spellings(seed):
            ours, theirs = readings[spelling.text], upstream["ovn-nbctl"][place][spelling.text]
            assert agrees("ovn-nbctl", place, spelling, ours, theirs), (place, spelling, ours, theirs)


def check_northd(seed: int, place: str, upstream: dict) -> None:
    central = Ours()
    for spelling, ours in northd_readings(central.run, place, seed):
        theirs = upstream["ovn-northd"][place][spelling.text]
        assert agrees("ovn-northd", place, spelling, ours, theirs), (place, spelling, ours, theirs)
        central.check_flows_parse()
        assert bool(central.northd.db.items(PROBLEMS)) == (ours == REFUSED), (place, spelling)


def test_nbctl_reads_spellings_as_recorded_from_upstream():
    check_nbctl(RECORDED_SEED, json.loads(RECORDING.read_text()))


@pytest.mark.parametrize("place", COLUMNS)
def test_northd_reads_spellings_as_recorded_from_upstream_and_reports_those_that_it_ignores(place):
    check_northd(RECORDED_SEED, place, json.loads(RECORDING.read_text()))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(RECORDED_SEED, RECORDED_SEED + SEEDS))
def test_spellings_are_read_as_by_a_running_upstream(seed):
    upstream = upstream_readings(seed)
    check_nbctl(seed, upstream)
    for place in COLUMNS:
        check_northd(seed, place, upstream)
