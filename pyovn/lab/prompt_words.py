"""Analyzes lines typed at the prompt: replaces names by addresses, detects configuration changes, and offers Tab completions."""

from __future__ import annotations

import re
from collections.abc import Iterable

from pyovn.lab.cloud import OUTSIDE, Cloud
from pyovn.lab.link import UNITS
from pyovn.lab.net_tools.programs import TOOLS
from pyovn.lab.ovn_tools.programs import MAINS

_CLIENT = re.compile(r"(?<![\w./-])(?:ping6?|arping|traceroute6?|tracepath|curl|wget|nc|ncat|iperf3?) [^;|&<>]*")
_NAME = re.compile(r"(?:(?<= )(?<!-[Iio] )|(?<=://))[\w-]+(?![\w.-])")
_CHANGING = re.compile(
    r"\b(?:ov[ns]-[a-z-]*ctl|vtep-ctl|ip|tc|route)\b[^|]*"
    r"(?<![\w=])(?:add|set|del|delete|create|destroy|remove|clear|replace|change|mod|flush)\b"
    r"|\b(?:dhclient|mkdir|tee|cd|export)\b|http\.server|\bsysctl\b.*=|^\w+=|\b(?:echo|printf|cat)\b.*>"
)
DAEMONS = ("ovn-controller", "ovn-northd", "ovs-vswitchd")


def is_ovn_program(word: str) -> bool:
    """Whether a command name is one of the OVN and Open vSwitch programs."""
    return word in MAINS


def changes(command: str) -> bool:
    """Whether a command line changes the configuration, so that `save` must write it to the topology file."""
    return _CHANGING.search(command) is not None


def with_addresses(cloud: Cloud, command: str) -> str:
    """Replace VM and host names by their addresses in the arguments of ping, curl and other network clients."""
    known = {name: [address] for name, address in cloud.addresses.items()}
    known |= {name: list(map(str, vm.addresses)) for name, vm in cloud.vms.items()}
    if OUTSIDE in cloud.switches:
        known[OUTSIDE] = list(map(str, cloud.switches[OUTSIDE].numbered(1)))

    def address(name: re.Match[str]) -> str:
        program, *words = name.string.split()
        mark = ":" if "-6" in words or program.endswith("6") else "." if "-4" in words else ""
        found = next((each for each in known.get(name[0], ()) if mark in each), name[0])
        return f"[{found}]" if ":" in found and program in ("curl", "wget") else found

    return _CLIENT.sub(lambda client: _NAME.sub(address, client[0]), command)


def completions(cloud: Cloud, commands: Iterable[str], line: str) -> list[str]:
    """The Tab completions for the last word of a line."""
    *before, begun = re.split(r"\s+", line.lstrip())
    names = [*cloud.vms, *cloud.shells()]
    match before:
        case []:
            words = [*commands, *names, *(MAINS if begun else ())]
        case [name] if name in names:
            words = [*(tool for tool in TOOLS if not tool.endswith("6")), "ip", *(MAINS if name in cloud.addresses else ())]
        case ["stop" | "start", *host]:
            words = list(DAEMONS if host else cloud.hosts())
        case ["links", _, *_]:
            words = ["up", "down", *(f"{setting}=" for setting in UNITS)]
        case [*_, program] if program.endswith(("bctl", "vsctl")) and program in MAINS:
            words = re.findall(r"^[^,]*,([^,]+),", cloud.sh(cloud.hosts()[0], f"{program} --commands").out, re.MULTILINE)
        case _:
            words = [*names, *cloud.switches, *cloud.routers] if "ovn-" in line else names
    return sorted({word for word in words if word.startswith(begun)})
