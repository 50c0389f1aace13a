"""The syntax of the connection tracking actions: `ct`, `nat` and `ct_clear`."""

from __future__ import annotations

from pyovn.openflow.action import THIS_TABLE, Ct, CtClear, Nat
from pyovn.openflow.fields import parse_subfield
from pyovn.openflow.ports import format_table, parse_table
from pyovn.openflow.text.action_text import Keyword, Keywords, bare_word, format_actions, parse_actions, syntax
from pyovn.openflow.text.memo import cached_parser
from pyovn.openflow.text.tokens import pairs, parse_number, require
from pyovn.openflow.text.value_text import parse_ipv4, parse_ipv6
from pyovn.packet.address import format_ipv4, format_ipv6

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.action import Action, Actions
    from pyovn.openflow.fields import Subfield
    from pyovn.openflow.ports import Names

_ALGS = {21: "ftp", 69: "tftp"}


def _table(text: str, names: Names) -> int:
    table = parse_table(text, names, "unknown table {}")
    require(table != THIS_TABLE, f"invalid table {table:#x}")
    return table


def _zone(text: str, names: Names) -> int | Subfield:
    return parse_number(text, 16, "zone") if text[:1].isdecimal() else parse_subfield(text)


def _alg(text: str, names: Names) -> int:
    require(text in _ALGS.values(), f'invalid conntrack helper "{text}"')
    return next(number for number, name in _ALGS.items() if name == text)


_CT = Keywords(
    Ct(),
    'invalid argument to "ct" action: `{}\'',
    Keyword("commit", "commit"),
    Keyword("force", "force"),
    Keyword("table", "table", _table, format_table),
    Keyword("zone", "zone", _zone),
    Keyword("alg", "alg", _alg, lambda alg, names: _ALGS.get(alg, str(alg))),
)


def _show_ct(action: Ct, names: Names) -> str:
    parts = list(_CT.parts(action, names))
    inside = action.actions
    last = [parts.pop()] if action.alg else []
    if inside and isinstance(inside[0], Nat):
        parts = [*parts, _show_nat(inside[0], names)]
        inside = inside[1:]
    if inside:
        parts.append(f"exec({format_actions(inside, names)})")
    return f"ct({','.join(parts + last)})"


@cached_parser
def _ct_settings(given: tuple[tuple[str, str], ...], names: Names) -> Ct:
    """A `ct` action without nested actions. Flows share these settings, even if each has its own NAT address."""
    action: Ct = _CT.parse(given, names)
    require(action.commit or not action.force, '"force" flag requires "commit" flag.')
    return action


_exec = cached_parser(parse_actions)


def _ct(text: str, names: Names) -> Action:
    given = pairs(text)
    bare = _ct_settings(tuple([pair for pair in given if pair[0] not in ("nat", "exec")]), names)
    inside: Actions = ()
    for word, argument in given:
        if word == "nat":
            inside += (_nat(argument, names),)
        elif word == "exec":
            inside += _exec(argument, names)
    return Ct(bare.commit, bare.force, bare.zone, bare.table, bare.alg, inside)


_NAT = Keywords(
    Nat(), 'invalid key "{}" in "nat" argument', *(Keyword(word, word) for word in ("persistent", "hash", "random"))
)


def _show_nat(action: Nat, names: Names) -> str:
    form = "[{}]" if ":" in action.address and action.port else "{}"
    addresses = "-".join(
        form.format(address) for address in dict.fromkeys((action.address, action.last_address)) if address
    )
    numbers = "-".join(str(port) for port in dict.fromkeys((action.port, action.last_port)) if port)
    first = action.kind + (f"={addresses}" if addresses else "") + (f":{numbers}" if addresses and numbers else "")
    return f"nat({','.join((first, *_NAT.parts(action, names)))})" if action.kind else "nat"


@cached_parser
def _nat(text: str, names: Names) -> Action:
    given = dict(pairs(text))
    ranges = [(kind, given.pop(kind)) for kind in ("src", "dst") if kind in given]
    action: Nat = _NAT.parse(given.items(), names)
    require(len(ranges) < 2, 'May only specify one of "src" or "dst".')
    require(ranges or not given, 'Flags allowed only with "src" or "dst".')
    require(not (action.hash and action.random), 'Both "hash" and "random" are not allowed.')
    kind, span = ranges[0] if ranges else ("", "")
    try:
        return Nat(kind, *(_range(span) if span else ("", "", 0, 0)), action.persistent, action.hash, action.random)
    except ValueError:
        raise ValueError(f'invalid nat range "{span}"') from None


def _range(text: str) -> tuple[str, str, int, int]:
    """The first and last address and port of a NAT range: `A` or `A-B`, optionally followed by `:p` or `:p-q`.

    IPv6 addresses are in brackets if ports follow.
    """
    is_ipv6 = text.count(":") > 1
    head, _, tail = text.partition("]:" if is_ipv6 else ":")
    parse, show = (parse_ipv6, format_ipv6) if is_ipv6 else (parse_ipv4, format_ipv4)
    addresses = [parse(part.strip("[]")) for part in head.split("-", 1)]
    numbers = [parse_number(part, 16) for part in tail.split("-", 1)] if tail else [0]
    require(addresses[0] <= addresses[-1] and numbers[0] <= numbers[-1], "the end of the range is lower than its start")
    last_address = show(addresses[1]) if addresses[1:] else ""
    return show(addresses[0]), last_address, numbers[0], sum(numbers[1:])


syntax(Ct, _show_ct, ct=_ct)
syntax(Nat, _show_nat, nat=_nat)
bare_word(CtClear, "ct_clear")
