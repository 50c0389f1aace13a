"""`pyovn why --capture`: waits for the operator's own packets and their replies, and tells how far they get on this
host. It sends nothing, and keeps only the first bytes of each packet.

`Watcher.run` takes the first of these that applies:

    The capture has                                     The outcome
    neither a request nor a reply                       an ARP request that is sent instead, or "nothing was seen"
    a request without a reply                           an ICMP error, the receiver's own ARP request, or the lost hop
    a TCP segment that is sent again and again          the connection stalls
    a TCP connection without an end or a large reply    unknown, because it may be idle
    replies                                             yes, if this host sees that they get to the sender
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pyovn.catalogue.fault import Strength
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.verdict import NO
from pyovn.diagnostics.model.clouds.cloud import Rank, port_with_ids
from pyovn.diagnostics.model.clouds.known import aliases
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.network.addresses import PortAddress, text_of
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.leases import default_routes, with_options
from pyovn.diagnostics.tools.probe.conversation import Conversation, client_port, fingerprint
from pyovn.diagnostics.tools.probe.headers import ARP, Headers
from pyovn.diagnostics.tools.probe.host import Entrance
from pyovn.diagnostics.tools.probe.local_path import LocalPath
from pyovn.diagnostics.tools.probe.locating import Locator
from pyovn.diagnostics.tools.probe.outcome import ANSWERED, LOCATED, UNLOCATED, Outcome, stronger
from pyovn.diagnostics.tools.probe.packets import NeighborQuery, ReplyKind, mtu_in
from pyovn.diagnostics.tools.probe.rate_limits import RateLimits
from pyovn.diagnostics.tools.probe.session import Session, Sighting, Trial
from pyovn.diagnostics.tools.probe.waiting import PATIENCE_S, SMALL, collect, described, has_returned
from pyovn.packet import icmp6, tcp
from pyovn.packet.flow import ICMP, TCP
from pyovn.schemas import sb

LONGEST_S = 8
"""The time for which a conversation is watched after its first packet."""
HEADER_BYTES = 72
"""The bytes that are kept after an IP header: enough for an ICMP error with the headers that it quotes."""
RETRANSMISSIONS = 2
"""The number of times that a TCP segment must be sent again before its connection counts as stalled."""


class Watcher:
    """Watches one conversation on this host."""

    def __init__(self, session: Session, path: LocalPath, predicted: Answer) -> None:
        conversation = path.plan.probe
        assert isinstance(conversation, Conversation)
        self._conversation = conversation
        self._session = session
        self._path = path
        self._predicted = predicted
        self._name = session.host.name
        self._locator = Locator(session, path, None, should_pass=predicted.reached, may_send=False)
        self._client: int | None = None
        """The source address of the first request. If any address counts, the others are ignored from then on."""

    def run(self) -> Outcome:
        conversation = self._conversation
        limits = RateLimits(self._session.host, self._path.plan, is_injected=False)
        sightings = collect(
            self._session, self._path, conversation.patterns(), self._begins, LONGEST_S, kept_bytes=HEADER_BYTES
        )
        requests, replies = self._own_packets(sightings)
        if not requests and not replies:
            return self._unresolved(sightings) or self._nothing_seen()
        trials = self._trials(requests, replies)
        self._session.steps.extend(described(self._path, trial, with_addresses=True) for trial in trials)
        failure = self._failure(trials, sightings) or self._stall(requests, replies)
        if failure:
            size = max(each.packet.size for each in (*requests, *replies))
            return limits.explain(failure, size if size > SMALL else 0)
        return self._unfinished(requests, replies) or self._success(requests, replies)

    # The packets of the conversation

    def _begins(self, sighting: Sighting) -> bool:
        """Whether a packet of the conversation enters this host's switch."""
        packet = sighting.packet
        if not self._path.is_entry(sighting):
            return False
        if self._conversation.is_request(packet):
            return self._is_client(packet.source)
        return not self._path.carries_requests and self._conversation.is_reply(packet)

    def _is_client(self, address: int) -> bool:
        if self._conversation.senders:
            return address == self._conversation.source.ip or self._path.sender is None
        if self._client is None:
            text = text_of(address, ipv6=self._conversation.source.ipv6)
            self._client = None if owners(self._path.plan.question.network, text) else address
        return address == self._client

    def _own_packets(self, sightings: Sequence[Sighting]) -> tuple[list[Sighting], list[Sighting]]:
        """The requests and the replies, without those of other VMs that share an address after a NAT."""
        requests = [each for each in sightings if self._conversation.is_request(each.packet)]
        entered = {fingerprint(each.packet) for each in requests if self._begins(each)}
        requests = [each for each in requests if fingerprint(each.packet) in entered]
        ports = {client_port(each.packet, is_reply=False) for each in requests}
        replies = [each for each in sightings if self._conversation.is_reply(each.packet)]
        if self._path.carries_requests:
            replies = [each for each in replies if client_port(each.packet, is_reply=True) in ports]
        return requests, replies

    def _trials(self, requests: list[Sighting], replies: list[Sighting]) -> list[Trial]:
        """A trial for each size of ping, the smallest first. Other protocols have one, which for TCP has only the
        handshake if that was seen.
        """
        if self._conversation.protocol == TCP and any(_has_flag(each.packet, tcp.SYN) for each in requests):
            requests = [each for each in requests if _has_flag(each.packet, tcp.SYN)]
            replies = [each for each in replies if _has_flag(each.packet, tcp.SYN | tcp.RST)]
        if self._conversation.protocol != ICMP or not requests:
            return [self._trial(0, requests, replies)]

        sizes = {fingerprint(each.packet): each.packet.size for each in reversed(requests)}
        trials = []
        for size in sorted(set(sizes.values())):
            own_requests = [each for each in requests if sizes.get(fingerprint(each.packet)) == size]
            own_replies = [each for each in replies if sizes.get(fingerprint(each.packet)) == size]
            trials.append(self._trial(size, own_requests, own_replies))
        return trials

    def _trial(self, size: int, requests: list[Sighting], replies: list[Sighting]) -> Trial:
        return Trial(replace(self._conversation, size=size), Entrance("", ""), (), requests=requests, replies=replies)

    # The outcome

    def _failure(self, trials: list[Trial], sightings: Sequence[Sighting]) -> Outcome | None:
        lost = next((trial for trial in trials if not has_returned(self._path, trial)), None)
        if lost is None:
            return None
        if self._predicted.verdict is NO:
            return Outcome()
        errors = filter(None, (self._conversation.reply_in(each.packet) for each in sightings))
        if error := next(errors, None):
            advice = "check the machine that has sent the error"
            if error.kind is ReplyKind.TOO_BIG:
                advice = "send smaller packets, or raise that MTU"
            reported = Outcome(LOCATED, f"{lost.probe.title} gets {error.text}", advice=advice)
            return stronger(self._locator.refused_by_host(lost), reported)
        if lost is trials[0]:
            return stronger(self._receiver_asks_in_vain(lost, sightings), self._locator.lost(lost))
        sentence = f"small pings are answered, but those of {lost.probe.size} bytes are not"
        return self._locator.too_large(lost) or Outcome(UNLOCATED, sentence, wait_on=self._path.later_hosts())

    def _stall(self, requests: list[Sighting], replies: list[Sighting]) -> Outcome | None:
        """The outcome if a TCP connection has opened, but one end keeps sending a segment that is not acknowledged."""
        if self._conversation.protocol != TCP:
            return None
        ends = self._predicted.source, self._predicted.destination
        for sent, returned, sender in ((requests, replies, ends[0]), (replies, requests, ends[1])):
            entered = [each.packet for each in sent if self._path.is_entry(each)]
            size = next(_unacknowledged_sizes(entered, [each.packet for each in returned]), 0)
            if not size:
                continue
            self._session.steps.append(f"{sender} keeps sending a segment of {size} bytes, which is not acknowledged")
            if outcome := self._locator.narrow_port(size):
                return outcome
            advice = "compare the MTUs of all devices on the path" if size > SMALL else ""
            sentence = f"connections open, and then stall: the packets of {size} bytes from {sender} are lost"
            return Outcome(LOCATED, sentence, advice=advice, wait_on=self._path.later_hosts())
        return None

    def _unfinished(self, requests: list[Sighting], replies: list[Sighting]) -> Outcome | None:
        """The outcome if a TCP connection has opened, and has neither ended nor brought a reply of the full size.

        An idle connection looks the same as one whose large replies are lost before they get here.
        """
        if self._conversation.protocol != TCP or self._path.receivers:
            return None
        sent = [each.packet for each in requests]
        returned = [each.packet for each in replies]
        mtus = [mtu_in(each) for each in (*sent, *returned) if _has_flag(each, tcp.SYN)]
        full_size = min(filter(None, mtus), default=0)
        if _has_ended(sent, returned) or any(each.size >= full_size for each in returned):
            return None
        target = self._predicted.destination
        sentence = (
            f"the connection opens, but brings no packet of {full_size} bytes from {target}; "
            f"if it hangs, those are lost before they get to {self._name}"
        )
        advice = "test large packets with --probe, or compare the MTUs on the way back"
        return Outcome(UNLOCATED, sentence, advice=advice, wait_on=self._path.later_hosts())

    def _success(self, requests: list[Sighting], replies: list[Sighting]) -> Outcome:
        is_tcp = self._conversation.protocol == TCP
        is_refused = is_tcp and all(_has_flag(each.packet, tcp.RST) for each in replies)
        if is_refused and requests and self._path.departure(requests) is None:
            sentence = f"the switch of {self._name} itself resets the connection"
            return Outcome() if self._predicted.verdict is NO else Outcome(LOCATED, sentence)
        if is_refused and self._predicted.verdict is NO:
            return Outcome()

        # A sender elsewhere shows that it has the reply by acknowledging it.
        is_acknowledged = is_tcp and any(_has_flag(each.packet, tcp.ACK) for each in requests)
        if self._path.sender or is_acknowledged:
            return Outcome(
                ANSWERED, f", but the port {self._path.plan.question.traffic} is closed" if is_refused else ""
            )
        reply = "its reset" if is_refused else "its reply"
        sentence = f"{self._name} passes the request and {reply}; only the sender shows whether that returns"
        if not requests:
            sentence = f"{self._name} passes the reply; only the sender shows whether that returns"
        advice = f"if the sender gets no reply, check the way back from {self._name}"
        outcome = Outcome(UNLOCATED, sentence, advice=advice)
        # The reply refutes a predicted loss of the request, but not one further on its way back.
        return outcome if self._predicted.back else outcome._replace(min_strength=Strength.REPLY)

    def _unanswered_queries(self, sightings: Sequence[Sighting]) -> Iterator[tuple[Sighting, NeighborQuery]]:
        """The ARP requests and neighbor solicitations that have entered the switch, and have got no reply."""
        for sighting in filter(self._path.is_entry, sightings):
            query = _query_in(sighting.packet)
            if query and not any(query.is_reply(each.packet) for each in sightings):
                yield sighting, query

    def _receiver_asks_in_vain(self, lost: Trial, sightings: Sequence[Sighting]) -> Outcome | None:
        """The outcome if a VM of this host gets the request, and then asks for a MAC address instead of replying."""
        delivery = self._path.departure(lost.requests)
        receiver = self._path.receiver_at(delivery) if delivery else None
        if delivery is None or receiver is None or lost.replies:
            return None
        name = called(receiver)
        queries = [query for seen, query in self._unanswered_queries(sightings) if seen.device == delivery.device]
        for query in queries:
            if query.target.ip == delivery.packet.source:
                sentence = f"{name} takes {query.target} for a neighbor, and asks for the MAC address in vain"
                return Outcome(LOCATED, sentence, advice=f"check the netmask and the routes in {name}")
        if not queries:
            return None
        # The guest may need that address for other traffic.
        sentence = (
            f"the request is delivered to {name}, which does not answer; "
            f"it asks for the MAC address of {queries[0].target}, and gets no reply"
        )
        return Outcome(UNLOCATED, sentence, advice=f"check the gateway and the routes in {name}")

    def _unresolved(self, sightings: Sequence[Sighting]) -> Outcome | None:
        """The outcome if the sender, or the router in front of the target, asks for a MAC address in vain."""
        conversation = self._conversation
        for sighting, query in self._unanswered_queries(sightings):
            is_from_sender = query.source.ip == conversation.source.ip
            if not is_from_sender and query.target.ip != conversation.target.ip:
                continue
            self._session.steps.append(
                f"no request was seen, but {query.title} arrived {self._path.where_from(sighting)}"
            )
            asker = self._predicted.source if is_from_sender else query.source
            sentence = f"{asker} asks for the MAC address of {query.target}, and gets no reply"
            suspects = f"the netmask and the gateway in {asker}, and that {query.target} is on its network"
            departure = self._path.departure([each for each in sightings if query.is_request(each.packet)])
            if departure and self._path.uplink_at(departure):
                sentence += f", although its request is {self._path.where_to(departure)}"
                suspects = f"the physical network and its VLANs, {suspects}"
            if self._predicted.verdict is NO:
                return Outcome()
            return Outcome(UNLOCATED, sentence, advice=f"check {suspects}")
        return None

    def _nothing_seen(self) -> Outcome:
        self._session.steps.append(f"no packet of this traffic was seen on {self._name} within {PATIENCE_S} s")
        if self._predicted.verdict is NO:
            return Outcome()
        source = self._predicted.source
        if self._path.sender:
            sentence = (
                f"no such packet has left {source}; if you have sent one, the guest has kept it or sent it elsewhere"
            )
            if others := self._other_cards_with_router():
                sentence += f"; its default route may use {some_of(others)}, on which DHCP offers a router too"
            return Outcome(UNLOCATED, sentence, advice=f"check the addresses, routes and firewall inside {source}")
        sentence = f"no such packet has arrived on {self._name}; if you have sent one, it is lost on its way here"
        return Outcome(UNLOCATED, sentence, advice="check the network in front of this host, or send it in time")

    def _other_cards_with_router(self) -> list[str]:
        """The names of the other ports of the sender's instance to which DHCP gives a default route."""
        network = self._path.plan.question.network
        sender = self._path.plan.sender
        bindings = network.southbound.where(sb.PortBinding, "chassis", sender.chassis, columns="logical_port")
        local_ports = [network.port(row.logical_port) for row in bindings]
        instance = _instance_ids(network, sender)
        names = []
        for port, lease in with_options(network, filter(None, local_ports)):
            if port is not sender and default_routes(lease.options) and instance & _instance_ids(network, port):
                names.append(called(port))
        return sorted(names)


