"""Reports to the database: port numbers, states, errors, datapath ids, connections and counters; only differences are written."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.openflow.message import Role
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.ovsdb.row import Ref, Table
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState
from pyovn.vswitch.config.wanted import DATAPATH_TYPES, IFACE_TYPES, mac_text
from pyovn.vswitch.model.liveness import status
from pyovn.vswitch.model.port import Kind

CAPABILITIES = {
    "add_mpls": "true", "check_pkt_len": "true", "clone": "true", "ct_clear": "true", "ct_eventmask": "true", "ct_flush": "true",
    "ct_label": "true", "ct_mark": "true", "ct_orig_tuple": "true", "ct_orig_tuple6": "true", "ct_state": "true",
    "ct_state_nat": "true", "ct_timeout": "true", "ct_zero_snat": "true", "ct_zone": "true", "explicit_drop_action": "true",
    "lb_output_action": "false", "masked_set_action": "true", "max_hash_alg": "1", "max_mpls_depth": "3", "max_vlan_headers": "1",
    "nd_ext": "true", "psample": "false", "recirc": "true", "sample_nesting": "true", "tnl_push_pop": "true", "trunc": "true",
    "ufid": "true",
}  # fmt: skip
"""The contents of `Datapath.capabilities`."""

ROLES = {Role.EQUAL: "other", Role.MASTER: "master", Role.SLAVE: "slave", Role.NOCHANGE: "other"}


def report(applied: AppliedConfig, store: Store, *, counters: bool) -> list[Operation]:
    """The operations that update the database; counters only when they are due."""
    operations: list[Operation] = []
    for state in applied.bridges.values():
        operations += _differences(store, db.Bridge, state.wanted.row, _of_bridge(state))
        for entry in state.ports.values():
            operations += _differences(store, db.Interface, entry.wanted.row, _of_interface(applied, state, entry, counters))
        operations += _of_controllers(applied, store, state)
        operations += _of_mirrors(store, state) if counters else ()
    operations += _of_bonds(applied, store)
    for top in store.rows(db.OpenvSwitch).values():
        wanted: dict[str, Any] = {"datapath_types": DATAPATH_TYPES, "iface_types": IFACE_TYPES, "dpdk_initialized": False}
        if applied.settled:
            wanted["cur_cfg"] = top.next_cfg
        operations += _differences(store, db.OpenvSwitch, top, wanted)
        for uuid in top.datapaths.values():
            dp_row = store.rows(db.Datapath).get(uuid)
            if dp_row is not None:
                operations += _differences(store, db.Datapath, dp_row, {"capabilities": CAPABILITIES})
    return operations


def _differences(store: Store, table: type[Table], row: Table, wanted: Mapping[str, Any]) -> Iterator[Operation]:
    """An update of the columns that differ."""
    current = store.rows(table).get(row.uuid)
    if current is None:
        return
    changed = {name: value for name, value in wanted.items() if getattr(current, name) != value}
    if changed:
        yield Update(table, by_uuid(row.uuid), changed)


def _of_bridge(state: BridgeState) -> dict[str, Any]:
    return {"datapath_id": f"{state.bridge.datapath_id:016x}", "datapath_version": "<built-in>"}


def _of_interface(applied: AppliedConfig, state: BridgeState, entry: PortState, counters: bool) -> dict[str, Any]:
    if entry.opening:
        return {}
    port = entry.port
    if port is None:
        empty = dict.fromkeys(("mac_in_use", "admin_state", "link_state", "mtu", "ifindex", "link_resets", "link_speed", "duplex"))
        return {"ofport": -1, "error": _error(state, entry, entry.error), "statistics": {}, "status": {}, "bfd_status": {}, **empty}
    told: dict[str, Any] = {
        "ofport": port.number,
        "error": _error(state, entry, _patch_error(applied, entry)),
        "mac_in_use": mac_text(port.mac),
        "admin_state": "up" if port.admin_up else "down",
        "link_state": "up" if port.up else "down",
        "mtu": port.mtu or None,
        "ifindex": entry.ifindex,
        "link_resets": port.link_resets,
        "link_speed": entry.found.link_speed,
        "duplex": entry.found.duplex,
        "status": {**entry.found.status},
        "bfd_status": status(port.monitor),
    }
    if counters or not entry.wanted.row.statistics:
        told["statistics"] = {
            "rx_bytes": port.rx_bytes,
            "rx_dropped": port.rx_dropped,
            "rx_packets": port.rx_packets,
            "tx_bytes": port.tx_bytes,
            "tx_dropped": port.tx_dropped,
            "tx_packets": port.tx_packets,
            **entry.found.counters,
            "rx_errors": entry.found.counters.get("rx_errors", 0) + port.rx_errors,
        }
    return told


def _of_bonds(applied: AppliedConfig, store: Store) -> Iterator[Operation]:
    """The active member of each bond, by its address."""
    active = {bond.config.uuid: bond.active for bond in applied.ofproto.bonds.every.values()}
    for row in store.rows(db.Port).values():
        port = active.get(row.uuid)
        told = mac_text(port.mac) if port is not None else None
        if told != row.bond_active_slave:
            yield Update(db.Port, by_uuid(row.uuid), {"bond_active_slave": told})


def _of_mirrors(store: Store, state: BridgeState) -> Iterator[Operation]:
    for mirror in state.bridge.mirrors:
        row = store.rows(db.Mirror).get(Ref(mirror.uuid))
        if row is not None:
            yield from _differences(store, db.Mirror, row, {"statistics": {"tx_bytes": mirror.bytes, "tx_packets": mirror.packets}})


def _error(state: BridgeState, entry: PortState, fault: str | None) -> str | None:
    """What is wrong with an interface; a bridge's own also tells what is wrong with the bridge."""
    of_bridge = state.wanted.refusals if entry.wanted.name == state.bridge.name else ()
    return "; ".join(filter(None, (fault, *entry.wanted.refusals, *of_bridge))) or None


def _patch_error(applied: AppliedConfig, entry: PortState) -> str | None:
    if entry.wanted.kind is not Kind.PATCH:
        return entry.error or entry.unshaped or entry.found.error or None
    peer = applied.ofproto.patches.get(entry.wanted.peer)
    if peer is not None and peer[1].peer == entry.wanted.name:
        return None
    return f"No usable peer '{entry.wanted.peer}' exists in 'system' datapath."


def _of_controllers(applied: AppliedConfig, store: Store, state: BridgeState) -> Iterator[Operation]:
    sessions = {s.target: s for s in applied.agent.sessions if s.bridge == state.bridge.name and not s.service}
    for controller in state.wanted.controllers:
        session = sessions.get(controller.target)
        connected = session is not None and session.channel.connected
        told = {
            "is_connected": connected,
            "role": ROLES[session.role] if session is not None else "other",
            "status": {"state": "ACTIVE"} if connected else {"state": "BACKOFF"},
        }
        yield from _differences(store, db.Controller, controller.row, told)
