"""Runs the suites that CI leaves out, one after the other, and prints a table of their results: `make release-check`.

A suite that has passed on this commit does not run again, so the command resumes an interrupted run. The exit status is
0 only if all suites, or all that --only names, have passed on this commit. Some suites need root, PYOVN_REFERENCE,
PYOVN_OLDER, OVS_TREE and OVN_TREE, or the trees of an older release in OLDER_OVS_TREE and OLDER_OVN_TREE. UPSTREAM,
SOAK and OVNKUBE are passed on.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import time
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

from tests.schedule import OF_COMPILED_MODULES

PASSED = "passed"
FAILED = "FAILED"
SKIPPED = "skipped"
NOT_RUN = "not run"
COMPILED, BUNDLE, SOURCES, OWN_BUILD = "compiled", "bundle", "sources", "own build"
"""The modules that a suite tests. One with its own build starts from a checkout without compiled modules."""
PREPARATIONS = {
    COMPILED: ("compiled",),
    BUNDLE: ("compiled", "unpack-bundle"),
    SOURCES: ("pure",),
    OWN_BUILD: ("pure",),
}
"""The targets that put the modules in place. The soak compiles the previous release only in a compiled checkout."""
UNPACKED_BUNDLE = "build/bundle/pyovn/current"
ROOT = "root"
REFERENCE = "PYOVN_REFERENCE"

_PYTEST_SUMMARY = re.compile(r"^(?:\d+ \w+(?:, )?)+ in [\d.]+s", re.MULTILINE)
_SKIPPED_TESTS = re.compile(r"^(\d+) tests were skipped, because .*\n +(.*)", re.MULTILINE)
_SKIPPED_COMMAND = re.compile(r"^.* is skipped: (.*)", re.MULTILINE)
_SKIPPED_PART = re.compile(r"\bskipped(?::|, because) (?!this machine lacks)(.*)")
_UPSTREAM_TOTAL = re.compile(r"^\| All \| (\d+) / (\d+) ", re.MULTILINE)


class Suite(NamedTuple):
    name: str
    words: tuple[str, ...]
    """The arguments of `make`."""
    modules: str
    needs: tuple[str, ...] = ()
    """`ROOT`, and the variables that must be set."""
    settings: str = ""
    """The user's options for the suite. A result with other options does not count."""
    uses_reference: bool = False
    """The other suites do not get `REFERENCE`, with which they would use upstream's programs instead of Debian's."""


class Result(NamedTuple):
    suite: str
    commit: str
    modules: str
    settings: str
    outcome: str
    seconds: int = 0
    note: str = ""


def all_suites(options, commit):
    modules = SOURCES if options.uncompiled else COMPILED
    # This comes first, because it builds the bundle.
    yield Suite("test-dist", ("test-dist",), OWN_BUILD)
    if modules == COMPILED:
        yield Suite("test", ("test", f"TESTS={' '.join(OF_COMPILED_MODULES)}"), COMPILED)
    yield Suite("test-long", ("test-long",), modules)
    yield Suite("test-reference", ("test-reference",), modules, (REFERENCE, "PYOVN_OLDER"), uses_reference=True)
    yield Suite("test-previous", ("test-previous",), modules, (ROOT,))
    yield from kernel_suites(options.kernels, modules)
    yield from cloud_suites(options.clouds, SOURCES if options.uncompiled else BUNDLE)
    # Those suites resume by themselves, so each commit needs its own directory.
    yield from upstream_suites(options.records / f"upstream-{commit}-{modules}", options.kernels, modules)
    yield Suite("test-arm64", ("test-arm64",), OWN_BUILD, (ROOT,))
    yield Suite("fuzz-compiled", ("fuzz-compiled",), OWN_BUILD)
    yield Suite("test-clients", ("test-clients",), OWN_BUILD, (ROOT,), os.environ.get("CLIENTS", ""))


