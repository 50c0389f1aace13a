"""The syntax of forwarding actions and of instructions."""

from __future__ import annotations

from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.fields import FIELDS, parse_subfield
from pyovn.openflow.ports import format_port, format_table, parse_port, parse_table
from pyovn.openflow.text.action_text import (
    PACKET_IN_REASONS,
    Keyword,
    Keywords,
    bare_word,
    format_actions,
    numeric,
    parse_actions,
    syntax,
    with_number,
)
from pyovn.openflow.text.tokens import pairs, parse_hex, parse_number, require
from pyovn.openflow.text.value_text import masked_hex

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.action import Action
    from pyovn.openflow.ports import Names

_ETHERNET_HEADER = 14


def _show_output(action: act.Output, names: Names) -> str:
    if action.port < ports.MAX:
        return f"output:{format_port(action.port, names)}"
    return format_port(action.port) + (f":{action.max_len}" if action.port == ports.CONTROLLER else "")


def _output(text: str, names: Names) -> Action:
    if "port" in text and "max_len" in text:
        return _truncated(text, names)
    if text.partition("[")[0] in FIELDS and text.upper() not in ports.RESERVED:
        source = parse_subfield(text)
        require(source.bits <= 64, f"{text}: a port number has at most 64 bits")
        return act.OutputField(source, 0xFFFF)
    port = parse_port(text, names, "{}: output to unknown port")
    return act.Output(port, 0xFFFF if port == ports.CONTROLLER else 0)


def _truncated_port(text: str, names: Names) -> int:
    port = parse_port(text, names, "output to unknown truncate port: {}")
    require(port < ports.MAX or port in (ports.LOCAL, ports.IN_PORT), f"output to unsupported truncate port: {text}")
    return port


def _truncated(text: str, names: Names) -> Action:
    action: act.OutputTruncated = _TRUNCATED.parse(pairs(text), names)
    require(
        action.max_len >= _ETHERNET_HEADER,
        f"max_len {action.max_len} is less than the minimum value {_ETHERNET_HEADER}",
    )
    return action


_TRUNCATED = Keywords(
    act.OutputTruncated(0, 0),
    "invalid key '{}' in output_trunc argument",
    Keyword("port", "port", _truncated_port, format_port),
    numeric("max_len", 32),
    always=2,
)
syntax(act.Output, _show_output, output=_output)
syntax(act.OutputField, lambda action, names: f"output:{action.source}")
syntax(act.OutputTruncated, lambda action, names: f"output({','.join(_TRUNCATED.parts(action, names))})")


def _reason(text: str, names: Names) -> int:
    require(text.lower() in PACKET_IN_REASONS, f'unknown reason "{text}"')
    return PACKET_IN_REASONS.index(text.lower())


def _userdata(text: str, names: Names) -> bytes:
    return parse_hex(text, "bad hex digit in `controller' action `userdata'")


def _show_controller(action: act.Controller, names: Names) -> str:
    if action == act.Controller(action.max_len):
        return f"CONTROLLER:{action.max_len}"
    return f"controller({','.join(_CONTROLLER.parts(action, names))})"


def _controller(text: str, names: Names) -> Action:
    action: act.Controller = _CONTROLLER.parse([("max_len", text)] if text.isdecimal() else pairs(text), names)
    return act.Output(ports.CONTROLLER, action.max_len) if action == act.Controller(action.max_len) else action


_CONTROLLER = Keywords(
    act.Controller(),
    'unknown key "{}" parsing controller action',
    Keyword(
        "reason", "reason", _reason, lambda reason, names: dict(enumerate(PACKET_IN_REASONS)).get(reason, str(reason))
    ),
    numeric("max_len", 16),
    numeric("id", 16, "controller_id"),
    Keyword("userdata", "userdata", _userdata, lambda data, names: data.hex(".")),
    Keyword("pause", "pause"),
    numeric("meter_id", 32),
)
syntax(act.Controller, _show_controller, controller=_controller)


