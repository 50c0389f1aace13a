"""Tells, without writing anything, whether a host is alive.

A host that dies leaves its rows as they were: its ports are still bound and up. So the rows alone would give a *yes*
for a VM on a dead host. Three signs say more, and each can be missing:

- The session: pyovn's southbound server knows which hosts are connected. A host that is known to have no session is
  `silent`. Upstream's server does not tell.
- BFD: pyovn's ovn-controller reports in its own row to which hosts its BFD sessions are down.
- The heartbeat: a cloud raises `nb_cfg`, and each live host copies it with a timestamp. One that has not is `behind`.

For example, h2 loses its power. h1 then reports that BFD to h2 is down. That alone gives their tunnel the fate
`PERHAPS_LOST`, because the report may be new, or h1 may have died since, and left it behind. Once the report has lasted
and h1 is known to be alive, the fate is `LOST`. If h2 is silent too, h1 is a witness of its death, and the tunnels from
all other hosts to h2 count as lost.

Invariant: a missing sign proves nothing. A host without a session may still forward with its old flows, so it is only
doubtful. Packets count as lost only by a lasting report that is no leftover of a dead reporter: the reporter is alive,
or has the newer heartbeat, or the other host reports the same.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate
from pyovn.catalogue.hosts import runs_controller
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import ChassisReports

HEARTBEAT_MS = 120_000
"""A host that has applied `nb_cfg` within this time counts as alive. Neutron raises that number about twice
a minute.
"""
CHECK_COMMAND = "ovn-nbctl --wait=hv --timeout=10 sync"
BEHIND = "behind"
SILENT = "silent"
REPORTED_DOWN = "reported down"
WITHOUT_SWITCH = "without switch"


def sessions(network: ReadNetwork) -> Sessions:
    return next(iter(network.southbound.where(Sessions, columns=" ".join(Sessions.__columns__))), Sessions())


@remembered
def behind(network: ReadNetwork) -> frozenset[str]:
    """The chassis whose `nb_cfg` is behind. They are down, or still use older flows."""
    wanted = max((row.sb_cfg for row in network.northbound.where(nb.NBGlobal)), default=0)
    return frozenset(
        row.name for row in network.southbound.where(sb.ChassisPrivate, columns="name nb_cfg") if row.nb_cfg < wanted
    )


@remembered
def silent(network: ReadNetwork) -> frozenset[str]:
    """The chassis whose ovn-controller is known to have no session."""
    server = sessions(network)
    if not server.is_complete:
        return frozenset()
    names = sorted(
        {row.name for row in network.southbound.where(sb.ChassisPrivate, columns="name")}.difference(server.hosts)
    )
    return frozenset(row.name for row in network.southbound.among(sb.Chassis, "name", names) if runs_controller(row))


@remembered
def is_alive(network: ReadNetwork, chassis: str) -> bool:
    """Whether something shows that a chassis is alive."""
    server = sessions(network)
    if chassis in server.hosts or server.is_complete or not server.time_ms:
        return chassis in server.hosts
    rows = network.southbound.where(sb.ChassisPrivate, "name", chassis, columns="nb_cfg_timestamp")
    return chassis not in behind(network) and any(
        abs(server.time_ms - row.nb_cfg_timestamp) <= HEARTBEAT_MS for row in rows
    )


@remembered
def _reports(network: ReadNetwork) -> dict[str, dict[str, bool]]:
    """For each chassis, those that report that BFD to it is down, each with whether that has lasted.

    A silent host reports nothing.
    """
    found: dict[str, dict[str, bool]] = {}
    for row in network.southbound.where(sb.ChassisPrivate, columns="name external_ids"):
        down = ChassisReports.ovn_tunnels_down(row.external_ids)
        if down and row.name not in silent(network):
            new = ChassisReports.ovn_tunnels_newly_down(row.external_ids).split(",")
            for name in down.split(","):
                found.setdefault(name, {})[row.name] = name not in new
    return found


def _confirmed_by(network: ReadNetwork, chassis: str) -> Iterator[str]:
    """The hosts whose report that BFD to a chassis is down has lasted, and cannot be a leftover of a dead host."""
    for reporter, has_lasted in _reports(network).get(chassis, {}).items():
        is_shared = chassis in _reports(network).get(reporter, {})
        is_more_recent = chassis in behind(network) and reporter not in behind(network)
        if has_lasted and (is_shared or is_more_recent or is_alive(network, reporter)):
            yield reporter


def witnesses_of_death(network: ReadNetwork, chassis: str) -> list[str]:
    """The live hosts that cannot reach a chassis which has lost its session too. Empty for any other chassis."""
    return sorted(_confirmed_by(network, chassis)) if chassis in silent(network) else []


def tunnel_fate(network: ReadNetwork, one: str, other: str) -> Fate | None:
    """The fate of the packets in the tunnel between two chassis; None if BFD shows no fault."""
    ways = (one, other), (other, one)
    if any(near in _confirmed_by(network, far) or witnesses_of_death(network, far) for near, far in ways):
        return Fate.LOST
    return Fate.PERHAPS_LOST if any(near in _reports(network).get(far, {}) for near, far in ways) else None


def is_starting(network: ReadNetwork, one: str, other: str) -> bool:
    """Whether all reports on the tunnel between two chassis are new."""
    return not any(_reports(network).get(far, {}).get(near) for near, far in ((one, other), (other, one)))


@remembered
def doubtful_hosts(network: ReadNetwork) -> dict[int, str]:
    """The hosts that may be down or have older flows, by number, each with its reason, such as `SILENT`."""
    reported = [
        name for name, reports in _reports(network).items() if any(reports.values()) and not is_alive(network, name)
    ]
    rows = network.southbound.where(sb.ChassisPrivate, columns="name external_ids")
    reasons = dict.fromkeys(reported, REPORTED_DOWN)
    reasons |= {row.name: WITHOUT_SWITCH for row in rows if ChassisReports.ovn_switch_down(row.external_ids)}
    reasons |= dict.fromkeys(silent(network), SILENT) | dict.fromkeys(behind(network), BEHIND)
    return {
        network.host_number(row.uuid): reasons[row.name]
        for row in network.southbound.among(sb.Chassis, "name", sorted(reasons))
    }
