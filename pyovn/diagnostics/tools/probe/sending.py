"""The probes of `pyovn why` on the sender's host.

`Sender.run` acts as the VM would, and stops at the first step that fails:

1. Ask for the MAC address of the next hop.
2. Send the question's own packet. If it is lost, `locating.py` finds the hop.
3. If the traffic has several backends or routes, send it from further source ports.
4. Send a packet of the VM's full size, and test that large replies return too.
5. Check that the guest itself has the addresses that the probe has used (`sender_check.py`).
"""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from pyovn.core.listing import counted, some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.machines import duplicate_addresses
from pyovn.diagnostics.engine.explain.guest_doubts import second_interfaces
from pyovn.diagnostics.engine.explain.own_link import lacks_gateway, missing_gateway
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.verdict import NO, YES
from pyovn.diagnostics.model.network.addresses import address_of
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import VmPort, Watched
from pyovn.diagnostics.tools.probe.local_path import LocalPath
from pyovn.diagnostics.tools.probe.locating import Locator, narrow_device
from pyovn.diagnostics.tools.probe.outcome import ANSWERED, LOCATED, UNLOCATED, Outcome, located, stronger
from pyovn.diagnostics.tools.probe.packets import DnsQuery, NeighborQuery, Ping, Probe, Reply, ReplyKind, Syn, anonymous
from pyovn.diagnostics.tools.probe.rate_limits import RateLimits
from pyovn.diagnostics.tools.probe.sender_check import sender_fault
from pyovn.diagnostics.tools.probe.session import SHORT_WAITS_S, Exchange, Session, Trial, from_vm
from pyovn.packet.address import format_mac

LAST_WAIT_S = 0.4
"""The wait of the last try, which follows the search for a loss."""
MAX_PARALLEL = 8
"""The number of source ports that are used to get to several backends or routes."""
MAX_SHRINKS = 2
"""How often a large probe is made smaller because of an ICMP error."""
SMALLEST_FULL_SIZE = 576


def device_of(vm: VmPort) -> Watched:
    if vm.device is None:
        raise CannotCheck(f"{vm.name} has no kernel device on which its replies could be captured")
    return vm.device


