"""The examples of the lab's tutorial, docs/tutorials/lab.md, and of its reference, run as a reader would."""

from __future__ import annotations

import re
from pathlib import Path
from textwrap import dedent

import pytest

from pyovn.lab import load
from pyovn.lab.page.page import known_programs
from pyovn.lab.page.prompts import ELSEWHERE
from pyovn.lab.prompt import COMMANDS
from pyovn.lab.topology_file import SMALL
from tests.commands.running import run_pyovn
from tests.docs.pages import blocks
from tests.docs.reader import Reader
from tests.docs.steps import play

LAB = (Path(__file__).resolve().parents[2] / "docs/reference/lab.md").read_text()


@pytest.mark.long
def test_prompt_example_matches_the_output(tmp_path):
    play(Reader(load(SMALL), tmp_path), "docs/tutorials/lab.md")


def test_example_of_a_vm_on_a_port_matches_the_output(tmp_path):
    play(Reader(load(SMALL), tmp_path), "docs/reference/lab.md")


def test_example_of_a_topology_is_the_default_network(capsys):
    (toml,) = blocks("docs/reference/topology.md", "Topology files", language="toml")
    assert (run_pyovn("lab", ["--example"]), capsys.readouterr().out) == (0, toml)


def test_yaml_file_gives_named_hosts_and_a_slow_cable():
    net = load("""
hosts: [left, right]
switch:
  web: {subnet: [10.0.1.0/24, "fd00:1::/64"], dhcp: true, vms: [vm1]}
vm:
  vm2: {switch: web, host: right, address: 10.0.1.50}
cable:
  right: delay=10ms
""")
    assert "time=20." in net.vms["vm1"].ping("10.0.1.50").text


def test_example_page_of_the_labs_help_runs_as_written(tmp_path, capsys):
    assert run_pyovn("lab", ["--help"]) == 0
    page = dedent(capsys.readouterr().out.partition("For example:\n")[2])
    (tmp_path / "page.md").write_text(page)
    assert run_pyovn("lab", [str(tmp_path / "page.md")]) == 0
    assert "3 commands on 2 hosts, all as written" in capsys.readouterr().out


def test_guide_lists_every_prompt_command():
    table = LAB.partition("| Kind | Programs |")[2].partition("\n\n")[0]
    assert set(re.findall(r"`(\w[\w-]*)`", table)) - (known_programs() - ELSEWHERE) == set()
    assert all(f"`{name}" in LAB for name in COMMANDS)
