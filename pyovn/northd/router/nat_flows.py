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
from pyovn.northd.topology import Router, gateway_chassis, has_gateway_port, router
from pyovn.query import Engine
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import GlobalOptions, RouterOptions

NOT_A_REPLY = " && (!ct.trk || !ct.rpl)"
CONDITIONAL = 300
"""The base priority for rules with a `match`, which precede other rules and are ordered by their `priority`."""
TURNED_HERE = "flags.use_snat_zone"
AT_GATEWAY_PORT = 128
"""The priority offset that puts rules at a distributed gateway port before those of a gateway router."""


def tracking(db: Engine, router: Router) -> Iterator[Flow]:
    """A gateway router with NAT or VIPs sends all outgoing IP packets through conntrack, so that replies are
    recognized.
    """
    if gateway_chassis(db, router.uuid) and (translates(db, router.uuid) or has_vips(db, router.uuid)):
        # Keep ND out of conntrack, because it is not part of a connection.
        yield Flow(Stage.LR_OUT_UNDNAT, 100, "nd || nd_rs || nd_ra", NEXT)
        yield Flow(Stage.LR_OUT_UNDNAT, 50, "ip", "flags.loopback = 1; ct_dnat;")
        if not commits_all(db, router.uuid):
            yield Flow(Stage.LR_OUT_POST_UNDNAT, 50, "ip && ct.new", f"ct_commit {{ }} ; {NEXT} ")


def uses_common_zone(db: Engine, nat: Nat) -> bool:
    """Whether SNAT and DNAT use one conntrack zone (`use_common_zone`); not on a gateway router, whose packets pass
    both.
    """
    return nat.port is not None and is_on(db, GlobalOptions.use_common_zone)


def _comes_in(nat: Nat) -> str:
    """A match suffix for packets that enter by the rule's gateway port."""
    if nat.port is None:
        return ""
    return f" && inport == {nat.port.json}" + ("" if nat.mac else f" && {resident(nat.place)}")


def _goes_out(nat: Nat, *, distributed_too: bool) -> str:
    """A match suffix for packets that leave by the rule's gateway port, on the chassis that translates them.

    For distributed NAT, the chassis is checked only if `distributed_too` is set.
    """
    if nat.port is None:
        return ""
    where = f" && {resident(nat.place)}" if distributed_too or not nat.mac else ""
    return f" && outport == {nat.port.json}{where}"


def _condition(nat: Nat) -> str:
    return f" && ({nat.match})" if nat.match else ""


def _only_with(nat: Nat, field: str) -> str:
    return f" && {nat.ip}.{field} == ${nat.allowed}" if nat.allowed and not nat.exempted else ""


def unsnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """UnSNAT: restores the destination of replies to SNAT."""
    if nat.translates_sources:
        match = f"ip && {nat.ip}.dst == {nat.external.address}{_comes_in(nat)}"
        priority = 100 if nat.port else 90
        if uses_common_zone(db, nat) and not nat.stateless:
            yield Flow(
                Stage.LR_IN_UNSNAT, priority, f"{match} && flags.loopback == 0", "ct_snat_in_czone;", hint=nat.uuid
            )
            # Use the separate SNAT zone for hairpin packets, because their source was translated in that zone.
            yield Flow(
                Stage.LR_IN_UNSNAT,
                priority,
                f"{match} && flags.loopback == 1 && {TURNED_HERE} == 1",
                "ct_snat;",
                hint=nat.uuid,
            )
            return
        yield Flow(Stage.LR_IN_UNSNAT, priority, match, NEXT if nat.stateless else "ct_snat;", hint=nat.uuid)


def dnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """DNAT: packets to the external address go to the VM."""
    if not nat.translates_destinations:
        return
    priority = CONDITIONAL + nat.priority if nat.match else 100
    match = f"ip && {nat.ip}.dst == {nat.external.address}{_comes_in(nat)}"
    if nat.exempted:
        yield Flow(Stage.LR_IN_DNAT, priority + 2, f"{match} && {nat.ip}.src == ${nat.exempted}", NEXT, hint=nat.uuid)
    prefix = "" if nat.port else f"{_forced(db, nat)}flags.loopback = 1; "
    match += _only_with(nat, "src") + _condition(nat)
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


