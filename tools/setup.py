"""Builds the tools-only installation from the package, dependencies and data files of the project in the parent directory."""

from __future__ import annotations

import sys
import tomllib
from pathlib import Path

from setuptools import find_packages, setup
from setuptools.command.build_py import build_py

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT))

from pyovn import __version__  # noqa: E402
from pyovn.runtime.commit import record_commit  # noqa: E402

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())


class BuildPackage(build_py):
    """Copies the package, with its commit."""

    def run(self) -> None:
        """Copy the files."""
        super().run()
        record_commit(self.build_lib)


setup(
    version=__version__,
    install_requires=PROJECT["project"]["dependencies"],
    packages=find_packages(ROOT, include=["pyovn*"]),
    package_dir={"pyovn": "../pyovn"},
    package_data=PROJECT["tool"]["setuptools"]["package-data"],
    include_package_data=False,
    cmdclass={"build_py": BuildPackage},
)
