"""`pyovn demo`: runs the bundled tutorials section by section, on hosts simulated in this process, and checks their output."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from functools import partial
from itertools import groupby

from pyovn.lab.network import Network
from pyovn.lab.page.page import Page, PageSites, read_page
from pyovn.lab.page.player import Played, Verdict
from pyovn.lab.page.report import Report, transcript
from pyovn.programs.subcommands.lab_pages import PAGES, load, play
from pyovn.programs.subcommands.lab_terminal import has_color, prepare, say

USAGE = """\
usage: pyovn demo [-v]

Run five tutorials on simulated hosts, with the code of the real daemons, and check all output.

  -v, --verbose  show every command with its output
  -h, --help     display this help message
"""
NEXT = """
What next?
  pyovn lab                       a prompt on a small network: `vm1 ping db2`, `node1 ovn-nbctl show`, `help`
  pyovn demo --verbose            these tutorials with every command and its output
  pyovn lab PAGE.md               run the commands of a saved tutorial or blog post
  docs/README.md                  the manual, with a tutorial for real hosts
"""
HEADING = re.compile(r"#{1,2} (.+)")
WIDTH = 60


def main(words: Sequence[str]) -> int:
    """Run the command line `pyovn demo WORDS…`; returns the exit status."""
    if set(words) & {"-h", "--help"}:
        sys.stdout.write(USAGE)
        return 0
    if set(words) - {"-v", "--verbose"}:
        sys.stderr.write(f"pyovn demo: {words[0]}: unknown option; --help lists them\n")
        return 2
    prepare()
    try:
        return _play_all(verbose=bool(words))
    except KeyboardInterrupt:
        return 1


def _play_all(*, verbose: bool) -> int:
    networks: list[Network] = []

    def new_network() -> Network:
        networks.append(Network())
        return networks[-1]

    sites, reports = PageSites(new_network), [Report(name, read_page(load(name))) for name in PAGES]
    for report in reports:
        page = report.page
        say(f"\n{page.text.splitlines()[0].lstrip('# ')}\n")
        for heading, group in groupby(play(report, sites), partial(_heading_above, page)):
            steps = list(group)
            different = [step for step in steps if step.verdict is not Verdict.AS_WRITTEN]
            say(f"  {heading:{WIDTH}} {'differs' if different else 'ok'}\n")
            say("".join(transcript(step, colored=has_color()) for step in (steps if verbose else different)))
        if report.stopped:
            say(f"  stopped: {report.stopped}\n")
    verdicts = [played.verdict for report in reports for played in report.played]
    wrong = len(verdicts) - verdicts.count(Verdict.AS_WRITTEN)
    hosts, passed = sum(len(network.nodes) for network in networks), sum(network.now for network in networks)
    result = f"{wrong} not as written" if wrong else "all as written"
    say(f"\n{len(verdicts)} commands on {hosts} simulated hosts, {result}; {passed:.0f} s of simulated time.\n{NEXT}")
    return 0 if all(report.fine for report in reports) else 1


def _heading_above(page: Page, played: Played) -> str:
    above = page.text.split("\n")[: played.step.line - 1]
    return next((found[1] for text in reversed(above) if (found := HEADING.fullmatch(text))), "")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
