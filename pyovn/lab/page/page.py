"""A tutorial page as read from a file: its commands, and the network on which they run."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Set
from dataclasses import dataclass
from functools import cache, partial

from pyovn.lab.dry_run import DryRun
from pyovn.lab.network import Network
from pyovn.lab.page.blocks import find_blocks, page_lines
from pyovn.lab.page.compare import matches
from pyovn.lab.page.encoding import PageError, decode
from pyovn.lab.page.examples import split_examples
from pyovn.lab.page.inventory import find_cast
from pyovn.lab.page.left_out import LeftOut, left_out
from pyovn.lab.page.player import Played, Player, Verdict
from pyovn.lab.page.prompts import defined_functions
from pyovn.lab.page.setting import build_setting
from pyovn.lab.page.steps import Step, read_steps
from pyovn.lab.site import LabSite
from pyovn.lab.topology import DEFAULT, described, names, populate
from pyovn.lab.unix.shell.builtins import BUILTINS

OWN = "console"
"""The language of the blocks in pages that are written for the lab."""


@dataclass(frozen=True, slots=True)
class Page:
    """A parsed page.

    A page written for the lab has its commands in `console` blocks, and each prompt names a host of its topology.
    """

    text: str
    steps: list[Step]
    topology: str | None
    """The topology text of a page written for the lab; None for other pages."""
    left_out: LeftOut

    @property
    def examples(self) -> list[list[Step]]:
        """The steps, grouped into examples that each need their own network."""
        if not self.steps:
            return []
        if self.topology is not None:
            return [self.steps]
        return split_examples(self.steps)


@cache
def known_programs() -> Set[str]:
    """The programs of the lab's hosts."""
    return {*Network().node("host", "192.0.2.1").shell.programs, *BUILTINS}


def read_page(data: bytes) -> Page:
    """Parse the bytes of a page.

    Raises `PageError` if the file is not text, or if a prompt names a host that the page's topology lacks.
    """
    lines = page_lines(decode(data))
    text = "\n".join(line for _, line in lines)
    known = known_programs() | defined_functions(line for _, line in lines)
    blocks = find_blocks(lines, known)
    own = described(text)
    hosts = names(own or DEFAULT)
    console = read_steps([block for block in blocks if block.language == OWN], known, hosts)
    steps = read_steps(blocks, known)
    if own is None and not _is_for_the_lab(text, console, steps):
        return Page(text, steps, None, left_out(lines, blocks, steps, known))
    if own is None:
        return Page(text, console, DEFAULT, left_out(lines, blocks, console, known))
    populate(DryRun(), own)
    for step in console:
        if step.host and step.host not in hosts:
            raise PageError(
                f"line {step.line}: the topology has no {step.host}; add it there, or use {', '.join(sorted(hosts))}"
            )
    steps = [step for step in console if step.host]
    return Page(text, steps, own, left_out(lines, blocks, steps, known))


def _is_for_the_lab(text: str, console: list[Step], steps: list[Step]) -> bool:
    """Whether a page without a topology was written for the lab: its `console` blocks use only the prompts and
    addresses of the default topology, and no other block has an OVN or OVS command.
    """
    lines = {step.line for step in console}
    if not console or any(re.match("(?:sudo )?ov[ns]-", step.command) for step in steps if step.line not in lines):
        return False
    prompts = all(host in names(DEFAULT) and f"\n{host}# " in text for host in {step.host for step in console})
    return prompts and set(re.findall(r"ovn-remote=\W?tcp:([\d.]+)", text)) <= {"127.0.0.1", *DEFAULT.split()}


Play = Callable[[Step], Iterator[Played]]
"""Runs the next command of an example."""


class PageSites:
    """Builds the network for each example.

    All lab pages without their own topology share one network, so that a page can build on the pages before it.
    """

    def __init__(self, new_site: Callable[[], LabSite]) -> None:
        self._new_site = new_site
        self._shared: LabSite | None = None

    def prepare(self, page: Page, steps: list[Step]) -> tuple[LabSite, Play]:
        """Build the network for one of the page's examples. Returns it with the function that runs a step on it."""
        site = self._shared if page.topology == DEFAULT and self._shared else self._new_site()
        if page.topology is None:
            cast = find_cast(page.text, page.steps)
            build_setting(cast, site)
            return site, Player(cast, site, steps).play
        if site is not self._shared:
            populate(site, page.topology)
        if page.topology == DEFAULT:
            self._shared = site
        return site, partial(_play_as_written, site)


def _play_as_written(site: LabSite, step: Step) -> Iterator[Played]:
    """Run a command of a page written for the lab, whose output must match the page."""
    outcome = site.play(step.host, step.command)
    if matches(step.expected, outcome.out + outcome.err) if step.expected else outcome.status == 0:
        yield Played(step, step.host, outcome, Verdict.AS_WRITTEN)
    else:
        yield Played(
            step, step.host, outcome, Verdict.ABSENT if outcome.absent else Verdict.DIFFERS, why=outcome.absent
        )
