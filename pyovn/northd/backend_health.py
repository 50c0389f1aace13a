"""Selects the backends of a VIP that get new connections: all backends, or those whose health checks succeed.

The chassis of a backend's port sends the probes and reports the result in Service_Monitor. A backend without a result
waits for it while another backend of its VIP is online. Otherwise it is used, so that a new check or a rebuilt
southbound database drops nothing.

A dead host cannot report that its backends have failed. With `avoid_dead_hosts`, they are left out as long as their VIP
has another backend in use. Their Service_Monitor rows get a mark meanwhile. When the host returns, their results are
cleared together with the mark, so that they wait for a new one.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.dead_hosts import dead_host_of
from pyovn.northd.global_options import global_option, is_on
from pyovn.northd.load_balancers import Balancer, holders
from pyovn.northd.port_mappings import Mapping, parse_mapping
from pyovn.northd.southbound.global_rows import made_mac
from pyovn.northd.topology import RouterPort, SwitchPort, router_port, sides_towards_routers, switch_port
from pyovn.northd.vips import Endpoint, Vip
from pyovn.query import Engine, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions, LoadBalancerOptions
from pyovn.schemas.sb_settings import MonitorOptions

ONLINE = "online"


class Probe(NamedTuple):
    """A health check of one backend. `az` is the backend's availability zone, if that is another one."""

    backend: Endpoint
    logical_port: str
    source: str
    az: str


@query
def health_check(db: Engine, balancer: str, vip: str) -> nb.LoadBalancerHealthCheck | None:
    """The load balancer's health check whose `vip` column equals the given VIP."""
    row = db.get(nb.LoadBalancer, balancer)
    # SCTP load balancers have no health checks, because OVN cannot probe SCTP.
    if row is None or row.protocol == "sctp":
        return None
    for ref in row.health_check:
        check = db.get(nb.LoadBalancerHealthCheck, ref)
        if check is not None and check.vip == vip:
            return check
    return None


def check_of(db: Engine, balancer: Balancer, vip: Vip) -> nb.LoadBalancerHealthCheck | None:
    return health_check(db, balancer.uuid, vip.key)


def mapping_of(db: Engine, balancer: Balancer, vip: Vip, backend: Endpoint) -> Mapping | None:
    """A backend's entry in `ip_port_mappings`, or None if it has none. Raises `ValueError` if the entry is invalid."""
    row = db.get(nb.LoadBalancer, balancer.uuid)
    address = f"[{backend.address}]" if backend.is_ipv6 else backend.address
    text = row.ip_port_mappings.get(address) if row else None
    needs_source = not balancer.has(LoadBalancerOptions.distributed) or check_of(db, balancer, vip) is not None
    return None if text is None else parse_mapping(text, needs_source=needs_source)


def probe_of(db: Engine, balancer: Balancer, vip: Vip, backend: Endpoint) -> Probe | None:
    """The health check parameters of a backend; None if it has no valid entry in `ip_port_mappings`."""
    try:
        mapping = mapping_of(db, balancer, vip, backend)
    except ValueError:
        return None
    return Probe(backend, *mapping) if mapping else None


def port_of(db: Engine, probe: Probe) -> SwitchPort | None:
    """The switch port that the probe's `logical_port` names; None if it does not exist."""
    refs = db.find(nb.LogicalSwitchPort, "name", probe.logical_port)
    return switch_port(db, refs[0]) if refs else None


def prober(db: Engine, balancer: Balancer, probe: Probe) -> RouterPort | None:
    """The router port that owns the probes' source address.

    It must be attached to the backend's switch, and its router must have the load balancer; otherwise None.
    """
    port = port_of(db, probe) if not probe.az else None
    if port is None:
        return None
    for ref in sides_towards_routers(db, port.switch):
        side = switch_port(db, ref)
        peer = router_port(db, side.peer) if side and side.peer else None
        if peer is not None and peer.router in holders(db, balancer.uuid, nb.LogicalRouter):
            if any(network.address == probe.source for network in peer.ipv4 + peer.ipv6):
                return peer
    return None


def probes_of(db: Engine, balancer: Balancer) -> Iterator[tuple[Vip, Probe]]:
    """The backends whose health is checked."""
    if balancer.has(LoadBalancerOptions.template):
        return
    for vip in balancer.vips:
        if check_of(db, balancer, vip) is None:
            continue
        for backend in vip.backends:
            probe = probe_of(db, balancer, vip, backend)
            if probe is not None:
                yield vip, probe


@query
def monitor_mac(db: Engine) -> str:
    """The source MAC address of health check probes, unless a router port owns the probes' source IP address."""
    rows = db.every(nb.NBGlobal)
    if not rows:
        return ""
    return global_option(db, GlobalOptions.svc_monitor_mac) or made_mac(f"{rows[0]} monitor")


@query
def monitored_mac(db: Engine) -> str:
    """The destination MAC address of probes of network functions."""
    rows = db.every(nb.NBGlobal)
    if not rows:
        return ""
    return global_option(db, GlobalOptions.svc_monitor_mac_dst) or made_mac(f"{rows[0]} monitored")


