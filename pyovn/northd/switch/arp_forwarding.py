"""ARP and ND requests for a router's address go to that router and to ports with unknown addresses.

A flood to all ports would exceed the switch's limit of resubmits on a host with some hundred of them, and the request would be lost.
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
    """Sends broadcast requests for an address of the router behind a port to that port."""
    if ":" in address:
        match = f"flags[1] == 0 && eth.mcast && nd_ns && nd.target == {address}"
    else:
        match = f"flags[1] == 0 && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && arp.tpa == {address}"
        if side.is_shared:
            # Gratuitous ARP is meant for all VMs.
            yield Flow(LOOKUP, 90, f"{match} && arp.spa == {address}", FLOOD_L2, hint=side.uuid)
    if side.half is None:
        yield Flow(LOOKUP, 80, match, _bring(side, side.json), hint=side.uuid)
    else:
        yield Flow(LOOKUP, 80, f"{match} && {resident(side.half)}", _bring(side, side.json), hint=side.uuid)
        yield Flow(LOOKUP, 80, f"{match} && !{resident(side.half)}", _bring(side, quoted(side.half)), hint=side.uuid)


def _bring(side: PeerPort, exit_: str) -> str:
    # If the switch has only router ports, none has unknown addresses.
    return f"clone {{outport = {exit_}; output; }}; {FLOOD_UNKNOWN}" if side.is_shared else f"outport = {exit_}; {OUTPUT}"
