"""The daemons that may be down or may have older flows, so that the databases do not show how they treat packets."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator

from pyovn.catalogue import releases
from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.hosts import runs_controller, title_of
from pyovn.catalogue.reports import encryption_faults
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.hosts import is_compiled
from pyovn.diagnostics.model.network.liveness import (
    BEHIND,
    CHECK_COMMAND,
    REPORTED_DOWN,
    SILENT,
    WITHOUT_SWITCH,
    doubtful_hosts,
    is_alive,
)
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import in_order
from pyovn.schemas import sb

NOT_COMPILED = "the southbound database lacks the latest changes; is ovn-northd running?"
_SENTENCES = {
    BEHIND: "{hosts} {has} not applied the latest changes; is ovn-controller running there?",
    SILENT: "{hosts} {has} no session with the southbound database; is the host up, and ovn-controller running there?",
    WITHOUT_SWITCH: "ovn-controller on {hosts} has no connection to ovs-vswitchd; is that running there?",
    REPORTED_DOWN: "another host reports that BFD to {hosts} is down; is the host up?",
}


def hosts_on_path(question: Question) -> set[int]:
    return {table.host for leg in question.legs for table in leg.tables} if question.on_hosts else set()


def outdated_on_path(question: Question) -> Iterator[Fault]:
    """The `outdated` evidence for the path of a question."""
    if question.on_hosts:
        yield from outdated(question.network, lambda hosts: hosts & hosts_on_path(question))
        yield from _too_old(question.network, hosts_on_path(question))
        yield from _unencrypted(question.network, hosts_on_path(question))


def outdated_at(question: Question, port: LogicalPort) -> Iterator[Fault]:
    """The `outdated` evidence for a request that the host of a port answers by itself."""
    if question.on_hosts:
        yield from outdated(question.network, lambda hosts: hosts & {question.network.host_of(port)})


def _unencrypted(network: ReadNetwork, hosts: Iterable[int]) -> Iterator[Fault]:
    """The evidence about those of the hosts that have not followed `ipsec=true`, if the path has a tunnel."""
    names = sorted(chassis.name for chassis in map(network.chassis, hosts) if chassis)
    if len(names) < 2:
        return
    for row in network.southbound.among(sb.ChassisPrivate, "name", names, columns="name external_ids"):
        for fault in encryption_faults(row.external_ids):
            sentence = f"chassis {row.name} reports: {fault.sentence}; pyovn's switch blocks unencrypted tunnels"
            yield Fault(sentence, Row("Chassis", row.name, "name"), fate=Fate.AT_RISK)


def _too_old(network: ReadNetwork, hosts: Iterable[int]) -> Iterator[Fault]:
    """The evidence about those of the hosts that misread the logical flows."""
    names = releases.hosts_of_age(releases.ControllerAge.TOO_OLD, filter(None, map(network.chassis, hosts)))
    if not names:
        return
    northd = releases.northd_release(network.southbound.where(sb.SBGlobal, columns="options"))
    if releases.needs_current_controllers(northd):
        yield Fault(releases.outdated_controllers(some_of(names)), Row("Chassis", names[0], "name"), fate=Fate.AT_RISK)


def outdated(network: ReadNetwork, relevant: Callable[[frozenset[int]], frozenset[int]]) -> Iterator[Fault]:
    """The evidence about ovn-northd, and about the doubtful hosts.

    If there are any, `relevant` selects those that matter.
    """
    if not is_compiled(network):
        yield Fault(NOT_COMPILED, fate=Fate.AT_RISK)
    reasons = doubtful_hosts(network)
    hosts = relevant(frozenset(reasons)) if reasons else frozenset()
    for reason, sentence in _SENTENCES.items():
        if names := _names(network, (host for host in hosts if reasons[host] == reason)):
            sentence = sentence.format(hosts=some_of(names), has="has" if len(names) == 1 else "have")
            yield Fault(sentence, Row("Chassis", names[0], "name"), fate=Fate.AT_RISK)


def used_by(network: ReadNetwork, ends: Collection[End], hosts: frozenset[int]) -> frozenset[int]:
    """Those of the hosts that have one of these endpoints. An endpoint without a port may use any host."""
    return hosts & {network.host_of(end.port) for end in ends if end.port} if all(end.port for end in ends) else hosts


def unchecked_hosts(network: ReadNetwork, hosts: Iterable[int], opening: str = "nothing shows that") -> str:
    """A line about those of the hosts for which nothing shows whether they are alive; empty if there are none."""
    unchecked = []
    for host in hosts:
        chassis = network.chassis(host)
        if (
            chassis
            and runs_controller(chassis)
            and not is_alive(network, chassis.name)
            and host not in doubtful_hosts(network)
        ):
            unchecked.append(host)
    names = _names(network, unchecked)
    if not names:
        return ""
    verb = "is" if len(names) == 1 else "are"
    return f"{opening} {some_of(names)} {verb} alive; `{CHECK_COMMAND}` checks that"


def _names(network: ReadNetwork, hosts: Iterable[int]) -> list[str]:
    return in_order(title_of(row) for row in map(network.chassis, hosts) if row)