def _forced(db: Engine, nat: Nat) -> str:
    """The action that requests forced SNAT after DNAT; "" unless the router has `dnat_force_snat_ip`."""
    return "flags.force_snat_for_dnat = 1; " if forced_addresses(db, nat.router, "dnat") else ""


def _target(address: str, nat: Nat) -> str:
    return f"{address},{nat.port_range}" if nat.port_range else address


def undnat_flows(db: Engine, nat: Nat) -> Iterator[Flow]:
    """UnDNAT: replies to DNAT get the external address as their source; a gateway router does that for all rules at
    once.
    """
    if nat.port is not None and nat.translates_destinations:
        match = f"ip && {nat.ip}.src == {nat.internal.address}{_goes_out(nat, distributed_too=False)}"
        restored = "ct_dnat_in_czone;" if uses_common_zone(db, nat) else "ct_dnat;"
        actions = _as_own_mac(nat) + (NEXT if nat.stateless else restored)
        yield Flow(Stage.LR_OUT_UNDNAT, 100, match, actions, hint=nat.uuid)


def _as_own_mac(nat: Nat) -> str:
    return f"eth.src = {nat.mac}; " if nat.mac else ""


def _inside(nat: Nat) -> str:
    whole = nat.internal.prefix == (128 if nat.internal.is_ipv6 else 32)
    return nat.internal.address if whole else nat.internal.cidr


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
    match = f"ip && {nat.ip}.src == {_inside(nat)}{_goes_out(nat, distributed_too=True)}"
    if nat.exempted:
        yield Flow(Stage.LR_OUT_SNAT, priority + 2, f"{match} && {nat.ip}.dst == ${nat.exempted}", NEXT, hint=nat.uuid)
    match += _only_with(nat, "dst") + _condition(nat)
    if nat.stateless:
        actions = f"{nat.ip}.src={nat.external.address}; {NEXT}"
    else:
        match += NOT_A_REPLY
        source = _target(nat.external.address, nat)
        actions = f"ct_snat({source});"
        if uses_common_zone(db, nat):
            turned = f"{_as_own_mac(nat)}{DESTINATION_IS_HERE} = 0; {actions}"
            yield Flow(Stage.LR_OUT_SNAT, priority + 1, f"{match} && {DESTINATION_IS_HERE} == 1", turned, hint=nat.uuid)
            actions = f"ct_snat_in_czone({source});"
    yield Flow(Stage.LR_OUT_SNAT, priority, match, _as_own_mac(nat) + actions, hint=nat.uuid)


