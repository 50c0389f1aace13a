"""The output of `pyovn traffic`, as tables or JSON."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.core.printable import printable
from pyovn.diagnostics.tools.traffic.series import Count, Entry, Kind

NOT_COUNTED = "-"


class Column(NamedTuple):
    """A number of a subject. `key` is its name in JSON."""

    key: str
    events: Count
    is_of_bytes: bool = False

    def value(self, entry: Entry) -> int | None:
        amount = entry.amounts.get(self.events)
        if amount is None:
            return None
        return amount.bytes if self.is_of_bytes else amount.packets


class Section(NamedTuple):
    """The table for one kind of subject."""

    key: str
    title: str
    first_label: str
    columns: tuple[Column, ...]
    other_labels: tuple[str, ...]


_BOTH_WAYS = (
    Column("packets_in", Count.IN),
    Column("bytes_in", Count.IN, is_of_bytes=True),
    Column("packets_out", Count.OUT),
    Column("bytes_out", Count.OUT, is_of_bytes=True),
)
_DROPS = (
    Column("dropped_in", Count.DROPPED_IN),
    Column("dropped_out", Count.DROPPED_OUT),
    Column("policed", Count.POLICED),
)
_NEW_PACKETS = Column("new_packets", Count.NEW_PACKETS)
SECTIONS = {
    Kind.PORT: Section("ports", "PORT", "port", (*_BOTH_WAYS, *_DROPS), ("name", "tenant")),
    Kind.GATEWAY_PORT: Section(
        "gateway_ports", "GATEWAY PORT", "port", _BOTH_WAYS, ("router", "router_name", "tenant")
    ),
    Kind.FLOATING_IP: Section("floating_ips", "FLOATING IP", "address", _BOTH_WAYS, ("logical_ip", "name", "tenant")),
    Kind.VIP: Section("vips", "VIP", "vip", (_NEW_PACKETS,), ("protocol", "name")),
    Kind.BACKEND: Section("backends", "BACKEND", "backend", (_NEW_PACKETS,), ("vip", "protocol", "name")),
    Kind.ACL: Section(
        "acls",
        "ACL",
        "acl",
        (Column("packets", Count.PACKETS), _NEW_PACKETS),
        ("action", "name", "owner", "direction", "priority", "match"),
    ),
    Kind.QOS_RULE: Section(
        "qos_rules",
        "QOS RULE",
        "qos",
        (Column("packets", Count.PACKETS), Column("dropped", Count.DROPPED)),
        ("rate_kbps", "direction", "priority", "match"),
    ),
}


def _busiest_first(entries: Sequence[Entry], kind: Kind) -> list[Entry]:
    """The entries of one kind, ordered by their bytes, or by their first number if they have no bytes."""
    columns = SECTIONS[kind].columns
    deciding = [column for column in columns if column.is_of_bytes] or columns[:1]

    def order(entry: Entry) -> tuple[int, list[str]]:
        return -sum(column.value(entry) or 0 for column in deciding), list(entry.labels.values())

    return sorted((entry for entry in entries if entry.kind is kind), key=order)


def as_json(entries: Sequence[Entry]) -> dict[str, list[dict[str, object]]]:
    """A list for each kind. A number that is not counted is None."""
    result: dict[str, list[dict[str, object]]] = {}
    for kind, section in SECTIONS.items():
        result[section.key] = []
        for entry in _busiest_first(entries, kind):
            numbers = {column.key: column.value(entry) for column in section.columns}
            result[section.key].append({"labels": entry.labels, **numbers})
    return result


def table_lines(entries: Sequence[Entry]) -> Iterator[str]:
    """A table for each kind that has entries."""
    kinds = [kind for kind in SECTIONS if any(entry.kind is kind for entry in entries)]
    if not kinds:
        yield "This host has no ports, routers, load balancers or ACLs."
    for kind in kinds:
        if kind is not kinds[0]:
            yield ""
        yield from _table(SECTIONS[kind], _busiest_first(entries, kind))


def _table(section: Section, entries: Sequence[Entry]) -> Iterator[str]:
    labels = [name for name in section.other_labels if any(name in entry.labels for entry in entries)]
    headings = [name.upper().replace("_", " ") for name in (*(column.key for column in section.columns), *labels)]
    rows = [[section.title, *headings]]
    for entry in entries:
        values = [column.value(entry) for column in section.columns]
        numbers = [NOT_COUNTED if value is None else str(value) for value in values]
        first, *others = (printable(entry.labels.get(name, "")) for name in (section.first_label, *labels))
        rows.append([first, *numbers, *others])

    widths = [max(map(len, cells)) for cells in zip(*rows)]
    numeric = range(1, len(section.columns) + 1)
    for row in rows:
        cells = [cell.rjust(widths[at]) if at in numeric else cell.ljust(widths[at]) for at, cell in enumerate(row)]
        yield "  ".join(cells).rstrip()
