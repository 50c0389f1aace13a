"""Explains packet loss due to the `ip_port_mappings` of load balancers.

`northd/problems/balancers.py` has the checks.
"""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import address_atom, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.new_links import mac_for
from pyovn.diagnostics.engine.explain.known import known_fault
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.undecided.health_checks import probed_from
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.words import called
from pyovn.logical.uses import match_uses
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.schemas import nb


def unprobed(question: Question, row: nb.LoadBalancer, fact: str) -> Fault | None:
    """The cause if the backends of a load balancer with a health check cannot be online.

    `fact` says that they are offline.
    """
    fault = known_fault(question, row, "ip_port_mappings")
    return fault and replace(fault, sentence=f"{fact}; {fault.sentence}")


def taken_by_probes(question: Question, leg: Leg, last: TraceStep) -> Fault | None:
    """The cause if a switch has answered ARP for the next hop, because that address is the source of health checks, or
    has the MAC address of their source.
    """
    if "svc_monitor_mac" not in match_uses(last.match).address_sets:
        return None
    if balancer := _balancer_probing_from(question, last.datapath.uuid, leg.next_hop):
        return known_fault(question, balancer, "ip_port_mappings")
    for port, own in question.network.routers(last.datapath.uuid):
        if own.mac == last.packet[slot.ETH_DST]:
            fact = f"{port.name} has the MAC address {format_mac(own.mac)}, which NB_Global reserves for health checks"
            remedy = nbctl("set", "Logical_Router_Port", port.name, "mac=" + address_atom(mac_for(str(own))))
            return Fault(fact, Row("Logical_Router_Port", port.name, "mac"), (remedy,))
    mac = format_mac(last.packet[slot.ETH_DST])
    remedy = nbctl("remove", "NB_Global", ".", "options", "svc_monitor_mac", "svc_monitor_mac_dst")
    names = [
        called(port)
        for port in question.network.ports(last.datapath.uuid)
        if last.packet[slot.ETH_DST] in macs_in(port.addresses)
    ]
    fact = (
        f"{names[0] if names else 'its next hop'} has the MAC address {mac}, which NB_Global reserves for health checks"
    )
    return Fault(fact, Row("NB_Global", ".", "options"), (remedy,))


def _balancer_probing_from(question: Question, switch: str, address: str) -> nb.LoadBalancer | None:
    """The load balancer whose health checks have an address of a switch as their source."""
    (rows,) = question.northbound.fetch(nb.LoadBalancer, [[]], ("_uuid", "ip_port_mappings", "health_check"))
    mappings = {row.uuid: row.ip_port_mappings for row in rows if row.health_check}
    for row in question.northbound.where(nb.LoadBalancer):
        for backend, mapping in mappings.get(row.uuid, {}).items():
            if address in mapping and without_port(backend) and (probed := probed_from(question.network, mapping)):
                port, source = probed
                if port.datapath == switch and str(source) == address:
                    return row
    return None
