"""Tests that after each random transaction, the southbound database equals the result of a full recompute.

`PYOVN_TRANSACTIONS=10000` runs more transactions.
"""

from __future__ import annotations

import os
from random import Random

import pytest

from pyovn.ovsdb.operation import Delete, Insert, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.claims import claim, started
from tests.northd.random_rows import RandomRows
from tests.northd.stores import Pair, restart_differences

TRANSACTIONS = int(os.environ.get("PYOVN_TRANSACTIONS", "120"))
"""The total number of random transactions."""

IN_ONE = 120
"""The number of transactions applied to each network."""

CLAIMED = 0.1
"""The probability that a chassis binds or releases a port after a transaction."""

TAKING_PART, LEARNED = 0.15, 0.1
"""The probabilities that a dynamic routing option changes, and that a chassis learns a route, after a transaction."""

KINDS = ("connected", "connected-as-host", "static", "nat", "lb", "ip")


def take_part(pair: Pair, random: Random) -> None:
    """Change the dynamic routing options of a random router, router port or switch."""
    said = {"dynamic-routing-redistribute": ",".join(kind for kind in KINDS if random.random() < 0.5)}
    on = {
        "dynamic-routing": random.choice(["true", "true", "false"]),
        "dynamic-routing-vni": random.choice(["7", "7", "none"]),
    }
    table, column = random.choice(
        [(nb.LogicalRouter, "options"), (nb.LogicalRouterPort, "options"), (nb.LogicalSwitch, "other_config")]
    )
    rows = pair.northbound(table)
    if rows:
        row = random.choice(rows)
        pair.nb.transact([Update(table, by_uuid(row.uuid), {column: {**getattr(row, column), **said, **on}})])


def learn(pair: Pair, random: Random) -> None:
    """Add a learned route on a random router port, and sometimes delete another."""
    known = pair.southbound(sb.LearnedRoute)
    if known and random.random() < 0.3:
        pair.sb.transact([Delete(sb.LearnedRoute, by_uuid(random.choice(known).uuid))])
    ports = {row.name for row in pair.northbound(nb.LogicalRouterPort)}
    bindings = [row for row in pair.southbound(sb.PortBinding) if row.logical_port in ports]
    if bindings:
        at = random.choice(bindings)
        prefix = random.choice(["0.0.0.0/0", "172.16.0.0/24", "10.0.1.0/24"])
        hop = f"10.0.{random.randrange(4)}.{random.randrange(1, 30)}"
        columns = {"datapath": at.datapath, "logical_port": at.uuid, "ip_prefix": prefix, "nexthop": hop}
        pair.sb.transact([Insert(sb.LearnedRoute, columns)])


@pytest.mark.parametrize("seed", range(max(1, TRANSACTIONS // IN_ONE)))
def test_incremental_result_equals_a_full_compilation(seed: int) -> None:
    pair = started()
    rows = RandomRows(seed, pair.nb_database)
    for _ in range(IN_ONE):
        transaction = rows.next()
        if rows.random.random() < CLAIMED:
            claim(pair, rows.random)
        if rows.random.random() < TAKING_PART:
            take_part(pair, rows.random)
        if rows.random.random() < LEARNED:
            learn(pair, rows.random)
        pair.northd.tick(0.0)
        found = restart_differences(pair)
        assert not found, f"{transaction}\n{found}"
