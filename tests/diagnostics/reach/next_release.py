"""Runs the lab's hosts and the tools under the ovn-northd of upstream's next release, which is in PYOVN_REFERENCE.

python -m tests.diagnostics.reach.next_release 0:20 [QUESTIONS_FOR_EACH_SEED]
python -m tests.diagnostics.reach.next_release --record

A random cloud is first compiled by pyovn, and then upstream's ovn-northd takes over. The verdicts for all pairs must
stay the same, and `cloud_questions.py` compares them with packets. `--record` writes the databases that
`test_next_release.py` uses.
"""

import sys
import tempfile
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

from msgspec.structs import force_setattr

from pyovn.command_io.database_copy import read_database
from pyovn.diagnostics.engine.explain.survey import SurveyTerms, survey
from pyovn.diagnostics.engine.reach.space import subtract
from pyovn.diagnostics.model.endpoints.groups import find_groups
from pyovn.logical.tables import LONGEST
from pyovn.ovsdb.engine import tabledata
from pyovn.ovsdb.row import schema_of, table_schema, tables_of
from pyovn.ovsdb.storage.record import snapshot
from pyovn.schemas import nb, sb
from tests.diagnostics.reach import cloud_questions
from tests.diagnostics.reach.networks import read
from tests.diagnostics.reach.runs import run_seeds
from tests.diagnostics.why.small_network import in_lab
from tests.northd.reference import Central, program, schema

RECORDING = Path(__file__).parents[1] / "why/data/next.tar.xz"
MODULES = {"nb": nb, "sb": sb}
RECORDED = """
lsp-set-addresses vm3 unknown -- lb-add lb 10.96.0.1:80 10.0.2.2:80 -- ls-lb-add web lb
-- acl-add db to-lport 1000 'outport == "vm2" && tcp.dst == 22' drop -- acl-add db to-lport 1 ip allow-related
"""


@contextmanager
def longer_pipeline():
    """Let the lab's southbound database take the flows of a longer pipeline."""
    tables = table_schema(sb.LogicalFlow).columns["table_id"].type.key
    before = tables.high

    def limit(high):
        force_setattr(tables, "high", high)
        # Earlier labs have cached the schema's texts, and the checks of its columns.
        for name in ("text", "_canonical"):
            vars(schema_of(sb)).pop(name, None)
        tabledata._prototype.cache_clear()

    limit(LONGEST - 1)
    try:
        yield
    finally:
        limit(before)


def _database(lab, name):
    return lab.nodes["node1"].reach(f"unix:/var/run/ovn/ovn{name}_db.sock").named(MODULES[name].SCHEMA)


def compile_upstream(lab, archive):
    """Write the databases that upstream's ovn-northd makes of the lab's to an archive, and return their files'
    contents.
    """
    with tempfile.TemporaryDirectory() as folder:
        central = Central(Path(folder))
        try:
            for name in MODULES:
                file = central.folder / f"{name}.db"
                file.write_bytes(snapshot(_database(lab, name), 0, ""))
                central.run("ovsdb-tool", "convert", str(file), schema(f"ovn-{name}.ovsschema"))
                central.daemon(name, "ovsdb-server", f"--remote=p{central.remote(name)}", str(file))
            central.start_northd(program("ovn-northd"))
            central.settle()
            central.recompute()
            # The hosts have not seen the sequence numbers of these two steps.
            number = next(iter(lab.rows(nb.NBGlobal))).nb_cfg
            central.shell(f"ovn-nbctl set NB_Global . nb_cfg={number}")
            central.shell(f"ovn-nbctl --timeout=10 wait-until NB_Global . sb_cfg={number}")
            central.archive(archive)
            return {name: central.run("ovsdb-client", "backup", central.remote(name)).encode() for name in MODULES}
        finally:
            central.stop()


def take_over(lab, files, folder):
    """Pause the lab's ovn-northd, and give its databases the rows of these files."""
    lab.must("node1", "ovn-appctl -t ovn-northd pause")
    for name, module in MODULES.items():
        (folder / name).write_bytes(files[name])
        database = _database(lab, name)
        theirs = read_database(module, str(folder / name))
        changes = []
        for title, table in tables_of(module).items():
            old = database.tables[title].rows
            new = theirs.rows(table)
            changes += (
                (database.tables[title], uuid, new.get(uuid))
                for uuid in {*old, *new}
                if _differ(old.get(uuid), new.get(uuid))
            )
        database.apply(changes)
    # The simulated server sends the updates only once a client wakes it.
    lab.must("node1", "ovn-sbctl show && ovn-nbctl show")
    lab.wait(1)
    for host in (name for name in lab.nodes if name.startswith("node")):
        flows = lab.must(host, "ovs-ofctl -O OpenFlow15 dump-flows br-int")
        assert ("table=128," in flows) == ("table=41," in flows), f"{host} lacks the longer pipeline"


def _differ(old, new):
    return old is None or new is None or any(getattr(old, column) != getattr(new, column) for column in old.__columns__)


def _answered(network):
    parts = survey(network, *find_groups(network, "any", "any"), SurveyTerms(cloud_questions.TRAFFIC, by_aliases=True))
    return [box for part in parts for box in part.answered]


def ask(seed, count):
    """Returns the number of each kind of result, and a line for each wrong answer or changed verdict."""
    same = Counter()
    changed = []

    def upgrade(lab):
        before = read(lab)
        ours = _answered(before)
        with tempfile.TemporaryDirectory() as folder:
            take_over(lab, compile_upstream(lab, Path(folder, "archive")), Path(folder))
        after = read(lab)
        after.end_number = before.end_number
        theirs = _answered(after)
        names = before.end_number.names
        assert after.newer_release
        for word, boxes in (("only pyovn", subtract(ours, theirs)), ("only upstream", subtract(theirs, ours))):
            for box in boxes[:1]:
                sender, target = (names[(bits & -bits).bit_length() - 1] for bits in box[:2])
                changed.append(f"seed {seed}: {word} passes some traffic from {sender} to {target}")
        same["clouds with equal verdicts"] += not changed

    with longer_pipeline():
        results, wrong, _ = cloud_questions.ask(seed, count, is_described=True, prepare=upgrade)
    return results + same, wrong + changed


if __name__ == "__main__":
    if sys.argv[1:] == ["--record"]:
        small = in_lab()
        small.must("node1", f"ovn-nbctl --wait=hv {' '.join(RECORDED.splitlines())}")
        compile_upstream(small, RECORDING)
    else:
        raise SystemExit(run_seeds(ask, 100, "results"))
