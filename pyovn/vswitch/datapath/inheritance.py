"""Turns the datapath flows of a previous process into megaflows of this one, so that their packets do not miss after a
restart.

An inherited flow cannot be kept as it is, because its recirculation ids refer to state of the previous process. But its
key describes packets that were flowing. So the key of each first-pass flow is translated like a miss. The new actions
recirculate in the same order as the old ones, so each old recirculation id maps to a new recirculation point. The keys
of the later passes are translated there.

Every new megaflow is a fresh translation. If the tables have changed and a key is translated at the wrong point, its
megaflow is merely unused.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.failure import LeftOut
from pyovn.packet import slot
from pyovn.vswitch.datapath.actions import Controller, continuations, flattened
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.packet import DpPacket
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.datapath.revalidator import find, install
from pyovn.vswitch.datapath.upcalls import ingress_of, write_tunnel
from pyovn.vswitch.model.frozen_state import is_tunnel
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.xlate.translate import translate

KEPT = counter("megaflow_inherited")


class InheritedFlow(NamedTuple):
    """A datapath flow of a previous process."""

    recirc_id: int
    continuations: tuple[int, ...]
    """The recirculation ids in its actions, in the order of `actions.continuations`."""
    used: float
    packet: Callable[[], DpPacket]
    """Returns a packet, without frame bytes, that matches the flow."""
    make_room: Callable[[], object] = bool
    """Called before the flow's replacement is installed, so that the provider can delete the old flow."""


def inherit(ofproto: Ofproto, flows: Iterable[InheritedFlow], now: float) -> Steps:
    """Make megaflows for the flows that are in use, the most recently used first."""
    by_id: dict[int, list[InheritedFlow]] = {}
    for flow in flows:
        if flow.used >= now - ofproto.rounds.max_idle_s:
            by_id.setdefault(flow.recirc_id, []).append(flow)
        yield
    first = sorted(by_id.pop(0, ()), key=lambda flow: flow.used)
    waiting: list[tuple[RecircPoint | None, InheritedFlow]] = [(None, flow) for flow in first]
    while waiting:
        with LeftOut(lambda: "a datapath flow of the previous process"):
            for number, point in _renew(ofproto, *waiting.pop(), now):
                waiting += [(point, flow) for flow in by_id.pop(number, ())]
        yield


def _renew(
    ofproto: Ofproto, point: RecircPoint | None, flow: InheritedFlow, now: float
) -> Iterator[tuple[int, RecircPoint]]:
    """Install the replacement for one flow.

    Yields each old recirculation id in its actions with the corresponding new point.
    """
    packet = flow.packet()
    ingress = ingress_of(ofproto, packet)
    point = point or (ingress.point if ingress else None)
    if point is None or point.state.bridge not in ofproto.bridges:
        return
    if packet.tunnel is not None and not write_tunnel(packet.flow, packet.tunnel, ingress):
        return
    megaflow = find(ofproto, point, packet.flow) or translate(ofproto, point, packet.flow)[0]
    if _can_be_put(megaflow, packet) and (megaflow in ofproto.changes.every or install(ofproto, megaflow, now)):
        megaflow.used = max(megaflow.used, now)
        flow.make_room()
        ofproto.datapath.put(megaflow, packet)
        KEPT.count += 1
    points = list(continuations(action for action in flattened(megaflow.actions) if not isinstance(action, Controller)))
    if len(points) == len(flow.continuations):
        yield from zip(flow.continuations, points)


def _can_be_put(megaflow: Megaflow, packet: DpPacket) -> bool:
    """Whether a megaflow can be installed from an inherited flow's key, without a real packet.

    Learning needs a real packet. A masked key can also lack the tunnel fields, conntrack's original tuple or inner MPLS
    labels, and then the datapath could not match on them.
    """
    lacks_tuple = not packet.flow[slot.CT_NW_PROTO] and any(
        slot.CT_NW_PROTO <= at <= slot.CT_TP_DST for at, _ in megaflow.mask
    )
    lacks_tunnel = packet.tunnel is None and any(is_tunnel(at) for at, _ in megaflow.mask)
    may_lack_labels = any(at == slot.MPLS_LSE1 for at, _ in megaflow.mask)
    return not (megaflow.learning or megaflow.is_slow or lacks_tuple or lacks_tunnel or may_lack_labels)
