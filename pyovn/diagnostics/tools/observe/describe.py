"""Describes sampled packets in terms of the logical network. ovn-controller runs this code for `pyovn observe`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache, partial

from msgspec import DecodeError, json
from msgspec.structs import replace

from pyovn.catalogue.hosts import hosts_of
from pyovn.catalogue.tunnels import obstacles, tunnel_fault
from pyovn.core.management import CommandError
from pyovn.diagnostics.model.network.stages import is_refusal
from pyovn.diagnostics.tools.observe.causes import TraceStep, cause_of
from pyovn.diagnostics.tools.observe.ends import Directory, name_of
from pyovn.diagnostics.tools.observe.event import Described, DescribeReply, DescribeRequest, End, Explanation, Sampled
from pyovn.logical.tables import pipeline_of
from pyovn.logical.uses import action_uses
from pyovn.logical.version import MATCHING_VERSIONS
from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.row import replaced
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMPV6
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds, GlobalOptions

MAX_COOKIES = 10_000
_NEIGHBOR_DISCOVERY = range(130, 144)
"""The ICMPv6 types of neighbor discovery and MLD."""
_ON_PURPOSE = ("acl", "acl-default", "port-security", "disabled")
_STAGE_NAMES = {(stage.stage_name.startswith("lr_"), stage.pipeline, stage.number): stage.stage_name for stage in Stage}
"""The stages of this release, by whether they belong to a router, their pipeline and their table."""

FlowExternalIds = Mapping[str, dict[str, str]]
"""The column `external_ids` of logical flows by their uuids. ovn-controller does not copy it."""


def parse_request(text: str) -> DescribeRequest:
    try:
        return json.decode(text, type=DescribeRequest)
    except DecodeError as error:
        raise CommandError(f"not a request of pyovn observe: {error}") from None


def matched_flows(db: Engine, flows: dict[int, str], question: DescribeRequest) -> list[str]:
    """The uuids of the logical flows that the packets have matched.

    `flows` caches logical flows by their cookies, which are the first 32 bits of their uuids.
    """
    if len(flows) > MAX_COOKIES:
        flows.clear()
    trails = {packet.trail for packet in question.packets}
    cookies = {cookie for trail in trails for table, cookie, _ in trail if cookie and _is_logical(table)}
    if missing := {f"{cookie:08x}" for cookie in cookies if db.get(sb.LogicalFlow, flows.get(cookie, "")) is None}:
        flows |= {int(ref[:8], 16): ref for ref in db.every(sb.LogicalFlow) if ref[:8] in missing}
    return sorted(flows[cookie] for cookie in cookies if cookie in flows)


def reply(db: Engine, flows: dict[int, str], question: DescribeRequest, external_ids: FlowExternalIds) -> str:
    """Describe the packets as a JSON `DescribeReply`. `matched_flows` must have filled `flows`."""
    directory = Directory(db)
    unknown = [name for name in question.names if not directory.knows(name)]
    passed = cache(partial(_passed, db, flows, external_ids, directory))
    described = [_describe(db, directory, packet, passed(packet.trail)) for packet in question.packets]
    return json.encode(DescribeReply(described, unknown)).decode()


def _passed(
    db: Engine,
    flows: dict[int, str],
    external_ids: FlowExternalIds,
    directory: Directory,
    trail: Sequence[tuple[int, int, int]],
) -> list[TraceStep]:
    """The logical flows that a packet has matched.

    Empty if the last flow is unknown, so that no earlier flow is blamed wrongly.
    """
    # Import late, because the command `pyovn observe` loads this module too.
    from pyovn.controller.lflow.names import is_switch

    steps: list[TraceStep] = []
    for table, cookie, datapath_key in trail:
        if not cookie or not _is_logical(table):
            continue
        flow = db.get(sb.LogicalFlow, flows.get(cookie, ""))
        datapath = directory.datapath(datapath_key)
        if flow is None or datapath is None:
            steps.clear()
        else:
            is_router = not is_switch(db, datapath.uuid)
            ids = external_ids.get(flow.uuid) or _derived_ids(db, flow, is_router=is_router)
            flow = replaced(flow, {"external_ids": ids}, flow.version)
            steps.append(TraceStep(flow, f"{'router' if is_router else 'switch'} {name_of(datapath)}"))
    return steps


def _derived_ids(db: Engine, flow: sb.LogicalFlow, *, is_router: bool) -> dict[str, str]:
    """A flow's stage as far as its table shows it, for a host that cannot ask the southbound server.

    Other releases number their stages differently.
    """
    from pyovn.controller.network import network_option

    if network_option(db, GlobalOptions.northd_internal_version) not in MATCHING_VERSIONS:
        return {}
    return {FlowIds.stage_name: _STAGE_NAMES.get((is_router, flow.pipeline, flow.table_id), "")}


def _describe(db: Engine, directory: Directory, packet: Sampled, passed: Sequence[TraceStep]) -> Described | None:
    """A packet's ends and the cause of its fate; None if it is not worth reporting. `passed` has its logical flows."""
    last_datapath_key = next((key for _, _, key in reversed(packet.trail) if key), 0)
    near = directory.datapath(last_datapath_key)
    # ovn-controller answers the other packets that it gets, or buffers them until their next hop is resolved.
    if packet.fate == "to-controller" and not (passed and is_refusal(passed[-1].flow.actions)):
        return None
    source = packet.src or packet.eth_src
    destination = packet.dst or packet.eth_dst
    receiver = directory.behind(packet.out_port) or directory.owner(destination, near)
    to = directory.end(destination, receiver)
    cause = by_switch(packet) or (cause_of(db, packet, passed) if passed else by_table(packet))
    if cause.kind == "undelivered" and receiver is not None and not receiver.type:
        cause = _undelivered(db, cause, receiver, next(iter(to.names), receiver.logical_port))
    if (is_chatter(packet) and cause.kind not in _ON_PURPOSE) or (passed and _answers_too_big(passed[-1])):
        return None
    sender = directory.end(source, directory.behind(packet.in_port) or directory.owner(source, near))
    return Described(sender, to, packet.fate != "new", cause)


