"""`one_file.py WHEEL`: packs the tools' wheel and its dependencies into one executable file beside it, for this version
of Python, and for Linux with glibc on this machine's architecture.

The file is a zip archive with `launcher.py` as its main module, and with the packages in the directory `packages`.
"""

import hashlib
import platform
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import zipapp
from pathlib import Path

HERE = Path(__file__).resolve().parent
MACHINE = platform.machine()
CONSTRAINTS = HERE.parent / "requirements-dev.txt"


def install(wheel: Path, target: Path) -> None:
    options = ["--quiet", "--root-user-action=ignore", "--no-compile", "--constraint", CONSTRAINTS]
    wheels = ["--only-binary=:all:", f"--platform=manylinux2014_{MACHINE}"]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, *wheels, "--target", target, wheel], check=True)
    shutil.rmtree(target / "bin")
    for record in target.glob("*.dist-info/direct_url.json"):
        record.unlink()


def digest(root: Path) -> str:
    whole = hashlib.sha256()
    for file in sorted(path for path in root.rglob("*") if path.is_file()):
        whole.update(bytes(file.relative_to(root)) + hashlib.sha256(file.read_bytes()).digest())
    return whole.hexdigest()[:16]


def main(wheel: Path) -> None:
    version = wheel.name.split("-")[1]
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        install(wheel, root / "packages")
        shutil.copy(HERE / "launcher.py", root / "__main__.py")
        (root / "python").write_text(sysconfig.get_python_version())
        (root / "machine").write_text(MACHINE)
        (root / "name").write_text(f"tools-{version}-{digest(root)}")
        target = wheel.with_name(f"pyovn-tools-{version}-{MACHINE}.pyz")
        zipapp.create_archive(root, target, "/usr/bin/env python3", compressed=True)
        target.chmod(0o755)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
