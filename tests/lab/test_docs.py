"""The examples of the lab's tutorial, docs/tutorials/lab.md, and of its reference, run as a reader would."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from pyovn.lab import load
from pyovn.lab.page.compare import matches
from pyovn.lab.page.page import known_programs
from pyovn.lab.page.prompts import ELSEWHERE
from pyovn.lab.prompt import COMMANDS, Prompt
from pyovn.lab.topology_file import SMALL, read
from pyovn.programs.subcommands.lab import main
from tests.diagnostics.clouds.test_recorded_probes import RECORDINGS
from tests.docs.pages import blocks
from tests.lab.copies import copy_of

LAB = (Path(__file__).resolve().parents[2] / "docs/reference/lab.md").read_text()


def block(begin, fence="```"):
    return re.search(rf"^{fence}{begin}(.*?)^{fence}$", LAB, re.MULTILINE | re.DOTALL)[1]


def play(prompt, session):
    for line, *expected in map(str.splitlines, session.split("lab> ")[1:]):
        outcome = prompt.run(line)
        assert matches(tuple(expected), outcome.out + outcome.err), outcome


@pytest.mark.long
def test_prompt_example_matches_the_output():
    play(Prompt(load(SMALL), read(SMALL)), "".join(blocks("docs/tutorials/lab.md", language="")))


def test_example_of_a_vm_on_a_port_matches_the_output():
    (session,) = blocks("docs/reference/lab.md", "VMs", language="")
    play(Prompt(load(SMALL), read(SMALL)), session)


@pytest.mark.long
def test_example_of_a_copy_matches_the_output():
    (session,) = blocks("docs/reference/lab.md", "A copy of a real cloud", language="")
    play(
        Prompt(copy_of(RECORDINGS / "openstack/databases/24"), None),
        session.replace("$ pyovn lab --nb=databases/", "lab> show"),
    )


def test_topology_examples_load(capsys):
    assert (main(["--example"]), capsys.readouterr().out) == (0, block("toml\n"))
    assert "time=20." in load(block("yaml\n")).vms["vm1"].ping("10.0.1.50").text


def test_example_page_of_the_lab_reference_runs_as_written(tmp_path, capsys):
    (tmp_path / "page.md").write_text(block("markdown\n", "````"))
    assert main([str(tmp_path / "page.md")]) == 0
    assert "3 commands on 2 hosts, all as written" in capsys.readouterr().out


def test_guide_lists_every_prompt_command():
    table = LAB.partition("| Kind | Programs |")[2].partition("\n\n")[0]
    assert set(re.findall(r"`(\w[\w-]*)`", table)) - (known_programs() - ELSEWHERE) == set()
    assert all(f"`{name}" in LAB for name in COMMANDS)
