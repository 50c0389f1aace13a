"""Finds upstream's Open vSwitch programs: in the directory `PYOVN_REFERENCE` if that is set, otherwise Debian's."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from tests.integration.needs import DEBIAN
from tests.waiting import PATIENCE_S

IS_REFERENCE = bool(os.environ.get("PYOVN_REFERENCE"))
FOLDER = Path(os.environ.get("PYOVN_REFERENCE") or DEBIAN)


def program(name: str) -> str:
    """The path of the upstream program `name`. Skips the test if it is not installed."""
    found = [path for folder in ("", "bin", "sbin") if (path := FOLDER / folder / name).is_file()]
    if not found:
        pytest.skip(f"needs Open vSwitch's {name} in {FOLDER}")
    return str(found[0])


def need_reference() -> None:
    """Skip the test unless `PYOVN_REFERENCE` is set, because Debian's Open vSwitch 3.1 lacks the feature or behaves
    differently.
    """
    if not IS_REFERENCE:
        pytest.skip("PYOVN_REFERENCE is not set to a directory with upstream's programs")


def output(*words: str) -> str:
    """Run a command that must succeed, and return its standard output."""
    return subprocess.run(words, capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout
