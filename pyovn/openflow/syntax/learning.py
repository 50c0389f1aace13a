"""The syntax of the actions that add or modify flows: `learn` and `fin_timeout`."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow.action import THIS_TABLE, FinTimeout, Learn, LearnLoad, LearnMatch, LearnOutput
from pyovn.openflow.fields import FIELDS, Format, Subfield, parse_short_subfield, parse_subfield
from pyovn.openflow.ports import format_table, parse_table
from pyovn.openflow.text.action_text import Keyword, Keywords, numeric, syntax
from pyovn.openflow.text.tokens import integer, pairs, parse_number, require
from pyovn.openflow.text.value_text import format_value, hexadecimal, parse_bits, parse_value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.action import Action
    from pyovn.openflow.ports import Names


def _table(text: str, names: Names) -> int:
    table = parse_table(text, names)
    require(table != THIS_TABLE, f"table={text}: table id 255 not valid for `learn' action")
    return table


def _result(text: str, names: Names) -> Subfield:
    target = parse_subfield(text)
    require(target.field.writable, f"{text} is read-only")
    require(target.bits == 1, "result_dst in 'learn' action must be a single bit")
    return target


_TIMEOUTS = (numeric("idle_timeout", 16), numeric("hard_timeout", 16))
_LEARN = Keywords(
    Learn(1, ()),
    "unknown keyword {}",
    Keyword("table", "table", _table, format_table),
    *_TIMEOUTS,
    *(numeric(word, 16) for word in ("fin_idle_timeout", "fin_hard_timeout", "priority")),
    Keyword("send_flow_rem", "flags", bit=1),
    Keyword("delete_learned", "flags", bit=2),
    Keyword("cookie", "cookie", lambda text, names: parse_number(text, 64), lambda cookie, names: hex(cookie)),
    numeric("limit", 32),
    Keyword("result_dst", "result", _result),
    always=1,
)


def _show_spec(spec: LearnMatch | LearnLoad | LearnOutput, names: Names) -> str:
    if isinstance(spec, LearnOutput):
        return f"output:{spec.source}"
    source = spec.source if isinstance(spec.source, Subfield) else hexadecimal(spec.source)
    if isinstance(spec, LearnLoad):
        return f"load:{source}->{spec.target}"
    if isinstance(spec.source, int) and spec.target.bits == spec.target.field.bits:
        return f"{spec.target.field.name}={format_value(spec.target.field, spec.source, None, names)}"
    return str(spec.target) if source == spec.target else f"{spec.target}={source}"


def _spec(word: str, text: str, names: Names, whole: str) -> LearnMatch | LearnLoad | LearnOutput:
    if word == "output":
        return LearnOutput(parse_subfield(text))
    if word == "load":
        source, arrow, name = text.partition("->")
        require(arrow, f"load: missing `->' in `{text}'")
        require(source, f"load: missing source before `->' in `{text}'")
        require(not source[0].isdecimal() or integer(source) is not None, f"load: garbage before `->' in `{text}'")
        target = parse_short_subfield(name, text)
        require(not (integer(source) or 0) >> target.bits, f"{text}: value does not fit into {target.bits} bits")
        return LearnLoad(
            parse_bits(target, source, text) if source[0].isdecimal() else _source(source, target, text), target
        )
    require(word.partition("[")[0] in FIELDS, f"{whole}: unknown keyword {word}")
    target = parse_short_subfield(word, whole)
    if not text or text.partition("[")[0] in FIELDS:
        return LearnMatch(_source(text or word, target, whole), target)
    if target.bits < target.field.bits or (integer(text) is not None and target.field.format is not Format.PORT):
        return LearnMatch(parse_bits(target, text, whole), target)
    return LearnMatch(parse_value(target.field, text, names)[0], target)


def _source(text: str, target: Subfield, whole: str) -> Subfield:
    source = parse_subfield(text)
    require(
        source.bits == target.bits, f"{whole}: bit widths of {text} ({source.bits}) and {target} ({target.bits}) differ"
    )
    return source


def _learn(text: str, names: Names) -> Action:
    given = pairs(text)
    action: Learn = _LEARN.parse((pair for pair in given if pair[0] in _LEARN.by_word), names)
    return replace(
        action, specs=tuple(_spec(word, value, names, text) for word, value in given if word not in _LEARN.by_word)
    )


def _show_learn(action: Learn, names: Names) -> str:
    return f"learn({','.join((*_LEARN.parts(action, names), *(_show_spec(spec, names) for spec in action.specs)))})"


_FIN = Keywords(FinTimeout(0, 0), "invalid key '{}' in 'fin_timeout' argument", *_TIMEOUTS)
syntax(Learn, _show_learn, learn=_learn)
syntax(
    FinTimeout,
    lambda action, names: f"fin_timeout({','.join(_FIN.parts(action, names))})",
    fin_timeout=lambda text, names: _FIN.parse(pairs(text), names),
)
