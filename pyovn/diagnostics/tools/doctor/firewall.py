"""Finds the nftables or iptables chain that drops a packet on this host.

With these rules, a datagram to UDP port 6081 matches no rule and meets the policy, so the result is the chain INPUT:

    :INPUT DROP [0:0]
    -A INPUT -p tcp --dport 22 -j ACCEPT

A rule that cannot be evaluated ends the search in its chain, so a chain is named only if it certainly drops the
packets.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from pyovn.catalogue.fix import Fix, chained, command
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck

MAX_DEPTH = 16
ACCEPT = "accept"
DROP = "drop"
RETURN = "return"
UNKNOWN = "unknown"
_HOOKS = {
    "INPUT": ("ingress", "prerouting", "input"),
    "FORWARD": ("ingress", "prerouting", "forward", "postrouting"),
    "OUTPUT": ("output", "postrouting", "egress"),
}
"""The hooks that a packet passes, by its chain in iptables."""
_PROTOCOLS = {"icmp": 1, "tcp": 6, "udp": 17, "ipv6-icmp": 58, "sctp": 132}
_WITHOUT_EFFECT = ("counter", "log", "comment", "notrack", "mangle")
_OTHERS = "for each other host too"
_IPTABLES_TABLES = ("filter", "raw", "mangle", "nat", "security")


class Datagram(NamedTuple):
    """The first packet of a flow, or the reply to it."""

    source: str
    destination: str
    port: int
    """The destination port; 0 for a ping."""
    device: str
    is_outgoing: bool
    protocol: str = "udp"
    is_reply: bool = False
    forwarded_to: str = ""
    """The device by which an incoming packet leaves again."""

    @property
    def family(self) -> str:
        return "ip6" if ":" in self.source else "ip"

    @property
    def chain(self) -> str:
        if self.forwarded_to:
            return "FORWARD"
        return "OUTPUT" if self.is_outgoing else "INPUT"

    @property
    def devices(self) -> tuple[str, str]:
        """The devices by which it arrives and leaves. Each may be empty."""
        return ("", self.device) if self.is_outgoing else (self.device, self.forwarded_to)

    @property
    def state(self) -> str:
        return "established" if self.is_reply else "new"

    @property
    def traffic(self) -> str:
        return f"{self.protocol.upper()} port {self.port}" if self.port else "pings"

    @property
    def echo_type(self) -> str:
        return "echo-reply" if self.is_reply else "echo-request"


class Block(NamedTuple):
    """A chain that drops a datagram."""

    title: str
    fix: Fix


class _NeededRule(NamedTuple):
    """The matches of a rule that accepts a datagram. None matches everything."""

    source: str | None = None
    destination: str | None = None
    source_port: int | None = None
    destination_port: int | None = None


class _IptablesOption(NamedTuple):
    name: str
    value: str
    """The word after the name."""
    is_negated: bool


class Unreadable(Exception):
    """A rule has a match or an action that is not understood."""


def blocking_chain(node: Node, datagram: Datagram) -> Block | None:
    """The first chain that certainly drops a datagram. None also if the firewall cannot be read."""
    with suppress(CannotCheck, ValueError, KeyError):
        if block := in_nftables(json.loads(node.output("nft", "-j", "list", "ruleset"))["nftables"], datagram):
            return block
    program = "ip6tables" if datagram.family == "ip6" else "iptables"
    with suppress(CannotCheck, ValueError):
        return in_iptables(node.output(f"{program}-save"), program, datagram)
    return None


# nftables


def in_nftables(ruleset: Sequence[Mapping[str, Any]], datagram: Datagram) -> Block | None:
    """Examine the objects of `nft -j list ruleset`."""
    chains = [each["chain"] for each in ruleset if "chain" in each]
    for hook in _HOOKS[datagram.chain]:
        on_hook = [chain for chain in chains if chain.get("hook") == hook]
        for chain in sorted(on_hook, key=lambda chain: chain.get("prio", 0)):
            if not _sees(chain, datagram):
                continue
            verdict = NftTable(ruleset, chain["family"], chain["table"], datagram).verdict(chain["name"])
            if verdict == DROP or (verdict == RETURN and chain.get("policy") == DROP):
                return _nft_block(chain, datagram)
    return None


def _sees(chain: Mapping[str, Any], datagram: Datagram) -> bool:
    if chain["family"] not in ("inet", "netdev", datagram.family):
        return False
    if chain["hook"] not in ("ingress", "egress"):
        return True
    devices = chain.get("dev", [])
    return datagram.device in ([devices] if isinstance(devices, str) else devices)


def _nft_block(chain: Mapping[str, Any], datagram: Datagram) -> Block:
    family = chain["family"]
    table = chain["table"]
    name = chain["name"]
    title = f"the chain {name} of the nftables table {family} {table}"
    if table == "firewalld" and datagram.port and not datagram.forwarded_to:
        advice = "again with --permanent, and with --zone if the device is not in the default zone"
        return Block(title, command("firewall-cmd", f"--add-port={datagram.port}/{datagram.protocol}", advice=advice))
    if family != "inet" and table in _IPTABLES_TABLES and name.isupper():
        return _iptables_block("ip6tables" if family == "ip6" else "iptables", table, name, datagram)
    fixes = []
    for needed in _needed_rules(datagram):
        rule: list[object] = []
        if needed.source:
            rule += datagram.family, "saddr", needed.source
        if needed.destination:
            rule += datagram.family, "daddr", needed.destination
        if needed.destination_port:
            rule += datagram.protocol, "dport", needed.destination_port
        elif needed.source_port:
            rule += datagram.protocol, "sport", needed.source_port
        else:
            rule += "meta", "l4proto", datagram.protocol
        fixes.append(command("nft", "insert", "rule", family, table, name, *rule, "accept"))
    return Block(title, chained(*fixes, advice=f"{_OTHERS}, and in the file from which the table is loaded"))


def _needed_rules(datagram: Datagram) -> Iterator[_NeededRule]:
    """The rules that let a datagram pass, and also its reply if it is forwarded. They omit this host's own address."""
    port = None if datagram.is_reply else datagram.port
    if datagram.forwarded_to:
        yield _NeededRule(datagram.source, datagram.destination, destination_port=port)
        yield _NeededRule(datagram.destination, datagram.source, source_port=port)
    elif datagram.is_outgoing:
        yield _NeededRule(destination=datagram.destination, destination_port=port)
    else:
        yield _NeededRule(source=datagram.source, destination_port=port)