def _show_resubmit(action: act.Resubmit, names: Names) -> str:
    port = format_port(action.port, names) if action.port != ports.IN_PORT else ""
    table = format_table(action.table, names) if action.table != act.THIS_TABLE else ""
    if action.ct:
        return f"resubmit({port},{table},ct)"
    if port and not table:
        return f"resubmit:{port}"
    return f"resubmit({port},{table})"


def _resubmit(text: str, names: Names) -> Action:
    port, table, rest = (part.strip() for part in [*text.split(",", 2), "", ""][:3])
    action = act.Resubmit(
        parse_port(port, names, "{}: resubmit to unknown port") if port else ports.IN_PORT,
        parse_table(table, names, "{}: resubmit to unknown table") if table else act.THIS_TABLE,
        rest == "ct",
    )
    require(rest in ("", "ct"), f"{rest}: unknown parameter")
    require(
        (action.port, action.table) != (ports.IN_PORT, act.THIS_TABLE),
        'at least one "in_port" or "table" must be specified on resubmit',
    )
    return action


def _enqueue(text: str, names: Names) -> Action:
    port, _, queue = text.replace(",", ":").rpartition(":")
    require(port and queue, '"enqueue" syntax is "enqueue:PORT:QUEUE" or "enqueue(PORT,QUEUE)"')
    return act.Enqueue(parse_port(port, names, "{}: enqueue to unknown port"), parse_number(queue))


def _conjunction(text: str, names: Names) -> Action:
    conj_id, _, rest = text.partition(",")
    require("/" in rest, '"conjunction" syntax is "conjunction(id,i/n)"')
    clause, clauses = (parse_number(part) for part in rest.split("/", 1))
    require(clauses >= 2, "conjunction must have at least 2 clauses")
    require(clauses <= 64, "conjunction must have at most 64 clauses")
    require(clause, "clause index must be positive")
    require(clause <= clauses, "clause index must be less than or equal to number of clauses")
    return act.Conjunction(parse_number(conj_id), clause, clauses)


def _note(text: str, names: Names) -> Action:
    data = parse_hex(text, "bad hex digit in `note' argument")
    return act.Note(data + bytes(-(len(data) + 2) % 8))


def _nesting(kind: type, word: str) -> None:
    def show(action: act.Clone | act.WriteActions, names: Names) -> str:
        return f"{word}({format_actions(action.actions, names)})"

    syntax(kind, show, **{word: lambda text, names: kind(parse_actions(text, names))})


syntax(act.Resubmit, _show_resubmit, resubmit=_resubmit)
syntax(
    act.Enqueue, lambda action, names: f"enqueue:{format_port(action.port, names)}:{action.queue_id}", enqueue=_enqueue
)
syntax(
    act.Conjunction,
    lambda action, names: f"conjunction({action.conj_id},{action.clause}/{action.clauses})",
    conjunction=_conjunction,
)
syntax(act.Note, lambda action, names: f"note:{action.data.hex('.')}", note=_note)
syntax(
    act.GotoTable,
    lambda action, names: f"goto_table:{format_table(action.table, names)}",
    goto_table=lambda text, names: act.GotoTable(parse_table(text, names)),
)
syntax(
    act.WriteMetadata,
    lambda action, names: f"write_metadata:{masked_hex(action.value, action.mask, (1 << 64) - 1)}",
    write_metadata=lambda text, names: act.WriteMetadata(*(parse_number(part, 64) for part in text.split("/", 1))),
)
_nesting(act.Clone, "clone")
_nesting(act.WriteActions, "write_actions")
with_number(act.Group, "group")
with_number(act.Meter, "meter")
with_number(act.SetQueue, "set_queue")
bare_word(act.PopQueue, "pop_queue")
bare_word(act.Exit, "exit")
bare_word(act.ClearActions, "clear_actions")
bare_word(act.DebugRecirc, "debug_recirc")
bare_word(act.DebugSlow, "debug_slow")
