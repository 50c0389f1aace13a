"""Installs the launchers that users get, so that the tests start each program in the way that it is shipped."""

import os
import runpy
import sys
import sysconfig
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INSTALLED = Path(sysconfig.get_path("scripts"))
LAUNCHERS = ("pip", "bundle")
"""The Debian packages have those of the bundle."""


def install(kind, folder, programs, module=None):
    """Write launchers of this kind into `folder`/bin, and return that directory.

    They run the checkout, with this Python. With `module`, they call its `main` instead of the program's.
    """
    (folder / "bin").mkdir(parents=True)
    if kind == "bundle":
        bundle = runpy.run_path(str(ROOT / "release/installation.py"))
        (folder / "bin" / bundle["PYTHON"]).symlink_to(os.path.realpath(sys.executable))
        _link_packages(folder / bundle["PACKAGES"])
        text_of = bundle["bundled_launcher"]
    else:
        (folder / "bin/python{}.{}".format(*sys.version_info)).write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
        text_of = Path.read_text
    for program in programs:
        # The bundle comes with bytecode, whereas a checkout gets it when a module is first used.
        text = text_of(INSTALLED / program).replace(" -B ", " ")
        if module:
            text = text.replace(f"pyovn.programs.{program.replace('-', '_')}", module)
        (folder / "bin" / program).write_text(text)
    for file in (folder / "bin").iterdir():
        if not file.is_symlink():
            file.chmod(0o755)
    return folder / "bin"


def _link_packages(packages):
    packages.mkdir(parents=True)
    for name in ("pyovn", "tests"):
        (packages / name).symlink_to(ROOT / name)
    for library in Path(sysconfig.get_path("purelib")).iterdir():
        if library.suffix != ".pth" and not (packages / library.name).exists():
            (packages / library.name).symlink_to(library)
