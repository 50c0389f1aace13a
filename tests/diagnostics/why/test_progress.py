"""`pyovn why` prints the verdict before it tests the fix, and shows the progress of the test."""

from __future__ import annotations

import pytest

from tests.commands.running import run_with
from tests.diagnostics.clouds.northbound import Northbound, port


class Terminal(Northbound):
    """A northbound file, and a record of the output and the progress in their order."""

    def __init__(self, *, is_archive):
        super().__init__(port("net", "a", "10.0.0.2"), port("net", "b", "10.0.0.3"), "acl-add net to-lport 1 tcp drop")
        self._is_archive = is_archive
        self.events = []

    def is_bundle(self, name):
        return self._is_archive

    def write(self, text):
        self.events.append(("output", text))

    def progress(self, text):
        self.events.append(("progress", text))

    def run(self, *options):
        assert (
            run_with(
                "why", ["--nb=file", *options, "a", "b", "tcp/80"], {}, out=self, err=self, connect=None, host=self
            )
            == 1
        )
        return self.events


@pytest.mark.parametrize("is_archive", [False, True], ids=["file", "archive"])
def test_verdict_comes_first_and_the_progress_is_erased_before_the_rest(is_archive):
    events = Terminal(is_archive=is_archive).run()
    verdict = next(at for at, (kind, text) in enumerate(events) if kind == "output" and text.startswith("no: "))
    assert events[verdict][1].count("\n") == 1
    *steps, erased, rest = events[verdict + 1 :]
    assert len(steps) > 1
    assert all(kind == "progress" and text.startswith("testing the fix") for kind, text in steps)
    assert erased == ("progress", "")
    assert "the traffic passes in a test copy" in rest[1]
    assert "no: " not in rest[1]


def test_json_is_written_whole_and_without_progress():
    assert [kind for kind, _ in Terminal(is_archive=False).run("--json")] == ["output"]
