"""The tools-only package builds in the standard way: an sdist, and a wheel from that."""

import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def build(kind, source, target):
    code = f"import sys; from setuptools import build_meta; build_meta.build_{kind}(sys.argv[1])"
    done = subprocess.run([sys.executable, "-I", "-c", code, target], cwd=source, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    (built,) = target.iterdir()
    return built


@pytest.mark.long
def test_wheel_from_the_sdist_has_the_files_of_a_wheel_from_the_checkout(tmp_path):
    checkout = tmp_path / "checkout"
    for name in ("pyovn", "tools"):
        shutil.copytree(
            ROOT / name, checkout / name, ignore=shutil.ignore_patterns("__pycache__", "build", "*.egg-info")
        )
    shutil.copy(ROOT / "pyproject.toml", checkout)
    (checkout / "pyovn/commit.txt").write_text("abc123\n")

    with tarfile.open(build("sdist", checkout / "tools", tmp_path / "sdist")) as sdist:
        sdist.extractall(tmp_path / "unpacked")
    assert not (checkout / "tools/pyovn").exists()
    (unpacked,) = (tmp_path / "unpacked").iterdir()
    with (
        zipfile.ZipFile(build("wheel", unpacked, tmp_path / "indirect")) as indirect,
        zipfile.ZipFile(build("wheel", checkout / "tools", tmp_path / "direct")) as direct,
    ):
        assert sorted(indirect.namelist()) == sorted(direct.namelist())
        assert (
            "pyovn/diagnostics/tools/map/page.js" in indirect.namelist()
            and indirect.read("pyovn/commit.txt") == b"abc123\n"
        )
