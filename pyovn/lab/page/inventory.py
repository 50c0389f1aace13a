"""The hosts, addresses and network cards that a page mentions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network

from pyovn.lab.page.compare import UUID
from pyovn.lab.page.steps import Step
from pyovn.lab.underlay import UPLINK

MAX_HOSTS = 50
ALONE = "node1"
"""The host name used for a page that names no hosts."""

_IP = r"(?<![\w.])(\d{1,3}(?:\.\d{1,3}){3})(?![\w.]*\d)"
ADDRESS = re.compile(_IP, re.ASCII)
_PREFIX = re.compile(_IP + r"/(\d{1,2})", re.ASCII)
_HOST = r"[A-Za-z][\w-]*(?:\.[A-Za-z][\w-]*)*"
_MAC = r"(?:\w\w:){5}\w\w"
_LISTED = re.compile(
    rf"(?:[-*+|>\s]|\d+[.)])*\**`?({_HOST})`?\**\s*(?:[:：|,(]|-+>?|–|—)?\s*(?:{_MAC}[\s|]+)?`?{_IP}", re.ASCII
)
_HOSTS_FILE = re.compile(rf"\s*{_IP}\s+({_HOST})(?:\s+{_HOST})*\s*(?:#.*)?")
_BESIDE = re.compile(rf"(?<![\w.-])({_HOST})`? ?[(（]{_IP}[)）/]", re.ASCII)
_SHOWN = re.compile(rf"hostname: \"?({_HOST})\"?\s+Encap \w+\s+ip: \"?{_IP}")
_NAMED = re.compile(rf"Chassis \"?({_HOST})\"?\s+hostname: \"?({_HOST})")
_COLUMN = re.compile(rf"hostname=\"?({_HOST})\"?,.*?ovn-encap-ip=\"?{_IP}")
CHASSIS = re.compile(
    rf"(?:options:chassis|[\w-]*(?:redirect|requested|l2gateway)-chassis|options:\w+-chassis)=\"?({_HOST})"
    rf"|lrp-set-gateway-chassis\s+\S+\s+({_HOST})|ha-chassis-group-add-chassis\s+\S+\s+({_HOST})"
)
_ROLE = re.compile(
    r"(?<![\w.-])((?:[a-z][a-z_-]{0,40})?(?:node|host|server|compute|controller|central|master|worker|hv|hypervisor|"
    r"chassis)[-_]?\w*\d[\w-]*)(?![\w.-]|:\d)",
    re.IGNORECASE | re.ASCII,
)
_MADE = re.compile(
    r"(?:ls-add|lr-add|lsp-add\s+\S+|lrp-add\s+\S+|netns add|add-br|add-port\s+\S+|chassis-add|lb-add|"
    r"ha-chassis-group-add)\s+(\S+)|\bname=(\S+)"
)
_NIC = r"((?:en[a-z]{1,2}|eth|em|if|bond|team|p\d+p)\d\w*)"
_CARD = re.compile(rf"add-port\s+\S+\s+{_NIC}(?=\s|$)(?!.*\btype=)")
_TAP = re.compile(r"add-port\s+\S+\s+((?:tap|vnet|vif)\d+(?:\.\d+)?)(?=\s|$)(?!.*\btype=)")
_OWN_CARD = re.compile(
    rf"(?:(?<!\w )ip\s+(?:-\S+\s+)*(?:a|addr|address)\s+(?:show|list|sh?|ls)\s+(?:dev\s+)?|(?<!\w )ifconfig\s+){_NIC}"
)
_CAPTURED = re.compile(rf"^(?:sudo )?tcpdump .*-\w*i ?{_NIC}", re.MULTILINE)
_CARD_ROW = re.compile(rf"\b{_NIC}\s+{_IP}", re.ASCII)
_REMOTE = re.compile(rf"ovn-remote=\"?(?:tcp|ssl):{_IP}")
_ENCAP = re.compile(rf"ovn-encap-ip=\"?{_IP}")
_OUTSIDE = re.compile(r"client|external|outside|internet|laptop", re.IGNORECASE)
_NO_HOST = re.compile(
    r"ip|inet|address|gateway|network|subnet|ping|port|via|from|to|vm\d*|mac|dns|eth\d+|en\w+\d+|br-.*", re.IGNORECASE
)
ALL = re.compile(
    r"\b(?:all|each|every|both|any)(?:[- _]of[- _]the|[- _]the)?[- _]?(?:\w+[- _])?"
    r"(?:nodes?|hosts?|servers?|machines?|chassis|hypervisors?)\b"
    r"|(?:所有|每个|各个?|全部)(?:节点|主机|机器|服务器)|(?:全て|すべて|各|全)(?:の)?(?:ノード|ホスト|サーバ)"
    r"|\b(?:alle[rn]?|jede[mnr]?|tous les|chaque|todos los|cada|tutti i|все|каждом) "
    r"(?:knoten|hosts?|n[oœ]e?uds?|nodos?|nodi|узл\w+|server)\b",
    re.IGNORECASE,
)
"""Matches phrases such as `all nodes`, in several languages."""


@dataclass(slots=True)
class Inventory:
    """The hosts and devices that a page mentions.

    `hosts` maps each name to its address, or to "" if the page gives none.
    """

    hosts: dict[str, str] = field(default_factory=dict)
    central: str = ""
    remotes: tuple[str, ...] = ()
    """The addresses that the page uses in `ovn-remote`."""
    uplink: str = UPLINK
    """The name of the network card that has a host's underlay address."""
    cards: tuple[str, ...] = ()
    """The network cards that the page adds to bridges, other than `uplink`."""
    taps: tuple[str, ...] = ()
    """The TAP devices that the page adds to bridges without creating them."""
    machines: frozenset[str] = frozenset()
    """Hosts outside the overlay."""
    chassis: dict[str, str] = field(default_factory=dict)
    """The chassis name of each host, where it differs from the host name."""
    prefixes: tuple[IPv4Network, ...] = ()
    full_names: dict[str, str] = field(default_factory=dict)
    """The fully qualified name of each host, if the page shows both its short and its full name."""
    has_zones: bool = False
    """Whether the page uses OVN interconnection, where each availability zone has its own databases."""

    def network_of(self, address: str) -> IPv4Network:
        """An address's subnet as the page gives it, or else its /24."""
        own = IPv4Address(address)
        return next((prefix for prefix in self.prefixes if own in prefix), IPv4Network((address, 24), strict=False))

    def named(self, text: str) -> list[str]:
        """The first group of adjacent host names in a text, such as `node1, node2 and node3`."""
        mentioned: list[str] = []
        end = 0
        names = "|".join(re.escape(name) for name in sorted(self.hosts, key=len, reverse=True))
        if not names:
            return []
        for match in re.finditer(rf"(?<![\w.-])(?:{names})(?![\w-]|\.\w)", text, re.ASCII):
            if mentioned and (match.start() - end > 6 or ":" in text[end : match.start()]):
                break
            mentioned.append(match[0])
            end = match.end()
        return list(dict.fromkeys(mentioned))


