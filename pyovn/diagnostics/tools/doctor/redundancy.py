"""Checks the local database servers that belong to a cluster, or that copy another server as its backup or relay."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, chained, command, line_of
from pyovn.core.remote import parse_remote
from pyovn.diagnostics.tools.doctor.daemons import older_cluster
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    unanswered,
)
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, RELAY, SERVERS, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.services import with_its_options
from pyovn.diagnostics.tools.doctor.system import CannotCheck, error_of
from pyovn.ovsdb.client.cluster_status import ClusterStatus, Member

_SHORT = {NORTHBOUND: "nb", SOUTHBOUND: "sb"}


def clusters(node: Node) -> Iterator[Fault]:
    """Check that all members that count toward the majority are present, and that no local server has taken the place
    of a member. Also check that the cluster has more than two members, and that this member's daemons run.
    """
    yield from _stopped_daemons(node)
    for database, status in node.settled_clusters.items():
        if other := conflicting_cluster(node, database, status):
            yield _second_cluster(node, database, status, other)
        elif status.fault == "failed":
            problem = f"this machine's server of {database} has failed, and does not recover by itself"
            fix = with_its_options(
                f"restart_{_SHORT[database]}_ovsdb", advice="first fix the cause, such as a full disk"
            )
            yield host_fault(problem, "its cluster/status is `failed`, and its log has the reason", fix)
        elif status.fault:
            problem = f"this machine's server of {database} is not connected to its cluster"
            advice = "a majority must run, and reach each other's cluster ports"
            if node.is_invited_member:
                advice += "; if they are lost for good, run `ovn-ctl recover-cluster` here"
            fix = command("ovn-ctl", f"status_{_SHORT[database]}_ovsdb", host="the other members", advice=advice)
            yield host_fault(problem, f"its cluster/status is `{status.fault}`{_absentees(status)}", fix)
        else:
            yield from (_absent(node, database, status, member) for member in status.members if member.absence)
            yield from _shared_addresses(database, status)
            if database == SOUTHBOUND and len(status.members) == 2 and not any(each.absence for each in status.members):
                yield _two_members(node)


def _stopped_daemons(node: Node) -> Iterator[Fault]:
    if not node.is_invited_member:
        return
    jobs = {RELAY: "its relay does not serve hosts", "ovn-member": "it learns of no revocations or members"}
    for daemon, consequence in jobs.items():
        if error := error_of(partial(node.system.ask, daemon, "version")):
            problem = f"a daemon of this member does not answer, so {consequence}"
            yield unanswered(problem, error, command("ovn-ctl", "restart_northd"))


def _two_members(node: Node) -> Fault:
    advice = "" if node.is_invited_member else "after you have converted the cluster; or add a member with its options"
    return host_fault(
        "the cluster has only two members, which is less safe than one, so it needs a third",
        "writes need both of them",
        command("ovn-ctl", "invite", "--central", Blank("NAME"), advice=advice),
    )


def _absentees(status: ClusterStatus) -> str:
    """A clause about the members that a server without a majority misses.

    `cluster/kick` cannot remove them until it has one again.
    """
    present = {member.address for member in status.members if not member.absence}
    names = []
    for member in status.members:
        if member.absence:
            name = f"{member.id} at {member.address}"
            if member.address in present:
                name += ", which has been replaced"
            names.append(name)
    return f"; of {len(status.members)} members, it has no contact with {' and '.join(names)}" if names else ""


def conflicting_cluster(node: Node, database: str, status: ClusterStatus) -> str:
    """The ID of another cluster whose members expect one of theirs at the address of the local server, if that server
    is alone in its cluster; otherwise empty. Those members reconnect every few seconds, and only the server's log shows
    that.
    """
    if len(status.members) != 1:
        return ""
    log = node.recent_log(SERVERS[database])
    others: list[str] = re.findall(rf"wrong cluster (\w+) \(expected {status.id}\)", log)
    return others[-1] if others else ""


def _second_cluster(node: Node, database: str, status: ClusterStatus, other: str) -> Fault:
    short = _SHORT[database]
    file = node.database_file(database)
    steps = command("ovn-ctl", f"stop_{short}_ovsdb"), command("mv", file, f"{file}.second-cluster")
    option = f"--db-{short}-cluster-remote-addr=" + Blank("IP")
    advice = f"IP is the address of a member, after `cluster/kick {database} {status.address}` there; "
    advice += f"if cluster {other} is obsolete, stop it instead"
    return host_fault(
        f"this machine's server of {database} has formed a second cluster, at the address of a member of another one",
        f"it is the only member of cluster {status.id}, and its log shows that members of cluster {other} connect to "
        f"{status.address}",
        chained(*steps, with_its_options(f"start_{short}_ovsdb", option, advice=advice)),
    )


def _absent(node: Node, database: str, status: ClusterStatus, member: Member) -> Fault:
    kick = command("ovs-appctl", "-t", node.control_socket(SERVERS[database]), "cluster/kick", database, member.id)
    present = [each for each in status.members if not each.absence]
    count = (
        f"{len(present)} of {len(status.members)} members are present, and writes need {len(status.members) // 2 + 1}"
    )
    name = f"the server {member.id} of {database} at {member.address}"
    if successor := next((each for each in present if each.address == member.address), None):
        evidence = f"the server {successor.id} now has that address; {count}"
        return host_fault(f"{name} has been replaced, but still counts toward the majority", evidence, kick)
    rejoin = f"and let the machine join again with --db-{_SHORT[database]}-cluster-remote-addr"
    advice = f"if it is gone or has lost its database file, run `{line_of(kick)}` here, {rejoin}"
    if node.is_invited_member:
        advice = f"if it is gone, run `ovn-ctl remove-member {parse_remote(member.address).host}` here"
    fix = command("pyovn", "doctor", host="that machine", advice=advice)
    return host_fault(f"{name} is absent, but still counts toward the majority", f"{member.absence}; {count}", fix)


def _shared_addresses(database: str, status: ClusterStatus) -> Iterator[Fault]:
    """The findings for addresses at which two members seem present.

    After a power cut, a follower keeps the old server's connection.
    """
    present = [member.address for member in status.members if not member.absence]
    for address in sorted({address for address in present if present.count(address) > 1}):
        problem = f"a server of {database} at {address} has been replaced, but still counts toward the majority"
        fix = command(
            "pyovn",
            "doctor",
            host=f"the leader, {status.leader or 'when there is one'}, which knows the old server's ID",
        )
        yield host_fault(problem, "cluster/status lists that address more than once", fix)


class Copy(NamedTuple):
    """A database that a local backup server or relay copies from another server."""

    daemon: str
    database: str
    failure: str
    """The evidence that the copy does not follow its source; empty if it does."""


def copies(node: Node) -> list[Copy]:
    """The copies of those local servers that answer."""
    found = []
    for database, daemon in node.servers.items():
        with suppress(CannotCheck):
            reply = node.system.ask(daemon, "ovsdb-server/sync-status")
            if state := re.search(r"^state: backup\n(.*)", reply, re.M):
                failure = "" if state[1].startswith("replicating") else f"its sync-status is `{state[1]}`"
                found.append(Copy(daemon, database, failure))
    if node.has_relay:
        with suppress(CannotCheck):
            failure = "" if node.is_relay_connected() else "its row in _Server has connected=false"
            found.append(Copy(RELAY, SOUTHBOUND, failure))
    return found


def replication(node: Node) -> Iterator[Fault]:
    """Check that the backup servers and the relay follow their sources."""
    if node.has_relay and (error := error_of(partial(node.system.ask, RELAY, "version"))):
        yield unanswered(
            "the relay does not answer", error, command("ovn-ctl", "restart_sb_relay_ovsdb", advice="with its options")
        )
    for database, server in node.expected_servers.items():
        if node.is_backup and (error := error_of(partial(node.system.ask, server, "version"))):
            fix = with_its_options(f"restart_{_SHORT[database]}_ovsdb")
            yield unanswered(f"the backup server of {database} does not answer", error, fix)
    advice = "if the address is wrong; else check that server and the network"

    def failed_copies() -> list[Copy]:
        return [copy for copy in copies(node) if copy.failure]

    for copy in node.settled(failed_copies, lambda failed: not failed):
        if copy.daemon == RELAY:
            source = next((word.split(":", 2)[-1] for word in node.arguments(RELAY) if word.startswith("relay:")), "")
            fix = command(
                "ovn-ctl",
                "restart_sb_relay_ovsdb",
                "--db-sb-relay-remote=" + Blank("REMOTES"),
                advice=f"with its other options, {advice}",
            )
            problem = f"the relay is not connected to its source {source}".strip()
            yield _refused_source(node, copy, problem) or host_fault(problem, copy.failure, fix)
        else:
            short = _SHORT[copy.database]
            problem = (
                f"the backup server of {copy.database} does not replicate, so a failover would lose the latest changes"
            )
            yield _refused_source(node, copy, problem) or host_fault(
                problem,
                copy.failure,
                command("ovn-ctl", f"demote_ovn{short}", f"--db-{short}-sync-from-addr=" + Blank("IP"), advice=advice),
            )


def _refused_source(node: Node, copy: Copy, problem: str) -> Fault | None:
    """The finding for a copy whose source has older data. Upstream's server has no command that accepts it."""
    # Import late, because the module loads slowly.
    from pyovn.core.management import SOURCE_RESET

    if SOURCE_RESET not in node.reply(copy.daemon, "list-commands"):
        return None
    return older_cluster(node, copy.daemon, SOURCE_RESET, problem, node.control_socket(copy.daemon))