class Sender:
    """Sends the probes of one question. `size` is that of `--size`, or 0."""

    def __init__(self, session: Session, path: LocalPath, vm: VmPort, predicted: Answer, size: int) -> None:
        self._session = session
        self._path = path
        self._plan = path.plan
        self._vm = vm
        self._predicted = predicted
        self._size = size
        self._largest_size = 0
        """The size of the largest probe so far; 0 while all were small."""
        self._devices = {device_of(vm), *path.all_devices}
        self._locator = Locator(session, path, vm, should_pass=predicted.reached)
        self._probe = path.plan.probe
        """The probe, with the next hop's MAC address once that is known."""
        if isinstance(self._probe, Syn):
            self._probe = dataclasses.replace(self._probe, mtu=vm.mtu)

    def run(self) -> Outcome:
        next_hop = self._plan.next_hop
        if next_hop is None:
            self._session.steps.append("nothing was sent, because the VM has no route to the target")
            return Outcome()
        if self._size > self._vm.mtu:
            self._session.steps.append(f"nothing was sent, because the VM has the MTU {self._vm.mtu}")
            sentence = f"{self._predicted.source} cannot send packets of {self._size} bytes: its MTU is {self._vm.mtu}"
            if self._predicted.verdict is NO:
                return Outcome()
            return Outcome(LOCATED, sentence, advice="ask about a smaller size")
        resolving = from_vm(self._vm, NeighborQuery(self._probe.source, next_hop))
        exchange = self._session.run([resolving], self._devices)
        if resolving.reply is None:
            self._note(resolving, f" for {next_hop}")
            if outcome := self._without_gateway():
                return outcome
            outcome = Outcome() if self._predicted.verdict is NO else self._locator.unresolved(resolving)
            exchange.send([LAST_WAIT_S])
            if resolving.reply is None:
                return outcome
        self._probe = dataclasses.replace(self._probe, target=replace(self._probe.target, mac=resolving.reply.mac))
        limits = RateLimits(self._session.host, self._plan, is_injected=True)
        outcome = self._to_target()
        outcome = limits.explain(outcome, self._largest_size)
        self._session.steps.append(
            f"these packets had the addresses of {self._predicted.source}, whose guest receives any replies"
        )
        return outcome

    def _without_gateway(self) -> Outcome | None:
        """The outcome if the target is not on the sender's link, and the databases name no gateway."""
        question = self._plan.question
        there = question.there
        if there is None or self._predicted.verdict is NO or not lacks_gateway(question, there):
            return None
        source = self._predicted.source
        sentence = (
            f"{self._probe.target} is no neighbor of {source}, and the databases do not show the gateway of {source}"
        )
        return Outcome(UNLOCATED, sentence, missing=missing_gateway(there))

    def _trial(self, size: int) -> Trial:
        """A probe with a new source port."""
        self._largest_size = max(self._largest_size, size)
        router_names = set()
        for step in self._plan.steps:
            if step.datapath.is_router:
                router_names |= {step.datapath.uuid, step.datapath.name, step.datapath.northbound}
        port = self._session.free_port(self._vm, router_names)
        return from_vm(self._vm, dataclasses.replace(self._probe, port=port, size=size))

    def _send(self, trial: Trial, detail: str = "") -> Exchange:
        exchange = self._session.run([trial], self._devices)
        self._note(trial, detail)
        return exchange

    def _note(self, trial: Trial, detail: str = "") -> None:
        """Add the sentence that says how far a probe has got."""
        subject = trial.probe.title + detail
        result = f"no reply in {trial.tries} tries"
        if trial.reply:
            result = trial.reply.text if trial.tries == 1 else f"{trial.reply.text} at try {trial.tries}"
        if departure := self._path.departure(trial.requests):
            self._session.steps.append(f"{subject} was {self._path.where_to(departure)}, and got {result}")
        elif trial.reply is None and self._path.is_watched:
            self._session.steps.append(f"{subject} left by no device of {self._session.host.name}, and got {result}")
        else:
            self._session.steps.append(f"{subject} got {result}")

    def _to_target(self) -> Outcome:
        trial = self._trial(self._size)
        exchange = self._send(trial, f" from {self._probe.source} to {self._probe.target}")
        if self._predicted.verdict is NO:
            # OVN itself sends the resets and errors of a rejecting ACL.
            is_surprise = trial.reply is not None and trial.reply.kind is ReplyKind.ANSWER and not trial.reply.error
            if not is_surprise:
                return Outcome()
            if not self._predicted.rests_on_assumption:
                return Outcome(ANSWERED)
        if trial.reply is None:
            loss = self._loss_of(trial, exchange)
            if trial.reply is None:
                return self._unless_other_paths_work(loss, self._size)
        outcome = self._meaning_of(trial, trial.reply)
        if outcome.fate is not ANSWERED:
            return self._unless_other_paths_work(outcome, self._size)
        if self._is_contested():
            return Outcome()
        failure = self._failure_of_other_paths(trial.reply) or self._failure_at_full_size(trial.reply)
        failure = failure or sender_fault(self._session, self._vm, self._plan.sender, trial, self._predicted.source)
        return failure or outcome

    def _loss_of(self, trial: Trial, exchange: Exchange) -> Outcome:
        """Locate the loss of the first probe, and then send it once more: a router may have been busy resolving its
        next hop.
        """
        if self._plan.is_answered_by_ovn and self._path.is_watched:
            name = self._session.host.name
            loss = Outcome(
                LOCATED, f"ovn-controller on {name} does not answer the query", advice=f"run `pyovn doctor` on {name}"
            )
        elif self._size:
            small = self._trial(0)
            self._send(small)
            if small.is_answered:
                loss = self._loss_at_size(trial) or Outcome(ANSWERED)
            else:
                loss = self._locator.lost(small)
        else:
            loss = self._locator.lost(trial)
        exchange.send([LAST_WAIT_S])
        if trial.reply:
            self._note(trial, " that was sent last")
        if loss.fate is LOCATED and self._plan.has_alternative:
            return loss._replace(
                fate=UNLOCATED, sentence=f"{loss.sentence}; the VM may still use its other DNS servers"
            )
        return loss

    def _meaning_of(self, trial: Trial, reply: Reply) -> Outcome:
        target = self._predicted.destination
        if reply.kind is ReplyKind.DAMAGED:
            advice = (
                "turn off checksum offload (`ethtool -K DEVICE tx off`) on the target, if its switch uses the "
                "userspace datapath"
            )
            return Outcome(LOCATED, "the reply arrives with a wrong checksum, so the guest discards it", advice=advice)
        if reply.kind in (ReplyKind.ERROR, ReplyKind.TOO_BIG):
            fate = UNLOCATED if self._plan.has_alternative else LOCATED
            sentence = f"{trial.probe.title} to {target} gets {reply.text}"
            error = Outcome(fate, sentence, advice="check the machine that has sent the error")
            return stronger(self._locator.refused_by_host(trial), error)
        if reply.kind is ReplyKind.RESET:
            # A firewall can reject with a reset, which looks like that of a closed port.
            refusal = self._locator.refused_by_host(trial)
            return refusal if refusal and refusal.fate is LOCATED else self._reset(trial)
        if isinstance(trial.probe, DnsQuery) and self._plan.service:
            return self._resolution(trial.probe, reply)
        return Outcome(ANSWERED)

    def _reset(self, trial: Trial) -> Outcome:
        traffic = self._plan.question.traffic
        if self._path.is_watched and self._path.departure(trial.requests) is None:
            return Outcome(LOCATED, f"the switch of {self._session.host.name} itself resets the connection")
        is_from_guest = any(self._path.receiver_at(each) for each in trial.replies)
        if self._predicted.verdict is not YES and not is_from_guest:
            return Outcome(
                UNLOCATED,
                f"the probe gets a reset, either from the target, whose port {traffic} is then closed, or from OVN",
            )
        if self._plan.service:
            sentence = f"the path to the {self._plan.service} service works, but nothing listens on {traffic}"
            return Outcome(
                LOCATED, sentence, advice=f"start the {self._plan.service} service on {self._session.host.name}"
            )
        return Outcome(ANSWERED, f", but the port {traffic} is closed")

    def _resolution(self, query: DnsQuery, reply: Reply) -> Outcome:
        server = f"the DNS server {query.target}"
        if query.name and reply.addresses:
            is_known = self._plan.is_answered_by_ovn
            return Outcome(ANSWERED, "" if is_known else f", which resolves {query.name} to {some_of(reply.addresses)}")
        advice = f"check the records and the settings of {server}"
        if query.name:
            return Outcome(
                LOCATED,
                f"{server} has no address for {query.name}: {reply.error or 'its reply is empty'}",
                advice=advice,
            )
        if reply.error:
            sentence = f"{server} replies with {reply.error} for the root zone, but may know some names"
            return Outcome(UNLOCATED, sentence, advice="add a name after `dns`")
        return Outcome(ANSWERED)

    def _is_contested(self) -> bool:
        """Whether two machines claim an address or a port of the path, so that the next packet may fare differently."""
        if self._plan.contested_address or any(map(self._session.host.shared_address, self._path.uplinks)):
            return True
        return any(any(duplicate_addresses(each)) or any(second_interfaces(each)) for each in self._plan.attempts)

    # Several backends or routes

    def _on_other_paths(self, size: int) -> list[Trial]:
        if len(self._plan.attempts) < 2 or isinstance(self._probe, Ping):
            return []
        trials = [self._trial(size) for _ in range(MAX_PARALLEL - 1)]
        self._session.run(trials, [device_of(self._vm)], SHORT_WAITS_S)
        answered = sum(trial.is_answered for trial in trials)
        paths = counted(len(self._plan.attempts), "path")
        with_size = f" to {size} bytes" if size else ""
        self._session.steps.append(
            f"the traffic has {paths}; {answered} of {len(trials)} further source ports got a reply{with_size}"
        )
        return trials

    def _unless_other_paths_work(self, failure: Outcome, size: int) -> Outcome:
        if failure.fate in (LOCATED, UNLOCATED) and any(trial.is_answered for trial in self._on_other_paths(size)):
            return _only_sometimes(failure)
        return failure

    def _send_again_alone(self, lost: Trial) -> Trial:
        """Repeat a lost probe while all devices are watched. Its tracked connection keeps it on the same path."""
        trial = from_vm(self._vm, lost.probe)
        self._send(trial)
        return trial

    def _failure_of_other_paths(self, first: Reply) -> Outcome | None:
        for other in self._on_other_paths(self._size):
            if other.reply is None:
                repeated = self._send_again_alone(other)
                return None if repeated.is_answered else _only_sometimes(self._locator.lost(repeated))
            if other.reply.kind is not first.kind:
                return _only_sometimes(Outcome(sentence=f"some probes get {first.text}, and others {other.reply.text}"))
        return None

    def _large_loss_on_other_paths(self, size: int) -> Outcome | None:
        lost = [trial for trial in self._on_other_paths(size) if trial.reply is None]
        if not lost:
            return None
        repeated = self._send_again_alone(lost[0])
        if repeated.reply:
            return None
        loss = self._loss_at_size(repeated)
        return _only_sometimes(loss) if loss else None

    # The size of packets

    def _full_size(self, reply: Reply) -> int:
        """The size of the largest packets that the two guests would exchange.

        A narrower device on this host does not limit that.
        """
        local = [vm.mtu for vm in self._path.receivers.values()]
        of_receiver = reply.mtu or min(local, default=0) or self._plan.offered_mtu
        return min(self._vm.mtu, of_receiver or self._vm.mtu)

    def _failure_at_full_size(self, reply: Reply) -> Outcome | None:
        size = self._size or self._full_size(reply)
        if isinstance(self._probe, DnsQuery):
            return None
        # A probe enters the switch behind the sender's device.
        if fault := narrow_device(self._predicted.source, self._vm, size):
            self._session.steps.append(fault.evidence)
            return located(fault)
        passing_size = size
        if not self._size:
            trial = self._largest_probe(size)
            passing_size = trial.probe.size
            if trial.reply is None:
                loss = self._loss_at_size(trial)
                return self._unless_other_paths_work(loss, passing_size) if loss else None
            if not trial.is_answered:
                return self._meaning_of(trial, trial.reply)
            if loss := self._large_loss_on_other_paths(passing_size):
                return loss
        if self._plan.has_gateway_mtu:
            # Such a router limits the packets of both ends.
            size = passing_size
        in_tunnel = self._failure_on_way_back(size, has_shrunk=passing_size < size)
        return in_tunnel or self._loss_of_large_replies(passing_size)

    def _loss_of_large_replies(self, size: int) -> Outcome | None:
        """The reply to a SYN is small, so let a VM that answers pings send a large one.

        The answer says if that is not possible.
        """
        if isinstance(self._probe, Ping):
            return None
        target = self._probe.target
        is_one_vm = self._plan.question.goal.port is not None and len(self._plan.attempts) == 1
        if not is_one_vm or not self._locator.answers_ping(target, 0):
            self._session.steps.append(
                "large replies of the target were not tested; that needs one VM which answers pings"
            )
            return None
        if self._locator.answers_ping(target, size):
            self._session.steps.append(f"a ping of {size} bytes got its reply, so large replies pass too")
            return None
        self._session.steps.append(f"a small ping got its reply, and one of {size} bytes did not")
        sentence = f"connections open, but replies of {size} bytes are lost, or else the target ignores large pings"
        name = self._predicted.destination
        return Outcome(
            UNLOCATED,
            sentence,
            advice=f"compare the MTUs on the way back, and check the firewall and the ingress policing of {name}",
        )

    def _failure_on_way_back(self, size: int, *, has_shrunk: bool) -> Outcome | None:
        """Test the tunnel with large packets, unless a reply of that size has already passed it.

        The reply to a SYN is always small.
        """
        tunnel = self._path.next_tunnel()
        if tunnel is None or (isinstance(self._probe, Ping) and not has_shrunk):
            return None
        fault = self._locator.narrow_tunnel(tunnel, size)
        if fault is None:
            return None
        self._session.steps.append(fault.evidence)
        if not has_shrunk:
            return located(fault)
        sentence = (
            f"{fault.sentence}; the sender is told to use smaller ones, but the target's large packets may be lost"
        )
        return Outcome(UNLOCATED, sentence, fault.fix, fault.advice)

    def _largest_probe(self, size: int) -> Trial:
        """Send a probe of this size, and smaller ones if ICMP errors ask for that, as the guest would."""
        trial = self._trial(size)
        self._send(trial)
        for _ in range(MAX_SHRINKS):
            reply = trial.reply
            if (
                reply is None
                or reply.kind is not ReplyKind.TOO_BIG
                or not SMALLEST_FULL_SIZE <= reply.mtu < trial.probe.size
            ):
                break
            trial = self._trial(reply.mtu)
            self._send(trial)
        return trial

    def _loss_at_size(self, trial: Trial) -> Outcome | None:
        """The outcome if small probes are answered, and this large one is not. None if large packets do pass."""
        size = trial.probe.size
        if outcome := self._locator.too_large(trial):
            return outcome
        sentence = f"small packets pass, but those of {size} bytes are lost"
        advice = "compare the MTUs of all devices on the path, or give the VMs a smaller one"
        wait_on = self._path.later_hosts()
        if wait_on:
            advice += "; ingress policing with a small burst on the other host looks the same"
        is_inside = self._plan.question.goal.port is not None
        if isinstance(trial.probe, Ping):
            is_certain = is_inside or bool(self._size)
        elif self._locator.answers_ping(trial.probe.target, size):
            self._session.steps.append(f"a ping of {size} bytes got its reply, so only a SYN with data is refused")
            return None
        else:
            is_certain = is_inside and self._locator.answers_ping(trial.probe.target, 0)
        if is_certain:
            return Outcome(LOCATED, sentence, advice=advice, wait_on=wait_on)
        return Outcome(UNLOCATED, f"{sentence}, or else the target ignores such probes", advice=advice, wait_on=wait_on)


