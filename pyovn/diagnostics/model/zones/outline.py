"""The little that must be known of every zone to choose among them.

It is read from a few tables of the northbound database.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from sys import intern
from typing import Any, NamedTuple

import msgspec

from pyovn.diagnostics.model.clouds.known import CLOUDS, aliases
from pyovn.diagnostics.model.endpoints.lookup import plain_address
from pyovn.diagnostics.model.endpoints.names import machine_names
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.row import tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterOptions

type Tables = dict[str, dict[str, dict[str, Any]]]
"""For each table and UUID, some columns of the row as Python values."""

_COLUMNS = {
    "NB_Global": ("name", "options"),
    "Logical_Switch": ("name", "external_ids"),
    "Logical_Router": ("name", "external_ids", "options"),
    "Logical_Switch_Port": ("name", "type", "addresses", "dynamic_addresses", "external_ids", "options"),
    "Logical_Router_Port": ("name", "networks"),
    "NAT": ("external_ip",),
    "Load_Balancer": ("name", "vips"),
    "Port_Group": ("name",),
    "DNS": ("records",),
}
_MANAGEMENT_PORT = "k8s-"
_SETS = ("addresses", "dynamic_addresses", "networks")


class Outline(NamedTuple):
    name: str
    """The zone's name; empty if it has none."""
    root: str
    """The UUID of its NB_Global row."""
    datapaths: frozenset[str]
    """The UUIDs of its switches and routers."""
    words: frozenset[str]
    """The names and addresses of its own ports and NAT rules. Some may be former ones."""
    served: frozenset[str]
    """Its VIPs and `words`, without the addresses of its routers. It may answer for them on a physical network."""
    ports: frozenset[str]
    """The names of its own switch ports."""
    remote_ports: tuple[str, ...]
    """The names of its switch ports that belong to other zones."""
    nodes: frozenset[str]
    """The nodes that it serves, as far as its rows tell: those of ovn-kubernetes's management ports, or else of its
    gateway routers.
    """
    labels: tuple[str, ...]
    """The other names that a question may use, such as those of switches, groups, load balancers and DNS records, in
    lower case.
    """


def outline_of_store(store: Store) -> Outline:
    tables: Tables = {}
    for name, columns in _COLUMNS.items():
        rows = store.rows(tables_of(nb)[name])
        tables[name] = {uuid: {column: getattr(row, column) for column in columns} for uuid, row in rows.items()}
    return _outline(tables)


def outline_of_records(records: Iterable[Mapping[str, Any]]) -> Outline:
    """The outline of a file's transactions, whose members are still encoded.

    Raises `ValueError` if they are malformed.
    """
    tables: Tables = {name: {} for name in _COLUMNS}
    try:
        for record in records:
            for name in record.keys() & tables.keys():
                _apply(tables[name], _COLUMNS[name], msgspec.json.decode(record[name]))
        return _outline(tables)
    except (msgspec.DecodeError, AttributeError, LookupError, TypeError, RecursionError) as error:
        raise ValueError(f"a record is malformed ({error})") from None


def _apply(rows: dict[str, dict[str, Any]], columns: tuple[str, ...], changes: dict[str, Any]) -> None:
    """Apply a record to a table.

    It has either the new values of sets and maps or their differences, so their old members stay.
    """
    for uuid, change in changes.items():
        if change is None:
            rows.pop(uuid, None)
            continue
        row = rows.setdefault(uuid, {})
        for column in change.keys() & columns:
            value = plain(change[column])
            if column in _SETS:
                value = (*row.get(column, ()), *_texts(value))
            elif isinstance(value, dict):
                value = row.get(column, {}) | value
            row[column] = value


def _texts(value: Any) -> Iterable[str]:
    return [value] if isinstance(value, str) else value or ()


def _outline(tables: Tables) -> Outline:
    root, settings = next(iter(tables["NB_Global"].items()), ("", {}))
    own = [row for row in tables["Logical_Switch_Port"].values() if row.get("type") != "remote"]
    remote = tuple(
        intern(row.get("name", "")) for row in tables["Logical_Switch_Port"].values() if row.get("type") == "remote"
    )
    words = {
        word for row in (*own, *tables["Logical_Router_Port"].values(), *tables["NAT"].values()) for word in _words(row)
    }
    vips = {vip for row in tables["Load_Balancer"].values() for vip in row.get("vips", ())}
    of_routers = {word for row in tables["Logical_Router_Port"].values() for word in _words(row)}
    ports = frozenset(row.get("name", "") for row in own)
    return Outline(
        name=str(settings.get("name") or settings.get("options", {}).get("name", "")),
        root=root,
        datapaths=frozenset((*tables["Logical_Switch"], *tables["Logical_Router"])),
        words=frozenset(words - {""}),
        served=frozenset({*words, *map(_address_of, vips)} - of_routers),
        ports=ports,
        remote_ports=remote,
        nodes=_nodes(ports, tables["Logical_Router"].values()),
        labels=tuple({intern(label.lower()) for label in _labels(tables, own)}),
    )


def _nodes(ports: Iterable[str], routers: Iterable[Mapping[str, Any]]) -> frozenset[str]:
    if managed := frozenset(port for port in ports if port.startswith(_MANAGEMENT_PORT)):
        return managed
    return frozenset(RouterOptions.chassis(row.get("options", {})) for row in routers) - {""}


def _labels(tables: Tables, ports: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    for table in ("Logical_Switch", "Logical_Router", "Load_Balancer", "Port_Group"):
        for row in tables[table].values():
            yield row.get("name", "")
            yield from row.get("external_ids", {}).values()
    for row in tables["DNS"].values():
        for name in row.get("records", ()):
            yield name
            yield name.partition(".")[0]
    for port in ports:
        for cloud in CLOUDS:
            yield from cloud.groups(port.get("external_ids", {}))


def _words(row: Mapping[str, Any]) -> Iterator[str]:
    name = row.get("name", "")
    ids = row.get("external_ids", {})
    yield from (name, *aliases(name, ids), *machine_names(name, ids, row.get("options", {})))
    for column in (*_SETS, "external_ip"):
        for word in " ".join(_texts(row.get(column))).split():
            yield canonical(word.partition("/")[0])


@lru_cache(maxsize=1 << 16)
def _address_of(vip: str) -> str:
    """The nodes of a cluster have the same VIPs, so each is parsed and stored once."""
    return without_port(vip)


def canonical(word: str) -> str:
    """The spelling that a word has in an outline. Only an IPv6 address has several."""
    may_be_ipv6 = "::" in word or word.count(":") == 7
    if not may_be_ipv6:
        return word
    return plain_address(word) or word
