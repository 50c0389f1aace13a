"""The results of a run, which survive an interruption, and the failures that are expected."""

import json
import tomllib
from dataclasses import asdict, dataclass
from enum import StrEnum
from pathlib import Path

EXPECTED = Path(__file__).with_name("expected_failures.toml")
EXPECTED_IN_OLDER = Path(__file__).with_name("expected_in_older.toml")
CLASSES = ("internals", "deliberate difference", "missing feature", "known fault")


class Outcome(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    TIMED_OUT = "timed out"
    SKIPPED = "skipped"
    """The test needs something that the machine lacks, or upstream expects it to fail."""
    UNRELATED = "unrelated"
    """The test started none of pyovn's programs, or it is one of the module's and used another datapath."""

    @property
    def is_failure(self):
        return self in (Outcome.FAILED, Outcome.TIMED_OUT)


@dataclass(frozen=True)
class Result:
    name: str
    number: int
    outcome: Outcome
    seconds: float
    mismatches: list[str]
    """The lines of upstream's files whose checks failed."""
    commit: str = ""


class Results:
    """A directory with one line for each test that has run, and the logs of those that failed.

    A test's last line counts.
    """

    def __init__(self, folder):
        self.folder = folder
        self.journal = folder / "results.jsonl"
        self.latest = {}
        self.read()

    def read(self):
        for line in self.journal.read_text().splitlines() if self.journal.exists() else ():
            fields = json.loads(line)
            self.latest[fields["name"]] = Result(**fields | {"outcome": Outcome(fields["outcome"])})

    def add(self, result):
        self.folder.mkdir(parents=True, exist_ok=True)
        with self.journal.open("a") as journal:
            journal.write(json.dumps(asdict(result)) + "\n")
        self.latest[result.name] = result

    def logs(self, case):
        return self.folder / case.file.name / str(case.number)


def expected_failures(path=EXPECTED):
    """The class of each test that is expected to fail, by the test's name."""
    classes = {}
    for group in tomllib.loads(path.read_text()).get("failures", ()):
        if group["class"] not in CLASSES or not group["reason"]:
            raise ValueError(
                f"{path}: the group of {group['tests'][0]!r} needs a reason and one of the classes {CLASSES}"
            )
        for name in group["tests"]:
            if name in classes:
                raise ValueError(f"{path}: {name!r} is listed twice")
            classes[name] = group["class"]
    return classes


def is_unexpected(result, expected):
    if result.name in expected:
        return result.outcome is Outcome.PASSED
    return result.outcome.is_failure
