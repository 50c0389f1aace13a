"""Fixtures and hooks for all tests.

They make results independent of randomness, machine speed, test order and the machine's own OVN, and fail a test in
which a daemon unexpectedly skips a row or packet.
"""

from __future__ import annotations

import gc
import logging
import os
import signal
import socket
import subprocess
from collections import Counter

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from pyovn.core.failure import forget_logged
from pyovn.daemons.real.logging import VlogFormatter
from pyovn.ovsdb.storage.sync_rules import OPT_OUT
from tests import durations, isolation, leftovers, schedule
from tests.integration.needs import missing
from tests.integration.traffic import inside

# Show the operands of a failed assertion in support modules too.
pytest.register_assert_rewrite("tests")

EXPLORES = bool(os.environ.get("PYOVN_EXPLORE"))
"""Whether Hypothesis draws new examples, instead of the same ones in every run."""

settings.register_profile(
    "any machine", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=not EXPLORES
)
settings.load_profile("any machine")
if not EXPLORES:
    # Stop Hypothesis from drawing the literals of all loaded modules, because any edit or earlier test would then
    # change the examples.
    providers._get_local_constants = lambda: providers._local_constants


def pytest_configure(config):
    # The workers of pytest-xdist inherit the isolation.
    if not hasattr(config, "workerinput"):
        try:
            isolation.isolate()
        except OSError as error:
            warning = pytest.PytestConfigWarning(f"cannot hide this machine's own OVN from the tests ({error})")
            config.issue_config_time_warning(warning, stacklevel=2)
    # Keep the order of tests/schedule.py. Otherwise pytest-xdist begins with the files that have the most tests, which
    # are the quickest.
    config.option.loadscopereorder = False
    # With Python's default of 700 new objects, garbage collection takes about a tenth of the tests' time.
    gc.set_threshold(50_000, 4, 4)
    # The tests' databases need not survive a power failure.
    os.environ[OPT_OUT] = "1"
    # A shell's background job ignores SIGINT, and `nohup` ignores SIGHUP. So would the tests' programs.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        # Unlike SIG_IGN, a handler is not inherited, and this process still outlives its terminal.
        signal.signal(signal.SIGHUP, lambda number, frame: None)


def pytest_ignore_collect(collection_path, config):
    if config.option.markexpr == "compiled" and schedule.has_no_compiled_test(collection_path, config.rootpath):
        return True
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    if not os.environ.get("PYOVN_REFERENCE"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("reference")])
        items[:] = [item for item in items if not item.get_closest_marker("reference")]
    items.sort(key=schedule.rank)
    schedule.add_markers(items, config.cache)
    if part := os.environ.get("PYOVN_PART"):
        files = durations.files_of_part(part, [item.nodeid for item in items if item.get_closest_marker("long")])
        config.hook.pytest_deselected(items=[item for item in items if durations.file_of(item.nodeid) not in files])
        items[:] = [item for item in items if durations.file_of(item.nodeid) in files]


def pytest_collection_finish():
    """Freeze the collected modules and tests, so that the garbage collector does not scan them again and again."""
    gc.freeze()


class LogCapture(logging.Handler):
    """A handler for the `failure` log, which reports skipped rows and packets.

    It fails the test unless `expected` is a list.
    """

    def __init__(self):
        super().__init__()
        self.expected = None

    def emit(self, record):
        if self.expected is None:
            pytest.fail(record.getMessage())
        self.expected.append(record.getMessage())


@pytest.fixture(autouse=True)
def failure_log():
    """Fail any test in which a row or packet is skipped because of an error, unless it uses `left_out`."""
    handler = LogCapture()
    log = logging.getLogger("failure")
    forget_logged()
    log.addHandler(handler)
    yield handler
    log.removeHandler(handler)


@pytest.fixture(autouse=True)
def restore_log_handlers():
    """Remove the log handlers that an in-process program has installed, because their streams are closed after the
    test.
    """
    before = list(logging.root.handlers)
    level = logging.root.level
    yield
    for handler in list(logging.root.handlers):
        if handler not in before and isinstance(handler.formatter, VlogFormatter):
            logging.root.removeHandler(handler)
            logging.root.setLevel(level)


@pytest.fixture(autouse=True)
def restore_gc_settings():
    """Restore the garbage collector's settings, which an in-process program may have changed."""
    thresholds = gc.get_threshold()
    was_enabled = gc.isenabled()
    callbacks = list(gc.callbacks)
    yield
    gc.set_threshold(*thresholds)
    (gc.enable if was_enabled else gc.disable)()
    gc.callbacks[:] = callbacks


@pytest.fixture(autouse=True)
def restore_signal_handlers():
    """Restore the handlers of the signals that end a program, which an in-process program may have replaced."""
    handlers = {number: signal.getsignal(number) for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


@pytest.fixture(autouse=True, scope="module")
def unfreeze_garbage():
    """Free the garbage that a test file has frozen.

    Daemons and the loading of large databases freeze all objects of the process, and Python never frees a frozen cycle,
    such as a simulated network.
    """
    before = gc.get_freeze_count()
    yield
    if gc.get_freeze_count() > before:
        gc.unfreeze()
        gc.collect()
        gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def remove_leftovers(tmp_path_factory):
    """Remove the processes and network namespaces that a test file leaves behind, however its tests end."""
    yield
    leftovers.remove(tmp_path_factory.getbasetemp())


@pytest.fixture
def left_out(failure_log):
    """Allow rows or packets to be skipped in this test. Returns the list that collects the log messages about them."""
    failure_log.expected = []
    return failure_log.expected


@pytest.fixture
def own_namespace():
    """Run the test and its child processes in an empty network namespace, where no other test changes devices or
    routes.
    """
    if reason := missing("ip"):
        pytest.skip(reason)
    name = f"pyovnown{os.getpid()}"
    subprocess.run(["ip", "netns", "add", name], check=True)
    with inside(name):
        subprocess.run(["ip", "netns", "del", name], check=True)
        yield


@pytest.fixture
def reserved_port():
    """A TCP port on which nothing listens, at any local address.

    A server can bind it, but the kernel does not hand it out as an ephemeral port.
    """
    family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET
    with socket.socket(family) as holder:
        if family == socket.AF_INET6:
            holder.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("", 0))
        yield holder.getsockname()[1]


def pytest_terminal_summary(terminalreporter, config):
    """Record the durations for `make quick` and `make test-long`, and print why tests were skipped, the commonest
    reason first.
    """
    reports = [*terminalreporter.stats.get("", ()), *terminalreporter.stats.get("passed", ())]
    schedule.record_durations(reports, config.cache)
    if not hasattr(config, "workerinput"):
        durations.record(report for report in reports if "long" in report.keywords)
    reasons = Counter(
        str(report.longrepr[2]).removeprefix("Skipped: ") for report in terminalreporter.stats.get("skipped", ())
    )
    if reasons:
        named = "; ".join(f"{reason} ({count})" for reason, count in reasons.most_common(4))
        terminalreporter.write_line(f"{reasons.total()} tests were skipped, because this machine lacks what they need:")
        terminalreporter.write_line(f"  {named}{'; …' if len(reasons) > 4 else ''}")
