"""Real processes on the recorded databases of 24.03, which have that release's schemas."""

import json
import shlex
import sys
import tarfile
from contextlib import closing

import pytest

from pyovn.command_io.blocking import connect
from tests.older.record import FLOWS
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually


@pytest.fixture
def place(tmp_path):
    made = Place(tmp_path)
    with tarfile.open(FLOWS) as archive:
        for name in ("nb.db", "sb.db"):
            (tmp_path / name).write_bytes(archive.extractfile(name).read())
    made.start("ovsdb-server", "--remote=punix:ovnnb_db.sock", "--remote=punix:ovnsb_db.sock", "nb.db", "sb.db")
    yield made
    made.end()


def central_faults(place):
    report = json.loads(place.program([sys.executable, "-m", "pyovn.programs.pyovn", "doctor", "--json"]).stdout)
    return next(check["faults"] for check in report["checks"] if check["name"] == "central daemons")


def test_northd_writes_nothing_and_frees_the_lock_until_the_printed_conversion(place):
    files = [place.folder / name for name in ("nb.db", "sb.db")]
    before = [file.read_bytes() for file in files]
    place.start("ovn-northd")
    eventually(lambda: "has the schema 20.33.0" in place.appctl("status", target="ovn-northd"))
    assert "ovsdb-client convert" in (place.folder / "ovn-northd.log").read_text()
    with closing(connect(f"unix:{place.folder}/ovnsb_db.sock")) as standby:
        standby.call("lock", ["ovn_northd"])
        eventually(lambda: standby.call("transact", ["OVN_Southbound", {"op": "assert", "lock": "ovn_northd"}]) == [{}])
    assert [file.read_bytes() for file in files] == before

    (fault,) = central_faults(place)
    assert place.run(*shlex.split(fault["fix"], comments=True)).returncode == 0
    assert place.run("ovn-nbctl", f"--timeout={PATIENCE_S}", "--wait=sb", "ls-add", "new").returncode == 0
    assert place.appctl("status", target="ovn-northd") == "Status: active\n"
    assert place.appctl("debug/left-out", target="ovn-northd") == ""


def test_ovn_central_keeps_the_old_files_and_waits_for_an_old_host(place):
    place.run("ovn-sbctl", "chassis-add", "old", "geneve", "192.168.0.9")
    place.run("ovn-sbctl", "set", "Chassis", "old", "other_config:ovn-enable-lflow-cache=true")
    place.stop()
    before = (place.folder / "sb.db").read_bytes()
    place.start("ovn-central", "--db-nb-file=nb.db", "--db-sb-file=sb.db")
    assert (place.folder / "sb.db.backup20.33.0-1").read_bytes() == before
    (fault,) = central_faults(place)
    assert "paused, because ovn-controller on old is" in fault["problem"]

    place.run("ovn-sbctl", "set", "Chassis", "old", 'other_config:ovn-evpn-local-ip=""')
    assert place.run("ovn-nbctl", f"--timeout={PATIENCE_S}", "--wait=sb", "sync").returncode == 0
    assert central_faults(place) == []
