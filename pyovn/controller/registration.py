"""The command `chassis-status`, which says whether this host is a usable chassis.

`ovn-ctl join` waits for its reply.
"""

from __future__ import annotations

from pyovn.controller.controller import Controller
from pyovn.controller.host.chassis import chassis_operations, chassis_ref, own_encapsulations
from pyovn.controller.host.encaps import is_neighbor
from pyovn.controller.host.settings import bridge_name, encap_ips, missing_settings, setting
from pyovn.controller.monitor_conditions import EMPTY_DATABASE
from pyovn.controller.network import foreign_version
from pyovn.controller.problems import tunnel_problems
from pyovn.core.management import CHASSIS_FAILED, CHASSIS_READY, CHASSIS_UNREGISTERED
from pyovn.packet.address_list import is_loopback
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds


def chassis_status(machine: Controller, *, is_connected: bool) -> str:
    """`ready`; or `waiting: REASON` for a state that may pass by itself, and `failed: REASON` for one that needs the
    operator.
    """
    db = machine.db
    if not is_connected:
        return (
            "waiting: no connection to the southbound database at "
            f"{setting(db, HostIds.ovn_remote) or '(ovn-remote is not set)'}"
        )
    if machine.conditions.is_database_empty:
        return f"waiting: {EMPTY_DATABASE}"
    if machine.is_catching_up or not machine.conditions.is_complete:
        return "waiting: the southbound database is being read"
    if machine.ownership.rival:
        return f"{CHASSIS_UNREGISTERED if machine.ownership.has_lost else 'waiting: '}{machine.ownership.explanation()}"
    if failure := _failure(db):
        return f"{CHASSIS_FAILED if chassis_ref(db) else CHASSIS_UNREGISTERED}{failure}"
    if chassis_ref(db) is None or chassis_operations(db):
        return f"waiting: {next(iter(machine.sb.left_out), 'the chassis is not in the southbound database')}"
    return CHASSIS_READY if machine.switch.connected else f"waiting: no OpenFlow connection to {bridge_name(db)}"


def _failure(db: Engine) -> str:
    """A description of the setting that keeps this host from registering, or other hosts from reaching it; empty if
    there is none.
    """
    if HostIds.system_id in missing_settings(db):
        return "external_ids:system-id is not set"
    if (version := foreign_version(db)) is not None:
        return f"ovn-match-northd-version is set, and ovn-northd has version {version}"
    for problem in tunnel_problems(db):
        return problem.fault.sentence
    peers = (db.get(sb.Chassis, ref) for ref in db.every(sb.Chassis) if is_neighbor(db, ref))
    encaps = (db.get(sb.Encap, ref) for peer in peers if peer for ref in peer.encaps)
    others = [encap for encap in encaps if encap and not is_loopback(encap.ip)]
    own = encap_ips(db)
    if not others or not own:
        return ""
    for loopback in filter(is_loopback, own):
        return f"chassis {others[0].chassis_name} cannot reach the tunnel endpoint {loopback}"
    if {":" in ip for ip in own}.isdisjoint(":" in encap.ip for encap in others):
        return f"no other chassis has a tunnel endpoint of the same IP version as {own[0]}"
    kinds = {encap.type for encap in own_encapsulations(db)}
    if kinds and kinds.isdisjoint(encap.type for encap in others):
        return f"no other chassis uses the tunnel type {' or '.join(sorted(kinds))}"
    return ""
