"""The RSTP state machines that derive port roles from received BPDUs (IEEE 802.1D-2004, 17.23 to 17.25, 17.27 and
17.28).
"""

from __future__ import annotations

from pyovn.packet import bpdu
from pyovn.packet.bpdu import Bpdu, PriorityVector, Times
from pyovn.vswitch.spanning_tree.rstp_variables import (
    MIGRATE_TIME,
    SETBACK_TIME,
    InfoIs,
    Migration,
    RstpBridge,
    RstpPort,
)
from pyovn.vswitch.spanning_tree.tree import Role

_ADDRESS, _PORT_NUMBER = 0xFFFF_FFFF_FFFF, 0xFFF
"""Masks that strip the priority from a bridge identifier and from a port identifier."""


def port_receive(port: RstpPort, message: Bpdu) -> None:
    """The state RECEIVE of the Port Receive machine."""
    port.rcvd_rstp |= message.type == bpdu.RST
    port.rcvd_stp |= message.type != bpdu.RST
    port.oper_edge = False
    port.rcvd_msg = message
    port.edge_delay_while = MIGRATE_TIME


def port_protocol_migration(bridge: RstpBridge, port: RstpPort) -> bool:
    """The Port Protocol Migration machine: a port falls back to STP if its neighbor uses it."""
    is_reset = port.mcheck or not port.settings.port_enabled
    if port.migration is Migration.SENSING:
        if is_reset or (bridge.settings.rstp_version and not port.send_rstp and port.rcvd_rstp):
            port.migration, port.mcheck, port.send_rstp = Migration.CHECKING_RSTP, False, bridge.settings.rstp_version
        elif port.send_rstp and port.rcvd_stp:
            port.migration = Migration.SELECTING_STP
            port.send_rstp = False
        else:
            return False
        port.mdelay_while = MIGRATE_TIME
    elif not port.mdelay_while or (port.migration is Migration.SELECTING_STP and is_reset):
        port.migration = Migration.SENSING
        port.rcvd_rstp = False
        port.rcvd_stp = False
    elif not port.settings.port_enabled and port.mdelay_while != MIGRATE_TIME:
        port.mdelay_while = MIGRATE_TIME
    else:
        return False
    return True


def bridge_detection(bridge: RstpBridge, port: RstpPort) -> bool:
    """The Bridge Detection machine: a port whose proposals get no answer is an edge port."""
    before = port.oper_edge
    if not port.settings.port_enabled:
        port.oper_edge = port.settings.admin_edge
    elif not port.edge_delay_while and port.settings.auto_edge and port.send_rstp and port.proposing:
        port.oper_edge = True
    return port.oper_edge != before


def port_information(bridge: RstpBridge, port: RstpPort) -> bool:
    """The Port Information machine: records the best priority vector on the port's link, and ages it out."""
    if not port.settings.port_enabled:
        if port.info_is is InfoIs.DISABLED:
            return False
        port.proposing = port.proposed = port.agree = port.agreed = port.disputed = False
        port.info_is = InfoIs.DISABLED
        port.rcvd_info_while = 0
        bridge.reselect = True
    elif port.info_is is InfoIs.DISABLED:
        port.info_is = InfoIs.AGED
        bridge.reselect = True
    elif port.updt_info:
        _update(port)
    elif port.rcvd_msg is not None:
        _receive(bridge, port, port.rcvd_msg)
        port.rcvd_msg = None
    elif port.info_is is InfoIs.RECEIVED and not port.rcvd_info_while:
        port.info_is = InfoIs.AGED
        bridge.reselect = True
    else:
        return False
    return True


def _update(port: RstpPort) -> None:
    port.proposing = port.proposed = False
    port.agreed &= port.info_is is InfoIs.MINE and port.designated_priority <= port.port_priority
    port.synced &= port.agreed
    port.port_priority = port.designated_priority
    port.port_times = port.designated_times
    port.updt_info = False
    port.info_is = InfoIs.MINE
    port.new_info = True


