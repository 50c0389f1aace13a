"""Every command fails if it cannot read a database that the user has named, and takes the same TLS files."""

import re
import socket
import subprocess
import tarfile
import urllib.request

import pytest

from pyovn.commands import databases
from pyovn.commands.call import module_of
from pyovn.lab import load
from tests.commands.cloud import OPERANDS, served, small_databases
from tests.runtime.processes import Place
from tests.runtime.processes import command as program
from tests.waiting import PATIENCE_S, eventually

FAULTY = 1
"""The exit status of `doctor` for a fault."""
PLACES = {
    "northbound": "--nb={broken} --sb={{sb}}",
    "southbound": "--nb={{nb}} --sb={broken}",
    "variable": "OVN_NB_DB={{nb}} OVN_SB_DB={broken}",
}
CASES = [
    (command, place)
    for command in OPERANDS
    for place in PLACES
    if not (command in ("undo", "apply", "export") and place != "northbound")  # They need no southbound database.
    and not (command in ("doctor", "metrics", "lab") and place == "variable")  # They use it only on a host.
]


@pytest.fixture(scope="module")
def tls_files(tmp_path_factory):
    place = Place(tmp_path_factory.mktemp("pki"))
    for line in ("init", "req+sign own switch"):
        done = place.run("ovs-pki", f"--dir={place.folder}/pki", *line.split())
        assert done.returncode == 0, done.stderr
    return f"-p {place.folder}/own-privkey.pem -c {place.folder}/own-cert.pem -C {place.folder}/pki/switchca/cacert.pem"


@pytest.fixture(scope="module")
def cloud(tmp_path_factory, tls_files):
    options = "--remote=pssl:0:127.0.0.1", *tls_files.split()
    with served(tmp_path_factory.mktemp("cloud"), small_databases(), *options) as cloud:
        yield cloud


@pytest.fixture
def silent_server(tmp_path, monkeypatch):
    monkeypatch.setattr(databases, "MAX_SILENCE_S", 1)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "silent.sock"))
        listener.listen()
        yield f"unix:{tmp_path}/silent.sock"


def assert_fails(command, result, source):
    status, output, errors = result
    if command == "doctor" and source.startswith("unix:"):
        assert status == FAULTY and "fault: " in output and source in output
        return
    assert status == module_of(command).SYNTAX.error_status
    assert re.fullmatch(rf"pyovn {command}: {re.escape(source)}.*\n", errors)
    # The metrics show the server that is down.
    assert output == "" or command == "metrics"


@pytest.mark.parametrize(("command", "place"), CASES)
def test_missing_file_is_an_error(cloud, command, place, capsys, monkeypatch):
    missing = f"{cloud.folder}/missing.db"
    monkeypatch.setitem(OPERANDS, "undo", "")
    assert_fails(command, cloud.run(capsys, monkeypatch, command, PLACES[place].format(broken=missing)), missing)


@pytest.mark.parametrize(("command", "place"), CASES)
def test_unreachable_server_is_an_error(cloud, command, place, capsys, monkeypatch):
    gone = f"unix:{cloud.folder}/gone.sock"
    assert_fails(command, cloud.run(capsys, monkeypatch, command, PLACES[place].format(broken=gone)), gone)


@pytest.mark.long
@pytest.mark.parametrize(("command", "place"), CASES)
def test_silent_server_is_an_error(cloud, command, place, capsys, monkeypatch, *, silent_server):
    result = cloud.run(capsys, monkeypatch, command, PLACES[place].format(broken=silent_server))
    assert_fails(command, result, silent_server)


def test_server_that_is_silent_before_the_tls_handshake_is_an_error(cloud, tls_files, capsys, monkeypatch):
    monkeypatch.setattr(databases, "MAX_SILENCE_S", 1)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        remote = f"ssl:127.0.0.1:{listener.getsockname()[1]}"
        assert_fails("problems", cloud.run(capsys, monkeypatch, "problems", f"--nb={remote} {tls_files}"), remote)


@pytest.mark.parametrize("command", ["problems", "preview"])
def test_default_southbound_database_may_be_absent(cloud, command, capsys, monkeypatch):
    status, _, errors = cloud.run(capsys, monkeypatch, command, "--nb={server}")
    assert (status, errors) == (0, "")


