"""The ACL that works only while its sender and its receiver are on one host."""

from __future__ import annotations

import re

from pyovn.catalogue.evidence import Evidence, Row, evidence_of
from pyovn.catalogue.fault import Kind
from pyovn.catalogue.fix import Need, atom, nbctl
from pyovn.schemas import nb

_COMPARED = r"\s*==\s*(@[\w.]+|\{[^}@]*@[^}]*\})"
_SENDERS, _RECEIVERS = re.compile(rf"\binport{_COMPARED}"), re.compile(rf"\boutport{_COMPARED}")
_GROUP = re.compile(r"@([\w.]+)")
_MEMBER = re.compile(r'"(?:[^"\\]|\\.)*"|@[\w.]+')
_OR = r"[\s)]*\|\|[\s(]*"
_EITHER_PORT = re.compile(f"{_SENDERS.pattern}{_OR}{_RECEIVERS.pattern}|{_RECEIVERS.pattern}{_OR}{_SENDERS.pattern}")


def _groups(comparison: re.Pattern[str], match: str) -> list[str]:
    return _GROUP.findall(" ".join(comparison.findall(match)))


def sender_groups(acl: nb.ACL) -> list[str]:
    """The port groups with which a `to-lport` ACL compares `inport`."""
    return _groups(_SENDERS, acl.match) if acl.direction == "to-lport" else []


def _only_senders(alternatives: re.Match[str]) -> str:
    """`inport == @a || outport == @b` without its receivers, and without the senders that are also receivers."""
    receivers = _groups(_RECEIVERS, alternatives[0])
    return " || ".join(f"inport == @{group}" for group in _groups(_SENDERS, alternatives[0]) if group not in receivers)


def paired_groups(acl: nb.ACL) -> tuple[list[str], list[str]]:
    """The port groups of an ACL's senders, and of its receivers. `inport == @g || outport == @g`, as in LXD's default rule, has neither."""
    match = _EITHER_PORT.sub(_only_senders, acl.match)
    return _groups(_SENDERS, match), _groups(_RECEIVERS, match)


def _by_address(comparison: re.Match[str]) -> str:
    """A comparison of `inport` as an expression that has the addresses of its port groups instead."""
    alternatives = []
    for member in _MEMBER.findall(comparison[1]):
        name = member.removeprefix("@")
        alternatives.append(f"inport == {member}" if name == member else f"ip4.src == ${name}_ip4 || ip6.src == ${name}_ip6")
    return f"({' || '.join(alternatives)})"


def only_local_senders(acl: nb.ACL, group: str, need: Need | None = None) -> Evidence:
    """The fault of an ACL whose `group` of senders has a member on another host than a receiver. `need` is the alternative for a cloud."""
    sentence = f"inport == @{group} in the to-lport ACL {acl.priority} matches only senders on the receiver's host"
    by_address = _SENDERS.sub(_by_address, acl.match)
    fix = nbctl("set", "ACL", acl.uuid, f"match={atom(by_address)}", advice="this relies on port security", need=need)
    return evidence_of(Kind.SENDER_GROUP, sentence, Row("ACL", acl.name or f"to-lport {acl.priority}", "match", acl.uuid), fix)
