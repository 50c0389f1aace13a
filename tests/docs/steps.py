"""Runs the commands of a page, and compares their output with the output that the page shows.

A `console` block has commands after a prompt, each followed by its whole output, in which `…` matches any text. The
prompt is `HOST#`, `#`, `$` for the reader's own machine, or `lab>`. An `sh` block is a script whose output is not
shown. Its first line may name its machines, as in `# on host1 host2`.
"""

import re
from typing import NamedTuple

from pyovn.lab.page.compare import matches
from tests.docs.pages import sections

OWN_MACHINE = "$"
LAB_PROMPT = "lab>"
_COMMAND = re.compile(r"^([\w.]*#|\$|lab>) (.*)\n", re.M)
_VARYING = re.compile(
    r"""
    \b\d{4}-\d\d-\d\d | \ \d\d:\d\d\ UTC          # a date, or a certificate's time
    | (?<![\w:])\d\d:\d\d:\d\d(\.\d+)?(?![\w:])     # a time, but no MAC address
    | (?<=pid\ )\d+                                 # a process id
    | (?<![\w-])[0-9a-f]{8}(?![\w-])                # the short id of a row or a transaction
    | (?<=ovn-)[0-9a-f]{6}(?=-)                     # the name of a tunnel
    | (?<=time[=\ ])[\d.]+ | (?<=mdev\ =\ )[\d./]+  # the times that ping measures
    """,
    re.VERBOSE,
)


class Step(NamedTuple):
    """One command of a `console` block, or one `sh` block."""

    page: str
    host: str
    """A machine's name, `OWN_MACHINE` or `LAB_PROMPT`. Empty if the page names none."""
    command: str
    shown: str | None = None
    """The output on the page. None for an `sh` block."""

    def check(self, printed):
        """Fail unless the page shows this output, apart from the values that vary between runs."""
        if self.shown is None:
            return
        expected = _VARYING.sub("*", self.shown).splitlines()
        is_same = matches(tuple(expected), _VARYING.sub("*", printed))
        assert is_same, f"{self.page} shows for `{self.command}`:\n{self.shown}\nThe real output is:\n{printed}"


def steps(page, *headings):
    """The steps directly under these headings, in the order of `headings`. Without headings, all steps of the page."""
    found = []
    for wanted in headings or [None]:
        section = [(language, code) for heading, language, code in sections(page) if wanted in (heading, None)]
        assert section, f"{page} has no block under {wanted}"
        for language, code in section:
            found += _steps_of_block(page, language, code)
    return found


def _steps_of_block(page, language, code):
    if language == "sh":
        named = re.match(r"# on (.*)", code)
        for host in named[1].split() if named else [""]:
            yield Step(page, host, code)
    elif language == "console":
        before, *parts = _COMMAND.split(code)
        assert not before, f"{page} has output without a command: {before}"
        for prompt, command, shown in zip(parts[::3], parts[1::3], parts[2::3]):
            yield Step(page, prompt.removesuffix("#"), command, shown)


def play(run, page, *headings):
    """Check each step against the output that `run(step)` returns. Returns the output of all steps."""
    everything = ""
    for step in steps(page, *headings):
        printed = run(step)
        step.check(printed)
        everything += printed
    return everything
