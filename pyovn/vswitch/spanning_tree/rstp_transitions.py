"""RSTP's Port Role Transitions machine: when a port may learn and forward (IEEE 802.1D-2004, 17.29)."""

from __future__ import annotations

from pyovn.vswitch.spanning_tree.rstp_variables import MIGRATE_TIME, RstpBridge, RstpPort
from pyovn.vswitch.spanning_tree.tree import Role


def port_role_transitions(bridge: RstpBridge, port: RstpPort) -> bool:
    """Make at most one transition of the Port Role Transitions machine, and return whether it did."""
    if port.role is not port.selected_role:
        port.role = port.selected_role
        if port.role not in (Role.ROOT, Role.DESIGNATED):
            port.learn = port.forward = False  # DISABLE_PORT, BLOCK_PORT
        return True
    if port.role is Role.ROOT:
        return _root_port(bridge, port)
    if port.role is Role.DESIGNATED:
        return _designated_port(bridge, port)
    if port.role is Role.DISABLED:
        return _rest(port, port.designated_times.max_age)
    return _alternate_port(bridge, port)


def _rest(port: RstpPort, fd_while: float) -> bool:
    """Enter DISABLED_PORT or ALTERNATE_PORT, the states in which a discarding port stays.

    Returns whether anything changed.
    """
    if port.fd_while == fd_while and port.synced and not (port.sync or port.re_root or port.rr_while):
        return False
    port.fd_while = fd_while
    port.synced = True
    port.rr_while = 0
    port.sync = False
    port.re_root = False
    return True


def _answer_proposal(bridge: RstpBridge, port: RstpPort) -> bool:
    """A root or alternate port agrees once the other ports are in sync."""
    if port.proposed and not port.agree:  # ROOT_PROPOSED, ALTERNATE_PROPOSED
        for each in bridge.ports.values():
            each.sync = True
    elif port.proposed or (not port.agree and _all_synced(bridge)):  # ROOT_AGREED, ALTERNATE_AGREED
        port.sync = False
        port.agree = True
        port.new_info = True
    else:
        return False
    port.proposed = False
    return True


def _all_synced(bridge: RstpBridge) -> bool:
    return all(
        port.role is port.selected_role and (port.synced or port.role is Role.ROOT) for port in bridge.ports.values()
    )


def _root_port(bridge: RstpBridge, port: RstpPort) -> bool:
    if port.rr_while != port.fwd_delay:  # ROOT_PORT
        port.rr_while = port.fwd_delay
    elif _answer_proposal(bridge, port):
        pass
    elif not port.forward and not port.re_root:  # REROOT
        for each in bridge.ports.values():
            each.re_root = True
    elif port.forward and port.re_root:  # REROOTED
        port.re_root = False
    elif not port.forward and (
        not port.fd_while or (bridge.settings.rstp_version and not port.rb_while and _re_rooted(bridge, port))
    ):
        _advance(port)  # ROOT_LEARN, ROOT_FORWARD
    else:
        return False
    return True


def _re_rooted(bridge: RstpBridge, port: RstpPort) -> bool:
    """The standard's reRooted: whether no other port that was recently the root port may still be forwarding."""
    return not any(other.rr_while for other in bridge.ports.values() if other is not port)


def _advance(port: RstpPort) -> None:
    port.learn, port.forward, port.fd_while = True, port.learn, 0 if port.learn else port.forward_delay


def _designated_port(bridge: RstpBridge, port: RstpPort) -> bool:
    must_wait = port.sync or (port.re_root and port.rr_while) or (bridge.is_counting and not port.oper_edge)
    if not (port.forward or port.agreed or port.proposing or port.oper_edge):  # DESIGNATED_PROPOSE
        port.proposing = port.new_info = True
        port.edge_delay_while = MIGRATE_TIME if port.settings.point_to_point else port.designated_times.max_age
    elif port.sync if port.synced else not port.learn or port.agreed or port.oper_edge:  # DESIGNATED_SYNCED
        port.rr_while = 0
        port.synced = True
        port.sync = False
    elif port.re_root and not port.rr_while:  # DESIGNATED_RETIRED
        port.re_root = False
    elif (must_wait or port.disputed) and port.learn and not port.oper_edge:  # DESIGNATED_DISCARD
        port.learn = port.forward = port.disputed = False
        port.fd_while = port.forward_delay
    elif not port.forward and (not port.fd_while or port.agreed or port.oper_edge) and not must_wait:
        _advance(port)  # DESIGNATED_LEARN, DESIGNATED_FORWARD
        if port.forward:
            port.agreed = port.send_rstp
    else:
        return False
    return True


def _alternate_port(bridge: RstpBridge, port: RstpPort) -> bool:
    if port.role is Role.BACKUP and port.rb_while != 2 * port.hello_time:  # BACKUP_PORT
        port.rb_while = 2 * port.hello_time
        return True
    return _rest(port, port.forward_delay) or _answer_proposal(bridge, port)
