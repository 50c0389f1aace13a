"""Whatever runs for long is a daemon, through each launcher, and so has the real value classes."""

import json
import subprocess
from contextlib import ExitStack, closing

import pytest

from pyovn.command_io.blocking import connect
from pyovn.core import plain_value
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch
from tests.growth import launchers
from tests.growth.census import parse_census
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.ci_only

LASTING = {
    "ovn-northd": [],
    "ovn-nbctl": ["--db=unix:db.sock", "--detach", "--no-chdir"],
    "ovn-trace": ["--db=unix:db.sock", "--detach", "--no-chdir"],
    "ovs-ofctl": ["monitor", "br0"],
}


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """A directory with a database server and a switch."""
    place = Place(tmp_path_factory.mktemp("roles"))
    for name, schema in {"nb": nb, "sb": sb, "conf": vswitch}.items():
        (place.folder / "schema").write_text(json.dumps(schema_of(schema).to_json()))
        assert place.run("ovsdb-tool", "create", f"{name}.db", "schema").returncode == 0
    try:
        assert place.start("ovsdb-server", "--remote=punix:db.sock", "nb.db", "sb.db", "conf.db").returncode == 0
        assert place.run("ovs-vsctl", "--no-wait", "init").returncode == 0
        assert place.start("ovs-vswitchd", "--enable-dummy=override", "--disable-system").returncode == 0
        assert place.run("ovs-vsctl", f"--timeout={PATIENCE_S}", "add-br", "br0").returncode == 0
        yield place
    finally:
        place.end()


@pytest.mark.parametrize("launcher", launchers.LAUNCHERS)
@pytest.mark.parametrize("program", LASTING)
def test_lasting_program_has_the_value_classes_of_a_daemon(place, tmp_path, launcher, program):
    programs = launchers.install(launcher, tmp_path, [program])
    control = tmp_path / "ctl"
    command = [programs / program, f"--unixctl={control}", *LASTING[program]]
    with ExitStack() as stack:
        process = subprocess.Popen(command, cwd=place.folder, env=place.env, stdout=subprocess.DEVNULL)
        stack.callback(process.wait)
        stack.callback(process.kill)
        eventually(control.exists)
        client = stack.enter_context(closing(eventually(lambda: connect(f"unix:{control}"))))
        stack.callback(client.call, "exit", [], PATIENCE_S)
        census = parse_census(client.call("memory/census", [], PATIENCE_S))
    modules = {owner.rpartition(".")[0] for owner in census.bytes}
    assert "msgspec.structs" in modules and plain_value.__name__ not in modules
    assert 0 < census.in_use_without_caches < 1.01 * census.in_use


@pytest.mark.parametrize("launcher", launchers.LAUNCHERS)
@pytest.mark.parametrize(
    ("program", "words", "module"),
    [("ovs-ofctl", ["parse-flow", "actions=drop"], plain_value.__name__), ("pyovn", ["metrics", "--help"], "msgspec")],
)
def test_only_a_short_command_gets_the_plain_value_classes(tmp_path, launcher, program, words, module):
    file = launchers.install(launcher, tmp_path, [program]) / program
    file.write_text(file.read_text().replace(" -X utf8 ", " -X utf8 -X importtime "))
    done = subprocess.run([file, *words], capture_output=True, text=True, check=True)
    imported = {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}
    assert imported & {plain_value.__name__, "msgspec"} == {module}
