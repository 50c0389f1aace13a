"""`pyovn demo` prints a tutorial section by section, with any differences from the expected output."""

from __future__ import annotations

import pytest

from pyovn.programs.subcommands import demo


def test_demo_prints_a_tutorial_by_section(monkeypatch, capsys):
    monkeypatch.setattr(demo, "PAGES", ("zones",))
    assert demo.main([]) == 0
    printed = capsys.readouterr().out
    assert "\nTwo availability zones\n  The zones " in printed
    assert "64 commands on 2 simulated hosts, all as written" in printed


def test_demo_shows_unexpected_output_below_its_section(monkeypatch, capsys):
    page = b"# Title\n## Names\n```console\nnode1# hostname\nnode9\n```\n"
    monkeypatch.setattr(demo, "PAGES", ("page",))
    monkeypatch.setattr(demo, "load", lambda name: page)
    assert demo.main([]) == 1
    printed = capsys.readouterr().out
    assert "1 not as written" in printed and "node9" in printed


@pytest.mark.parametrize(("words", "status"), [(["--help"], 0), (["--fast"], 2)])
def test_demo_exits_with_0_for_help_and_with_2_for_an_unknown_option(words, status):
    assert demo.main(words) == status
