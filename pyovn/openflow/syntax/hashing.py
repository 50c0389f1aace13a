"""The syntax of actions that choose by a hash or at random: `multipath`, `bundle` and `sample`."""

from __future__ import annotations

from pyovn.openflow.action import Bundle, Multipath, Sample
from pyovn.openflow.fields import parse_short_subfield, parse_subfield
from pyovn.openflow.nicira.registers import HASH_FIELDS, LINK_ALGORITHMS, MEMBER_ALGORITHMS
from pyovn.openflow.ports import format_port, parse_port
from pyovn.openflow.text.action_text import Keyword, Keywords, numeric, syntax
from pyovn.openflow.text.tokens import pairs, parse_number, require, split_list

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from pyovn.openflow.action import Action
    from pyovn.openflow.fields import Subfield
    from pyovn.openflow.ports import Names


def _chosen(word: str, choices: Sequence[str], what: str, whole: str) -> str:
    require(word.lower() in choices, f"{whole}: unknown {what} `{word}'")
    return word.lower()


def _multipath(text: str, names: Names) -> Action:
    parts = text.replace(",", " ").split()
    require(len(parts) == 6, f"{text}: not enough arguments to multipath action")
    fields = _chosen(parts[0], HASH_FIELDS, "fields", text)
    algorithm = _chosen(parts[2], LINK_ALGORITHMS, "algorithm", text)
    links = parse_number(parts[3])
    require(1 <= links <= 1 << 16, f"{text}: n_links {links} is not in valid range 1 to 65536")
    target = parse_short_subfield(parts[5], text)
    room = 1 << target.bits
    require(
        links <= room,
        f"{text}: {target.bits}-bit destination field has {room} possible values, less than specified n_links {links}",
    )
    return Multipath(fields, parse_number(parts[1], 16, "basis"), algorithm, links, parse_number(parts[4]), target)


def _bundle(text: str, names: Names, *, loads: bool = False) -> Action:
    head, _, members = text.partition(":")
    parts = head.replace(",", " ").split()
    require(len(parts) >= 5 + loads, f"{text}: not enough arguments to bundle action")
    require(
        parts[4 + loads] in ("members", "slaves"),
        f"{text}: missing member delimiter, expected `members', got `{parts[4 + loads]}'",
    )
    numbers = tuple(parse_port(member, names, "{}: bad port number") for _, member in split_list(members.strip("[ ]")))
    fields = _chosen(parts[0], HASH_FIELDS, "fields", text)
    algorithm = _chosen(parts[2], MEMBER_ALGORITHMS, "algorithm", text)
    _chosen(parts[3], ["ofport"], "member_type", text)
    return Bundle(
        fields,
        parse_number(parts[1], 16, "basis"),
        algorithm,
        numbers,
        parse_short_subfield(parts[4], text) if loads else None,
    )


def _show_bundle(action: Bundle, names: Names) -> str:
    head = f"{action.fields},{action.basis},{action.algorithm},ofport"
    members = ",".join(format_port(member, names) for member in action.members)
    return (
        f"bundle_load({head},{action.target},members:{members})"
        if action.target
        else f"bundle({head},members:{members})"
    )


def _observed(word: str) -> Keyword:
    def parse(text: str, names: Names) -> int | Subfield:
        if text[:1].isdecimal():
            return parse_number(text)
        source = parse_subfield(text)
        require(source.bits <= 32, f"size of {word} field ({source.bits}) exceeds maximum (32)")
        return source

    return Keyword(word, word, parse)


_SAMPLE = Keywords(
    Sample(0, 0),
    'invalid key "{}" in "sample" argument',
    numeric("probability", 16),
    numeric("collector_set_id", 32),
    _observed("obs_domain_id"),
    _observed("obs_point_id"),
    Keyword(
        "sampling_port", "sampling_port", lambda text, names: parse_port(text, names, "{}: unknown port"), format_port
    ),
    Keyword("ingress", "direction", bit=1),
    Keyword("egress", "direction", bit=2),
    always=4,
)


def _sample(text: str, names: Names) -> Action:
    action: Sample = _SAMPLE.parse(pairs(text), names)
    require(action.probability or "probability" not in text, 'invalid probability value "0"')
    require(action.probability, 'non-zero "probability" must be specified on sample')
    require(action.direction < 3, 'a sample is either "ingress" or "egress"')
    return action


syntax(
    Multipath,
    lambda a, names: f"multipath({a.fields},{a.basis},{a.algorithm},{a.links},{a.arg},{a.target})",
    multipath=_multipath,
)
syntax(Bundle, _show_bundle, bundle=_bundle, bundle_load=lambda text, names: _bundle(text, names, loads=True))
syntax(Sample, lambda action, names: f"sample({','.join(_SAMPLE.parts(action, names))})", sample=_sample)
