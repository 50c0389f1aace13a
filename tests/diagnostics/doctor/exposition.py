"""Reads the Prometheus text format."""

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.monitoring.collectors import collect


def values(system, **options):
    lines = collect(Node(system, {}, options)).splitlines()
    return {
        name: float(value) for name, _, value in (line.rpartition(" ") for line in lines if not line.startswith("#"))
    }
