"""ovn-northd as a process, on a northbound database with a newer schema."""

import json

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb
from tests.runtime.processes import Place, command
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.long, pytest.mark.essential]

SOCKET = "unix:db.sock"
DATABASE = f"--db={SOCKET}"
WAIT = ("--wait=sb", f"--timeout={PATIENCE_S}")


def newer_schema():
    schema = json.loads(json.dumps(schema_of(nb).to_json())) | {"version": "7.99.0"}
    schema["tables"]["Novelty"] = {"isRoot": True, "columns": {"name": {"type": "string"}}}
    schema["tables"]["Logical_Switch"]["columns"]["novel"] = {"type": "string"}
    schema["tables"]["Logical_Router"]["columns"]["enabled"] = {"type": {"key": "boolean", "min": 0, "max": 2}}
    return schema


@pytest.fixture
def place(tmp_path):
    made = Place(tmp_path)
    for name, schema in (("nb", newer_schema()), ("sb", schema_of(sb).to_json())):
        (tmp_path / f"{name}.ovsschema").write_text(json.dumps(schema))
        assert made.run("ovsdb-tool", "create", f"{name}.db", f"{name}.ovsschema").returncode == 0
    assert made.start("ovsdb-server", f"--remote=p{SOCKET}", "nb.db", "sb.db").returncode == 0
    assert made.run("ovn-nbctl", DATABASE, "ls-add", "first").returncode == 0
    yield made
    made.end()


def start_northd(place, *options):
    files = "--pidfile=northd.pid", f"--unixctl={place.folder}/northd.ctl", f"--log-file={place.folder}/northd.log"
    remotes = f"--ovnnb-db={SOCKET}", f"--ovnsb-db={SOCKET}"
    done = place.program(
        [*command("ovn-northd"), "--detach", "--no-chdir", "-vconsole:off", *files, *remotes, *options]
    )
    assert done.returncode == 0, done.stderr
    place.started.append(f"{place.folder}/northd.ctl")


def use_additions(place):
    rows = {
        "Novelty": {},
        "Logical_Switch": {"name": "second", "novel": "x"},
        "Logical_Router": {"enabled": ["set", [False, True]]},
    }
    insertions = [{"op": "insert", "table": table, "row": row} for table, row in rows.items()]
    assert "error" not in place.run("ovsdb-client", "transact", SOCKET, json.dumps([nb.SCHEMA, *insertions])).stdout


def is_compiled(place, name):
    return f"name={name}" in place.run("ovn-sbctl", DATABASE, "list", "Datapath_Binding").stdout


def test_newer_schema_is_taken_over_only_while_its_additions_are_unused(place):
    def tell(word):
        return place.appctl(word, target=f"{place.folder}/northd.ctl")

    start_northd(place)
    assert place.run("ovn-nbctl", DATABASE, *WAIT, "sync").returncode == 0
    tell("pause")
    use_additions(place)
    tell("resume")
    eventually(lambda: "paused" in tell("status"))
    named = "lacks: Logical_Router the value of enabled, Logical_Switch column novel, table Novelty."
    eventually(lambda: "lacks" in (place.folder / "northd.log").read_text())
    assert named in (place.folder / "northd.log").read_text()
    assert (is_compiled(place, "first"), is_compiled(place, "second")) == (True, False)


@pytest.mark.parametrize(
    ("table", "row", "named"),
    [
        ("Logical_Switch", {"novel": "x"}, "Logical_Switch column novel"),
        ("Novelty", {}, "table Novelty"),
        ("Logical_Switch", {"other_config": ["map", [["novel", "x"]]]}, "Logical_Switch other_config:novel"),
    ],
)
def test_active_northd_pauses_at_the_first_use_of_an_addition(place, table, row, named):
    start_northd(place)
    assert place.run("ovn-nbctl", DATABASE, *WAIT, "sync").returncode == 0
    place.appctl("ovsdb-server/reconnect")
    assert place.run("ovn-nbctl", DATABASE, *WAIT, "ls-add", "second").returncode == 0
    insertion = {"op": "insert", "table": table, "row": row}
    assert "error" not in place.run("ovsdb-client", "transact", SOCKET, json.dumps([nb.SCHEMA, insertion])).stdout
    eventually(lambda: f"lacks: {named}." in (place.folder / "northd.log").read_text())
    assert "paused" in place.appctl("status", target=f"{place.folder}/northd.ctl")


def test_option_overrides_the_refusal(place):
    use_additions(place)
    start_northd(place, "--take-over-newer")
    eventually(lambda: is_compiled(place, "second"))
