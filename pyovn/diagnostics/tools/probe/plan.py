"""Turns a question of `pyovn why` into a probe and its predicted path.

It refuses every question for which a probe would not be safe.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple
from zlib import crc32

from pyovn.catalogue.fault import Fault
from pyovn.core.number import whole_number
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import with_entry
from pyovn.diagnostics.engine.explain.dhcp import DHCP_REQUESTS
from pyovn.diagnostics.engine.explain.packet_trace import TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.traces import trace_paths, traced
from pyovn.diagnostics.engine.reach.parties import member_of
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT
from pyovn.diagnostics.engine.undecided.contested import contested_addresses
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End, guest_addresses
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC, PortAddress, address_of, allowed_by, mac_in
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.outside.leases import with_options
from pyovn.diagnostics.tools.probe.conversation import can_be_watched, conversation_of
from pyovn.diagnostics.tools.probe.packets import NAME_SERVERS, DhcpDiscover, DhcpSolicit, DnsQuery, Ping, Probe, Syn
from pyovn.logical.uses import action_uses
from pyovn.packet import dns
from pyovn.packet.address import link_local
from pyovn.packet.flow import ICMP, TCP, UDP

SENDING_KINDS = ("", "localport")
"""The types of the ports from which a probe can start."""
USE_CAPTURE = "--capture instead waits for a packet that you send"
type Trace = Callable[[Question], list[Question]]


class Plan(NamedTuple):
    """A probe between two endpoints."""

    sender: LogicalPort
    """The port by which the first packet enters the logical network."""
    probe: Probe
    """It still lacks its source port and the next hop's MAC address."""
    attempts: Sequence[Question]
    """Its traces through each backend or route."""
    service: str = ""
    """`dns` or `metadata`, if the question is about such a service, which then has to answer."""
    is_answered_by_ovn: bool = False
    has_alternative: bool = False
    """Whether the VM has another server for the service."""

    @property
    def question(self) -> Question:
        return self.attempts[0]

    @property
    def steps(self) -> Iterator[TraceStep]:
        """The steps of all requests and replies."""
        for attempt in self.attempts:
            for leg in attempt.legs:
                yield from leg.tables

    @property
    def offered_mtu(self) -> int:
        """The MTU that DHCP gives to the receiver; 0 if that is not known."""
        receivers = (each.there.departed for each in self.attempts if each.there and each.there.departed)
        mtus = (
            whole_number(row.options.get("mtu", ""), 0) for _, row in with_options(self.question.network, receivers)
        )
        return min(filter(None, mtus), default=0)

    @property
    def has_gateway_mtu(self) -> bool:
        """Whether a router of the path checks the size of packets."""
        return any(action_uses(step.actions).calls("check_pkt_larger") for step in self.steps)

    @property
    def contested_address(self) -> Fault | None:
        """The fault if two ports of the databases answer for an address of the packets on a physical network."""
        journeys = (journey for attempt in self.attempts for journey in attempt.journeys)
        faults = (each for journey in journeys for each in contested_addresses(self.question.network, journey))
        return next((fault for fault in faults if fault.packets), None)

    @property
    def next_hop(self) -> PortAddress | None:
        """The address that the sender resolves; None if it has no route."""
        there = self.question.there
        return address_of(there.next_hop) if there and there.next_hop else None


def sending_port(question: Question) -> LogicalPort:
    """The port of the VM that sends.

    Raises `Unclear` unless it is known to have the source addresses of the question.
    """
    start = question.start
    network = question.network
    port = start.port
    if port is None or port.kind not in SENDING_KINDS:
        raise Unclear(f"--probe sends from the port of a VM, and {start.name} is none; {USE_CAPTURE}")
    if start.is_guessed or mac_in((*port.addresses, *port.security)) == UNKNOWN_MAC:
        reason = f"--probe uses only the VM's own addresses, and the databases do not have those of {start.name}"
        raise Unclear(f"{reason}; name one as {start.key}@ADDRESS, and use --capture")
    own = {*guest_addresses(network, port), *(str(each) for each in allowed_by(port.security) if not each.has_subnet)}
    if virtual := network.port(start.key):
        own.update(guest_addresses(network, virtual))
    for address in start.addresses:
        if address not in own:
            raise Unclear(f"--probe uses only the VM's own addresses, and {address} is none of them; {USE_CAPTURE}")
    return port


