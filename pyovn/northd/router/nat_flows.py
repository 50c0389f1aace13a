"""NAT on gateway routers and distributed gateway ports."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.chassis_features import INNER_SOURCE, announced_by_all
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import DROP, NEXT, Flow
from pyovn.northd.global_options import is_on
from pyovn.northd.load_balancers import has_vips
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import DESTINATION_IS_HERE, EGRESS_LOOPBACK, SOURCE_IPV4, SOURCE_IPV6
from pyovn.northd.router.ct_commit import commits_all, names_zones
from pyovn.northd.router.force_snat import forced_addresses
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat, translates
from pyovn.northd.router.networks import in_network, inner_networks
from pyovn.northd.topology import Router, RouterPort, gateway_chassis, has_gateway_port, router
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import GlobalOptions, RouterOptions

NOT_A_REPLY = " && (!ct.trk || !ct.rpl)"
CONDITIONAL = 300
"""The base priority for rules with a `match`, which precede other rules and are ordered by their `priority`."""
USE_SNAT_ZONE = "flags.use_snat_zone"
AT_GATEWAY_PORT = 128
"""The priority offset that puts rules at a distributed gateway port before those of a gateway router."""
INVALID_OF_SUBNET = 50
INVALID_OF_FLOATING_IP = 52
"""The priorities for invalid packets, below those of `hairpin`. The exceptions to each have the next higher one."""


def gateway_router_conntrack(db: Engine, router: Router) -> Iterator[Flow]:
    """A gateway router with NAT or VIPs sends all outgoing IP packets through conntrack, to recognize replies."""
    if gateway_chassis(db, router.uuid) and (translates(db, router.uuid) or has_vips(db, router.uuid)):
        # Keep ND out of conntrack, because it is not part of a connection.
        yield Flow(Stage.LR_OUT_UNDNAT, 100, "nd || nd_rs || nd_ra", NEXT)
        yield Flow(Stage.LR_OUT_UNDNAT, 50, "ip", "flags.loopback = 1; ct_dnat;")
        if not commits_all(db, router.uuid):
            yield Flow(Stage.LR_OUT_POST_UNDNAT, 50, "ip && ct.new", f"ct_commit {{ }} ; {NEXT} ")


def uses_common_zone(db: Engine, nat: Nat) -> bool:
    """Whether SNAT and DNAT share a conntrack zone; never on a gateway router, whose packets pass both."""
    return nat.port is not None and is_on(db, GlobalOptions.use_common_zone)


def _port_with_own_conntrack(db: Engine, nat: Nat) -> RouterPort | None:
    """The rule's gateway port, if the rule translates sources there in a conntrack zone that its flows can name."""
    if nat.port is None or nat.stateless or not nat.translates_sources:
        return None
    return nat.port if not uses_common_zone(db, nat) and names_zones(db) else None


def _inbound(nat: Nat) -> str:
    """A match suffix for packets that enter by the rule's gateway port."""
    if nat.port is None:
        return ""
    residency = "" if nat.mac else f" && {resident(nat.resident_port)}"
    return f" && inport == {nat.port.json}{residency}"


def _outbound(nat: Nat, *, distributed_too: bool) -> str:
    """A match suffix for packets that leave by the rule's gateway port, on the chassis that translates them.

    For distributed NAT, the chassis is checked only if `distributed_too` is set.
    """
    if nat.port is None:
        return ""
    residency = f" && {resident(nat.resident_port)}" if distributed_too or not nat.mac else ""
    return f" && outport == {nat.port.json}{residency}"


def _condition(nat: Nat) -> str:
    return f" && ({nat.match})" if nat.match else ""


def _allowed_ips(nat: Nat, field: str) -> str:
    """A match suffix for `allowed_ext_ips`. `field` is `src` or `dst`, the end that is outside."""
    return f" && {nat.ip}.{field} == ${nat.allowed}" if nat.allowed and not nat.exempted else ""


def unsnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """UnSNAT: restores the destination of replies to SNAT."""
    if not nat.translates_sources:
        return
    stage = Stage.LR_IN_UNSNAT
    match = f"ip && {nat.ip}.dst == {nat.external.address}{_inbound(nat)}"
    priority = 100 if nat.port else 90
    if uses_common_zone(db, nat) and not nat.stateless:
        yield Flow(stage, priority, f"{match} && flags.loopback == 0", "ct_snat_in_czone;", hint=nat.uuid)
        # Use the separate SNAT zone for hairpin packets, because their source was translated in that zone.
        is_hairpin = f"flags.loopback == 1 && {USE_SNAT_ZONE} == 1"
        yield Flow(stage, priority, f"{match} && {is_hairpin}", "ct_snat;", hint=nat.uuid)
    else:
        actions = NEXT if nat.stateless else "ct_snat;"
        yield Flow(stage, priority, match, actions, hint=nat.uuid)


def dnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """DNAT: packets to the external address go to the VM."""
    if not nat.translates_destinations:
        return
    priority = CONDITIONAL + nat.priority if nat.match else 100
    match = f"ip && {nat.ip}.dst == {nat.external.address}{_inbound(nat)}"
    if nat.exempted:
        yield Flow(Stage.LR_IN_DNAT, priority + 2, f"{match} && {nat.ip}.src == ${nat.exempted}", NEXT, hint=nat.uuid)

    prefix = "" if nat.port else f"{_force_snat_action(db, nat)}flags.loopback = 1; "
    match += _allowed_ips(nat, "src") + _condition(nat)
    if nat.stateless:
        actions = f"{nat.ip}.dst={nat.internal.address}; {NEXT}"
        if nat.icmp_helper and not nat.external.is_ipv6 and announced_by_all(db, INNER_SOURCE):
            # An ICMP error quotes a packet with the external address. Translate that too, or neither the VM nor
            # conntrack would recognize it.
            errors = f"{match} && icmp4.type == {{3, 11, 12}}"
            inner = f"icmp4.inner_ip4.src = {nat.internal.address}; "
            meter = controller_meter(db, nat.router, "icmp4-error")
            yield Flow(Stage.LR_IN_DNAT, priority + 1, errors, prefix + inner + actions, hint=nat.uuid, meter=meter)
    else:
        zone = "_in_czone" if uses_common_zone(db, nat) else ""
        actions = f"ct_dnat{zone}({_target(nat.internal.address, nat)});"
    yield Flow(Stage.LR_IN_DNAT, priority, match, prefix + actions, hint=nat.uuid)


def _force_snat_action(db: Engine, nat: Nat) -> str:
    """The action that requests forced SNAT after DNAT; "" unless the router has `dnat_force_snat_ip`."""
    return "flags.force_snat_for_dnat = 1; " if forced_addresses(db, nat.router, "dnat") else ""


def _target(address: str, nat: Nat) -> str:
    return f"{address},{nat.port_range}" if nat.port_range else address


def undnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """UnDNAT: replies get the external address as their source. A gateway router does that for all rules at once."""
    if nat.port is not None and nat.translates_destinations:
        match = f"ip && {nat.ip}.src == {nat.internal.address}{_outbound(nat, distributed_too=False)}"
        undnat = "ct_dnat_in_czone;" if uses_common_zone(db, nat) else "ct_dnat;"
        actions = _set_source_mac(nat) + (NEXT if nat.stateless else undnat)
        yield Flow(Stage.LR_OUT_UNDNAT, 100, match, actions, hint=nat.uuid)


def _set_source_mac(nat: Nat) -> str:
    return f"eth.src = {nat.mac}; " if nat.mac else ""


def _logical_ip(nat: Nat) -> str:
    is_host = nat.internal.prefix == (128 if nat.internal.is_ipv6 else 32)
    return nat.internal.address if is_host else nat.internal.cidr


def _from_inside(nat: Nat) -> str:
    """A match for packets from the rule's internal addresses, on the chassis and port where they get SNAT."""
    return f"ip && {nat.ip}.src == {_logical_ip(nat)}{_outbound(nat, distributed_too=True)}"


def source_priority(nat: Nat) -> int:
    """The priority of a rule's SNAT flow.

    A longer prefix wins, and rules at a gateway port rank above those of a gateway router. A rule with a `match` is
    ordered by its own `priority`.
    """
    if nat.match:
        return CONDITIONAL + nat.priority
    return nat.internal.prefix + 1 + (AT_GATEWAY_PORT if nat.port else 0)