def kernel_suites(kernels, modules):
    for kernel in kernels:
        # Only the newest kernel has the timeouts that the oracle needs.
        is_newest = kernel == kernels[-1]
        oracle = ["oracle"] if is_newest else []
        for script in ("module", "ebpf", "counters", "guests", *oracle):
            words = "system-kernels", f"test-kernel-{kernel}", f"KERNEL_SCRIPTS={script}"
            if script == "counters" and is_newest:
                words += ("GUEST_PROCESSORS=2",)
            yield Suite(f"kernel-{kernel}-{script}", words, modules, uses_reference=script == "counters")
    yield Suite("test-migration", ("system-kernels", "test-migration"), modules)
    yield Suite("test-uplinks", ("test-uplinks",), modules)
    yield Suite("test-maintenance", ("test-maintenance",), modules, (ROOT, REFERENCE), uses_reference=True)
    yield Suite("test-purge", ("test-purge",), modules)


def cloud_suites(clouds, modules):
    for cloud in clouds:
        needs = (ROOT, "PYOVN_OLDER") if cloud.endswith("_replaced") else (ROOT,)
        yield Suite(f"cloud-{cloud}", ("test-clouds", f"CLOUDS={cloud}"), modules, needs)
    yield Suite("soak", ("soak",), modules, (ROOT,), os.environ.get("SOAK", ""), uses_reference=True)


def upstream_suites(results, kernels, modules):
    chosen = os.environ.get("UPSTREAM", "")
    kernel = f"--kernel={kernels[-1]}" if kernels else ""
    words = "test-upstream", f"UPSTREAM=--results {shlex.quote(str(results))} {kernel} {chosen}"
    yield Suite("test-upstream", ("system-kernels", *words), modules, ("OVS_TREE", "OVN_TREE"), chosen)

    trees = "OVS_TREE=$(OLDER_OVS_TREE)", "OVN_TREE=$(OLDER_OVN_TREE)"
    needs = "OLDER_OVS_TREE", "OLDER_OVN_TREE", REFERENCE
    yield Suite("test-upstream-older", (*words, *trees), modules, needs, chosen, uses_reference=True)


def present_commit():
    """The checkout's commit, with a digest of any changes to its tracked files."""
    commit = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], text=True).strip()
    changes = subprocess.check_output(["git", "diff", "HEAD"])
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:4]}" if changes else commit


class Records:
    """The logs of the suites, and a file with a line for each result."""

    def __init__(self, directory):
        directory.mkdir(parents=True, exist_ok=True)
        self._directory = directory
        self._file = directory / "results.jsonl"
        lines = self._file.read_text().splitlines() if self._file.exists() else []
        self._results = [Result(**json.loads(line)) for line in lines]

    def add(self, result):
        self._results.append(result)
        with self._file.open("a") as file:
            file.write(json.dumps(result._asdict()) + "\n")

    def latest(self, suite):
        """The suite's last result with these modules and settings, on any commit."""
        key = suite.name, suite.modules, suite.settings
        for result in reversed(self._results):
            if (result.suite, result.modules, result.settings) == key:
                return result
        return Result(suite.name, "", suite.modules, suite.settings, NOT_RUN)

    def has_passed(self, suite, commit):
        result = self.latest(suite)
        return (result.outcome, result.commit) == (PASSED, commit)

    def log_of(self, suite, commit):
        return self._directory / f"{suite.name}-{commit}.log"


def is_given(need):
    return os.geteuid() == 0 if need == ROOT else bool(os.environ.get(need))


def outcome_in(output):
    """The outcome of a suite that has ended with the status 0, and a note with its counts and the reasons for any
    skips.
    """
    if skipped := _SKIPPED_COMMAND.search(output):
        return SKIPPED, skipped[1]
    reasons = [f"{count} skipped: {why}" for count, why in _SKIPPED_TESTS.findall(output)]
    reasons += dict.fromkeys(f"skipped: {why}" for why in _SKIPPED_PART.findall(output))
    if summaries := _PYTEST_SUMMARY.findall(output):
        passed = sum(map(int, re.findall(r"(\d+) passed", " ".join(summaries))))
    elif total := _UPSTREAM_TOTAL.search(output):
        passed = int(total[1])
    elif "skipped, because" in output:
        passed = 0
    else:
        return PASSED, "; ".join(reasons)
    if not passed:
        return SKIPPED, "; ".join(reasons) or "no test has passed"
    return PASSED, "; ".join([f"{passed} passed", *reasons])


