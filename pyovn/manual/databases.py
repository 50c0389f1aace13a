"""Pages about the databases: tables, columns, their types, and the settings in map columns."""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS
from pyovn.manual.page import Entry, Heading, Page, Paragraph, Part
from pyovn.ovsdb.data.schema import BaseType, Type
from pyovn.ovsdb.manual import column_docs
from pyovn.ovsdb.row import Table, table_schema, tables_of
from pyovn.schemas import settings_for
from pyovn.schemas.setting import Settings, setting_docs


class Database(NamedTuple):
    """The man page of a database: its name, the schema's module, the one-line summary and the description."""

    page: str
    module: str
    summary: str
    text: str


DATABASES = (
    Database(
        "ovn-nb",
        "nb",
        "the northbound database: the desired logical network",
        """Administrators and cloud systems write this database, with ovn-nbctl(8) or over OVSDB. ovn-northd(8)
        compiles it into the southbound database, ovn-sb(5), which every host reads. `ovn-nbctl problems` lists invalid
        rows.""",
    ),
    Database(
        "ovn-sb",
        "sb",
        "the southbound database: logical flows, chassis and port bindings",
        """ovn-northd(8) writes logical flows and bindings here, ovn-controller(8) on each host reads them and binds
        its ports. No other client needs to write. ovn-sbctl(8) shows it; ovn-logical-flows(7) describes the language
        of its flows.""",
    ),
    Database(
        "ovs-vswitchd.conf.db",
        "vswitch",
        "a host's own database: the configuration of its switch",
        """ovs-vsctl(8) writes here, ovs-vswitchd(8) applies it, and ovn-controller(8) finds its settings in
        `Open_vSwitch.external_ids`.""",
    ),
    Database(
        "ovn-ic-nb",
        "ic_nb",
        "the desired connections between availability zones",
        "ovn-ic(8) of every zone reads it; ovn-ic-nbctl(8) writes.",
    ),
    Database(
        "ovn-ic-sb",
        "ic_sb",
        "the data that availability zones exchange",
        "ovn-ic(8) of every zone writes and reads it; ovn-ic-sbctl(8) shows it.",
    ),
    Database(
        "vtep",
        "vtep",
        "the database of a VTEP gateway",
        "vtep-ctl(8) writes here, for physical switches that join VLANs to logical networks.",
    ),
)


def pages() -> Iterator[Page]:
    """One page for each database."""
    for database in DATABASES:
        module = importlib.import_module(f"pyovn.schemas.{database.module}")
        parts: list[Part] = [Heading("DESCRIPTION"), Paragraph(database.text)]
        for name, table in tables_of(module).items():
            parts += _table(name, table, settings_for(module.SCHEMA))
        yield Page(database.page, 5, database.summary, tuple(parts))


def _table(name: str, table: type[Table], settings: dict[str, type[Settings]]) -> Iterator[Part]:
    schema = table_schema(table)
    docs = column_docs(table)
    yield Heading(f"{name} TABLE")
    yield Paragraph(table.__doc__ or "")
    for index in schema.indexes:
        yield Paragraph(f"No two rows have the same {' and '.join(f'`{column}`' for column in index)}.")
    for column in schema.columns.values():
        yield Entry(column.name, docs[column.name], type_text(column.type))
        yield from _options(f"{name}.{column.name}")
        declared = settings.get(f"{name}.{column.name}")
        if declared is not None:
            descriptions = setting_docs(declared)
            for key, setting in sorted(declared.every.items()):
                default = (
                    f"; default `{str(setting.default).lower()}`" if setting.default not in ("", 0, -1, False) else ""
                )
                yield Entry(f"{column.name}:{key}", descriptions[key], f"{setting.kind}{default}", depth=1)


def _options(column: str) -> Iterator[Part]:
    """The entries for the DHCP options, if `column` is `DHCP_Options.options`."""
    if column != "DHCP_Options.options":
        return
    for family, options in (("DHCPv4", DHCPV4_OPTIONS), ("DHCPv6", DHCPV6_OPTIONS)):
        for name, option in sorted(options.items()):
            yield Entry(f"options:{name}", f"{family} option {option.code}.", option.kind, depth=1)


def type_text(type_: Type) -> str:
    """Describe a column's type in English, such as "set of string, at most 4"."""
    key = _atom_text(type_.key)
    if type_.value is not None:
        return f"pairs of {key} and {_atom_text(type_.value)}"
    if type_.is_optional:
        return f"optional {key}"
    if not type_.is_set:
        return key
    if type_.max is not None:
        return f"set of {key}, at most {type_.max}"
    if type_.min:
        return f"set of {key}, at least {type_.min}"
    return f"set of {key}"


def _atom_text(base: BaseType) -> str:
    if base.ref_table:
        reference = "weak reference" if base.weak else "reference"
        return f"{reference} to {base.ref_table}"
    if base.enum:
        return "one of " + ", ".join(f"`{atom}`" for atom in base.enum)
    if base.kind != "string" and base.high is not None:
        return f"{base.kind} from {base.low or 0:g} to {int(base.high)}"
    return base.kind
