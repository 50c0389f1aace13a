"""Mistakes in logical switches, load balancers, ACLs, QoS rules and network functions."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.entries import with_member
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, address_atom, atom, nbctl
from pyovn.northd import topology
from pyovn.northd.backend_health import mapping_of
from pyovn.northd.flow import quoted
from pyovn.northd.function_health import active, fallback, port_name, probe_addresses
from pyovn.northd.global_options import is_on
from pyovn.northd.ipam import good_prefix, good_subnet
from pyovn.northd.load_balancers import balancer, is_stateless
from pyovn.northd.router.gateway import arp_responder_chassis
from pyovn.northd.switch.acl import REDIRECTING, REFUSING
from pyovn.northd.switch.acl_policy import policy_of, redirections
from pyovn.northd.switch.network_functions import pair_on
from pyovn.northd.switch.qos import MAX_DSCP
from pyovn.northd.vips import Vip
from pyovn.query import Engine
from pyovn.schemas.nb import (
    ACL,
    LoadBalancer,
    LogicalRouter,
    LogicalSwitch,
    LogicalSwitchPort,
    Meter,
    NetworkFunction,
    NetworkFunctionGroup,
    QoS,
)
from pyovn.schemas.nb_settings import GlobalOptions, SwitchConfig

SWITCH = "Logical_Switch"


def switch(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an invalid `subnet` or `ipv6_prefix`, and network functions that the switch cannot reach."""
    facts = topology.switch(db, ref)
    yield from reachable_functions(db, ref)
    if facts is None:
        return
    for key, is_valid in ((SwitchConfig.subnet, good_subnet), (SwitchConfig.ipv6_prefix, good_prefix)):
        text = facts.other_config.get(key, "")
        if text and not is_valid(text):
            fact = f'other_config:{key} "{text}" is not a valid network; it is ignored'
            remedy = nbctl("set", SWITCH, ref, f"other_config:{key}=" + Blank("NETWORK"))
            yield row_fault(SWITCH, facts.name, fact, remedy)