def snat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """SNAT: packets from a VM or network get the external address as their source."""
    if not nat.translates_sources:
        return
    priority = source_priority(nat)
    match = _from_inside(nat)
    if nat.exempted:
        yield Flow(Stage.LR_OUT_SNAT, priority + 2, f"{match} && {nat.ip}.dst == ${nat.exempted}", NEXT, hint=nat.uuid)

    match += _allowed_ips(nat, "dst") + _condition(nat)
    if nat.stateless:
        actions = f"{nat.ip}.src={nat.external.address}; {NEXT}"
    else:
        match += NOT_A_REPLY
        source = _target(nat.external.address, nat)
        actions = f"ct_snat({source});"
        if uses_common_zone(db, nat):
            in_snat_zone = f"{_set_source_mac(nat)}{DESTINATION_IS_HERE} = 0; {actions}"
            yield Flow(
                Stage.LR_OUT_SNAT, priority + 1, f"{match} && {DESTINATION_IS_HERE} == 1", in_snat_zone, hint=nat.uuid
            )
            actions = f"ct_snat_in_czone({source});"
    yield Flow(Stage.LR_OUT_SNAT, priority, match, _set_source_mac(nat) + actions, hint=nat.uuid)


def invalid_packets(db: Engine, nat: Nat) -> Iterator[Flow]:
    """At a gateway chassis, keep private addresses out of the packets that conntrack has found invalid.

    For example, a router moves between a ping and its reply. The reply would then leave with the VM's private address.

    A floating IP belongs to one VM, so its packets are translated without conntrack. With a shared address, they could
    enter another VM's connection, so they are dropped. That applies only to TCP, because ICMP errors must get through.

    Distributed NAT is left out. It does not commit the requests to a private address, so all their replies are invalid.
    """
    if nat.mac or not _port_with_own_conntrack(db, nat) or not is_on(db, GlobalOptions.use_ct_inv_match):
        return
    if nat.kind != "snat":
        priority = INVALID_OF_FLOATING_IP
        match = f"ip && {nat.ip}.src == {nat.internal.address}"
        actions = f"{nat.ip}.src = {nat.external.address}; {NEXT}"
    elif subnets := _private_subnets(db, nat):
        priority = INVALID_OF_SUBNET
        match = f"tcp && {nat.ip}.src == {{{', '.join(subnets)}}}"
        actions = DROP
    else:
        return
    match += f"{_outbound(nat, distributed_too=True)} && ct.inv"
    if nat.exempted:
        exempted = f"{match} && {nat.ip}.dst == ${nat.exempted}"
        yield Flow(Stage.LR_OUT_EGR_LOOP, priority + 1, exempted, NEXT, hint=nat.uuid)
    match += _allowed_ips(nat, "dst") + _condition(nat)
    yield Flow(Stage.LR_OUT_EGR_LOOP, priority, match, actions, hint=nat.uuid)


def _private_subnets(db: Engine, nat: Nat) -> list[str]:
    """The subnet of an SNAT rule. One such as 0.0.0.0/0 also contains public addresses, which packets may leave with.

    For such a rule, these are the router's inner networks.
    """
    if not in_network(nat.external.address, nat.internal):
        return [nat.internal.cidr]
    networks = inner_networks(db, nat.router)
    return sorted({network.cidr for network in networks if in_network(network.address, nat.internal)})


def gateway_port_conntrack(db: Engine, nat: Nat) -> Iterator[Flow]:
    """At a gateway port, track and commit the connections of a NAT rule's internal addresses in both directions.

    SNAT must not translate replies in connections that began outside, so conntrack has to know these connections too.
    """
    port = _port_with_own_conntrack(db, nat)
    if port is None:
        return
    config = router(db, nat.router)
    if config is None or RouterOptions.ct_commit_all(config.options):
        return

    zone = "snat" if nat.kind == "snat" else "dnat"
    offset = 0 if nat.kind == "snat" else 5
    outwards = _from_inside(nat) + _allowed_ips(nat, "dst") + _condition(nat)
    yield Flow(Stage.LR_OUT_POST_UNDNAT, 70 + offset, outwards + NOT_A_REPLY, f"ct_next({zone});")

    inwards = f"ip && {nat.ip}.dst == {_logical_ip(nat)} && inport == {port.json} && {resident(nat.resident_port)}"
    if nat.exempted:
        priority = CONDITIONAL + nat.priority if nat.match else 100
        match = f"{inwards} && {nat.ip}.src == ${nat.exempted}"
        yield Flow(Stage.LR_IN_DNAT, priority + 2, match, NEXT, hint=nat.uuid)
    inwards += _allowed_ips(nat, "src") + _condition(nat)
    priority = source_priority(nat) + offset
    yield Flow(Stage.LR_OUT_SNAT, priority, inwards + NOT_A_REPLY, f"ct_{zone};")
    yield Flow(Stage.LR_OUT_POST_SNAT, priority, f"{inwards} && ct.new", f"ct_commit_to_zone({zone});")


