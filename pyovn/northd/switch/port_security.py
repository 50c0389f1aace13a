"""Port security: a port sends from and receives for its own addresses only."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import ALWAYS, DROP, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import PORT_SEC_DROP
from pyovn.northd.switch.defaults import TOO_BIG, TOO_BIG_V6
from pyovn.northd.switch.traits import Switching
from pyovn.northd.topology import SwitchPort, gateway_chassis, router_port
from pyovn.query import Engine

CHECK = Stage.LS_IN_CHECK_PORT_SEC
APPLY = Stage.LS_IN_APPLY_PORT_SEC
CHECK_OUT = Stage.LS_OUT_CHECK_PORT_SEC
APPLY_OUT = Stage.LS_OUT_APPLY_PORT_SEC

UNDERLAY_TOO_BIG = f"({TOO_BIG} || {TOO_BIG_V6})"


def switch_port_security(db: Engine, traits: Switching) -> Iterator[Flow]:
    """The port security flows that are the same for all ports of a switch."""
    # Drop ICMP errors about tunnel packets, unless a flow of `too_big_flows` matches them.
    yield Flow(CHECK, 105, f"{UNDERLAY_TOO_BIG} && flags.tunnel_rx == 1", DROP, desc="ICMP: packet too big")
    # Drop VLAN-tagged frames (unless `vlan-passthru` is set) and frames with a multicast source address.
    if not traits.carries_vlans:
        yield Flow(CHECK, 100, "vlan.present", DROP, desc="VLANs blocked due to vlan-passthru option")
    yield Flow(CHECK, 100, "eth.src[40]", DROP, desc="Incoming Broadcast/multicast sourceaddress is invalid")
    # ovn-controller implements `check_in_port_sec()` for the ports of its chassis.
    yield Flow(CHECK, 50, ALWAYS, f"{PORT_SEC_DROP} = check_in_port_sec(); next;")
    yield Flow(APPLY, 50, f"{PORT_SEC_DROP} == 1", DROP, desc="Broadcast/multicast port security invalid")
    # Multicast is exempt from egress port security.
    yield Flow(CHECK_OUT, 100, "eth.mcast", f"{PORT_SEC_DROP} = 0; next;")
    yield Flow(CHECK_OUT, 0, ALWAYS, f"{PORT_SEC_DROP} = check_out_port_sec(); next;")
    yield Flow(APPLY_OUT, 50, f"{PORT_SEC_DROP} == 1", DROP, desc="Packet does not follow port security rules")
    yield Flow(APPLY_OUT, 0, ALWAYS, "output;")


def port_admission(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """A flow that drops all packets from a disabled port."""
    if not port.enabled and port.type != "external":
        yield Flow(CHECK, 100, f"inport == {port.json}", f"{PORT_SEC_DROP} = 1; next;", hint=port.uuid, port=port.name)


def too_big_flows(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Swap `inport` and `outport` of an ICMP error about a tunnel packet, so that it reaches the inner sender."""
    if port.is_router:
        yield from _router_too_big_flows(db, port)
    else:
        for addresses in port.addresses:
            to_remote_port = (
                f"eth.src == {addresses.mac} && outport == {port.json} && !is_chassis_resident({port.json})"
            )
            yield Flow(
                CHECK,
                110,
                f"{UNDERLAY_TOO_BIG} && {to_remote_port} && flags.tunnel_rx == 1",
                "outport <-> inport; next;",
            )


def _router_too_big_flows(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    peer = router_port(db, port.peer) if port.peer else None
    if peer is None:
        return
    if gateway_chassis(db, peer.router):
        # Match the gateway router's own packets too, because from another chassis they also travel through a tunnel.
        match = f"{UNDERLAY_TOO_BIG} && eth.src == {peer.mac} && outport == {port.json} && flags.tunnel_rx == 1"
        yield Flow(CHECK, 120, match, "outport <-> inport; next;")
    else:
        match = f"{UNDERLAY_TOO_BIG} && eth.dst == {peer.mac} && flags.tunnel_rx == 1"
        yield Flow(CHECK, 120, match, f"outport <-> inport; next(pipeline=ingress,table={Stage.LS_IN_L2_LKUP.number});")
