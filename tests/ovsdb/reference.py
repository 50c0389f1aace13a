"""The programs of Open vSwitch: the reference's where `PYOVN_REFERENCE` names a folder of them, else Debian's."""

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
    """The path of one of the programs; skips the test without it."""
    found = [path for folder in ("", "bin", "sbin") if (path := FOLDER / folder / name).is_file()]
    if not found:
        pytest.skip(f"needs Open vSwitch's {name} in {FOLDER}")
    return str(found[0])


def need_reference() -> None:
    """Skip a test of what Debian's release, 3.1, lacks or does differently."""
    if not IS_REFERENCE:
        pytest.skip("PYOVN_REFERENCE names no folder of the reference's programs")


def output(*words: str) -> str:
    """What a command prints; it must succeed."""
    return subprocess.run(words, capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout
