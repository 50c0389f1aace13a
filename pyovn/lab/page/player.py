"""Runs the commands of a page on its network, and checks the output of each."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from pyovn.core.failure import place_of
from pyovn.core.mistake import Failed
from pyovn.lab.page.causes import Causes, first_line
from pyovn.lab.page.compare import SAME, UUID, Difference, compare, compare_interrupted, is_shortened, matches, steady
from pyovn.lab.page.inventory import CHASSIS, Inventory
from pyovn.lab.page.places import DATABASES, Places
from pyovn.lab.page.steps import PLACEHOLDER, Step, placeholder
from pyovn.lab.site import SOUTHBOUND_PORT, LabSite
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.job_control import TIMED_OUT

PAUSE_S = 0.5
"""The simulated time between two commands."""
_MEMBER = re.compile(r"\bbr-int\b|iface-id=")
_UNANSWERED = re.compile(r"connect: Network is unreachable|100% packet loss|curl: \((?:7|28)\)")
_MAKES_BRIDGE = re.compile(r"add-br\s+br-int")
_USAGE = re.compile(r"(?:^|\s)\[(?:-{1,2}\w[^\]\"']*|options|OPTIONS)\](?=\s|$)")


class Verdict(StrEnum):
    """The result of comparing a command's outcome with the page."""

    AS_WRITTEN = "as written"
    DIFFERS = "differs"
    REFUSED = "refused"
    ABSENT = "not to be had here"


@dataclass(frozen=True, slots=True)
class Played:
    """The result of running one command of a page on one host."""

    step: Step
    host: str
    outcome: Outcome
    verdict: Verdict
    difference: Difference = SAME
    why: str = ""
    """The certain explanation of the verdict: the error message, the feature that the lab lacks, or a verified reason
    for a difference.
    """
    joined: tuple[str, ...] = ()
    """Hosts that the lab joined to the overlay before this command, because the page assumes that they have joined."""
    guess: str = ""
    """A possible but unverified cause; it does not affect the verdict."""

    @property
    def fine(self) -> bool:
        """Whether the output is as written, or differs for a verified reason."""
        return self.verdict is Verdict.AS_WRITTEN or (self.verdict is Verdict.DIFFERS and bool(self.difference.why))


