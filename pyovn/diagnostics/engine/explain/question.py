"""The state of one `pyovn why` question: its two endpoints, the traffic, and the traced packets."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import IPv4Interface, IPv6Interface
from typing import Literal

from pyovn.core.value import Value
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.result import Target
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import PORT, PROTOCOL, SOURCE_PORT, Box, lowest
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT, NAMES, as_echo, with_ports
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, guest_addresses, owners
from pyovn.diagnostics.model.endpoints.translations import is_inside_address, translating
from pyovn.diagnostics.model.network.addresses import is_private, parse_address
from pyovn.diagnostics.model.network.stages import is_refusal
from pyovn.diagnostics.model.network.view import NORTHBOUND, ReadNetwork
from pyovn.diagnostics.model.outside.machines import is_on_internet
from pyovn.logical.actions.conntrack import CtNat
from pyovn.logical.constants import Constant, Format, parse_constant
from pyovn.logical.uses import action_uses, match_uses
from pyovn.northd.registers import NEXT_HOP_IPV4, NEXT_HOP_IPV6
from pyovn.packet.address_objects import as_interface
from pyovn.packet.flow import ICMP
from pyovn.schemas import nb, vswitch


class PacketKind(Value, frozen=True):
    """The protocol and ports of one packet. Pings of both families have the protocol number of ICMP."""

    number: int = ICMP
    source_port: int = 0
    port: int = 0

    @property
    def protocol(self) -> str:
        """The protocol's name, as in `parse_traffic`."""
        return "icmp" if self.number == ICMP else NAMES.get(self.number, f"ip/{self.number}")

    def __str__(self) -> str:
        return f"{self.protocol}/{self.port}" if self.port else self.protocol

    def fields(self, *, ipv6: bool) -> dict[str, int]:
        """The packet's fields, named as in logical matches."""
        if self.number == ICMP:
            return {"icmp6.type": 128} if ipv6 else {"icmp4.type": 8}
        if self.number not in NAMES:
            return {"ip.proto": self.number}
        fields = {f"{self.protocol}.src": self.source_port, f"{self.protocol}.dst": self.port}
        if self.protocol == "tcp":
            fields["tcp.flags"] = 2  # SYN
        return fields

    def box(self, *, ipv6: bool) -> Box:
        """The packet set that contains only this packet."""
        if self.number == ICMP:
            return as_echo(ipv6=ipv6)
        return with_ports(self.number, 1 << self.port, 1 << self.source_port)


def kind_of(box: Box) -> PacketKind:
    """Choose one packet from a set, with a client's usual source port if the set has that."""
    source_ports = box[SOURCE_PORT]
    has_client_port = source_ports >> CLIENT_PORT & 1
    source_port = CLIENT_PORT if has_client_port else lowest(source_ports)
    return PacketKind(lowest(box[PROTOCOL]), source_port, lowest(box[PORT]))


