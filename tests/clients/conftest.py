"""Fixtures: the Debian package, which is built once, and a machine to install it on."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.clients.machine import Machine, unfit
from tests.clients.roots import root


@pytest.fixture(scope="session")
def package(tmp_path_factory):
    """The package file in `PYOVN_PACKAGE`, or else a package built from this checkout without compiled modules."""
    folder = tmp_path_factory.mktemp("package")
    if reason := unfit(folder):
        pytest.skip(reason)
    if file := os.environ.get("PYOVN_PACKAGE"):
        return Path(file)
    return build(folder, "pyovn")


def build(folder, name):
    """Build a Debian package of this checkout; returns its file."""
    script = Path(__file__).parents[2] / "debian/build.sh"
    subprocess.run(["sh", script, folder, name], env={**os.environ, "PYOVN_COMPILED": "0"}, check=True)
    return next(folder.glob("*.deb"))


@pytest.fixture
def machine(request, package, tmp_path):
    """A running machine with the `LAYER` of the test's module."""
    made = Machine(root(request.module.LAYER), tmp_path, package)
    request.addfinalizer(made.close)
    made.boot()
    return made