def run(suite, commit, log):
    """Put the suite's modules in place, whatever the suite before it has left, and run it."""
    result = Result(suite.name, commit, suite.modules, suite.settings, SKIPPED)
    if missing := [need for need in suite.needs if not is_given(need)]:
        return result._replace(note=f"needs {' and '.join(missing)}")
    # MAKEFLAGS repeats the variables of the command line, which are in the environment too.
    hidden = {"MAKEFLAGS", "MFLAGS"} if suite.uses_reference else {"MAKEFLAGS", "MFLAGS", REFERENCE}
    environment = {name: value for name, value in os.environ.items() if name not in hidden} | {"PYTHONUNBUFFERED": "1"}
    environment["PYOVN_INSTALLATION"] = UNPACKED_BUNDLE if suite.modules == BUNDLE else ""
    with log.open("w") as file:

        def make(*words):
            return (
                subprocess.run(
                    ["make", *words], env=environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file
                ).returncode
                == 0
            )

        is_prepared = make(*PREPARATIONS[suite.modules])
        began = time.monotonic()
        has_succeeded = is_prepared and make(*suite.words)
    outcome, note = outcome_in(log.read_text(errors="replace")) if has_succeeded else (FAILED, f"see {log}")
    if present_commit() != commit:
        outcome = FAILED
        note = f"the checkout has changed during the run; see {log}"
    return result._replace(outcome=outcome, seconds=round(time.monotonic() - began), note=note)


def table(results):
    lines = ["| Suite | Commit | Modules | Result | Duration | Note |", "| --- | --- | --- | --- | --- | --- |"]
    for result in results:
        minutes, seconds = divmod(result.seconds, 60)
        duration = f"{minutes}:{seconds:02}" if result.outcome in (PASSED, FAILED) else ""
        name = f"{result.suite} {result.settings}".strip()
        lines.append(
            f"| {name} | {result.commit} | {result.modules} | {result.outcome} | {duration} | "
            f"{result.note.replace('|', '/')} |"
        )
    return "\n".join(lines)


def parse(arguments):
    parser = argparse.ArgumentParser(prog="python -m tests.suites", description=__doc__)
    add = parser.add_argument
    add(
        "--only",
        nargs="+",
        metavar="SUITE",
        help="run only these suites, such as soak or 'cloud-*'; the table still has all",
    )
    add("--again", action="store_true", help="also run the suites that have passed on this commit")
    add("--uncompiled", action="store_true", help="test the sources instead of the compiled modules")
    add("--report", action="store_true", help="run nothing, and only print the table")
    add("--kernels", nargs="*", default=[], metavar="VERSION", help="the kernels, oldest first")
    add("--clouds", nargs="*", default=[], metavar="NAME")
    add("--records", type=Path, required=True, metavar="DIRECTORY", help="where results and logs are kept")
    return parser.parse_args(arguments)


def chosen_from(suites, patterns):
    for pattern in patterns:
        if not any(fnmatch(suite.name, pattern) for suite in suites):
            sys.exit(f"{pattern} is not one of {', '.join(suite.name for suite in suites)}")
    return [suite for suite in suites if any(fnmatch(suite.name, pattern) for pattern in patterns)]


def run_in_turn(suites, commit, records):
    """A suite that has failed on this commit comes last, so that a resumed run first continues where it has stopped."""
    try:
        for suite in sorted(suites, key=lambda each: records.latest(each).commit == commit):
            log = records.log_of(suite, commit)
            print(f"{time.strftime('%H:%M')} {suite.name}: ", end="", flush=True)
            records.add(result := run(suite, commit, log))
            print(result.outcome, flush=True)
    except KeyboardInterrupt:
        print("interrupted; the same command resumes the run")
    subprocess.run(["make", "-s", "pure"], check=True)


def main(arguments):
    options = parse(arguments)
    commit = present_commit()
    suites = list(all_suites(options, commit))
    records = Records(options.records)
    chosen = chosen_from(suites, options.only or ["*"])
    if not options.report:
        run_in_turn(
            [suite for suite in chosen if options.again or not records.has_passed(suite, commit)], commit, records
        )
    passed = [suite for suite in suites if records.has_passed(suite, commit)]
    print(f"\n{table(map(records.latest, suites))}\n\n{len(passed)} of {len(suites)} suites have passed on {commit}")
    return 0 if set(chosen) <= set(passed) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
