"""What holds for every test: a property has as much time as a busy machine takes, and nothing is left out unless the test is about that."""

from __future__ import annotations

import logging
from collections import Counter

import pytest
from hypothesis import settings

from pyovn.failure import forget_told
from pyovn.runtime.daemon.logging import VlogFormatter
from tests import leftovers

settings.register_profile("any machine", deadline=None)
settings.load_profile("any machine")


class Ear(logging.Handler):
    """Hears what is left out: the end of a test that does not expect it."""

    def __init__(self):
        super().__init__()
        self.expected = None

    def emit(self, record):
        """See `logging.Handler`."""
        if self.expected is None:
            pytest.fail(record.getMessage())
        self.expected.append(record.getMessage())


@pytest.fixture(autouse=True)
def ear():
    """Nothing may fail over a row or a packet."""
    heard, log = Ear(), logging.getLogger("failure")
    forget_told()
    log.addHandler(heard)
    yield heard
    log.removeHandler(heard)


@pytest.fixture(autouse=True)
def own_log():
    """A program that runs within a test takes its log along: the stream that it writes to is closed afterwards."""
    before, level = list(logging.root.handlers), logging.root.level
    yield
    for handler in list(logging.root.handlers):
        if handler not in before and isinstance(handler.formatter, VlogFormatter):
            logging.root.removeHandler(handler)
            logging.root.setLevel(level)


@pytest.fixture(autouse=True, scope="module")
def nothing_stays(tmp_path_factory):
    """However the tests of a file end, their processes and network namespaces go."""
    yield
    leftovers.remove(tmp_path_factory.getbasetemp())


@pytest.fixture
def left_out(ear):
    """For a test in which something fails: what the log says of it."""
    ear.expected = []
    return ear.expected


def pytest_terminal_summary(terminalreporter):
    """Why tests were skipped, the commonest reason first."""
    reasons = Counter(str(report.longrepr[2]).removeprefix("Skipped: ") for report in terminalreporter.stats.get("skipped", ()))
    if reasons:
        named = "; ".join(f"{reason} ({count})" for reason, count in reasons.most_common(4))
        terminalreporter.write_line(f"{reasons.total()} tests were skipped, because this needs more than there is here:")
        terminalreporter.write_line(f"  {named}{'; …' if len(reasons) > 4 else ''}")
