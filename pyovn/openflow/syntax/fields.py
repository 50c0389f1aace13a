"""The syntax of actions that modify fields, VLAN tags and MPLS labels."""

from __future__ import annotations

from pyovn.openflow import action as act
from pyovn.openflow.fields import FIELDS, load_runs, parse_subfield
from pyovn.openflow.text.action_text import bare_word, syntax, with_number
from pyovn.openflow.text.tokens import parse_number, require, split_list
from pyovn.openflow.text.value_text import format_value, hexadecimal, parse_bits, parse_value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.action import Action
    from pyovn.openflow.fields import Field, Subfield
    from pyovn.openflow.ports import Names
    from pyovn.openflow.text.action_text import ActionParser

_NOUNS = {
    "nw_tos": "TOS",
    "nw_ecn": "ECN",
    "nw_ttl": "TTL",
    "mpls_label": "MPLS label",
    "mpls_tc": "MPLS TC",
    "mpls_ttl": "MPLS TTL",
}


def _arrow(text: str) -> tuple[str, str]:
    source, arrow, target = text.partition("->")
    require(arrow, f"{text}: missing `->'")
    require(target, f"{text}: missing field name following `->'")
    return source, target


def _field(name: str) -> Field:
    require(name in FIELDS, f"{name} is not a valid OXM field name")
    require(FIELDS[name].writable, f"{name} is read-only")
    return FIELDS[name]


def _show_set_field(action: act.SetField, names: Names) -> str:
    field = action.field
    if action.load:
        runs = load_runs(field, action.mask)
        return ",".join(
            [f"load:{hexadecimal(action.value >> run.offset & ((1 << run.bits) - 1))}->{run}" for run in runs]
        )
    # Print bit 0x1000 (OFPVID_PRESENT) as part of vlan_vid, because OpenFlow uses it to mean that the packet has a tag.
    value = action.value | 0x1000 if field.name == "vlan_vid" and action.mask == field.full else action.value
    return f"set_field:{format_value(field, value, action.mask, names)}->{field.name}"


def _set_field(text: str, names: Names) -> Action:
    source, name = _arrow(text)
    field = _field(name)
    value, mask = parse_value(field, source, names)
    return act.SetField(field, value & mask & field.full, mask & field.full)


def _load(text: str, names: Names) -> Action:
    source, name = _arrow(text)
    target = parse_subfield(name)
    _field(target.field.name)
    return act.load(target, parse_bits(target, source, text))


def _move(text: str, names: Names) -> Action:
    source, target = (parse_subfield(part) for part in _arrow(text))
    require(
        source.bits == target.bits,
        f"{text}: source field is {source.bits} bits wide but destination is {target.bits} bits wide",
    )
    return act.Move(source, target)


def _stacked(text: str) -> Subfield:
    rest = text.partition("]")[2]
    require(not rest, f"{rest}: trailing garbage following push or pop")
    return parse_subfield(text)


syntax(act.SetField, _show_set_field, set_field=_set_field, load=_load)
syntax(act.Move, lambda action, names: f"move:{action.source}->{action.target}", move=_move)
syntax(act.Push, lambda action, names: f"push:{action.source}", push=lambda text, names: act.Push(_stacked(text)))
syntax(act.Pop, lambda action, names: f"pop:{action.target}", pop=lambda text, names: act.Pop(_stacked(text)))
syntax(
    act.DeleteField,
    lambda action, names: f"delete_field:{action.field.name}",
    delete_field=lambda text, names: act.DeleteField(_field(text)),
)


def _small(text: str, field: Field, noun: str) -> int:
    value = parse_number(text, 8 * field.size, noun)
    require(not value & ~field.full, f"{text}: not a valid {noun}")
    return value


def _modifier(word: str) -> ActionParser:
    field = FIELDS[act.MODIFIERS[word]]

    def parse(text: str, names: Names) -> Action:
        require(text, f"{word}: expected {word.rpartition('_')[2]}.")
        require("/" not in text, f"{text}: {word} takes no mask")
        value = _small(text, field, _NOUNS[field.name]) if field.name in _NOUNS else parse_value(field, text)[0]
        return act.ModField(field, value, field.full, word=word)

    return parse


def _show_modifier(action: act.ModField, names: Names) -> str:
    value = format_value(action.field, action.value)
    return f"{action.word}({value})" if "mpls" in action.word else f"{action.word}:{value}"


def _vlan_part(kind: type, part: str) -> None:
    def parser(pushes: bool) -> ActionParser:
        return lambda text, names: kind(_small(text, FIELDS[f"vlan_{part}"], f"VLAN {part.upper()}"), pushes)

    parsers = {f"mod_vlan_{part}": parser(True), f"set_vlan_{part}": parser(False)}
    syntax(
        kind,
        lambda action, names: f"{'mod' if action.pushes else 'set'}_vlan_{part}:{getattr(action, part)}",
        **parsers,
    )


def _tag_type(text: str) -> int:
    eth_type = parse_number(text, 16, "ethertype")
    require(eth_type in (0x8100, 0x88A8), f"{text}: not a valid VLAN ethertype")
    return eth_type


def _dec_ttl(text: str, names: Names) -> Action:
    controllers = tuple(parse_number(part, 16, "controller id") for _, part in split_list(text))
    require(controllers or not text, "dec_ttl_cnt_ids: expected at least one controller id.")
    return act.DecTtl(controllers or (0,))


def _check_pkt_larger(text: str, names: Names) -> Action:
    length, name = _arrow(text)
    target = parse_subfield(name)
    require(target.bits == 1, "Only 1-bit destination field is allowed")
    return act.CheckPktLarger(parse_number(length.removesuffix(")"), 16, "pkt_len"), target)


syntax(
    act.ModField,
    _show_modifier,
    set_nw_ttl=_modifier("mod_nw_ttl"),
    **{word: _modifier(word) for word in act.MODIFIERS},
)
_vlan_part(act.SetVlanVid, "vid")
_vlan_part(act.SetVlanPcp, "pcp")
with_number(act.PushVlan, "push_vlan", _tag_type, "#06x")
syntax(
    act.PopVlan,
    lambda action, names: "strip_vlan" if action.strips else "pop_vlan",
    pop_vlan=lambda text, names: act.PopVlan(),
    strip_vlan=lambda text, names: act.PopVlan(strips=True),
)
with_number(act.PushMpls, "push_mpls", lambda text: parse_number(text, 16, "push_mpls"), "#06x")
with_number(act.PopMpls, "pop_mpls", lambda text: parse_number(text, 16, "pop_mpls"), "#06x")
bare_word(act.DecMplsTtl, "dec_mpls_ttl")
syntax(
    act.DecTtl,
    lambda action, names: (
        "dec_ttl" if action.controllers == (0,) else f"dec_ttl({','.join(map(str, action.controllers))})"
    ),
    dec_ttl=_dec_ttl,
)
syntax(
    act.SetTunnel,
    lambda action, names: (
        f"set_tunnel{'64' if action.wide or action.tun_id >> 32 else ''}:{hexadecimal(action.tun_id)}"
    ),
    set_tunnel=lambda text, names: act.SetTunnel(parse_number(text, 64)),
    set_tunnel64=lambda text, names: act.SetTunnel(parse_number(text, 64), wide=True),
)
syntax(
    act.CheckPktLarger,
    lambda action, names: f"check_pkt_larger({action.length})->{action.target}",
    check_pkt_larger=_check_pkt_larger,
)
