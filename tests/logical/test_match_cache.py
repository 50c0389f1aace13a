"""Tests that the match cache gives the same OpenFlow matches as a full compilation."""

from __future__ import annotations

import os
import random
import re
from contextlib import suppress

import pytest

from pyovn.core.value import replace
from pyovn.logical import match_cache
from pyovn.logical.compile import Compiled, Lookups, compile_match, parse_match
from pyovn.logical.constants import Format
from pyovn.logical.expression import conjoin
from pyovn.logical.lexer import LogicalError
from pyovn.logical.match_cache import compile_alike
from pyovn.logical.parser import parse
from pyovn.logical.placeholders import gaps_of, stand_in
from pyovn.packet import slot
from tests.logical.recorded import PORTS, SCOPE, cases

GROUPS = {"one": ["lsp3"], "two": ["lsp2", "eth0"], "partly": ["gone", "lsp1"], **SCOPE.port_groups}
LOOKUPS = Lookups(PORTS.get, lambda port: port == "eth1", replace(SCOPE, port_groups=GROUPS))
SAMPLES = int(os.environ.get("PYOVN_MATCHES", "1500"))
ASKED = [
    "ip4.src == 10.0.0.7", "ip4.dst == 10.0.0.8", "ip4.dst == 10.0.0.9", "eth.src == 02:00:00:00:00:07",
    "arp.tpa == 10.0.0.1", "arp.op == 1", "ip4.dst == {10.0.0.8}", "nd_ns_mcast", "ip6.dst == ff02::1:ff00:7",
    "ip4.mcast", "ip4.dst == 224.0.0.0/3", "tcp.dst == 80", "tcp", "udp.src == 53", "icmp4.type == 8", "reg0 == 5",
    "reg0[3..7] == 2", "reg0[1] == 1", "xreg0[0..47] == 7", "ip.ttl == 1", "vlan.vid == 5", "ct.new", "!ct.est",
    "ct_mark.blocked == 0", "flags.loopback", "nd_ns", "ip6", "ip4", "ip.proto == 6",
    '((reg0 == 1 && is_chassis_resident("eth1")) || reg0 == 0)', '((tcp && is_chassis_resident("gone")) || reg0 == 0)',
    'inport == "lsp1"', 'outport == "lsp2"', 'inport == "gone"', 'is_chassis_resident("eth1")',
    '!is_chassis_resident("eth1")', '(tcp.dst == 5 || udp.dst == 6)', "ip4.src == {10.0.0.1, 10.0.0.2}", "1", "0",
    "flags == 3", "ip4.src == 10.0.0.7", "ip4.src == 10.0.0.0/24", "ip4.dst == 10.0.0.1/24", "arp.spa == 10.0.0.0/0",
    "ip6.dst == fe80::1",
    "ip6.src == fd00::/64",
    "ip6.src == fd00::5/128", "nd.target == fe80::7", "xxreg0 == fe80::5", "xxreg0 == fe80::/10", "reg1 == 10.0.0.0/31",
    "eth.dst == 02:00:00:00:00:07/40",
    "reg0 == 5/7", "ip4.src == 10.0.0.0/40", "reg0 == 10.0.0.1", "xxreg1 == 10.0.0.0/24", "ip6.dst == fe80::1::2",
    "reg8[0..15] == 7", "reg8[0..15] == 9", "reg8[16..31] == 2", "reg8[16..31] == 3", "reg0[0..1] == 5",
    "reg0[30..40] == 1", "reg0[0..31] == 10.0.0.0/8", "reg0[8..15] == 0", "tcp.dst[0..7] == 5", "tcp.dst >= 1000",
    "tcp.dst == {22, 80}", "inport == @pg1", "outport == @pg1", "outport == @one", "inport == @one",
    "outport == @two", "outport == @partly", "outport == @pg_empty", "outport == @unknown", "outport != @pg1",
    "__outport == 0x1", "__outport == 17", "__inport == {1, 2}", "reg8[0..15] == 0x7",
]  # fmt: skip


def found(compiled: Compiled) -> set[object]:
    return {compiled.conjunctions, *compiled.rules}


