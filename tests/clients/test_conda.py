"""The daemons on the newest Python from conda-forge, a portable build that lacks some functions of `os`."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.integration.needs import need
from tests.integration.whole_network import run_network

ROOT = Path(__file__).parents[2]


pytestmark = pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba, for Python from conda-forge")


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    made = tmp_path_factory.mktemp("python") / "conda"
    subprocess.run(["micromamba", "create", "-qy", "-p", made, "-c", "conda-forge", "python", "pip"], check=True)
    return made


def test_pinned_development_requirements_resolve_on_the_newest_python(prefix):
    subprocess.run(
        [prefix / "bin/python", "-m", "pip", "install", "-q", "--dry-run", "-r", ROOT / "requirements-dev.txt"],
        check=True,
    )


def test_two_host_network_forwards_packets_on_the_newest_python(prefix, tmp_path):
    need("unshare")
    source = tmp_path / "source"
    # Install from a copy, because pip builds in the source directory.
    shutil.copytree(
        ROOT, source, ignore=shutil.ignore_patterns(".*", "__pycache__", "*.so", "*.egg-info", "build", "dist", "tests")
    )
    subprocess.run([prefix / "bin/python", "-m", "pip", "install", "-q", source], check=True)
    run_network(programs=prefix / "bin")
