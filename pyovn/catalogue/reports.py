"""Stores the faults that pyovn's ovn-controller publishes in its Chassis_Private row, and reads them back.

Each key has one line for each fault. A later release may add keys, but must keep these, because the hosts and the tools
of a cloud are upgraded at different times.

A compromised host can write anything here. So the reader builds each fix from a validated fact (`host_facts.py`).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain, repeat
from typing import NamedTuple
from zlib import crc32

import msgspec

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.host_facts import HostFact, MissingIpsecFiles, StoppedIpsecMonitor, fix_for, is_expected
from pyovn.catalogue.kinds import Kind
from pyovn.schemas.sb_settings import ChassisReports

KEYS = (ChassisReports.ovn_problems, ChassisReports.ovn_subjects, ChassisReports.ovn_facts)
RETIRED_KEYS = (ChassisReports.ovn_remedies, ChassisReports.ovn_blanks)
"""26.3.12 wrote these. A host removes them when it is upgraded."""
_SUBJECTS = {
    "port": Kind.UNCLAIMED_PORT,
    "uplink": Kind.BRIDGE_MAPPING,
    "network": Kind.MISSING_BRIDGE,
    "gateway": Kind.YIELDING_GATEWAY,
}
"""The kind of fault for each prefix of a subject. All other faults have the subject `host`."""


class Report(NamedTuple):
    """The lines of one fault, in the order of `KEYS`."""

    sentence: str
    subject: str
    fact: str


def report_of(fault: Fault, fact: HostFact) -> Report:
    sentence = _one_line(fault.sentence)
    prefix = next((prefix for prefix, kind in _SUBJECTS.items() if kind is fault.kind), "")
    subject = _one_line(f"{prefix}:{fault.port or fault.network}") if prefix else "host"
    return Report(sentence, subject, f"{_checksum(sentence)} {msgspec.json.encode(fact).decode()}")


def _one_line(text: str) -> str:
    return " ".join(text.splitlines())


def _checksum(line: str) -> str:
    return f"{crc32(line.encode(errors='replace')):08x}"


def encode(reports: Sequence[Report]) -> dict[str, str]:
    return {key: "\n".join(lines) for key, lines in zip(KEYS, zip(*reports))}


def decode(external_ids: Mapping[str, str]) -> list[Fault]:
    """The faults of a host. One without a valid fact has no fix."""
    sentences = ChassisReports.ovn_problems(external_ids).splitlines()
    subjects = ChassisReports.ovn_subjects(external_ids).splitlines()
    facts = ChassisReports.ovn_facts(external_ids).split("\n")
    if len(subjects) != len(sentences):
        subjects = ["host"] * len(sentences)
    return list(map(_fault, sentences, subjects, chain(facts, repeat(""))))


def unbound_ports(external_ids: Mapping[str, str]) -> dict[str, list[Fault]]:
    """The ports that a host cannot bind, with its reasons."""
    found: dict[str, list[Fault]] = {}
    for fault in decode(external_ids):
        if fault.kind is Kind.UNCLAIMED_PORT:
            found.setdefault(fault.port, []).append(fault)
    return found


def encryption_faults(external_ids: Mapping[str, str]) -> list[Fault]:
    """The reasons why a host may be unable to encrypt its tunnels."""
    sentences = ChassisReports.ovn_problems(external_ids).splitlines()
    facts = map(_fact, ChassisReports.ovn_facts(external_ids).split("\n"), sentences)
    found = zip(decode(external_ids), facts)
    return [fault for fault, fact in found if isinstance(fact, MissingIpsecFiles | StoppedIpsecMonitor)]


def _fault(sentence: str, subject: str, fact_line: str) -> Fault:
    prefix, _, name = subject.partition(":")
    kind = _SUBJECTS.get(prefix)
    fact = _fact(fact_line, sentence)
    remedy = () if fact is None else (fix_for(fact),)
    if kind in (Kind.MISSING_BRIDGE, Kind.YIELDING_GATEWAY):
        return Fault(sentence, remedy=remedy, kind=kind, network=name, is_warning=is_expected(fact))
    return Fault(sentence, remedy=remedy, kind=kind, port=name if kind else "")


def _fact(line: str, sentence: str) -> HostFact | None:
    """None if the line is invalid, is of a later release, or is left over from another fault after a downgrade."""
    checksum, _, text = line.partition(" ")
    if checksum != _checksum(sentence):
        return None
    try:
        fact: HostFact = msgspec.json.decode(text, type=HostFact)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return None
    return fact
