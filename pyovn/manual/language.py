"""Generates ovn-logical-flows(7), the man page for the stages, fields and actions of logical flows, ACLs and routing
policies.
"""

from __future__ import annotations

import importlib
import inspect
import pkgutil
import re
from collections.abc import Iterator

from pyovn.logical import actions
from pyovn.logical.symbols import SYMBOLS, Symbol
from pyovn.manual.page import Entry, Example, Heading, Page, Paragraph, Part
from pyovn.northd.pipeline import Stage

_SYNTAX_AND_MEANING = re.compile(r"((?:`[^`]*`|[^:`])*): (.*)")
"""Splits an action's docstring into its syntax and its meaning, at the first colon outside backquotes."""

PIPELINES = {
    "LS_IN": "Switch, ingress",
    "LS_OUT": "Switch, egress",
    "LR_IN": "Router, ingress",
    "LR_OUT": "Router, egress",
}


def page() -> Page:
    """ovn-logical-flows(7)."""
    return Page("ovn-logical-flows", 7, "the language of logical flows, and the path of a packet", tuple(_parts()))


def _parts() -> Iterator[Part]:
    yield Heading("DESCRIPTION")
    yield Paragraph(
        "A packet passes through the tables of its switch's or router's ingress pipeline, and then through those of "
        "the egress pipeline. In "
        "each table the matching flow with the highest priority applies. "
        "`ovn-sbctl lflow-list` shows the flows, `ovn-trace` the path "
        "of one packet. ACLs, QoS rules, routing policies and `gateway_mtu_bypass` use the same matches."
    )
    yield Example('ip4.src == 10.0.0.0/24 && tcp.dst == {80, 443} && inport == "web1"')
    yield Heading("MATCHES")
    yield Paragraph(
        "`==`, `!=`, `<`, `<=`, `>`, `>=` compare a field, or bits of it (`reg0[3]`, `reg0[0..7]`), with a constant or "
        "a set of constants. `&&`, `||`, `!` and parentheses combine. `$NAME` stands for an address set, `@NAME` for "
        "the ports of a port group, `$NAME_ip4` and `$NAME_ip6` for the addresses of those. "
        "A comparison with a protocol's field also matches on that protocol."
    )
    for symbol in SYMBOLS.values():
        yield Entry(symbol.name, _meaning(symbol), _size(symbol))
    yield Heading("ACTIONS")
    yield Paragraph("Actions run in order, and each ends with a semicolon. `R = …` stores a result of one bit.")
    yield from _actions()
    yield Heading("STAGES")
    yield Paragraph("Each table has a name; it begins with `ls_in_`, `ls_out_`, `lr_in_` or `lr_out_`.")
    for prefix, title in PIPELINES.items():
        yield Heading(title, 2)
        yield from (Entry(stage.name.lower(), stage.value) for stage in Stage if stage.name.startswith(f"{prefix}_"))


def _meaning(symbol: Symbol) -> str:
    if symbol.predicate:
        return f"Short for `{symbol.predicate}`."
    if symbol.parent is not None:
        last = symbol.offset - symbol.parent.offset + symbol.bits - 1
        first = symbol.offset - symbol.parent.offset
        return (
            f"Bit {first} of `{symbol.parent.name}`."
            if first == last
            else f"Bits {first} to {last} of `{symbol.parent.name}`."
        )
    return f"Needs `{symbol.needs}`." if symbol.needs else ""


def _size(symbol: Symbol) -> str:
    if symbol.predicate:
        return ""
    if not symbol.bits:
        size = "a port's name"
    elif symbol.bits == 1:
        size = "1 bit"
    else:
        size = f"{symbol.bits} bits"
    return size if symbol.modifiable else f"{size}, read only"


def _actions() -> Iterator[Entry]:
    """The syntax and meaning of each action, from its docstring: `SYNTAX`: meaning."""
    for found in pkgutil.iter_modules(actions.__path__):
        module = importlib.import_module(f"{actions.__name__}.{found.name}")
        for declared in vars(module).values():
            own = inspect.isclass(declared) and declared.__module__ == module.__name__ and hasattr(declared, "encode")
            text = " ".join((declared.__doc__ or "").split()) if own else ""
            parts = _SYNTAX_AND_MEANING.fullmatch(text)
            if parts is not None:
                yield Entry(parts[1].replace("`", ""), f"{parts[2][:1].upper()}{parts[2][1:]}")
