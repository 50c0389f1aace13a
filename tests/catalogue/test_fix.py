"""The rules by which all tools print fixes."""

import subprocess

import pytest

from pyovn.catalogue.fix import (
    Blank,
    Guess,
    Variable,
    address_atom,
    as_seen_on,
    atom,
    blanks_of,
    chained,
    command,
    guesses_of,
    is_certain,
    is_testable,
    labelled,
    line_of,
    nbctl,
    offered,
    only_advice,
    parse_line,
    setting_fix,
    with_blanks,
)

GUESS = Guess("fd00::2", "IP", "the port has it")


@pytest.mark.parametrize(
    ("fix", "line"),
    [
        (command("ip", "link", "set", "a b", "mtu", 9000), "ip link set 'a b' mtu 9000"),
        (command("true", host="h1", advice="if so"), "true  # on h1; if so"),
        (command("true", host="h1", is_host_implied=True), "true"),
        (as_seen_on("h1", command("true", host="h1")), "true"),
        (as_seen_on("h2", command("true", host="h1")), "true  # on h1"),
        (command("use", Blank("PORT", ["a"])), "use PORT  # PORT can only be a"),
        (command(Variable("$EDITOR"), "$file"), "$EDITOR '$file'"),
        (command("cat", "a", shell=" >> b"), "cat a >> b"),
        (chained(command("a", advice="first"), command("b", advice="last")), "a && b  # first; last"),
        (only_advice("ask the cloud"), "# ask the cloud"),
        (nbctl("set", "T", "r", "mac=" + address_atom(Blank("MAC"))), """ovn-nbctl set T r 'mac="MAC"'"""),
        (nbctl("set", "T", "r", "ip=" + address_atom("10.0.0.1")), "ovn-nbctl set T r ip=10.0.0.1"),
        (nbctl("link", GUESS, joins=True), "ovn-nbctl link IP  # IP may be fd00::2: the port has it"),
        (setting_fix("", "key", ""), "ovs-vsctl remove Open_vSwitch . external_ids key"),
        (setting_fix("", "key", "a b"), """ovs-vsctl set Open_vSwitch . 'external_ids:key="a b"'"""),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_line_for_the_shell(fix, line):
    assert line_of(fix) == line


@pytest.mark.parametrize("as_text", [str, "{}".format, lambda fix: "a " + fix])
def test_fix_does_not_become_text_by_accident(as_text):
    with pytest.raises(TypeError):
        as_text(command("use", Blank("PORT")))


def test_later_commands_keep_their_blanks_and_guesses():
    fix = chained(command("a"), command("b", Blank("PORT")), command("c", "ip=" + atom(GUESS), guess="perhaps not"))
    assert blanks_of([fix]) == ("PORT",)
    assert guesses_of([fix]) == ("perhaps not", "fd00::2 is a guess: the port has it")
    assert labelled(fix).endswith("  # perhaps not  # fd00::2 is a guess: the port has it")


@pytest.mark.parametrize(
    ("fix", "is_printed", "testable", "certain"),
    [
        (nbctl("a"), True, True, True),
        (command("a"), True, False, True),
        (nbctl("a", GUESS), True, True, False),
        (nbctl("a", Blank("OPEN")), True, False, False),
        (nbctl("a", Blank("ONE", ["x"])), True, False, False),
        (nbctl("a", Blank("NONE", [])), False, False, False),
        (nbctl("a", Blank("CIDR"), change=("a", "0.0.0.0/0")), True, True, True),
        (nbctl("a", joins=True, guess="perhaps"), False, True, False),
    ],
    ids=repr,
)
def test_blanks_and_guesses_decide_what_is_printed_tested_and_certain(fix, is_printed, testable, certain):
    assert (bool(offered([fix])), is_testable([fix]), is_certain([fix])) == (is_printed, testable, certain)


def test_stored_line_is_read_back():
    fix = nbctl("set", "T", "a b", with_blanks("key=OLD,NEW", "NEW"), advice="and wait")
    assert parse_line(line_of(fix)) == fix


@pytest.mark.parametrize("name", ["a\necho injected", "a'\recho injected\\", "é\x1b[2K\u2028'; echo injected #"])
def test_no_name_adds_a_line_or_ends_the_comment(name):
    fix = command("printf", "%s", Guess(name, "NAME", name), host=name, advice=name)
    assert all(text.isprintable() for text in (line_of(fix), labelled(fix), fix.details.host, *guesses_of([fix])))
    assert subprocess.check_output(["bash", "-c", labelled(fix)], timeout=60) == name.encode()
    assert b"injected" not in subprocess.check_output(["sh", "-c", labelled(fix)], timeout=60).splitlines()
