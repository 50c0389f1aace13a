"""The git commit from which this copy of the package was built."""

from __future__ import annotations

import subprocess
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1]
RECORD = "commit.txt"
"""The file with the commit id. `git archive` and setup.py fill it in; in a checkout it holds a placeholder."""


def commit(package: Path = PACKAGE) -> str:
    """The abbreviated commit, with `-dirty` if files of a checkout have changed; the empty string if it is
    not known.
    """
    try:
        recorded = (package / RECORD).read_text().strip()
        if not recorded.startswith("$"):
            return recorded
        if not (package.parent / ".git").exists():
            return ""
        describe = ["git", "-C", str(package.parent), "describe", "--always", "--dirty", "--exclude=*"]
        return subprocess.run(describe, capture_output=True, text=True).stdout.strip()
    except OSError:
        return ""


def record_commit(folder: str) -> None:
    """Write the commit, for `pyovn --version`, into the copy of the package in a build directory."""
    record = Path(folder, "pyovn", RECORD)
    record.unlink(missing_ok=True)  # Remove it first, because it may be a link to the source file.
    record.write_text(f"{commit()}\n")