class NftTable:
    """Follows a datagram through the chains of one table."""

    def __init__(self, ruleset: Sequence[Mapping[str, Any]], family: str, table: str, datagram: Datagram) -> None:
        self._datagram = datagram
        self._rules: list[Mapping[str, Any]] = []
        self._sets: dict[str, Sequence[Any]] = {}
        for entry in ruleset:
            for kind, body in entry.items():
                if body.get("family") != family or body.get("table") != table:
                    continue
                if kind == "rule":
                    self._rules.append(body)
                elif kind in ("set", "map"):
                    self._sets[f"@{body['name']}"] = body.get("elem", [])

    def verdict(self, chain: str, depth: int = 0) -> str:
        if depth > MAX_DEPTH:
            return UNKNOWN
        for rule in (each for each in self._rules if each["chain"] == chain):
            try:
                action = self._action(rule["expr"])
            except Unreadable:
                return UNKNOWN
            if action is None:
                continue
            ((kind, argument),) = action.items()
            if kind in ("jump", "goto"):
                result = self.verdict(argument["target"], depth + 1)
                if result != RETURN or kind == "goto":
                    return result
            elif kind != "continue":
                return {"accept": ACCEPT, "drop": DROP, "reject": DROP, "return": RETURN}.get(kind, UNKNOWN)
        return RETURN

    def _action(self, statements: Sequence[Mapping[str, Any]]) -> Mapping[str, Any] | None:
        """The verdict of a rule, if it matches and has one.

        A match that fails decides even after one that is not understood.
        """
        is_doubtful = False
        for statement in statements:
            ((kind, body),) = statement.items()
            if kind in _WITHOUT_EFFECT:
                continue
            if kind == "match":
                try:
                    if not self._matches(body):
                        return None
                except Unreadable:
                    is_doubtful = True
            elif kind in ("limit", "quota") or (kind == "xt" and (body or {}).get("type") != "target"):
                is_doubtful = True
            elif is_doubtful:
                raise Unreadable
            else:
                return self._mapped(body) if kind == "vmap" else statement
        return None

    def _mapped(self, verdict_map: Mapping[str, Any]) -> Mapping[str, Any] | None:
        value = self._value(verdict_map["key"])
        if value is None:
            return None
        entries: Sequence[tuple[Any, Mapping[str, Any]]] = self._elements(verdict_map["data"])
        for key, verdict in entries:
            if self._contains(key, value):
                return verdict
        return None

    def _elements(self, collection: Any) -> Sequence[Any]:
        elements: Sequence[Any] = self._sets[collection] if isinstance(collection, str) else collection["set"]
        return elements

    def _matches(self, match: Mapping[str, Any]) -> bool:
        value = self._value(match["left"])
        if value is None:
            return False
        if match["op"] not in ("==", "!=", "in"):
            raise Unreadable
        is_found = self._contains(match["right"], value)
        return not is_found if match["op"] == "!=" else is_found

    def _value(self, field: Any) -> str | int | None:
        """The value of a field; None if the datagram lacks its header."""
        datagram = self._datagram
        if not isinstance(field, dict):
            raise Unreadable
        if header := field.get("payload"):
            return self._header_value(header.get("protocol"), header.get("field"))
        arrival, departure = datagram.devices
        meta = {
            "l4proto": datagram.protocol,
            "nfproto": "ipv6" if datagram.family == "ip6" else "ipv4",
            "protocol": datagram.family,
            "pkttype": "host",
        }
        meta |= {"iif": arrival, "iifname": arrival, "oif": departure, "oifname": departure}
        known = {"meta": meta, "ct": {"state": datagram.state, "status": ""}}
        for kind, values in known.items():
            if kind in field and field[kind].get("key") in values:
                return values[field[kind]["key"]]
        raise Unreadable

    def _header_value(self, protocol: str | None, name: str | None) -> str | int | None:
        datagram = self._datagram
        own = "icmpv6" if datagram.protocol == "ipv6-icmp" else datagram.protocol
        if protocol in (own, "th") and name == "dport" and datagram.port:
            return datagram.port
        if protocol == own and name == "type":
            return datagram.echo_type
        addresses = {"saddr": datagram.source, "daddr": datagram.destination}
        addresses |= dict.fromkeys(("protocol", "nexthdr"), datagram.protocol)
        if protocol == datagram.family and name in addresses:
            return addresses[name]
        if protocol in (None, own, "th", "ether", "vlan", datagram.family):
            raise Unreadable
        return None

    def _contains(self, wanted: Any, value: str | int) -> bool:
        if isinstance(wanted, list):
            return any(self._contains(each, value) for each in wanted)
        if isinstance(wanted, dict):
            return self._is_in_object(wanted, value)
        if isinstance(wanted, str) and wanted.startswith("@"):
            return self._contains(list(self._elements(wanted)), value)
        if isinstance(wanted, str) and wanted.endswith("*"):
            return str(value).startswith(wanted[:-1])
        return wanted in (value, _PROTOCOLS.get(str(value)))

    def _is_in_object(self, wanted: Mapping[str, Any], value: str | int) -> bool:
        if "set" in wanted:
            return self._contains(wanted["set"], value)
        if "elem" in wanted:
            return self._contains(wanted["elem"]["val"], value)
        if "prefix" in wanted:
            return ip_address(value) in ip_network((wanted["prefix"]["addr"], wanted["prefix"]["len"]), strict=False)
        if "range" in wanted:
            low, high, number = (
                each if isinstance(each, int) else int(ip_address(each)) for each in (*wanted["range"], value)
            )
            return low <= number <= high
        raise Unreadable


