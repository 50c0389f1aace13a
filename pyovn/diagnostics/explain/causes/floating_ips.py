"""Explains packet loss due to a floating IP whose columns contradict each other, or that is applied on the wrong host."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.lookup import ips_of, owners
from pyovn.diagnostics.endpoints.translations import FloatingIp, distributed_addresses, is_inside_address
from pyovn.diagnostics.explain.causes.new_links import is_meant_as_uplink
from pyovn.diagnostics.explain.causes.outside import rule_row
from pyovn.diagnostics.explain.causes.router_rows import covers, has_address, router_of, rules_of
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import address_of
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.view import ANY_HOST, ReadNetwork
from pyovn.diagnostics.network.words import atom, nbctl
from pyovn.diagnostics.outside.guests import may_use
from pyovn.diagnostics.reach.mac_hosts import host_of_router_port
from pyovn.diagnostics.reach.values import INPORT, OUTPORT
from pyovn.packet import slot
from pyovn.schemas import nb

_ADDRESSES = slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST


def wrong_floating_ips(question: Question) -> Iterator[Evidence]:
    """The faults of the NAT rules for the destination of a request."""
    if question.goal.port:
        return
    for rule in question.northbound.among(nb.NAT, "external_ip", question.goal.addresses):
        yield from _at_other_port(question, rule)
        if rule.logical_port and rule.external_mac:
            yield from _not_distributed(question, rule)


def _corrected(rule: nb.NAT, column: str, value: str, fact: str) -> Evidence:
    remedy = nbctl("set", "NAT", rule.uuid, f"{column}=" + atom(value))
    return Evidence(f"the {rule.type} rule for {rule.external_ip} {fact}", rule_row(rule, column), (remedy,))


def _at_other_port(question: Question, rule: nb.NAT) -> Iterator[Evidence]:
    named = question.northbound.row(nb.LogicalRouterPort, rule.gateway_port) if rule.gateway_port else None
    router = question.northbound.one(nb.LogicalRouter, "nat", rule.uuid) if named and not covers(named, rule.external_ip) else None
    for port in question.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports) if router else ():
        if named and covers(port, rule.external_ip):
            yield _corrected(rule, "gateway_port", port.uuid, f"applies only at {named.name}, but that address is at {port.name}")


def _not_distributed(question: Question, rule: nb.NAT) -> Iterator[Evidence]:
    """The faults of a rule that has the columns of a distributed floating IP."""
    holders, named = owners(question.network, rule.logical_ip), question.network.port(rule.logical_port or "")
    may_hold = named is not None and named.security and may_use(named, address_of(rule.logical_ip))
    if rule.type != "dnat_and_snat":
        yield _corrected(rule, "type", "dnat_and_snat", "has an external_mac, which only dnat_and_snat uses")
    elif len(holders) == 1 and rule.logical_port != holders[0].name and not may_hold:
        fact = f"names the port {rule.logical_port}, but {holders[0].name} has {rule.logical_ip}"
        own = [each for each in ips_of(named) if (":" in each) == question.ipv6] if named else []
        if own and _has_other_rules(question, rule, holders[0]):
            yield _corrected(rule, "logical_ip", own[0], fact)
        else:
            yield _corrected(rule, "logical_port", holders[0].name, fact)
    elif named is None:
        fact = f"the {rule.type} rule for {rule.external_ip} applies on the host of {rule.logical_port}, but there is no such port"
        yield Evidence(fact, rule_row(rule, "logical_port"))


def _has_other_rules(question: Question, rule: nb.NAT, vm: LogicalPort) -> bool:
    """Whether a rule is hardly meant for a VM, because another floating IP names its port, or it is not on a switch of this router."""
    network = question.network
    routers = {row.uuid for row in question.northbound.where(nb.LogicalRouter, "nat", rule.uuid, columns="")}
    is_beside = any(network.datapath(port.datapath).northbound in routers for port, _ in network.routers(vm.datapath))
    return not is_beside or bool(question.northbound.where(nb.NAT, "logical_port", vm.name))


def misplaced_floating_ips(question: Question) -> Iterator[Evidence]:
    """The fault if no row has the destination, and the routers of its subnet have exactly one floating IP that cannot work there: it is
    in none of its router's subnets, or is the address of another router.
    """
    goal, northbound = question.goal, question.northbound
    if not question.is_for_bare_address or is_inside_address(question.network, goal) or (question.there and question.there.arrived):
        return
    address, found = goal.addresses[0], list[nb.NAT]()
    ports = northbound.where(nb.LogicalRouterPort)
    for port in (port for port in ports if covers(port, address)):
        router = router_of(question, port) if is_meant_as_uplink(question, port) else None
        for rule in rules_of(question, router) if router else []:
            is_near = any(covers(each, rule.external_ip) for each in ports if router and each.uuid in router.ports)
            is_taken = any(has_address(each, rule.external_ip) for each in ports if each is not port)
            if rule.type != "snat" and (":" in rule.external_ip) == (":" in address) and (is_taken or not is_near):
                found.append(rule)
    if len(found) == 1:
        yield _corrected(found[0], "external_ip", address, "may be meant for it, because its router cannot answer for that address")


def centralized_floating_ips(question: Question) -> Iterator[Evidence]:
    """The causes for distributed floating IPs behind a router port with `reside-on-redirect-chassis`, unless a switch has dropped the
    packet. The gateway chassis routes the packets of that port's VMs, and only the VM's own host would translate them.
    """
    network, last = question.network, question.legs[-1] if question.legs else None
    if last is None or not last.tables or not (last.arrived or last.tables[-1].datapath.is_router):
        return
    tables = [table for leg in question.legs for table in leg.tables if table.datapath.is_router]
    ports = (network.port_at(table.packet[at]) for table in tables for at in (INPORT, OUTPORT))
    seen = {table.packet[at] for table in tables for at in _ADDRESSES}
    for router in dict.fromkeys(port.datapath for port in ports if port and has_gateway(port)):
        used = (each for each in distributed_addresses(network, router) if each.inner.ip in seen or each.outer.ip in seen)
        for floating in used:
            for port in _ports_elsewhere(network, router, floating):
                fact = f"{port.name} has reside-on-redirect-chassis, so the distributed floating IP {floating.outer}"
                decided = Row("NAT", f"dnat_and_snat {floating.outer}", "external_mac", floating.uuid)
                remedy = nbctl("clear", "NAT", floating.uuid, "external_mac")
                yield Evidence(f"{fact} works only for a VM on the gateway chassis", decided, (remedy,))


def _ports_elsewhere(network: ReadNetwork, router: str, floating: FloatingIp) -> list[LogicalPort]:
    """The ports of a router that accept the frames of a floating IP's VM only on another host."""
    vm = network.port(floating.port)
    if vm is None or not network.localnets(vm.datapath):
        return []
    ports = dict.fromkeys(port for port, _ in network.routers(vm.datapath) if port.datapath == router and not has_gateway(port))
    return [port for port in ports if host_of_router_port(network, port) not in (ANY_HOST, network.host_of(vm))]
