"""The installed `pyovn apply` against real servers: older schemas, upstream's clusters with TLS, and a terminal."""

import os
import pty
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.older.record import FLOWS
from tests.runtime.processes import Place
from tests.topology.bed import COMPANY
from tests.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.long

PYOVN = [sys.executable, "-m", "pyovn.programs.pyovn"]


@pytest.fixture
def place(tmp_path):
    made = Place(tmp_path)
    (tmp_path / "net.toml").write_text(COMPANY)
    yield made
    made.end()


@pytest.fixture
def older(place):
    """A server with the northbound schema of 24.03, and without ovn-northd."""
    with tarfile.open(FLOWS) as archive:
        (place.folder / "recorded.db").write_bytes(archive.extractfile("nb.db").read())
    place.start("ovsdb-server", "--remote=punix:ovnnb_db.sock", "recorded.db")
    return place


def pyovn(place, *words):
    return place.program([*PYOVN, *words])


def test_older_schema_takes_the_company_and_names_what_it_lacks(older):
    assert pyovn(older, "apply", "--yes", "net.toml").returncode == 0
    assert pyovn(older, "apply", "--diff", "net.toml").stdout == "No changes.\n"
    (older.folder / "new.toml").write_text('commands = ["ovn-nbctl create Sampling_App type=drop id=1"]')
    done = pyovn(older, "apply", "--yes", "new.toml")
    assert done.returncode == 2 and "needs the table Sampling_App, which the server's schema 7.3.0 lacks" in done.stderr


def test_wait_ends_if_northd_does_not_run(older):
    done = pyovn(older, "apply", "--yes", "--wait", "--timeout=8", "net.toml")
    assert done.returncode == 2 and "Committed" in done.stdout and "ovn-northd has not confirmed" in done.stderr


@pytest.mark.parametrize(("answer", "status"), [("n", 1), ("y", 0)])
def test_terminal_is_asked(older, answer, status):
    ours, theirs = pty.openpty()
    os.write(ours, f"{answer}\n".encode())
    (older.folder / "net.toml").write_text("[switch.asked]")
    command = [*PYOVN, "apply", "net.toml"]
    done = subprocess.run(
        command, stdin=theirs, stdout=theirs, env=older.env, cwd=older.folder, timeout=PATIENCE_S, check=False
    )
    os.close(theirs)
    os.close(ours)
    assert done.returncode == status == pyovn(older, "apply", "--diff", "net.toml").returncode


@pytest.mark.reference
def test_upstreams_cluster_over_tls(place, reserved_port):
    upstream = Path(os.environ["PYOVN_REFERENCE"])
    for line in ("init", "req+sign own switch"):
        assert place.run("ovs-pki", f"--dir={place.folder}/pki", *line.split()).returncode == 0
    tls = ["-p", "own-privkey.pem", "-c", "own-cert.pem", "-C", "pki/switchca/cacert.pem"]
    tool = str(upstream / "bin/ovsdb-tool")
    schema = str(upstream / "share/ovn/ovn-nb.ovsschema")
    assert place.program([tool, "create-cluster", "nb.db", schema, "unix:raft.sock"]).returncode == 0
    server = [
        upstream / "sbin/ovsdb-server",
        "nb.db",
        f"--remote=pssl:{reserved_port}:127.0.0.1",
        "-vconsole:off",
        *tls,
    ]
    options = [f"--nb=ssl:127.0.0.1:{reserved_port}", *tls]
    with subprocess.Popen(server, env=place.env, cwd=place.folder) as process:
        try:
            eventually(lambda: pyovn(place, "apply", "--diff", *options, "net.toml").returncode == 1)
            assert pyovn(place, "apply", "--yes", *options, "net.toml").returncode == 0
            (place.folder / "net.toml").write_text(pyovn(place, "export", *options).stdout)
            assert pyovn(place, "apply", "--diff", *options, "net.toml").stdout == "No changes.\n"
            (place.folder / "net.toml").write_text('name = "company"')
            assert pyovn(place, "apply", "--yes", *options, "net.toml").returncode == 0
            assert pyovn(place, "export", *options).stdout == ""
        finally:
            process.terminate()
