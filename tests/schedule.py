"""Assigns tests to `make quick`, `test`, `test-long` and `check-compiled` by their markers, and orders the files for the workers.

pyproject.toml describes the markers.
"""

from collections import Counter, defaultdict
from statistics import fmean

import pytest

SAMPLE_STEP = 4
"""`make test` runs one in this many cases of a function or file that is marked `sampled`."""

HEAVY = (
    "tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/", "tests/lab/",
    "tests/programs/", "tests/vswitch/datapath/", "tests/vswitch/",
)  # fmt: skip
"""The directories with long-running test files. They run first, so that both pytest-xdist workers finish at about the same time, on
short files.
"""

OF_COMPILED_MODULES = (
    "tests/ovsdb/", "tests/query/", "tests/northd/", "tests/runtime/", "tests/vswitch/", "tests/controller/test_lookahead.py",
    "tests/controller/test_sequence_numbers.py", "tests/api/test_stored.py",
)  # fmt: skip
"""The tests of the modules that mypyc compiles."""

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


def mark_for_compiled_run(items, cache):
    """Mark the essential tests and the short tests of the compiled modules as `compiled`.

    `make test` has run all of the short ones uncompiled, so a sample of the cases of each slow function is enough.
    """
    not_quick = set(cache.get(NOT_QUICK, []))
    cases = Counter()
    for item in items:
        function = function_of(item.nodeid)
        if essential := item.get_closest_marker("essential"):
            step = essential.kwargs.get("step", 1)
        elif function.startswith(OF_COMPILED_MODULES) and not item.get_closest_marker("long"):
            step = SAMPLE_STEP if function in not_quick else 1
        else:
            continue
        if cases[function] % step == 0:
            item.add_marker(pytest.mark.compiled)
        cases[function] += 1


def has_no_compiled_test(file, root):
    """Whether a run of the `compiled` tests can save the import of a file."""
    if not file.match("test_*.py") or str(file.relative_to(root)).startswith(OF_COMPILED_MODULES):
        return False
    return "mark.essential" not in file.read_text()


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
