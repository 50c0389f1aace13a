"""The framework for randomized tests. A "history" is a list of steps that is generated from a seed and then run. A
failing list is shrunk to a few steps.

A step is a list of JSON values. Every list of steps must be valid, because shrinking removes steps: a step that does
not apply, such as crashing a stopped process, does nothing. The outcome depends only on the seed and the steps.
"""

from __future__ import annotations

import argparse
import gc
import json
import logging
import os
import traceback
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass
from random import Random

from pyovn.core.failure import forget_logged

VARIABLE = "PYOVN_HISTORIES"


class Broken(AssertionError):
    """An invariant was violated.

    The arguments are the rule's name and the details; shrinking keeps only failures of the same rule.
    """


def seeds(default):
    """The seeds for a test: the first `default`, unless PYOVN_HISTORIES gives `COUNT` or `FIRST:END`."""
    return _range(os.environ.get(VARIABLE, str(default)))


def _range(text):
    return range(*map(int, text.split(":")))


@dataclass(frozen=True)
class Histories:
    """One family of randomized tests.

    `draw(random)` generates steps. `play(seed, steps)` runs them, and raises if an invariant is violated. `module`
    names the module that calls `main` when it is run by `python -m`.
    """

    module: str
    draw: Callable[[Random], list[list]]
    play: Callable[[int, list[list]], object]

    def failure(self, seed, steps):
        """Run the steps, and return the exception that they raise, or None.

        An exception that a daemon caught and logged counts too.
        """
        try:
            with _no_logged_exceptions():
                self.play(seed, steps)
        except Exception as error:
            return error
        return None

    def check(self, seed):
        """Run a seed's steps.

        On failure, shrink them and raise `AssertionError` with the command that reproduces the failure.
        """
        steps = self.draw(Random(seed))
        error = self.failure(seed, steps)
        if error is not None:
            steps = shrunk(steps, lambda fewer: _kind(self.failure(seed, fewer)) == _kind(error))
            raise AssertionError(f"python -m {self.module} {seed} --replay '{json.dumps(steps)}'") from self.failure(
                seed, steps
            )

    def main(self):
        """The command line; returns the exit status."""
        parser = argparse.ArgumentParser(f"python -m {self.module}")
        parser.add_argument("seeds", help="COUNT or FIRST:END; with --replay, the seed")
        parser.add_argument(
            "--replay", metavar="STEPS", type=json.loads, help="play these steps, with the daemons' logs"
        )
        parser.add_argument("--no-shrink", action="store_true", help="only name the seeds that fail")
        options = parser.parse_args()
        if options.replay is not None:
            logging.basicConfig(level=logging.INFO, format="%(name)s: %(message)s")
            with _no_logged_exceptions():
                self.play(int(options.seeds), options.replay)
            return 0
        failed = [seed for seed in _range(options.seeds) if self._reported(seed, shrink=not options.no_shrink)]
        print(f"{len(failed)} of {len(_range(options.seeds))} seeds failed")
        return int(bool(failed))

    def _reported(self, seed, *, shrink):
        if not shrink:
            error = self.failure(seed, self.draw(Random(seed)))
            if error is not None:
                print(f"seed {seed}: {error!r:.900}", flush=True)
            return error is not None
        try:
            self.check(seed)
        except AssertionError as error:
            print(f"{error}\n    {error.__cause__!r:.900}", flush=True)
            return True
        return False


def shrunk(steps, fails):
    """Remove steps while `fails` stays true, until no single step can be removed."""
    size = max(len(steps) // 2, 1)
    while True:
        before = len(steps)
        for end in range(before, 0, -size):
            fewer = steps[: max(end - size, 0)] + steps[end:]
            if fails(fewer):
                steps = fewer
        if size == 1 and len(steps) == before:
            return steps
        size = max(size // 2, 1)


def _kind(error):
    """The identity of a failure for shrinking: the violated rule, or else the exception's class and the line that
    raised it.
    """
    if isinstance(error, Broken):
        return error.args[0]
    return error and (
        type(error),
        [(frame.filename, frame.lineno) for frame in traceback.extract_tb(error.__traceback__)[-1:]],
    )


def forked(play):
    """Call `play()` in a forked child, so that many seeds can share one expensive setup.

    A failure in the child is raised as `Broken`.
    """
    reader, writer = os.pipe()
    child = os.fork()
    if not child:
        try:
            gc.disable()
            with os.fdopen(writer, "w") as pipe:
                json.dump(_outcome(play), pipe)
        finally:
            os._exit(0)
    os.close(writer)
    with os.fdopen(reader) as pipe:
        text = pipe.read()
    os.waitpid(child, 0)
    result, failure = json.loads(text)
    if failure:
        raise Broken(*failure)
    return result


def _outcome(play):
    try:
        with _no_logged_exceptions():
            return play(), None
    except Broken as error:
        return None, error.args
    except Exception as error:
        return None, (
            f"no exception, but {_kind(error)}",
            f"{error}\n" + "".join(traceback.format_tb(error.__traceback__, limit=-6)),
        )


class _ErrorCollector(logging.Handler):
    def __init__(self):
        super().__init__(logging.ERROR)
        self.errors = []

    def emit(self, record):
        if record.exc_info:
            self.errors.append(record.exc_info[1])
        elif record.name == "failure":
            self.errors.append(AssertionError(record.getMessage()))


@contextmanager
def _no_logged_exceptions():
    """Raise the first exception that was logged in the block.

    Meanwhile the test suite's handler on the `failure` logger is removed; it would end the test at once, before the
    steps are shrunk.
    """
    collector = _ErrorCollector()
    left_out = logging.getLogger("failure")
    handlers, left_out.handlers = left_out.handlers, []
    forget_logged()
    logging.root.addHandler(collector)
    try:
        yield
    finally:
        logging.root.removeHandler(collector)
        left_out.handlers = handlers
        if collector.errors:
            raise collector.errors[0]
