"""The durations of the long tests, and their division into parts for `make test-long PART=N`.

Every run records the durations of its long tests in `build/durations.json`. `python -m tests.durations` prints the
parts with their slowest files, and `--write` first copies the new durations to `tests/durations.json`. The parts depend
only on that file, so they stay the same from one run to the next.
"""

import json
import sys
from collections import Counter, defaultdict
from contextlib import redirect_stdout
from io import StringIO
from math import ceil
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
KEPT = ROOT / "tests/durations.json"
"""The average seconds of a long case, for each file."""
MEASURED = ROOT / "build/durations.json"
"""The seconds of each long case when it last passed in this checkout."""

PART_S = 2 * 15 * 60
"""A part takes about 15 minutes with two workers."""
UNKNOWN_S = 2.0
"""The assumed duration of a case whose file has no record."""
FILES_SHOWN = 30


def file_of(test_id):
    return test_id.partition("::")[0]


def _read(path):
    try:
        return json.loads(path.read_text())
    except FileNotFoundError, ValueError:
        return {}


def record(reports):
    seconds = Counter()
    for report in reports:
        seconds[report.nodeid] += report.duration
    if seconds:
        MEASURED.parent.mkdir(exist_ok=True)
        MEASURED.write_text(json.dumps(_read(MEASURED) | seconds, indent=0))


def divide(test_ids, case_seconds):
    """Divide the files of these tests into parts of about the same duration.

    Each part maps its files to their seconds.
    """
    file_seconds = Counter()
    for test_id in sorted(test_ids):
        file = file_of(test_id)
        file_seconds[file] += case_seconds.get(file, UNKNOWN_S)
    parts = [Counter() for _ in range(ceil(file_seconds.total() / PART_S) or 1)]
    for file, seconds in file_seconds.most_common():
        shortest = min(parts, key=Counter.total)
        shortest[file] = seconds
    return parts


def files_of_part(number, test_ids):
    parts = divide(test_ids, _read(KEPT))
    if number not in map(str, range(1, len(parts) + 1)):
        raise pytest.UsageError(f"PART must be a number from 1 to {len(parts)}")
    return parts[int(number) - 1].keys()


def keep_measured():
    by_file = defaultdict(list)
    for test_id, seconds in _read(MEASURED).items():
        by_file[file_of(test_id)].append(seconds)
    averages = _read(KEPT) | {file: round(sum(cases) / len(cases), 2) for file, cases in by_file.items()}
    existing = {file: averages[file] for file in sorted(averages) if (ROOT / file).exists()}
    KEPT.write_text(json.dumps(existing, indent=0) + "\n")


class _LongTests:
    """A pytest plugin that only notes which tests are selected."""

    def pytest_collection_finish(self, session):
        self.ids = [item.nodeid for item in session.items]


def main(arguments):
    if arguments not in ([], ["--write"]):
        return __doc__
    if arguments:
        keep_measured()
    long_tests = _LongTests()
    with redirect_stdout(StringIO()):
        pytest.main(["--collect-only", "-qqq", "--no-summary", "-m", "long"], plugins=[long_tests])
    case_seconds = _read(KEPT)
    parts = divide(long_tests.ids, case_seconds)
    for number, part in enumerate(parts, 1):
        unknown = sum(file not in case_seconds for file in part)
        print(
            f"PART={number}: {len(part)} files ({unknown} never measured), {part.total() / 2 / 60:.0f} minutes "
            "with two workers"
        )
    print("\nThe slowest files:")
    for file, seconds in sum(parts, Counter()).most_common(FILES_SHOWN):
        print(f"{seconds:6.0f} s  {file}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
