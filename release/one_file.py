"""`one_file.py WHEEL`: packs the tools' wheel and its dependencies into one executable file beside it, for Linux with
glibc on this machine's architecture.

The file is a zip archive with `launcher.py` as its main module, the directory `any`, and a directory such as `3.11` for
each version of Python that msgspec has a wheel for. Those directories have the extension modules.
"""

from __future__ import annotations

import hashlib
import platform
import shutil
import subprocess
import sys
import tempfile
import zipapp
from pathlib import Path

HERE = Path(__file__).resolve().parent
PYTHONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
WITHOUT_ZSTD = ("3.11", "3.12", "3.13")
"""The versions of Python that have no module for zstd."""
MACHINE = platform.machine()
CONSTRAINTS = HERE.parent / "requirements-dev.txt"


def install(target: Path, python: str, *packages: str | Path) -> None:
    options = [
        "--quiet",
        "--root-user-action=ignore",
        "--no-deps",
        "--no-compile",
        "--only-binary=:all:",
        "--constraint",
        CONSTRAINTS,
    ]
    machine = [f"--platform=manylinux2014_{MACHINE}", f"--python-version={python}"]
    subprocess.run(
        [sys.executable, "-m", "pip", "install", *options, *machine, "--target", target, *packages], check=True
    )


def digest(root: Path) -> str:
    whole = hashlib.sha256()
    for file in sorted(path for path in root.rglob("*") if path.is_file()):
        whole.update(bytes(file.relative_to(root)) + hashlib.sha256(file.read_bytes()).digest())
    return whole.hexdigest()[:16]


def main(wheel: Path) -> None:
    version = wheel.name.split("-")[1]
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        install(root / "any", PYTHONS[0], wheel, "h11", "PyYAML")
        shutil.rmtree(root / "any/bin")
        # PyYAML works without its extension module, which fits only one version of Python.
        for file in [*root.rglob("*.so"), *root.rglob("direct_url.json")]:
            file.unlink()
        for python in PYTHONS:
            install(root / python, python, "msgspec")
        for python in WITHOUT_ZSTD:
            install(root / python, python, "backports.zstd")
        shutil.copy(HERE / "launcher.py", root / "__main__.py")
        (root / "machine").write_text(MACHINE)
        (root / "name").write_text(f"tools-{version}-{digest(root)}")
        target = wheel.with_name(f"pyovn-tools-{version}-{MACHINE}.pyz")
        zipapp.create_archive(root, target, "/usr/bin/env python3", compressed=True)
        target.chmod(0o755)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
