"""The kinds of faults, and the finding that a check returns."""

from __future__ import annotations

import json
import re
from enum import Enum
from shlex import join
from typing import NamedTuple


class Kind(Enum):
    """Each value is the description in pyovn-checks(7)."""

    TUNNEL_TYPE = "Two hosts have no tunnel type in common."
    TRANSPORT_ZONE = "Two hosts have no transport zone in common."
    ADDRESS_FAMILY = "One host has only IPv4 tunnel endpoints, and another only IPv6 ones."
    LOOPBACK_ENDPOINT = "A tunnel endpoint is a loopback address, and another host's is not."
    TUNNEL_KEY = "The tunnel key of a switch, router or port is too large for VXLAN."
    BRIDGE_MAPPING = "A host maps no bridge to a physical network that it needs."
    MISSING_BRIDGE = "A bridge mapping names a bridge that does not exist."
    UNCLAIMED_PORT = "None of the hosts to which a gateway or VM is assigned has bound it."
    CHANGED_HOSTNAME = "Ports request a host by a name that has gained or lost its domain."
    TWO_OWNERS = "Two VMs, routers or floating IPs answer for one IP or MAC address on a physical network."


class Column(NamedTuple):
    """The column that causes a fault. `row` is the row's name."""

    table: str
    row: str
    name: str
    uuid: str = ""


class Fix(NamedTuple):
    """A command. Upper-case words in it are placeholders."""

    words: tuple[str, ...]
    host: str = ""
    """The host on which to run it."""
    advice: str = ""

    def line(self, here: str = "") -> str:
        """The command line for a user on the host `here`."""
        comments = [f"on {self.host}"] if self.host not in ("", here) else []
        if self.advice:
            comments.append(self.advice)
        return f"{join(self.words)}  # {'; '.join(comments)}" if comments else join(self.words)


class Fault(NamedTuple):
    kind: Kind
    sentence: str
    column: Column
    fix: Fix


def northbound_fix(*words: str) -> Fix:
    return Fix(("ovn-nbctl", *words))


def setting_fix(host: str, key: str, value: str, advice: str = "") -> Fix:
    """The command that changes a setting of a host. An empty value removes it."""
    if not value:
        return Fix(("ovs-vsctl", "remove", "Open_vSwitch", ".", "external_ids", key), host, advice)
    quoted = value if re.fullmatch(r"[\w.,:-]+", value) else json.dumps(value, ensure_ascii=False)
    return Fix(("ovs-vsctl", "set", "Open_vSwitch", ".", f"external_ids:{key}={quoted}"), host, advice)
