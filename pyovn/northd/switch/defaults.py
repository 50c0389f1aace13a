"""The default flows of each switch stage: continue to the next stage, without conntrack."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import ALWAYS, DROP, NEXT, UNTRACK, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import (
    ACL_LABEL,
    ACL_PERSIST,
    ACL_STATELESS,
    COMMIT_WANTED,
    CT_WANTED,
    IS_FRAGMENT,
    NAT_WANTED,
    NETWORK_FUNCTION,
    NETWORK_FUNCTION_ID,
    SKIP_ARP_REPLY,
)
from pyovn.northd.switch.acl_policy import policy_of
from pyovn.northd.switch.traits import Switching
from pyovn.northd.topology import SwitchPort, redirect_port_of
from pyovn.query import Engine

PASS_BY_DEFAULT = (
    Stage.LS_IN_APPLY_PORT_SEC, Stage.LS_IN_MIRROR, Stage.LS_IN_LOOKUP_FDB, Stage.LS_IN_PUT_FDB, Stage.LS_IN_PRE_ACL,
    Stage.LS_IN_PRE_LB, Stage.LS_IN_PRE_STATEFUL, Stage.LS_IN_ACL_SAMPLE, Stage.LS_IN_QOS, Stage.LS_IN_CT_EXTRACT,
    Stage.LS_IN_LB_AFF_CHECK, Stage.LS_IN_LB, Stage.LS_IN_LB_AFF_LEARN, Stage.LS_IN_PRE_HAIRPIN,
    Stage.LS_IN_NAT_HAIRPIN, Stage.LS_IN_HAIRPIN, Stage.LS_IN_ACL_AFTER_LB_SAMPLE,
    Stage.LS_IN_PRE_NETWORK_FUNCTION, Stage.LS_IN_STATEFUL, Stage.LS_IN_NETWORK_FUNCTION, Stage.LS_IN_ARP_RSP,
    Stage.LS_IN_DHCP_OPTIONS, Stage.LS_IN_DHCP_RESPONSE, Stage.LS_IN_DNS_LOOKUP, Stage.LS_IN_DNS_RESPONSE,
    Stage.LS_IN_EXTERNAL_PORT, Stage.LS_OUT_LOOKUP_FDB, Stage.LS_OUT_PUT_FDB, Stage.LS_OUT_PRE_ACL, Stage.LS_OUT_PRE_LB,
    Stage.LS_OUT_PRE_STATEFUL, Stage.LS_OUT_ACL_SAMPLE, Stage.LS_OUT_MIRROR, Stage.LS_OUT_QOS,
    Stage.LS_OUT_PRE_NETWORK_FUNCTION,
    Stage.LS_OUT_STATEFUL, Stage.LS_OUT_NETWORK_FUNCTION,
)  # fmt: skip
"""The stages whose default flow continues in the next stage."""

ND_OR_MLD = "nd || nd_rs || nd_ra || mldv1 || mldv2"
TOO_BIG = "(ip4 && icmp4.type == 3 && icmp4.code == 4)"
TOO_BIG_V6 = "(ip6 && icmp6.type == 2 && icmp6.code == 0)"


def empty_stages(db: Engine, traits: Switching) -> Iterator[Flow]:
    """The default flow of each stage."""
    for stage in PASS_BY_DEFAULT:
        yield Flow(stage, 0, ALWAYS, NEXT)


def conntrack(db: Engine, traits: Switching) -> Iterator[Flow]:
    """Flows that send packets to conntrack as the register bits request, and exempt packets that never need it."""
    # Keep ND and MLD out of conntrack, because they do not belong to connections.
    for stage in (Stage.LS_IN_PRE_LB, Stage.LS_OUT_PRE_LB):
        yield Flow(stage, 110, ND_OR_MLD, NEXT)
        # Multicast is not load balanced.
        yield Flow(stage, 110, "eth.mcast", NEXT)
        # Packets of a stateless ACL bypass conntrack.
        yield Flow(stage, 110, f"{ACL_STATELESS} == 1", NEXT)
    # Keep path MTU errors about tunnel packets out of conntrack, because they match no connection on this logical
    # switch.
    yield Flow(Stage.LS_IN_PRE_LB, 110, f"({TOO_BIG} ||{TOO_BIG_V6}) && flags.tunnel_rx == 1", NEXT)
    # Flag fragments, so that a later stage takes their VIP from conntrack.
    yield Flow(Stage.LS_IN_PRE_STATEFUL, 115, f"{NAT_WANTED} == 1 && ip.is_frag", f"{IS_FRAGMENT} = 1; ct_lb_mark;")
    for stage in (Stage.LS_IN_PRE_STATEFUL, Stage.LS_OUT_PRE_STATEFUL):
        # Load balancing needs conntrack to apply existing NAT; ACLs need only `ct_state`.
        yield Flow(stage, 110, f"{NAT_WANTED} == 1", "ct_lb_mark;")
        yield Flow(stage, 100, f"{CT_WANTED} == 1", "ct_next;")
    yield from commits()


OBSERVATION = "ct_mark.obs_stage = reg8[19..20]; ct_mark.obs_collector_id = reg8[8..15]; ct_label.obs_point_id = reg9; "


def commits() -> Iterator[Flow]:
    """Commit a connection with the state that later packets need: its ACL, its samples and its network function."""
    for stage in (Stage.LS_IN_STATEFUL, Stage.LS_OUT_STATEFUL):
        for labelled, observation in ((0, ""), (1, OBSERVATION)):
            marks = (
                f"ct_mark.blocked = 0; ct_mark.allow_established = {ACL_PERSIST}; "
                f"{observation}ct_label.acl_id = reg2[16..31]; "
            )
            match = f"{COMMIT_WANTED} == 1 && {ACL_LABEL} == {labelled}"
            commit = f"ct_commit {{ {marks}ct_label.nf = 1; ct_label.nf_id = {NETWORK_FUNCTION_ID}; }}; next;"
            yield Flow(stage, 110, f"{match} && {NETWORK_FUNCTION} == 1", commit)
            yield Flow(stage, 100, match, f"ct_commit {{ {marks}ct_label.nf = 0; ct_label.nf_id = 0; }}; next;")


def service_monitor(db: Engine, traits: Switching) -> Iterator[Flow]:
    """Health checks bypass ACLs and load balancers, and their replies go to `ovn-controller`."""
    for stage in (Stage.LS_IN_PRE_ACL, Stage.LS_IN_PRE_LB):
        yield Flow(stage, 110, "eth.dst == $svc_monitor_mac", NEXT)
    for stage in (Stage.LS_OUT_PRE_ACL, Stage.LS_OUT_PRE_LB):
        yield Flow(stage, 110, "eth.src == $svc_monitor_mac", NEXT)
    is_reply = "eth.dst == $svc_monitor_mac && (tcp || icmp || icmp6)"
    yield Flow(Stage.LS_IN_L2_LKUP, 110, is_reply, "handle_svc_check(inport);", meter=traits.monitor_meter)
    # The checks begin in the egress pipeline. So any other frame with these addresses is forged, to bypass ACLs.
    is_forged = "eth.src == $svc_monitor_mac || eth.dst == $svc_monitor_mac"
    yield Flow(Stage.LS_IN_L2_LKUP, 109, is_forged, DROP, desc="MAC address is reserved for health checks")


def router_and_localnet_bypass(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Packets of router, switch and localnet ports bypass conntrack.

    Those from routers also skip port security and ARP proxies.
    """
    if port.is_router and port.enabled:
        for name in (port.name, redirect_port_of(db, port.uuid)):
            if name is not None:
                match = f"inport == {quoted(name)}"
                actions = f"{SKIP_ARP_REPLY} = 1; next;"
                yield Flow(Stage.LS_IN_CHECK_PORT_SEC, 70, match, actions, hint=port.uuid, port=name)

    if not port.peer and port.type not in ("switch", "localnet"):
        return
    policy = policy_of(db, port.switch)
    # Do not bypass conntrack for a localnet port on a switch with VIPs, because its packets may need load balancing.
    if port.is_localnet and policy.has_vips:
        return
    yield Flow(Stage.LS_IN_PRE_LB, 110, f"ip && inport == {port.json}", NEXT, hint=port.uuid, port=port.name)
    # With stateful ACLs, keep `ct_state` for the `to-lport` ACLs.
    actions = NEXT if policy.stateful_acls or port.type == "switch" else UNTRACK
    yield Flow(Stage.LS_OUT_PRE_LB, 110, f"ip && outport == {port.json}", actions, hint=port.uuid, port=port.name)
