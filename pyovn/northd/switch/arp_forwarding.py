"""ARP and ND requests for a router's address go to that router and to VMs, not to other routers."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import OUTPUT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.peer_ports import PeerPort

LOOKUP = Stage.LS_IN_L2_LKUP
FLOOD_L2 = f'outport = "_MC_flood_l2"; {OUTPUT}'


def request_flows(side: PeerPort, asks: str) -> Iterator[Flow]:
    """Sends requests for an address of the router behind a port to that port."""
    match = f"flags[1] == 0 && {asks}"
    if side.half is None:
        yield Flow(LOOKUP, 80, match, _bring(side, side.json), hint=side.uuid)
    else:
        yield Flow(LOOKUP, 80, f"{match} && {resident(side.half)}", _bring(side, side.json), hint=side.uuid)
        yield Flow(LOOKUP, 80, f"{match} && !{resident(side.half)}", _bring(side, quoted(side.half)), hint=side.uuid)


def _bring(side: PeerPort, exit_: str) -> str:
    # If the switch has only router ports, there are no VMs to flood the request to.
    return f"clone {{outport = {exit_}; output; }}; {FLOOD_L2}" if side.is_shared else f"outport = {exit_}; {OUTPUT}"