class Question(Value, frozen=True):
    """A question about traffic from `start` to `goal`."""

    network: ReadNetwork
    start: End
    goal: End
    traffic: PacketKind
    on_hosts: bool = True
    """Whether the state of hosts, such as bindings and tunnels, is considered in addition to the logical network."""
    interfaces: Sequence[vswitch.Interface] = ()
    """The `Interface` rows of the local Open vSwitch, if there is one. A tunnel's `mtu` is that of its
    egress device.
    """
    needs_reply: bool = True
    """False for a `never` line, which a request violates even if it gets no reply."""
    entry: LogicalPort | None = None
    """The port by which the first packet enters. None if an external sender has no way in."""
    there: Leg | None = None
    back: Leg | None = None
    later: Leg | None = None
    """The sender's second packet, if it can be treated differently from the first."""
    pipeline: Literal["if needed", "always", "never"] = "if needed"
    """When to send the packet through a copy of the hosts too."""
    needs_every_path: bool = False
    """Whether one failing backend or route makes the answer *no*, as in the test of a fix."""
    tests_fix: bool = True
    """False if no test will find the further commands that a fix needs."""
    needs_cause: bool = True
    """False if only the verdict matters, as in the trial of a removal."""

    @property
    def northbound(self) -> FetchedRows:
        return self.network.northbound

    @property
    def southbound(self) -> FetchedRows:
        return self.network.southbound

    @property
    def families(self) -> tuple[bool, ...]:
        """The address families that both ends have: IPv4 (False) and IPv6 (True)."""
        return tuple(ipv6 for ipv6 in (False, True) if self.start.family(ipv6=ipv6) and self.goal.family(ipv6=ipv6))

    @property
    def ipv6(self) -> bool:
        """Whether the packets are IPv6. If both ends have both families, they are IPv4."""
        return self.families == (True,)

    @property
    def has_internet(self) -> bool:
        return INTERNET.key in (self.start.key, self.goal.key)

    @property
    def is_from_internet(self) -> bool:
        return is_on_internet(self.network, self.start)

    @property
    def is_from_other_zone(self) -> bool:
        """Whether the first packet comes from another availability zone."""
        return self.entry is not None and self.entry.kind == "remote"

    @property
    def is_for_one_address(self) -> bool:
        """Whether the target was given by an address that the sender can use, so that its VIPs and NAT addresses do not
        count.
        """
        name = self.goal.name
        return name in self.goal.addresses and not (is_private(name) and self.is_from_internet)

    @property
    def target(self) -> Target:
        if self.goal.port is not None:
            return Target.PORT
        return Target.ADDRESS if is_inside_address(self.network, self.goal) else Target.OUTSIDE

    @property
    def is_for_bare_address(self) -> bool:
        """Whether the target is an address that neither a port nor a stated machine has."""
        if self.goal.port or self.goal.key == INTERNET.key or not self.goal.addresses:
            return False
        return all(machine.address not in self.goal.addresses for machine in self.network.outside.machine)

    @property
    def legs(self) -> list[Leg]:
        """The traces of the request and the reply."""
        return [leg for leg in (self.there, self.back) if leg]

    @property
    def journeys(self) -> list[Journey]:
        return [leg.journey for leg in self.legs if leg.journey]

    def routers(self, switch: Datapath) -> list[tuple[LogicalPort, IPv4Interface | IPv6Interface]]:
        """The router ports on a switch, each with an address in the question's family."""
        return [
            (port, as_interface(f"{address}/{address.mask.bit_count()}"))
            for port, address in self.network.routers(switch.uuid)
            if address.ipv6 == self.ipv6
        ]

    def receiver(self, leg: Leg) -> LogicalPort | None:
        """The VM port that has the packet's final destination address."""
        end = self.start if leg is self.back else self.goal
        address = leg.seen_destination
        if end.port is not None:
            if address in guest_addresses(self.network, end.port):
                return end.port
            if address in end.addresses and not translating(self.network, address):
                return end.port
            return end.port if end.is_guessed else None

        # An address without a port leads to a VM only if NAT or a load balancer has translated it.
        if address in ("", leg.destination):
            return None
        ports = owners(self.network, address)
        return ports[0] if len(ports) == 1 else None

    def balancer_name(self, row: nb.LoadBalancer) -> str:
        """A load balancer's name, or its UUID if the name is not unique."""
        return row.name if self.network.is_named_uniquely(nb.LoadBalancer, row.name, row.uuid) else row.uuid

    def record(self, datapath: Datapath) -> str:
        """A switch or router as the argument of a command: its name, or its UUID if the name is not unique."""
        table = nb.LogicalRouter if datapath.is_router else nb.LogicalSwitch
        if self.network.is_named_uniquely(table, datapath.name, datapath.northbound):
            return datapath.name
        return datapath.northbound

    def of_router[Rule: (nb.NAT, nb.LogicalRouterPolicy, nb.LogicalRouterStaticRoute)](
        self, step: TraceStep, kind: type[Rule], column: str
    ) -> Rule | None:
        """The northbound row, in the table `kind`, that caused the router flow of a trace step.

        `column` is the Logical_Router column that refers to such rows.
        """
        hinted = self.northbound.hinted(kind, step.hint)
        router = self.northbound.row(nb.LogicalRouter, step.datapath.northbound)
        if router is None or (hinted is None and not step.hint):
            return hinted
        uuids = elements(router, column)
        if hinted is not None and hinted.uuid in uuids:
            return hinted

        rows = self.northbound.among(kind, "_uuid", uuids)
        if hinted is None:
            # Upstream ovn-northd keeps the old stage hint when a row is recreated unchanged. Search the router's rows
            # for one that matches the flow.
            return next((row for row in rows if _fits(row, step)), None)

        # Identical flows of several routers share one Logical_Flow row, so the stage hint can name another router's
        # row. Prefer this router's equal row.
        columns = NORTHBOUND[kind].split()
        for row in rows:
            if all(getattr(row, name) == getattr(hinted, name) for name in columns):
                return row
        return hinted


def _fits(row: nb.NAT | nb.LogicalRouterPolicy | nb.LogicalRouterStaticRoute, step: TraceStep) -> bool:
    """Whether a flow could have been generated from this route, policy or NAT rule."""
    match = match_uses(step.match)
    if isinstance(row, nb.LogicalRouterPolicy):
        return row.priority == step.priority and match.requires(row.match)
    if isinstance(row, nb.NAT):
        known = [*match.addresses, *_new_addresses(step.actions)]
        return _is_among(row.external_ip, known) and _is_among(row.logical_ip, known)
    if not _is_among(row.ip_prefix, match.addresses):
        return False
    if row.nexthop == "discard":
        return is_refusal(step.actions)
    hops = map(action_uses(step.actions).loaded, (NEXT_HOP_IPV4, NEXT_HOP_IPV6))
    return _is_among(row.nexthop, [hop for hop in hops if isinstance(hop, Constant)])


def _new_addresses(actions: str) -> list[Constant]:
    """The addresses to which actions translate, with or without conntrack."""
    uses = action_uses(actions)
    tracked = [parse_constant(nat.address.strip("[]")) for nat in uses.of(CtNat) if nat.address]
    stateless = map(uses.loaded, ("ip4.src", "ip4.dst", "ip6.src", "ip6.dst"))
    return [*tracked, *(value for value in stateless if isinstance(value, Constant))]


def _is_among(text: str, constants: list[Constant]) -> bool:
    """Whether an address or prefix is one of some constants, however it is spelled."""
    prefix = parse_address(text)
    if prefix is None:
        return False
    for constant in constants:
        mask = (1 << constant.width) - 1 if constant.mask is None else constant.mask
        if (constant.value, mask, constant.format is Format.IPV6) == (
            prefix.ip & prefix.mask,
            prefix.mask,
            prefix.ipv6,
        ):
            return True
    return False