def _undelivered(db: Engine, cause: Explanation, receiver: sb.PortBinding, name: str) -> Explanation:
    """The `cause` with the reason why this host cannot send to a VM, if that is known."""
    # Import late, because the command `pyovn observe` loads this module too.
    from pyovn.controller.host.chassis import chassis_ref

    if receiver.chassis is None:
        return Explanation("unbound", f"port {name} is not bound to a host", logical_flow=cause.logical_flow)
    rows = list(filter(None, (db.get(sb.Chassis, ref) for ref in (chassis_ref(db) or "", receiver.chassis))))
    hosts = hosts_of(rows, filter(None, (db.get(sb.Encap, ref) for row in rows for ref in row.encaps)))
    if len(hosts) == 2 and (kinds := obstacles(*hosts)):
        return replace(cause, text=tunnel_fault(kinds[0], hosts[0], hosts[1], hosts).sentence)
    return cause


def without_agent(packet: Sampled) -> Described | None:
    """Describe a packet from the sample of ovs-vswitchd alone, without ovn-controller."""
    if packet.fate == "to-controller" or is_chatter(packet):
        return None
    ends = End(packet.src or packet.eth_src), End(packet.dst or packet.eth_dst)
    return Described(*ends, packet.fate != "new", by_switch(packet) or by_table(packet))


def by_switch(packet: Sampled) -> Explanation | None:
    """Explain the outcomes that ovs-vswitchd decides without a logical flow: a new connection, an exceeded MTU or a
    full conntrack zone. None for others.
    """
    return {
        "new": Explanation("forwarded", f"out by {packet.out_port}"),
        "too-big": Explanation("mtu", f"longer than the MTU of {packet.mtu}, reported by {packet.reporter}"),
        "zone-full": Explanation("zone-full", f"conntrack zone {packet.zone} is full, with {packet.limit} connections"),
    }.get(packet.fate)


def by_table(packet: Sampled) -> Explanation:
    """A cause that names the packet's last OpenFlow flow."""
    if not packet.trail:
        return Explanation("openflow", f"no flow for packets of {packet.in_port or 'the switch itself'}")
    table, cookie, _ = packet.trail[-1]
    return Explanation("openflow", f"at or after the flow with cookie {cookie:#x} in OpenFlow table {table}")


def is_chatter(packet: Sampled) -> bool:
    """Whether drops of such packets are normal: broadcasts, multicasts, ARP and neighbor discovery."""
    is_discovery = packet.eth_type == ETH_IPV6 and packet.protocol == ICMPV6 and packet.src_port in _NEIGHBOR_DISCOVERY
    if is_discovery or packet.eth_type not in (ETH_IPV4, ETH_IPV6):
        return True
    # The first byte of a multicast or broadcast MAC address is odd.
    return int(packet.eth_dst[:2], 16) % 2 == 1


def _answers_too_big(last: TraceStep) -> bool:
    """Whether the logical flow answers an oversized packet with an ICMP error.

    Such a drop is reported when that error is sampled.
    """
    return action_uses(last.flow.actions).calls("icmp4.frag_mtu", "icmp6.frag_mtu")


def _is_logical(table: int) -> bool:
    return pipeline_of(table) is not None
