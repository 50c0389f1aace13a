"""The configuration of flow tables: table-miss handling (OpenFlow 1.1 and 1.2), eviction and vacancy events (from 1.4
on).
"""

from __future__ import annotations

from pyovn.core.value import IntEnum, Value
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.ports import format_table
from pyovn.openflow.text.message_text import format_bits
from pyovn.openflow.wire.layout import Derived, PropertyList, WireLayout, entries, nested, one_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.ports import Names
    from pyovn.openflow.wire.layout import Members

EVICTION, VACANCY_EVENTS = 4, 8
"""Bits of a table's `config`, and of its capabilities."""


class TableMiss(IntEnum):
    """The handling of a packet that no flow of a table matches."""

    CONTROLLER = 0
    CONTINUE = 1
    DROP = 2


class TableDesc(Value, frozen=True):
    """A table's configuration. `vacancy` is (lower threshold, upper threshold, current free space), in percent."""

    table: int
    config: int = 0
    eviction_flags: int | None = None
    vacancy: tuple[int, int, int] | None = None


class TableMod(Message, frozen=True):
    """Configure one table or all tables. Settings that the version lacks are None. See `TableDesc`."""

    table: int
    miss: TableMiss | None = None
    config: int | None = None
    eviction_flags: int | None = None
    vacancy: tuple[int, int, int] | None = None


class TableDescRequest(Message, frozen=True):
    """A request for each table's eviction and vacancy settings."""


class TableDescReply(Message, frozen=True):
    tables: tuple[TableDesc, ...] = ()
    more: bool = False


class TableReason(IntEnum):
    """Which threshold a table's free space has crossed."""

    VACANCY_DOWN = 3
    VACANCY_UP = 4


class TableStatus(Message, frozen=True):
    """A vacancy event: a table's free space has crossed a threshold."""

    reason: TableReason
    table: TableDesc


def _check_vacancy(members: Members, version: int) -> None:
    down, up, _ = members["vacancy"] or (0, 0, 0)
    if not down <= up <= 100:
        raise OpenFlowError(
            Fault.OFPBPC_BAD_VALUE, f"invalid vacancy thresholds {down} and {up}: need down <= up <= 100"
        )


def _switched(config: int, bit: int) -> str:
    return "on" if config & bit else "off"


def _eviction_flags(flags: int | None) -> str:
    return "eviction_flags=" + (
        "(default)" if flags is None else format_bits(flags, ("OTHER", "IMPORTANCE", "LIFETIME"), "|")
    )


def _desc(t: TableDesc, names: Names) -> str:
    text = (
        f"\n  table {format_table(t.table, names)}:\n"
        f"   eviction={_switched(t.config, EVICTION)} {_eviction_flags(t.eviction_flags)}\n"
    )
    levels = (
        " vacancy_down={}% vacancy_up={}% vacancy={}%".format(*t.vacancy or (0, 0, 0))
        if t.config & VACANCY_EVENTS
        else ""
    )
    return f"{text}   vacancy={_switched(t.config, VACANCY_EVENTS)}{levels}\n"


def _mod(m: TableMod, how: Printing) -> str:
    text = " table_id: ALL_TABLES" if m.table == 0xFF else f" table_id={format_table(m.table, how.names)}"
    text += "" if m.miss is None else f", flow_miss_config={m.miss.name.lower()}"
    if m.config is not None:
        text += (
            ", "
            f"eviction={_switched(m.config, EVICTION)}"
            f"{'' if m.eviction_flags is None else ' ' + _eviction_flags(m.eviction_flags)}"
        )
        text += f", vacancy={_switched(m.config, VACANCY_EVENTS)}"
        text += " vacancy:{},{}".format(*m.vacancy or (0, 0)) if m.config & VACANCY_EVENTS else ""
    return text


_PROPERTIES = PropertyList({2: "eviction_flags:I", 3: "vacancy:3B x"}, {"eviction_flags": None, "vacancy": None})
_DESC = WireLayout(TableDesc, "length:H table:B x config:I", _PROPERTIES)
declare(
    TableMod,
    _mod,
    WireForm("OFPT_TABLE_MOD", "1.1-1.2", 17, "table:B 3x miss:I", miss=one_of(TableMiss, Fault.OFPTMFC_BAD_CONFIG)),
    WireForm("OFPT_TABLE_MOD", "1.3", 17, "table:B 7x"),
    WireForm("OFPT_TABLE_MOD", "1.4+", 17, "table:B 3x config:I", _PROPERTIES, Derived(_check_vacancy)),
)
declare(TableDescRequest, None, WireForm("OFPST_TABLE_DESC request", "1.4+", 14))
declare(
    TableDescReply,
    lambda m, how: "".join(_desc(table, how.names) for table in m.tables),
    WireForm("OFPST_TABLE_DESC reply", "1.4+", 14, entries("tables", _DESC)),
)
declare(
    TableStatus,
    lambda m, how: f" reason={m.reason.name}\ntable_desc:-{_desc(m.table, how.names)}",
    WireForm(
        "OFPT_TABLE_STATUS",
        "1.4+",
        31,
        "reason:B 7x",
        nested("table", _DESC),
        reason=one_of(TableReason, Fault.OFPBPC_BAD_VALUE),
    ),
)
