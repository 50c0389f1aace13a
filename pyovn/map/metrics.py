"""Figures in the text format of Prometheus: daemons, ports, problems, traffic.

Names follow its rules: what they count, the unit, and `_total` for counters. A figure that cannot be had is left out.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from pyovn.northd.flow import Problem
from pyovn.ovsdb.store import Store
from pyovn.picture.picture import Picture
from pyovn.schemas import nb, sb, vswitch

Labels = Mapping[str, str]
Samples = Iterable[tuple[Labels, float]]


class Metric(NamedTuple):
    """A figure with its samples."""

    name: str
    kind: str
    help: str
    samples: Samples


TRAFFIC = {
    "rx_bytes": "receive_bytes", "tx_bytes": "transmit_bytes", "rx_packets": "receive_packets", "tx_packets": "transmit_packets",
    "rx_dropped": "receive_drop", "tx_dropped": "transmit_drop", "rx_errors": "receive_errs", "tx_errors": "transmit_errs",
}  # fmt: skip
"""The counters of interfaces, and how the node exporter calls the same of the kernel's devices."""


def metrics(stores: Mapping[str, Store], network: Picture) -> str:
    """All figures; `stores` are databases by name: the northbound, the southbound, and that of this host."""
    found = [Metric(
        "ovn_database_connected", "gauge", "Whether the database can be reached.",
        [({"database": name}, store.connected) for name, store in stores.items()],
    )]  # fmt: skip
    readers = {"OVN_Northbound": _northbound, "OVN_Southbound": _southbound, "Open_vSwitch": _traffic}
    for name, store in stores.items():
        found += readers[name](store) if store.synced else []
    found += _network(network)
    return "".join(line for metric in found for line in _lines(metric))


def _northbound(store: Store) -> Iterator[Metric]:
    for row in store.rows(nb.NBGlobal).values():
        steps = {"northbound": row.nb_cfg, "southbound": row.sb_cfg, "hosts": row.hv_cfg}
        text = "The latest configuration number at that stage; see ovn-nbctl --wait=hv sync."
        yield Metric("ovn_configuration_number", "gauge", text, [({"at": place}, number) for place, number in steps.items()])


def _southbound(store: Store) -> Iterator[Metric]:
    private = {row.name: row for row in store.rows(sb.ChassisPrivate).values()}
    hosts = sorted(store.rows(sb.Chassis).values(), key=lambda row: row.name)
    bound = Counter(row.chassis for row in store.rows(sb.PortBinding).values() if row.chassis and not row.type)
    reports = [({"chassis": row.name}, private[row.name]) for row in hosts if row.name in private]
    yield Metric("ovn_chassis_info", "gauge", "The hosts.", [({"chassis": row.name, "hostname": row.hostname}, 1) for row in hosts])
    ports = [({"chassis": row.name}, bound[row.uuid]) for row in hosts]
    yield Metric("ovn_chassis_ports", "gauge", "VMs and containers on the host.", ports)
    text = "The number of the configuration that the host has applied."
    yield Metric("ovn_chassis_configuration_number", "gauge", text, [(labels, row.nb_cfg) for labels, row in reports])
    text = "When the host applied it."
    stamps = [(labels, row.nb_cfg_timestamp / 1000) for labels, row in reports if row.nb_cfg_timestamp]
    yield Metric("ovn_chassis_configuration_timestamp_seconds", "gauge", text, stamps)


def _traffic(store: Store) -> Iterator[Metric]:
    """The traffic of this host's interfaces; `port` is the logical port, if there is one."""
    rows = sorted(store.rows(vswitch.Interface).values(), key=lambda row: row.name)
    for counter, name in TRAFFIC.items():
        samples = [
            ({"device": row.name, "port": row.external_ids.get("iface-id", "")}, row.statistics[counter])
            for row in rows
            if counter in row.statistics
        ]
        yield Metric(f"ovs_interface_{name}_total", "counter", f"The interface's {counter}.", samples)


def _network(network: Picture) -> Iterator[Metric]:
    places = Counter(place.kind for place in network.places)
    yield Metric("ovn_logical_switches", "gauge", "Logical switches.", [({}, places["switch"])])
    yield Metric("ovn_logical_routers", "gauge", "Logical routers.", [({}, places["router"])])
    states = Counter(port.state for place in network.places if place.kind == "switch" for port in place.ports)
    yield Metric("ovn_ports", "gauge", "VMs and containers.", [({"state": state}, states[state]) for state in ("up", "down", "disabled")])
    yield _problems(network.problems)


def _problems(problems: Sequence[Problem]) -> Metric:
    found = Counter((problem.table, "idle" if problem.is_idle else "mistake") for problem in problems)
    samples = [({"table": table, "kind": kind}, found[table, kind]) for table, kind in sorted(found)] or [({"table": "", "kind": ""}, 0)]
    return Metric("ovn_problems", "gauge", "Invalid rows, and rows that have no effect yet; pyovn problems lists them.", samples)


def _lines(metric: Metric) -> Iterator[str]:
    samples = list(metric.samples)
    if not samples:
        return
    yield f"# HELP {metric.name} {metric.help}\n# TYPE {metric.name} {metric.kind}\n"
    for labels, value in samples:
        inside = ",".join(f'{name}="{_escaped(text)}"' for name, text in labels.items())
        yield f"{metric.name}{f'{{{inside}}}' if inside else ''} {float(value):.15g}\n"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
