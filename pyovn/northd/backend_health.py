"""Selects the backends of a VIP that get new connections: all backends, or those whose health checks succeed.

The chassis of a backend's port sends the probes and reports the result in Service_Monitor. A backend without a result
waits for it while another backend of its VIP is online. Otherwise it is used, so that a new check or a rebuilt
southbound database drops nothing.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.global_options import global_option
from pyovn.northd.load_balancers import Balancer, holders
from pyovn.northd.port_mappings import Mapping, parse_mapping
from pyovn.northd.southbound.global_rows import made_mac
from pyovn.northd.topology import RouterPort, SwitchPort, router_port, sides_towards_routers, switch_port
from pyovn.northd.vips import Endpoint, Vip
from pyovn.query import Engine, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions, LoadBalancerOptions

ONLINE = "online"


class Probe(NamedTuple):
    """A health check of one backend: its logical port, the probes' source address, and its availability zone if that is
    another one.
    """

    backend: Endpoint
    logical_port: str
    source: str
    az: str


@query
def health_check(db: Engine, balancer: str, vip: str) -> nb.LoadBalancerHealthCheck | None:
    """The load balancer's health check whose `vip` column equals the given VIP."""
    row = db.get(nb.LoadBalancer, balancer)
    # SCTP load balancers have no health checks, because OVN cannot probe SCTP.
    checks = (
        db.get(nb.LoadBalancerHealthCheck, ref) for ref in (row.health_check if row and row.protocol != "sctp" else ())
    )
    return next((check for check in checks if check is not None and check.vip == vip), None)


def check_of(db: Engine, balancer_: Balancer, vip: Vip) -> nb.LoadBalancerHealthCheck | None:
    return health_check(db, balancer_.uuid, vip.key)


def mapping_of(db: Engine, found: Balancer, vip: Vip, backend: Endpoint) -> Mapping | None:
    """A backend's entry in `ip_port_mappings`, or None if it has none. Raises `ValueError` if the entry is invalid."""
    row = db.get(nb.LoadBalancer, found.uuid)
    address = f"[{backend.address}]" if backend.is_ipv6 else backend.address
    text = row.ip_port_mappings.get(address) if row else None
    needs_source = not found.has(LoadBalancerOptions.distributed) or check_of(db, found, vip) is not None
    return None if text is None else parse_mapping(text, needs_source=needs_source)


def probe_of(db: Engine, found: Balancer, vip: Vip, backend: Endpoint) -> Probe | None:
    """The health check parameters of a backend; None if it has no valid entry in `ip_port_mappings`."""
    try:
        mapping = mapping_of(db, found, vip, backend)
    except ValueError:
        return None
    return Probe(backend, *mapping) if mapping else None


def port_of(db: Engine, probe: Probe) -> SwitchPort | None:
    """The switch port that the probe's `logical_port` names; None if it does not exist."""
    found = db.find(nb.LogicalSwitchPort, "name", probe.logical_port)
    return switch_port(db, found[0]) if found else None


def prober(db: Engine, lb: Balancer, probe: Probe) -> RouterPort | None:
    """The router port that owns the probes' source address.

    It must be attached to the backend's switch, and its router must have the load balancer; otherwise None.
    """
    port = port_of(db, probe) if not probe.az else None
    for ref in sides_towards_routers(db, port.switch) if port else ():
        side = switch_port(db, ref)
        towards = router_port(db, side.peer) if side and side.peer else None
        if towards is not None and towards.router in holders(db, lb.uuid, nb.LogicalRouter):
            if any(network.address == probe.source for network in towards.ipv4 + towards.ipv6):
                return towards
    return None


def probed(db: Engine, found: Balancer) -> Iterator[tuple[Vip, Probe]]:
    """The backends whose health is checked."""
    for vip in found.vips if not found.has(LoadBalancerOptions.template) else ():
        for backend in vip.backends if check_of(db, found, vip) else ():
            probe = probe_of(db, found, vip, backend)
            if probe is not None:
                yield vip, probe


@query
def monitor_mac(db: Engine) -> str:
    """The source MAC address of health check probes, unless a router port owns the probes' source IP address."""
    return next(
        (
            global_option(db, GlobalOptions.svc_monitor_mac) or made_mac(f"{ref} monitor")
            for ref in db.every(nb.NBGlobal)
        ),
        "",
    )


@query
def monitored_mac(db: Engine) -> str:
    """The destination MAC address of probes of network functions."""
    return next(
        (
            global_option(db, GlobalOptions.svc_monitor_mac_dst) or made_mac(f"{ref} monitored")
            for ref in db.every(nb.NBGlobal)
        ),
        "",
    )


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


def probed_backend(found: Balancer, probe: Probe) -> Probed:
    """The key that identifies a backend's Service_Monitor row."""
    return Probed(probe.logical_port, probe.backend.address, int(probe.backend.port), found.protocol)


def monitor_of(db: Engine, probed: Probed) -> sb.ServiceMonitor | None:
    """The Service_Monitor row of a health check, if it exists yet."""
    for ref in db.find(sb.ServiceMonitor, "logical_port", probed.logical_port):
        row = db.get(sb.ServiceMonitor, ref)
        if row is not None and (row.ip, row.port, row.protocol) == probed[1:]:
            return row
    return None


@query
def status(db: Engine, probed: Probed) -> str | None:
    """The result of the last probe; None if there is none yet."""
    row = monitor_of(db, probed)
    return row.status if row else None


def available(db: Engine, found: Balancer, vip: Vip) -> str:
    """The backends for new connections, in the syntax of actions; empty if there are none."""
    distributed = found.has(LoadBalancerOptions.distributed)
    checked = check_of(db, found, vip) is not None
    if not distributed and not checked:
        return vip.text if vip.backends else ""
    return ",".join(_available(db, found, vip, distributed, checked))


def _available(db: Engine, found: Balancer, vip: Vip, distributed: bool, checked: bool) -> Iterator[str]:
    mapped = (probe_of(db, found, vip, backend) for backend in vip.backends)
    probes = [probe for probe in mapped if probe is not None]
    if checked:
        results = [(probe, status(db, probed_backend(found, probe))) for probe in probes if is_probed(db, probe)]
        usable = usable_results({result for _, result in results})
        probes = [probe for probe, result in results if result in usable]
    for probe in probes:
        # A distributed load balancer uses only backends on the local chassis, so the action must name each backend's
        # logical port.
        port = f'"{probe.logical_port}":' if distributed else ""
        backend = probe.backend
        yield (
            f"{port}[{backend.address}]:{backend.port}"
            if backend.is_ipv6
            else f"{port}{backend.address}:{backend.port}"
        )


def usable_results(results: set[str | None]) -> set[str | None]:
    """The results with which a backend gets connections, given the results of all backends of its VIP.

    None stands for no result.
    """
    return {ONLINE} if ONLINE in results else {None}
