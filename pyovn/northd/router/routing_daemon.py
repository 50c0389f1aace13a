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
    side = switch_port(db, port.peer) if port.peer else None
    found = (
        db.find(LogicalSwitchPort, "name", RouterPortOptions.routing_protocol_redirect(port.options)) if side else ()
    )
    machine = switch_port(db, found[0]) if found else None
    return machine if side and machine and machine.switch == side.switch else None


def redirection(db: Engine, port: RouterPort) -> Iterator[tuple[str, Flow]]:
    """Yields (switch UUID, flow) to send routing protocol packets to the daemon's VM, and to drop that VM's ARP replies
    and ND advertisements.
    """
    machine = (
        daemon(db, port) if RouterPortOptions.routing_protocol_redirect in port.options and protocols(port) else None
    )
    side = switch_port(db, port.peer) if port.peer else None
    if machine is None or side is None:
        return
    to_daemon = f"outport = {machine.json}; {OUTPUT}"
    both = f"clone {{ outport = {machine.json}; output; }}; outport = {side.json}; {OUTPUT}"
    for network in port.ipv4 + port.ipv6:
        for name in protocols(port):
            # If OVN runs BFD sessions on the port too, both the router and the VM get the packets.
            actions = both if name == "BFD" and bfd.is_run(db, port.name) else to_daemon
            for end in ("dst", "src"):
                yield side.switch, Flow(LOOKUP, 100, f"{_for(network)} && {PROTOCOLS[name].format(side=end)}", actions)
        reply = f"{_for(network)} && nd_na" if network.is_ipv6 else f"arp.op == 2 && arp.tpa == {network.address}"
        yield side.switch, Flow(LOOKUP, 100, reply, both)
    for answer in ("arp.op == 2", "nd_na", "nd_ra"):
        match = f"inport == {quoted(machine.name)} && {answer}"
        yield side.switch, Flow(Stage.LS_IN_CHECK_PORT_SEC, 80, match, f"{PORT_SEC_DROP} = 1; {NEXT}")


def _for(network: Network) -> str:
    return f"ip{6 if network.is_ipv6 else 4}.dst == {network.address}"
