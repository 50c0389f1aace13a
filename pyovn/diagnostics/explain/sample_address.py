"""Keeps the address that stands for `internet` out of suggested commands. A rule for it would allow one server, and change the answer
to *yes* while the rest of the internet stays blocked.
"""

from __future__ import annotations

import re

from pyovn.core.value import replace
from pyovn.diagnostics.explain.result import Answer
from pyovn.diagnostics.network.endpoints import INTERNET

_SAMPLE = re.compile(rf"(?<![\w.:])(?:{'|'.join(map(re.escape, INTERNET.addresses))})(?![\w.])(?:/32|/128)?")
_IN_RULE = re.compile(rf"(== |--remote-ip ){_SAMPLE.pattern}")
_PLACEHOLDER = re.compile(r"\b(ip([46])\.(?:src|dst) == )CIDR\b")
_NOTE = "replace CIDR by the addresses to allow ({} is everybody, also other VMs); that range is not tested, and may allow other traffic"
NOTES = {False: _NOTE.format("0.0.0.0/0"), True: _NOTE.format("::/0")}
"""The note that explains the placeholder, for IPv4 (False) and IPv6 (True)."""


def without_sample_address(found: Answer, *, ipv6: bool) -> Answer:
    """Put the placeholder CIDR into the rules of an answer about `internet`, and drop any other command that has the sample address."""
    remedy, owner = _generalized(found.remedy), _generalized(found.owner)
    has_placeholder = any(map(_IN_RULE.search, (*found.remedy, *found.owner)))
    notes = (NOTES[ipv6], *found.notes) if has_placeholder else found.notes
    return replace(found, remedy=remedy, owner=owner, notes=notes)


def with_sample_address(command: str) -> str:
    """The command to try on a copy of the databases: it has the sample address in place of CIDR."""
    return _PLACEHOLDER.sub(lambda found: found[1] + INTERNET.addresses[found[2] == "6"], command)


def _generalized(commands: tuple[str, ...]) -> tuple[str, ...]:
    general = (_IN_RULE.sub(r"\1CIDR", command) for command in commands)
    return tuple(command for command in general if not _SAMPLE.search(command))
