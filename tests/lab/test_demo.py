"""`pyovn demo` shows a network, and then prints the differences from the tutorials' output."""

from __future__ import annotations

import re

import pytest

from pyovn.lab.showcase import Shown
from pyovn.lab.unix.shell import Outcome
from pyovn.programs.subcommands import demo
from tests.commands.running import run_pyovn


def test_demo_shows_a_connection_that_is_dropped_and_repaired_and_then_checks_the_tutorials(monkeypatch, capsys):
    monkeypatch.setattr(demo, "PAGES", ("zones",))
    assert run_pyovn("demo", []) == 0
    printed = capsys.readouterr().out
    assert "\n  Two availability zones\n64 commands on 2 simulated hosts, all as written" in printed
    assert printed.startswith("A network of four VMs")
    story = (
        "router r1",
        "DHCPACK of 10.0.1.2",
        "2 received",
        "timed out",
        "no: ACL to-lport 1000",
        "lab> ovn-nbctl acl-add",
        "succeeded",
        "Five tutorials",
    )
    assert re.search(".*".join(story), printed, re.DOTALL), printed


def test_demo_fails_if_the_network_does_not_do_what_it_says(monkeypatch, capsys):
    monkeypatch.setattr(demo, "PAGES", ())
    monkeypatch.setattr(
        demo, "showcase", lambda: [Shown("A ping", "vm1 ping vm2", Outcome(status=1), should_succeed=True)]
    )
    assert run_pyovn("demo", []) == 1
    assert "should have succeeded" in capsys.readouterr().out


def test_demo_shows_unexpected_output_below_its_section(monkeypatch, capsys):
    page = b"# Title\n## Names\n```console\nnode1# hostname\nnode9\n```\n"
    monkeypatch.setattr(demo, "PAGES", ("page",))
    monkeypatch.setattr(demo, "showcase", list)
    monkeypatch.setattr(demo, "load", lambda name: page)
    assert run_pyovn("demo", []) == 1
    printed = capsys.readouterr().out
    assert "1 not as written" in printed and "Names" in printed and "node9" in printed


@pytest.mark.parametrize(("words", "status"), [(["--help"], 0), (["--fast"], 2)])
def test_demo_exits_with_0_for_help_and_with_2_for_an_unknown_option(words, status):
    assert run_pyovn("demo", words) == status


def test_demo_names_the_unknown_option_after_a_known_one(capsys):
    assert run_pyovn("demo", ["--verbose", "--fast"]) == 2
    assert capsys.readouterr().err == "pyovn demo: unrecognized option '--fast'\n"
