"""Reports to the database: port numbers, states, errors, datapath ids, connections and counters; only differences are
written.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any

from pyovn.openflow.message import Role
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.ovsdb.row import Ref, Table
from pyovn.ovsdb.store import Store
from pyovn.packet.address import format_mac
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config import tree_status
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState
from pyovn.vswitch.config.wanted import DATAPATH_TYPES, IFACE_TYPES
from pyovn.vswitch.model.liveness import status
from pyovn.vswitch.model.port import Kind

CAPABILITIES = {
    "add_mpls": "true", "check_pkt_len": "true", "clone": "true", "ct_clear": "true", "ct_eventmask": "true",
    "ct_flush": "true", "ct_label": "true", "ct_mark": "true", "ct_orig_tuple": "true", "ct_orig_tuple6": "true",
    "ct_state": "true", "ct_state_nat": "true", "ct_timeout": "true", "ct_zero_snat": "true", "ct_zone": "true",
    "explicit_drop_action": "true", "lb_output_action": "false", "masked_set_action": "true", "max_hash_alg": "1",
    "max_mpls_depth": "3", "max_vlan_headers": "1", "nd_ext": "true", "psample": "false", "recirc": "true",
    "sample_nesting": "true", "tnl_push_pop": "true", "trunc": "true", "ufid": "true",
}  # fmt: skip
"""The contents of `Datapath.capabilities`."""

ROLES = {Role.EQUAL: "other", Role.MASTER: "master", Role.SLAVE: "slave", Role.NOCHANGE: "other"}

_OF_DEVICE = ("mac_in_use", "admin_state", "link_state", "mtu", "ifindex", "link_resets", "link_speed", "duplex")
_REPORTED = {
    *_OF_DEVICE,
    "ofport",
    "error",
    "statistics",
    "status",
    "bfd_status",
    "lacp_current",
    "rstp_status",
    "rstp_statistics",
}
CONFIGURATION: dict[type[Table], attrgetter[Any]] = {
    table: attrgetter(*(column for column in table.__columns__ if column not in _REPORTED))
    for table in (db.Interface, db.Port)
}
"""For `Interface` and `Port`, a getter for the configuration columns, which are those that ovs-vswitchd does not write
itself.
"""

_COUNTERS = {
    "rx_bytes": "rx_bytes",
    "rx_dropped": "all_rx_dropped",
    "rx_errors": "all_rx_errors",
    "rx_packets": "rx_packets",
    "tx_bytes": "tx_bytes",
    "tx_dropped": "tx_dropped",
    "tx_packets": "tx_packets",
}
"""The attribute of `BridgePort` for each key of `Interface.statistics`."""
_counters_of = attrgetter(*_COUNTERS.values())


def recount(applied: AppliedConfig, now: float) -> None:
    """Schedule a report of the current counters of all interfaces."""
    applied.counted_at = now
    for state in applied.bridges.values():
        applied.unreported |= dict.fromkeys(state.tree_members)
        for name, entry in state.ports.items():
            if entry.port is not None and entry.counted != (
                counted := (_counters_of(entry.port), entry.found.counters)
            ):
                entry.counted = counted
                applied.unreported[name] = None


def report(applied: AppliedConfig, store: Store, *, counters: bool, is_in_force: bool) -> list[Operation]:
    """The operations that update the database, for as many interfaces as one share of time allows.

    Mirror statistics are included only with `counters`. `cur_cfg` advances only if the host has carried out all
    requests (`is_in_force`).
    """
    operations: list[Operation] = []
    ports = {bond.config.uuid: bond.active for bond in applied.ofproto.bonds.every.values()}
    for name in applied.ofproto.budget.some(list(applied.unreported)):
        del applied.unreported[name]
        for state, entry in applied.entries(name):
            operations += _differences(store, db.Interface, entry.wanted.row.uuid, _of_interface(applied, state, entry))
            operations += _differences(
                store, db.Port, entry.wanted.owner.uuid, tree_status.of_port(state, name, applied.counted_at)
            )
            ports.setdefault(entry.wanted.owner.uuid, None)
    for uuid, active in ports.items():
        operations += _differences(
            store, db.Port, uuid, {"bond_active_slave": None if active is None else format_mac(active.mac)}
        )
    for state in applied.bridges.values():
        operations += _differences(store, db.Bridge, state.wanted.row.uuid, _of_bridge(applied, state))
        operations += _of_controllers(applied, store, state)
        if counters:
            operations += _of_mirrors(store, state)
    for top in store.rows(db.OpenvSwitch).values():
        wanted: dict[str, Any] = {
            "datapath_types": DATAPATH_TYPES,
            "iface_types": IFACE_TYPES,
            "dpdk_initialized": False,
        }
        wanted["statistics"] = dict(applied.host_statistics or {})
        if applied.cfg is not None and is_in_force and not applied.is_opening and not applied.unreported:
            wanted["cur_cfg"] = applied.cfg
        operations += _differences(store, db.OpenvSwitch, top.uuid, wanted)
        for uuid in top.datapaths.values():
            operations += _differences(store, db.Datapath, uuid, {"capabilities": CAPABILITIES})
    return operations


def _differences(store: Store, table: type[Table], uuid: str, wanted: Mapping[str, Any]) -> Iterator[Operation]:
    """Yield an update of the row's columns that differ from `wanted`, if any."""
    current = store.rows(table).get(Ref(uuid))
    if current is None:
        return
    changed = {name: value for name, value in wanted.items() if getattr(current, name) != value}
    if changed:
        yield Update(table, by_uuid(uuid), changed)


