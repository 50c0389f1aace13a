"""Narrows down where an unanswered probe is lost: from the places at which it was seen, and by further probes of single
hops.
"""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Stop
from pyovn.catalogue.fix import command, line_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.stops import OFF_PATH
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.tools.probe.headers import headers_of
from pyovn.diagnostics.tools.probe.host import Tunnel, Uplink, VmPort
from pyovn.diagnostics.tools.probe.link import Link, probe_link
from pyovn.diagnostics.tools.probe.local_path import LocalPath, outer_peer
from pyovn.diagnostics.tools.probe.outcome import LOCATED, UNLOCATED, Outcome, located
from pyovn.diagnostics.tools.probe.packets import NeighborQuery, Ping, Probe
from pyovn.diagnostics.tools.probe.sender_check import ask_guest, guest_fault
from pyovn.diagnostics.tools.probe.session import HOP_MARK, SHORT_WAITS_S, Session, Sighting, Trial, from_vm
from pyovn.diagnostics.tools.probe.tracing import Traced, Tracer
from pyovn.diagnostics.tools.probe.tunnel import TunnelResult, dropped_on_arrival, probe_tunnels

GUEST_CAUSES = "the guest's own firewall, a guest that is down, or a missing address or route in it"


class Locator:
    """`vm` is the sender's port, or None on the other hosts.

    `should_pass` says whether the databases let the traffic pass. Without `may_send`, no hop is probed.
    """

    def __init__(
        self, session: Session, path: LocalPath, vm: VmPort | None, *, should_pass: bool, may_send: bool = True
    ) -> None:
        self._session = session
        self._host = session.host
        self._path = path
        self._vm = vm
        self._should_pass = should_pass
        self._may_send = may_send
        self._subject = path.plan.probe.subject

    def _found(self, fault: Fault, *, may_wait: bool = False) -> Outcome:
        self._session.steps.append(fault.evidence)
        return located(fault, self._path.later_hosts() if may_wait and not fault.fix else ())

    def _unlocated(self, sentence: str) -> Outcome:
        return Outcome(UNLOCATED, sentence, wait_on=self._path.later_hosts())

    # A small probe

    def lost(self, trial: Trial) -> Outcome:
        """The place at which a small probe or its reply is lost."""
        outcome = self._cause_of_loss(trial)
        if outcome.fate is not LOCATED:
            return outcome
        return outcome._replace(stop=self._last_sighting(trial))

    def _last_sighting(self, trial: Trial) -> Stop:
        """The hop at which this host has seen a probe or its reply last."""
        if trial.replies:
            return Stop("reply", None)
        departure = self._path.departure(trial.requests)
        return self._path.stop_at(departure) if departure else OFF_PATH

    def _cause_of_loss(self, trial: Trial) -> Outcome:
        path = self._path
        departure = path.departure(trial.requests)
        if departure and path.uplink_at(departure) and (contest := path.plan.contested_address):
            return Outcome(LOCATED, contest.sentence, advice="give one of them another address")
        if trial.replies:
            return self._lost_reply(trial)
        if outcome := self.narrow_port(trial.probe.size):
            return outcome
        tracer = self._tracer(trial)
        if tracer and (detour := tracer.detour()):
            return self._with_evidence(tracer, detour)
        if departure is None:
            return self._not_passed_on(trial, tracer)
        if outcome := self.refused_by_host(trial):
            return outcome
        if receiver := path.receiver_at(departure):
            return self._silent_guest(receiver, departure)
        if tunnel := path.tunnel_at(departure):
            return self._beyond_tunnel(tunnel)
        return self._beyond_uplink(departure)

    def refused_by_host(self, trial: Trial) -> Outcome | None:
        """The reason why this host's own stack neither answers nor forwards a request that the switch hands to it."""
        departure = self._path.departure(trial.requests)
        device = self._path.own_device_at(departure) if departure else ""
        fault = self._host.stack_arrival_fault(departure.packet, device) if departure and device else None
        return self._found(fault) if fault else None

    def unresolved(self, trial: Trial) -> Outcome:
        """The reason why the sender's ARP request or neighbor solicitation is not answered."""
        link = self._path.own_link()
        if link and (outcome := self._link_failure(link)):
            return outcome
        departure = self._path.departure(trial.requests)
        tunnel = self._path.tunnel_at(departure) if departure else self._path.next_tunnel()
        if tunnel and (fault := self._through(tunnel).fault):
            return self._found(fault, may_wait=True)
        if departure is None and not link:
            return self._dropped_here(trial.probe.title, self._tracer(trial))
        return Outcome(LOCATED, f"{trial.probe.title} for the next hop {trial.probe.target} gets no reply")

    def _link_failure(self, link: Link) -> Outcome | None:
        if not self._may_send:
            return None
        result = probe_link(self._session, link)
        tracer = self._tracer(result.unsent) if result.unsent else None
        if tracer and (loss := tracer.loss()):
            return self._with_evidence(tracer, loss)
        return self._found(result.fault) if result.fault else None

    # The switch's own account

    def _tracer(self, trial: Trial, *, of_reply: bool = False) -> Tracer | None:
        """None if the switch cannot be asked about the request or the reply of a trial."""
        path = self._path
        traced = self._entering_reply(trial) if of_reply else self._entering_request(trial)
        if traced is None:
            return None
        legs = [leg for each in path.plan.attempts if (leg := each.back if of_reply else each.there)]
        subject = f"the reply to {self._subject}" if of_reply else self._subject
        if isinstance(trial.probe, NeighborQuery):
            legs = []
            subject = trial.probe.title
        try:
            return Tracer(self._host, path.plan.question.network, traced, legs, subject)
        except CannotCheck as error:
            self._session.steps.append(f"the switch gives no trace: {error}")
            return None

    def _entering_request(self, trial: Trial) -> Traced | None:
        if trial.entrance.bridge:
            packet = headers_of(trial.probe.frame())
            return Traced(trial.entrance, packet._replace(vlan=trial.entrance.vlan)) if packet else None
        entry = self._path.entry(trial.requests)
        entrance = self._path.entrance_of(entry) if entry else None
        return Traced(entrance, entry.packet, entry.outer) if entry and entrance else None

    def _entering_reply(self, trial: Trial) -> Traced | None:
        entry = self._path.entry(trial.replies)
        entrance = self._path.entrance_of(entry) if entry else None
        if entry is None or entrance is None:
            return None
        probe = self._path.plan.probe
        is_translated = (entry.packet.source, entry.packet.destination) != (probe.target.ip, probe.source.ip)
        return Traced(entrance, entry.packet, entry.outer, is_reply=True, is_translated=is_translated)

    def _with_evidence(self, tracer: Tracer, outcome: Outcome) -> Outcome:
        self._session.steps += tracer.evidence
        return outcome

    def _dropped_here(self, subject: str, tracer: Tracer | None) -> Outcome:
        name = self._host.name
        if not self._should_pass:
            return Outcome()
        if not self._path.is_watched:
            return self._unlocated(
                f"{self._subject} gets no reply, and {name} has devices on which it cannot be captured"
            )
        if tracer and (loss := tracer.detour() or tracer.loss()):
            return self._with_evidence(tracer, loss)
        advice = f"run `pyovn doctor` on {name}, which checks ovn-controller, the flows and the ports"
        sentence = f"the switch of {name} drops {subject}, although the logical flows let it pass"
        return Outcome(LOCATED, sentence, advice=advice)

    # The hops

    def _not_passed_on(self, trial: Trial, tracer: Tracer | None) -> Outcome:
        path = self._path
        if (arrival := path.arrival(trial.requests)) and (fault := self._arrival_fault(arrival)):
            return self._found(fault)
        tunnel = path.next_tunnel()
        if tunnel and (fault := self._tunnel_fault(self._through(tunnel), tunnel, has_left=False)):
            return self._found(fault, may_wait=True)
        for link in path.links():
            if outcome := self._link_failure(link):
                return outcome
        if hop := path.unlearned_next_hop():
            self._session.steps.append(
                f"the router holds {self._subject} back, because it has no MAC binding for {hop.address}"
            )
            advice = command(
                "pyovn", "doctor", "--probe", host=hop.host, advice="it tests the next hops on physical networks"
            )
            return Outcome(
                LOCATED,
                f"the next hop {hop.address} of {called(hop.router_port)} does not answer the router",
                advice=line_of(advice),
            )
        return self._dropped_here(self._subject, tracer)

    def _arrival_fault(self, arrival: Sighting) -> Fault | None:
        """The reason why this host does not accept a packet that has arrived on one of its cards."""
        if tunnel := self._path.tunnel_at(arrival):
            return self._host.receiving_fault(tunnel, outer_peer(arrival))
        uplink = self._path.uplink_at(arrival)
        if not uplink:
            return None
        for card in uplink.cards:
            if card.name == arrival.device and card.entrance.vlan != arrival.packet.vlan:
                problem = f"the physical network delivers the packets to {self._host.name} in another VLAN"
                evidence = f"they arrive {self._path.where_from(arrival)}, and should have {_tag(card.entrance.vlan)}"
                return Fault(
                    problem,
                    evidence=evidence,
                    advice=f"correct the VLAN settings of the physical switch's port for {card.name}",
                )
        return None

    def _lost_reply(self, trial: Trial) -> Outcome:
        """The outcome if this host has seen the reply, and has not passed it on."""
        entry = self._path.entry(trial.replies)
        if entry and not self._path.is_expected(entry):
            return self._stray_reply(trial, entry)
        handed = next(
            (each for each in trial.replies if self._path.is_departure(each) and self._path.own_device_at(each)), None
        )
        if handed and not self._path.vm_at(handed) and (outcome := self._taken_by_host(handed)):
            return outcome
        arrival = self._path.arrival(trial.replies)
        if arrival and (fault := self._arrival_fault(arrival)):
            return self._found(fault)
        if arrival and (tunnel := self._path.tunnel_at(arrival)) and self._through(tunnel).fault:
            return self._found(dropped_on_arrival(self._host, tunnel))
        if any(each.outer and each.is_outgoing for each in trial.replies):
            return self._unlocated(f"{self._subject} is answered, but its reply is lost after it has left this host")
        tunnel = self._path.next_tunnel(for_reply=True)
        if tunnel and (fault := self._host.sending_fault(tunnel, has_left=False, may_send=self._may_send)):
            return self._found(fault)
        return self._dropped_here(f"the reply to {self._subject}", self._tracer(trial, of_reply=True))

    def _stray_reply(self, trial: Trial, entry: Sighting) -> Outcome:
        """The outcome if the reply enters the switch by another port than the request has left by."""
        place = self._path.device_title(entry)
        sentence = f"the reply comes back by another way, on {place}, and does not get to the sender"
        advice = "make the target answer by the device on which the request arrives, for example with a routing rule"
        tracer = self._tracer(trial, of_reply=True)
        loss = tracer.loss() if tracer else None
        if tracer is None or loss is None:
            return Outcome(LOCATED, sentence, advice=advice)
        self._session.steps += tracer.evidence
        return Outcome(
            LOCATED, f"the reply comes back by another way, on {place}; {loss.sentence}", advice=advice, row=loss.row
        )

    def _taken_by_host(self, handed: Sighting) -> Outcome | None:
        """The outcome if the switch gives a reply to this host's own stack, because that has the sender's address."""
        uplink = self._path.uplink_at(handed)
        fault = self._host.shared_address(uplink) if uplink else None
        return self._found(fault) if fault else None

    def _silent_guest(self, receiver: LogicalPort, delivery: Sighting) -> Outcome:
        name = called(receiver)
        address = PortAddress(delivery.packet.destination, delivery.packet.ipv6, -1)
        if all(own.ip != address.ip for own in addresses_in(receiver.addresses)):
            sentence = (
                f"{self._subject} is delivered to {name}, which would have to forward it to {address}, "
                "and no reply returns"
            )
            return Outcome(UNLOCATED, sentence, advice=f"check the forwarding, the routes and the NAT rules in {name}")
        if self._may_send and (outcome := self._asked_guest(receiver, address)):
            return outcome
        sentence = f"{self._subject} is delivered to {name}, which does not answer; the cause is {GUEST_CAUSES}"
        return Outcome(UNLOCATED, sentence, advice=f"capture inside {name}, and check its firewall and routes")

    def _asked_guest(self, receiver: LogicalPort, address: PortAddress) -> Outcome | None:
        """The outcome if a guest does not answer for its address, or does so with another MAC address."""
        name = called(receiver)
        vm = self._path.receivers[receiver]
        trial = ask_guest(self._session, vm, address)
        self._session.steps.append(
            f"{trial.probe.title} straight to that device got {'its' if trial.reply else 'no'} reply"
        )
        if trial.reply:
            return guest_fault(trial, receiver, name)
        sentence = f"{name} does not answer for its address {address}: the guest is down, or has another address"
        return Outcome(LOCATED, sentence, advice=f"check the network settings inside {name}")

    def _through(self, tunnel: Tunnel, size: int = 0) -> TunnelResult:
        """Test a tunnel alone. That needs the sender's port."""
        if self._vm is None:
            return TunnelResult()
        pings = self._host.router_pings(self._vm.name, [tunnel])
        pings.sort(key=lambda ping: ping.source != self._path.plan.probe.source)
        result = probe_tunnels(self._session, pings[:1], [tunnel], size)[tunnel]
        if result.works:
            ping = f"a ping of {size} bytes" if size else "a ping"
            self._session.steps.append(
                f"the tunnel alone works: the router on {tunnel.host} answered {ping} through it"
            )
        return result

    def _tunnel_fault(self, result: TunnelResult, tunnel: Tunnel, *, has_left: bool) -> Fault | None:
        """The fault that the test of a tunnel has found. If it could not be tested, the one that this host shows."""
        if result.works or result.fault:
            return result.fault
        return self._host.sending_fault(tunnel, has_left=has_left, may_send=self._may_send)

    def _beyond_tunnel(self, tunnel: Tunnel) -> Outcome:
        result = self._through(tunnel)
        if fault := self._tunnel_fault(result, tunnel, has_left=True):
            return self._found(fault, may_wait=True)
        causes = [f"the switch of {tunnel.host}", self._causes_at_end()]
        if result.works:
            return self._unlocated(
                f"{self._subject} gets no reply, although the tunnel to {tunnel.host} works; "
                f"the cause is {', '.join(causes)}"
            )
        return self._unlocated(
            f"{self._subject} gets no reply; the cause is the tunnel to {tunnel.host}, {', '.join(causes)}"
        )

    def _causes_at_end(self) -> str:
        there = self._path.plan.question.there
        if there and there.departed and there.departed.kind == "localnet":
            return "the physical network behind it, or the target itself"
        return GUEST_CAUSES

    def _beyond_uplink(self, departure: Sighting) -> Outcome:
        where = self._path.where_to(departure)
        uplink = self._path.uplink_at(departure)
        if uplink and (fault := self._host.shared_address(uplink)):
            return self._found(fault)
        links = list({link.neighbor: link for link in self._path.links()}.values()) if self._may_send else []
        works = bool(links)
        for link in links:
            result = probe_link(self._session, link)
            if result.fault:
                return self._found(result.fault)
            if result.works:
                self._session.steps.append(f"{link.neighbor} answers for its MAC address on {link.uplink.title}")
            works = works and result.works
        if not works:
            return self._unlocated(
                f"{self._subject} is {where}, and gets no reply; "
                "the cause is the physical network, or the target itself"
            )
        if links[0].neighbor.ip == departure.packet.destination:
            sentence = f"{links[0].neighbor} is on the physical network, but does not answer the probe"
            return self._unlocated(
                f"{sentence}; the cause is its own firewall, its route back, or a filter in the network"
            )
        sentence = f"{self._subject} gets to the next hop {links[0].neighbor}, and no reply returns"
        outcome = self._unlocated(
            f"{sentence}; the cause is a route, NAT rule or firewall there or further on, or the target itself"
        )
        return outcome._replace(advice=f"capture on {links[0].neighbor}, and check its routes and filters")

    # A large probe

    def too_large(self, trial: Trial) -> Outcome | None:
        """The hop that loses a large probe, although small ones are answered. None if no single hop does."""
        path = self._path
        size = trial.probe.size
        if outcome := self.narrow_port(size):
            return outcome
        departure = path.departure(trial.requests)
        tunnel = path.tunnel_at(departure) if departure else path.next_tunnel()
        if tunnel and (fault := self._narrow_tunnel(tunnel, trial)):
            return self._found(fault)._replace(stop=path.before_tunnel())
        for link in path.links():
            if fault := _narrow_card(link.uplink, size) or self._narrow_link(link, trial.probe):
                return self._found(fault)
        return None

    def narrow_port(self, size: int) -> Outcome | None:
        """The outcome if packets of a size do not fit through the device of a receiver on this host."""
        for port, vm in self._path.receivers.items():
            if fault := narrow_device(called(port), vm, size):
                return self._found(fault)
        return None

    def _narrow_tunnel(self, tunnel: Tunnel, trial: Trial) -> Fault | None:
        size = trial.probe.size
        if tunnel.devices and not any(each.outer for each in trial.requests):
            return self._host.narrow_tunnel(
                tunnel, size, f"{trial.probe.title} does not leave by {'/'.join(tunnel.devices)}"
            )
        return self.narrow_tunnel(tunnel, size)

    def narrow_tunnel(self, tunnel: Tunnel, size: int) -> Fault | None:
        """The fault if a tunnel loses large packets in either direction, and carries small ones."""
        fault = self._through(tunnel, size).fault
        return fault if fault and self._through(tunnel).works else None

    def _narrow_link(self, link: Link, lost: Probe) -> Fault | None:
        size = lost.size
        neighbor = replace(link.neighbor, mac=lost.target.mac)
        if self._vm is None or self.answers_ping(neighbor, size) or not self.answers_ping(neighbor, 0):
            return None
        problem = (
            f"the physical network {link.uplink.network} loses packets of {size} bytes between {link.uplink.title} "
            f"and {neighbor}"
        )
        evidence = f"{neighbor} answers a small ping, and not one of that size"
        return Fault(
            problem,
            evidence=evidence,
            advice=f"give every device on that way the MTU {size}, or give the VMs a smaller one",
        )

    def answers_ping(self, target: PortAddress, size: int) -> bool:
        """Whether the target or a hop of the path answers a ping from the sender."""
        vm = self._vm
        assert vm is not None and vm.device is not None
        trial = from_vm(vm, Ping(self._path.plan.probe.source, target, HOP_MARK, self._session.free_port(vm), size))
        self._session.run([trial], [vm.device], SHORT_WAITS_S)
        return trial.is_answered


