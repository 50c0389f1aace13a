"""Formats commands, names and lists for the output."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from shlex import quote

from pyovn.catalogue.fault import Command as Command
from pyovn.catalogue.fault import Need
from pyovn.catalogue.fault import atom as atom
from pyovn.core.listing import counted as counted
from pyovn.core.listing import some_of as some_of
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.schemas import sb

CIDR = "CIDR"
"""The placeholder for the addresses that the user means by `internet`."""
_DIGITS = re.compile("[0-9]+")


def command(*words: object) -> str:
    """A command line, quoted for the shell."""
    return " ".join(quote(str(word)) for word in words)


def nbctl(*words: object, need: Need | None = None) -> str:
    return Command(command("ovn-nbctl", *words), words, need=need)


def nbctl_rule(*words: object, match: str, verdict: str, ipv6: bool, need: Need | None = None) -> Command:
    """The command that adds an ACL or a policy. If the match has the placeholder `CIDR`, a test uses all addresses."""
    version = 6 if ipv6 else 4
    widest = match.replace(f"== {CIDR}", f"== {any_address(version)}")
    notes = () if widest == match else (cidr_note(version),)
    return Command(command("ovn-nbctl", *words, match, verdict), (*words, widest, verdict), need=need, notes=notes)


def any_address(version: int) -> str:
    return "::/0" if version == 6 else "0.0.0.0/0"


def cidr_note(version: int) -> str:
    return f"replace {CIDR} by the addresses to allow; a test uses {any_address(version)}, which is everybody, also other VMs"


def notes_of(remedy: Sequence[str]) -> list[str]:
    """The notes of all commands, without repetitions."""
    return list(dict.fromkeys(note for each in remedy if isinstance(each, Command) for note in each.notes))


def is_complete(remedy: Sequence[str]) -> bool:
    """Whether a remedy can be tested on a copy of the databases."""
    return bool(remedy) and all(isinstance(each, Command) and each.is_complete for each in remedy)


def set_port(name: str, column: str, value: str, need: Need | None = None) -> str:
    """The command that sets a column of a switch's port, or one key of it."""
    return nbctl("set", "Logical_Switch_Port", name, f"{column}={atom(value)}", need=need)


def vsctl(*words: object) -> str:
    return command("ovs-vsctl", *words)


def called(named: Datapath | LogicalPort) -> str:
    """The display name of a switch, a router or a port."""
    return named.friendly or named.name


def place(datapath: Datapath) -> str:
    """The kind and name of a datapath, such as `switch web`."""
    return f"{'router' if datapath.is_router else 'switch'} {called(datapath)}"


def on_host(command: str, host: str) -> str:
    """Append a shell comment that names the host on which to run a command."""
    return f"{command}  # on {host}"


def nearest(text: str, names: Iterable[str], likeness: float) -> list[str]:
    """Up to three names that are similar to a text, the closest first."""
    from difflib import get_close_matches

    spellings = {name.lower(): name for name in sorted(names)}
    return [spellings[name] for name in get_close_matches(text.lower(), spellings, 3, likeness)]


def in_order(names: Iterable[str]) -> list[str]:
    """Names in natural order, with vm2 before vm10."""
    return sorted(names, key=lambda name: (_DIGITS.sub(lambda found: found[0].zfill(12), name), name))


def missing_zone(port: sb.PortBinding, chassis: sb.Chassis | None) -> str:
    """The sentence for a path that passes a remote port whose zone was not given. A node of ovn-kubernetes is a zone of its own."""
    host = port.external_ids.get("node") or (chassis.hostname or chassis.name if chassis else "")
    zone = f"the availability zone of {host}" if host else "another availability zone"
    return f"{port.logical_port} leads to {zone}; add that zone's ovnnb_db.db with --nb, and its ovnsb_db.db with --sb"
