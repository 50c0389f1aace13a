"""Generates a Service_Monitor row for each health check.

The chassis of the checked port sends the probes and reports the status.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyovn.northd import topology
from pyovn.northd.backend_health import (
    ONLINE,
    Probed,
    avoided_host,
    check_of,
    is_outdated,
    is_probed,
    monitor_mac,
    monitor_of,
    monitored_mac,
    probed_backend,
    prober,
    probes_of,
)
from pyovn.northd.function_health import probe_addresses, probed_function
from pyovn.northd.load_balancers import balancer
from pyovn.northd.port_health import checks
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.query import Engine, some
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import MonitorOptions


def service_monitors(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Service_Monitor rows for a load balancer's backends."""
    lb = balancer(db, ref)
    if lb is None:
        return
    for vip, probe in probes_of(db, lb):
        check = check_of(db, lb, vip)
        if check is None or not is_probed(db, probe):
            continue
        source = prober(db, lb, probe)
        options = {**check.options, MonitorOptions.az_name: probe.az} if probe.az else check.options
        key = probed_backend(lb, probe)
        if not probe.az and (host := avoided_host(db, probe.logical_port)):
            options = {**options, MonitorOptions.dead_host: host}
        yield wanted(
            sb.ServiceMonitor,
            tuple(key),
            type="load-balancer",
            ip=key.address,
            port=key.port,
            logical_port=key.logical_port,
            protocol=key.protocol,
            remote=bool(probe.az),
            ic_learned=False,
            options=options,
            src_ip=probe.source,
            src_mac=source.mac if source else monitor_mac(db),
            **({} if probe.az else _where(db, key, key.logical_port)),
        )


CHECKED_PORTS = some(nb.LogicalSwitchPort, lambda row: bool(row.health_checks))
"""Switch ports with health checks."""


def port_monitors(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Service_Monitor rows for a switch port's health checks."""
    port = topology.switch_port(db, ref)
    if port is None or not port.enabled:
        return
    for check in checks(db, port):
        key = Probed(port.name, check.address, check.port, check.protocol)
        yield wanted(
            sb.ServiceMonitor,
            tuple(key),
            type="logical-switch-port",
            ip=key.address,
            port=key.port,
            logical_port=key.logical_port,
            protocol=key.protocol,
            remote=False,
            ic_learned=False,
            options=check.options,
            src_ip=check.src_ip,
            src_mac=monitor_mac(db),
            **_where(db, key, key.logical_port),
        )


def function_monitor(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Service_Monitor row for a network function's health check."""
    row = db.get(nb.NetworkFunction, ref)
    addresses = probe_addresses(db)
    check = db.get(nb.NetworkFunctionHealthCheck, row.health_check) if row and row.health_check else None
    key = probed_function(db, row) if row else None
    outport, inport = (
        topology.switch_port(db, end) if row else None for end in ((row.outport, row.inport) if row else ("", ""))
    )
    if key and addresses and check and outport and inport:
        yield wanted(
            sb.ServiceMonitor,
            tuple(key),
            type="network-function",
            ip=key.address,
            port=key.port,
            logical_port=key.logical_port,
            logical_input_port=inport.name,
            protocol=key.protocol,
            remote=False,
            ic_learned=False,
            options=check.options,
            src_ip=addresses.source,
            src_mac=monitor_mac(db),
            mac=monitored_mac(db),
            **_where(db, key, outport.name, inport.name),
        )


def _where(db: Engine, probed: Probed, *ports: str) -> dict[str, Any]:
    """The Service_Monitor columns that depend on the ports' bindings: `chassis_name`, and `status`, which changes from
    online to offline if a port is down or the probed port has lost its chassis. A port stays `up` when the Chassis row
    of its dead host is deleted. An outdated `status` is cleared.
    """
    columns: dict[str, Any] = {}
    monitor = monitor_of(db, probed)
    if monitor and is_outdated(db, monitor):
        columns["status"] = None
    for ref in (ref for port in ports for ref in db.find(sb.PortBinding, "logical_port", port)):
        row = db.get(sb.PortBinding, ref)
        chassis = db.get(sb.Chassis, row.chassis) if row and row.chassis else None
        if chassis is not None:
            columns.setdefault("chassis_name", chassis.name)
        if row and monitor and monitor.status == ONLINE:
            has_lost_chassis = (
                row.logical_port == probed.logical_port and chassis is None and bool(monitor.chassis_name)
            )
            if has_lost_chassis or not row.up:
                columns["status"] = "offline"
    return columns
