"""`dpctl/ipf-…`: settings and counters of fragments in connection tracking."""

from __future__ import annotations

from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.commands.connections import python_conntrack
from pyovn.vswitch.commands.datapaths import datapath_command
from pyovn.vswitch.conntrack.fragments import KINDS, Fragments
from pyovn.vswitch.switch import Switch

VERSIONS = {"v4": 4, "v6": 6}
MIN_SIZE = 400
MAX_FRAGMENTS = 5000
MAX_SIZE = 0xFFFFFFFF
"""The highest minimum fragment size. Open vSwitch stores it in 32 bits."""


def _fragments(switch: Switch) -> Fragments:
    return python_conntrack(switch).fragments


def _version(words: list[str]) -> int:
    for word in words:
        if word in VERSIONS:
            return VERSIONS[word]
    raise CommandRefused("parameter missing: v4 for IPv4 or v6 for IPv6 (Invalid argument)")


def show(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ipf-get-status [DATAPATH] [-m]`."""
    fragments = _fragments(switch)
    lines = ["Fragmentation Module Status", "-" * 27]
    lines += [f"{name} enabled: {fragments.enabled[version]:d}" for name, version in VERSIONS.items()]
    lines += [
        f"max num frags (v4/v6): {fragments.max_waiting}",
        f"num frag: {sum(fragments.counts.values()) + fragments.in_kernel}",
    ]
    for name, version in VERSIONS.items():
        lines.append(f"min {name} frag size: {fragments.min_size[version]}")
        lines += [f"{name} frags {kind}: {fragments.seen[version, kind]}" for kind in KINDS]
    return "".join(f"        {line}\n" for line in lines)


def enable(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ipf-set-enabled [DATAPATH] v4|v6`."""
    _fragments(switch).enabled[_version(words)] = True
    return "enabling fragmentation reassembly successful\n"


def disable(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ipf-set-disabled [DATAPATH] v4|v6`."""
    _fragments(switch).enabled[_version(words)] = False
    return "disabling fragmentation reassembly successful\n"


def set_min_size(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ipf-set-min-frag [DATAPATH] v4|v6 BYTES`."""
    name, size = words[-2:]
    version = _version([name])
    if not (size.isascii() and size.isdecimal()):
        raise CommandRefused("parameter missing for minimum fragment size (Invalid argument)")
    if len(size) > len(str(MAX_SIZE)) or int(size) > MAX_SIZE:
        raise CommandRefused("requested minimum fragment size too large (Invalid argument)")
    if int(size) < MIN_SIZE:
        raise CommandRefused("requested minimum fragment size too small; see documentation (Operation not permitted)")
    _fragments(switch).min_size[version] = int(size)
    return "setting minimum fragment size successful\n"


def set_max_waiting(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/ipf-set-max-nfrags [DATAPATH] COUNT`."""
    if not words[-1].isdecimal() or int(words[-1]) > MAX_FRAGMENTS:
        raise CommandRefused("setting maximum fragments failed (Operation not permitted)")
    _fragments(switch).max_waiting = int(words[-1])
    return "setting maximum fragments successful\n"


COMMANDS = (
    datapath_command("dpctl/ipf-get-status", "[dp] [-m | --more]", 0, 2, show),
    datapath_command("dpctl/ipf-set-enabled", "[dp] v4 | v6", 1, 2, enable),
    datapath_command("dpctl/ipf-set-disabled", "[dp] v4 | v6", 1, 2, disable),
    datapath_command("dpctl/ipf-set-min-frag", "[dp] v4 | v6 minfragment", 2, 3, set_min_size),
    datapath_command("dpctl/ipf-set-max-nfrags", "[dp] maxfrags", 1, 2, set_max_waiting),
)
