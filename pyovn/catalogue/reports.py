"""Stores the faults that pyovn's ovn-controller publishes in its Chassis_Private row, and reads them back.

Each key has one line for each fault. A later release may add keys, but must keep these, because the hosts and the tools
of a cloud are upgraded at different times.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import chain, repeat
from zlib import crc32

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import blanks_of, line_of, parse_line
from pyovn.catalogue.kinds import Kind
from pyovn.schemas.sb_settings import ChassisReports

KEYS = (
    ChassisReports.ovn_problems,
    ChassisReports.ovn_remedies,
    ChassisReports.ovn_subjects,
    ChassisReports.ovn_blanks,
)
_SUBJECTS = {"port": Kind.UNCLAIMED_PORT, "uplink": Kind.BRIDGE_MAPPING, "network": Kind.MISSING_BRIDGE}
"""The kind of fault for each prefix of a subject. All other faults have the subject `host`."""
_BEFORE_26_3_8 = {"port": r"\blport ([^, ]+)", "network": r"not found for network '(.*)'$"}
"""Earlier releases publish no subjects. Their messages, which cannot change any more, have them at these places."""
_BEFORE_26_3_11 = re.compile(
    r"(?<=[=:,])(ADDRESS(?:ES)?|BRIDGE|CHASSIS|DEVICE|FILE|NETWORK|PORTS|TABLE|TYPE|VNI)(?=:BRIDGE|$| )"
    r"|(?<= )ROUTER(?= )"
)
"""Earlier releases do not list their placeholders. Their commands have these."""

Report = tuple[str, ...]
"""The lines of one fault, in the order of `KEYS`."""


def report_of(fault: Fault) -> Report:
    fix = fault.fix
    prefix = next((prefix for prefix, kind in _SUBJECTS.items() if kind is fault.kind), "")
    subject = f"{prefix}:{fault.port or fault.network}" if prefix else "host"
    sentence, line, subject = (
        " ".join(text.splitlines()) for text in (fault.sentence, line_of(fix) if fix else "", subject)
    )
    return sentence, line, subject, " ".join([_checksum(line), *blanks_of(fault.remedy)])


def _checksum(line: str) -> str:
    return f"{crc32(line.encode(errors='replace')):08x}"


def encode(reports: Sequence[Report]) -> dict[str, str]:
    return {key: "\n".join(lines) for key, lines in zip(KEYS, zip(*reports))}


def decode(external_ids: Mapping[str, str]) -> list[Fault]:
    sentences, remedies, subjects, blanks = (key(external_ids).splitlines() for key in KEYS)
    if len(subjects) != len(sentences):
        subjects = list(map(_earlier_subject, sentences))
    if len(blanks) != len(sentences):
        blanks = [""] * len(sentences)
    return list(map(_fault, sentences, chain(remedies, repeat("")), subjects, blanks))


def unbound_ports(external_ids: Mapping[str, str]) -> dict[str, list[Fault]]:
    """The ports that a host cannot bind, with its reasons."""
    found: dict[str, list[Fault]] = {}
    for fault in decode(external_ids):
        if fault.kind is Kind.UNCLAIMED_PORT:
            found.setdefault(fault.port, []).append(fault)
    return found


def _fault(sentence: str, line: str, subject: str, blanks: str) -> Fault:
    prefix, _, name = subject.partition(":")
    kind = _SUBJECTS.get(prefix)
    remedy = (parse_line(line, _blanks(line, blanks.split())),) if line else ()
    if kind is Kind.MISSING_BRIDGE:
        return Fault(sentence, remedy=remedy, kind=kind, network=name)
    return Fault(sentence, remedy=remedy, kind=kind, port=name if kind else "")


def _earlier_subject(text: str) -> str:
    for kind, pattern in _BEFORE_26_3_8.items():
        if found := re.search(pattern, text):
            return f"{kind}:{found[1]}"
    return "host"


def _blanks(line: str, listed: list[str]) -> list[str]:
    # After a downgrade, the list may be left over from another command.
    if listed[:1] == [_checksum(line)]:
        return listed[1:]
    return [found[0] for found in _BEFORE_26_3_11.finditer(line)]
