"""A test that fails half-way leaves nothing running."""

import os
import subprocess

from tests import leftovers
from tests.runtime.processes import Place


def test_cleanup_after_a_test_ends_its_child_processes_and_detached_daemons(tmp_path):
    assert Place(tmp_path).start("ovsdb-server", "--no-dbs", "--monitor").returncode == 0
    with subprocess.Popen(["sleep", "600"]) as child:
        assert len(list(leftovers.daemons(tmp_path))) == 2 and child.pid in leftovers.descendants(os.getpid())
        leftovers.remove(tmp_path)
        assert child.wait() < 0
    assert not list(leftovers.daemons(tmp_path))


def test_cleanup_after_a_test_spares_the_daemons_of_a_directory_with_a_similar_name(tmp_path):
    for name in ("run1", "run10"):
        (tmp_path / name).mkdir()
    assert Place(tmp_path / "run10").start("ovsdb-server", "--no-dbs").returncode == 0
    leftovers.remove(tmp_path / "run1")
    assert Place(tmp_path / "run10").appctl("exit") == ""
