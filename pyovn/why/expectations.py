"""What must and must never be reachable, a line each, and whether the network is so."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.reach.memory import remembered
from pyovn.reach.network import ReadNetwork
from pyovn.reach.space import Box, is_to_itself, subtract
from pyovn.value import Value, replace
from pyovn.why.answer import traffic_of
from pyovn.why.endpoints import INTERNET, End
from pyovn.why.groups import OUTSIDE, find_group
from pyovn.why.listing import TrafficLine, explained, lines
from pyovn.why.result import Answer, Unclear
from pyovn.why.survey import Reachability, SurveyTerms, survey
from pyovn.why.unknown import is_stranger, may_be_outside, undecided

OK, FAILED, UNCLEAR = "ok", "failed", "unclear"
NOT_EXAMINED = (
    "senders that forge addresses, skip ARP, use source ports below 1024, or send fragments or DSCP marks",
    "link-local and broadcast addresses, and those that a machine has only in port_security or by a virtual port",
    "ports that a load balancer translates to the ones named",
)
OUTSIDE_NOT_EXAMINED = f"outside addresses other than {' and '.join(INTERNET.addresses)}, also neighbors on a physical network"
_COMMENT = re.compile(r"""('[^']*'|"(?:\\.|[^"\\])*"|\\.)|(?<!\S)#.*""")
"""Quoted text, or a comment. `shlex` would begin one in the middle of a word, too."""


class Expectation(NamedTuple):
    """One line of a file."""

    line: int
    text: str
    must: bool
    source: str
    destination: str
    traffic: tuple[Box, ...]


class CheckResult(Value, frozen=True):
    """Whether an expectation holds."""

    line: int
    expectation: str
    result: str
    error: str = ""
    """Why it is unclear."""
    against: tuple[TrafficLine, ...] = ()
    """What is missing, or arrives though it should not,"""
    example: Answer | None = None
    """and why for one such packet."""
    unknown: tuple[TrafficLine, ...] = ()
    """What may pass, by a way that no database knows."""
    not_examined: tuple[str, ...] = ()
    """What a `never` that holds says nothing about."""


def parse_expectations(name: str, text: str) -> list[Expectation]:
    """Lines `must|never SRC DST [TRAFFIC…]`, quoted and commented as in a shell. Raises `Unclear` for the first wrong one."""
    found = []
    for number, line in enumerate(re.split("\r\n?|\n", text.removeprefix("\ufeff").replace("\xa0", " ")), 1):
        try:
            words = shlex.split(_COMMENT.sub(r"\1", line))
            found += [_expectation(number, words)] if words else []
        except (Unclear, ValueError) as error:
            raise Unclear(f"{name}:{number}: {error}") from None
    if not found:
        raise Unclear(f"{name} expects nothing; write lines such as: must web db tcp/5432")
    return found


def _expectation(number: int, words: list[str]) -> Expectation:
    if len(words) < 3 or words[0] not in ("must", "never"):
        raise Unclear("a line is `must SRC DST [TRAFFIC...]` or `never SRC DST [TRAFFIC...]`")
    must = words[0] == "must"
    return Expectation(number, shlex.join(words), must, words[1], words[2], traffic_of(words[3:] or ["icmp" if must else "all"]))


@remembered
def check(network: ReadNetwork, expected: Expectation, on_hosts: bool) -> CheckResult:
    """Follow an expectation's packets. `never` is not met by a host that happens to be away, nor by replies that are lost."""
    terms = SurveyTerms(expected.traffic, on_hosts and expected.must, by_aliases=not expected.must)
    try:
        groups = find_group(network, expected.source), find_group(network, expected.destination)
        parts = survey(network, *groups, terms)
        if all(is_to_itself(part.asked[0]) for part in parts):
            raise Unclear("both ends are the same")
        found = _judged(network, expected, parts, on_hosts=terms.on_hosts)
        if found.result != OK or expected.must:
            return found
        return replace(found, not_examined=tuple(_not_examined(network, {end for group in groups for end in group.get(OUTSIDE, ())})))
    except Unclear as error:
        return CheckResult(expected.line, expected.text, UNCLEAR, str(error))


def _judged(network: ReadNetwork, expected: Expectation, parts: list[Reachability], *, on_hosts: bool) -> CheckResult:
    """A line fails by what is certain. Otherwise it is unclear if any of its packets has an unknown way."""
    doubts = {part: undecided(network, part) for part in parts}
    unknown = {part: [box for boxes, _ in doubts[part] for box in boxes] for part in parts}
    wrong = {part: subtract(part.missing, unknown[part]) if expected.must else part.arrives for part in parts}
    failing = [part for part in parts if wrong[part]]
    if failing:
        example = explained(network, failing[0], min(wrong[failing[0]]), on_hosts=on_hosts)
    elif any(doubts.values()):
        example = next(answer for part in parts for _, answer in doubts[part])
    else:
        return CheckResult(expected.line, expected.text, OK)
    result, error = (FAILED, "") if example.certain or (failing and not expected.must) else (UNCLEAR, example.sentence)
    against, undetermined = lines(network, failing, wrong.__getitem__), lines(network, parts, unknown.__getitem__)
    return CheckResult(expected.line, expected.text, result, error, against, example, undetermined)


def _not_examined(network: ReadNetwork, portless: set[End]) -> Iterator[str]:
    """The limits of a `never` that holds. Raises `Unclear` for an address that nobody can have, which is likely to be misspelt."""
    for address in sorted(end.key for end in portless if is_stranger(network, end)):
        if not may_be_outside(network, address):
            raise Unclear(f"nobody has the address {address}")
        yield f"whether anybody has the address {address}; it was taken for one outside"
    yield from [OUTSIDE_NOT_EXAMINED] * (INTERNET in portless)
    yield from NOT_EXAMINED
