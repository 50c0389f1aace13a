"""RSTP's Topology Change and Port Transmit machines (IEEE 802.1D-2004, 17.31 and 17.26)."""

from __future__ import annotations

from pyovn.packet import bpdu
from pyovn.packet.bpdu import Bpdu
from pyovn.vswitch.spanning_tree.rstp_variables import RstpBridge, RstpPort, TopologyChange
from pyovn.vswitch.spanning_tree.tree import Flush, Role, Send

_ROLE_FLAGS = {Role.ROOT: bpdu.ROOT, Role.DESIGNATED: bpdu.DESIGNATED}


def topology_change(bridge: RstpBridge, port: RstpPort) -> bool:
    """The Topology Change machine. When a port starts forwarding, the learned addresses of all bridges may be wrong."""
    is_in_tree = port.role in (Role.ROOT, Role.DESIGNATED)
    if port.topology_change is TopologyChange.ACTIVE:
        if is_in_tree and not port.oper_edge:
            return _active(bridge, port)
    elif port.topology_change is TopologyChange.INACTIVE:
        if not port.learn:
            return False
    elif not (port.rcvd_tc or port.rcvd_tcn or port.rcvd_tc_ack or port.tc_prop):
        return _learning(bridge, port, is_in_tree=is_in_tree)
    port.topology_change = TopologyChange.LEARNING
    port.rcvd_tc = port.rcvd_tcn = port.rcvd_tc_ack = port.tc_prop = False
    return True


def _learning(bridge: RstpBridge, port: RstpPort, *, is_in_tree: bool) -> bool:
    if is_in_tree and port.forward and not port.oper_edge:  # DETECTED
        _new_tc_while(bridge, port)
        set_tc_prop_tree(bridge, port)
        port.topology_change = TopologyChange.ACTIVE
        port.new_info = True
    elif not is_in_tree and not port.learn:
        bridge.effects.append(Flush(port.name))
        port.topology_change = TopologyChange.INACTIVE
        port.tc_while = 0
        port.tc_ack = False
    else:
        return False
    return True


def _active(bridge: RstpBridge, port: RstpPort) -> bool:
    if port.rcvd_tcn or port.rcvd_tc:  # NOTIFIED_TCN, NOTIFIED_TC
        if port.rcvd_tcn:
            _new_tc_while(bridge, port)
        port.rcvd_tcn = port.rcvd_tc = False
        port.tc_ack |= port.role is Role.DESIGNATED
        set_tc_prop_tree(bridge, port)
    elif port.tc_prop:  # PROPAGATING
        _new_tc_while(bridge, port)
        bridge.effects.append(Flush(port.name))
        port.tc_prop = False
    elif port.rcvd_tc_ack:  # ACKNOWLEDGED
        port.tc_while = 0
        port.rcvd_tc_ack = False
    else:
        return False
    return True


def set_tc_prop_tree(bridge: RstpBridge, source: RstpPort | None) -> None:
    """setTcPropTree(): make all ports except `source` propagate a topology change."""
    for port in bridge.ports.values():
        port.tc_prop |= port is not source


def _new_tc_while(bridge: RstpBridge, port: RstpPort) -> None:
    if not port.tc_while:
        port.tc_while = (
            port.hello_time + 1 if port.send_rstp else bridge.root_times.max_age + bridge.root_times.forward_delay
        )
        port.new_info |= port.send_rstp


def port_transmit(bridge: RstpBridge, port: RstpPort) -> None:
    """The Port Transmit machine: send a BPDU if one is due. It runs after the other machines have settled."""
    if not port.settings.port_enabled:  # TRANSMIT_INIT
        port.new_info = True
        port.tx_count = 0
        return
    if not port.hello_when:  # TRANSMIT_PERIODIC
        port.new_info |= port.role is Role.DESIGNATED or (port.role is Role.ROOT and bool(port.tc_while))
        port.hello_when = port.hello_time
    if port.new_info and port.tx_count < bridge.settings.tx_hold_count and (message := _message(port)) is not None:
        bridge.effects.append(Send(port.name, message))
        port.new_info, port.tc_ack, port.hello_when = False, False, port.hello_time
        port.tx_count += 1
        if message.flags & bpdu.AGREEMENT and port.role is not Role.DESIGNATED:
            port.agree_while = port.hello_time


def _message(port: RstpPort) -> Bpdu | None:
    """The BPDU that the standard's txRstp(), txConfig() or txTcn() would send; None if the port has nothing to send."""
    flags = bpdu.TOPOLOGY_CHANGE * bool(port.tc_while)
    if port.send_rstp:
        flags |= (
            _ROLE_FLAGS.get(port.role, bpdu.ALTERNATE_OR_BACKUP)
            | bpdu.PROPOSAL * port.proposing
            | bpdu.AGREEMENT * port.agree
        )
        flags |= bpdu.LEARNING * port.learn | bpdu.FORWARDING * port.forward
        return Bpdu(bpdu.RST, flags, port.designated_priority, port.designated_times)
    if port.role is Role.DESIGNATED:
        return Bpdu(
            bpdu.CONFIGURATION,
            flags | bpdu.TOPOLOGY_CHANGE_ACK * port.tc_ack,
            port.designated_priority,
            port.designated_times,
        )
    return Bpdu(bpdu.TCN) if port.role is Role.ROOT and port.tc_while else None
