"""Metrics in the text format of Prometheus, for daemons, ports, problems and traffic.

Names follow Prometheus's conventions, with the unit, and `_total` for counters. A metric that cannot be read is
omitted.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.picture.picture import Picture
from pyovn.ovsdb.store import Store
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


def metrics(stores: Mapping[str, Store], network: Picture) -> str:
    """All metrics. `stores` has the northbound, the southbound and this host's database, keyed by name."""
    families = [connections({name: store.connected for name, store in stores.items()})]
    readers = {"OVN_Northbound": _northbound, "OVN_Southbound": _southbound, "Open_vSwitch": _traffic}
    for name, store in stores.items():
        if store.synced:
            families += readers[name](store)
    families += _network(network)
    return exposition(families)


def _northbound(store: Store) -> Iterator[Metric]:
    return (configuration_numbers(row.nb_cfg, row.sb_cfg, row.hv_cfg) for row in store.rows(nb.NBGlobal).values())


def _southbound(store: Store) -> Iterator[Metric]:
    hosts = sorted(store.rows(sb.Chassis).values(), key=lambda row: row.name)
    names = {row.name for row in hosts}
    bound = Counter(row.chassis for row in store.rows(sb.PortBinding).values() if row.chassis and not row.type)
    yield Metric(
        "ovn_chassis_info",
        "gauge",
        "The hosts.",
        [({"chassis": row.name, "hostname": row.hostname}, 1) for row in hosts],
    )
    ports = [({"chassis": row.name}, bound[row.uuid]) for row in hosts]
    yield Metric("ovn_chassis_ports", "gauge", "VMs and containers on the host.", ports)
    reports = store.rows(sb.ChassisPrivate).values()
    yield from host_progress({row.name: (row.nb_cfg, row.nb_cfg_timestamp) for row in reports if row.name in names})


def _traffic(store: Store) -> Iterator[Metric]:
    return traffic({row.name: (row.external_ids, row.statistics) for row in store.rows(vswitch.Interface).values()})


def connections(is_connected: Mapping[str, bool]) -> Metric:
    """The connection state of each database. `is_connected` is keyed by database name."""
    samples = [({"database": name}, value) for name, value in is_connected.items()]
    return Metric("ovn_database_connected", "gauge", "Whether the database can be reached.", samples)


def configuration_numbers(nb_cfg: int, sb_cfg: int, hv_cfg: int) -> Metric:
    """Metrics for the sequence numbers in NB_Global."""
    samples = [
        ({"at": place}, number) for place, number in (("northbound", nb_cfg), ("southbound", sb_cfg), ("hosts", hv_cfg))
    ]
    text = "The latest configuration number at that stage; see ovn-nbctl --wait=hv sync."
    return Metric("ovn_configuration_number", "gauge", text, samples)


def host_progress(reports: Mapping[str, tuple[int, int]]) -> Iterator[Metric]:
    """Metrics for `nb_cfg` and `nb_cfg_timestamp` of each chassis."""
    hosts = [({"chassis": name}, *report) for name, report in sorted(reports.items())]
    text = "The number of the configuration that the host has applied."
    yield Metric("ovn_chassis_configuration_number", "gauge", text, [(labels, number) for labels, number, _ in hosts])
    stamps = [(labels, at_ms / 1000) for labels, _, at_ms in hosts if at_ms]
    yield Metric("ovn_chassis_configuration_timestamp_seconds", "gauge", "When the host applied it.", stamps)


def traffic(interfaces: Mapping[str, tuple[Mapping[str, str], Mapping[str, int]]]) -> Iterator[Metric]:
    """Traffic metrics from `external_ids` and `statistics` of each interface.

    The label `port` is the logical port, if there is one.
    """
    rows = [
        ({"device": name, "port": ids.get("iface-id", "")}, counted)
        for name, (ids, counted) in sorted(interfaces.items())
    ]
    for counter, name in TRAFFIC.items():
        samples = [(labels, counted[counter]) for labels, counted in rows if counter in counted]
        yield Metric(f"ovs_interface_{name}_total", "counter", f"The interface's {counter}.", samples)


def _network(network: Picture) -> Iterator[Metric]:
    places = Counter(place.kind for place in network.places)
    yield Metric("ovn_logical_switches", "gauge", "Logical switches.", [({}, places["switch"])])
    yield Metric("ovn_logical_routers", "gauge", "Logical routers.", [({}, places["router"])])
    states = Counter(port.state for place in network.places if place.kind == "switch" for port in place.ports)
    shown = dict.fromkeys(("up", "down", "disabled", *states))
    yield Metric("ovn_ports", "gauge", "VMs and containers.", [({"state": state}, states[state]) for state in shown])
    yield _problems(network.problems)


def _problems(problems: Sequence[Fault]) -> Metric:
    found = Counter((problem.table, "idle" if problem.is_warning else "mistake") for problem in problems)
    samples = [({"table": table, "kind": kind}, found[table, kind]) for table, kind in sorted(found)] or [
        ({"table": "", "kind": ""}, 0)
    ]
    return Metric(
        "ovn_problems", "gauge", "Invalid rows, and rows that have no effect yet; pyovn problems lists them.", samples
    )


def exposition(found: Iterable[Metric]) -> str:
    """Format metrics in the Prometheus text exposition format."""
    return "".join(line for metric in found for line in _lines(metric))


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
