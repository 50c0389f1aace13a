"""`pyovn why --probe` and `--capture`: decides whether this host sends a question's probe, waits for a packet, or has
nothing to do with it.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from typing import NamedTuple

from pyovn.catalogue.fault import Strength
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.services import dhcp_families, dns_lookups, metadata_request
from pyovn.diagnostics.engine.explain.verdict import NO
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.tools.probe.host import ProbeHost, VmPort
from pyovn.diagnostics.tools.probe.local_path import LocalPath
from pyovn.diagnostics.tools.probe.outcome import UNLOCATED, Outcome
from pyovn.diagnostics.tools.probe.packets import NAME_SERVERS
from pyovn.diagnostics.tools.probe.plan import Plan, dhcp_probes, plan_for, plan_to_watch, sending_port
from pyovn.diagnostics.tools.probe.sending import Sender, probe_dhcp
from pyovn.diagnostics.tools.probe.session import Session
from pyovn.diagnostics.tools.probe.waiting import PATIENCE_S, wait_for_probe
from pyovn.diagnostics.tools.probe.watching import Watcher
from pyovn.packet import dns


class Asked(NamedTuple):
    """A question about one packet, or about a service of `question.start`."""

    question: Question
    service: str = ""
    name: str = ""
    """The name after `dns`."""
    size: int = 0


def probe_question(
    host: ProbeHost | None, asked: Asked, predicted: Answer, command: str, announce: Callable[[str], None]
) -> tuple[Outcome, ProbeResult]:
    """Send the probe or wait for it. `command` is the user's command line. Raises `Unclear` and `CannotCheck`."""
    sender = sending_port(asked.question)
    plan = _plan(asked)
    vm = _own_port(host, sender)
    if host is None or (vm is None and not _should_wait(host, plan, predicted)):
        return Outcome(), _elsewhere(asked, sender, predicted, host.name if host else "")
    with closing(Session(host)) as session:
        if vm is None:
            assert plan is not None
            sender_host = _host_of(asked, sender)
            announce(f"waiting {PATIENCE_S} s for the probe; now run the same command on {sender_host}")
            outcome = wait_for_probe(session, LocalPath(host, plan), predicted, sender_host)
        elif plan:
            outcome = Sender(session, LocalPath(host, plan), vm, predicted, asked.size).run()
        else:
            outcome = _without_plan(session, vm, asked, predicted)
    return outcome, ProbeResult(host.name, tuple(session.steps), tuple(outcome.wait_on), command)


def watch_question(
    host: ProbeHost | None, asked: Asked, predicted: Answer, command: str, announce: Callable[[str], None]
) -> tuple[Outcome, ProbeResult]:
    """Like `probe_question`, but wait for a packet that the user sends."""
    plan = plan_to_watch(asked.question)
    path = LocalPath(host, plan) if host and plan else None
    if host is None or path is None or not path.is_on_path:
        hosts = list(dict.fromkeys(hop.host for hop in (*predicted.way, *predicted.back) if hop.host))
        reason = f"the traffic passes only {some_of(hosts)}" if hosts else "the traffic passes no host"
        if predicted.reached:
            raise Unclear(f"{reason}; run the command there")
        outcome = Outcome() if hosts else _outside_ovn(asked.question, predicted)
        return outcome, ProbeResult(host.name if host else "", (f"nothing was captured, because {reason}",))
    announce(
        f"waiting {PATIENCE_S} s; now send {path.plan.probe.title} from {predicted.source} to {path.plan.probe.target}"
    )
    session = Session(host)
    outcome = Watcher(session, path, predicted).run()
    return outcome, ProbeResult(host.name, tuple(session.steps), tuple(outcome.wait_on), command)


def _outside_ovn(question: Question, predicted: Answer) -> Outcome:
    """The outcome for traffic that no host takes in. Between two machines outside, it may well work."""
    if question.start.port or question.goal.port or predicted.remedy:
        return Outcome()
    target = predicted.destination
    sentence = f"OVN does not take in the traffic for {target}, so only a machine outside it can answer"
    advice = f"if a VM has added that address, ask about VM@{target}"
    return Outcome(UNLOCATED, sentence, advice=advice, min_strength=Strength.CAUSE)


def _own_port(host: ProbeHost | None, sender: LogicalPort) -> VmPort | None:
    """The sender's port, if this host has it now. From any other host, its addresses would divert the VM's traffic."""
    vm = host.vm_port(sender.name) if host else None
    return vm if vm and vm.is_bound_here else None


def _should_wait(host: ProbeHost, plan: Plan | None, predicted: Answer) -> bool:
    if plan is None or plan.is_answered_by_ovn or predicted.verdict is NO:
        return False
    path = LocalPath(host, plan)
    return path.is_on_path and plan.sender.chassis != host.chassis


def _host_of(asked: Asked, sender: LogicalPort) -> str:
    return (
        host_name(asked.question, asked.question.network.host_of(sender)) or f"the host of {asked.question.start.name}"
    )


def _elsewhere(asked: Asked, sender: LogicalPort, predicted: Answer, here: str) -> ProbeResult:
    """The result on a machine that can neither send the probe nor see it. Raises `Unclear` if the traffic may pass."""
    there = _host_of(asked, sender)
    if there == here:
        reason = f"{predicted.source} has no working interface on this host"
    else:
        reason = f"the probe has to start on {there}"
    if predicted.reached:
        raise Unclear(f"{reason}; nothing was sent")
    return ProbeResult(here, (f"nothing was sent, because {reason}",))


def _plan(asked: Asked) -> Plan | None:
    """None for DHCP, and for a service that has no server."""
    question = asked.question
    if not asked.service:
        return plan_for(question)
    if asked.service == "metadata":
        return plan_for(metadata_request(question))._replace(service=asked.service)
    lookups = dns_lookups(question, asked.name) if asked.service == "dns" else []
    if not lookups:
        return None
    best = lookups[0]
    addresses = best.record.addresses if best.record else question.start.addresses
    record_type = dns.AAAA if all(":" in each for each in addresses) else dns.A
    plan = plan_for(best.question, best.name, record_type if best.name else NAME_SERVERS)
    return plan._replace(
        service=asked.service, is_answered_by_ovn=best.record is not None, has_alternative=len(lookups) > 1
    )


def _without_plan(session: Session, vm: VmPort, asked: Asked, predicted: Answer) -> Outcome:
    if asked.service != "dhcp":
        session.steps.append("nothing was sent, because the VM has no server to ask")
        return Outcome()
    probes = dhcp_probes(asked.question, dhcp_families(asked.question))
    if not probes:
        raise Unclear(f"{predicted.source} gets its addresses by router advertisements, which --probe does not test")
    return probe_dhcp(session, vm, probes, predicted)
