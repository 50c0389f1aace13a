"""Explains packet loss due to the `ip_port_mappings` of load balancers. `catalogue/health_checks.py` has the rules."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.catalogue.health_checks import Backend, unmapped_backend, unusable_source
from pyovn.core.value import replace
from pyovn.diagnostics.checks.health_checks import probed_from, router_addresses
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.lookup import ips_of, owners
from pyovn.diagnostics.explain.causes.new_links import mac_for
from pyovn.diagnostics.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import macs_in
from pyovn.diagnostics.network.balancers import balancers_of, without_port
from pyovn.diagnostics.network.words import atom, called, nbctl
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.schemas import nb


def unprobed(question: Question, row: nb.LoadBalancer, backends: str, fact: str) -> Iterator[Evidence]:
    """Causes for the backends of a VIP with a health check that cannot be online. `fact` says that they are offline."""
    listed = _mappings(question, ["_uuid", "==", ["uuid", row.uuid]]).get(row.uuid)
    if listed is None:
        return
    mappings = {without_port(key): mapping for key, mapping in listed.items()}
    for address in filter(None, map(without_port, backends.split(","))):
        if address not in mappings:
            # Tenants can have the same addresses, so only a unique owner is the backend.
            ports = owners(question.network, address)
            yield unmapped_backend(_backend(question, row, address, ports[0] if len(ports) == 1 else None))
        elif (probed := probed_from(question.network, mappings[address])) is None or address not in ips_of(probed[0]):
            ports = owners(question.network, address)
            if len(ports) == 1:
                wrong = unmapped_backend(_backend(question, row, address, ports[0]))
                yield replace(
                    wrong, sentence=f"{fact}; ip_port_mappings has {mappings[address]} for {address}, whose port is {ports[0].name}"
                )
        elif not probed[1].ipv6:
            if fault := _wrong_source(question, row, address, probed[0], str(probed[1])):
                yield replace(fault, sentence=f"{fact}; {fault.sentence}")


def taken_by_probes(question: Question, leg: Leg, last: TraceStep) -> Evidence | None:
    """The cause if a switch has answered ARP for the next hop, because that address is the source of health checks, or has the
    MAC address of their source.
    """
    if "$svc_monitor_mac" not in last.match:
        return None
    mappings = _mappings(question, [])
    for row in question.northbound.where(nb.LoadBalancer):
        for key, mapping in mappings.get(row.uuid, {}).items():
            probed = probed_from(question.network, mapping) if leg.next_hop in mapping and without_port(key) else None
            if probed and probed[0].datapath == last.datapath.uuid and str(probed[1]) == leg.next_hop:
                return _wrong_source(question, row, without_port(key), probed[0], leg.next_hop)
    for port, own in question.network.routers(last.datapath.uuid):
        if own.mac == last.packet[slot.ETH_DST]:
            fact = f"{port.name} has the MAC address {format_mac(own.mac)}, which NB_Global reserves for health checks"
            remedy = nbctl("set", "Logical_Router_Port", port.name, "mac=" + atom(mac_for(str(own))))
            return Evidence(fact, Row("Logical_Router_Port", port.name, "mac"), (remedy,))
    mac = format_mac(last.packet[slot.ETH_DST])
    remedy = nbctl("remove", "NB_Global", ".", "options", "svc_monitor_mac", "svc_monitor_mac_dst")
    names = [called(port) for port in question.network.ports(last.datapath.uuid) if last.packet[slot.ETH_DST] in macs_in(port.addresses)]
    fact = f"{names[0] if names else 'its next hop'} has the MAC address {mac}, which NB_Global reserves for health checks"
    return Evidence(fact, Row("NB_Global", ".", "options"), (remedy,))


def _mappings(question: Question, condition: list[object]) -> dict[str, Mapping[str, str]]:
    """The `ip_port_mappings` of the load balancers that meet a condition, which may be empty, and have a health check, by UUID."""
    (rows,) = question.northbound.fetch(nb.LoadBalancer, [condition], ("_uuid", "ip_port_mappings", "health_check"))
    return {row.uuid: row.ip_port_mappings for row in rows if row.health_check}


def _backend(question: Question, row: nb.LoadBalancer, address: str, port: LogicalPort | None) -> Backend:
    name = question.balancer_name(row)
    backend = Backend(Row("Load_Balancer", name, "ip_port_mappings", row.uuid), name, address)
    if port is None:
        return backend
    taken = {ip: each.name for each in question.network.ports(port.datapath) for ip in ips_of(each)}
    return backend._replace(port=port.name, routers=router_addresses(question.network, port), owner_of=lambda ip: taken.get(ip, ""))


def _wrong_source(question: Question, row: nb.LoadBalancer, address: str, port: LogicalPort, source: str) -> Evidence | None:
    network = question.network
    rivals = [each.name for each in owners(network, source) if each.datapath == port.datapath and each.kind != "localport"]
    for router_port, own in network.routers(port.datapath):
        if str(own.ip) == source and row.uuid not in balancers_of(network, router_port.datapath):
            rivals.append(router_port.name)
    return unusable_source(_backend(question, row, address, port), source, min(rivals, default=""))