def _receive(bridge: RstpBridge, port: RstpPort, message: Bpdu) -> None:
    """Classify a received BPDU as the standard's rcvInfo() does, and enter the resulting state."""
    role = message.flags & bpdu.ROLE if message.type == bpdu.RST else bpdu.DESIGNATED
    if message.type == bpdu.TCN:
        port.rcvd_tcn = True
    elif role == bpdu.DESIGNATED and (
        message.priority <= port.port_priority or _is_same_sender(message.priority, port.port_priority)
    ):
        _superior_or_repeated_designated(bridge, port, message)
    elif role == bpdu.DESIGNATED:
        # INFERIOR_DESIGNATED: if the neighbor is learning, it does not receive this port's better BPDUs, so raise a
        # dispute.
        if message.flags & bpdu.LEARNING:
            port.disputed = True
            port.agreed = False
    elif role and message.priority >= port.port_priority:
        # NOT_DESIGNATED
        port.agreed = bridge.settings.rstp_version and port.settings.point_to_point and _is_agreement(port, message)
        port.proposing &= not port.agreed
        _set_tc_flags(port, message)


def _is_agreement(port: RstpPort, message: Bpdu) -> bool:
    """Whether to accept a BPDU as an agreement. This is stricter than the standard.

    Two kinds of agreement are ignored. One that names another root answers an earlier proposal. One that may have
    crossed this port's own agreement on the link would let both ends forward. Ignoring them is safe, because the next
    proposal gets a new agreement.
    """
    return (
        bool(message.flags & bpdu.AGREEMENT)
        and message.priority.root == port.port_priority.root
        and not port.agree_while
    )


def _is_same_sender(one: PriorityVector, other: PriorityVector) -> bool:
    return not (one.bridge ^ other.bridge) & _ADDRESS and not (one.port ^ other.port) & _PORT_NUMBER


def _superior_or_repeated_designated(bridge: RstpBridge, port: RstpPort, message: Bpdu) -> None:
    times = Times(*map(round, message.times))
    times = times._replace(hello_time=max(times.hello_time, 1))
    if (message.priority, times) != (port.port_priority, port.port_times):
        port.agreed = port.proposing = False
        port.agree &= port.info_is is InfoIs.RECEIVED and message.priority <= port.port_priority
        port.port_priority = message.priority
        port.port_times = times
        port.info_is = InfoIs.RECEIVED
        bridge.reselect = True
    port.proposed |= bool(message.flags & bpdu.PROPOSAL)
    _set_tc_flags(port, message)
    port.rcvd_info_while = 3 * times.hello_time if times.message_age + 1 <= times.max_age else 0


def _set_tc_flags(port: RstpPort, message: Bpdu) -> None:
    port.rcvd_tc |= bool(message.flags & bpdu.TOPOLOGY_CHANGE)
    port.rcvd_tc_ack |= bool(message.flags & bpdu.TOPOLOGY_CHANGE_ACK)


def port_role_selection(bridge: RstpBridge) -> None:
    """updtRolesTree(): chooses the root port, and from that the roles of the others."""
    own = bridge.settings.bridge_id
    times = bridge.settings.times
    paths: list[tuple[PriorityVector, int, str | None]] = [(PriorityVector(own, 0, own), 0, None)]
    for port in bridge.ports.values():
        if port.info_is is InfoIs.RECEIVED and not _is_own(bridge, port):
            cost = port.port_priority.cost + port.settings.path_cost
            paths.append((port.port_priority._replace(cost=cost), port.settings.port_id, port.name))
    before = bridge.root_priority
    bridge.root_priority, _, bridge.root_port = min(paths)
    if before[:2] < bridge.root_priority[:2]:
        bridge.setbacks = bridge.setbacks + 1
        bridge.setback_while = SETBACK_TIME
    if bridge.root_port is not None:
        times = bridge.ports[bridge.root_port].port_times
        times = times._replace(message_age=times.message_age + 1)
    bridge.root_times = times
    bridge.reselect = False
    for port in bridge.ports.values():
        port.designated_priority = bridge.root_priority._replace(bridge=own, port=port.settings.port_id)
        port.designated_times = times._replace(hello_time=bridge.settings.times.hello_time)
        port.selected_role = _role(bridge, port)
        is_same = (port.port_priority, port.port_times) == (port.designated_priority, port.designated_times)
        port.updt_info = port.selected_role is Role.DESIGNATED and not (port.info_is is InfoIs.MINE and is_same)


def _is_own(bridge: RstpBridge, port: RstpPort) -> bool:
    return not (port.port_priority.bridge ^ bridge.settings.bridge_id) & _ADDRESS


def _role(bridge: RstpBridge, port: RstpPort) -> Role:
    if port.info_is is InfoIs.DISABLED:
        return Role.DISABLED
    if port.name == bridge.root_port:
        return Role.ROOT
    if port.info_is is not InfoIs.RECEIVED or port.designated_priority < port.port_priority:
        return Role.DESIGNATED
    return Role.BACKUP if _is_own(bridge, port) else Role.ALTERNATE
