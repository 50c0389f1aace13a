"""The tests that earlier releases had for the stable interfaces still pass with the checkout's code.

They come from git, so they cannot be changed along with the code. `outdated.py` has the exceptions.
"""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.docs.pages import ROOT
from tests.previous.outdated import EDITS, LEFT_OUT

OLDEST = "26.3.9"
COMMITS = dict(re.findall(r"^\| ([\d.]+) \| `(\w+)` \|$", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE))
RELEASES = list(COMMITS)[: list(COMMITS).index(OLDEST) + 1]
"""The releases whose tests run, the newest first."""

LAB_INTERFACE = [
    f"lab/test_{name}.py"
    for name in (
        "cloud_copy", "default_network", "docs", "fixture", "guests", "interface", "prompt", "saved_lab", "serve",
        "sockets", "testing_guide", "topology_file", "vm_on_port",
    )
]  # fmt: skip
QUICK = ["api", *LAB_INTERFACE]
PARTS = {
    "lab": (["lab"], "not long"),
    "slow tests of the lab": (LAB_INTERFACE, "long"),
    "libraries": (["api", "ovsdb", "schemas", "query", "openflow", "packet", "logical"], "not long"),
    "commands": (["cli", "docs/test_examples.py", "docs/test_network_guides.py"], "not long"),
}
"""The paths below `tests/`, and the markers that select tests in them."""
TIMEOUT_S = 1800


def has_commit(commit):
    if not shutil.which("git") or not (ROOT / ".git").exists():
        return False
    return subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True).returncode == 0


@pytest.fixture
def tree(release, tmp_path):
    """The files of a release, with the checkout's package in place of its own."""
    commit = COMMITS[release]
    if not has_commit(commit):
        pytest.skip(f"needs commit {commit} from git, which a shallow clone or a tarball lacks")
    archive = subprocess.check_output(["git", "archive", commit, ".", ":!pyovn"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    # Some tests replace attributes, which compiled modules do not allow.
    shutil.copytree(ROOT / "pyovn", tmp_path / "pyovn", ignore=shutil.ignore_patterns("*.so"))
    (tmp_path / ".venv").symlink_to(ROOT / ".venv")

    for edit in EDITS.get(release, ()):
        file = tmp_path / "tests" / edit.file
        text = file.read_text()
        assert edit.old in text, edit
        file.write_text(text.replace(edit.old, edit.new))
    yield tmp_path
    shutil.rmtree(tmp_path)


def run_tests(tree, release, paths, markers):
    present = [f"tests/{path}" for path in paths if (tree / "tests" / path).exists()]
    assert present
    left_out = [f"--deselect=tests/{test}" for test in LEFT_OUT.get(release, ())]
    # The options of this run are not meant for that one.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "PYOVN_"))}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--tb=short", "--show-capture=no", "-m", markers, *left_out, *present],
        cwd=tree,
        env=environment | {"PYTHONHASHSEED": "0"},
        timeout=TIMEOUT_S,
    )
    if done.returncode:
        pytest.fail(f"tests of {release} fail; repair the code, or see tests/previous/outdated.py", pytrace=False)


@pytest.mark.parametrize("release", [OLDEST, RELEASES[0]])
def test_sample_for_ci(tree, release):
    run_tests(tree, release, QUICK, "not long")


@pytest.mark.parametrize("part", PARTS)
@pytest.mark.parametrize("release", RELEASES)
def test_stable_interfaces(tree, release, part):
    run_tests(tree, release, *PARTS[part])