def is_probed(db: Engine, probe: Probe) -> bool:
    """Whether some chassis can probe the backend."""
    port = port_of(db, probe)
    return bool(probe.az) or (port is not None and port.enabled)


class Probed(NamedTuple):
    """The identity of a health check target. Load balancers with the same backend share one Service_Monitor row."""

    logical_port: str
    address: str
    port: int
    protocol: str


def probed_backend(balancer: Balancer, probe: Probe) -> Probed:
    """The key that identifies a backend's Service_Monitor row."""
    return Probed(probe.logical_port, probe.backend.address, int(probe.backend.port), balancer.protocol)


def monitor_of(db: Engine, target: Probed) -> sb.ServiceMonitor | None:
    """The Service_Monitor row of a health check, if it exists yet."""
    for ref in db.find(sb.ServiceMonitor, "logical_port", target.logical_port):
        row = db.get(sb.ServiceMonitor, ref)
        if row is not None and (row.ip, row.port, row.protocol) == (target.address, target.port, target.protocol):
            return row
    return None


def avoided_host(db: Engine, port: str) -> str:
    """The name of a logical port's host, if that is dead and `avoid_dead_hosts` is on; otherwise empty."""
    return dead_host_of(db, port) if is_on(db, GlobalOptions.avoid_dead_hosts) else ""


def is_outdated(db: Engine, row: sb.ServiceMonitor) -> bool:
    """Whether a backend is online by a check from before the death of its host, and is now on a living one."""
    if row.status != ONLINE or MonitorOptions.dead_host not in row.options:
        return False
    return is_on(db, GlobalOptions.avoid_dead_hosts) and not dead_host_of(db, row.logical_port)


@query
def status(db: Engine, target: Probed) -> str | None:
    """The result of the last probe; None if there is no valid one yet."""
    row = monitor_of(db, target)
    return row.status if row and not is_outdated(db, row) else None


def available_backends(db: Engine, balancer: Balancer, vip: Vip) -> str:
    """The backends for new connections, in the syntax of actions; empty if there are none."""
    distributed = balancer.has(LoadBalancerOptions.distributed)
    checked = check_of(db, balancer, vip) is not None
    if not distributed and not checked:
        return vip.text if vip.backends else ""
    return ",".join(_backend_texts(db, balancer, vip, distributed, checked))


def _backend_texts(db: Engine, balancer: Balancer, vip: Vip, distributed: bool, checked: bool) -> Iterator[str]:
    probes = _mapped(db, balancer, vip)
    if checked:
        probes = _healthy(db, balancer, probes)
        avoided = _on_dead_hosts(db, balancer, probes)
        probes = [probe for probe in probes if probe not in avoided]
    for probe in probes:
        # A distributed load balancer uses only backends on the local chassis, so the action must name each backend's
        # logical port.
        port = f'"{probe.logical_port}":' if distributed else ""
        backend = probe.backend
        address = f"[{backend.address}]" if backend.is_ipv6 else backend.address
        yield f"{port}{address}:{backend.port}"


def _mapped(db: Engine, balancer: Balancer, vip: Vip) -> list[Probe]:
    """The backends that have a valid entry in `ip_port_mappings`."""
    probes = (probe_of(db, balancer, vip, backend) for backend in vip.backends)
    return [probe for probe in probes if probe is not None]


def _healthy(db: Engine, balancer: Balancer, probes: list[Probe]) -> list[Probe]:
    """Those backends of a VIP that the results of their health checks allow."""
    results = [(probe, status(db, probed_backend(balancer, probe))) for probe in probes if is_probed(db, probe)]
    usable = usable_results({result for _, result in results})
    return [probe for probe, result in results if result in usable]


def _on_dead_hosts(db: Engine, balancer: Balancer, healthy: list[Probe]) -> dict[Probe, str]:
    """Those of a VIP's healthy backends that are out of use, each with the name of its dead host."""
    # With a distributed load balancer, no other host uses the backends of a dead one.
    if not is_on(db, GlobalOptions.avoid_dead_hosts) or balancer.has(LoadBalancerOptions.distributed):
        return {}
    hosts = {probe: "" if probe.az else dead_host_of(db, probe.logical_port) for probe in healthy}
    if all(hosts.values()):
        return {}
    return {probe: host for probe, host in hosts.items() if host}


def avoided_backends(db: Engine, balancer: Balancer, vip: Vip) -> dict[Probe, str]:
    """The backends that get no new connections only because their host is dead, each with the name of that host."""
    if check_of(db, balancer, vip) is None:
        return {}
    return _on_dead_hosts(db, balancer, _healthy(db, balancer, _mapped(db, balancer, vip)))


def usable_results(results: set[str | None]) -> set[str | None]:
    """The results with which a backend gets connections, given the results of all backends of its VIP.

    None stands for no result.
    """
    return {ONLINE} if ONLINE in results else {None}
