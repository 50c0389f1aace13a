"""Sends ARP and ND requests for a router's address only to that router and to ports with unknown addresses.

On a host with a few hundred ports, flooding would exceed Open vSwitch's limit on resubmits, and the request would be
lost.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import OUTPUT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.peer_ports import PeerPort

LOOKUP = Stage.LS_IN_L2_LKUP
FLOOD_L2 = f'outport = "_MC_flood_l2"; {OUTPUT}'
FLOOD_UNKNOWN = f'outport = "_MC_unknown"; {OUTPUT}'


def request_flows(port: PeerPort, address: str) -> Iterator[Flow]:
    """Flows that send broadcast ARP or ND requests for a router's `address` to the router's switch port."""
    if ":" in address:
        match = f"flags[1] == 0 && eth.mcast && nd_ns && nd.target == {address}"
    else:
        match = f"flags[1] == 0 && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && arp.tpa == {address}"
        if port.is_shared:
            # Flood a gratuitous ARP for the address, because all VMs must see it.
            yield Flow(LOOKUP, 90, f"{match} && arp.spa == {address}", FLOOD_L2, hint=port.uuid)

    to_router = _output_actions(port, port.json)
    if port.redirect is None:
        yield Flow(LOOKUP, 80, match, to_router, hint=port.uuid)
    else:
        on_gateway = resident(port.redirect)
        to_gateway = _output_actions(port, quoted(port.redirect))
        yield Flow(LOOKUP, 80, f"{match} && {on_gateway}", to_router, hint=port.uuid)
        yield Flow(LOOKUP, 80, f"{match} && !{on_gateway}", to_gateway, hint=port.uuid)


def _output_actions(port: PeerPort, outport: str) -> str:
    # Also send a copy to ports with the address `unknown`, unless the switch has only router ports.
    if port.is_shared:
        return f"clone {{outport = {outport}; output; }}; {FLOOD_UNKNOWN}"
    return f"outport = {outport}; {OUTPUT}"
