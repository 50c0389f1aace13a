"""Redirects BGP and BFD for a router port's addresses to a routing daemon in a VM on the same switch
(`routing-protocol-redirect`).
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import bfd
from pyovn.northd.addresses import Network
from pyovn.northd.flow import NEXT, OUTPUT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import PORT_SEC_DROP
from pyovn.northd.topology import RouterPort, SwitchPort, switch_port
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import RouterPortOptions

PROTOCOLS = {"BGP": "tcp.{side} == 179", "BFD": f"udp.{{side}} == {bfd.PORT}"}
"""The match for each protocol's packets. `side` is `src` or `dst`, the end that has the well-known port."""
LOOKUP = Stage.LS_IN_L2_LKUP


def protocols(port: RouterPort) -> tuple[str, ...]:
    """The protocols in the port's `routing-protocols` that can be redirected."""
    listed = RouterPortOptions.routing_protocols(port.options).split(",")
    return tuple(name for name in PROTOCOLS if name in listed)


def daemon(db: Engine, port: RouterPort) -> SwitchPort | None:
    """The switch port named by `routing-protocol-redirect`; None unless it is on the router port's switch."""
    peer = switch_port(db, port.peer) if port.peer else None
    if peer is None:
        return None
    refs = db.find(LogicalSwitchPort, "name", RouterPortOptions.routing_protocol_redirect(port.options))
    vm_port = switch_port(db, refs[0]) if refs else None
    return vm_port if vm_port and vm_port.switch == peer.switch else None


def redirection(db: Engine, port: RouterPort) -> Iterator[tuple[str, Flow]]:
    """Yields (switch UUID, flow) to send routing protocols to the daemon's VM, and to drop its ARP and ND replies."""
    is_configured = RouterPortOptions.routing_protocol_redirect in port.options and protocols(port)
    vm_port = daemon(db, port) if is_configured else None
    peer = switch_port(db, port.peer) if port.peer else None
    if vm_port is None or peer is None:
        return

    to_daemon = f"outport = {vm_port.json}; {OUTPUT}"
    to_both = f"clone {{ outport = {vm_port.json}; output; }}; outport = {peer.json}; {OUTPUT}"
    for network in port.ipv4 + port.ipv6:
        for name in protocols(port):
            # If OVN runs BFD sessions on the port too, both the router and the VM get the packets.
            actions = to_both if name == "BFD" and bfd.is_run(db, port.name) else to_daemon
            for end in ("dst", "src"):
                match = f"{_to_address(network)} && {PROTOCOLS[name].format(side=end)}"
                yield peer.switch, Flow(LOOKUP, 100, match, actions)
        reply = (
            f"{_to_address(network)} && nd_na" if network.is_ipv6 else f"arp.op == 2 && arp.tpa == {network.address}"
        )
        yield peer.switch, Flow(LOOKUP, 100, reply, to_both)

    for answer in ("arp.op == 2", "nd_na", "nd_ra"):
        match = f"inport == {quoted(vm_port.name)} && {answer}"
        yield peer.switch, Flow(Stage.LS_IN_CHECK_PORT_SEC, 80, match, f"{PORT_SEC_DROP} = 1; {NEXT}")


def _to_address(network: Network) -> str:
    return f"ip{6 if network.is_ipv6 else 4}.dst == {network.address}"
