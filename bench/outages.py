"""Measure the outages in the soak, first with pyovn's daemons and then with upstream's.

    PYOVN_REFERENCE=DIRECTORY python bench/outages.py [OPTION OF THE SOAK ...]

It needs root. Upstream's run has each fault only once, and need not pass the soak's checks. The last line has the
outages of both runs as JSON.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent


def soak(options: list[str]) -> tuple[int, Any]:
    """Run a soak and pass on its output. Returns its exit status and its outages."""
    command = ["make", "-s", "soak", f"SOAK={shlex.join(options)}"]
    last_line = ""
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        for last_line in process.stdout:
            print(last_line, end="", flush=True)
    try:
        return process.returncode, json.loads(last_line)
    except ValueError:
        sys.exit("outages: the soak was cut short")


def main() -> int:
    options = sys.argv[1:]
    reference = os.environ.get("PYOVN_REFERENCE")
    if "--help" in options:
        print(__doc__)
        return 0
    if not reference:
        sys.exit("outages: set PYOVN_REFERENCE to the directory where upstream OVN and Open vSwitch are installed")
    status, ours = soak(options)
    _, theirs = soak([*options, "--upstream", reference, "--minutes", "0"])
    print(json.dumps({"ours": ours, "reference": theirs}))
    return status


if __name__ == "__main__":
    sys.exit(main())
