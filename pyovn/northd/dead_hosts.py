"""Decides which hosts are dead, from the BFD reports in Chassis_Private.

pyovn's ovn-controller reports the hosts to which its BFD sessions are down. One report proves little: the reporter may
be cut off itself, or may have died and left the report behind. So a host is dead only if it has two *witnesses*.

A lasting report is *unanswered* unless one of these holds:

- The other host reports the same session. Then both were alive when it failed.
- The other host has applied a newer `nb_cfg`, so it has outlived the reporter's connection to the database.
- The two hosts no longer need a session.

The author of an unanswered report is a witness if no unanswered report names the author, and if it still reaches at
least half of its peers. With these it forms a majority, which hosts that are cut off do not.

The result depends only on rows, and on no clock, so a standby ovn-northd has the same. The engine builds these
collections when they are first read, so they cost nothing without `avoid_dead_hosts`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd import topology
from pyovn.northd.southbound.ha_groups import EXTERNAL_PORTS, Member, gateway_members, group_members
from pyovn.northd.southbound.watchers import group_name, watchers
from pyovn.query import Engine, each, index, projection, query, some
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import ChassisConfig, ChassisReports

MIN_WITNESSES = 2


class _Sessions(NamedTuple):
    """Some BFD sessions of a gateway, as UUIDs of Chassis rows. Many groups have the same ones, which count once."""

    gateway: str
    peers: tuple[str, ...]


def _sessions_of_group(db: Engine, name: str, members: list[Member]) -> Iterator[_Sessions]:
    if len(members) < 2:
        return
    gateways = sorted(ref for member in members for ref in db.find(sb.Chassis, "name", member.chassis_name))
    for gateway in gateways:
        yield _Sessions(gateway, tuple(gateways))
        yield _Sessions(gateway, watchers(db, name))


def _sessions_of_gateway_port(db: Engine, ref: str) -> Iterator[_Sessions]:
    port = topology.router_port(db, ref)
    row = db.get(nb.LogicalRouterPort, ref)
    if port is not None and row is not None and port.redirect:
        yield from _sessions_of_group(db, group_name(db, row), gateway_members(db, ref))


def _sessions_of_external_port(db: Engine, ref: str) -> Iterator[_Sessions]:
    port = topology.switch_port(db, ref)
    group = db.get(nb.HAChassisGroup, port.ha_chassis_group or "") if port else None
    if group is not None:
        yield from _sessions_of_group(db, group.name, group_members(db, group))


@projection
def _local_name(db: Engine, chassis: str) -> str:
    """The name of a chassis; empty if it is missing, or belongs to another availability zone."""
    row = db.get(sb.Chassis, chassis)
    return row.name if row and not ChassisConfig.is_remote(row.other_config) else ""


def _both_ends(db: Engine, sessions: _Sessions) -> Iterator[tuple[str, str]]:
    gateway = _local_name(db, sessions.gateway)
    for chassis in sessions.peers:
        peer = _local_name(db, chassis)
        if gateway and peer and peer != gateway:
            yield gateway, peer
            yield peer, gateway


_SESSIONS = each((nb.LogicalRouterPort, _sessions_of_gateway_port), (EXTERNAL_PORTS, _sessions_of_external_port))
_PEERS = index((_SESSIONS, _both_ends))
"""For each host, the hosts with which it should have a BFD session. Both are chassis names."""


class _Report(NamedTuple):
    """A host's statement that its BFD session with another host is down."""

    author: str
    host: str


@projection
def _published(db: Engine, ref: str) -> tuple[str, str, str]:
    """The name in a Chassis_Private row, and its two lists. `nb_cfg` changes much more often than these."""
    row = db.get(sb.ChassisPrivate, ref) or sb.ChassisPrivate()
    ids = row.external_ids
    return row.name, ChassisReports.ovn_tunnels_down(ids), ChassisReports.ovn_tunnels_newly_down(ids)


def _reports(db: Engine, ref: str) -> Iterator[tuple[_Report, bool]]:
    author, down, newly_down = _published(db, ref)
    recent = set(newly_down.split(","))
    for host in set(down.split(",")).intersection(_PEERS(db, author)):
        yield _Report(author, host), host not in recent


_REPORTING = some(sb.ChassisPrivate, lambda row: ChassisReports.ovn_tunnels_down in row.external_ids)
_REPORTS = index((_REPORTING, _reports))
"""The reports on sessions that should exist, each with whether it has lasted."""

_LOST = index((_REPORTS, lambda db, report: [(report.author, report.host)]))
"""For each host, the peers that it reports, however briefly."""


@projection
def _applied_cfg(db: Engine, host: str) -> int:
    rows = (db.get(sb.ChassisPrivate, ref) for ref in db.find(sb.ChassisPrivate, "name", host))
    return next((row.nb_cfg for row in rows if row), 0)


def _if_unanswered(db: Engine, report: _Report) -> Iterator[_Report]:
    has_lasted = any(_REPORTS(db, report))
    is_mutual = bool(_REPORTS(db, _Report(author=report.host, host=report.author)))
    if has_lasted and not is_mutual and _applied_cfg(db, report.host) <= _applied_cfg(db, report.author):
        yield report


_UNANSWERED = each((_REPORTS, _if_unanswered))
_ACCUSERS = index((_UNANSWERED, lambda db, report: [(report.host, report.author)]))
"""For each host, the authors of the unanswered reports on it."""


@query
def _is_credible(db: Engine, host: str) -> bool:
    return not _ACCUSERS(db, host) and 2 * len(_LOST(db, host)) <= len(_PEERS(db, host))


def _if_credible(db: Engine, report: _Report) -> Iterator[tuple[str, str]]:
    if _is_credible(db, report.author):
        yield report.host, report.author


_WITNESSES = index((_UNANSWERED, _if_credible))


@query
def _is_dead(db: Engine, host: str) -> bool:
    return len(_WITNESSES(db, host)) >= MIN_WITNESSES


@query
def dead_host_of(db: Engine, port: str) -> str:
    """The name of the chassis that has bound a logical port, if that host is dead; otherwise empty."""
    for ref in db.find(sb.PortBinding, "logical_port", port):
        binding = db.get(sb.PortBinding, ref)
        host = _local_name(db, binding.chassis) if binding and binding.chassis else ""
        if host and _is_dead(db, host):
            return host
    return ""
