"""The status columns in which bridges and ports report their spanning tree state.

They are empty if the bridge runs no spanning tree.
"""

from __future__ import annotations

from typing import Any

from pyovn.vswitch.config.applied import BridgeState, TreeMember
from pyovn.vswitch.spanning_tree.tree import SpanningTree, word_for


def of_bridge(state: BridgeState) -> dict[str, Any]:
    """The values of `Bridge.status` and `Bridge.rstp_status`."""
    tree = state.tree
    empty = {"status": dict[str, str](), "rstp_status": {}}
    if tree is None:
        return empty
    own = tree.settings.bridge_id
    root = tree.root_priority
    if state.bridge.spanning_tree == "STP":
        status = {
            "stp_bridge_id": _stp_id(own),
            "stp_designated_root": _stp_id(root.root),
            "stp_root_path_cost": str(root.cost),
        }
        return empty | {"status": status}
    status = {
        "rstp_bridge_id": _rstp_id(own),
        "rstp_bridge_port_id": f"{0 if tree.root_port is None else tree.ports[tree.root_port].settings.port_id:04x}",
        "rstp_designated_id": _rstp_id(root.bridge),
        "rstp_designated_port_id": f"{root.port:04x}",
        "rstp_root_id": _rstp_id(root.root),
        "rstp_root_path_cost": str(root.cost),
    }
    return empty | {"rstp_status": status}


def of_port(state: BridgeState, name: str, now: float) -> dict[str, Any]:
    """`Port.status`, `statistics`, `rstp_status` and `rstp_statistics`, for the port of an interface."""
    empty: dict[str, Any] = {"status": {}, "statistics": {}, "rstp_status": {}, "rstp_statistics": {}}
    member = state.tree_members.get(name)
    if state.tree is None or member is None:
        return empty
    return empty | (_of_stp_port if state.bridge.spanning_tree == "STP" else _of_rstp_port)(state.tree, member, now)


def _of_stp_port(tree: SpanningTree, member: TreeMember, now: float) -> dict[str, Any]:
    port = tree.ports[member.port.name]
    status = {
        # Open vSwitch writes the port id in decimal, although its manual says otherwise.
        "stp_port_id": str(port.settings.port_id),
        "stp_role": word_for("STP", tree.role(member.port.name)),
        "stp_sec_in_state": str(int(max(now - member.changed_at, 0))),
        "stp_state": word_for("STP", port.state),
    }
    return {"status": status, "statistics": _counts("stp", member)}


def _of_rstp_port(tree: SpanningTree, member: TreeMember, now: float) -> dict[str, Any]:
    port = tree.ports[member.port.name]
    status = {
        "rstp_designated_bridge_id": _rstp_id(port.port_priority.bridge),
        "rstp_designated_path_cost": str(port.port_priority.cost),
        "rstp_designated_port_id": f"{port.port_priority.port:04x}",
        "rstp_port_id": f"{port.settings.port_id:04x}",
        "rstp_port_role": word_for("RSTP", tree.role(member.port.name)),
        "rstp_port_state": word_for("RSTP", port.state),
    }
    return {
        "rstp_status": status,
        "rstp_statistics": _counts("rstp", member) | {"rstp_uptime": int(max(now - member.created, 0))},
    }


def _counts(prefix: str, member: TreeMember) -> dict[str, int]:
    return {
        f"{prefix}_error_count": member.error_count,
        f"{prefix}_rx_count": member.rx_count,
        f"{prefix}_tx_count": member.tx_count,
    }


def _stp_id(identifier: int) -> str:
    digits = f"{identifier:016x}"
    return f"{digits[:4]}.{digits[4:]}"


def _rstp_id(identifier: int) -> str:
    digits = f"{identifier:016x}"
    return f"{digits[0]}.{digits[1:4]}.{digits[4:]}"