def _of_bridge(applied: AppliedConfig, state: BridgeState) -> dict[str, Any]:
    chosen = {"datapath_id": f"{state.bridge.datapath_id:016x}"} if state.bridge.datapath_id else {}
    # Report the datapath version only once devices are open, because the datapath provider is chosen when the first one
    # opens. As in Open vSwitch, the version of the kernel module is unknown.
    if not applied.is_opening:
        chosen["datapath_version"] = "<built-in>" if applied.ofproto.datapath.follows_tracker else "<unknown>"
    return {**chosen, **tree_status.of_bridge(state)}


def _of_interface(applied: AppliedConfig, state: BridgeState, entry: PortState) -> dict[str, Any]:
    if entry.port is None and not entry.error:
        return {}
    port = entry.port
    if port is None:
        empty = dict.fromkeys((*_OF_DEVICE, "lacp_current"))
        return {
            "ofport": -1,
            "error": _error(state, entry, entry.error),
            "statistics": {},
            "status": {},
            "bfd_status": {},
            **empty,
        }
    own, of_device = entry.counted = entry.counted or (_counters_of(port), entry.found.counters)
    return {
        "ofport": port.number,
        "error": _error(state, entry, _patch_error(applied, entry)),
        "mac_in_use": format_mac(port.mac),
        "admin_state": "up" if port.admin_up else "down",
        "link_state": "up" if port.up else "down",
        "mtu": port.mtu or None,
        "ifindex": port.ifindex,
        "link_resets": port.link_resets,
        "link_speed": entry.found.link_speed,
        "duplex": entry.found.duplex,
        "status": {**entry.found.status},
        "bfd_status": status(port.monitor),
        "lacp_current": entry.lacp_current,
        "statistics": {**of_device, **dict(zip(_COUNTERS, own))},
    }


def _of_mirrors(store: Store, state: BridgeState) -> Iterator[Operation]:
    for mirror in state.bridge.mirrors:
        yield from _differences(
            store, db.Mirror, mirror.uuid, {"statistics": {"tx_bytes": mirror.bytes, "tx_packets": mirror.packets}}
        )


def _error(state: BridgeState, entry: PortState, fault: str | None) -> str | None:
    """The text for `Interface.error`.

    The interface that is named after the bridge also lists the bridge's unsupported settings.
    """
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
        columns = {
            "is_connected": connected,
            "role": ROLES[session.role] if session is not None else "other",
            "status": {"state": "ACTIVE"} if connected else {"state": "BACKOFF"},
        }
        yield from _differences(store, db.Controller, controller.row.uuid, columns)
