"""Every command takes its databases from every kind of source, and gives the same result."""

import json
import subprocess
import urllib.request

import pytest

from pyovn.commands import COMMANDS, databases
from pyovn.commands.call import module_of
from pyovn.commands.syntax import all_options
from pyovn.samples import SAMPLES
from tests.commands.cloud import OPERANDS, sample_databases, served, small_databases
from tests.commands.running import run_pyovn
from tests.runtime.processes import command as program
from tests.waiting import PATIENCE_S

TWO_FILES = "--nb={nb} --sb={sb}"
ON_DISK = {
    "directory": "--nb={directory}",
    "archive": "--nb={archive}",
    "home": "HOME={home} --nb=~/files/nb.db --sb=~/files/sb.db",
    "further options": f"{TWO_FILES} --no-leader-only --ssl-protocols=TLSv1.3",
}
LIVE = {
    "servers": "--nb={server} --sb={server}",
    "server and file": "--nb={server} --sb={sb}",
    "file and server": "--nb={nb} --sb={server}",
}
VARIABLES = {
    "variables with files": "OVN_NB_DB={nb} OVN_SB_DB={sb}",
    "variables with servers": "OVN_NB_DB={server} OVN_SB_DB={server}",
    "options of ovn-nbctl": "OVN_NBCTL_OPTIONS=--db={server} OVN_SB_DB={server}",
}
ONLY_BY_OPTIONS = ("doctor", "metrics", "lab")
"""A variable does not make these examine the whole network, or copy it."""
ABOUT_SERVERS = ("doctor", "metrics")
"""These also report on the servers, if there are any."""


@pytest.fixture(scope="module", params=["small", *(pytest.param(name, marks=pytest.mark.long) for name in SAMPLES)])
def cloud(request, tmp_path_factory):
    files = small_databases() if request.param == "small" else sample_databases(request.param)
    with served(tmp_path_factory.mktemp("cloud"), files) as cloud:
        yield cloud


def gist(command, result):
    """The exit status and the output, without the parts that change between runs or name the source."""
    status, output, _ = result
    lines = output.splitlines()
    if command == "metrics":
        lines = [line for line in lines if "_seconds" not in line]
    if command == "lab":
        lines = sorted(lines)
    return status, lines


@pytest.mark.parametrize("command", OPERANDS)
def test_all_sources_give_the_result_of_two_files(cloud, command, capsys, monkeypatch):
    sources = dict(ON_DISK)
    if command not in ABOUT_SERVERS:
        sources |= LIVE
    if command not in ONLY_BY_OPTIONS:
        sources |= VARIABLES
    expected = cloud.run(capsys, monkeypatch, command, TWO_FILES)
    assert f"pyovn {command}: {cloud.folder}" not in expected[2]
    assert expected[1] or command == "problems"
    for name, source in sources.items():
        found = cloud.run(capsys, monkeypatch, command, source)
        assert gist(command, found) == gist(command, expected), (name, found[2])


@pytest.mark.parametrize("source", LIVE.values(), ids=LIVE)
def test_doctor_checks_the_network_on_servers(cloud, source, capsys, monkeypatch):
    _, output, _ = cloud.run(capsys, monkeypatch, "doctor", f"{source} --json")
    statuses = {check["name"]: check["status"] for check in json.loads(output)["checks"]}
    assert statuses["MAC bindings"] == "passed"


@pytest.mark.parametrize("command", ["why", "check", "outside", "problems", "preview", "graph"])
def test_northbound_file_alone_ignores_the_southbound_database_of_the_environment(cloud, command, capsys, monkeypatch):
    alone = cloud.run(capsys, monkeypatch, command, "--nb={nb}")
    assert alone[1] or command == "problems"
    assert cloud.run(capsys, monkeypatch, command, "OVN_SB_DB=unix:gone.sock --nb={nb}") == alone


@pytest.mark.long
@pytest.mark.parametrize("source", [TWO_FILES, "--nb={nb}", "--nb={archive}", *LIVE.values()])
def test_map_serves_every_source(cloud, source):
    line = [*program("pyovn"), "map", "--port=0", "--timeout=60", *source.format(**cloud.names).split()]
    with subprocess.Popen(line, env=cloud.place.env, stdout=subprocess.PIPE, text=True) as server:
        try:
            with urllib.request.urlopen(server.stdout.readline().strip(), timeout=PATIENCE_S) as page:
                assert page.status == 200
        finally:
            server.terminate()


def test_every_command_that_reads_databases_has_all_their_options():
    shared = {option.name for option in databases.OPTIONS}
    readers = {name for name in COMMANDS if module_of(name).SYNTAX.databases}
    assert readers == {*OPERANDS, "traffic", "map"}
    for name in readers:
        assert shared <= {option.name for option in all_options(module_of(name).SYNTAX)}


def test_sample_is_its_directory(capsys):
    assert run_pyovn("graph", ["--sample=openstack"]) == 0
    by_name = capsys.readouterr()
    assert run_pyovn("graph", [f"--nb={SAMPLES['openstack']}"]) == 0
    assert capsys.readouterr() == by_name


def test_help_names_all_samples():
    (option,) = (option for option in databases.OPTIONS if option.name == "sample")
    assert set(SAMPLES) <= set(option.help.replace(",", "").split())


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--sample=azure"], "there is no sample 'azure'; choose from openstack, broken-openstack, kubernetes"),
        (["--sample=openstack", "--sb=sb.db"], "--sample has both databases, so it goes with neither --nb nor --sb"),
    ],
)
def test_wrong_sample_gets_one_line(words, message, capsys):
    assert run_pyovn("graph", words) == 1
    assert tuple(capsys.readouterr()) == ("", f"pyovn graph: {message}\n")
