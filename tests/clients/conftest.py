"""Fixtures: the Debian package and the bundle, which are built once, and a machine to install the package on."""

import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from tests.clients.machine import Machine, unfit
from tests.clients.roots import root
from tests.docs.pages import ROOT


@pytest.fixture(scope="session")
def package(tmp_path_factory):
    """The package file in `PYOVN_PACKAGE`, or else a package built from this checkout without compiled modules."""
    folder = tmp_path_factory.mktemp("package")
    if reason := unfit(folder):
        pytest.skip(reason)
    if file := os.environ.get("PYOVN_PACKAGE"):
        return Path(file)
    return build(folder, "pyovn")


@cache
def build_manual():
    subprocess.run(["make", "-C", ROOT, "docs"], check=True)


def build(folder, name):
    """Build a Debian package of this checkout; returns its file."""
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba, to build the package")
    build_manual()
    env = os.environ | {"PYOVN_COMPILED": "0", "PYTHON": sys.executable}
    subprocess.run(["sh", ROOT / "debian/build.sh", folder, name], env=env, check=True)
    return next(folder.glob("*.deb"))


@pytest.fixture
def machine(request, package, tmp_path):
    """A running machine with the `LAYER` of the test's module."""
    made = Machine(root(request.module.LAYER), tmp_path, package)
    request.addfinalizer(made.close)
    made.boot()
    return made


@pytest.fixture(scope="session")
def bundle(tmp_path_factory):
    """The archive in `PYOVN_BUNDLE`, or else one of this checkout without compiled modules."""
    folder = tmp_path_factory.mktemp("bundle")
    if reason := unfit(folder):
        pytest.skip(reason)
    if file := os.environ.get("PYOVN_BUNDLE"):
        return Path(file).resolve()
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba, to build the bundle")
    build_manual()
    subprocess.run(
        [sys.executable, ROOT / "release/bundle.py", folder], env=os.environ | {"PYOVN_COMPILED": "0"}, check=True
    )
    return next(folder.glob("*.tar.gz"))


@pytest.fixture(scope="session")
def unpacked(bundle, tmp_path_factory):
    """A layer with /opt/pyovn."""
    layer = tmp_path_factory.mktemp("unpacked")
    (layer / "opt").mkdir()
    subprocess.run(["tar", "-C", layer / "opt", "-xf", bundle], check=True)
    return layer
