"""Run the test suites of built trees of Open vSwitch and OVN with pyovn's programs.

Tests that already have a result do not run again. In the tree of an older OVN, only ovn-controller is replaced.
"""

import argparse
import math
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path
from random import Random

from tests.upstream import catalog, module, older, sandbox
from tests.upstream.results import EXPECTED, EXPECTED_IN_OLDER, Outcome, Results, expected_failures, is_unexpected
from tests.upstream.table import table, write_to_manual


def absolute(text):
    return Path(text).absolute()


def selection(text):
    name, _, numbers = text.partition(":")
    if name not in catalog.FILES:
        raise argparse.ArgumentTypeError(f"{name} is not one of {', '.join(catalog.FILES)}")
    return catalog.FILES[name], {int(number) for number in numbers.split(",") if number}


def parse(arguments):
    parser = argparse.ArgumentParser(prog="python -m tests.upstream", description=__doc__)
    add = parser.add_argument
    add(
        "files", nargs="*", type=selection, metavar="FILE[:NUMBER,...]", help="the files or tests to run (default: all)"
    )
    add("--ovs", type=absolute, metavar="DIR", help="a built tree of Open vSwitch")
    add("--ovn", type=absolute, metavar="DIR", help="a tree of OVN that was built with it")
    add(
        "--results",
        type=absolute,
        default="build/upstream",
        metavar="DIR",
        help="where results and logs are kept (default: %(default)s)",
    )
    add(
        "--programs",
        type=absolute,
        default=Path(sys.executable).parent,
        metavar="DIR",
        help="the programs to test (default: %(default)s)",
    )
    add("--expected", type=Path, default=EXPECTED, metavar="FILE", help="the expected failures (default: %(default)s)")
    add(
        "--peer",
        type=absolute,
        default=os.environ.get("PYOVN_REFERENCE"),
        metavar="DIR",
        help="an installation of upstream's current OVN, which repeats the failed tests of an older tree "
        "(default: $PYOVN_REFERENCE)",
    )
    add(
        "--kernel",
        metavar="VERSION",
        help="without the kernel module, run the kmod/ files in QEMU under this kernel of Debian's, such as 6.12",
    )
    # The runner passes this to its copy in QEMU, with the commit that is tested.
    add("--guest-of", help=argparse.SUPPRESS)
    add("--limit", type=float, default=300, metavar="SECONDS", help="the time limit of a test (default: %(default)s)")
    add(
        "--patience",
        type=int,
        default=40,
        metavar="SECONDS",
        help="how long a test waits for a condition (default: %(default)s)",
    )
    add("--jobs", type=int, default=1, metavar="N", help="how many tests run at once (default: %(default)s)")
    add(
        "--third",
        type=int,
        metavar="SEED",
        help="run only a random third of each file's tests that are not expected to fail",
    )
    add("--again", choices=("unexpected", "all"), help="run the tests with an unexpected result again, or all tests")
    add("--report", action="store_true", help="run nothing, and only report the results so far")
    add("--write-manual", action="store_true", help="write the results to RESULTS.md, and the totals to the manual")
    options = parser.parse_args(arguments)
    if options.write_manual and (options.files or options.third is not None):
        parser.error("the manual's table covers all tests, so --write-manual takes no files and no --third")
    if older.older_release(options.ovn) and (options.write_manual or not options.peer):
        parser.error("the tree of an older OVN needs --peer, and its results do not go into the manual")
    return options


def chosen_cases(options, trees):
    chosen = {}
    for file, numbers in options.files or [(file, ()) for file in catalog.FILES.values()]:
        if older.older_release(trees.ovn):
            if older.CONTROLLER not in file.programs or file.name != file.source:
                continue
            file = older.with_only_the_controller(file)
        if reason := trees.lack(file) or sandbox.lack() or (file.suite == catalog.KMOD and module.lack(options.kernel)):
            print(f"{file.name}: skipped, because {reason}")
            continue
        cases = [case for case in catalog.cases(trees, file) if not numbers or case.number in numbers]
        if not cases or len(cases) < len(numbers):
            sys.exit(f"{file.name}: the suite lacks some of the chosen tests, or has them as variants that are not run")
        chosen.setdefault(file.name, []).extend(cases)
    return chosen


def third_of(cases, seed, expected):
    passing = [case for case in cases if case.name not in expected]
    return sorted(Random(seed).sample(passing, math.ceil(len(passing) / 3)), key=lambda case: case.number)


