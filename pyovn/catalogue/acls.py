"""The ACL that works only while its sender and its receiver are on one host."""

from __future__ import annotations

import re

from pyovn.catalogue.evidence import Evidence, Row, evidence_of
from pyovn.catalogue.fault import Kind, Need, atom, northbound_fix
from pyovn.schemas import nb

_SENDERS = re.compile(r"\binport\s*==\s*@([\w.]+)")
_RECEIVERS = re.compile(r"\boutport\s*==\s*@([\w.]+)")
_OR = r"[\s)]*\|\|[\s(]*"
_EITHER_PORT = re.compile(f"{_SENDERS.pattern}{_OR}{_RECEIVERS.pattern}|{_RECEIVERS.pattern}{_OR}{_SENDERS.pattern}")


def sender_groups(acl: nb.ACL) -> list[str]:
    """The port groups with which a `to-lport` ACL compares `inport`."""
    return _SENDERS.findall(acl.match) if acl.direction == "to-lport" else []


def receiver_groups(acl: nb.ACL) -> list[str]:
    """The port groups of an ACL's receivers. `inport == @g || outport == @g`, as in LXD's default rule, does not pair any groups."""
    return _RECEIVERS.findall(_EITHER_PORT.sub("", acl.match))


def only_local_senders(acl: nb.ACL, group: str, need: Need | None = None) -> Evidence:
    """The fault of an ACL whose `group` of senders has a member on another host than a receiver. `need` is the alternative for a cloud."""
    sentence = f"inport == @{group} in the to-lport ACL {acl.priority} matches only senders on the receiver's host"
    by_address = _SENDERS.sub(r"(ip4.src == $\1_ip4 || ip6.src == $\1_ip6)", acl.match)
    fix = northbound_fix("set", "ACL", acl.uuid, f"match={atom(by_address)}")._replace(advice="this relies on port security", need=need)
    return evidence_of(Kind.SENDER_GROUP, sentence, Row("ACL", acl.name or f"to-lport {acl.priority}", "match", acl.uuid), fix)
