"""Runs the protocols that decide which links carry traffic: BFD, LACP, STP and RSTP.

A bridge without these protocols needs no timer.
"""

from __future__ import annotations

from pyovn.core.machine import NEVER
from pyovn.vswitch.config import aggregators, spanning_trees
from pyovn.vswitch.config.applied import AppliedConfig
from pyovn.vswitch.datapath.revalidator import revalidate
from pyovn.vswitch.datapath.upcalls import send_own
from pyovn.vswitch.model import liveness
from pyovn.vswitch.model.link_sessions import Received
from pyovn.vswitch.model.ofproto import Ofproto


def due(applied: AppliedConfig) -> float:
    """The time at which `tick` must run next."""
    return min(_links_due(applied), applied.ofproto.liveness.at)


def _links_due(applied: AppliedConfig) -> float:
    return 0.0 if applied.ofproto.link_frames or applied.ofproto.liveness.sessions.changed_lacp else applied.links_at


def tick(applied: AppliedConfig, now: float) -> None:
    """Apply port changes, handle received LACP frames and BPDUs, and run timers."""
    ofproto = applied.ofproto
    has_news = now >= _links_due(applied)
    if has_news:
        _configure(applied, now)
        _receive_frames(applied, now)
    frames = liveness.tick(ofproto.liveness, now)
    if has_news or ofproto.liveness.sessions.changed_lacp:
        aggregators.follow(applied)
    if has_news:
        _run_trees(applied, now)
    for name, frame in frames:
        send_frame(ofproto, name, frame, now)


def send_frame(ofproto: Ofproto, name: str, frame: bytes, now: float) -> None:
    """Send a frame of BFD or LACP out of an interface, if that still exists."""
    if (ingress := ofproto.ingress_ports.get(name)) is not None:
        monitor = ingress.port.monitor
        send_own(ofproto, now, ingress.port, frame, monitor is not None and monitor.config.oam)


def _configure(applied: AppliedConfig, now: float) -> None:
    applied.links_at = NEVER
    # A bridge may have been deleted and created again. Its aggregators then start anew.
    aggregators.end_unused(applied, now)
    for state in applied.bridges.values():
        if state.has_new_links:
            state.has_new_links = False
            aggregators.configure(applied, state, now)
            spanning_trees.configure(applied, state, now)
    aggregators.end_unused(applied, now)


def _receive_frames(applied: AppliedConfig, now: float) -> None:
    ofproto = applied.ofproto
    received, ofproto.link_frames = ofproto.link_frames, {}
    for (port, protocol), frames in received.items():
        if (ingress := ofproto.ingress_ports.get(port.name)) is None or ingress.port is not port:
            continue
        for frame in frames:
            if protocol == "lacp":
                liveness.tell(ofproto.liveness, Received(port.name, protocol, frame), now)
            else:
                spanning_trees.receive_frame(applied.bridges[ingress.bridge.name], port, frame, now)


def _run_trees(applied: AppliedConfig, now: float) -> None:
    """Run the spanning trees. Megaflows are updated before a neighboring switch learns of a new port state."""
    to_send = []
    for state in applied.bridges.values():
        to_send += [*spanning_trees.tick(applied, state, now)]
        applied.links_at = min(applied.links_at, state.tree.due() if state.tree else NEVER)
    if to_send:
        # Revalidate before sending: a BPDU may promise a neighbor that our ports have stopped forwarding.
        revalidate(applied.ofproto)
    for port, frame in to_send:
        send_own(applied.ofproto, now, port, frame, False)
