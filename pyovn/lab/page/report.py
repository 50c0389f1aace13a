"""The report on a page that was run, as text and as JSON."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from pyovn.lab.page.page import Page
from pyovn.lab.page.player import Played, Verdict

_CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\u202a-\u202e\u2066-\u2069]")
MAX_SHOWN = 12
"""The maximum number of lines shown for a difference."""
RED = "\x1b[31m"
YELLOW = "\x1b[33m"
BOLD = "\x1b[1m"
PLAIN = "\x1b[0m"


@dataclass(slots=True)
class Report:
    """A page with its name and the results of its commands."""

    name: str
    page: Page
    hosts: tuple[str, ...] = ()
    played: list[Played] = field(default_factory=list)
    examples: list[int] = field(default_factory=list)
    """The first line of each example that has a network of its own."""
    stopped: str = ""
    """Where and why the run was aborted."""

    @property
    def fine(self) -> bool:
        """Whether every command ran with the expected result.

        Skipped commands are failures, except in a page written for the lab.
        """
        is_whole = not self.stopped and not (self.page.left_out.commands and self.page.topology is None)
        return bool(self.played) and is_whole and all(each.fine for each in self.played)

    @property
    def pings(self) -> dict[str, int]:
        """The number of the page's ping commands (`shown`), of those that sent packets (`run`), and of those that got
        replies on every host (`answered`).
        """
        run = {each.step.line for each in self.played if each.outcome.answered is not None}
        shown = {step.line for step in (*self.page.steps, *self.page.left_out.commands) if step.pings}
        unanswered = {each.step.line for each in self.played if each.outcome.answered is False}
        return {"shown": len(shown | run), "run": len(run), "answered": len(run - unanswered)}

    def summary(self) -> Iterator[str]:
        if not self.played and not self.stopped:
            yield (
                f"{self.name}: no command was found. Commands have a prompt, such as `node1# ovn-nbctl show`, or are "
                "in blocks of code."
            )
            yield from self._left_out()
            return
        counts = Counter(each.verdict for each in self.played)
        commands = "command" if len(self.played) == 1 else "commands"
        hosts = "host" if len(self.hosts) == 1 else "hosts"
        count = f"{len(self.played)} {commands} on {len(self.hosts)} {hosts}"
        if counts[Verdict.AS_WRITTEN] == len(self.played):
            yield f"{self.name}: {count}, {'as written' if not self.fine else 'all as written'}."
        else:
            yield (
                f"{self.name}: {count}: "
                f"{', '.join(f'{counts[each]} {_PHRASES[each]}' for each in Verdict if counts[each])}."
            )
        yield f"  Pings: {', '.join(f'{count} {what}' for what, count in self.pings.items())}."
        if joined := dict.fromkeys(host for each in self.played for host in each.joined):
            named = ", ".join(joined) if len(joined) <= 3 else f"{len(joined)} of them"
            yield f"  The page assumes that hosts are connected to OVN, so the lab connected {named}."
        if len(self.examples) > 1:
            lines = ", ".join(map(str, self.examples))
            yield f"  The page has {len(self.examples)} examples, each on a new network: they begin at lines {lines}."
        for verdict in (Verdict.DIFFERS, Verdict.REFUSED, Verdict.ABSENT):
            yield from self._reasons(verdict)
        yield from self._left_out()
        if self.stopped:
            yield f"  stopped: {self.stopped}. The rest of the page was not run."

    def _reasons(self, verdict: Verdict) -> Iterator[str]:
        """Yield a report line for each reason for this verdict, with the page's line numbers that it applies to."""
        reasons: dict[str, list[int]] = {}
        for each in self.played:
            if each.verdict is verdict:
                unknown = "the reason is not known; see above" if each.step.expected else "it fails; see above"
                reasons.setdefault(_reason(each) or unknown, []).append(each.step.line)
        for why, lines in reasons.items():
            yield f"  {_LABELS[verdict]}: {_lines(lines)}: {why}"

    def _left_out(self) -> Iterator[str]:
        blocks, commands = self.page.left_out
        if commands:
            yield (
                f"  left out: {_lines([step.line for step in commands])}: this looks like a command, but is not in a "
                "code block that is run"
            )
        if blocks:
            noun = "blocks" if len(blocks) > 1 else "block"
            yield f"  Nothing was run or compared from the {noun} at {_lines(blocks)}."

    def as_json(self) -> dict[str, Any]:
        counts = Counter(each.verdict.value for each in self.played)
        commands = [_json(each) for each in self.played]
        left_out = {
            "blocks": self.page.left_out.blocks,
            "commands": [step.line for step in self.page.left_out.commands],
        }
        return {
            "page": self.name,
            "hosts": self.hosts,
            "fine": self.fine,
            "stopped": self.stopped,
            "counts": counts,
            "pings": self.pings,
            "left_out": left_out,
            "commands": commands,
        }


_LABELS = {verdict: verdict.value for verdict in Verdict} | {Verdict.ABSENT: "unsupported"}
"""The names of verdicts in the text report. `--json` prints the `Verdict` values unchanged."""
_PHRASES = _LABELS | {Verdict.DIFFERS: "with other output"}


def _lines(numbers: Iterable[int]) -> str:
    unique = list(dict.fromkeys(numbers))
    noun = "lines" if len(unique) > 1 else "line"
    return f"{noun} {', '.join(map(str, unique))}"


def _reason(played: Played) -> str:
    """The certain explanation of a verdict, followed by the guess."""
    return "; ".join(filter(None, (played.why, played.guess and f"a guess: {played.guess}")))


def _json(played: Played) -> dict[str, Any]:
    return {
        "line": played.step.line, "host": played.host, "command": played.step.command, "verdict": played.verdict.value,
        "why": played.why, "status": played.outcome.status, "out": played.outcome.out, "err": played.outcome.err,
        "expected": played.step.expected, "missing": played.difference.missing, "added": played.difference.added,
        "guess": played.guess, "fine": played.fine,
    }  # fmt: skip


def harmless(text: str) -> str:
    """Escape control characters, so that a page's text cannot send commands to the terminal."""
    return _CONTROL.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def transcript(played: Played, *, colored: bool) -> str:
    """A command as a terminal shows it, and how it differs from the page."""
    lines = [(BOLD, f"{played.host}# {played.step.command}")]
    lines += (("", line) for line in (played.outcome.out + played.outcome.err).splitlines())
    if played.verdict is not Verdict.AS_WRITTEN:
        why = _reason(played) or (f"the exit status is {played.outcome.status}" if played.outcome.status else "")
        lines.append(
            (
                YELLOW if played.fine else RED,
                f"*** line {played.step.line}: {_LABELS[played.verdict]}{why and f': {why}'}",
            )
        )
    if played.verdict is Verdict.DIFFERS:
        missing = played.difference.missing if played.difference else played.step.expected
        lines += (("", line) for line in _some([f"  on the page: {line}" for line in missing]))
        lines += (("", line) for line in _some([f"  only here:   {line}" for line in played.difference.added]))
    return "".join(
        f"{color}{harmless(line)}{PLAIN}\n" if colored and color else f"{harmless(line)}\n" for color, line in lines
    )


def _some(lines: list[str]) -> list[str]:
    return (
        lines if len(lines) <= MAX_SHOWN else [*lines[: MAX_SHOWN - 1], f"  … {len(lines) - MAX_SHOWN + 1} more lines"]
    )