def local_destinations(db: Engine, nat: Nat) -> Iterator[Flow]:
    """With `use_common_zone`: flag packets for a NAT address on this chassis, so that their SNAT uses its own zone."""
    if nat.port is not None and is_on(db, GlobalOptions.use_common_zone):
        match = f"ip && {nat.ip}.dst == {nat.external.address} && {resident(nat.resident_port)}"
        yield Flow(Stage.LR_OUT_CHK_DNAT_LOCAL, 50, match, f"{DESTINATION_IS_HERE} = 1; {NEXT}", hint=nat.uuid)


def local_lb_destinations(db: Engine, router: Router) -> Iterator[Flow]:
    """With `use_common_zone`: sets `DESTINATION_IS_HERE` on load-balanced packets too, which have `ct_mark.natted`."""
    has_gateway = gateway_chassis(db, router.uuid) or has_gateway_port(db, router.uuid)
    if has_gateway and is_on(db, GlobalOptions.use_common_zone) and translates(db, router.uuid):
        actions = f"{DESTINATION_IS_HERE} = 1; {NEXT}"
        yield Flow(Stage.LR_OUT_CHK_DNAT_LOCAL, 50, "ip && ct_mark.natted == 1", actions, hint=router.uuid)


def hairpin(db: Engine, nat: Nat) -> Iterator[Flow]:
    """A packet that would leave by the gateway port for one of the router's NAT addresses re-enters from outside."""
    if nat.port is None:
        return
    match = f"{nat.ip}.dst == {nat.external.address} && outport == {nat.port.json} && {resident(nat.resident_port)}"
    keep_zone = f"{USE_SNAT_ZONE} = {DESTINATION_IS_HERE}; " if is_on(db, GlobalOptions.use_common_zone) else ""
    clear_registers = "".join(f"reg{number} = 0; " for number in range(10))
    actions = (
        'clone { ct_clear; inport = outport; outport = ""; eth.dst <-> eth.src; flags = 0; flags.loopback = 1; '
        f"{keep_zone}{clear_registers}{EGRESS_LOOPBACK} = 1; "
        f"next(pipeline=ingress, table={Stage.LR_IN_ADMISSION.number}); }};"
    )
    yield Flow(Stage.LR_OUT_EGR_LOOP, 100, match, actions, hint=nat.uuid)


def distributed_egress(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Packets of distributed NAT leave from the VM's chassis, not through the gateway chassis."""
    if nat.port is not None and nat.mac:
        outbound = f"{nat.ip}.src == {nat.internal.address} && outport == {nat.port.json}"
        refs = db.find(LogicalSwitchPort, "name", nat.resident_port)
        vm_port = db.get(LogicalSwitchPort, refs[0]) if refs else None
        if vm_port is not None and vm_port.type == "virtual":
            # Drop packets of a virtual port on chassis that have not bound it; otherwise they would leave by the
            # gateway chassis, and the physical network would learn the address there.
            yield Flow(Stage.LR_IN_GW_REDIRECT, 80, outbound, DROP, hint=nat.uuid)
        match = f"{outbound} && {resident(nat.resident_port)}"
        yield Flow(Stage.LR_IN_GW_REDIRECT, 100, match, distributed_egress_actions(nat), hint=nat.uuid)


def distributed_egress_actions(nat: Nat) -> str:
    """The actions for a distributed NAT packet that leaves from the VM's chassis.

    They set the source MAC address and the source register, so that an ARP request for the next hop uses the rule's
    external addresses.
    """
    register = SOURCE_IPV6 if nat.external.is_ipv6 else SOURCE_IPV4
    return f"eth.src = {nat.mac}; {register} = {nat.external.address}; {NEXT}"
