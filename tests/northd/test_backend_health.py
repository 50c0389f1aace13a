"""Tests of load balancer health checks: how backends are probed, and which get new connections."""

from __future__ import annotations

import pytest

from pyovn.northd.backend_health import Probe, available_backends, probe_of
from pyovn.northd.load_balancers import balancer
from pyovn.northd.southbound.monitors import service_monitors
from pyovn.northd.vips import Endpoint
from pyovn.ovsdb.row import Table
from pyovn.schemas.nb import LoadBalancer, LoadBalancerHealthCheck
from pyovn.schemas.sb import ServiceMonitor
from tests.northd.compiled import engine, port, switch

BACKEND = Endpoint("10.0.0.2", 80)


def checked(mapping: str, **options: str) -> list[Table]:
    """A load balancer with a health check and one backend, whose `ip_port_mappings` entry is `mapping`."""
    return [
        *switch(port("vm"), port("off", enabled=False), load_balancer=("lb",)),
        LoadBalancerHealthCheck("hc", vip="10.0.0.10:80", options={"interval": "5"}),
        LoadBalancer(
            "lb",
            name="lb",
            vips={"10.0.0.10:80": "10.0.0.2:80"},
            health_check=("hc",),
            options=options,
            ip_port_mappings={"10.0.0.2": mapping},
        ),
    ]


@pytest.mark.parametrize(
    ("mapping", "expected"),
    [
        ("vm:10.0.0.8", Probe(BACKEND, "vm", "10.0.0.8", "")),
        ("vm:10.0.0.8:west", Probe(BACKEND, "vm", "10.0.0.8", "west")),
        ("vm:[fd00::8]:west", Probe(BACKEND, "vm", "fd00::8", "west")),
        ("vm:nonsense", None),
        ("vm", None),
    ],
)
def test_ip_port_mappings_set_the_port_and_source_address_of_a_health_check_probe(
    mapping: str, expected: Probe | None
) -> None:
    db = engine(checked(mapping))
    found = balancer(db, "lb")
    assert found is not None and probe_of(db, found, found.vips[0], BACKEND) == expected


@pytest.mark.parametrize(
    ("mapping", "status", "expected"),
    [
        ("vm:10.0.0.8", None, "10.0.0.2:80"),
        ("vm:10.0.0.8", "online", "10.0.0.2:80"),
        ("vm:10.0.0.8", "offline", ""),
        ("off:10.0.0.8", None, ""),
        ("missing:10.0.0.8", None, ""),
    ],
)
def test_only_online_backends_get_new_connections(mapping: str, status: str | None, expected: str) -> None:
    name = mapping.partition(":")[0]
    heard = ServiceMonitor("m", logical_port=name, ip="10.0.0.2", port=80, protocol="tcp", status=status)
    db = engine([*checked(mapping), heard])
    found = balancer(db, "lb")
    assert found is not None and available_backends(db, found, found.vips[0]) == expected


@pytest.mark.parametrize(
    ("first", "expected"), [("online", "10.0.0.2:80"), (None, "10.0.0.2:80,10.0.0.3:80"), ("offline", "10.0.0.3:80")]
)
def test_backend_without_a_result_waits_only_while_another_is_online(first: str | None, expected: str) -> None:
    mappings = {"10.0.0.2": "vm:10.0.0.8", "10.0.0.3": "new:10.0.0.8"}
    db = engine(
        [
            *switch(port("vm"), port("new"), load_balancer=("lb",)),
            LoadBalancerHealthCheck("hc", vip="10.0.0.10:80"),
            LoadBalancer(
                "lb", vips={"10.0.0.10:80": "10.0.0.2:80,10.0.0.3:80"}, health_check=("hc",), ip_port_mappings=mappings
            ),
            ServiceMonitor("m", logical_port="vm", ip="10.0.0.2", port=80, protocol="tcp", status=first),
        ]
    )
    found = balancer(db, "lb")
    assert found is not None and available_backends(db, found, found.vips[0]) == expected


def test_backends_of_a_distributed_load_balancer_include_their_logical_port_names() -> None:
    db = engine(checked("vm:10.0.0.8", distributed="true"))
    found = balancer(db, "lb")
    assert found is not None and available_backends(db, found, found.vips[0]) == '"vm":10.0.0.2:80'


def test_health_checked_backend_gets_a_service_monitor_row() -> None:
    (row,) = service_monitors(engine(checked("vm:10.0.0.8")), "lb")
    columns = dict(row.columns)
    assert row.key == ("vm", "10.0.0.2", 80, "tcp") and columns["src_ip"] == "10.0.0.8"
