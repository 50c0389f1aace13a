"""The logical flows that count the new packets of VIPs.

The packets of a connection reach the flow that chooses a backend until its first reply, and conntrack translates the
later ones before that flow. No flow tells the first packet from a repeated one, so connections cannot be counted. The
flow's OpenFlow group has a counter for each backend. VIPs with equal backends share a group.

A flow is attributed by its VIP and its datapath, because equal load balancers share a logical flow and its hint.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

from pyovn.diagnostics.model.clouds import known
from pyovn.diagnostics.tools.traffic.rows import BALANCER_STAGES, Rows, stage_of
from pyovn.diagnostics.tools.traffic.series import Count, Kind, Labels, Series, Vip, subject_of
from pyovn.packet.address_list import canonical_ip, join_port, split_port
from pyovn.schemas import nb, sb

_IS_NEW = re.compile(r"(?<!!)ct\.new")
_ADDRESS = re.compile(r"ip[46]\.dst == (\S+)")
_PORT_IN_HEADER = re.compile(r"(tcp|udp|sctp)\.dst == (\S+)")
_PORT_IN_REGISTER = re.compile(r"reg1\[16\.\.23\] == (\d+) && reg1\[0\.\.15\] == (\S+)")
"""Newer releases of OVN take the protocol and the port from conntrack."""
_PROTOCOLS = {"6": "tcp", "17": "udp", "132": "sctp"}
_REMEMBERED_BACKEND = re.compile(r"backends=([^;)]+)")
_AFFINITY_PRIORITY = 150
_VARIABLE = "^"


def endpoint(text: str) -> str:
    """A VIP or backend in its standard spelling. It may contain template variables."""
    address, port = split_port(text.strip())
    return join_port(canonical_ip(address), port)


class _Service(NamedTuple):
    """One VIP of a load balancer."""

    row: sb.LoadBalancer
    owner: Vip

    @property
    def protocol(self) -> str:
        return self.row.protocol or "tcp"


class Balancers:
    def __init__(self, rows: Rows) -> None:
        self._rows = rows
        self._by_address: dict[str, list[_Service]] = defaultdict(list)
        self._by_owner: dict[Vip, _Service] = {}
        self._backends: dict[Vip, str] = {}
        for row in rows.of(sb.LoadBalancer):
            for vip, backends in row.vips.items():
                owner = Vip(row.external_ids.get("lb_id", row.uuid), endpoint(vip))
                self._by_owner[owner] = _Service(row, owner)
                self._by_address[split_port(owner.vip)[0]].append(self._by_owner[owner])
                self._backends[owner] = backends
        self._backend_sets: dict[Vip, set[str]] = {}
        self.most_backends = max((backends.count(",") + 1 for backends in self._backends.values()), default=0)

    def counted_on(self, datapath: str) -> Iterator[tuple[sb.LogicalFlow, tuple[Series, ...]]]:
        """The logical flows of a datapath that count for VIPs, each with its series."""
        groups = set(self._rows.groups_of(datapath))
        for row in self._rows.flows_on(datapath):
            if stage_of(row) not in BALANCER_STAGES or not _IS_NEW.search(row.match):
                continue
            owners = [
                service.owner
                for service in self._services_of(row)
                if service.row.ls_datapath_group in groups or service.row.lr_datapath_group in groups
            ]
            if owners:
                yield row, (Series(subject_of(Kind.VIP, owners), Count.NEW_PACKETS),)

    def _services_of(self, row: sb.LogicalFlow) -> list[_Service]:
        """The VIPs of all load balancers that would have this flow."""
        address = _ADDRESS.search(row.match)
        services = self._by_address.get(canonical_ip(address[1]), []) if address else []

        # A flow for session affinity matches the backend instead of the VIP's port.
        if row.priority == _AFFINITY_PRIORITY and (backend := _REMEMBERED_BACKEND.search(row.actions)):
            return [service for service in services if self._has_backend(service.owner, endpoint(backend[1]))]

        found = _PORT_IN_REGISTER.search(row.match) or _PORT_IN_HEADER.search(row.match)
        if found is None:
            return [service for service in services if not split_port(service.owner.vip)[1]]
        protocol = _PROTOCOLS.get(found[1], found[1])
        return [each for each in services if (each.protocol, split_port(each.owner.vip)[1]) == (protocol, found[2])]

    def _has_backend(self, vip: Vip, backend: str) -> bool:
        """Whether a VIP lists a backend. A template may have any."""
        if vip not in self._backend_sets:
            self._backend_sets[vip] = set(map(endpoint, self._backends[vip].split(",")))
        return backend in self._backend_sets[vip] or _VARIABLE in self._backends[vip]

    @cached_property
    def _northbound(self) -> Mapping[str, nb.LoadBalancer]:
        return {row.uuid: row for row in self._rows.of(nb.LoadBalancer)}

    def labels(self, owner: Vip) -> Labels | None:
        vip = owner._replace(backend="")
        service = self._by_owner.get(vip)
        if service is None or (owner.backend and not self._has_backend(vip, owner.backend)):
            return None
        row = self._northbound.get(owner.balancer)
        description = known.describe(nb.LoadBalancer, row.name, row.external_ids) if row else ""
        return {
            "load_balancer": owner.balancer,
            "name": description or service.row.name,
            "protocol": service.protocol if split_port(owner.vip)[1] else "",
            "vip": owner.vip,
            "backend": owner.backend,
        }