def is_due(result, again, expected):
    if again == "unexpected":
        return result is not None and is_unexpected(result, expected)
    return again == "all" or result is None


def commit_of(programs):
    version = subprocess.run([programs / "pyovn", "--version"], capture_output=True, text=True, check=True).stdout
    return version.partition("commit ")[2].partition("\n")[0]


def run(cases, options, trees, results, peer=None):
    """Run the tests with pyovn's programs, or with those in the directory `peer`."""
    programs = peer or options.programs
    commit = options.guest_of or (commit_of(programs) if cases and not peer else "")
    in_guest = [case for case in cases if case.file.suite == catalog.KMOD and not module.load()]
    cases = [case for case in cases if case not in in_guest]
    limits = {"limit": options.limit, "patience": options.patience}
    pool = ThreadPoolExecutor(options.jobs)
    try:
        running = [pool.submit(sandbox.run, case, trees, programs, results.logs(case), **limits) for case in cases]
        for finished in as_completed(running):
            result = finished.result()
            results.add(replace(result, commit=commit))
            print(f"{result.number:5} {result.outcome:9} {result.seconds:5.1f} s  {result.name}", flush=True)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
    if in_guest:
        module.run_in_guest(in_guest, options, commit)
        results.read()


def compare_in_older_tree(cases, options, trees, expected):
    """Run the tests with pyovn's ovn-controller, and those that fail also with the peer's. Returns the exit status."""
    release = older.older_release(trees.ovn)
    ours = Results(options.results / str(release))
    theirs = Results(options.results / f"{release}-peer")
    counted = [case for case in cases if case.name not in expected]

    def failures():
        return [case for case in counted if case.name in ours.latest and ours.latest[case.name].outcome.is_failure]

    def own_failures():
        return [
            case for case in failures() if not older.fails_alike(ours.latest[case.name], theirs.latest.get(case.name))
        ]

    if not options.report:
        candidates = own_failures() if options.again == "unexpected" else counted
        run([case for case in candidates if options.again or case.name not in ours.latest], options, trees, ours)
        print("With upstream's ovn-controller:", flush=True)
        repeated = [case for case in own_failures() if options.again or case.name not in theirs.latest]
        run(repeated, options, trees, theirs, options.peer / "bin")

    outcomes = [ours.latest[case.name].outcome for case in counted if case.name in ours.latest]
    passed = outcomes.count(Outcome.PASSED)
    shared = len(failures()) - len(own_failures())
    print(f"| OVN {release} | Passed / run | Fail with upstream's too | Skipped | Expected to fail | Not run yet |")
    print("| --- | --- | --- | --- | --- | --- |")
    print(
        f"| All | {passed} / {passed + len(failures())} | {shared} | {outcomes.count(Outcome.SKIPPED)} "
        f"| {len(cases) - len(counted)} | {len(counted) - len(outcomes)} |"
    )
    for case in own_failures():
        print(f"fails only with pyovn: {case.name} (logs in {ours.logs(case)})")
    return 1 if own_failures() else 0


def main(arguments):
    options = parse(arguments)
    trees = catalog.Trees(options.ovs, options.ovn)
    results = Results(options.results)
    expected = expected_failures(options.expected)
    chosen = chosen_cases(options, trees)
    if not chosen:
        return 0
    if options.third is not None:
        chosen = {name: third_of(of_file, options.third, expected) for name, of_file in chosen.items()}
    cases = [case for of_file in chosen.values() for case in of_file]
    if options.guest_of is not None:
        run(cases, options, trees, results)
        return 0
    if older.older_release(trees.ovn):
        return compare_in_older_tree(cases, options, trees, expected | expected_failures(EXPECTED_IN_OLDER))
    if not options.report:
        run(
            [case for case in cases if is_due(results.latest.get(case.name), options.again, expected)],
            options,
            trees,
            results,
        )
    text = table(chosen, results, expected)
    print(text, end="")
    if options.write_manual:
        write_to_manual(text)
    status = 0
    for case in cases:
        result = results.latest.get(case.name)
        if result and is_unexpected(result, expected):
            logs = f" (logs in {results.logs(case)})" if result.outcome.is_failure else ""
            print(f"unexpectedly {result.outcome}: {case.name}{logs}")
            status = 1
    return status


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit("interrupted; the same command resumes the run")
