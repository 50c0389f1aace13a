"""Tests that the southbound rows equal upstream's exactly: against a running upstream if installed, and against
recorded fingerprints.

`PYOVN_SEEDS=100` runs more random networks.
"""

from __future__ import annotations

import json
import os
import sys
from collections import Counter

import pytest

from pyovn.logical.version import MATCHING_VERSIONS
from pyovn.northd.allotments import Allotments
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.schemas import nb, sb
from tests.northd.differential import (
    Step,
    chassis_rows,
    differences,
    dump_of,
    essential_differences,
    fingerprints,
    new_database,
    our_outcome,
    put,
    recorded,
    reference_history,
    run_steps,
)
from tests.northd.leeway import (
    ON_HANDING_BACK,
    ON_TAKING_OVER,
    Excuses,
    in_common,
    unexplained_differences,
    with_upstream_faults,
)
from tests.northd.networks import NETWORKS, commands
from tests.northd.random_dynamic import random_dynamic_commands
from tests.northd.random_functions import random_function_commands
from tests.northd.random_network import random_commands
from tests.northd.random_routers import random_router_commands
from tests.northd.random_rows import random_history
from tests.northd.random_switches import random_switch_commands
from tests.northd.reference import Central, Dump, central, program
from tests.northd.rows import NB_TABLES, SB_TABLES, fingerprint, normal, row_from_json

SEEDS = int(os.environ.get("PYOVN_SEEDS", "4"))
"""The number of seeds, each of which gives one random sequence of northbound transactions to compare."""

IN_ONE = 40
"""The number of transactions for each seed."""


@pytest.fixture(autouse=True)
def keys_are_not_retired(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reuse a deleted datapath's tunnel key at once, as upstream does. pyovn normally delays the reuse; `test_keys.py`
    and `tests/histories` cover that.
    """
    monkeypatch.setattr(Allotments, "_has_had_hosts", lambda _: False)


@pytest.mark.ci_only
@pytest.mark.parametrize("name", NETWORKS)
def test_southbound_rows_have_the_recorded_fingerprints(name: str) -> None:
    steps, expected = recorded(name)
    rows = our_outcome(steps)
    missing = Counter(expected) - Counter(fingerprints(rows))
    wrong = [row for row in rows if fingerprint(row) not in expected]
    assert not wrong and not missing, f"{sum(missing.values())} rows are missing"


@pytest.mark.reference
@pytest.mark.parametrize("name", NETWORKS)
def test_southbound_rows_match_upstream(name: str) -> None:
    history = reference_history(commands(name))
    assert not differences(history.rows, our_outcome(history.steps))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(100, 105))
def test_rows_of_random_networks_match_upstream(seed: int) -> None:
    history = reference_history(random_commands(seed))
    assert not differences(history.rows, our_outcome(history.steps))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(1000, 1004))
def test_rows_of_random_switches_match_upstream(seed: int) -> None:
    assert not essential_differences(reference_history(random_switch_commands(seed, 60)))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(100, 104))
def test_rows_of_random_network_functions_match_upstream(seed: int) -> None:
    history = reference_history(random_function_commands(seed))
    assert not differences(history.rows, our_outcome(history.steps))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(100, 105))
def test_rows_of_random_routers_match_upstream(seed: int) -> None:
    history = reference_history(random_router_commands(seed))
    assert not differences(history.rows, our_outcome(history.steps))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(100, 104))
def test_rows_of_random_dynamic_routers_match_upstream(seed: int) -> None:
    assert not essential_differences(reference_history(random_dynamic_commands(seed)))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(SEEDS))
def test_rows_of_random_transactions_match_upstream(seed: int) -> None:
    assert not essential_differences(reference_history(random_history(seed, IN_ONE, new_database(nb))))


@pytest.mark.reference
@pytest.mark.parametrize("seed", range(SEEDS))
def test_takeover_between_pyovn_and_upstream_northd_rewrites_no_rows(seed: int) -> None:
    imports = (
        "import sys; from pyovn.programs.ovn_northd import main; from tests.northd.leeway import with_upstream_faults"
    )
    ours = (sys.executable, "-c", f"{imports}; sys.exit(with_upstream_faults()(main)())")
    theirs = (str(program("ovn-northd")),)
    with central() as node:
        node.settle()
        for command in random_history(seed, IN_ONE, new_database(nb)):
            node.execute(command)
        node.settle()
        node.recompute()
        for next_one, excuses in ((ours, ON_TAKING_OVER), (theirs, ON_HANDING_BACK)):
            before = written(node)
            node.end_northd()
            node.start_northd(*next_one)
            node.settle()
            assert not rewritten(before, written(node), node.dump("nb"), excuses)


def rewritten(before: Dump, after: Dump, northbound: Dump, excuses: Excuses) -> list[str]:
    """The southbound rows that changed between two dumps in a way that `excuses` does not accept."""
    tables = [(before[table], after[table]) for table in after]
    changed = {uuid for old, new in tables for uuid in {*old, *new} if old.get(uuid) != new.get(uuid)}
    past = run_steps([Step(northbound, chassis_rows(after))]).past
    old_rows, new_rows = (in_common(normal(dump, changed)) for dump in (before, after))
    return unexplained_differences(differences(old_rows, new_rows), past, excuses)


def written(node: Central) -> Dump:
    """A southbound dump without `nb_cfg`, which every wait for ovn-northd increments."""
    rows = node.dump("sb")
    for row in rows["SB_Global"].values():
        del row["nb_cfg"]
    return rows


@pytest.mark.reference
@pytest.mark.parametrize(
    "name",
    [
        "gateway router",
        "nat at a gateway port",
        "kinds of ports",
        "dynamic",
        "comings and goings",
        "balanced routers",
        "acls of groups",
        "health checks",
        "mirrors",
        "relayed",
        "shaped",
        "templates",
        "without a wire",
        "announced routes",
        "vpn",
    ],
)
def test_takeover_from_upstream_rewrites_only_deliberate_differences(name: str) -> None:
    with central() as node:
        for command in commands(name):
            node.shell(command)
        node.recompute()
        dumps = node.dump("nb"), node.dump("sb")
    databases = new_database(nb), new_database(sb)
    for database, dump, tables in zip(databases, dumps, (NB_TABLES, SB_TABLES)):
        put(
            database,
            {table: [row_from_json(tables[table], *row) for row in rows.items()] for table, rows in dump.items()},
        )
    before = [dump_of(database) for database in databases]
    northd = Northd(Local(databases[0]), Local(databases[1]))
    with with_upstream_faults():
        northd.tick(0.0)
    after = [dump_of(database) for database in databases]
    assert json.dumps(after[0]).replace(*MATCHING_VERSIONS) == json.dumps(before[0]), (
        "only the version changes in the northbound"
    )
    assert not rewritten(before[1], after[1], after[0], {})
