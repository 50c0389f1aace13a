"""Analyzes lines typed at the prompt: replaces names by addresses, detects configuration changes, and offers Tab
completions.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from pyovn.lab.cloud import Cloud
from pyovn.lab.link import UNITS
from pyovn.lab.ovn_tools.programs import MAINS
from pyovn.lab.unix.net.programs import TOOLS
from pyovn.lab.vm_command import KEYS as VM_KEYS

_CLIENT = re.compile(r"(?<![\w./-])(?:ping6?|arping|traceroute6?|tracepath|curl|wget|nc|ncat|iperf3?) [^;|&<>]*")
_NAME = re.compile(r"(?:(?<= )(?<!-[Iio] )|(?<=://))\w[\w./-]*")
_CHANGING = re.compile(
    r"\b(?:ov[ns]-[a-z-]*ctl|vtep-ctl|ip|tc|route)\b[^|]*"
    r"(?<![\w=])(?:add|set|del|delete|create|destroy|remove|clear|replace|change|mod|flush)\b"
    r"|\b(?:dhclient|mkdir|tee|cd|export)\b|http\.server|\bsysctl\b.*=|^\w+=|\b(?:echo|printf|cat)\b.*>"
)
DAEMONS = ("ovn-controller", "ovn-northd", "ovs-vswitchd")


def is_ovn_program(word: str) -> bool:
    """Whether a command name is one of the OVN and Open vSwitch programs."""
    return word in MAINS


def may_change_northbound(command: str) -> bool:
    return "nbctl" in command or "ovsdb-client" in command


def changes(command: str) -> bool:
    """Whether a command line changes the configuration of a host or VM, by its words.

    `save` writes such lines to a topology file.
    """
    return _CHANGING.search(command) is not None


def with_addresses(cloud: Cloud, command: str) -> str:
    """Replace VM and host names by their addresses in the arguments of ping, curl and other network clients."""

    def address(word: re.Match[str]) -> str:
        program, *words = word.string.split()
        # A name may contain a slash, but so does a URL.
        name = word[0] if cloud.has(word[0]) else word[0].partition("/")[0]
        if not cloud.has(name):
            return word[0]
        addresses = cloud.find(name).addresses
        if "-6" in words or program.endswith("6"):
            addresses = tuple(each for each in addresses if each.version == 6)
        elif "-4" in words:
            addresses = tuple(each for each in addresses if each.version == 4)
        if not addresses:
            return word[0]
        is_bracketed = addresses[0].version == 6 and program in ("curl", "wget")
        found = f"[{addresses[0]}]" if is_bracketed else str(addresses[0])
        return found + word[0].removeprefix(name)

    return _CLIENT.sub(lambda client: _NAME.sub(address, client[0]), command)


def completions(cloud: Cloud, commands: Iterable[str], line: str) -> list[str]:
    """The Tab completions for the last word of a line."""
    *before, begun = re.split(r"\s+", line.lstrip())
    names = cloud.names()
    match before:
        case []:
            words = [*commands, *names, *(MAINS if begun else ())]
        case [name] if name in names:
            words = [*(tool for tool in TOOLS if not tool.endswith("6")), "ip", *(MAINS if cloud.is_host(name) else ())]
        case ["stop" | "start", *host]:
            words = list(DAEMONS) if host else [name for name in names if cloud.is_host(name) or name in cloud.vms]
        case ["drain", _, *_] if begun.startswith("-"):
            words = ["--gateway"]
        case ["migrate", _] | ["drain", *_]:
            words = [name for name in names if cloud.is_host(name)]
        case ["vm", _, *_]:
            words = [f"{key}=" for key in VM_KEYS]
        case ["links", _, *_]:
            words = ["up", "down", *(f"{setting}=" for setting in UNITS)]
        case [*_, program] if program.endswith(("bctl", "vsctl")) and program in MAINS:
            words = re.findall(
                r"^[^,]*,([^,]+),", cloud.sh(cloud.hosts()[0], f"{program} --commands").out, re.MULTILINE
            )
        case _:
            words = [*names, *cloud.switches, *cloud.routers] if "ovn-" in line else names
    return sorted({word for word in words if word.startswith(begun)})