def _only_sometimes(failure: Outcome) -> Outcome:
    sentence = "only some connections work"
    return failure._replace(
        fate=UNLOCATED, sentence=f"{sentence}: {failure.sentence}" if failure.sentence else sentence
    )


def probe_dhcp(session: Session, vm: VmPort, probes: Sequence[Probe], predicted: Answer) -> Outcome:
    """Send a client's first message for each address family."""
    trials = [from_vm(vm, dataclasses.replace(probe, port=session.free_port(vm))) for probe in probes]
    session.run(trials, [device_of(vm)])
    for trial in trials:
        session.steps.append(
            f"{trial.probe.title} got {trial.reply.text if trial.reply else f'no offer in {trial.tries} tries'}"
        )
    session.steps.append(f"no lease has changed; the guest of {predicted.source} receives any offers, and ignores them")
    lost = [trial for trial in trials if not trial.is_answered]
    if not lost:
        return _conflict_after_offer(session, vm, trials[0]) or Outcome(ANSWERED)
    name = session.host.name
    if predicted.verdict is NO:
        return Outcome()
    if predicted.reached:
        return Outcome(
            LOCATED,
            f"ovn-controller on {name} does not answer {lost[0].probe.title}",
            advice=f"run `pyovn doctor` on {name}",
        )
    sentence = (
        f"{lost[0].probe.title} gets no offer; the cause is the physical network, or a server outside OVN that is "
        "slow or absent"
    )
    return Outcome(UNLOCATED, sentence)


def _conflict_after_offer(session: Session, vm: VmPort, offered: Trial) -> Outcome | None:
    """Check that nobody else has an offered IPv4 address, as many clients do before they use it (RFC 5227)."""
    client = offered.probe.source
    if client.ipv6 or offered.reply is None:
        return None
    address = address_of(offered.reply.addresses[0])
    trial = from_vm(vm, NeighborQuery(anonymous(client.mac, ipv6=False), address))
    session.run([trial], [device_of(vm)], SHORT_WAITS_S[:1])
    if trial.reply is None or trial.reply.mac == client.mac:
        return None
    other = format_mac(trial.reply.mac)
    session.steps.append(f"{other} answers an ARP request for {address}")
    sentence = f"{other} also answers for the offered address {address}, so a client that checks it declines the lease"
    return Outcome(UNLOCATED, sentence, advice="run `pyovn problems`, and look for the machine with that MAC address")
