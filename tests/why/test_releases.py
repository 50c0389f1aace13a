"""Databases as other releases write them, and as support gets them."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from pyovn.logical.tables import Pipeline
from pyovn.ovsdb.row import tables_of
from pyovn.reach.condition import NEVER
from pyovn.reach.matches import actions_of
from pyovn.reach.store import fetch_in
from pyovn.runtime.client.database_copy import read_database
from pyovn.schemas import nb, sb
from pyovn.why.answer import answer
from pyovn.why.causes.dropped import STAGES
from pyovn.why.stages import stage_named

DATA = Path(__file__).parent / "data"
RELEASES = sorted((Path(__file__).parents[1] / "histories" / "releases").glob("*.tar.xz"))


def unpacked(archive, folder):
    with tarfile.open(archive) as files:
        for name in ("nb.db", "sb.db"):
            (folder / name).write_bytes(files.extractfile(next(each for each in files if each.name.endswith(name))).read())
    return folder / "nb.db", folder / "sb.db"


@pytest.fixture(scope="module")
def oldest(tmp_path_factory):
    """What ovn-northd 22.03.0 made of a small network, in clustered files."""
    paths = unpacked(DATA / "22.03.tar.xz", tmp_path_factory.mktemp("oldest"))
    return [fetch_in(read_database(module, str(path)), tables_of(module)) for module, path in zip((nb, sb), paths)]


@pytest.mark.parametrize(
    ("question", "said"),
    [
        ("web2 10.96.0.1 tcp/80", "web2 reaches 10.96.0.1"), ("db2 172.16.0.20", "db2 reaches 172.16.0.20"),
        ("web3 db2 tcp/5432", "ACL to-lport 1001 of port group sg drops it"), ("web2@10.0.1.9 web3", "port_security of web2"),
    ],
)  # fmt: skip
def test_flows_of_the_oldest_release(oldest, question, said):
    assert answer(*oldest, *question.split()).sentence.startswith(said)


@pytest.mark.parametrize("archive", RELEASES, ids=lambda path: path.name)
def test_all_actions_are_understood_and_each_stage_with_rows_that_drop_has_a_cause(archive, tmp_path):
    flows = read_database(sb, str(unpacked(archive, tmp_path)[1])).rows(sb.LogicalFlow).values()
    assert not [flow for flow in flows if actions_of(flow.actions, Pipeline[flow.pipeline.upper()], flow.table_id)[1] is NEVER]
    dropping = {flow.external_ids["stage-name"] for flow in flows if "drop" in flow.actions and "stage-hint" in flow.external_ids}
    assert dropping and {name for name in dropping if stage_named(name) not in STAGES} == set()
