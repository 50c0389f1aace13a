"""`pyovn lab PAGE…`: runs the commands in tutorial pages, and compares their output with the output shown
in the page.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from pathlib import Path

from pyovn.cli.options import Options
from pyovn.core.mistake import Failed
from pyovn.lab.dry_run import DryRun
from pyovn.lab.network import TUTORIALS, Network
from pyovn.lab.page.encoding import MAX_BYTES, PageError
from pyovn.lab.page.page import Page, PageSites, read_page
from pyovn.lab.page.player import Played, Verdict
from pyovn.lab.page.report import Report, harmless, transcript
from pyovn.lab.page.steps import Step
from pyovn.lab.real.limits import Exhausted, limited
from pyovn.lab.site import LabSite
from pyovn.lab.topology import TopologyError
from pyovn.programs.lab.terminal import agrees, has_color, progress, refuse, say

PAGES = ("two_switches", "dhcp", "gateway", "high_availability", "zones")
LIMITS = 20.0, 1000
"""The limits for one command: seconds of CPU time, and megabytes of memory."""
WARNING = (
    "Files of this machine are read-only there, and package installations and reboots are "
    "stubs.\nThis does not protect you from a malicious page."
)


def load(name: str) -> bytes:
    """Read a page: a file, a bundled tutorial given by its name in `PAGES`, or standard input for `-`."""
    if name == "-":
        return sys.stdin.buffer.read(MAX_BYTES + 1)
    with open(TUTORIALS / f"{name}.md" if name in PAGES and not Path(name).is_file() else name, "rb") as file:
        return file.read(MAX_BYTES + 1)


def play_pages(names: Sequence[str], options: Options) -> int:
    """Read all pages, then run their commands; returns the exit status."""
    reports: list[Report] = []
    simulated: list[Network] = []
    name = ""
    try:
        for name in names:
            with limited(*LIMITS):
                reports.append(Report(Path(name).name, read_page(load(name))))
        if "real" in options and "yes" not in options and not _agrees([report.page for report in reports], options):
            return 1
        with ExitStack() as opened:
            sites = PageSites(lambda: _new_site(options, simulated, opened))
            for report in reports:
                name = report.name
                _show(play(report, sites), options)
    except (OSError, PageError, TopologyError, Failed, Exhausted) as error:
        if isinstance(error, BrokenPipeError):
            raise
        return refuse(f"{name}: {error.strerror if isinstance(error, OSError) else error}", 1)
    _conclude(reports, simulated, options)
    return 0 if all(report.fine for report in reports) else 1


def play(report: Report, sites: PageSites) -> Iterator[Played]:
    """Run a page's commands and add their results to the report.

    If a command exceeds `LIMITS`, the rest of the page is skipped, because the command's work is left half done.
    """
    for steps in report.page.examples:
        if not report.stopped:
            yield from _play_example(report.page, steps, sites, report)


def _play_example(page: Page, steps: list[Step], sites: PageSites, report: Report) -> Iterator[Played]:
    progress(f"{report.name}: starting the hosts")
    with limited(*LIMITS):
        site, run = sites.prepare(page, steps)
    report.hosts = tuple(site.shells())
    report.examples.append(steps[0].line)
    for step in steps:
        progress(f"{report.name}: line {step.line} of {page.steps[-1].line}")
        try:
            with limited(*LIMITS):
                played = list(run(step))
        except Exhausted as error:
            report.stopped = f"line {step.line}: {error}"
            return
        report.played += played
        yield from played


def _new_site(options: Options, simulated: list[Network], opened: ExitStack) -> LabSite:
    if "real" not in options:
        simulated.append(Network())
        return simulated[-1]
    from pyovn.lab.real.real_network import RealNetwork

    return opened.enter_context(closing(RealNetwork(uses_own=not options.last("real", ""), read_only=True)))


def _agrees(pages: list[Page], options: Options) -> bool:
    reports = [Report("", page) for page in pages]
    sites = PageSites(DryRun)
    commands = [(each.host, each.step.command) for report in reports for each in play(report, sites)]
    hosts = dict.fromkeys(host for report in reports for host in report.hosts)
    if any(report.stopped for report in reports):
        raise PageError("the page was stopped before all its commands were listed")
    return not commands or agrees(commands, hosts, uses_own=not options.last("real", ""), also=WARNING)


def _show(played: Iterator[Played], options: Options) -> None:
    for each in played:
        if "json" not in options and (each.verdict is not Verdict.AS_WRITTEN or "quiet" not in options):
            say(transcript(each, colored=has_color()))


def _conclude(reports: list[Report], simulated: list[Network], options: Options) -> None:
    if "json" in options:
        say(json.dumps([report.as_json() for report in reports], indent=1) + "\n")
        return
    say(harmless("".join(f"\n{line}" for report in reports for line in report.summary())) + "\n")
    if simulated:
        passed = sum(each.now for each in simulated)
        packets = sum(each.underlay.packets for each in simulated)
        say(f"In the simulated networks {passed:.1f} s passed, and {packets} packets crossed tunnels.\n")
