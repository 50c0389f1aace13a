"""The kinds of faults, and their fixes."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from enum import Enum
from shlex import join
from typing import NamedTuple

from pyovn.core.value import Value

_BLANK = re.compile(
    r"\b(?:DEVICE|EXTERNAL_IP|HOST|IP|IPV[46]|KEY|MAC|MATCH|NETWORK|NEXTHOP|OPTIONS|PORT|ROUTER(?:PORT)?|SUBNET|SWITCH|VLAN|VM)\b"
)


class Kind(Enum):
    """Each value is the description in pyovn-checks(7)."""

    TUNNEL_TYPE = "Two hosts have no tunnel type in common."
    TRANSPORT_ZONE = "Two hosts have no transport zone in common."
    ADDRESS_FAMILY = "One host has only IPv4 tunnel endpoints, and another only IPv6 ones."
    LOOPBACK_ENDPOINT = "A tunnel endpoint is a loopback address, and another host's is not."
    TUNNEL_KEY = "The tunnel key of a switch, router or port is too large for VXLAN."
    BRIDGE_MAPPING = "A host maps no bridge to a physical network that it needs."
    MISSING_BRIDGE = "A bridge mapping names a bridge that does not exist."
    MISSING_LOCALNET = "The switch by which a gateway's traffic should leave has no localnet port."
    UNCLAIMED_PORT = "None of the hosts to which a gateway or VM is assigned has bound it."
    CHANGED_HOSTNAME = "Ports request a host by a name that has gained or lost its domain."
    TWO_OWNERS = "Two VMs, routers or floating IPs answer for one IP or MAC address on a physical network."
    DUPLICATE_ADDRESS = "Two ports of one switch have the same IP or MAC address."
    REQUESTED_CHASSIS = "A port's requested-chassis excludes the host that has its interface or its parent port."
    MISSING_INTERFACE = "No interface has a port's name as its iface-id."
    INTERFACE_VERSION = "The iface-id-ver of an interface is not that of its port."
    REMOTE_PORT = "A port of another availability zone has no host."
    TRANSIT_GATEWAY = "A distributed router has no gateway chassis on a transit switch."
    BFD_WITHOUT_HOST = "A BFD session is on a router port that has no gateway chassis."
    FORBIDDEN_VIRTUAL_IP = "The port security of a virtual port's parents does not allow its address."
    SENDER_GROUP = "A to-lport ACL selects senders by a port group, which has only the members on the receiver's host."
    UNMAPPED_BACKEND = "A backend of a VIP with a health check has no entry in ip_port_mappings."
    PROBE_SOURCE = "The source of a backend's health checks is not a free address of its subnet."
    MAC_ADDRESS = "A VM has another MAC address than its port."


class Need(Value, frozen=True):
    """A change that would let the traffic pass."""


class Rebind(Need, frozen=True):
    """Request the host that has the port's interface."""

    port: str
    host: str


class Command(str):
    """A command line that changes the northbound database, directly or through a cloud."""

    words: tuple[str, ...]
    """The arguments of `ovn-nbctl` that make the same change."""
    is_complete: bool
    """Whether `words` are known, so that the command can be tested."""
    need: Need | None
    """The command's purpose, for a cloud that has its own commands."""
    notes: tuple[str, ...]

    def __new__(cls, text: str, words: Iterable[object] | None = None, *, need: Need | None = None, notes: tuple[str, ...] = ()) -> Command:
        made = super().__new__(cls, text)
        made.words, made.need, made.notes = tuple(map(str, words or ())), need, notes
        made.is_complete = words is not None and not any(map(_BLANK.search, made.words))
        return made


class Fix(NamedTuple):
    """A command. Upper-case words in it are placeholders."""

    words: tuple[str, ...]
    host: str = ""
    """The host on which to run it."""
    advice: str = ""
    need: Need | None = None
    otherwise: str = ""
    """Another command line, which follows the advice."""

    def line(self, here: str = "") -> str:
        """The command line for a user on the host `here`. It is a `Command` if it proposes a northbound change."""
        comments = [f"on {self.host}"] if self.host not in ("", here) else []
        if self.advice:
            comments.append(f"{self.advice} {self.otherwise}".strip())
        text = f"{join(self.words)}  # {'; '.join(comments)}" if comments else join(self.words)
        if self.words[0] == "ovn-nbctl":
            return Command(text, self.words[1:], need=self.need)
        if isinstance(self.otherwise, Command):
            return Command(text)
        line = HostCommand(text)
        line.fix = self
        return line


class HostCommand(str):
    """The command line of a `Fix` for a host."""

    fix: Fix


def as_seen_on(host: str, line: str) -> str:
    """A command line for a user on this host."""
    return line.fix.line(host) if isinstance(line, HostCommand) else line


def northbound_fix(*words: str) -> Fix:
    return Fix(("ovn-nbctl", *words))


def setting_fix(host: str, key: str, value: str, advice: str = "") -> Fix:
    """The command that changes a setting of a host. An empty value removes it."""
    if not value:
        return Fix(("ovs-vsctl", "remove", "Open_vSwitch", ".", "external_ids", key), host, advice)
    quoted = value if re.fullmatch(r"[\w.,:-]+", value) else json.dumps(value, ensure_ascii=False)
    return Fix(("ovs-vsctl", "set", "Open_vSwitch", ".", f"external_ids:{key}={quoted}"), host, advice)


def atom(text: str) -> str:
    """Quote a string as a value for `set` and `add`."""
    return text if re.fullmatch(r"[\w.-]+", text) else json.dumps(text, ensure_ascii=False)