class Player:
    """Runs the commands of a page that was not written for the lab.

    Setup that the page assumes, such as joining hosts to the overlay, is done when it is first needed.
    """

    def __init__(self, cast: Inventory, site: LabSite, steps: list[Step]) -> None:
        self.cast = cast
        self.site = site
        self.steps = steps
        self.places = Places(cast, site, steps)
        self.causes = Causes(cast, steps)
        places = Places(cast, site, steps)
        typed = [(step, places.of(step)) for step in steps]
        is_about_ovn = any(re.search("ovn|iface-id", step.command) for step in steps)
        joining = {
            host for step, hosts in typed if re.search("ovn-remote|ovn-ctl join", step.command) for host in hosts
        }
        self._waiting = [name for name in site.addresses if name not in joining and is_about_ovn]
        """Hosts that no command of the page joins to the overlay."""
        self._joined_now: list[str] = []

        if not any(re.search(r"set-connection|create-insecure-remote", step.command) for step in self.steps):
            self._open_databases()

    def play(self, step: Step) -> Iterator[Played]:
        """Run the next command, on each of its hosts."""
        for host in self.places.of(step):
            yield self._play(step, host)
            if "ovn-remote" in step.command:
                self.causes.joined.setdefault(host, step.line)
        self.causes.done.append(step)

    def _play(self, step: Step, host: str) -> Played:
        if _USAGE.search(step.command):
            return Played(step, host, Outcome(), Verdict.ABSENT, why="this line only shows the command's syntax")
        command = step.command
        try:
            self._prepare(step, host)
            command = self._fill(command)
            if unknown := placeholder(command):
                return Played(
                    step, host, Outcome(), Verdict.ABSENT, why=f"the page does not say what {unknown} stands for"
                )
            outcome = self.site.play(host, command)
            self.site.wait(PAUSE_S)
        except MemoryError:
            raise
        except Failed as error:
            outcome = Outcome(err=f"the host could not be prepared: {error}", status=1)
        except Exception as error:  # Catch everything, so that a bug in the lab fails only this command.
            outcome = Outcome(err=f"the lab failed: {type(error).__name__}: {error} ({place_of(error)})\n", status=1)
        self._learn(step.expected, outcome.out)
        joined = tuple(self._joined_now)
        self._joined_now = []
        return replace(self._judge(replace(step, command=command), host, outcome), joined=joined)

    # Setup that the page assumes

    def _prepare(self, step: Step, host: str) -> None:
        """Do the setup that the step assumes.

        A host is joined to the overlay if the command or its expected output treats it as a chassis.
        """
        if host in self.site.addresses:
            self._provide_databases(step.command, host)
        if not self._waiting:
            return
        chassis = {name for match in CHASSIS.findall(step.command) for name in match if name}
        chassis |= {name for match in PLACEHOLDER.findall(step.command) for name in self.cast.named(match[0])}
        shown = {
            name
            for line in step.expected
            if re.match(r"\s*(?:Chassis|hostname)\b", line)
            for name in self.cast.named(line)
        }
        uses = {host} if _MEMBER.search(step.command) and not _MAKES_BRIDGE.search(step.command) else set()
        if any(re.match(r"\s*Chassis\b", line) for line in step.expected) and not (self.causes.joined or shown):
            uses.add(self.cast.central)
        self._join([name for name in self._waiting if name in chassis | shown | uses])

    def _provide_databases(self, command: str, host: str) -> None:
        """Give a host access to the databases that a command needs.

        If the page has availability zones, start the host's own databases.
        """
        if not self.cast.has_zones:
            if DATABASES.search(command) or re.search("northd|ovn-central", command):
                self.site.share_databases(host)
        elif DATABASES.search(command):
            self.site.sh(host, "ovn-ctl start_ic_ovsdb" if "ovn-ic-" in command else "ovn-ctl start_northd")

    def _open_databases(self) -> None:
        """Make the southbound database listen for other hosts, if it does not already."""
        server = self.site.hosts()[0]
        if f":{SOUTHBOUND_PORT}" not in self.site.must(server, "ovn-sbctl get-connection"):
            self.site.must(server, f"ovn-sbctl set-connection ptcp:{SOUTHBOUND_PORT}")

    def _join(self, names: list[str]) -> None:
        for name in names:
            self._waiting.remove(name)
            self.causes.joined.setdefault(name, 0)
            if self.site.sh(name, "ovs-vsctl get open_vswitch . external_ids:ovn-remote").status:
                self._open_databases()
                self.site.join(name, self.cast.chassis.get(name) or (name if self._is_chassis_name(name) else ""))
                self._joined_now.append(name)
        if names:
            self.site.wait(1.0)

    def _is_chassis_name(self, name: str) -> bool:
        """Whether the page uses the host name as the chassis name."""
        typed = (found for step in self.steps for match in CHASSIS.findall(step.command) for found in match)
        own = re.compile(rf'Chassis "?{re.escape(name)}"?')
        return name in typed or any(own.match(line.strip()) for step in self.steps for line in step.expected)

    def _fill(self, command: str) -> str:
        """The command with its placeholders and uuids replaced by the lab's values."""

        def value(match: re.Match[str]) -> str:
            hosts = [name for name in self.cast.named(match[1] or "") if name in self.site.addresses]
            if not hosts:
                return match[0]
            if re.search(r"\b(?:ip|address)\b", match[1], re.IGNORECASE):
                return self.site.addresses[hosts[0]]
            return self.site.must(hosts[0], "ovs-vsctl get open_vswitch . external_ids:system-id").strip().strip('"')

        return re.sub(UUID, lambda match: self.causes.uuids.get(match[0], match[0]), PLACEHOLDER.sub(value, command))

    def _learn(self, expected: tuple[str, ...], printed: str) -> None:
        """Map the page's UUIDs to the lab's, using the output lines that match exactly one line of the lab's output."""
        here = Counter(steady(line) for line in printed.splitlines())
        lines = {steady(line): line for line in printed.splitlines() if here[steady(line)] == 1}
        for line in expected:
            own = re.findall(UUID, lines.get(steady(line), ""))
            self.causes.uuids.update(zip(re.findall(UUID, line), own))

    def _judge(self, step: Step, host: str, outcome: Outcome) -> Played:
        printed = outcome.out + outcome.err
        if outcome.absent:
            return Played(step, host, outcome, Verdict.ABSENT, why=outcome.absent)
        difference = _difference(step, printed)
        if not difference and (_has_succeeded(step, outcome) or _shows_failure(step, outcome)):
            return Played(step, host, outcome, Verdict.AS_WRITTEN)
        if _UNANSWERED.search(printed) and outcome.status:
            return Played(
                step, host, outcome, Verdict.DIFFERS, difference, "nothing answers", guess=self.causes.of_silence(step)
            )
        if outcome.status and outcome.err and not (outcome.out and difference):
            guess = self.causes.of_refusal(step, outcome.err)
            return Played(step, host, outcome, Verdict.REFUSED, why=first_line(outcome.err), guess=guess)
        guess = (
            (difference.guess or self.causes.of_difference(step, difference, printed))
            if difference and not difference.why
            else ""
        )
        return Played(step, host, outcome, Verdict.DIFFERS, difference, difference.why, guess=guess)


def _difference(step: Step, printed: str) -> Difference:
    if not step.expected or matches(step.expected, printed):
        return SAME
    is_endless = step.pings and not re.search(r"\bping6?\b.* -[a-zA-Z]*[cw]", step.command)
    return (compare_interrupted if is_endless else compare)(step.expected, printed)


def _has_succeeded(step: Step, outcome: Outcome) -> bool:
    """Whether the exit status means success. A command that `timeout` ends has not failed."""
    return outcome.status == 0 or (
        outcome.status == TIMED_OUT and "timeout " in step.command and outcome.answered is not False
    )


def _shows_failure(step: Step, outcome: Outcome) -> bool:
    """Whether the page explicitly shows the command failing.

    The caller has checked that all expected lines were printed.
    """
    shown = "\n".join(step.expected)
    if outcome.answered is False:
        return _UNANSWERED.search(shown) is not None or "icmp_seq" in shown or "local error" in shown
    return bool(step.expected) and (not is_shortened(step.expected) or steady(first_line(outcome.err)) in steady(shown))