def test_problems_of_ovn_nbctl_needs_the_southbound_database_of_the_variable(cloud, monkeypatch):
    monkeypatch.setenv("OVN_SB_DB", "unix:gone.sock")
    done = cloud.place.run("ovn-nbctl", f"--db={cloud.names['server']}", "problems")
    assert done.returncode == 1 and "unix:gone.sock: database connection failed" in done.stderr


@pytest.mark.parametrize("source", ["--nb=unix:gone.sock", "--sb=unix:gone.sock", "--nb=missing.db"])
def test_traffic_needs_the_named_databases(source):
    outcome = load("hosts = 1").sh("node1", f"pyovn traffic {source}")
    assert (outcome.status, outcome.out) == (1, "") and source.partition("=")[2] in outcome.err


@pytest.mark.parametrize("command", OPERANDS)
def test_tls_files_come_from_the_options_or_the_variable(cloud, command, tls_files, capsys, monkeypatch):
    log = cloud.place.folder / "ovsdb-server.log"
    port = eventually(lambda: re.search(r"listening on port (\d+)", log.read_text()))[1]
    sources = f"--nb=ssl:127.0.0.1:{port} --sb=ssl:127.0.0.1:{port}"
    if command in ("doctor", "metrics"):
        sources += f" --timeout={PATIENCE_S:.0f}"
    as_options = tls_files.replace("-c ", "--certificate=")
    for line in (f"{sources} {as_options}", f"OVN_NBCTL_OPTIONS='{tls_files}' {sources}"):
        status, output, errors = cloud.run(capsys, monkeypatch, command, line)
        assert status in (0, 1) and errors == "" and "SSL" not in output, line
    _, output, errors = cloud.run(capsys, monkeypatch, command, sources)
    assert "must be configured to use SSL" in output + errors


@pytest.mark.long
@pytest.mark.parametrize("command", ["map", "metrics"])
def test_servers_keep_running_without_their_databases(command, tmp_path):
    line = [*program("pyovn"), command, "--port=0", "--timeout=1", "--nb=unix:gone.sock", "--sb=unix:gone.sock"]
    with subprocess.Popen(line, env=Place(tmp_path).env, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as server:
        try:
            address = server.stdout.readline().strip()
            with pytest.raises(subprocess.TimeoutExpired):
                server.wait(3)
            with urllib.request.urlopen(address, timeout=PATIENCE_S) as page:
                assert page.status == 200
        finally:
            server.terminate()


@pytest.mark.parametrize("command", ["map", "metrics"])
def test_servers_do_not_start_with_a_missing_file(command, tmp_path):
    done = Place(tmp_path).run("pyovn", command, "--port=0", "--nb=missing.db")
    assert (done.returncode, done.stderr) == (1, f"pyovn {command}: missing.db: No such file or directory\n")


def test_doctor_without_tls_files_blames_no_server(cloud, capsys, monkeypatch):
    log = cloud.place.folder / "ovsdb-server.log"
    port = eventually(lambda: re.search(r"listening on port (\d+)", log.read_text()))[1]
    _, output, errors = cloud.run(capsys, monkeypatch, "doctor", f"--nb=ssl:127.0.0.1:{port} --sb=ssl:127.0.0.1:{port}")
    assert "with -p, -c and -C" in output + errors and "restart" not in output


def test_damaged_southbound_file_in_an_archive_fails_the_check_for_errors(cloud, capsys, monkeypatch, tmp_path):
    archive = tmp_path / "cut.tar"
    with tarfile.open(archive, "w") as whole:
        for kind in ("nb", "sb"):
            whole.add(cloud.names[kind], f"{kind}.db")
    with tarfile.open(archive) as whole:
        southbound = whole.getmember("sb.db")
    archive.write_bytes(archive.read_bytes()[: southbound.offset_data + southbound.size // 2])
    status, _, errors = cloud.run(capsys, monkeypatch, "problems", f"--nb={archive} --fail-on-error")
    assert status == 1 and "hosts were not examined" in errors
