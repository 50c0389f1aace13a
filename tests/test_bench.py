"""No test runs the benchmarks, so at least check that they can be imported."""

import subprocess
import sys
from pathlib import Path

BENCH = Path(__file__).parent.parent / "bench"


def test_all_benchmarks_can_be_imported():
    names = sorted(path.stem for path in BENCH.glob("*.py"))
    done = subprocess.run(
        [sys.executable, "-c", f"import {', '.join(names)}"], cwd=BENCH, capture_output=True, text=True, check=False
    )
    assert len(names) > 10 and (done.returncode, done.stdout, done.stderr) == (0, "", "")
