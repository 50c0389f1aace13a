"""Builds the network of a tutorial from the page's `topology` block.

node node1 192.168.209.110 central           a chassis, here with the central databases
node node2 192.168.209.111
node node4 192.168.209.120 central shared    the central node of another zone, with the interconnection databases
machine client                               a physical machine without a switch
lan outside node1:ens9 client:eth0           a physical network that connects these devices
"""

from __future__ import annotations

import re
from ipaddress import IPv4Address

from pyovn.lab.network import Network
from pyovn.lab.site import LabSite

_BLOCK = re.compile(r"^```topology\n(.*?)^```", re.MULTILINE | re.DOTALL)

DEFAULT = """\
node node1 192.168.209.110 central
node node2 192.168.209.111
node node3 192.168.209.112
machine client
lan outside node1:ens9 node2:ens9 node3:ens9 client:ens9
"""
"""The topology of a page without a `topology` block."""


class TopologyError(ValueError):
    """A line of a `topology` block is invalid."""


def described(page: str) -> str | None:
    """The page's own topology, if it has one."""
    block = _BLOCK.search(page)
    return block[1] if block else None


def names(text: str) -> set[str]:
    """The names of all hosts and machines."""
    return {
        words[1] for line in text.splitlines() if len(words := line.split()) > 1 and words[0] in ("node", "machine")
    }


def build(text: str) -> Network:
    """Build the network in this process."""
    network = Network()
    populate(network, text)
    return network


def populate(network: LabSite, text: str) -> None:
    """Add the hosts and physical networks of a `topology` block. Raises `TopologyError` with the first invalid line."""
    for line in text.splitlines():
        try:
            _add(network, line.partition("#")[0].split())
        except (ValueError, KeyError) as error:
            raise TopologyError(f"topology: {line}: {error}") from None


def _add(network: LabSite, words: list[str]) -> None:
    if words[:1] == ["node"] and words[2:]:
        IPv4Address(words[2])
    match words:
        case []:
            pass
        case ["node", name, address]:
            network.node(name, address)
        case ["node", name, address, "central"]:
            network.node(name, address, central=True)
        case ["node", name, address, "central", "shared"]:
            network.node(name, address, central=True)
            network.must(name, "ovn-ctl start_ic_ovsdb")
        case ["machine", name]:
            network.machine(name)
        case ["lan", name, *ends]:
            network.lan(name, *(_end(network, end) for end in ends))
        case _:
            raise ValueError("not a node, a machine or a lan")


def _end(network: LabSite, text: str) -> tuple[str, str]:
    host, colon, device = text.partition(":")
    if not colon:
        raise ValueError(f"{text} is not HOST:DEVICE")
    if host not in network.shells():
        raise ValueError(f"there is no {host}; add it above as a node or machine")
    return host, device
