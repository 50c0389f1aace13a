"""Builds the bundle: an archive of /opt/pyovn, with a Python from conda-forge.

    bundle.py FOLDER [WHEEL]

Without WHEEL, it compiles the checkout, unless PYOVN_COMPILED=0. Each build has a directory of its own in the archive,
and the link `current` comes last. So unpacking an upgrade changes no file of a running daemon, and an interrupted one
has no effect.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from importlib.metadata import distributions
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT))

from pyovn import __version__  # noqa: E402
from pyovn.core.role import LEAN_OPTION  # noqa: E402
from pyovn.runtime.commit import record_commit  # noqa: E402

PYTHON_VERSION = "3.11"
"""That of Debian 12, so that `make dist` compiles one wheel for both the Debian package and the bundle."""
PYTHON = f"python{PYTHON_VERSION}"
PACKAGES = f"lib/{PYTHON}/site-packages"
GLIBC = (2, 28)
MACHINE = platform.machine()
SOURCES = ("pyovn", "launchers", "setup.py", "pyproject.toml", "README.md", "LICENSE", "NOTICE")
UNUSED = (
    "__pycache__", "site-packages", "config-3*", "test", "_test*", "*_test.*", "xxlimited*", "_xx*", "ensurepip",
    "venv", "distutils", "lib2to3", "idlelib", "turtle*", "*tkinter*", "pydoc_data", "*sqlite3*", "*curses*", "nis.*",
    "_crypt.*", "_uuid.*", "ossaudiodev.*",
)  # fmt: skip
"""The parts of the standard library that pyovn does not need."""
COPYLEFT = "readline.*"
"""GNU Readline would oblige everybody who passes on an image to offer its source. Only the lab's prompt uses it."""


class Component(NamedTuple):
    name: str
    version: str
    license: str
    origin: str


def run(*command, **how):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **how).stdout


def create_python(conda):
    # Without the final prefix, OpenSSL would look for its configuration in a temporary directory that anyone can make.
    place = ("--prefix", conda, "--relocate-prefix", "/opt/pyovn/current")
    channel = ("--override-channels", "--channel", "conda-forge")
    env = os.environ | {"CONDA_OVERRIDE_GLIBC": ".".join(map(str, GLIBC))}
    run("micromamba", "create", "--quiet", "--yes", *place, *channel, f"python={PYTHON_VERSION}", "pip", env=env)


def pip(conda, *words):
    env = {"PYOVN_COMPILED": "1", **os.environ, "PIP_ROOT_USER_ACTION": "ignore"}
    run(conda / "bin" / PYTHON, "-I", "-m", "pip", "--quiet", "--disable-pip-version-check", *words, env=env)


def build_wheel(conda, source):
    """Build in a copy of the checkout, which has none of its compiled modules."""
    source.mkdir()
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, source / name, ignore=shutil.ignore_patterns("__pycache__", "*.so"))
        else:
            shutil.copy(ROOT / name, source)
    record_commit(source)
    pip(conda, "wheel", "--no-deps", "--wheel-dir", source, source)
    return next(source.glob("*.whl"))


def copy_python(conda, build):
    shutil.copytree(conda / "lib" / PYTHON, build / "lib" / PYTHON, ignore=shutil.ignore_patterns(*UNUSED, COPYLEFT))
    (build / "bin").mkdir()
    shutil.copy(conda / "bin" / PYTHON, build / "bin")

    waiting = machine_code(build)
    while waiting:
        for name in re.findall(r"NEEDED +(\S+)", run("objdump", "--private-headers", waiting.pop())):
            if (conda / "lib" / name).exists() and not (build / "lib" / name).exists():
                waiting.append(shutil.copy(conda / "lib" / name, build / "lib"))


def machine_code(build):
    return [build / "bin" / PYTHON, *build.rglob("*.so"), *build.rglob("*.so.*")]


def install_pyovn(conda, wheel, build):
    packages = build / PACKAGES
    tags = ("linux", "manylinux2014", "manylinux_{}_{}".format(*GLIBC))
    wheels = ("--only-binary=:all:", *(f"--platform={tag}_{MACHINE}" for tag in tags))
    pip(conda, "install", "--no-compile", "--target", packages, *wheels, "-c", ROOT / "requirements-dev.txt", wheel)
    for record in packages.glob("*.dist-info/direct_url.json"):
        record.unlink()
    (packages / "share").rename(build / "share")

    for installed in (packages / "bin").iterdir():
        launcher = build / "bin" / installed.name
        launcher.write_text(bundled_launcher(installed))
        launcher.chmod(0o755)
    shutil.rmtree(packages / "bin")


