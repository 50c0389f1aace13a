"""Builds an installation of pyovn with its own Python from conda-forge, for the bundle and the Debian packages.

    installation.py DIRECTORY PREFIX PROJECT

DIRECTORY must not exist yet, and PREFIX is the place where it will be installed. PROJECT is a wheel, or a project of
the checkout: `.` or `tools`. The project `.` is compiled, unless PYOVN_COMPILED=0. The installation also gets the
manual, which `make docs` must have built.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from importlib.metadata import distributions
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT))

from pyovn.core.role import LEAN_OPTION  # noqa: E402
from pyovn.runtime.commit import record_commit  # noqa: E402

PYTHON_VERSION = (ROOT / ".python-version").read_text().strip()
PYTHON = f"python{PYTHON_VERSION}"
PACKAGES = f"lib/{PYTHON}/site-packages"
SITE = ROOT / "build/site"
GLIBC = (2, 28)
MACHINE = platform.machine()
SOURCES = ("pyovn", "launchers", "tools", "setup.py", "pyproject.toml", "README.md", "LICENSE", "NOTICE")
UNUSED = (
    "__pycache__", "site-packages", "config-3*", "*.orig", "test", "_test*", "*_test.*", "xx*", "_xx*", "ensurepip",
    "venv", "idlelib", "turtle*", "*tkinter*", "pydoc_data", "*sqlite3*", "*curses*", "_uuid.*", "profiling",
    "cProfile.py", "_lsprof.*", "_remote_debugging.*", "*asyncio*", "unittest", "doctest.py", "pdb.py", "xml*",
    "pyexpat.*", "_elementtree.*", "plistlib.py", "imaplib.py", "poplib.py", "smtplib.py", "mailbox.py",
)  # fmt: skip
"""The parts of the standard library that pyovn does not need."""
SYSTEM_LIBRARIES = ("libgcc_s.so.1",)
"""Every system with glibc has these, and a copy would be under the GPL."""
TERMINALS = ("linux", "screen", "screen-256color", "tmux", "tmux-256color", "vt100", "vt220", "xterm", "xterm-256color")
"""The terminals that the line editor of the lab's prompt knows. It does not read the system's descriptions."""


class Component(NamedTuple):
    name: str
    version: str
    license: str
    origin: str


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=env).stdout


def create_python(conda: Path, prefix: Path) -> None:
    # Without the final prefix, OpenSSL would look for its configuration in a temporary directory that anyone can make.
    place = ("--prefix", conda, "--relocate-prefix", prefix)
    channel = ("--override-channels", "--channel", "conda-forge")
    env = os.environ | {"CONDA_OVERRIDE_GLIBC": ".".join(map(str, GLIBC))}
    run("micromamba", "create", "--quiet", "--yes", *place, *channel, f"python={PYTHON_VERSION}", "pip", env=env)


def pip(conda: Path, *words: str | Path) -> None:
    env = {"PYOVN_COMPILED": "1", **os.environ, "PIP_ROOT_USER_ACTION": "ignore"}
    run(conda / "bin" / PYTHON, "-I", "-m", "pip", "--quiet", "--disable-pip-version-check", *words, env=env)


def build_wheel(conda: Path, source: Path, project: Path) -> Path:
    """Build in a copy of the checkout, which has none of its compiled modules."""
    source.mkdir()
    built = shutil.ignore_patterns("__pycache__", "*.so", "*.egg-info", "build")
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, source / name, ignore=built)
        else:
            shutil.copy(ROOT / name, source)
    record_commit(str(source))
    pip(conda, "wheel", "--no-deps", "--wheel-dir", source, source / project)
    return next(source.glob("*.whl"))


def copy_python(conda: Path, build: Path) -> None:
    shutil.copytree(conda / "lib" / PYTHON, build / "lib" / PYTHON, ignore=shutil.ignore_patterns(*UNUSED))
    (build / "bin").mkdir()
    shutil.copy(conda / "bin" / PYTHON, build / "bin")

    waiting = machine_code(build)
    while waiting:
        for name in re.findall(r"NEEDED +(\S+)", run("objdump", "--private-headers", waiting.pop())):
            if name not in SYSTEM_LIBRARIES and (conda / "lib" / name).exists() and not (build / "lib" / name).exists():
                waiting.append(Path(shutil.copy(conda / "lib" / name, build / "lib")))


def copy_terminals(conda: Path, build: Path) -> None:
    for name in TERMINALS:
        description = next(conda.glob(f"share/terminfo/*/{name}"))
        copy = build / description.relative_to(conda)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(description, copy)


def machine_code(build: Path) -> list[Path]:
    return [build / "bin" / PYTHON, *build.rglob("*.so"), *build.rglob("*.so.*")]


def install_pyovn(conda: Path, wheel: Path, build: Path) -> None:
    packages = build / PACKAGES
    tags = ("linux", "manylinux2014", "manylinux_{}_{}".format(*GLIBC))
    wheels = ("--only-binary=:all:", *(f"--platform={tag}_{MACHINE}" for tag in tags))
    pip(conda, "install", "--no-compile", "--target", packages, *wheels, "-c", ROOT / "requirements-dev.txt", wheel)
    for record in packages.glob("*.dist-info/direct_url.json"):
        record.unlink()
    # The wheel of the tools has no such files.
    if (packages / "share").exists():
        (packages / "share").rename(build / "share")

    for installed in (packages / "bin").iterdir():
        # A library may also have commands.
        if "pyovn.programs." in installed.read_text():
            launcher = build / "bin" / installed.name
            launcher.write_text(bundled_launcher(installed))
            launcher.chmod(0o755)
    shutil.rmtree(packages / "bin")


def bundled_launcher(installed: Path) -> str:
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


def copy_licenses(conda: Path, build: Path) -> Iterator[Component]:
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
        origin = "this project" if package.name.startswith("pyovn") else "PyPI"
        yield Component(package.name, package.version, terms, origin)


def check_licenses(components: Iterable[Component]) -> None:
    """A library under the GPL, such as GNU Readline, would oblige whoever passes on a copy to offer its source."""
    for component in components:
        if "GPL" in component.license:
            sys.exit(f"pyovn's packages must not contain {component.name}, whose license is {component.license}")


def table_of(components: Iterable[Component]) -> str:
    rows = [Component("NAME", "VERSION", "LICENSE", "ORIGIN"), *components]
    return "".join(f"{row.name:17} {row.version:12} {row.license:26} {row.origin}\n" for row in rows)


def write_bytecode(build: Path, prefix: Path) -> None:
    # Image builders and dpkg may change the files' times, which would outdate the usual kind of bytecode.
    options = ("-q", "--invalidation-mode=unchecked-hash", "-s", build, "-p", prefix)
    run(build / "bin" / PYTHON, "-I", "-B", "-m", "compileall", *options, build / "lib")


def install(build: Path, prefix: Path, project: Path) -> None:
    if MACHINE not in ("x86_64", "aarch64") or not all(map(shutil.which, ("micromamba", "objdump", "strip"))):
        sys.exit("building pyovn with its own Python needs x86-64 or Arm64, micromamba and binutils")
    if not (SITE / "index.html").exists():
        sys.exit("the manual has not been built; run `make docs` first")
    with tempfile.TemporaryDirectory() as work:
        conda = Path(work, "conda")
        create_python(conda, prefix)
        copy_python(conda, build)
        wheel = project if project.suffix == ".whl" else build_wheel(conda, Path(work, "source"), project)
        install_pyovn(conda, wheel, build)
        copy_terminals(conda, build)
        components = list(copy_licenses(conda, build))
    check_licenses(components)
    shutil.copytree(SITE, build / "share/doc/pyovn/site")
    (build / "COMPONENTS").write_text(table_of(components))
    run("strip", "--strip-unneeded", *machine_code(build))
    write_bytecode(build, prefix)
    run(build / "bin/pyovn", "--version")


if __name__ == "__main__":
    install(*map(Path, sys.argv[1:]))