def find_cast(text: str, steps: list[Step]) -> Inventory:
    """Infer the `Inventory` of a page from its text and its commands."""
    commands = "\n".join(step.command.replace("\\\n", " ") for step in steps)
    created = {name.strip("\"'") for match in _MADE.findall(commands) for name in match if name}
    addresses = [address for address in _REMOTE.findall(commands) if _valid(address)]
    cast = Inventory(remotes=tuple(dict.fromkeys(addresses)), prefixes=tuple(dict.fromkeys(_prefixes(text))))
    for name, address in _hosts(text, steps, commands):
        if name in created or _NO_HOST.fullmatch(name) or ALL.fullmatch(name) or len(cast.hosts) >= MAX_HOSTS:
            continue
        if not ADDRESS.fullmatch(name) and "." in name and name.partition(".")[0] in cast.hosts:
            cast.full_names[name.partition(".")[0]] = name
            name = name.partition(".")[0]
        taken = address in cast.hosts.values()
        cast.hosts[name] = cast.hosts.get(name, "") or ("" if taken or not _valid(address) else address)
    cards = [card for card in _CARD.findall(commands) if not re.search(rf"link add.*\b{card}\b", commands)]
    own = [*_OWN_CARD.findall(commands), *_CAPTURED.findall(commands)]
    rows = {address: card for card, address in _CARD_ROW.findall(text)}
    written = next((rows[address] for address in cast.hosts.values() if address in rows), "")
    cast.uplink = next((card for card in [*own, written] if card and card not in cards), UPLINK)
    cast.cards = tuple(dict.fromkeys(card for card in cards if card != cast.uplink))
    cast.taps = tuple(
        dict.fromkeys(name for name in _TAP.findall(commands) if not re.search(rf"tuntap add.*\b{name}\b", commands))
    )
    cast.machines = frozenset(_machines(cast, steps))
    if cast.machines == cast.hosts.keys():
        cast.hosts[ALONE] = ""
    cast.has_zones = "ovn-ic" in commands
    cast.central = _central(cast, steps)
    cast.chassis = {
        host: name for name, host in _NAMED.findall(text)[::-1] if name != host and not re.fullmatch(UUID, name)
    }
    return cast


