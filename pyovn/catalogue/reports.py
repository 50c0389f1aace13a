"""The problems that pyovn's ovn-controller publishes in its Chassis_Private row."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import chain, repeat
from shlex import split
from typing import NamedTuple

from pyovn.catalogue.fix import NBCTL, Blank, joined, nbctl
from pyovn.schemas.sb_settings import ChassisReports

KEYS = ChassisReports.ovn_problems, ChassisReports.ovn_remedies, ChassisReports.ovn_subjects
"""The key for each field of `Report`. Each has one line for each problem."""
_BEFORE_26_3_8 = {"port": r"\blport ([^, ]+)", "network": r"not found for network '(.*)'$"}
"""Earlier releases publish no subjects. Their messages, which cannot change any more, have them at these places."""
_BLANK = re.compile(
    r"(?:(?<=[=:,])(?:ADDRESS(?:ES)?|(?:NETWORK:)?BRIDGE|CHASSIS|DEVICE|FILE|NETWORK|PORTS|TABLE|TYPE|VNI)|^ROUTER)$"
)
"""The placeholders that hosts write at the end of a word. The column holds only text."""


class Report(NamedTuple):
    text: str
    remedy: str
    subject: str
    """`port:NAME` for a port that the host cannot bind, `network:NAME` for a physical network without its bridge,
    `uplink:PORT` for a port whose physical network has no bridge, or else `host`.
    """


def encode(reports: Sequence[Report]) -> dict[str, str]:
    return {key: "\n".join(lines) for key, lines in zip(KEYS, zip(*reports))}


def decode(external_ids: Mapping[str, str]) -> list[Report]:
    texts, remedies, subjects = (key(external_ids).splitlines() for key in KEYS)
    if len(subjects) != len(texts):
        subjects = list(map(_earlier_subject, texts))
    return list(map(Report, texts, chain(map(_typed, remedies), repeat("")), subjects))


def _earlier_subject(text: str) -> str:
    for kind, pattern in _BEFORE_26_3_8.items():
        if found := re.search(pattern, text):
            return f"{kind}:{found[1]}"
    return "host"


def _typed(line: str) -> str:
    """A stored command line, with its blanks. It is a `Fix` if it changes the northbound database."""
    with suppress(ValueError):
        program, *words = split(line, comments=True)
        if program == NBCTL:
            return nbctl(*map(_with_blank, words), advice=line.partition("  # ")[2])
    return joined(" ", map(_with_blank, line.split(" ")))


def _with_blank(word: str) -> str:
    found = _BLANK.search(word)
    return word[: found.start()] + Blank(found[0]) if found else word
