"""The Prometheus metrics of `pyovn map`: those of its databases, and the counts of its picture."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.picture.picture import Picture
from pyovn.diagnostics.tools.web.prometheus import (
    Metric,
    configuration_numbers,
    connections,
    exposition,
    host_progress,
    traffic,
)
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb, vswitch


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
    return map(configuration_numbers, store.rows(nb.NBGlobal).values())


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
    yield from host_progress(row for row in reports if row.name in names)


def _traffic(store: Store) -> Iterator[Metric]:
    return traffic(store.rows(vswitch.Interface).values())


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
    samples = [({"table": table, "kind": kind}, found[table, kind]) for table, kind in sorted(found)]
    if not samples:
        samples = [({"table": "", "kind": ""}, 0)]
    text = "Invalid rows, and rows that have no effect yet; pyovn problems lists them."
    return Metric("ovn_problems", "gauge", text, samples)