def long_way(text: str, needs: str | None) -> Compiled:
    return compile_match(text if needs is None else f"({text}) && {needs}", LOOKUPS)


def drawn() -> list[str]:
    draw = random.Random(5)

    def conjunction(most: int) -> str:
        return " && ".join(draw.choices(ASKED, k=draw.randint(1, most)))

    forms = ("{} && ({})", "({}) && ({})", "({})&&({})", "({}) || ({})", "{} && !({})", "{} && (({}))")
    nested = [draw.choice(forms).format(conjunction(2), conjunction(3)) for _ in range(SAMPLES)]
    return [conjunction(4) for _ in range(SAMPLES)] + nested


@pytest.mark.parametrize("needs", [None, "ip4", "tcp"])
def test_cached_compilation_equals_a_full_one(needs: str | None) -> None:
    needed = parse(needs) if needs else None
    filled = 0
    for text in [*drawn(), *(text for text, _ in cases("flows.txt"))]:
        try:
            expected = long_way(text, needs)
        except LogicalError:
            with suppress(LogicalError):
                assert compile_alike(text, needed, LOOKUPS) is None, text
            continue
        alike = compile_alike(text, needed, LOOKUPS)
        if alike is not None:
            filled += 1
            assert found(alike[0]) == found(expected), text
    assert filled > 800


def test_placeholders_of_address_sets_are_where_a_full_compilation_has_them() -> None:
    draw = random.Random(6)
    with_sets = ["ip4.src == $a", "ip4.src == $b", "ip4.dst == $b", "ip4.src != $a", "arp.spa == $a", "eth.src == $a"]
    filled = 0
    for _ in range(SAMPLES):
        parts = draw.choices(with_sets, k=draw.randint(1, 2)) + draw.choices(ASKED, k=draw.randint(0, 2))
        text = " && ".join(draw.sample(parts, len(parts)))
        names = re.findall(r"\$(\w+)", text)
        sets = [stand_in(name, Format.IPV4, number) for number, name in enumerate(dict.fromkeys(names))]
        alike = None
        with suppress(LogicalError):
            alike = compile_alike(text, None, LOOKUPS, (), sets)
        if alike is None:
            continue
        filled += 1
        expression = parse_match(text, replace(LOOKUPS.scope, address_sets={each.name: each.texts for each in sets}))
        compiled, gaps = alike
        assert found(compiled) == found(compile_match(expression, LOOKUPS)), text
        if compiled.rules:
            assert [[gap] for gap in gaps] == [gaps_of(expression, each, names.count(each.name)) for each in sets], text
    assert filled > SAMPLES // 10


@pytest.mark.parametrize(
    "form",
    [
        "reg0[7] == 1 && (outport == @pg1 && ip4.src == 10.0.0.{0} && tcp.dst == {0})",
        "reg8[0..15] == {0} && reg8[16..31] == 1",
    ],
)
def test_matches_of_one_form_are_parsed_once(form, monkeypatch) -> None:
    parsed = []
    monkeypatch.setattr(match_cache, "_kinds", {})
    monkeypatch.setattr(match_cache, "parse", lambda *given: parsed.append(given) or parse(*given))
    assert all(compile_alike(form.format(number), None, LOOKUPS) for number in range(1, 20))
    assert len(parsed) == 1


def test_extra_field_matches_are_added_to_cached_flows() -> None:
    besides = ((slot.METADATA, 7, (1 << 64) - 1),)
    alike = compile_alike("ip4.dst == 10.0.0.8", None, LOOKUPS, besides)
    assert alike is not None
    assert [rule.match.at(slot.METADATA) for rule in alike[0].rules] == [7]


def test_action_prerequisites_are_part_of_the_match_cache_key() -> None:
    """The prerequisites of one flow's actions must not leak into another flow with the same match."""
    text = "reg0 == 5"
    kinds = [
        compile_alike(text, needs, LOOKUPS)
        for needs in (None, parse("ip4"), parse("ip6"), conjoin([parse("ip4"), parse("tcp")]))
    ]
    assert len({kind[0].rules for kind in kinds if kind is not None}) == 4
