"""Metrics in the text format of Prometheus, and those metrics that both `pyovn map` and `pyovn metrics` serve.

`Metric("ovn_ports", "gauge", "VMs and containers.", [({"state": "up"}, 3)])` is written as:

    # HELP ovn_ports VMs and containers.
    # TYPE ovn_ports gauge
    ovn_ports{state="up"} 3

Names follow Prometheus's conventions, with the unit, and `_total` for counters. A metric without samples is omitted.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pyovn.schemas import nb, sb, vswitch

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"

Labels = Mapping[str, str]
Samples = Iterable[tuple[Labels, float]]


class Metric(NamedTuple):
    """A Prometheus metric family. `kind` is its type, `gauge` or `counter`."""

    name: str
    kind: str
    help: str
    samples: Samples


def exposition(metrics: Iterable[Metric]) -> str:
    """Format metrics in the Prometheus text exposition format."""
    lines = []
    for metric in metrics:
        samples = list(metric.samples)
        if not samples:
            continue
        lines.append(f"# HELP {metric.name} {metric.help}\n")
        lines.append(f"# TYPE {metric.name} {metric.kind}\n")
        for labels, value in samples:
            lines.append(f"{metric.name}{_format_labels(labels)} {float(value):.15g}\n")
    return "".join(lines)


def _format_labels(labels: Labels) -> str:
    if not labels:
        return ""
    pairs = [f'{name}="{_escaped(text)}"' for name, text in labels.items()]
    return "{" + ",".join(pairs) + "}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


# The shared metrics

TRAFFIC = {
    "rx_bytes": "receive_bytes",
    "tx_bytes": "transmit_bytes",
    "rx_packets": "receive_packets",
    "tx_packets": "transmit_packets",
    "rx_dropped": "receive_drop",
    "tx_dropped": "transmit_drop",
    "rx_errors": "receive_errs",
    "tx_errors": "transmit_errs",
}
"""Maps each key of `Interface.statistics` to the name that Prometheus' node exporter uses for the same counter."""


def connections(is_connected: Mapping[str, bool]) -> Metric:
    """The connection state of each database. `is_connected` is keyed by database name."""
    samples = [({"database": name}, value) for name, value in is_connected.items()]
    return Metric("ovn_database_connected", "gauge", "Whether the database can be reached.", samples)


def configuration_numbers(row: nb.NBGlobal) -> Metric:
    samples = [({"at": "northbound"}, row.nb_cfg), ({"at": "southbound"}, row.sb_cfg), ({"at": "hosts"}, row.hv_cfg)]
    text = "The latest configuration number at that stage; see ovn-nbctl --wait=hv sync."
    return Metric("ovn_configuration_number", "gauge", text, samples)


def host_progress(reports: Iterable[sb.ChassisPrivate]) -> Iterator[Metric]:
    """Metrics for `nb_cfg` and `nb_cfg_timestamp` of each chassis."""
    numbers = []
    times = []
    for row in sorted(reports, key=lambda row: row.name):
        labels = {"chassis": row.name}
        numbers.append((labels, row.nb_cfg))
        if row.nb_cfg_timestamp:
            times.append((labels, row.nb_cfg_timestamp / 1000))
    text = "The number of the configuration that the host has applied."
    yield Metric("ovn_chassis_configuration_number", "gauge", text, numbers)
    yield Metric("ovn_chassis_configuration_timestamp_seconds", "gauge", "When the host applied it.", times)


def traffic(interfaces: Iterable[vswitch.Interface]) -> Iterator[Metric]:
    """The counters of each interface. The label `port` is the logical port, if there is one."""
    rows = sorted(interfaces, key=lambda row: row.name)
    for counter, name in TRAFFIC.items():
        samples = []
        for row in rows:
            if counter in row.statistics:
                labels = {"device": row.name, "port": row.external_ids.get("iface-id", "")}
                samples.append((labels, row.statistics[counter]))
        yield Metric(f"ovs_interface_{name}_total", "counter", f"The interface's {counter}.", samples)