def _instance_ids(network: ReadNetwork, port: LogicalPort) -> set[str]:
    """The ids that a cloud has for the instance of a port."""
    row = port_with_ids(network, port.name)
    names = aliases(port.name, row.external_ids) if row else {}
    return {name for name, rank in names.items() if rank is Rank.INSTANCE_ID}


def _has_flag(segment: Headers, flags: int) -> bool:
    return bool(segment.tcp_flags & flags)


def _has_ended(sent: Sequence[Headers], returned: Sequence[Headers]) -> bool:
    """Whether a TCP connection was reset, or the sender has acknowledged all replies up to their FIN."""
    if any(_has_flag(each, tcp.RST) for each in (*sent, *returned)):
        return True
    acknowledgments = {each.tcp_acknowledgment for each in sent}
    ends = (each.tcp_sequence + _data_bytes(each) + 1 for each in returned if _has_flag(each, tcp.FIN))
    return any(end % (1 << 32) in acknowledgments for end in ends)


def _data_bytes(segment: Headers) -> int:
    return segment.size - segment.header_bytes - segment.tcp_header_bytes


def _unacknowledged_sizes(sent: Sequence[Headers], returned: Sequence[Headers]) -> Iterator[int]:
    """The size of each TCP segment with data that has been sent several times, and was never acknowledged."""
    with_data = [each for each in sent if _data_bytes(each) > 0]
    counts = Counter(each.tcp_sequence for each in with_data)
    acknowledgments = {each.tcp_acknowledgment for each in returned if _has_flag(each, tcp.ACK)}
    for sequence, count in counts.items():
        # Sequence numbers wrap around. A number far ahead is that of another connection.
        is_acknowledged = any(0 < (number - sequence) % (1 << 32) < 1 << 24 for number in acknowledgments)
        if count > RETRANSMISSIONS and not is_acknowledged:
            # With segmentation offload, the first packet may be several segments.
            yield min(each.size for each in with_data if each.tcp_sequence == sequence)


def _query_in(packet: Headers) -> NeighborQuery | None:
    """The ARP request or neighbor solicitation that a packet is, unless it only announces or checks an address."""
    wanted = packet.destination
    if packet.protocol != ARP:
        if not packet.ipv6 or packet.protocol != ICMP or packet.icmp_type != icmp6.NEIGHBOR_SOLICIT:
            return None
        wanted = packet.neighbor_target
    if packet.source in (0, wanted) or wanted < 0:
        return None
    query = NeighborQuery(PortAddress(packet.source, packet.ipv6, -1), PortAddress(wanted, packet.ipv6, -1))
    return query if query.is_request(packet) else None
