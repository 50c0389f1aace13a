"""Checks that the other hosts are alive. A host that has died leaves its rows as they were."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.catalogue.hosts import runs_controller
from pyovn.diagnostics.model.database.fetch import with_sessions
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network.liveness import (
    CHECK_COMMAND,
    REPORTED_DOWN,
    SILENT,
    WITHOUT_SWITCH,
    doubtful_hosts,
    is_alive,
    silent,
)
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.doctor.daemons import RECONNECTION_S, all_controllers
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    host_note,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.releases import mixed_releases
from pyovn.ovsdb.row import replace
from pyovn.schemas.vswitch_settings import HostIds

_FINDINGS = {
    SILENT: ("{} may be down", "the southbound server has no session with its ovn-controller"),
    WITHOUT_SWITCH: ("ovs-vswitchd on {} may be down", "its ovn-controller reports that it has no connection to it"),
    REPORTED_DOWN: ("{} may be down or cut off", "another host reports that BFD to it is down"),
}


def other_hosts(node: Node) -> Iterator[Fault]:
    """Check that the other hosts are alive and up to date."""
    own = HostIds.system_id(node.settings) if node.is_host else ""
    others = [host for host in node.all_chassis if host.name != own and runs_controller(host)]

    def are_others_connected(network: ReadNetwork) -> bool:
        return silent(network) <= {own}

    network = node.settled(lambda: _with_present_sessions(node), are_others_connected, RECONNECTION_S)
    reasons = {host.name: doubtful_hosts(network).get(network.host_number(host.uuid)) for host in others}
    for reason, (problem, evidence) in _FINDINGS.items():
        if names := sorted(name for name in reasons if reasons[name] == reason):
            hosts = node.titles(names)
            yield host_fault(problem.format(hosts), evidence, command("pyovn", "doctor", host=hosts))
    if unchecked := sorted(name for name, reason in reasons.items() if not reason and not is_alive(network, name)):
        evidence = "the southbound server shows no session of theirs, and nb_cfg has not been raised lately"
        yield host_note(
            f"nothing shows whether these hosts are alive: {node.titles(unchecked)}",
            evidence,
            command(*CHECK_COMMAND.split()),
        )
    yield from mixed_releases(node, others)
    yield from all_controllers(node)


def _with_present_sessions(node: Node) -> ReadNetwork:
    """The southbound rows, with the hosts' sessions as the server has them now."""
    server = next(iter(node.current_rows(Sessions, "hosts is_complete")), Sessions())
    sessions = replace(server, time_ms=int(node.system.now() * 1000))
    return ReadNetwork(node.fetch, with_sessions(node.fetch, sessions))
