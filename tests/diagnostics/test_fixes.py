"""The rules by which all tools print blanks and guesses."""

import json

from pyovn.catalogue.fix import (
    Blank,
    Guess,
    atom,
    blanks_of,
    chained,
    command,
    guesses_of,
    is_testable,
    labelled,
    line_of,
    nbctl,
    offered,
)
from pyovn.lab import Network

SIMILAR = Guess("r1-web", "ROUTERPORT", "its name is similar")


def test_guess_keeps_its_label_inside_a_quoted_word_and_a_longer_line():
    fix = nbctl("set", "NAT", "rule", "logical_ip=" + atom(Guess("fd00::2", "IP", "the port has it")))
    assert line_of(fix) == """ovn-nbctl set NAT rule 'logical_ip="fd00::2"'"""
    assert guesses_of([fix]) == guesses_of([chained(command("true"), fix)]) == ("fd00::2 is a guess: the port has it",)
    assert is_testable([fix])


def test_fix_that_joins_networks_has_a_blank_instead_of_a_guess():
    fix = nbctl("lsp-add-router-port", "web", "link", SIMILAR, joins=True)
    assert (
        line_of(fix)
        == "ovn-nbctl lsp-add-router-port web link ROUTERPORT  # ROUTERPORT may be r1-web: its name is similar"
    )
    assert blanks_of([fix]) == ("ROUTERPORT",)
    assert not guesses_of([fix]) and not is_testable([fix])


def test_fix_that_joins_networks_is_withheld_if_it_is_a_guess_as_a_whole():
    fix = nbctl("lsp-set-type", "link", "router", joins=True)
    assert offered([fix]) == (fix,)
    assert offered([fix.but(guess="the fault is only near the path")]) == ()


def test_blank_is_printed_only_if_some_value_can_work():
    assert offered([command("use", Blank("PORT", []))]) == ()
    assert labelled(command("use", Blank("PORT", ["b", "a"]))) == "use PORT  # PORT is one of a, b"


def test_port_whose_name_looks_like_a_placeholder_gets_a_tested_fix():
    lab = Network()
    lab.node("node1", "192.168.0.1", central=True)
    lab.must(
        "node1",
        "ovn-nbctl --wait=sb ls-add web -- lsp-add web client -- lsp-set-addresses client '02:00:00:00:00:01 10.0.0.1' "
        "-- lsp-add web VM-1 -- lsp-set-addresses VM-1 '02:00:00:00:00:02 10.0.0.2' -- lsp-set-enabled VM-1 disabled",
    )
    answer = json.loads(lab.sh("node1", "pyovn why --json --no-hosts client VM-1 tcp/80").out)
    assert answer["effect"].startswith("the traffic passes") and answer["opens"] and not answer["blanks"]
