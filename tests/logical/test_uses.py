"""The names, fields, values and actions that matches and flows use."""

import pytest

from pyovn.logical.actions.conntrack import CtNat
from pyovn.logical.actions.dhcp import PutDhcpOptions
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.flow import Next, Output
from pyovn.logical.lexer import respelled
from pyovn.logical.uses import Unknown, action_uses, match_uses


def test_names_in_strings_and_comments_are_not_sets():
    match = match_uses('inport == {@a, "@b"} && /* $c */ ip4.src == {$d, $d} && outport == @e')
    assert (match.port_groups, match.address_sets) == (("a", "e"), ("d",))
    assert (match.sets("inport"), match.ports("inport")) == (["a"], ["@b"])
    assert match.fields == {"inport", "ip4.src", "outport"}


@pytest.mark.parametrize(
    "text", ["tcp.dst == 80", "80==tcp.dst", "!(tcp.dst != 80)", "tcp.dst == {0x50}", "(ip && (tcp.dst == 80))"]
)
def test_spelling_does_not_matter(text):
    assert match_uses(text).numbers("tcp.dst") == [80]
    assert match_uses(text).requires("tcp.dst == 80")


def test_alternative_is_not_required():
    match = match_uses("reg8[17] && (tcp.dst == 80 || udp)")
    assert match.requires("reg8[17] == 1")
    assert not match.requires("reg8[17] == 0")
    assert not match.requires("tcp.dst == 80")
    assert match.compares("reg8[16..17]")
    assert not match.compares("reg8[18]")


def test_negated_comparison_has_no_value():
    match = match_uses('ip4.src != $a && !is_chassis_resident("b") && is_chassis_resident("c")')
    assert (match.address_sets, match.sets("ip4.src"), match.residents) == (("a",), [], ["c"])


def test_template_variable_hides_only_its_own_value():
    match = match_uses("inport == @a && tcp.dst == ^port")
    assert (match.sets("inport"), match.sets("tcp.dst"), match.numbers("tcp.dst")) == (["a"], [], [])


def test_invalid_match_has_names_and_fields_but_no_comparisons():
    match = match_uses("inport == @a && tcp.dts == 80")
    assert (match.expression, match.port_groups, match.fields, match.comparisons) == (None, ("a",), {"inport"}, ())


def test_actions_in_braces_are_not_those_of_the_packet():
    actions = action_uses('reg8[17]=1; icmp4 { outport = "a"; output; }; next;')
    assert actions.sets("reg8[17]")
    assert not actions.sets("reg8[16]")
    assert actions.loaded("outport") is None
    assert not actions.has(Output)
    assert actions.anywhere(Output) == [Output()]


def test_unknown_action_does_not_hide_the_others():
    actions = action_uses("reg0 = 1; teleport(a; b) { c; }; ct_snat(10.0.0.1); next; rest")
    assert list(map(type, actions.actions)) == [Load, Unknown, CtNat, Next, Unknown]
    assert actions.of(Unknown)[0] == Unknown("teleport", "teleport(a; b) { c; };")


def test_dhcp_option_of_a_newer_release_does_not_hide_the_others():
    (action,) = action_uses('reg0[3] = put_dhcp_opts(offerip = 10.0.0.2, color = "red", mtu = 1400); next;').of(
        PutDhcpOptions
    )
    assert [setting.option.name for setting in action.settings] == ["offerip", "color", "mtu"]


def test_keyword_in_a_string_is_not_called():
    actions = action_uses('log(name="output", verdict=allow); next;')
    assert actions.calls("log")
    assert not actions.calls("output")


@pytest.mark.parametrize("text", ["drop;", "/* drop */", ""])
def test_drop_is_no_action(text):
    assert action_uses(text).actions == ()


def test_respelling_keeps_comments_and_white_space():
    assert (
        respelled('$a  == "$a" /* $a */ ', lambda token: "$b" if token.kind == "$" else token.text)
        == '$b  == "$a" /* $a */ '
    )
