"""The commands of ovs-ofctl that print and configure flow tables."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.core.value import replace
from pyovn.openflow.message_registry import Printing
from pyovn.openflow.messages.table_features import (
    TableFeaturesReply,
    TableFeaturesRequest,
    TableStatsRequest,
    format_table_features,
)
from pyovn.openflow.messages.tables import (
    EVICTION,
    VACANCY_EVENTS,
    TableDesc,
    TableDescReply,
    TableDescRequest,
    TableMiss,
    TableMod,
)
from pyovn.openflow.ports import parse_table
from pyovn.openflow.text.flow_formats import formats_of, formats_since
from pyovn.openflow.text.tokens import parse_number, require
from pyovn.openflow.versions import OF11, OF12, OF13, OF14, OF15, VERSION_NAMES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.openflow.messages.table_features import TableFeatures

_SWITCHES = {
    "evict": (EVICTION, True),
    "noevict": (EVICTION, False),
    "vacancy": (VACANCY_EVENTS, True),
    "novacancy": (VACANCY_EVENTS, False),
}
_ALL = 0xFF
_MODIFY = 1


def dump_tables(call: OfctlCall) -> None:
    """`dump-tables SWITCH`: print the statistics of the flow tables."""
    call.dump(TableStatsRequest())


def _features(client: OpenFlowClient) -> tuple[TableFeatures, ...]:
    return tuple(table for reply in client.ask(TableFeaturesRequest(), TableFeaturesReply) for table in reply.tables)


def dump_table_features(call: OfctlCall) -> None:
    """`dump-table-features SWITCH`: print what the flow tables support."""
    client = call.connect(formats_since(OF13))
    call.out(
        format_table_features(TableFeaturesReply(_features(client)), Printing(version=client.version)).removeprefix(
            "\n"
        )
        + "\n"
    )


def dump_table_desc(call: OfctlCall) -> None:
    """`dump-table-desc SWITCH`: print the settings for eviction and vacancy events."""
    call.dump(TableDescRequest())


def mod_table(call: OfctlCall) -> None:
    """`mod-table SWITCH TABLE SETTING`: set a table, or all, to controller, continue, drop, [no]evict,
    vacancy:LOW,HIGH, novacancy or name:NAME.
    """
    table = _ALL if call.words[1].lower() == "all" else parse_table(call.words[1], call.names)
    word, colon, argument = call.words[2].partition(":")
    if word.upper() in TableMiss.__members__:
        _connect(call, OF11, OF12).send_checked(TableMod(table, TableMiss[word.upper()]))
    elif word in _SWITCHES:
        levels = _levels(argument) if word == "vacancy" else None
        _switch(_connect(call, OF14, OF15), table, *_SWITCHES[word], levels)
    elif word == "name" and colon and table != _ALL:
        _rename(_connect(call, OF13, OF14, OF15), table, argument)
    else:
        raise CommandError(f"invalid table_mod setting {call.words[2]}")


def _connect(call: OfctlCall, *versions: int) -> OpenFlowClient:
    if call.options.is_pinned and not call.options.formats & formats_of(versions):
        named = ", ".join(VERSION_NAMES[version] for version in versions)
        raise CommandError(f"table_mod '{call.words[2]}' requires one of the OpenFlow versions {named}")
    return call.connect(formats_of(versions))


def _levels(text: str) -> tuple[int, int, int]:
    low, _, high = text.partition(",")
    down = parse_number(low, 8, "vacancy down value")
    up = parse_number(high, 8, "vacancy up value")
    require(down <= up <= 100, f"invalid vacancy range {text}: expected two percentages, the lower one first")
    return down, up, 0


def _switch(client: OpenFlowClient, table: int, bit: int, is_on: bool, levels: tuple[int, int, int] | None) -> None:
    """Set or clear one configuration bit of a table. The message replaces all bits, so the others are read first."""
    descriptions = [
        each
        for reply in client.ask(TableDescRequest(), TableDescReply)
        for each in reply.tables
        if table in (_ALL, each.table)
    ]
    changes = []
    for old in descriptions or [TableDesc(table)]:
        config = old.config | bit if is_on else old.config & ~bit
        down, up, _ = levels or old.vacancy or (0, 0, 0)
        changes.append(TableMod(old.table, None, config, None, (down, up, 0) if config & VACANCY_EVENTS else None))
    client.send_checked(*changes)


def _rename(client: OpenFlowClient, table: int, name: str) -> None:
    """Rename a table. Before OpenFlow 1.5, the features of all tables must be sent."""
    tables = {each.table: each for each in _features(client)}
    require(table in tables, f"switch does not have table {table}")
    tables[table] = replace(tables[table], name=name)
    changed = (
        (replace(tables[table], command=_MODIFY, properties=()),) if client.version >= OF15 else tuple(tables.values())
    )
    client.ask(TableFeaturesRequest(changed), TableFeaturesReply)