def check_traffic(question: Question) -> None:
    """Raise `Unclear` unless the traffic has a first packet that is harmless and gets a reply."""
    kind = question.traffic
    if kind.number not in (ICMP, TCP) and (kind.number, kind.port) != (UDP, dns.PORT):
        raise Unclear(
            f"--probe cannot send {kind}, which has no harmless request with a known reply; "
            f"it sends icmp, tcp/PORT and udp/53; {USE_CAPTURE}"
        )
    if kind.number != ICMP and kind.source_port != CLIENT_PORT:
        raise Unclear("--probe chooses a free source port itself; leave it out")


def plan_for(question: Question, name: str = "", record_type: int = NAME_SERVERS) -> Plan:
    """The plan for a question between two endpoints.

    `name` and `record_type` are those of a DNS query. Raises `Unclear`.
    """
    sender = sending_port(question)
    check_traffic(question)
    attempts = _attempts(question, traced)
    first = attempts[0]
    ipv6 = first.ipv6
    source = member_of(first.start, first.start.family(ipv6=ipv6)[0], sender).address
    target = address_of(first.goal.family(ipv6=ipv6)[0])
    mark = _mark_of(f"{source} {target} {question.traffic}")
    probe: Probe = Ping(source, target, mark)
    if question.traffic.number == TCP:
        probe = Syn(source, target, mark, service=question.traffic.port)
    if question.traffic.number == UDP:
        probe = DnsQuery(source, target, mark, name=name, record_type=record_type)
    return Plan(sender, probe, attempts)


def plan_to_watch(question: Question) -> Plan | None:
    """The plan for `--capture`. None if the sender has no way into the logical network. Raises `Unclear`."""
    if not can_be_watched(question.traffic.number):
        raise Unclear(
            f"--capture cannot recognize the replies to {question.traffic}; it watches icmp, tcp, udp and sctp"
        )
    if question.start.is_guessed:
        raise Unclear(
            f"the databases have no address of {question.start.name}; give it as {question.start.key}@ADDRESS"
        )
    attempts = _attempts(question, lambda each: trace_paths(with_entry(each)))
    there = attempts[0].there
    return Plan(there.port, conversation_of(attempts), attempts) if there else None


def _attempts(question: Question, trace: Trace) -> list[Question]:
    if question.goal.is_guessed:
        raise Unclear(f"the databases have no address of {question.goal.name}; give it as {question.goal.key}@ADDRESS")
    if not question.families:
        raise Unclear(f"{question.start.name} and {question.goal.name} have no address family in common")
    return _of_best_family(question, trace)


def _of_best_family(question: Question, trace: Trace) -> list[Question]:
    """The traces of the first address family in which the reply returns, or else of the first."""
    by_family = [trace(replace(question, goal=_in_family(question.goal, ipv6=ipv6))) for ipv6 in question.families]
    for attempts in by_family:
        if any(each.back and each.back.arrived for each in attempts):
            return attempts
    return by_family[0]


def _in_family(end: End, *, ipv6: bool) -> End:
    return end._replace(addresses=tuple(end.family(ipv6=ipv6)))


def dhcp_probes(question: Question, families: Sequence[bool]) -> list[Probe]:
    """A client's first message for IPv4 (False) and IPv6 (True)."""
    port = sending_port(question)
    mac = mac_in((*port.addresses, *port.security))
    mark = _mark_of(f"{port.name} dhcp")
    probes: list[Probe] = []
    if False in families:
        probes.append(DhcpDiscover(PortAddress(0, False, -1, mac), DHCP_REQUESTS[False][0], mark))
    if True in families:
        probes.append(DhcpSolicit(PortAddress(link_local(mac), True, -1, mac), DHCP_REQUESTS[True][0], mark))
    return probes


def _mark_of(question: str) -> int:
    """The mark that every host computes for a question. It avoids the small values that many headers have."""
    return 0xA000 | crc32(question.encode()) % 0x5000