def routed_vlan(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a switch whose localnet port sees only one direction of routed connections, and drops their replies as
    invalid.

    Each host routes its own VMs' packets, so they do not leave by this localnet port, but the replies arrive by it.
    With `reside-on-redirect-chassis`, the replies arrive on the gateway chassis, which has not seen the requests that
    other hosts have routed. A load balancer makes the localnet port use conntrack, and any ACL makes the switch drop
    invalid packets.
    """
    side = topology.switch_port(db, ref)
    if side is None or side.peer is None or not topology.wires(db, side.switch):
        return
    port = topology.router_port(db, side.peer)
    facts = topology.switch(db, side.switch)
    asked = policy_of(db, side.switch)
    if port is None or facts is None or not (asked.has_vips and asked.has_acls):
        return
    if not _is_bypassed(db, port) or is_stateless(db, side.switch) or not is_on(db, GlobalOptions.use_ct_inv_match):
        return
    fact = (
        "drops routed TCP replies from other hosts as invalid, because it has a localnet port, a load balancer "
        "and ACLs; attach the load balancer only to the router"
    )
    remedy = nbctl("ls-lb-del", side.switch, Blank("LOAD_BALANCER"))
    yield row_fault(SWITCH, facts.name, fact, remedy, side.switch, column="load_balancer")


def _is_bypassed(db: Engine, port: topology.RouterPort) -> bool:
    """Whether hosts other than a gateway chassis route packets to or from a router port."""
    if port.redirect or topology.gateway_chassis(db, port.router):
        return False
    row = db.get(LogicalRouter, port.router)
    ports = (topology.router_port(db, ref) for ref in row.ports) if row else ()
    return any(each and not each.redirect and not arp_responder_chassis(db, each) for each in ports)


def load_balancer(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an invalid VIP or backend, backends of another address family, or a mismatch in the use of L4 ports."""
    row = db.get(LoadBalancer, ref)
    if row is None:
        return
    found = balancer(db, ref)
    understood = {vip.key: vip for vip in found.vips} if found else {}
    for key, value in row.vips.items():
        if key not in understood:
            fact = (
                f'vips "{key}" = "{value}" is not IP[:PORT] with backends IP[:PORT] of the same family; '
                "a VIP with a port needs backends with ports"
            )
            # `lb-del` would delete the load balancer with its last VIP, and detach it from its switches.
            entry = "vips:" + address_atom(Blank("VIP")) + "=" + address_atom(Blank("BACKENDS"))
            removal = "remove", "Load_Balancer", ref, "vips", atom(key)
            remedy = nbctl(*removal, "--", "set", "Load_Balancer", ref, entry)
            yield row_fault("Load_Balancer", row.name, f"{fact}; it is ignored", remedy)
        else:
            yield from _ignored_backends(row, understood[key])


def _ignored_backends(row: LoadBalancer, vip: Vip) -> Iterator[Fault]:
    family = "IPv6" if vip.seen.is_ipv6 else "IPv4"
    form = f"an {family} address {'with' if vip.seen.port else 'without'} a port"
    for backend in vip.ignored:
        fact = f'the backend "{backend}" of {vip.key} is not {form}; it is ignored'
        backends = with_member(row.vips[vip.key].split(","), Blank("BACKEND"), instead_of=backend)
        remedy = nbctl("set", "Load_Balancer", row.uuid, f"vips:{atom(vip.key)}=" + address_atom(backends))
        yield row_fault("Load_Balancer", row.name, fact, remedy)


def port_mappings(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an entry of `ip_port_mappings` that is invalid or names no port.

    The message for an invalid one quotes all entries, so it is logged again when any entry changes.
    """
    row = db.get(LoadBalancer, ref)
    lb = balancer(db, ref)
    if row is None or lb is None or not row.ip_port_mappings:
        return
    all_mappings = ", ".join(f'{address}="{mapping}"' for address, mapping in row.ip_port_mappings.items())
    for vip, backend in ((each_vip, backend) for each_vip in lb.vips for backend in each_vip.backends):
        try:
            mapping = mapping_of(db, lb, vip, backend)
            if mapping is None or mapping.az or db.find(LogicalSwitchPort, "name", mapping.logical_port):
                continue
            fact = f'ip_port_mappings: there is no port "{mapping.logical_port}" for the backend {backend.address}'
        except ValueError as error:
            fact = f"{error}; the backend is skipped; ip_port_mappings are {all_mappings}"
        remedy = nbctl("set", "Load_Balancer", ref, f"ip_port_mappings:{quoted(backend.address)}=" + Blank("PORT:IP"))
        yield row_fault("Load_Balancer", row.name, fact, remedy, column="ip_port_mappings")


def sctp_health_checks(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports the health checks of an SCTP load balancer."""
    row = db.get(LoadBalancer, ref)
    if row is not None and row.protocol == "sctp" and row.health_check:
        fact = "health_check is ignored, because OVN cannot probe SCTP; all backends get connections"
        yield row_fault("Load_Balancer", row.name, fact, nbctl("clear", "Load_Balancer", ref, "health_check"))


def qos(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a DSCP value above 63."""
    row = db.get(QoS, ref)
    if row is not None and row.action.get("dscp", 0) > MAX_DSCP:
        fact = f"Bad 'dscp' value {row.action['dscp']} in action: it is more than {MAX_DSCP}, and ignored"
        yield row_fault("QoS", ref, fact, nbctl("set", "QoS", ref, "action:dscp=" + Blank("DSCP")))


def acl(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a log meter that does not exist, or a network function group on an ACL whose action does not
    support one.
    """
    row = db.get(ACL, ref)
    if row is not None and row.log and row.meter and not db.find(Meter, "name", row.meter):
        fact = f'meter "{row.meter}" does not exist; the log rate is not limited until you create it with meter-add'
        yield row_fault("ACL", row.name or ref, fact, nbctl("meter-add", row.meter, "drop", Blank("RATE"), "pktps"))
    if row is not None and row.network_function_group is not None and row.action not in REDIRECTING:
        ignored = "group" if row.action in REFUSING else "ACL"
        fact = f"ACL action {row.action} does not support network-function-group; the {ignored} is ignored"
        yield row_fault("ACL", row.name or ref, fact, nbctl("clear", "ACL", ref, "network_function_group"))


def group(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a network function group without a healthy member."""
    row = db.get(NetworkFunctionGroup, ref)
    if row is not None and not row.network_function:
        yield row_fault(
            "Network_Function_Group",
            row.name,
            "has no network_function",
            nbctl("nfg-add-nf", row.name, Blank("FUNCTION")),
        )
    elif row is not None and active(db, ref) is None:
        fact = f"no healthy network_function is in it; fallback to {fallback(row)}"
        yield row_fault("Network_Function_Group", row.name, fact, nbctl("nfg-add-nf", row.name, Blank("FUNCTION")))


def function(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a health check that cannot run, because the probe addresses are not configured or a port is
    on no switch.
    """
    row = db.get(NetworkFunction, ref)
    if row is None or row.health_check is None:
        return
    if probe_addresses(db) is None:
        fact = (
            "its health is not checked: NB_Global's options svc_monitor_ip and svc_monitor_ip_dst are not two addresses"
        )
        remedy = nbctl(
            "set",
            "NB_Global",
            ".",
            "options:svc_monitor_ip=" + Blank("SOURCE_IP"),
            "options:svc_monitor_ip_dst=" + Blank("DESTINATION_IP"),
        )
        yield row_fault("Network_Function", row.name, fact, remedy)
    for port in (row.outport, row.inport):
        if topology.switch_port(db, port) is None:
            name = port_name(db, port)
            remedy = nbctl("add", SWITCH, Blank("SWITCH"), "ports", port)
            yield row_fault(
                "Network_Function", row.name, f"its health is not checked: port {name} is on no switch", remedy
            )


def reachable_functions(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a switch that lacks the ports of its active network function, or that has no connection tracking, which
    redirecting replies needs.
    """
    switch = topology.switch(db, ref)
    if switch is None:
        return
    name = switch.name
    for members, _ in redirections(db, ref):
        row = db.get(NetworkFunction, active(db, members) or "")
        used_by = db.get(NetworkFunctionGroup, members)
        if row is not None and pair_on(db, ref, row) is None:
            fact = (
                f"ports not found on switch {name}; give it children of {port_name(db, row.inport)} and "
                f"{port_name(db, row.outport)}"
            )
            remedy = nbctl(
                *("lsp-add", name, Blank("INPORT"), port_name(db, row.inport), Blank("IN_TAG")),
                "--",
                *("lsp-add", name, Blank("OUTPORT"), port_name(db, row.outport), Blank("OUT_TAG")),
            )
            yield row_fault("Network_Function", row.name, fact, remedy)
        if used_by is not None and not policy_of(db, ref).is_stateful:
            fact = (
                f"switch {name} tracks no connections; ACLs with network functions are ignored there until one "
                "is allow-related"
            )
            remedy = nbctl("acl-add", name, "from-lport", "1", "ip", "allow-related")
            yield row_fault("Network_Function_Group", used_by.name, fact, remedy)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (LogicalSwitch, switch), (LoadBalancer, load_balancer), (LoadBalancer, port_mappings),
    (LoadBalancer, sctp_health_checks), (QoS, qos), (ACL, acl), (NetworkFunctionGroup, group),
    (NetworkFunction, function), (topology.SIDES, routed_vlan),
)  # fmt: skip
"""The checks of this module, each with the table or collection whose items it checks."""
