"""Chooses the timers of the BFD sessions on tunnels, so that a dead gateway is noticed sooner than with the defaults.

Only a gateway's packets are sped up, because nothing fails over when another host dies. A gateway has a fixed budget of
packets, so a large cloud gets slower detection, and no false alarms. Both ends need pyovn's switch, which keeps its
sessions up while it is busy. Where a host raises a false alarm all the same, the standby relays its packets.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil

from pyovn.catalogue.hosts import runs_pyovn
from pyovn.controller.facts import SWITCH, OwnSwitch
from pyovn.controller.host.chassis import sends_bfd_fast
from pyovn.controller.network import network_option
from pyovn.query import Engine, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, GlobalOptions
from pyovn.schemas.vswitch_settings import BFDConfig

FAST_MS = 200
DEFAULT_MS = 1000
"""The intervals between packets. A session ends when three are missing."""
PACKETS_A_SECOND = 1000
"""A gateway's budget for the hosts that are no fast gateways themselves."""
OPTIONS = {
    BFDConfig.min_rx: GlobalOptions.bfd_min_rx,
    BFDConfig.decay_min_rx: GlobalOptions.bfd_decay_min_rx,
    BFDConfig.min_tx: GlobalOptions.bfd_min_tx,
    BFDConfig.mult: GlobalOptions.bfd_mult,
}
"""Maps each key of Interface.bfd to the global option that sets it."""


@query
def _operators_timers(db: Engine) -> dict[str, str]:
    return {key: value for key, option in OPTIONS.items() if (value := network_option(db, option))}


@query
def is_fast_gateway(db: Engine, chassis: str) -> bool:
    row = db.get(sb.Chassis, chassis)
    return row is not None and runs_pyovn(row) and ChassisConfig.fast_bfd(row.other_config)


def interval_ms(hosts: int) -> int:
    """The interval at which a gateway stays within its budget. It rises in steps, so that it rarely changes."""
    needed_ms = 1000 * hosts / PACKETS_A_SECOND
    return min(max(1, ceil(needed_ms / FAST_MS)) * FAST_MS, DEFAULT_MS)


def timers(db: Engine, chassis: str, *, to_hosts_ms: int) -> Iterator[tuple[str, str]]:
    """The keys of Interface.bfd for a session with a chassis. If the operator has set any timer, pyovn sets none."""
    if chosen := _operators_timers(db):
        yield from chosen.items()
        return
    is_fast = is_fast_gateway(db, chassis)
    if is_fast and db.get(OwnSwitch, SWITCH) is not None:
        yield BFDConfig.min_rx, str(FAST_MS)
    if sends_bfd_fast(db):
        yield BFDConfig.min_tx, str(FAST_MS if is_fast else to_hosts_ms)
