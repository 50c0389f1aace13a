"""Formats commands, names and lists for the output."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from pyovn.catalogue.fix import Blank, Fix, Need, atom, command, nbctl, with_blanks
from pyovn.catalogue.hosts import title_of
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.schemas import sb

CIDR = Blank("CIDR")
"""The placeholder for the addresses that the user means by `internet`."""
_DIGITS = re.compile("[0-9]+")


def nbctl_rule(*words: object, match: str, verdict: str, ipv6: bool, need: Need | None = None) -> Fix:
    """The command that adds an ACL or a policy. If the match has the placeholder `CIDR`, a test uses all addresses."""
    version = 6 if ipv6 else 4
    widest = match.replace(f"== {CIDR}", f"== {any_address(version)}")
    if widest == match:
        return nbctl(*words, match, verdict, need=need)
    change = (*map(str, words), widest, verdict)
    return nbctl(*words, with_blanks(match, CIDR), verdict, need=need, change=change, notes=(cidr_note(version),))


def any_address(version: int) -> str:
    return "::/0" if version == 6 else "0.0.0.0/0"


def cidr_note(version: int) -> str:
    return (
        f"replace {CIDR} by the addresses to allow; a test uses {any_address(version)}, which is everybody, "
        "also other VMs"
    )


def set_port(name: str, column: str, value: str, **settings: Any) -> Fix:
    """The command that sets a column of a switch's port, or one key of it."""
    return nbctl("set", "Logical_Switch_Port", name, f"{column}=" + atom(value), **settings)


def vsctl(*words: object, **settings: Any) -> Fix:
    return command("ovs-vsctl", *words, **settings)


def called(named: Datapath | LogicalPort) -> str:
    """The display name of a switch, a router or a port."""
    return named.friendly or named.name


def place(datapath: Datapath) -> str:
    """The kind and name of a datapath, such as `switch web`."""
    return f"{'router' if datapath.is_router else 'switch'} {called(datapath)}"


def nearest(text: str, names: Iterable[str], likeness: float) -> list[str]:
    """Up to three names that are similar to a text, the closest first."""
    from difflib import get_close_matches

    spellings = {name.lower(): name for name in sorted(names)}
    return [spellings[name] for name in get_close_matches(text.lower(), spellings, 3, likeness)]


def in_order(names: Iterable[str]) -> list[str]:
    """Names in natural order, with vm2 before vm10."""
    return sorted(names, key=lambda name: (_DIGITS.sub(lambda found: found[0].zfill(12), name), name))


def missing_zone(port: sb.PortBinding, chassis: sb.Chassis | None) -> str:
    """The sentence for a path that passes a remote port whose zone was not given.

    A node of ovn-kubernetes is a zone of its own.
    """
    host = port.external_ids.get("node") or (title_of(chassis) if chassis else "")
    zone = f"the availability zone of {host}" if host else "another availability zone"
    return f"{port.logical_port} leads to {zone}; add that zone's ovnnb_db.db with --nb, and its ovnsb_db.db with --sb"
