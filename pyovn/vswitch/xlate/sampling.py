"""The action `sample`, and the samples that megaflows take for `pyovn observe`."""

from __future__ import annotations

from pyovn.openflow import action as act
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, TCP
from pyovn.packet.tcp import ACK, SYN
from pyovn.vswitch.datapath import actions as dp
from pyovn.vswitch.datapath.actions import Fate, FlowSample, Observed, Sample, flattened
from pyovn.vswitch.model.ofproto import with_userdata
from pyovn.vswitch.sampling.observers import OBSERVED
from pyovn.vswitch.xlate.context import Xlate, consult, depend, peek, read, userspace

TRAIL = 24
"""The number of most recently matched flows that a sample records. It is enough to find the flow that dropped or forwarded the packet."""
COLLECTORS = ("", "collectors")
"""The dependency key for the collector sets that have an exporter."""
_SOURCE_BITS = {ETH_IPV4: (slot.NW_SRC, 0x071F), ETH_IPV6: (slot.IPV6_SRC, 0xFF)}
"""The source address bits that distinguish senders. They are few, because a spoofed flood creates a megaflow for each value."""
_EGRESS = 2
_ICMP_FATES = {
    ICMP: {(8, 0): Fate.NEW, (3, 4): Fate.TOO_BIG},
    ICMPV6: {(128, 0): Fate.NEW, (2, 0): Fate.TOO_BIG},
}


def sample(xlate: Xlate, action: act.Sample) -> None:
    """Translate the `sample` action. It has no effect if the collector set has no exporter."""
    depend(xlate, COLLECTORS)
    if (xlate.bridge.name, action.collector_set_id) in xlate.ofproto.exporters and action.probability:
        domain, point = (read(xlate, each) if isinstance(each, Subfield) else each for each in (action.obs_domain_id, action.obs_point_id))
        cookie = FlowSample(
            xlate.bridge.name, action.collector_set_id, domain, point, xlate.flow[slot.IN_PORT], action.direction == _EGRESS
        )
        userspace(xlate, Sample(action.probability / 0xFFFF, cookie))


def observe(xlate: Xlate) -> None:
    """Insert a metered sample before the translated actions, if `pyovn observe` reports such packets."""
    depend(xlate, OBSERVED)
    observers, actions = xlate.ofproto.observers, [*flattened(xlate.actions)]
    outputs = [action.port.name for action in actions if isinstance(action, dp.Output | dp.TunnelOutput)]
    fate = _leaving(xlate) if outputs else _ending(actions)
    zones: tuple[int, ...] = ()
    if observers.has_zone_limits and (xlate.is_new or not xlate.was_tracked):
        zones = tuple(action.zone for action in actions if isinstance(action, dp.Ct) and action.commit)
    if fate is Fate.GOES_ON and not zones:
        return
    port = xlate.origin.name if xlate.origin else ""
    trail = tuple((rule.table, rule.cookie, rule.match.at(slot.METADATA)) for rule in xlate.rules[-TRAIL:])
    taken = with_userdata(xlate.ofproto, Sample(1.0, Observed(fate, port, "".join(outputs[:1]), trail, zones)))
    # Identify the sender behind a tunnel by `metadata` and reg14, in which OVN keeps the logical datapath and input port.
    sender = (xlate.flow[slot.METADATA], xlate.flow[slot.REG0 + 14]) if xlate.origin and xlate.origin.tunnel else ()
    is_drop = fate not in (Fate.NEW, Fate.GOES_ON)
    xlate.actions.insert(0, dp.Clone((*observers.limits(port, sender, _source(xlate) if is_drop else None, is_drop=is_drop), taken)))


def _source(xlate: Xlate) -> int | None:
    """The bits of the source address that select a sender's meter; None if the packet is not IP."""
    if xlate.flow[slot.ETH_TYPE] not in _SOURCE_BITS:
        return None
    at, mask = _SOURCE_BITS[xlate.flow[slot.ETH_TYPE]]
    consult(xlate, at, mask)
    return xlate.flow[at] & mask


def _ending(actions: list[dp.DpAction]) -> Fate:
    """The outcome of packets that leave by no port in this pass."""
    if any(isinstance(action, dp.SlowPath) for action in actions) or any(True for _ in dp.continuations(actions)):
        return Fate.GOES_ON
    return Fate.TO_CONTROLLER if any(isinstance(action, dp.Controller) for action in actions) else Fate.DROPPED


def _leaving(xlate: Xlate) -> Fate:
    if xlate.flow[slot.ETH_TYPE] not in (ETH_IPV4, ETH_IPV6):
        return Fate.GOES_ON
    protocol = peek(xlate, slot.NW_PROTO)
    if protocol == TCP:
        consult(xlate, slot.TCP_FLAGS, SYN | ACK)
        return Fate.NEW if xlate.flow[slot.TCP_FLAGS] & (SYN | ACK) == SYN else Fate.GOES_ON
    if protocol in _ICMP_FATES:
        return _ICMP_FATES[protocol].get((peek(xlate, slot.TP_SRC), peek(xlate, slot.TP_DST)), Fate.GOES_ON)
    return Fate.NEW if xlate.is_new else Fate.GOES_ON
