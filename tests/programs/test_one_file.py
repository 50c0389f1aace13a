"""The main module of the tools' single file, around a stand-in for the package. tests/release/ tests the real file."""

import ast
import os
import platform
import subprocess
import sys
import zipapp
from pathlib import Path

import pytest

LAUNCHER = Path(__file__).resolve().parents[2] / "release/launcher.py"
MODULE = "packages/pyovn/programs/pyovn.py"
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"
MACHINE = platform.machine()

pytestmark = pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="needs glibc")


def pack(folder, python=PYTHON, machine=MACHINE):
    files = {
        "__main__.py": LAUNCHER.read_text(),
        "name": "tools",
        "python": python,
        "machine": machine,
        MODULE: "def main():\n    print('answer')\n",
    }
    for name, text in (files | {"packages/pyovn/__init__.py": ""}).items():
        (folder / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "files" / name).write_text(text)
    zipapp.create_archive(folder / "files", folder / "tools.pyz")


def run(folder):
    env = os.environ | {"XDG_CACHE_HOME": str(folder / "cache")}
    done = subprocess.run(
        [sys.executable, "-I", "-S", folder / "tools.pyz"], env=env, capture_output=True, text=True, timeout=60
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("pattern", "damage"),
    [
        ("pyovn.py", lambda file: file.write_text("")),
        ("pyovn.py", lambda file: file.write_bytes(bytes(file.stat().st_size))),
        ("pyovn.py", Path.unlink),
        ("pyovn.*.pyc", lambda file: file.write_bytes(file.read_bytes()[:30])),
    ],
    ids=["truncated", "zeroed", "deleted", "bytecode"],
)
def test_damaged_cache_is_repaired(tmp_path, pattern, damage):
    pack(tmp_path)
    assert run(tmp_path) == (0, "answer\n")
    (file,) = (tmp_path / "cache").rglob(pattern)
    damage(file)
    if file.exists():
        os.utime(file, (0, 0))
    assert run(tmp_path) == (0, "answer\n")


def test_refusal_does_not_have_the_exit_status_of_no(tmp_path):
    pack(tmp_path, "3.99")
    advice = "run it with python3.99, or use the bundle"
    assert run(tmp_path) == (2, f"pyovn: this file needs Python 3.99, and this is {PYTHON}; {advice}\n")


def test_launcher_has_only_the_syntax_of_old_pythons():
    assert ast.parse(LAUNCHER.read_text(), feature_version=(3, 6)).body


def test_file_for_another_architecture_is_refused(tmp_path):
    pack(tmp_path, machine="s390x")
    assert run(tmp_path) == (2, "pyovn: this file needs s390x Linux with glibc\n")
