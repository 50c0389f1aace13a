"""ARP and ND responders: requests for known addresses are answered on the sender's chassis, instead of
being flooded.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.global_options import is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.switch.arp_proxy import has_proxy
from pyovn.northd.topology import SwitchPort, ports_of_type, switch
from pyovn.query import Engine, query
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import GlobalOptions, SwitchPortOptions

ARP_RSP = Stage.LS_IN_ARP_RSP
SEND_BACK = "outport = inport; flags.loopback = 1; output;"


def arp_reply(mac: str, address: str) -> str:
    """The actions that turn an ARP request into a reply that `address` is at `mac`, and send it back."""
    return (
        f"eth.dst = eth.src; eth.src = {mac}; arp.op = 2; /* ARP reply */ "
        f"arp.tha = arp.sha; arp.sha = {mac}; arp.tpa = arp.spa; arp.spa = {address}; {SEND_BACK}"
    )


def nd_reply(action: str, mac: str, address: str) -> str:
    """Answers a neighbor solicitation: `address` is at `mac`; `action` is `nd_na` or, for a router, `nd_na_router`."""
    return f"{action} {{ eth.src = {mac}; ip6.src = {address}; nd.target = {address}; nd.tll = {mac}; {SEND_BACK} }};"


def arp_request(address: str) -> str:
    """Matches a broadcast ARP request for an address."""
    return f"arp.tpa == {address} && arp.op == 1 && eth.dst == ff:ff:ff:ff:ff:ff"


def solicitation(network: Network) -> str:
    """Matches a multicast neighbor solicitation for an address."""
    return f"nd_ns_mcast && ip6.dst == {network.solicited_node} && nd.target == {network.address}"


def replies(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Flows that answer ARP requests and neighbor solicitations for a port's addresses."""
    if not _is_answered_for(db, port):
        return
    meter = controller_meter(db, port.switch, "nd-na")
    nd_action = "nd_na_router" if port.is_router else "nd_na"
    # Let only the VM's chassis answer requests from a physical network, because every chassis receives them.
    where = ""
    if ports_of_type(db, port.switch, "localnet"):
        where = f" && ((flags.localnet == 1 && is_chassis_resident({port.json})) || flags.localnet == 0)"
    for addresses in port.addresses:
        for network in addresses.ipv4:
            asked = arp_request(network.address)
            yield from _answer(port, asked, where, arp_reply(addresses.mac, network.address))
        for network in addresses.ipv6:
            asked = solicitation(network)
            yield from _answer(port, asked, where, nd_reply(nd_action, addresses.mac, network.address), meter)


def addressed_to_owner(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """On a switch with `arp_proxy`, unicast ARP and ND requests for a port's address go to that port instead of the
    proxy.
    """
    if not has_proxy(db, port.switch) or not _is_answered_for(db, port):
        return
    meter = controller_meter(db, port.switch, "nd-na")
    for addresses in port.addresses:
        for network in addresses.ipv4:
            yield Flow(
                ARP_RSP,
                50,
                f"arp.tpa == {network.address} && arp.op == 1 && eth.dst == {addresses.mac}",
                NEXT,
                hint=port.uuid,
            )
        for network in addresses.ipv6:
            match = f"nd_ns && ip6.dst == {network.address} && nd.target == {network.address}"
            yield Flow(ARP_RSP, 50, match, NEXT, hint=port.uuid, meter=meter)


def _is_answered_for(db: Engine, port: SwitchPort) -> bool:
    holder = switch(db, port.switch)
    # With `vlan-passthru`, do not answer ARP or ND: the target may be in another VLAN.
    if holder is None or holder.carries_vlans or port.unknown or port.type in ("virtual", "external"):
        return False
    if port.is_vif and SwitchPortOptions.disable_arp_nd_rsp(port.options):
        return False
    # `ignore_lsp_down` is on by default, so normally the port need not be up.
    return is_on(db, GlobalOptions.ignore_lsp_down) or port.type in ("router", "localport") or _is_up(db, port.uuid)


@query
def _is_up(db: Engine, ref: str) -> bool:
    row = db.get(LogicalSwitchPort, ref)
    return row is not None and row.up is True


def _answer(port: SwitchPort, asked: str, where: str, reply: str, meter: str | None = None) -> Iterator[Flow]:
    yield Flow(ARP_RSP, 50, asked + where, reply, hint=port.uuid, meter=meter)
    # Do not answer a port's request for its own address, because the VM would take the reply for an address conflict.
    yield Flow(ARP_RSP, 100, f"{asked} && inport == {port.json}", NEXT, hint=port.uuid, port=port.name)