def narrow_device(name: str, vm: VmPort, size: int) -> Fault | None:
    """The fault if the host's device of a port is narrower than the packets that its guest exchanges."""
    if vm.device is None or not 0 < vm.device_mtu < size:
        return None
    device = vm.device.name
    problem = f"packets of {size} bytes do not fit through the device of {name}"
    evidence = f"{device} has the MTU {vm.device_mtu}"
    if vm.mtu < size:
        return Fault(
            problem,
            evidence=evidence,
            advice=f"give {name} and its device the MTU {size}, or give the other VMs a smaller one",
        )
    return Fault(problem, evidence=evidence, remedy=(command("ip", "link", "set", device, "mtu", vm.mtu),))


def _narrow_card(uplink: Uplink, size: int) -> Fault | None:
    for card in uplink.cards:
        if 0 < card.mtu < size:
            problem = f"packets of {size} bytes do not fit through the uplink of {uplink.entrance.bridge}"
            fix = command("ip", "link", "set", card.name, "mtu", size, advice=f"or set the MTU {card.mtu} in the VMs")
            return Fault(problem, evidence=f"{card.name} has the MTU {card.mtu}", remedy=(fix,))
    return None


def _tag(vlan: int) -> str:
    return f"VLAN {vlan}" if vlan else "no tag"
