"""Assigns tests to `make quick`, `make test` and `make test-long` by their markers, and orders the files for the workers.

pyproject.toml describes the markers.
"""

from collections import Counter, defaultdict
from statistics import fmean

import pytest

SAMPLE_STEP = 4
"""`make test` runs one in this many cases of a function or file that is marked `sampled`."""

HEAVY = ("tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/", "tests/lab/")
"""The directories with long-running test files. They run first, so that both pytest-xdist workers finish at about the same time, on
short files.
"""

QUICK_S = 0.03
"""A function is quick unless its cases took longer than this on average when they last ran."""
NOT_QUICK = "pyovn/not_quick"
"""The key of the other functions in pytest's cache."""


def function_of(test_id):
    return test_id.partition("[")[0]


def add_markers(items, cache):
    """Mark the cases that a sample leaves out as `long`, and the fast ones of the rest as `quick`."""
    not_quick = set(cache.get(NOT_QUICK, []))
    cases = Counter()
    for item in items:
        function = function_of(item.nodeid)
        # A file's sample is taken from the cases that its functions' samples leave.
        for marked, sample in item.iter_markers_with_node("sampled"):
            group = function_of(marked.nodeid)
            cases[group] += 1
            if (cases[group] - 1) % sample.kwargs.get("step", SAMPLE_STEP):
                item.add_marker(pytest.mark.long)
                break
        if function not in not_quick and not item.get_closest_marker("long"):
            item.add_marker(pytest.mark.quick)


def record_durations(reports, cache):
    """Remember which of the functions that have just run are too slow for `make quick`."""
    seconds = defaultdict(Counter)
    for report in reports:
        seconds[function_of(report.nodeid)][report.nodeid] += report.duration
    slow = {function for function, cases in seconds.items() if fmean(cases.values()) > QUICK_S}
    cache.set(NOT_QUICK, sorted(set(cache.get(NOT_QUICK, [])) - seconds.keys() | slow))


def rank(item):
    """The key by which tests are sorted; it is the same for all tests of a file."""
    return next((place for place, folder in enumerate(HEAVY) if item.nodeid.startswith(folder)), len(HEAVY))
