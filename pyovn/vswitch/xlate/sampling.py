"""The samples that megaflows take: for the action `sample`, for `Bridge.ipfix` and `Bridge.sflow`, and for
`pyovn observe`.
"""

from __future__ import annotations

from pyovn.openflow import action as act
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, TCP
from pyovn.packet.tcp import ACK, SYN
from pyovn.vswitch.datapath import actions as dp
from pyovn.vswitch.datapath.actions import Ending, FlowSample, Observed, Sample, SflowSample, flattened
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.ofproto import with_userdata
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.sampling.ipfix import WHOLE_BRIDGE
from pyovn.vswitch.sampling.observers import OBSERVED
from pyovn.vswitch.xlate.context import Xlate, consult, depend, peek, read, userspace

TRAIL = 24
"""The number of most recently matched flows that a sample records. It is enough to find the flow that dropped or
forwarded the packet.
"""
_SOURCE_BITS = {ETH_IPV4: (slot.NW_SRC, 0x071F), ETH_IPV6: (slot.IPV6_SRC, 0xFF)}
"""The source address bits that distinguish senders. They are few, because a spoofed flood creates a megaflow for each
value.
"""
_EGRESS = 2
_ICMP_FATES = {
    ICMP: {(8, 0): Ending.NEW, (3, 4): Ending.TOO_BIG},
    ICMPV6: {(128, 0): Ending.NEW, (2, 0): Ending.TOO_BIG},
}


def sample(xlate: Xlate, action: act.Sample) -> None:
    """Translate the `sample` action. It has no effect if the collector set has no exporter."""
    if (xlate.bridge.name, action.collector_set_id) in xlate.ofproto.exporters and action.probability:
        domain, point = (
            read(xlate, each) if isinstance(each, Subfield) else each
            for each in (action.obs_domain_id, action.obs_point_id)
        )
        cookie = FlowSample(
            xlate.bridge.name, action.collector_set_id, domain, point, _in_port(xlate), action.direction == _EGRESS
        )
        userspace(xlate, Sample(action.probability / 0xFFFF, cookie))


def _in_port(xlate: Xlate) -> BridgePort | None:
    return xlate.bridge.ports.get(xlate.flow[slot.IN_PORT])


def sample_for_ipfix(xlate: Xlate, out_port: BridgePort | None) -> None:
    """Take the sample of `Bridge.ipfix` for a packet that a port sends or, without `out_port`, for a
    received packet.
    """
    exporter = xlate.ofproto.exporters.get((xlate.bridge.name, WHOLE_BRIDGE))
    if exporter is None:
        return
    wanted = exporter.settings.of_bridge
    is_output = out_port is not None
    if wanted.of_output if is_output else wanted.of_input:
        cookie = FlowSample(
            xlate.bridge.name, WHOLE_BRIDGE, wanted.domain, wanted.point, _in_port(xlate), is_output, out_port
        )
        userspace(xlate, Sample(1 / wanted.rate, cookie))


def sample_for_sflow(xlate: Xlate, state: FrozenState) -> None:
    """Insert the sample of `Bridge.sflow` before the translated actions of a packet that has entered the bridge in
    `state`.
    """
    agent = xlate.ofproto.agents.get(state.bridge)
    if agent is None or not agent.settings.sampling:
        return
    outputs: list[dp.Output | dp.TunnelOutput] = []
    actions = flattened(xlate.actions)
    tag = None
    for action in actions:
        if isinstance(action, dp.Output | dp.TunnelOutput):
            outputs.append(action)
        elif not outputs:
            tag = _tag_after(action, tag)
    in_port = xlate.ofproto.bridges[state.bridge].ports.get(state.head[slot.IN_PORT])
    is_final = _ending(actions) is not Ending.GOES_ON
    cookie = SflowSample(state.bridge, in_port, tuple(outputs), tag, is_final)
    xlate.actions.insert(0, with_userdata(xlate.ofproto, Sample(1 / agent.settings.sampling, cookie)))


def _tag_after(action: dp.DpAction, tag: int | None) -> int | None:
    """The VLAN tag that the actions so far have given a packet; None if it still has its own."""
    if isinstance(action, dp.Reshape) and action.shape is dp.Shape.POP_VLAN:
        return 0
    if isinstance(action, dp.SetFields):
        for at, keep, value in action.slots:
            if at == slot.VLAN_TCI:
                return (tag or 0) & keep | value
    return tag


def observe(xlate: Xlate) -> None:
    """Insert a metered sample before the translated actions, if `pyovn observe` reports such packets."""
    depend(xlate, OBSERVED)
    observers = xlate.ofproto.observers
    actions = [*flattened(xlate.actions)]
    outputs = [action.port.name for action in actions if isinstance(action, dp.Output | dp.TunnelOutput)]
    fate = _leaving(xlate) if outputs else _ending(actions)
    zones: tuple[int, ...] = ()
    if observers.has_zone_limits and (xlate.is_new or not xlate.was_tracked):
        zones = tuple(action.zone for action in actions if isinstance(action, dp.Ct) and action.commit)
    if fate is Ending.GOES_ON and not zones:
        return
    port = xlate.origin.name if xlate.origin else ""
    trail = tuple((rule.table, rule.cookie, rule.match.at(slot.METADATA)) for rule in xlate.rules[-TRAIL:])
    taken = with_userdata(xlate.ofproto, Sample(1.0, Observed(fate, port, "".join(outputs[:1]), trail, zones)))
    # Identify the sender behind a tunnel by `metadata` and reg14, in which OVN keeps the logical datapath and input
    # port.
    sender = (xlate.flow[slot.METADATA], xlate.flow[slot.REG0 + 14]) if xlate.origin and xlate.origin.tunnel else ()
    is_drop = fate not in (Ending.NEW, Ending.GOES_ON)
    xlate.actions.insert(
        0, dp.Clone((*observers.limits(port, sender, _source(xlate) if is_drop else None, is_drop=is_drop), taken))
    )


def _source(xlate: Xlate) -> int | None:
    """The bits of the source address that select a sender's meter; None if the packet is not IP."""
    if xlate.flow[slot.ETH_TYPE] not in _SOURCE_BITS:
        return None
    at, mask = _SOURCE_BITS[xlate.flow[slot.ETH_TYPE]]
    consult(xlate, at, mask)
    return xlate.flow[at] & mask


def _ending(actions: list[dp.DpAction]) -> Ending:
    """The outcome of packets that leave by no port in this pass."""
    if any(isinstance(action, dp.SlowPath | dp.Snoop) for action in actions) or any(
        True for _ in dp.continuations(actions)
    ):
        return Ending.GOES_ON
    return Ending.TO_CONTROLLER if any(isinstance(action, dp.Controller) for action in actions) else Ending.DROPPED


def _leaving(xlate: Xlate) -> Ending:
    if xlate.flow[slot.ETH_TYPE] not in (ETH_IPV4, ETH_IPV6):
        return Ending.GOES_ON
    protocol = peek(xlate, slot.NW_PROTO)
    if protocol == TCP:
        consult(xlate, slot.TCP_FLAGS, SYN | ACK)
        return Ending.NEW if xlate.flow[slot.TCP_FLAGS] & (SYN | ACK) == SYN else Ending.GOES_ON
    if protocol in _ICMP_FATES:
        return _ICMP_FATES[protocol].get((peek(xlate, slot.TP_SRC), peek(xlate, slot.TP_DST)), Ending.GOES_ON)
    return Ending.NEW if xlate.is_new else Ending.GOES_ON
