"""Guesses the rules of a security group from its ACLs. It is the reverse of `groups.py`."""

from __future__ import annotations

import re
from typing import Any

from pyovn.topology.groups import ALLOW, IN, OUT, Direction
from pyovn.topology.rows import Row

_CONDITION = re.compile(
    r"""
    (?: ip[46]\.(?:src|dst)\ ==\ (?P<peers>\{[^}]*\}|\S+) (?:\ &&\ |$) )?
    (?: (?P<protocol>ip|icmp|tcp|udp|sctp)
      | (?P<listed>tcp|udp|sctp)\.dst\ ==\ (?P<ports>\{[0-9, ]*\}|[0-9]+)
      | (?P<low>[0-9]+)\ <=\ (?P<ranged>tcp|udp|sctp)\.dst\ <=\ (?P<high>[0-9]+)
    )?
    """,
    re.VERBOSE,
)


def rules_of(group: str, acls: list[Row]) -> dict[str, Any]:
    """The keys `allow_in`, `allow_out` and `log`."""
    keys: dict[str, Any] = {}
    for direction in (IN, OUT):
        members = f"{direction.port_field} == @{group} && "
        own = [
            acl for acl in acls if acl["direction"] == direction.pipeline and (acl["match"] or "").startswith(members)
        ]
        drops = [acl for acl in own if (acl["action"], acl["match"]) == ("drop", f"{members}ip")]
        if not drops:
            continue
        allows = (acl for acl in own if (acl["priority"], acl["action"]) == (ALLOW, "allow-related"))
        rules = (_rule(acl["match"].removeprefix(members), direction) for acl in allows)
        keys[direction.key] = sorted(set(filter(None, rules)))
        if drops[0]["log"]:
            keys["log"] = True
    return keys


def _rule(condition: str, direction: Direction) -> str:
    """The rule for the condition of an ACL; empty if there is none."""
    found = _CONDITION.fullmatch(condition)
    if not found:
        return ""
    if found["listed"]:
        traffic = f"{found['listed']}/{found['ports'].strip('{}').replace(' ', '')}"
    elif found["ranged"]:
        traffic = f"{found['ranged']}/{found['low']}-{found['high']}"
    else:
        traffic = "any" if found["protocol"] in (None, "ip") else found["protocol"]
    if not found["peers"]:
        return traffic
    peers = re.sub(r"\$([\w.]+)_ip[46]", r"\1", found["peers"].strip("{}"))
    return f"{traffic} {direction.preposition} {peers}"
