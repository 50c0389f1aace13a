"""Switch flows for health checks: answer ARP and ND for the probes' source address, and send the backends' replies to
`ovn-controller`.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.backend_health import Probe, monitor_mac, port_of, prober, probes_of
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import Flow
from pyovn.northd.load_balancers import Balancer, balancer
from pyovn.northd.pipeline import Stage
from pyovn.northd.port_health import checks
from pyovn.northd.switch.arp_responder import SEND_BACK, arp_reply
from pyovn.northd.topology import RouterPort, SwitchPort, switch_port
from pyovn.query import Engine
from pyovn.schemas import nb, sb


def flows(db: Engine, ref: str) -> Iterator[tuple[str, Flow]]:
    """Flows on the backends' switches for a load balancer's health checks; yields the switch with each flow."""
    lb = balancer(db, ref)
    if lb is None:
        return
    for _, probe in probes_of(db, lb):
        port = port_of(db, probe)
        if port is None or not probe.source:
            continue
        source = prober(db, lb, probe)
        if source is None:
            yield port.switch, responder_flow(monitor_mac(db), probe.source, lb.uuid)
        else:
            yield port.switch, _probe_reply_flow(db, lb, probe, port, source)


def port_check_flows(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """The ARP and ND responders for the source addresses of a switch port's health checks."""
    for check in checks(db, port):
        yield responder_flow(monitor_mac(db), check.src_ip, port.uuid)


def remote_zone_flows(db: Engine, ref: str) -> Iterator[tuple[str, Flow]]:
    """Flows on the backend's switch for another availability zone's health check; yields the switch with the flow."""
    row = db.get(sb.ServiceMonitor, ref)
    if row is None or not row.ic_learned or not row.src_ip:
        return
    for port_ref in db.find(nb.LogicalSwitchPort, "name", row.logical_port):
        port = switch_port(db, port_ref)
        if port is not None:
            yield port.switch, responder_flow(monitor_mac(db), row.src_ip, "")


def responder_flow(mac: str, source: str, hint: str) -> Flow:
    """An ARP or ND responder for a probe source address that no port has."""
    if ":" in source:
        match = f"nd_ns && nd.target == {source}"
        actions = (
            f"nd_na {{ eth.dst = eth.src; eth.src = {mac}; ip6.src = {source}; nd.target = {source}; nd.tll = {mac}; "
            f"{SEND_BACK} }};"
        )
    else:
        match = f"arp.tpa == {source} && arp.op == 1"
        actions = arp_reply(mac, source)
    return Flow(Stage.LS_IN_ARP_RSP, 110, match, actions, hint=hint)


def _probe_reply_flow(db: Engine, lb: Balancer, probe: Probe, port: SwitchPort, source: RouterPort) -> Flow:
    """The flow that sends a backend's probe replies to `ovn-controller`, although a router has the source address.

    For UDP, the replies are ICMP errors.
    """
    ip, unreachable = ("ip6", "icmp6.type == 1") if ":" in probe.source else ("ip4", "icmp4.type == 3")
    is_reply = f"tcp.src == {probe.backend.port}" if lb.protocol == "tcp" else unreachable
    match = (
        f"inport == {port.json} && {ip}.dst == {probe.source} && {ip}.src == {probe.backend.address} "
        f"&& eth.dst == {source.mac} && {is_reply}"
    )
    meter = controller_meter(db, port.switch, "svc-monitor")
    return Flow(Stage.LS_IN_L2_LKUP, 110, match, "handle_svc_check(inport);", meter=meter)
