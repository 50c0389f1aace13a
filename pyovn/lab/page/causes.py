"""Guesses why a command's output differs from the page, or why the command is refused.

The guesses do not affect the verdict.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.lab.page.compare import UUID, Difference, matches
from pyovn.lab.page.inventory import ADDRESS, Inventory
from pyovn.lab.page.steps import Step

_EXISTS = re.compile(r"already exists|File exists|already (?:assigned|used|exist)|duplicate", re.IGNORECASE)
_MAKES = re.compile(r"\badd\b|-add\b|\bcreate\b|add-br|add-port|\bmkdir\b")
_WORD = re.compile(r"[\w.:/@-]*\w")
_THING = re.compile(
    r"^\s*(?:Chassis|Port|Bridge|Manager|Port_Binding|port|name :)\s+\"?(?!ovn-|patch-|cr-)([^\s\"]+)|UUID \((\S+)\)"
)
_UNKNOWN = re.compile(r"not found|no row|does not exist|Cannot find|No such|unknown|is not", re.IGNORECASE)
_PACKAGES = re.compile(r"\b(?:yum|dnf|apt|apt-cache|dpkg|rpm)\b")
_FLOWS = re.compile(r"lflow-list|dump-flows")


class Causes:
    """Remembers the steps run so far, to guess the causes of differences and errors."""

    def __init__(self, cast: Inventory, steps: list[Step]) -> None:
        self.cast = cast
        self.steps = steps
        self.done: list[Step] = []
        self.uuids: dict[str, str] = {}
        """Maps the uuids on the page to the uuids of the same rows in the lab."""
        self.joined: dict[str, int] = {}
        """The hosts that have joined the overlay, each with the line number of the command that joined it, or 0 if the
        lab joined it on the page's behalf.
        """

    def of_difference(self, step: Step, difference: Difference, printed: str) -> str:
        """A guess why a step's output differs from the page; empty if there is none."""
        return next(self._differences(step, difference, printed), "")

    def _differences(self, step: Step, difference: Difference, printed: str) -> Iterator[str]:
        others = (
            each for each in self.steps if each.command == step.command and each.line != step.line and each.expected
        )
        if any(matches(other.expected, printed) for other in others):
            yield "the page shows this answer at another time"
        if _FLOWS.search(step.command) and printed and any("ovn" in each.command for each in self.steps):
            yield "OVN's flows and the numbers of its tables change from release to release"
        missing, added = difference.rest
        shown, here = (set(_WORD.findall(" ".join(lines))) for lines in (missing, added))
        if len(missing) == len(added) and here - shown and "ctl " in step.command:
            yield from self._set_by(here - shown)
        if _PACKAGES.search(step.command):
            yield "the lab has the packages of this release"
        before = "\n".join(each.command for each in self.done)
        if not missing:
            yield from self._also_joined(added)
        for line in missing:
            match = _THING.search(line)
            name = (match[1] or match[2]).replace("UUID", "…") if match else ""
            if name.strip("…") and name not in before and name not in self.cast.hosts:
                yield f"no earlier command creates {name}"
        if "ovn-sbctl show" in step.command and _without_addresses(missing) == _without_addresses(added):
            yield "the hosts have other addresses here"

    def _set_by(self, words: set[str]) -> Iterator[str]:
        """Yield an explanation for each earlier command of the page that contains all of `words`."""
        for earlier in self.done:
            if words <= set(_WORD.findall(earlier.command)):
                yield f"line {earlier.line} of the page sets {', '.join(sorted(words))}"

    def _also_joined(self, added: tuple[str, ...]) -> Iterator[str]:
        """Yield an explanation if the extra lines of the lab's output name hosts that have joined the overlay."""
        names = {name for line in added for name in self.cast.named(line)}
        addresses = {address for line in added for address in ADDRESS.findall(line)}
        names |= {name for name, address in self.cast.hosts.items() if address in addresses}
        lines = {self.joined[name] for name in names if name in self.joined}
        if lines:
            cause = f"line {min(lines)} of the page lets" if min(lines) else "the page needs"
            yield (
                f"{cause} {', '.join(sorted(names & self.joined.keys()))} "
                f"{'join' if min(lines) else 'in the overlay'}, too"
            )

    def of_refusal(self, step: Step, message: str) -> str:
        """A guess why a command failed, from the earlier commands of the page; empty if there is none."""
        first = first_line(message)
        words = set(_WORD.findall(step.command)) - {step.command.split()[0]}
        if _EXISTS.search(message):
            causes = (each.line for each in self.done if _makes(each.command, words, first.partition(":")[2]))
            cause = next(causes, None)
            return f"line {cause} already created it" if cause else ""
        named = words & set(_WORD.findall(first.partition(":")[2])) if _UNKNOWN.search(first) else set()
        creations = "\n".join(each.command for each in self.done if _MAKES.search(each.command))
        for word in sorted(named):
            if re.search(r"[-\d]", word) and word not in creations:
                return f"no earlier command creates {word}"
        for word in re.findall(UUID, step.command):
            if word not in self.uuids.values():
                return f"no earlier command creates {word}"
        return ""

    def of_silence(self, step: Step) -> str:
        """A guess why packets got no reply: that no earlier command assigned an address in the command.

        Empty if all its addresses were assigned.
        """
        given = {
            address for each in self.done if each.command != step.command for address in ADDRESS.findall(each.command)
        }
        given |= {
            address
            for each in self.done
            if "dhclient" in each.command
            for address in ADDRESS.findall(" ".join(each.expected))
        }
        for address in ADDRESS.findall(step.command):
            if address not in (*given, *self.cast.hosts.values()):
                return f"no command before this line assigns the address {address}"
        return ""


def first_line(message: str) -> str:
    """The first line that is not empty."""
    return next((line for line in message.splitlines() if line.strip()), "")


def _without_addresses(lines: tuple[str, ...]) -> list[str]:
    return sorted(ADDRESS.sub("", line) for line in lines)


def _makes(command: str, names: set[str], message: str) -> bool:
    """Whether a command created the object that an "already exists" message names."""
    made = {
        name
        for name in names & set(_WORD.findall(command))
        if re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", message)
    }
    return bool(made) and _MAKES.search(command) is not None
