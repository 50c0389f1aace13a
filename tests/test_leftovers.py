"""A test that fails half-way leaves nothing running."""

import os
import subprocess

from tests import leftovers
from tests.runtime.processes import Place


def test_children_and_detached_daemons_are_ended(tmp_path):
    assert Place(tmp_path).start("ovsdb-server", "--no-dbs", "--monitor").returncode == 0
    with subprocess.Popen(["sleep", "600"]) as child:
        assert len(list(leftovers.daemons(tmp_path))) == 2 and child.pid in leftovers.descendants(os.getpid())
        leftovers.remove(tmp_path)
        assert child.wait() < 0
    assert not list(leftovers.daemons(tmp_path))


def test_the_daemons_of_a_neighboring_folder_are_left_alone(tmp_path):
    for name in ("run1", "run10"):
        (tmp_path / name).mkdir()
    assert Place(tmp_path / "run10").start("ovsdb-server", "--no-dbs").returncode == 0
    leftovers.remove(tmp_path / "run1")
    assert Place(tmp_path / "run10").appctl("exit") == ""
