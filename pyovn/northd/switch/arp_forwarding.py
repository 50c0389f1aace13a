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


def request_flows(side: PeerPort, address: str) -> Iterator[Flow]:
    """Flows that send broadcast ARP or ND requests for a router's `address` to the switch port that connects to the
    router.
    """
    if ":" in address:
        match = f"flags[1] == 0 && eth.mcast && nd_ns && nd.target == {address}"
    else:
        match = f"flags[1] == 0 && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && arp.tpa == {address}"
        if side.is_shared:
            # Flood a gratuitous ARP for the address, because all VMs must see it.
            yield Flow(LOOKUP, 90, f"{match} && arp.spa == {address}", FLOOD_L2, hint=side.uuid)
    if side.half is None:
        yield Flow(LOOKUP, 80, match, _bring(side, side.json), hint=side.uuid)
    else:
        yield Flow(LOOKUP, 80, f"{match} && {resident(side.half)}", _bring(side, side.json), hint=side.uuid)
        yield Flow(LOOKUP, 80, f"{match} && !{resident(side.half)}", _bring(side, quoted(side.half)), hint=side.uuid)


def _bring(side: PeerPort, exit_: str) -> str:
    # Also send a copy to ports with the address `unknown`, unless the switch has only router ports.
    return (
        f"clone {{outport = {exit_}; output; }}; {FLOOD_UNKNOWN}" if side.is_shared else f"outport = {exit_}; {OUTPUT}"
    )
