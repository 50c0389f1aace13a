"""Keeps dpkg and rpm from overwriting a replaced file."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Collection
from pathlib import Path

from pyovn.diagnostics.tools.doctor import replaced
from pyovn.replacement import ReplacementError
from pyovn.replacement.writing import write_file

LIMIT_S = 120
RPM_MACROS = Path(replaced.RPM_MACROS)


def output_of(*command: str | Path) -> str:
    """Run a program, which must succeed."""
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=LIMIT_S
        )
    except OSError as error:
        raise ReplacementError(f"{command[0]}: {error.strerror}") from None
    except subprocess.TimeoutExpired:
        raise ReplacementError(f"{command[0]} did not end within {LIMIT_S} s") from None
    if done.returncode:
        reason = done.stderr.strip().rpartition("\n")[2] or f"status {done.returncode}"
        raise ReplacementError(f"{command[0]} failed: {reason}")
    return done.stdout


def _succeeds(*command: str | Path) -> bool:
    try:
        output_of(*command)
    except ReplacementError:
        return False
    return True


def is_of_dpkg(path: Path) -> bool:
    return _succeeds("dpkg-query", "--search", path)


def is_of_rpm(path: Path) -> bool:
    return not is_of_dpkg(path) and _succeeds("rpm", "--query", "--file", path)


def diversion_of(path: Path) -> Path:
    """The place at which dpkg installs the file of this path."""
    if not shutil.which("dpkg-divert"):
        return path
    return Path(output_of("dpkg-divert", "--truename", path).strip())


def divert(path: Path, original: Path) -> None:
    # With --rename, the path would be empty for a moment.
    output_of("dpkg-divert", "--local", "--no-rename", "--divert", original, "--add", path)


def end_diversion(path: Path, original: Path) -> None:
    if diversion_of(path) == original:
        output_of("dpkg-divert", "--local", "--no-rename", "--divert", original, "--remove", path)


def _hidden_from_rpm() -> set[str]:
    lines = RPM_MACROS.read_text().splitlines() if RPM_MACROS.exists() else []
    return {line.removeprefix("# ") for line in lines if line.startswith("# /")}


def is_hidden_from_rpm(path: Path) -> bool:
    return str(path) in _hidden_from_rpm()


def skipped_by_rpm() -> set[str]:
    """The paths that rpm leaves alone, according to all of its macro files."""
    return set(filter(None, output_of(*replaced.SKIPPED_BY_RPM).strip().split(":")))


def hide_from_rpm(paths: Collection[Path]) -> None:
    """Make rpm skip files. It has no diversions, so the kept originals miss the package's upgrades."""
    before = _hidden_from_rpm()
    wanted = set(map(str, paths))
    _write_macros(before | wanted)
    if exposed := wanted - skipped_by_rpm():
        _write_macros(before)
        raise ReplacementError(
            f"rpm would overwrite the schemas, because another file overrides %_netsharedpath of {RPM_MACROS}; "
            f"add {':'.join(sorted(exposed))} to that definition"
        )


def show_to_rpm(path: Path) -> None:
    if is_hidden_from_rpm(path):
        _write_macros(_hidden_from_rpm() - {str(path)})


def _write_macros(hidden: set[str]) -> None:
    if not hidden:
        RPM_MACROS.unlink()
        return
    of_others = skipped_by_rpm() - _hidden_from_rpm()
    lines = ["# Until `pyovn restore`, rpm leaves these files alone:", *(f"# {path}" for path in sorted(hidden))]
    lines.append(f"%_netsharedpath {':'.join(sorted(of_others | hidden))}")
    os.makedirs(RPM_MACROS.parent, exist_ok=True)
    write_file(RPM_MACROS, "".join(f"{line}\n" for line in lines).encode())