# iptables


def in_iptables(saved: str, program: str, datagram: Datagram) -> Block | None:
    """Examine the table `filter` in the output of `iptables-save`."""
    table = saved.partition("*filter\n")[2].partition("\nCOMMIT")[0]
    lines = [shlex.split(line) for line in table.splitlines() if line.startswith(("-A ", ":"))]
    chain = datagram.chain
    verdict = _iptables_verdict(lines, chain, datagram, 0)
    drops_by_default = any(words[:2] == [f":{chain}", "DROP"] for words in lines)
    if verdict == DROP or (verdict == RETURN and drops_by_default):
        return _iptables_block(program, "filter", chain, datagram)
    return None


def _iptables_block(program: str, table: str, chain: str, datagram: Datagram) -> Block:
    fixes = []
    for needed in _needed_rules(datagram):
        rule: list[object] = []
        if needed.source:
            rule += "-s", needed.source
        if needed.destination:
            rule += "-d", needed.destination
        rule += "-p", datagram.protocol
        if needed.source_port:
            rule += "--sport", needed.source_port
        if needed.destination_port:
            rule += "--dport", needed.destination_port
        fixes.append(command(program, "-t", table, "-I", chain, *rule, "-j", "ACCEPT"))
    fix = chained(*fixes, advice=f"{_OTHERS}, and in the saved rules")
    return Block(f"the chain {chain} of the {program} table {table}", fix)