def _valid(address: str) -> bool:
    try:
        own = IPv4Address(address)
    except ValueError:
        return False
    return not (own.is_loopback or own.is_unspecified or own.is_multicast or own == IPv4Address("255.255.255.255"))


def _prefixes(text: str) -> Iterator[IPv4Network]:
    for address, length in dict.fromkeys(_PREFIX.findall(text)):
        if _valid(address) and 8 <= int(length) < 32:
            yield IPv4Network((address, int(length)), strict=False)


def _hosts(text: str, steps: list[Step], commands: str) -> Iterator[tuple[str, str]]:
    """Yield the page's host names, each with its address or "". The most reliable sources come first."""
    prompts = dict.fromkeys(step.host for step in steps if step.host)
    prose = [line for step in steps for line in step.above]
    yield from ((name, _encap_of(name, steps)) for name in prompts)
    for line in text.splitlines():
        if match := _LISTED.match(line):
            if _is_host_name(match[1]):
                yield match[1], match[2]
        elif (match := _HOSTS_FILE.fullmatch(line)) and _valid(match[1]):
            yield match[2], match[1]
    yield from ((name, address) for name, address in _BESIDE.findall(text) if name in prompts)
    for pattern in (_SHOWN, _COLUMN):
        yield from pattern.findall(text)
    yield from ((name, "") for match in CHASSIS.findall(commands) for name in match if name)
    yield from ((name, _encap_after(name, steps)) for line in dict.fromkeys(prose) for name in _ROLE.findall(line))
    yield from ((address, address) for step in steps for address in _unnamed(step))


def _is_host_name(name: str) -> bool:
    """Whether the word before an address is a host name: it contains a digit, or is a role such as `master`."""
    return (
        re.search(r"\d", name) is not None
        or re.fullmatch(r"(?i)master|controller|central|client|outside", name) is not None
    )


def _encap_of(name: str, steps: Iterable[Step]) -> str:
    """The `ovn-encap-ip` that a command at this host's prompt sets."""
    return next((match[1] for step in steps if step.host == name and (match := _ENCAP.search(step.command))), "")


def _encap_after(name: str, steps: Iterable[Step]) -> str:
    """The `ovn-encap-ip` of the first command for which the line of text directly above names this host."""
    found = (
        match[1]
        for step in steps
        if any(name in line for line in step.above[:1]) and (match := _ENCAP.search(step.command))
    )
    return next(found, "")


_ADDRESSED = re.compile(
    rf"(?:\b(?:on|host|machine|server|node|client)|主机|节点|机器|ホスト|マシン|在|以)\s*{_IP}|{_IP}\s*(?:\b(?:host|machine|server|"
    r"node)|主机|节点|机器|ホスト|マシン)",
    re.ASCII,
)


def _unnamed(step: Step) -> Iterator[str]:
    """For a client command such as `ping` without a prompt, the addresses with which the text above it identifies the
    host, as in `on 10.0.0.1`.
    """
    if not step.host and re.match(r"(?:sudo )?(?:ping|curl|ip route|traceroute|wget|nc)\b", step.command):
        for line in step.above[:2]:
            yield from (address for match in _ADDRESSED.findall(line) for address in match if address)


def _machines(cast: Inventory, steps: list[Step]) -> Iterator[str]:
    """The hosts outside the overlay.

    These are hosts that are known only by their address, and hosts that have a name like `client` and run no OVN or OVS
    command.
    """
    busy = {step.host for step in steps if re.search(r"\bov[ns]-", step.command)}
    for name in cast.hosts:
        if ADDRESS.fullmatch(name) or (_OUTSIDE.search(name) and name not in busy):
            yield name


def _central(cast: Inventory, steps: list[Step]) -> str:
    """Guess which host runs the databases."""
    nodes = [name for name in cast.hosts if name not in cast.machines]
    typed = [
        step.host
        for step in steps
        if re.search(r"set-connection|start_northd|ovn-central", step.command) and step.host in nodes
    ]
    reached = [name for name in nodes if cast.hosts[name] in cast.remotes]
    called = [name for name in nodes if re.search(r"central|master|control", name)]
    asked = [step.host for step in steps if re.search(r"\bovn-[ns]bctl\b", step.command) and step.host in nodes]
    return next(iter([*typed, *reached, *called, *asked, *nodes]), "")
