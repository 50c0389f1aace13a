"""ARP and ND responders: the sender's chassis answers requests for known addresses, instead of flooding them."""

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
    if not _has_responder(db, port):
        return
    meter = controller_meter(db, port.switch, "nd-na")
    nd_action = "nd_na_router" if port.is_router else "nd_na"
    # Let only the VM's chassis answer requests from a physical network, because every chassis receives them.
    residency = ""
    if ports_of_type(db, port.switch, "localnet"):
        residency = f" && ((flags.localnet == 1 && is_chassis_resident({port.json})) || flags.localnet == 0)"
    for addresses in port.addresses:
        for network in addresses.ipv4:
            request = arp_request(network.address)
            yield from _reply_flows(port, request, residency, arp_reply(addresses.mac, network.address))
        for network in addresses.ipv6:
            request = solicitation(network)
            yield from _reply_flows(
                port, request, residency, nd_reply(nd_action, addresses.mac, network.address), meter
            )


def unicast_requests(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """With `arp_proxy`, unicast ARP and ND requests for a port's address go to that port instead of the proxy."""
    if not has_proxy(db, port.switch) or not _has_responder(db, port):
        return
    meter = controller_meter(db, port.switch, "nd-na")
    for addresses in port.addresses:
        for network in addresses.ipv4:
            match = f"arp.tpa == {network.address} && arp.op == 1 && eth.dst == {addresses.mac}"
            yield Flow(ARP_RSP, 50, match, NEXT, hint=port.uuid)
        for network in addresses.ipv6:
            match = f"nd_ns && ip6.dst == {network.address} && nd.target == {network.address}"
            yield Flow(ARP_RSP, 50, match, NEXT, hint=port.uuid, meter=meter)


def _has_responder(db: Engine, port: SwitchPort) -> bool:
    own_switch = switch(db, port.switch)
    # With `vlan-passthru`, do not answer ARP or ND: the target may be in another VLAN.
    if own_switch is None or own_switch.carries_vlans or port.unknown or port.type in ("virtual", "external"):
        return False
    if port.is_vif and SwitchPortOptions.disable_arp_nd_rsp(port.options):
        return False
    # `ignore_lsp_down` is on by default, so normally the port need not be up.
    return is_on(db, GlobalOptions.ignore_lsp_down) or port.type in ("router", "localport") or _is_up(db, port.uuid)


@query
def _is_up(db: Engine, ref: str) -> bool:
    row = db.get(LogicalSwitchPort, ref)
    return row is not None and row.up is True


def _reply_flows(
    port: SwitchPort, request: str, residency: str, reply: str, meter: str | None = None
) -> Iterator[Flow]:
    yield Flow(ARP_RSP, 50, request + residency, reply, hint=port.uuid, meter=meter)
    # Do not answer a port's request for its own address, because the VM would take the reply for an address conflict.
    yield Flow(ARP_RSP, 100, f"{request} && inport == {port.json}", NEXT, hint=port.uuid, port=port.name)