def _iptables_verdict(lines: Sequence[Sequence[str]], chain: str, datagram: Datagram, depth: int) -> str:
    if depth > MAX_DEPTH:
        return UNKNOWN
    for words in lines:
        if words[:2] != ["-A", chain]:
            continue
        options = list(_iptables_options(words[2:]))
        target = next((option.value for option in options if option.name in ("-j", "-g")), "")
        results = [_meets_option(option, datagram) for option in options]
        if target in ("", "LOG", "NFLOG") or False in results:
            continue
        if None in results:
            return UNKNOWN
        is_chain = any(line[0] == f":{target}" for line in lines)
        if not is_chain:
            return {"ACCEPT": ACCEPT, "DROP": DROP, "REJECT": DROP, "RETURN": RETURN}.get(target, UNKNOWN)
        verdict = _iptables_verdict(lines, target, datagram, depth + 1)
        if verdict != RETURN or "-g" in words:
            return verdict
    return RETURN


def _iptables_options(words: Sequence[str]) -> Iterator[_IptablesOption]:
    for before, word, after in zip(["", *words], words, [*words[1:], ""]):
        if word.startswith("-") and before != "--comment":
            yield _IptablesOption(word, after, is_negated=before == "!")


def _meets_option(option: _IptablesOption, datagram: Datagram) -> bool | None:
    """Whether a datagram meets an option; None if that is not known."""
    matches = _iptables_match(option.name, option.value, datagram)
    if matches is None:
        return None
    return not matches if option.is_negated else matches


def _iptables_match(name: str, value: str, datagram: Datagram) -> bool | None:
    """Like `_meets_option`, without the negation."""
    if name in ("-j", "-g", "-m", "--comment", "--reject-with"):
        return True
    if name == "-p":
        return value in (datagram.protocol, str(_PROTOCOLS[datagram.protocol]), "all")
    if name in ("-s", "-d"):
        return ip_address(datagram.source if name == "-s" else datagram.destination) in ip_network(value, strict=False)
    if name in ("-i", "-o"):
        arrival, departure = datagram.devices
        device = arrival if name == "-i" else departure
        return device.startswith(value[:-1]) if value.endswith("+") else device == value
    if name in ("--dport", "--dports"):
        ranges = (each.split(":") for each in value.split(","))
        return any(int(ends[0]) <= datagram.port <= int(ends[-1]) for ends in ranges)
    if name in ("--state", "--ctstate"):
        return datagram.state.upper() in value.split(",")
    if name == "--dst-type":
        return ("LOCAL" if datagram.chain == "INPUT" else "UNICAST") in value.split(",")
    return None
