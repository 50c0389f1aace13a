"""Dispatches packet-ins by their opcode to services such as DHCP, DNS and ARP, and collects the resulting packets and
southbound writes.

An invalid packet is counted and dropped. If a service raises an exception, only that packet's reply is lost
(`pyovn/core/failure.py`). Replies contain only the packet's own bytes and constants.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

from msgspec import Struct, field

from pyovn.controller.pinctrl import acl_log, dhcp4, dhcp6, dhcp_relay, dns
from pyovn.controller.pinctrl.activation import Activations
from pyovn.controller.pinctrl.advertiser import Advertiser
from pyovn.controller.pinctrl.backlog import Backlog
from pyovn.controller.pinctrl.bfd import Sessions
from pyovn.controller.pinctrl.buffers import Buffers, hold, hop_of, next_expiry, release
from pyovn.controller.pinctrl.events import Events
from pyovn.controller.pinctrl.garp import GarpSender
from pyovn.controller.pinctrl.icmp import icmp_error, mtu_of, with_inner_source, with_mtu
from pyovn.controller.pinctrl.learning import (
    LearnedEntry,
    fdb_entry,
    learning_operations,
    neighbor4,
    neighbor6,
    remember,
    vport_claim,
)
from pyovn.controller.pinctrl.mac_cache import Refresher
from pyovn.controller.pinctrl.mcast_snooping import Snooper
from pyovn.controller.pinctrl.neighbors import advertisement, arp_request, solicitation
from pyovn.controller.pinctrl.next_hops import NextHopResolver
from pyovn.controller.pinctrl.prefix_delegation import Delegations
from pyovn.controller.pinctrl.request import (
    METADATA,
    Request,
    answered,
    describe,
    nested_actions,
    opcode_of,
    parse_request,
    read_answer,
    send_as,
)
from pyovn.controller.pinctrl.reset import refusal, sctp_abort, tcp_reset
from pyovn.controller.pinctrl.router_advertisement import advertise, is_for_other_gateway
from pyovn.controller.pinctrl.service_monitor import Prober
from pyovn.controller.pinctrl.virtual_ports import PostponedClaims
from pyovn.controller.tables import LogicalFlag
from pyovn.core.coverage import counter
from pyovn.core.failure import LeftOut
from pyovn.core.value import replace
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import FlowStats, Message, PacketIn, Resume
from pyovn.ovsdb.operation import Operation
from pyovn.query import Engine

log = logging.getLogger("pinctrl")

PACKET_INS = counter("pinctrl_total_pin_pkts", "flow_extract")

PACKETS_A_TURN = 32
"""The number of packet-ins that are served before further ones are read and queued."""


class Counters(Struct):
    """The number of packets per service, and how many were invalid."""

    served: Counter[str] = field(default_factory=Counter)
    dropped: Counter[str] = field(default_factory=Counter)


class PeriodicService(Protocol):
    """A service that sends packets on a timer, rather than only in reply to a packet-in."""

    def tick(self, now: float) -> Iterator[Message]:
        """Run the timers, and yield the OpenFlow messages that are due."""

    def due(self) -> float:
        """When the next packet is due."""


class Dispatcher:
    """Queues packet-ins, passes each to its service, and collects the resulting OpenFlow messages and southbound
    operations.
    """

    def __init__(self, db: Engine) -> None:
        self.counters = Counters()
        self.heard = 0
        """The number of packets that may have changed the state of a service."""
        self.awaits_flows = False
        """Whether a flow update is unfinished. Announcements wait for it: they need the flows of a port that has just
        moved here, and are repeated only after seconds.
        """
        self._db = db
        self._announcer = GarpSender(db)
        self._asker = NextHopResolver(db)
        self._sessions = Sessions(db)
        self._prober = Prober(db)
        self._advertiser = Advertiser(db)
        self._snooper = Snooper(db)
        self._events = Events(db)
        self._activations = Activations(db)
        self._refresher = Refresher(db)
        self._delegations = Delegations(db)
        self._claims = PostponedClaims(db)
        self._hearers: dict[Opcode, Callable[[Request, float], bool]] = {
            Opcode.BFD_MSG: self._sessions.receive,
            Opcode.IGMP: self._snooper.receive,
            Opcode.HANDLE_SVC_CHECK: self._prober.receive,
            Opcode.DHCP6_SERVER: self._delegations.receive,
            Opcode.EVENT: lambda request, now: self._events.receive(request),
            Opcode.ACTIVATION_STRATEGY: lambda request, now: self._activations.receive(request),
            Opcode.LOG: lambda request, now: acl_log.write(request),
        }
        self._buffers: Buffers = {}
        self._learned: dict[LearnedEntry, None] = {}
        self._written: dict[LearnedEntry, None] = {}
        """The learned entries that the last call of `operations` wrote, kept in case that transaction is lost."""
        self._out: list[Message] = []
        self._backlog = Backlog(db)

    def listen(self, opcode: Opcode, hear: Callable[[Request, float], bool]) -> None:
        """Pass the packets with an opcode to a function, which returns whether a packet is valid."""
        self._hearers[opcode] = hear

    def take_all(self, packets: Iterable[PacketIn], now: float, *, has_rows: bool) -> None:
        """Queue packets, and serve one batch. Packets that need southbound rows wait until the rows have arrived."""
        if has_rows:
            self._backlog.release_early(now)
        for packet in packets:
            opcode = opcode_of(packet)
            self._backlog.add(
                packet, now, is_urgent=opcode in URGENT, is_early=not (has_rows or opcode in WITHOUT_ROWS)
            )
        for packet in self._backlog.take(PACKETS_A_TURN):
            self.take(packet, now)

    @property
    def is_behind(self) -> bool:
        """Whether `take_all` has more packets to serve."""
        return bool(self._backlog)

    def take(self, packet: PacketIn, now: float) -> None:
        """Serve one packet-in immediately, bypassing the queues."""
        PACKET_INS.count += 1
        request = parse_request(packet)
        if request is None:
            self.counters.dropped["UNKNOWN"] += 1
            return
        if log.isEnabledFor(logging.DEBUG):
            log.debug("%s", describe(request))
        if request.opcode not in STATELESS:
            self.heard += 1
        with _answer_left_out(request):
            self._serve(request, now)

    def _serve(self, request: Request, now: float) -> None:
        if request.opcode in MADE:
            served = self._send(request, with_mtu(MADE[request.opcode](request.frame), mtu_of(nested_actions(request))))
        elif request.opcode is Opcode.PUT_ND_RA_OPTS and is_for_other_gateway(self._db, request):
            served = self._answer(request, lambda frame, _: None)
        elif request.opcode in PAUSED:
            served = self._answer(request, PAUSED[request.opcode])
        elif request.opcode is Opcode.DNS_LOOKUP:
            served = self._answer(request, lambda frame, _: dns.answer(self._db, request.read(METADATA), frame))
        elif request.opcode is Opcode.PUT_ICMP4_INNER_IP4_SRC:
            served = self._resume(request, with_inner_source(request.frame, request.payload))
        elif request.opcode in self._hearers:
            served = self._hearers[request.opcode](request, now)
        elif request.opcode in (Opcode.ARP, Opcode.ND_NS):
            served = self._look_for_neighbor(request, now)
        else:
            served = self._learn(request)
        (self.counters.served if served else self.counters.dropped)[request.opcode.name] += 1

    def count(self, flows: Iterable[FlowStats]) -> None:
        """Process OpenFlow flow statistics, which show which MAC bindings and FDB entries are in use."""
        with _service_left_out(self._refresher):
            self._refresher.receive(flows)

    def tick(self, now: float) -> None:
        """Send buffered packets whose next hop is resolved, and packets that services send by themselves."""
        for service in self._periodic_services():
            with _service_left_out(service):
                self._out.extend(service.tick(now))
        if self._buffers:
            self._out.extend(release(self._db, self._buffers, now))

    def due(self) -> float:
        """When a buffered packet expires, or a service has a packet to send."""
        return min(next_expiry(self._buffers), *(service.due() for service in self._periodic_services()))

    def _periodic_services(self) -> tuple[PeriodicService, ...]:
        speakers = (self._asker, self._sessions, self._prober, self._advertiser, self._snooper)
        services = (*speakers, self._refresher, self._delegations, self._claims)
        return services if self.awaits_flows else (self._announcer, *services)

    def announce_again(self, ports: Iterable[str], now: float) -> None:
        self._announcer.start_again(ports, now)

    def messages(self) -> list[Message]:
        """Take the OpenFlow messages that are waiting to be sent to ovs-vswitchd."""
        out, self._out = self._out, []
        return out

    def operations(self, wall_ms: int) -> list[Operation]:
        """The southbound operations for everything that the services have learned since the last call, such as MAC
        bindings and BFD states.
        """
        self._written, self._learned = self._learned, {}
        writes = list(
            learning_operations(
                self._db, self._written | dict.fromkeys(self._announcer.learned()), wall_ms, self._claims.add
            )
        )
        for service in (
            self._sessions,
            self._prober,
            self._snooper,
            self._events,
            self._activations,
            self._delegations,
        ):
            with _service_left_out(service):
                writes += service.operations()
        with _service_left_out(self._refresher):
            writes += self._refresher.operations(wall_ms)
        return writes

    def repeat(self) -> None:
        """Make the next call of `operations` include the operations of the last call, whose transaction may have been
        lost.
        """
        self._learned = self._written | self._learned
        for service in (self._announcer, self._sessions, self._snooper, self._events):
            service.repeat()

    def _send(self, request: Request, frame: bytes | None) -> bool:
        message = send_as(request, frame) if frame is not None else None
        if message is None:
            return False
        self._out.append(message)
        return True

    def _answer(self, request: Request, service: Callable[[bytes, bytes], bytes | None]) -> bool:
        """Run a service, such as DHCP, on a paused packet and resume the packet.

        A reply replaces the packet and sets the result bit for the logical flow. Without a reply, the packet continues
        unchanged.
        """
        parsed = read_answer(request.payload)
        if parsed is None:
            return False
        answer, payload = parsed
        reply = None
        with _answer_left_out(request):
            reply = service(request.frame, payload)
        # Set `FROM_CONTROLLER` on a DNS reply, so that ACLs let it pass.
        flags = int(LogicalFlag.FROM_CONTROLLER) if request.opcode is Opcode.DNS_LOOKUP else 0
        self._out.append(
            Resume(
                answered(request.packet, answer, reply is not None, request.frame if reply is None else reply, flags)
            )
        )
        return reply is not None

    def _resume(self, request: Request, frame: bytes | None) -> bool:
        """Resume a paused packet, replaced by `frame` or unchanged."""
        self._out.append(Resume(replace(request.packet, data=frame or request.frame)))
        return frame is not None

    def _look_for_neighbor(self, request: Request, now: float) -> bool:
        if request.opcode is Opcode.ARP:
            version = 4
            question = arp_request(request.frame)
        else:
            version = 6
            question = solicitation(request.frame, request.read(FIELDS["xxreg0"]))
        if not self._send(request, question):
            return False
        if request.packet.continuation:
            hold(self._buffers, hop_of(request, version), request.packet, now)
        return True

    def _learn(self, request: Request) -> bool:
        learn = LEARNED.get(request.opcode)
        entry = learn(request) if learn else None
        remember(self._learned, entry)
        return entry is not None


def _answer_left_out(request: Request) -> LeftOut:
    return LeftOut(
        lambda: f"{request.opcode.name} for a packet of the logical flow {request.packet.cookie & 0xFFFFFFFF:08x}"
    )


def _service_left_out(service: object) -> LeftOut:
    return LeftOut(lambda: f"the packets and rows of {type(service).__name__}")


def _dhcp4(frame: bytes, payload: bytes) -> bytes | None:
    offer = dhcp4.parse_offer(payload)
    return dhcp4.reply(frame, offer) if offer else None


MADE: dict[Opcode, Callable[[bytes], bytes | None]] = {
    Opcode.ND_NA: lambda frame: advertisement(frame, router=False),
    Opcode.ND_NA_ROUTER: lambda frame: advertisement(frame, router=True),
    Opcode.ICMP: icmp_error,
    Opcode.ICMP4_ERROR: icmp_error,
    Opcode.ICMP6_ERROR: icmp_error,
    Opcode.TCP_RESET: tcp_reset,
    Opcode.SCTP_ABORT: sctp_abort,
    Opcode.REJECT: refusal,
}
"""The opcodes that create a new packet, such as an ICMP error, each with the function that builds it."""

PAUSED: dict[Opcode, Callable[[bytes, bytes], bytes | None]] = {
    Opcode.PUT_DHCP_OPTS: _dhcp4,
    Opcode.PUT_DHCPV6_OPTS: dhcp6.reply,
    Opcode.DHCP_RELAY_REQ_CHK: dhcp_relay.to_server,
    Opcode.DHCP_RELAY_RESP_CHK: dhcp_relay.to_client,
    Opcode.PUT_ND_RA_OPTS: advertise,
}
"""The opcodes that replace a paused packet by a reply, each with the function that builds the reply."""

URGENT = frozenset({Opcode.BFD_MSG, Opcode.GATEWAY_STATUS, Opcode.UPLINK_PROBE})
"""The opcodes whose delay would look like the failure of a link."""

STATELESS = frozenset({*MADE, *PAUSED, Opcode.DNS_LOOKUP, Opcode.LOG, Opcode.PUT_ICMP4_INNER_IP4_SRC})
"""The opcodes that lead only to a reply or a log line, and start no timer and no transaction."""

WITHOUT_ROWS = STATELESS - {Opcode.DNS_LOOKUP, Opcode.PUT_ND_RA_OPTS}
"""The opcodes that can be handled before the southbound rows have arrived."""

LEARNED: dict[Opcode, Callable[[Request], LearnedEntry | None]] = {
    Opcode.PUT_ARP: neighbor4,
    Opcode.PUT_ND: neighbor6,
    Opcode.PUT_FDB: fdb_entry,
    Opcode.BIND_VPORT: vport_claim,
}
"""The opcodes that only update the southbound database, each with the function that reads the learned entry from the
packet.
"""
