"""A copy of a cloud's data is no more readable than its source."""

import os
import stat

import pytest

from pyovn.cli.services.daemon import File
from pyovn.lab import load, save
from pyovn.ovsdb.storage.log import encode
from pyovn.programs import ovsdb_tool
from pyovn.runtime.io.replay import Recorder
from pyovn.schemas import schema_of_file
from pyovn.services.database_files import replace_file
from tests.commands.running import run_pyovn
from tests.diagnostics.zones.nodes import node_files
from tests.lab.copies import copy_of
from tests.lab.served import detached, lab


@pytest.fixture(autouse=True)
def usual_umask(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.fixture
def database(tmp_path):
    """A northbound file that only its owner can read."""
    file = tmp_path / "nb.db"
    file.write_bytes(encode(schema_of_file("ovn-nb.ovsschema").to_json()))
    file.chmod(0o600)
    return file


@pytest.fixture
def cloud(tmp_path):
    folder = tmp_path / "cloud"
    folder.mkdir(0o700)
    for number, data in enumerate(node_files(1)):
        (folder / f"{number}.db").write_bytes(data)
    return folder


def mode_of(path):
    return stat.S_IMODE(os.stat(path).st_mode)


def test_saved_copy_is_private_also_over_an_older_file_and_after_resuming(cloud, tmp_path):
    (tmp_path / "first.lab").touch(0o644)
    save(copy_of(cloud), "first.lab")
    save(load("first.lab"), "second.lab")
    assert (mode_of("first.lab"), mode_of("second.lab")) == (0o600, 0o600)


def test_lab_of_a_topology_is_saved_with_the_usual_mode():
    save(load("hosts = 1\n"), "own.lab")
    assert mode_of("own.lab") == 0o644


@pytest.mark.long
def test_prompt_of_a_copy_writes_private_files(cloud, tmp_path):
    assert lab(f"--nb={cloud}", "-c", "save direct.lab").returncode == 0
    with detached(tmp_path / "served", f"--nb={cloud}"):
        assert lab(f"--at={tmp_path}/served", "-c", "save served.lab").returncode == 0
    assert (mode_of("direct.lab"), mode_of("served.lab")) == (0o600, 0o600)


@pytest.mark.parametrize("mode", [0o600, 0o644])
def test_picture_is_as_private_as_its_database_file(database, mode):
    database.chmod(mode)
    assert run_pyovn("graph", [f"--nb={database}", "--output=picture.svg"]) == 0
    assert mode_of("picture.svg") == mode


@pytest.mark.parametrize(
    ("line", "written"),
    [
        ("compact nb.db", "nb.db"),
        ("compact nb.db copy.db", "copy.db"),
        ("convert nb.db ovn-nb.ovsschema copy.db", "copy.db"),
        ("create-cluster copy.db nb.db tcp:127.0.0.1:6643", "copy.db"),
    ],
)
def test_ovsdb_tool_keeps_a_private_database_private(database, line, written):
    assert ovsdb_tool.main(line.split()) == 0
    assert mode_of(written) == 0o600


def test_restored_database_is_as_private_as_its_backup(database, tmp_path):
    replace_file(File(str(tmp_path / "restored.db"), "ovn-nb.ovsschema"), str(database), print)
    assert mode_of("restored.db") == 0o600


def test_recording_of_a_daemon_is_private(tmp_path):
    Recorder(str(tmp_path))._file.close()
    assert list(map(mode_of, tmp_path.iterdir())) == [0o600]
