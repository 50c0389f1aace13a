"""`pyovn demo`: shows a network at work, and then checks the bundled tutorials. The hosts are simulated in this
process.
"""

from __future__ import annotations

import re
from functools import partial
from itertools import groupby
from textwrap import indent

from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.lab.network import Network
from pyovn.lab.page.page import Page, PageSites, read_page
from pyovn.lab.page.player import Played, Verdict
from pyovn.lab.page.report import Report, transcript
from pyovn.lab.showcase import showcase
from pyovn.programs.lab.pages import PAGES, load, play
from pyovn.programs.lab.terminal import has_color, prepare, say

USAGE = """\
usage: pyovn demo [-v]

Show a small network, in which a connection is dropped, explained and repaired.
Then run five tutorials on simulated hosts, with the code of the real daemons, and check all output.
"""
SYNTAX = Syntax(USAGE, (Option("verbose", short="v", help="show every command of the tutorials with its output"),))
NEXT = """
What next?
  pyovn lab                       a prompt on such a network: `vm1 ping db2`, `why vm1 db2`, `map`, `help`
  pyovn map --sample=broken-openstack
                                  the map of a small real OpenStack, with its faults
  pyovn demo --verbose            the tutorials with every command and its output
  pyovn lab PAGE.md               run the commands of a saved tutorial or blog post
  pyovn why --help                ask the same question about an existing OVN
  pyovn manual                    the manual in a browser; in a checkout, `make docs` builds it
"""
HEADING = re.compile(r"#{1,2} (.+)")


def run(call: Call) -> int:
    call.refuse_operands()
    prepare()
    try:
        results = _show_network(), _play_all(verbose="verbose" in call.options)
    except KeyboardInterrupt:
        return 1
    say(NEXT)
    return 0 if all(results) else 1


def _play_all(*, verbose: bool) -> bool:
    networks: list[Network] = []

    def new_network() -> Network:
        networks.append(Network())
        return networks[-1]

    sites = PageSites(new_network)
    reports = [Report(name, read_page(load(name))) for name in PAGES]
    say("\nFive tutorials run on simulated hosts, with the code of the real daemons:\n")
    for report in reports:
        page = report.page
        say(f"  {page.text.splitlines()[0].lstrip('# ')}\n")
        for heading, group in groupby(play(report, sites), partial(_heading_above, page)):
            steps = [step for step in group if verbose or step.verdict is not Verdict.AS_WRITTEN]
            if steps:
                say(f"\n    {heading}\n" + "".join(transcript(step, colored=has_color()) for step in steps))
        if report.stopped:
            say(f"    stopped: {report.stopped}\n")
    verdicts = [played.verdict for report in reports for played in report.played]
    wrong = len(verdicts) - verdicts.count(Verdict.AS_WRITTEN)
    hosts = sum(len(network.nodes) for network in networks)
    passed = sum(network.now for network in networks)
    result = f"{wrong} not as written" if wrong else "all as written"
    say(f"{len(verdicts)} commands on {hosts} simulated hosts, {result}; {passed:.0f} s of simulated time.\n")
    return all(report.fine for report in reports)


def _show_network() -> bool:
    separator = ""
    for step in showcase():
        if step.caption:
            say(f"{separator}{step.caption}:\n\n")
            separator = "\n"
        say(indent(f"lab> {step.line}\n{step.outcome.out}{step.outcome.err}", "  "))
        if not step.is_as_expected:
            say(f"This command should have {'succeeded' if step.should_succeed else 'failed'}.\n")
            return False
    return True


def _heading_above(page: Page, played: Played) -> str:
    above = page.text.split("\n")[: played.step.line - 1]
    return next((found[1] for text in reversed(above) if (found := HEADING.fullmatch(text))), "")
