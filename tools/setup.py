"""Builds the tools-only installation from the package, dependencies and data files of the project in the parent
directory.

An sdist has no such parent, so it gets copies of the package and of that project's `pyproject.toml` in its directory
`project`.
"""

from __future__ import annotations

import shutil
import sys
import tomllib
from pathlib import Path

from setuptools import find_packages, setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

HERE = Path(__file__).resolve().parent
COPY = "project"
SOURCE = COPY if (HERE / COPY).is_dir() else ".."
ROOT = (HERE / SOURCE).resolve()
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


class BuildSdist(sdist):
    """Copies the files of the parent directory into the sdist, with their commit."""

    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        """Copy the files."""
        super().make_release_tree(base_dir, [file for file in files if Path(file).parts[0] != SOURCE])
        copy = Path(base_dir, COPY)
        shutil.copytree(ROOT / "pyovn", copy / "pyovn", ignore=shutil.ignore_patterns("__pycache__", "*.so"))
        shutil.copy(ROOT / "pyproject.toml", copy)
        record_commit(str(copy))


setup(
    version=__version__,
    install_requires=PROJECT["tool"]["pyovn"]["dependencies"],
    packages=find_packages(ROOT, include=["pyovn*"]),
    package_dir={"pyovn": f"{SOURCE}/pyovn"},
    package_data=PROJECT["tool"]["setuptools"]["package-data"],
    include_package_data=False,
    cmdclass={"build_py": BuildPackage, "sdist": BuildSdist},
)