def tracked(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Flows that track and commit, at a gateway port, the connections of a NAT rule's internal addresses in both
    directions.

    SNAT must not translate replies in connections that began outside, so conntrack has to know these connections too.
    """
    if nat.port is None or nat.stateless or not nat.translates_sources or uses_common_zone(db, nat):
        return
    facts = router(db, nat.router)
    if not names_zones(db) or facts is None or RouterOptions.ct_commit_all(facts.options):
        return
    zone, more = ("snat", 0) if nat.kind == "snat" else ("dnat", 5)
    outwards = (
        f"ip && {nat.ip}.src == {_inside(nat)}{_goes_out(nat, distributed_too=True)}{_only_with(nat, 'dst')}"
        f"{_condition(nat)}"
    )
    yield Flow(Stage.LR_OUT_POST_UNDNAT, 70 + more, outwards + NOT_A_REPLY, f"ct_next({zone});")
    inwards = f"ip && {nat.ip}.dst == {_inside(nat)} && inport == {nat.port.json} && {resident(nat.place)}"
    if nat.exempted:
        exempted = (CONDITIONAL + nat.priority if nat.match else 100) + 2
        yield Flow(Stage.LR_IN_DNAT, exempted, f"{inwards} && {nat.ip}.src == ${nat.exempted}", NEXT, hint=nat.uuid)
    inwards += _only_with(nat, "src") + _condition(nat)
    priority = source_priority(nat) + more
    yield Flow(Stage.LR_OUT_SNAT, priority, inwards + NOT_A_REPLY, f"ct_{zone};")
    yield Flow(Stage.LR_OUT_POST_SNAT, priority, f"{inwards} && ct.new", f"ct_commit_to_zone({zone});")


def local_destinations(db: Engine, nat: Nat) -> Iterator[Flow]:
    """With `use_common_zone`: flags packets for a NAT address on this chassis, so that their SNAT uses the separate
    SNAT zone.
    """
    if nat.port is not None and is_on(db, GlobalOptions.use_common_zone):
        match = f"ip && {nat.ip}.dst == {nat.external.address} && {resident(nat.place)}"
        yield Flow(Stage.LR_OUT_CHK_DNAT_LOCAL, 50, match, f"{DESTINATION_IS_HERE} = 1; {NEXT}", hint=nat.uuid)


def translated_before(db: Engine, router: Router) -> Iterator[Flow]:
    """With `use_common_zone`: sets `DESTINATION_IS_HERE` on load-balanced packets too, which have `ct_mark.natted`."""
    placed = gateway_chassis(db, router.uuid) or has_gateway_port(db, router.uuid)
    if placed and is_on(db, GlobalOptions.use_common_zone) and translates(db, router.uuid):
        actions = f"{DESTINATION_IS_HERE} = 1; {NEXT}"
        yield Flow(Stage.LR_OUT_CHK_DNAT_LOCAL, 50, "ip && ct_mark.natted == 1", actions, hint=router.uuid)


def hairpin(db: Engine, nat: Nat) -> Iterator[Flow]:
    """The hairpin flow: a packet that is about to leave by the gateway port for one of the router's own NAT addresses
    re-enters the ingress pipeline as if from outside.
    """
    if nat.port is None:
        return
    match = f"{nat.ip}.dst == {nat.external.address} && outport == {nat.port.json} && {resident(nat.place)}"
    turned = f"{TURNED_HERE} = {DESTINATION_IS_HERE}; " if is_on(db, GlobalOptions.use_common_zone) else ""
    forget = "".join(f"reg{number} = 0; " for number in range(10))
    again = (
        'clone { ct_clear; inport = outport; outport = ""; eth.dst <-> eth.src; flags = 0; flags.loopback = 1; '
        f"{turned}{forget}{EGRESS_LOOPBACK} = 1; next(pipeline=ingress, table={Stage.LR_IN_ADMISSION.number}); }};"
    )
    yield Flow(Stage.LR_OUT_EGR_LOOP, 100, match, again, hint=nat.uuid)


def without_detour(db: Engine, nat: Nat) -> Iterator[Flow]:
    """Packets of distributed NAT leave from the VM's chassis, not through the gateway chassis."""
    if nat.port is not None and nat.mac:
        leaves = f"{nat.ip}.src == {nat.internal.address} && outport == {nat.port.json}"
        found = db.find(LogicalSwitchPort, "name", nat.place)
        machine = db.get(LogicalSwitchPort, found[0]) if found else None
        if machine is not None and machine.type == "virtual":
            # Drop packets of a virtual port on chassis that have not bound it; otherwise they would leave by the
            # gateway chassis, and the physical network would learn the address there.
            yield Flow(Stage.LR_IN_GW_REDIRECT, 80, leaves, DROP, hint=nat.uuid)
        yield Flow(
            Stage.LR_IN_GW_REDIRECT, 100, f"{leaves} && {resident(nat.place)}", leave_from_here(nat), hint=nat.uuid
        )


def leave_from_here(nat: Nat) -> str:
    """The actions for a distributed NAT packet that leaves from the VM's chassis.

    They set the source MAC address and the source register, so that an ARP request for the next hop uses the rule's
    external addresses.
    """
    return (
        f"eth.src = {nat.mac}; {SOURCE_IPV6 if nat.external.is_ipv6 else SOURCE_IPV4} = {nat.external.address}; {NEXT}"
    )
