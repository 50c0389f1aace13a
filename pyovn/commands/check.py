"""`pyovn check`: checks the network against a file that lists the traffic that must pass and the traffic that must
never pass.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count

from pyovn.cli.answers.readable import readable_result
from pyovn.cli.answers.text import HEADING, as_json, as_text, limit_lines, result_lines
from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.options import Option
from pyovn.cli.served_database import ServedDatabase
from pyovn.commands import databases, questions
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.questions import NO, WRONG, YES
from pyovn.commands.syntax import Syntax
from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.reach.passage import take_southbound
from pyovn.diagnostics.model.database.fetch import typed
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network import view
from pyovn.diagnostics.model.network.liveness import HEARTBEAT_MS, sessions
from pyovn.diagnostics.model.network.outside_model import DEFAULTS, Outside
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.expectations import (
    FAILED,
    OK,
    UNCLEAR,
    CheckResult,
    Expectation,
    check,
    parse_expectations,
)

USAGE = """\
usage: pyovn check [OPTIONS] FILE

Check the network against the expectations in FILE (`-` for standard input). Each line is one of:

  must  SRC DST [TRAFFIC...]   the traffic passes from each SRC to each DST and back (default: icmp)
  never SRC DST [TRAFFIC...]   none of the traffic arrives at DST, even if SRC forges
                               its packets (default: all)

`pyovn why --help` describes SRC, DST and TRAFFIC. A comment begins with #. In `never` lines,
`internet` means all public addresses, and a subnet may be external. `physical` means the machines
on attached physical networks, and `any` includes them. For example:

  must  web db tcp/5432
  never any,-web,-db db
  never internet web all except tcp/443
"""
OPTIONS = (
    Option(
        "watch",
        "optional",
        metavar="SECS",
        help="keep running, and print the lines whose results change. With SECS, exit when nothing has changed for "
        "that long. With --json, each report is one line",
    ),
    Option("well-behaved", help="for `never`, assume that senders use their own addresses and ordinary headers"),
    *questions.OPTIONS,
)
NOTES = """\
For several zones, repeat --nb and --sb, or name a directory or an archive.
The exit status is 0 if all lines hold, 1 if a line fails, and 2 if a line cannot be checked.
That happens if it matches no VM, if its path leaves the network that the databases describe,
or if a host has not applied the latest changes. The output ends with a list of what was not examined.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES, databases.OPTIONS, finds_installation=True)

STATUS = {OK: YES, FAILED: NO, UNCLEAR: WRONG}
POLLS_A_SECOND = 20
"""How many times a second --watch checks for changes. It waits on the southbound session, and polls the northbound one
in between.
"""
COLLECT_WHILE_WATCHING = 100_000
"""A command that keeps running collects its garbage after fewer new objects, to keep its pauses short."""


def run(call: Call) -> int:
    questions.style_answers(call)
    if len(call.words) != 1:
        raise CommandError("a file of expectations is required: pyovn check FILE; --help shows an example")
    expectations = parse_expectations(call.words[0], call.host.read(call.words[0]))
    report = CheckReport(call, expectations)
    if "watch" not in call.options:
        return report.show(*call.databases.settled(_network_for(call, expectations), report.checked))
    if call.databases.bundle:
        raise CommandError("--watch needs the database servers of one zone")
    if any(call.databases.is_file(database) for database in (NORTHBOUND, SOUTHBOUND)):
        raise CommandError("--watch needs database servers, not files")
    call.host.postpone_garbage_collection(COLLECT_WHILE_WATCHING)
    while True:
        servers = [call.databases.open(database, retry=bool(report.results)) for database in (NORTHBOUND, SOUTHBOUND)]
        try:
            network = WatchedNetwork(servers[0], servers[1], call.databases.outside())
            if not report.results:
                call.databases.checked(network)
            return _watch(report, network, call.seconds("watch") or call.host.patience_s)
        except Unreachable as error:
            if not report.results:
                raise
            call.err.write(as_text([f"{call.name}: {error.remote}: connection lost ({error}); waiting for the server"]))
            call.databases.close()


def _network_for(call: Call, expectations: Sequence[Expectation]) -> ReadNetwork:
    """The network, of which only the availability zones that the lines need are loaded."""

    def follow(network: ReadNetwork) -> None:
        for expected in expectations:
            check(network, expected, False, "well-behaved" in call.options)

    return call.databases.network([end for each in expectations for end in (each.source, each.destination)], follow)


