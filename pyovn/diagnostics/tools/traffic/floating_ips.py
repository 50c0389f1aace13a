"""The logical flows that count the packets of floating IPs, which are the NAT rules of the type `dnat_and_snat`.

The flows that translate a packet see only the connections that began on one side. So the counters come from the flows
that look up every packet in conntrack: unSNAT for the way in, and unDNAT for the way out. A gateway router has one
unDNAT flow for all its rules, so its way out is counted only for a stateless rule.

The rules are recognized by their addresses, because several rules can share a logical flow and its hint.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.tools.traffic.ports import readable_name, router_labels, tenant_of
from pyovn.diagnostics.tools.traffic.rows import DNAT, SNAT, UNDNAT, UNSNAT, Rows, stage_of
from pyovn.diagnostics.tools.traffic.series import Count, FloatingIp, Kind, Labels, Series, subject_of
from pyovn.packet.address_list import canonical_ip
from pyovn.schemas import sb

_ADDRESS = r"[0-9a-fA-F.:]+"
_MATCH = re.compile(rf'ip && ip[46]\.(?:src|dst) == ({_ADDRESS})(?:/32|/128)?(?: && (?:in|out)port == (".*?"))?(?: |$)')
_TRANSLATION = re.compile(rf"ct_[ds]nat(?:_in_czone)?\(({_ADDRESS})|ip[46]\.(?:src|dst) ?= ?({_ADDRESS})")


class _NatFlow(NamedTuple):
    """A logical flow of a NAT rule."""

    row: sb.LogicalFlow
    address: str
    """The address that it matches."""
    port: str
    """The gateway port that it matches; empty on a gateway router."""
    target: str
    """The address to which it translates; empty if it only looks up the connection."""
    is_stateless: bool


class _Rule(NamedTuple):
    external: str
    internal: str
    inbound: list[sb.LogicalFlow]
    outbound: list[sb.LogicalFlow]


def _parse(row: sb.LogicalFlow) -> _NatFlow | None:
    match = _MATCH.match(row.match)
    if match is None:
        return None
    translation = _TRANSLATION.search(row.actions)
    stateful, stateless = translation.groups("") if translation else ("", "")
    return _NatFlow(row, canonical_ip(match[1]), match[2] or "", canonical_ip(stateful or stateless), bool(stateless))


def _rules(rows: Rows, router: str) -> Iterator[_Rule]:
    """The pairs of addresses that a router translates into each other in both directions."""
    flows: dict[tuple[str, str, str], list[_NatFlow]] = defaultdict(list)
    destinations = []
    for row in rows.flows_on(router):
        stage = stage_of(row)
        if stage in (UNSNAT, DNAT, UNDNAT, SNAT) and (flow := _parse(row)):
            flows[stage, flow.address, flow.port].append(flow)
            if stage == DNAT and flow.target:
                destinations.append(flow)

    for flow in destinations:
        external, internal = flow.address, flow.target
        sources = [each for each in flows[SNAT, internal, flow.port] if each.target == external]
        if not sources:
            continue
        inbound = flows[UNSNAT, external, flow.port]
        outbound = sources if flow.is_stateless else flows[UNDNAT, internal, flow.port]
        yield _Rule(external, internal, [each.row for each in inbound], [each.row for each in outbound])


class FloatingIps:
    def __init__(self, rows: Rows) -> None:
        self._rows = rows
        self._rules: dict[str, list[_Rule]] = {}
        self._labels: dict[str, dict[str, Labels]] = {}
        self._routers: dict[str, list[str]] = defaultdict(list)
        for uuid in rows.datapaths:
            self._routers[rows.name_of(uuid)].append(uuid)

    def _rules_of(self, router: str) -> list[_Rule]:
        if router not in self._rules:
            self._rules[router] = list(_rules(self._rows, router))
        return self._rules[router]

    def counted_on(self, datapath: str) -> Iterator[tuple[sb.LogicalFlow, tuple[Series, ...]]]:
        """The logical flows of a datapath that count for floating IPs, each with its series."""
        rows = {}
        owners = defaultdict(list)
        for rule in self._rules_of(datapath):
            for events, flows in ((Count.IN, rule.inbound), (Count.OUT, rule.outbound)):
                for row in flows:
                    rows[row.uuid] = row
                    owners[row.uuid, events].append(FloatingIp(self._rows.name_of(datapath), rule.external))
        for (uuid, events), sharing in owners.items():
            yield rows[uuid], (Series(subject_of(Kind.FLOATING_IP, sharing), events),)

    def labels(self, owner: FloatingIp) -> Labels | None:
        if owner.router not in self._labels:
            self._labels[owner.router] = {}
            for router in self._routers.get(owner.router, ()):
                self._labels[owner.router].update(self._labels_on(router))
        return self._labels[owner.router].get(owner.address)

    def _labels_on(self, router: str) -> Iterator[tuple[str, Labels]]:
        rules = self._rules_of(router)
        ports = self._ports_behind(router) if rules else {}
        for rule in rules:
            holders = ports.get(rule.internal, [])
            labels = {"address": rule.external, "logical_ip": rule.internal, **router_labels(self._rows, router)}
            if len(holders) == 1:
                port = holders[0]
                labels |= {"port": port.logical_port, "name": readable_name(port), "tenant": tenant_of(port)}
            yield rule.external, labels

    def _ports_behind(self, router: str) -> dict[str, list[sb.PortBinding]]:
        """The ports of a router's switches, by IP address. The switches at its gateway ports are left out."""
        own_ports = self._rows.ports_on(router)
        redirects = {port.logical_port for port in own_ports if port.type == "chassisredirect"}
        inner = [port for port in own_ports if f"cr-{port.logical_port}" not in redirects]
        switches = {peer.datapath for port in inner if (peer := self._rows.peer_of(port))}
        ports = defaultdict(list)
        for switch in switches:
            for port in self._rows.ports_on(switch):
                addresses = {canonical_ip(word) for entry in port.mac for word in entry.split()[1:]}
                for address in addresses:
                    ports[address].append(port)
        return ports
