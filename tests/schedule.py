"""Assigns tests to `make quick`, `test`, `test-long` and `check-compiled` by their markers, and orders the files for
the workers.

pyproject.toml describes the markers.
"""

from collections import Counter, defaultdict
from statistics import fmean

import pytest

SAMPLE_STEP = 4
"""CI runs one in this many seeds of a function that is marked `sampled`."""

HEAVY = (
    "tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/",
    "tests/lab/", "tests/programs/", "tests/vswitch/datapath/", "tests/vswitch/",
)  # fmt: skip
"""The directories with long-running test files. They run first, so that both pytest-xdist workers finish at about the
same time, on short files.
"""

OF_COMPILED_MODULES = (
    "tests/ovsdb/", "tests/query/", "tests/northd/", "tests/runtime/", "tests/vswitch/",
    "tests/controller/test_lookahead.py", "tests/controller/test_sequence_numbers.py", "tests/api/test_stored.py",
    "tests/histories/",
)  # fmt: skip
"""The tests of the modules that mypyc compiles."""

QUICK_S = 0.03
"""A function is quick unless its cases took longer than this on average when they last ran."""
NOT_QUICK = "pyovn/not_quick"
"""The key of the other functions in pytest's cache."""


def function_of(test_id):
    return test_id.partition("[")[0]


def left_out_of_samples(items):
    """The ids of the cases that CI does not run because their function is `sampled`.

    A sample leaves out only seeds: each function runs with every combination of its other parameters.
    """
    seeds_seen = Counter()
    left_out = set()
    for item in items:
        sample = item.get_closest_marker("sampled")
        if sample is None:
            continue
        parameters = dict(item.callspec.params) if hasattr(item, "callspec") else {}
        if parameters.pop("seed", None) is None:
            raise pytest.UsageError(f"{item.nodeid} is marked `sampled`, but has no parameter `seed`")
        group = function_of(item.nodeid), repr(parameters)
        if seeds_seen[group] % sample.kwargs.get("step", SAMPLE_STEP):
            left_out.add(item.nodeid)
        seeds_seen[group] += 1
    return left_out


def essential_cases(items):
    """The ids of the cases that their marker `essential` selects: all, or the first of every `step` of a function."""
    cases_seen = Counter()
    selected = set()
    for item in items:
        marker = item.get_closest_marker("essential")
        if marker is None:
            continue
        function = function_of(item.nodeid)
        if cases_seen[function] % marker.kwargs.get("step", 1) == 0:
            selected.add(item.nodeid)
        cases_seen[function] += 1
    return selected


def add_markers(items, cache):
    """Add the markers `long`, `quick` and `compiled`, by which the targets of the Makefile select their tests."""
    not_quick = set(cache.get(NOT_QUICK, []))
    left_out = left_out_of_samples(items)
    essential = essential_cases(items)
    repeated = Counter()
    for item in items:
        function = function_of(item.nodeid)
        is_long = bool(item.get_closest_marker("long"))
        is_essential = item.nodeid in essential
        if item.nodeid in left_out:
            is_long = True
            is_essential = False
        elif item.get_closest_marker("ci_only") and not is_long:
            is_long = True
            is_essential = True

        if is_long:
            item.add_marker(pytest.mark.long)
        elif function not in not_quick:
            item.add_marker(pytest.mark.quick)

        if is_essential:
            item.add_marker(pytest.mark.compiled)
        elif function.startswith(OF_COMPILED_MODULES) and not is_long:
            # `make test` has run all of these cases uncompiled, so a slow function repeats only some.
            if function not in not_quick or repeated[function] % SAMPLE_STEP == 0:
                item.add_marker(pytest.mark.compiled)
            repeated[function] += 1


def has_no_compiled_test(file, root):
    """Whether a run of the `compiled` tests can save the import of a file."""
    if not file.match("test_*.py") or str(file.relative_to(root)).startswith(OF_COMPILED_MODULES):
        return False
    text = file.read_text()
    return "mark.essential" not in text and "mark.ci_only" not in text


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