class WatchedNetwork(ReadNetwork):
    """A network model that is kept up to date with its databases."""

    def __init__(self, northbound: ServedDatabase, southbound: ServedDatabase, outside: Outside = DEFAULTS) -> None:
        super().__init__(typed(northbound.fetch), typed(southbound.fetch), watching=True, outside=outside)
        self._servers = northbound, southbound
        self.chores = [northbound.listen, southbound.listen]
        northbound.watch(view.NORTHBOUND)
        southbound.watch(view.SOUTHBOUND)

    def follow_sessions(self) -> bool:
        """Ask again which hosts have a session, because the server does not announce that. Returns whether it has
        changed.
        """
        old = sessions(self)
        ((new,),) = self.southbound.fetch(Sessions, [[]], Sessions.__columns__)
        is_changed = (old.hosts, old.is_complete) != (new.hosts, new.is_complete)
        if is_changed or abs(new.time_ms - old.time_ms) > HEARTBEAT_MS // 2:
            self.southbound.take([(Sessions, old, new)])
        return is_changed

    def follow(self, seconds: float) -> bool:
        """Apply the changes that have arrived or arrive within this time; returns whether there were any."""
        southbound = self._servers[1].transactions(seconds)
        northbound = self._servers[0].transactions(0)
        for changes in northbound:
            self.northbound.take(changes)
        for changes in southbound:
            take_southbound(self, changes)
        return bool(northbound or southbound)


def _watch(report: CheckReport, network: WatchedNetwork, patience_s: int) -> int:
    status = report.update(network)
    quiet = 0
    polls = count(1)
    while not patience_s or quiet < patience_s * POLLS_A_SECOND:
        quiet += 1
        if network.follow(1 / POLLS_A_SECOND) | (next(polls) % POLLS_A_SECOND == 0 and network.follow_sessions()):
            status = report.update(network)
            quiet = 0
            network.memory.collect()
    return status


class CheckSummary(Value, frozen=True):
    """The JSON output."""

    ok: bool
    """Whether all lines hold."""
    results: tuple[CheckResult, ...]
    """The result of each line. With `--watch`, later reports have only those that have changed."""


class CheckReport:
    """The latest result of each expectation."""

    def __init__(self, call: Call, expectations: list[Expectation]) -> None:
        self._call = call
        self._expectations = expectations
        self.results: list[CheckResult] = []

    def update(self, network: ReadNetwork) -> int:
        """Check, and print the results that are new; returns the exit status."""
        return self.show(*self.checked(network))

    def checked(self, network: ReadNetwork) -> tuple[ReadNetwork, list[CheckResult]]:
        options = self._call.options
        return network, [
            check(network, each, "no-hosts" not in options, "well-behaved" in options) for each in self._expectations
        ]

    def show(self, network: ReadNetwork, results: Sequence[CheckResult]) -> int:
        """Print the results that are new; returns the exit status."""
        options = self._call.options
        before = self.results
        self.results = [
            replace(each, example=each.example and self._call.databases.localized(each.example)) for each in results
        ]
        news = [new for at, new in enumerate(self.results) if not before or _gist(before[at]) != _gist(new)]
        holding = sum(each.result == OK for each in self.results)
        if news and "json" in options:
            self._call.out.write(
                as_json(CheckSummary(holding == len(self.results), tuple(news)), None if "watch" in options else 2)
            )
        elif news:
            lines = (
                line
                for each in news
                for line in result_lines(readable_result(network, each), "" if "all" in options else "--all")
            )
            heading = "" if before else HEADING
            limits = limit_lines("Not examined", dict.fromkeys(text for each in news for text in each.not_examined))
            self._call.out.write(as_text([heading, *lines, f"{holding} of {len(self.results)} hold", *limits]))
        return max(STATUS[each.result] for each in self.results)


def _gist(result: CheckResult) -> object:
    """The parts of a result that are compared to detect a change. The example packet is excluded."""
    lists = result.against, result.unknown, result.only_ipv4, result.only_ipv6
    return (
        result.result,
        result.error,
        [[(line.senders, line.targets, line.traffic) for line in lines] for lines in lists],
    )