def bundled_launcher(installed):
    """The text of the launcher that replaces the one that pip has installed. It states the same role."""
    lean = " ".join(LEAN_OPTION)
    marks = {
        "@PYTHON@": PYTHON,
        "@PROGRAM@": installed.name,
        "@MODULE@": f"pyovn.programs.{installed.name.replace('-', '_')}",
        "@ROLE@": lean if lean in installed.read_text() else "",
    }
    text = (ROOT / "launchers/bundled.sh").read_text()
    for mark, value in marks.items():
        text = text.replace(mark, value)
    return text


def check_glibc(build):
    for file in machine_code(build):
        for major, minor in re.findall(r"GLIBC_(\d+)\.(\d+)", run("objdump", "--private-headers", file)):
            if (int(major), int(minor)) > GLIBC:
                sys.exit(f"make bundle: {file.name} needs glibc {major}.{minor}; build on Debian 12")


def copy_licenses(conda, build):
    """Copy the license of each package that has files in the build, and yield its `Component`."""
    for file in sorted(conda.glob("conda-meta/*.json")):
        package = json.loads(file.read_text())
        if any((build / name).is_file() for name in package["files"]):
            shutil.copytree(Path(package["link"]["source"], "info/licenses"), build / "licenses" / package["name"])
            yield Component(package["name"], package["version"], package["license"], "conda-forge")

    for package in sorted(distributions(path=[str(build / PACKAGES)]), key=lambda each: each.name.lower()):
        (folder := build / "licenses" / package.name).mkdir()
        for file in package.files:
            if file.name.startswith(("LICENSE", "NOTICE")):
                shutil.copy(file.locate(), folder)
        terms = package.metadata.get("License-Expression") or package.metadata["License"]
        yield Component(package.name, package.version, terms, "this project" if package.name == "pyovn" else "PyPI")


def table_of(components):
    rows = [Component("NAME", "VERSION", "LICENSE", "ORIGIN"), *components]
    return "".join(f"{row.name:17} {row.version:10} {row.license:26} {row.origin}\n" for row in rows)


def owned_by_root(member):
    """Let every user read a file, because daemons load modules after they have changed their user."""
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    member.mode = 0o755 if member.mode & 0o100 else 0o644
    return member


def pack(build, file):
    top = build.parent
    (top / "current").symlink_to(build.name)
    # Only this command is public, because the others would hide upstream's on a PATH.
    (top / "bin").mkdir()
    (top / "bin/pyovn").symlink_to("../current/bin/pyovn")
    with tarfile.open(file, "w:gz", compresslevel=6, format=tarfile.GNU_FORMAT) as archive:
        archive.add(top, "pyovn", recursive=False, filter=owned_by_root)
        for name in (build.name, "bin", "current"):
            archive.add(top / name, f"pyovn/{name}", filter=owned_by_root)


def main(folder, wheel=None):
    if MACHINE not in ("x86_64", "aarch64") or not all(map(shutil.which, ("micromamba", "objdump", "strip"))):
        sys.exit("make bundle: this needs x86-64 or Arm64, micromamba and binutils")
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryDirectory() as work:
        conda = Path(work, "conda")
        build = Path(work, "pyovn", f"{__version__}-{time.strftime('%Y%m%d.%H%M%S', time.gmtime())}")
        create_python(conda)
        copy_python(conda, build)
        install_pyovn(conda, wheel or build_wheel(conda, Path(work, "source")), build)
        run("strip", "--strip-unneeded", *machine_code(build))
        check_glibc(build)
        components = table_of(copy_licenses(conda, build))
        (build / "COMPONENTS").write_text(components)

        # Image builders may change the files' times, which would outdate the usual kind of bytecode.
        options = ("-q", "--invalidation-mode=unchecked-hash", "-s", work, "-p", "/opt")
        run(build / "bin" / PYTHON, "-I", "-B", "-m", "compileall", *options, build / "lib")
        run(build / "bin/pyovn", "--version")

        name = f"pyovn-bundle-{__version__}"
        archive = Path(work, f"{name}-{MACHINE}.tar.gz")
        pack(build, archive)
        for old in Path(folder).glob("pyovn-bundle-*"):
            old.unlink()
        Path(folder, f"{name}-components.txt").write_text(components)
        print(shutil.move(archive, folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
