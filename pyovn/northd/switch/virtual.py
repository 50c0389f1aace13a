"""Virtual ports, whose IP address moves between VMs, as with VRRP.

The VM that last sent ARP or ND for the address owns the port.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.topology import SwitchPort, switch_port
from pyovn.packet.address_list import parse_host
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import SwitchPortOptions


def bindings(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Flows that bind a virtual port to the parent port whose VM announces the virtual IP address by ARP or ND."""
    address = virtual_ip(port)
    if address is None:
        return
    for parent in parents(db, port):
        match = f"inport == {parent.json} && ({_announcement_match(address)})"
        actions = f"bind_vport({port.json}, inport); {NEXT}"
        yield Flow(Stage.LS_IN_ARP_RSP, 100, match, actions, hint=parent.uuid, port=parent.name)


def virtual_ip(port: SwitchPort) -> Network | None:
    """The `virtual-ip` of a virtual port; None if it is invalid, or the port has another type."""
    text = SwitchPortOptions.virtual_ip(port.options) if port.type == "virtual" else ""
    return parse_network(text) if parse_host(text) else None


def parents(db: Engine, port: SwitchPort) -> Iterator[SwitchPort]:
    """The ports in a virtual port's `virtual-parents` that exist on the same switch."""
    for name in SwitchPortOptions.virtual_parents(port.options).split(","):
        if not name:
            continue
        for ref in db.find(LogicalSwitchPort, "name", name):
            parent = switch_port(db, ref)
            if parent is not None and parent.switch == port.switch:
                yield parent


def _announcement_match(address: Network) -> str:
    ip = address.address
    if address.is_ipv6:
        solicitation = f"nd_ns && ip6.dst == {{{ip}, {address.solicited_node}}} && nd.target == {ip}"
        return f"({solicitation}) ||(nd_na && nd.target == {ip})"
    return f"(arp.op == 1 && arp.spa == {ip} && arp.tpa == {ip}) || (arp.op == 2 && arp.spa == {ip})"
