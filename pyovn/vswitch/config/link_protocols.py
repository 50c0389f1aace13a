"""Runs the protocols that decide which links carry traffic: LACP, STP and RSTP. A bridge without these protocols needs no timer."""

from __future__ import annotations

from pyovn.core.machine import NEVER
from pyovn.vswitch.config import aggregators, spanning_trees
from pyovn.vswitch.config.applied import AppliedConfig
from pyovn.vswitch.datapath.revalidator import revalidate
from pyovn.vswitch.datapath.upcalls import send_own

RECEIVERS = {"lacp": aggregators.receive_frame, "stp": spanning_trees.receive_frame}


def due(applied: AppliedConfig) -> float:
    """The time at which `tick` must run next."""
    return 0.0 if applied.ofproto.link_frames else applied.links_at


def tick(applied: AppliedConfig, now: float) -> None:
    """Apply port changes, handle received LACP frames and BPDUs, and run timers. Megaflows are updated before a neighboring switch
    learns of a new port state.
    """
    if now < due(applied):
        return
    ofproto, applied.links_at = applied.ofproto, NEVER
    for state in applied.bridges.values():
        if state.has_new_links:
            state.has_new_links = False
            aggregators.configure(applied, state, now)
            spanning_trees.configure(applied, state, now)
    received, ofproto.link_frames = ofproto.link_frames, {}
    for (port, protocol), frames in received.items():
        if (ingress := ofproto.ingress_ports.get(port.name)) is not None and ingress.port is port:
            for frame in frames:
                RECEIVERS[protocol](applied.bridges[ingress.bridge.name], port, frame, now)
    to_send = []
    for state in applied.bridges.values():
        to_send += [*aggregators.tick(applied, state, now), *spanning_trees.tick(applied, state, now)]
        machines = (*state.aggregators.values(), *([state.tree] if state.tree else ()))
        applied.links_at = min([applied.links_at, *(machine.due() for machine in machines)])
    if to_send and any(state.tree for state in applied.bridges.values()):
        # Revalidate before sending: a BPDU may promise a neighbor that our ports have stopped forwarding.
        revalidate(ofproto)
    for port, frame in to_send:
        send_own(ofproto, now, port, frame, False)
